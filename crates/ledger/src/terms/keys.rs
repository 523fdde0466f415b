//! Idempotency keys: the same key gets the same answer for as long as the chain keeps it.
//!
//! A key is stored in the block that decides its payment. At capacity, payments with new
//! keys are refused. No key is forgotten before its time.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use tributary_chain::terms::{CallerKey, Terms};
use tributary_routing::routing_account;
use tributary_types::codec::{Decode, DecodeError, Encode, Reader};
use tributary_types::{
    AccountClass, AccountId, Domain, Hash, InstitutionId, OutcomeCode, PaymentId, Position,
    Receipt, Slot, SlotRange, TimeMs,
};

use super::tags::Tag;
use crate::collections::expiring::Entry;
use crate::execute::block::Block;
use crate::execute::payment::PaymentContext;
use crate::ledger::Ledger;
use crate::limits::{GROUP_ROWS_MAX, KEYS_MAX, SHORT_KEY_MS_MAX};
use crate::refusal::{Refusal, RuleBroken};
use crate::resharding::{Item, ROWS_COUNTED_MAX, ShapeMessage, SlotRow};
use crate::sealed::{LogId, Read, Record, RecordKey, Search};
use crate::shape::Group;
use crate::state::Core;
use crate::state::id_window::{IdLookup, RETIRED};

/// Identifies a key. Keys of different institutions or payers never meet. Where a merchant or
/// issuer pays a user, that user counts too, because it determines the chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyScope {
    /// The institution that submitted the payment.
    pub institution: InstitutionId,
    pub debit: AccountId,
    pub credit: AccountId,
    /// A [`CallerKey::hash`].
    pub hash: u128,
}

/// A key with the latest outcome of the payment that used it first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptKey {
    pub(crate) tag: u128,
    pub(crate) content: u128,
    pub institution: InstitutionId,
    pub id: PaymentId,
    pub code: OutcomeCode,
    /// [`Position::NONE`] once the key has moved to another chain.
    pub position: Position,
    /// From this block time on the chain may forget the key.
    pub until: TimeMs,
}

/// Appends all fields at once, because a state root encodes eight keys for each that has changed.
impl Encode for KeptKey {
    #[inline(always)]
    fn encode(&self, out: &mut Vec<u8>) {
        let mut bytes = [0; Self::BYTES_MIN];
        bytes[..16].copy_from_slice(&self.tag.to_le_bytes());
        bytes[16..32].copy_from_slice(&self.content.to_le_bytes());
        bytes[32..36].copy_from_slice(&self.institution.get().to_le_bytes());
        bytes[36..52].copy_from_slice(&self.id.to_be_bytes());
        bytes[52..54].copy_from_slice(&(self.code as u16).to_le_bytes());
        bytes[54..62].copy_from_slice(&u64::from(self.position).to_le_bytes());
        bytes[62..].copy_from_slice(&self.until.get().to_le_bytes());
        out.extend_from_slice(&bytes);
    }
}

impl Decode for KeptKey {
    const BYTES_MIN: usize = 70;

    #[inline]
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let ((tag, content), (institution, id)) = Decode::decode(reader)?;
        let (code, (position, until)) = Decode::decode(reader)?;
        Ok(Self { tag, content, institution, id, code, position, until })
    }
}

impl Entry for KeptKey {
    type Key = u128;
    const COUNT_MAX: usize = KEYS_MAX;

    fn key(&self) -> u128 {
        self.tag
    }

    fn time(&self) -> TimeMs {
        self.until
    }

    fn institution(&self) -> InstitutionId {
        self.institution
    }

    fn slot_rank(tag: u128) -> u32 {
        (tag >> 112) as u32
    }

    fn is_long(&self) -> bool {
        self.until > self.id.time().plus_ms(SHORT_KEY_MS_MAX)
    }
}

impl Record for KeptKey {
    fn record_key(tag: u128) -> RecordKey {
        (tag, 0)
    }

    fn table_key(key: RecordKey) -> u128 {
        key.0
    }

    fn keys_of(slots: SlotRange) -> (RecordKey, RecordKey) {
        let (first, last) = tags(slots.first.get(), slots.last.get()).into_inner();
        ((first, 0), (last, 0))
    }

