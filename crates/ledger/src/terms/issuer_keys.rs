//! The keys that issuers used under version 6 of the rules.
//!
//! Such a key does not tell its user, and looks like a key of one certain slot: the slot with the
//! number of its chain. So those keys stay when that slot leaves, and every group takes copies. They
//! are never sealed. From version 8 on, the chain knows when the last of them ends.

use std::collections::BTreeSet;

use tributary_types::{ChainId, SlotRange, TimeMs};

use super::KeptKey;
use super::keys::tags;
use crate::genesis::ChainKind;
use crate::state::Core;

/// Tells which keys may be such old ones.
pub(crate) struct IssuerKeys {
    fields: BTreeSet<u16>,
    until: TimeMs,
}

impl IssuerKeys {
    pub(crate) fn may_have(&self, key: &KeptKey) -> bool {
        key.until <= self.until && self.fields.contains(&key.slot_field())
    }
}

impl Core {
    pub(crate) fn issuer_keys(&self) -> IssuerKeys {
        let until = self.issuer_keys_until();
        let fields = if until == TimeMs::default() { BTreeSet::new() } else { self.all_fields() };
        IssuerKeys { fields, until }
    }

    /// These keys came from an earlier version, or from a chain that may have had one.
    pub(super) fn note_issuer_keys(&mut self, keys: &[KeptKey]) {
        let fields = self.all_fields();
        let last = keys.iter().filter(|key| fields.contains(&key.slot_field())).map(|it| it.until);
        if let Some(last) = last.max().filter(|last| *last > self.issuer_keys_until()) {
            *self.terms.issuer_keys_until.change() = last;
        }
    }

    /// Runs at the switch to version 8.
    pub(crate) fn find_issuer_keys(&mut self) {
        let keys = self.keys_in(self.all_fields(), 0);
        let last = Vec::from_iter(keys.max_by_key(|key| key.until).copied());
        self.note_issuer_keys(&last);
    }

    /// Those that a group with these slots needs, ascending from the tag `first`.
    pub(crate) fn old_issuer_keys(
        &self,
        slots: SlotRange,
        first: u128,
    ) -> impl Iterator<Item = &KeptKey> {
        self.kept_in(&self.rules.issuer_fields(slots) | &self.own_fields(slots), first)
    }

    /// Those that the hand-over sends, because they were not sent ahead of it in their present form.
    pub(crate) fn issuer_keys_to_send(&self, slots: SlotRange) -> impl Iterator<Item = &KeptKey> {
        let since = self.terms.giving.get().as_ref().map(|giving| giving.since);
        // Since then, only the keys of the group's own slots can have changed.
        let fields = match since {
            Some(_) => self.own_fields(slots),
            None => self.rules.issuer_fields(slots),
        };
        let keys = self.kept_in(fields, 0);
        keys.filter(move |key| since.is_none_or(|since| key.position.height() >= since))
    }

    fn own_fields(&self, slots: SlotRange) -> BTreeSet<u16> {
        self.all_fields().range(slots.first.get()..=slots.last.get()).copied().collect()
    }

    fn kept_in(&self, fields: BTreeSet<u16>, first: u128) -> impl Iterator<Item = &KeptKey> {
        let until = self.issuer_keys_until();
        self.keys_in(fields, first).filter(move |key| key.until <= until)
    }

    fn issuer_keys_until(&self) -> TimeMs {
        match self.rules.version.has_sealed_pages {
            true => *self.terms.issuer_keys_until.get(),
            false => TimeMs::new(u64::MAX),
        }
    }

    /// The slot fields under which this kind of chain may have such keys.
    fn all_fields(&self) -> BTreeSet<u16> {
        match self.rules.kind {
            ChainKind::Hf => BTreeSet::from([self.rules.chain.get()]),
            ChainKind::User => {
                self.rules.genesis_routes.user_chains().into_iter().map(ChainId::get).collect()
            }
        }
    }

    fn keys_in(&self, fields: BTreeSet<u16>, first: u128) -> impl Iterator<Item = &KeptKey> {
        let ranges = fields.into_iter().map(|field| tags(field, field).into_inner());
        let ranges = ranges.filter(move |(_, last)| *last >= first);
        ranges.flat_map(move |(start, last)| self.terms.keys.range(start.max(first)..=last))
    }
}