    fn slot_of(key: RecordKey) -> Option<Slot> {
        Slot::new((key.0 >> 112) as u16)
    }
}

impl KeyScope {
    /// The account whose chain keeps the key.
    #[must_use]
    pub fn routing_account(&self) -> AccountId {
        routing_account(self.debit, self.credit)
    }

    pub(crate) fn of(context: &PaymentContext<'_>, terms: &Terms, hash: u128) -> Self {
        let (debit, credit) = terms.parties(context.payment);
        Self { institution: context.institution, debit, credit, hash }
    }

    /// The slot, then 112 bits of a hash. So the keys of a slot can be found.
    fn tag(&self, has_shape: bool) -> u128 {
        self.tag_with(has_shape, &mut Vec::new())
    }

    pub(super) fn tag_with(&self, has_shape: bool, scratch: &mut Vec<u8>) -> u128 {
        let by_issuer = !has_shape && self.debit.class() == AccountClass::Issuer;
        let routing = if by_issuer { self.debit } else { self.routing_account() };
        let scope = ((self.institution, self.hash), (self.debit, routing));
        scratch.clear();
        scratch.reserve(size_of_val(&scope));
        scope.encode(scratch);
        // Without this mark an issuer's key for a merchant would pass for one from before version 7,
        // and so answer for the same key with every user.
        let mark = u128::from(has_shape && routing.class() == AccountClass::Issuer);
        let hash = Domain::KeyTag.hash(scratch).short() >> 16;
        u128::from(routing.slot_field()) << 112 | (hash ^ mark)
    }
}

impl KeptKey {
    /// Whether the first payment had this [`Terms::content`](tributary_chain::terms::Terms::content).
    #[must_use]
    pub const fn has_content(&self, content: &Hash) -> bool {
        self.content == content.short()
    }

    /// The next possible tag, or `None` if this key has the highest.
    pub(crate) const fn tag_after(&self) -> Option<u128> {
        self.tag.checked_add(1)
    }

    pub(super) const fn slot_field(&self) -> u16 {
        (self.tag >> 112) as u16
    }

    /// The answer to a later payment with this key.
    pub(crate) fn answer_to(&self, later_content: u128) -> Result<Receipt, Refusal> {
        if later_content != self.content {
            return Err(OutcomeCode::KeyReused.into());
        }
        Ok(Receipt::repeating(self.code, self.position))
    }
}

impl Ledger {
    /// # Panics
    /// If the host has released sealed pages that may have the key. It must use [`Ledger::search_key`].
    #[must_use]
    pub fn kept_key(&self, scope: &KeyScope) -> Option<KeptKey> {
        self.core.terms.sealed.finish(&self.search_key(scope))
    }

    /// # Panics
    /// If the ledger [has missing pages](Ledger::has_missing_sealed).
    #[must_use]
    pub fn search_key(&self, scope: &KeyScope) -> Search<KeptKey> {
        let time = self.time_for_sealed(scope.routing_account(), self.header.time);
        self.core.search_key(self.core.tag_of(scope), scope.institution, time)
    }
}

impl Core {
    fn search_key(&self, tag: u128, institution: InstitutionId, time: TimeMs) -> Search<KeptKey> {
        let in_table = self.terms.keys.get(tag).copied();
        self.terms.sealed.search(in_table, self.logs_with_keys(institution), tag, time)
    }

    pub(crate) fn find_key(
        &self,
        tag: u128,
        institution: InstitutionId,
        time: TimeMs,
    ) -> Option<KeptKey> {
        self.terms.sealed.finish(&self.search_key(tag, institution, time))
    }

    /// Adds the disk reads even if the key is in memory now: it may expire before the payment runs.
    pub(super) fn add_reads_of_key(&self, scope: &KeyScope, reads: &mut Vec<Read>) {
        self.add_reads_of_tag(scope.tag(true), scope.institution, reads);
    }

    pub(crate) fn add_reads_of_tag(
        &self,
        tag: u128,
        institution: InstitutionId,
        reads: &mut Vec<Read>,
    ) {
        for id in self.logs_with_keys(institution) {
            self.terms.sealed.log(id).add_reads(KeptKey::record_key(tag), reads);
        }
    }

    /// Returns the keys of these slots that are still in memory.
    pub(crate) fn keys_of(&self, slots: SlotRange) -> impl Iterator<Item = &KeptKey> {
        self.terms.keys.range(tags(slots.first.get(), slots.last.get()))
    }

    /// Skips logs without keys of this institution, to avoid a disk read.
    pub(super) fn logs_with_keys(&self, institution: InstitutionId) -> impl Iterator<Item = LogId> {
        let has_keys = move |id: &LogId| self.terms.sealed.log(*id).count(institution) > 0;
        [LogId::Keys, LogId::References].into_iter().filter(has_keys)
    }

    /// An issuer's key from before version 7 of the rules keeps its tag.
    pub(crate) fn tag_of(&self, scope: &KeyScope) -> u128 {
        let is_old = scope.debit.class() == AccountClass::Issuer
            && self.terms.keys.get(scope.tag(false)).is_some();
        scope.tag(self.rules.version.has_shape && !is_old)
    }

    /// The entry of the key, or else of its alias, with the content that the payment has under it.
    /// `None` if the chain keeps neither. `own` is the entry that the payment would get.
    ///
    /// The chain can keep both, from before version 8 of the rules or from a caller that sends no
    /// alias. Each then answers for its own payment.
    pub(crate) fn first_use(
        &self,
        own: &KeptKey,
        (tag, alias_tag): (Tag, Option<Tag>),
        terms: &Terms,
        context: &PaymentContext<'_>,
        time: TimeMs,
    ) -> Option<(KeptKey, u128)> {
        if let Some(first) = self.find_tag(tag, own.institution, time) {
            return Some((first, own.content));
        }
        let alias = terms.key?.alias?;
        let alias_tag =
            alias_tag.unwrap_or_else(|| self.late_tag(&KeyScope::of(context, terms, alias)));
        let first = self.find_tag(alias_tag, own.institution, time)?;
        Some((first, terms.content_under(Some(alias), context.record).short()))
    }

    /// Uses up the id of a payment that a key answers, if the id is still valid when the key ends.
    /// A validator could otherwise keep the signed batch, and let it pay then. The id is also used up if only
    /// the alias has found `first`, because a copy for an older receiver may lack the alias.
    ///
    /// A chain that gets the slot later asks this one about the id, as about every id of the window.
    ///
    /// # Errors
    /// `from_future`. The window cannot keep such an id, so the key's answer would not be final.
    #[inline(never)]
    pub(crate) fn retire_answered_id(
        &mut self,
        first: &KeptKey,
        own: &KeptKey,
        item: &Item,
        block: &Block,
    ) -> Result<(), Refusal> {
        let valid_through = item.id.time().plus_ms(self.rules.parameters.id_window_back_ms);
        let outlives_key = self.rules.version.retires_answered_ids && valid_through >= first.until;
        let is_by_alias = self.rules.version.retires_aliased_ids && first.tag != own.tag;
        if !outlives_key && !is_by_alias {
            return Ok(());
        }
        match self.window.look_up(item.id, item.content, block.time) {
            Ok(IdLookup::New(vacancy)) => {
                self.window.insert(item.id, item.content, RETIRED, block.position(), vacancy);
                Ok(())
            }
            Err(refusal) if refusal.code == OutcomeCode::FromFuture => Err(refusal),
            // The id is used up or has expired.
            Ok(IdLookup::Replay(_)) | Err(_) => Ok(()),
        }
    }

    /// The entry for a payment's key, if the payment commits. It outlives the payment's id.
    pub(crate) fn key_to_keep(
        &self,
        tag: Tag,
        key: CallerKey,
        content: Hash,
        context: &PaymentContext<'_>,
        block: &Block,
    ) -> KeptKey {
        let PaymentContext { payment, institution, position, .. } = *context;
        let parameters = &self.rules.parameters;
        let window_ms = parameters.id_window_back_ms + parameters.id_window_ahead_ms;
        KeptKey {
            tag: tag.value,
            content: content.short(),
            institution,
            id: payment.id,
            code: OutcomeCode::Committed,
            position,
            until: block.time.plus_ms(key.keep_ms.max(window_ms + 1)),
        }
    }

    pub(crate) fn check_new_key(&self, key: CallerKey, kept: &KeptKey) -> Result<(), Refusal> {
        let limits = self.rules.limits();
        if key.keep_ms > limits.key_ms_max {
            return Err(Refusal::too_long(limits.key_ms_max));
        }
        if !self.has_room_for_key(kept, limits.keys_max) {
            return Err(OutcomeCode::TooManyKeys.into());
        }
        Ok(())
    }

    pub(crate) fn has_room_for_key(&self, key: &KeptKey, limit: u64) -> bool {
        let (table, institution) = (&self.terms.keys, key.institution);
        if !self.rules.version.has_sealed_pages {
            return table.has_room(institution, limit);
        }
        let id = if key.is_long() { LogId::References } else { LogId::Keys };
        let log = self.terms.sealed.log(id);
        table.count(institution, id.is_long()) + log.count(institution) < limit
            && log.has_room()
            && !table.is_full()
    }
}

impl SlotRow for KeptKey {
    const TURN: u8 = 3;
    const MESSAGE: fn(Vec<Self>) -> ShapeMessage = ShapeMessage::Keys;

    /// Does not count the copies from [`Core::issuer_keys_to_send`].
    fn count(core: &Core, slots: SlotRange) -> usize {
        let (issuer_keys, is_copied) = (core.issuer_keys(), core.terms.giving.get().is_some());
        let keys = core.keys_of(slots);
        keys.filter(|key| !is_copied || !issuer_keys.may_have(key)).take(ROWS_COUNTED_MAX).count()
    }

    fn give(core: &mut Core, slots: SlotRange) -> Vec<Self> {
        let (issuer_keys, is_copied) = (core.issuer_keys(), core.terms.giving.get().is_some());
        let own = core.keys_of(slots).filter(|key| !is_copied || !issuer_keys.may_have(key));
        let mut keys: Vec<_> = own.copied().collect();
        for key in &keys {
            core.terms.keys.remove(key.tag);
        }
        let copies: Vec<_> = core.issuer_keys_to_send(slots).copied().collect();
        for key in keys.iter().filter(|key| issuer_keys.may_have(key)) {
            core.terms.keys.insert(*key);
        }
        keys.extend(copies);
        keys
    }

    fn has_room(core: &Core) -> bool {
        core.terms.keys.can_take(GROUP_ROWS_MAX)
    }

    fn take(
        core: &mut Core,
        group: &Group,
        rows: Vec<Self>,
        time: TimeMs,
    ) -> Result<(), RuleBroken> {
        let (slots, table) = (group.slots, &mut core.terms.keys);
        let is_in = |key: &Self| Slot::new(key.slot_field()).is_some_and(|it| slots.contains(it));
        let issuers = core.rules.issuer_fields(slots);
        let is_possible = |key: &Self| is_in(key) || issuers.contains(&key.slot_field());
        if !table.can_take(rows.len()) || !rows.iter().all(is_possible) {
            return Err(RuleBroken("key that cannot be in the group"));
        }
        let may_be_sealed = core.rules.version.has_sealed_pages;
        for key in &rows {
            // A copy must not replace the key that it was made of, nor hide a later one.
            let is_useful = table.get(key.key()).is_none() && (!may_be_sealed || key.until > time);
            // The logs are copied one after the other, so a key can follow its own next use. An entry
            // with a position is no copy: older rules kept it for a payment to the wrong chain.
            let is_next_use = |known: &Self| {
                known.until > key.until && (known.position == Position::NONE || key.until <= time)
            };
            let is_outdated = may_be_sealed && table.get(key.key()).is_some_and(is_next_use);
            if is_in(key) && !is_outdated || is_useful {
                table.remove(key.key());
                table.insert(Self { position: Position::NONE, ..*key });
            }
        }
        core.note_issuer_keys(&rows);
        Ok(())
    }
}

/// The tags of the keys whose slot fields are `first` to `last`.
pub(super) fn tags(first: u16, last: u16) -> RangeInclusive<u128> {
    u128::from(first) << 112..=u128::from(last) << 112 | u128::MAX >> 16
}
