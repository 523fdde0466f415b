//! Callers' keys: the same key gets the same answer for as long as the chain keeps it.
//!
//! A key is stored in the block that decides its payment. When there is no room, payments with new
//! keys are refused. No key is forgotten before its time.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use tributary_chain::terms::{CallerKey, Terms};
use tributary_routing::routing_account;
use tributary_types::{
    AccountClass, AccountId, ChainId, Domain, Hash, InstitutionId, OutcomeCode, PaymentId,
    Position, Receipt, Slot, SlotRange, TimeMs, canonical,
};

use crate::collections::expiring::Entry;
use crate::execute::block::Block;
use crate::execute::payment::PaymentContext;
use crate::ledger::Ledger;
use crate::limits::{GROUP_ROWS_MAX, KEYS_MAX};
use crate::refusal::{Refusal, RuleBroken};
use crate::resharding::{ShapeMessage, SlotRow};
use crate::shape::Group;
use crate::state::Core;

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
    pub(super) tag: u128,
    pub(super) content: u128,
    pub institution: InstitutionId,
    pub id: PaymentId,
    pub code: OutcomeCode,
    /// [`Position::NONE`] once the key has moved to another chain.
    pub position: Position,
    /// From this block time on the chain may forget the key.
    pub until: TimeMs,
}

canonical!(KeptKey {
    tag: u128,
    content: u128,
    institution: InstitutionId,
    id: PaymentId,
    code: OutcomeCode,
    position: Position,
    until: TimeMs,
});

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
}

impl KeyScope {
    /// The account whose chain keeps the key.
    #[must_use]
    pub fn routing_account(&self) -> AccountId {
        routing_account(self.debit, self.credit)
    }

    const fn of(context: &PaymentContext<'_>, hash: u128) -> Self {
        let PaymentContext { payment, institution, .. } = *context;
        Self { institution, debit: payment.debit, credit: payment.credit, hash }
    }

    /// The slot, then 112 bits of a hash. So the keys of a slot can be found.
    fn tag(&self, has_shape: bool) -> u128 {
        let by_issuer = !has_shape && self.debit.class() == AccountClass::Issuer;
        let routing = if by_issuer { self.debit } else { self.routing_account() };
        let scope = ((self.institution, self.hash), (self.debit, routing));
        // Without this mark an issuer's key for a merchant would pass for one from before version 7,
        // and so answer for the same key with every user.
        let mark = u128::from(has_shape && routing.class() == AccountClass::Issuer);
        let hash = Domain::KeyTag.hash_value(&scope).short() >> 16;
        u128::from(routing.slot_field()) << 112 | (hash ^ mark)
    }
}

impl KeptKey {
    /// Whether the first payment had this [`Terms::content`](tributary_chain::terms::Terms::content).
    #[must_use]
    pub const fn has_content(&self, content: &Hash) -> bool {
        self.content == content.short()
    }

    const fn slot_field(&self) -> u16 {
        (self.tag >> 112) as u16
    }

    /// The answer to a later payment with this key.
    fn answer_to(&self, later_content: u128) -> Result<Receipt, Refusal> {
        if later_content != self.content {
            return Err(OutcomeCode::KeyReused.into());
        }
        Ok(Receipt::repeating(self.code, self.position))
    }
}

impl Ledger {
    #[must_use]
    pub fn kept_key(&self, scope: &KeyScope) -> Option<KeptKey> {
        self.core.terms.keys.get(self.core.tag_of(scope)).copied()
    }
}

impl Core {
    /// An issuer's key from before version 7 of the rules keeps its tag.
    fn tag_of(&self, scope: &KeyScope) -> u128 {
        let is_old = scope.debit.class() == AccountClass::Issuer
            && self.terms.keys.get(scope.tag(false)).is_some();
        scope.tag(self.rules.version.has_shape && !is_old)
    }

    /// The answer of the key, or else of its alias. `None` if the chain keeps neither. `own` is the
    /// entry that the payment would get.
    ///
    /// The chain can keep both, from before version 8 of the rules or from a caller that sends no
    /// alias. Each then answers for its own payment.
    pub(super) fn answer_by_key(
        &self,
        own: &KeptKey,
        terms: &Terms,
        context: &PaymentContext<'_>,
    ) -> Option<Result<Receipt, Refusal>> {
        if let Some(first) = self.terms.keys.get(own.tag) {
            return Some(first.answer_to(own.content));
        }
        let alias = terms.key?.alias?;
        let first = self.terms.keys.get(self.tag_of(&KeyScope::of(context, alias)))?;
        Some(first.answer_to(terms.content_under(Some(alias), context.record).short()))
    }

    /// The entry for a payment's key, if the payment commits. It outlives the payment's id.
    pub(super) fn key_to_keep(
        &self,
        key: CallerKey,
        content: Hash,
        context: &PaymentContext<'_>,
        block: &Block,
    ) -> KeptKey {
        let PaymentContext { payment, institution, position, .. } = *context;
        let parameters = &self.rules.parameters;
        let window_ms = parameters.id_window_back_ms + parameters.id_window_ahead_ms;
        KeptKey {
            tag: self.tag_of(&KeyScope::of(context, key.hash)),
            content: content.short(),
            institution,
            id: payment.id,
            code: OutcomeCode::Committed,
            position,
            until: block.time.plus_ms(key.keep_ms.max(window_ms + 1)),
        }
    }

    pub(super) fn check_new_key(
        &self,
        key: CallerKey,
        institution: InstitutionId,
    ) -> Result<(), Refusal> {
        let limits = self.rules.limits();
        if key.keep_ms > limits.key_ms_max {
            return Err(Refusal::too_long(limits.key_ms_max));
        }
        if !self.terms.keys.has_room(institution, limits.keys_max) {
            return Err(OutcomeCode::TooManyKeys.into());
        }
        Ok(())
    }
}

impl SlotRow for KeptKey {
    const TURN: u8 = 3;
    const MESSAGE: fn(Vec<Self>) -> ShapeMessage = ShapeMessage::Keys;

    /// Without the copies of [`Core::old_issuer_keys`].
    fn count(core: &Core, slots: SlotRange) -> usize {
        core.terms.keys.range(tags(slots.first.get(), slots.last.get())).count()
    }

    fn give(core: &mut Core, slots: SlotRange) -> Vec<Self> {
        let mut keys = core.terms.keys.take_range(tags(slots.first.get(), slots.last.get()));
        let copies: Vec<_> = core.old_issuer_keys(slots).copied().collect();
        let issuers = core.rules.genesis_routes.user_chains();
        for key in keys.iter().filter(|key| issuers.contains(&ChainId::new(key.slot_field()))) {
            core.terms.keys.insert(*key);
        }
        keys.extend(copies);
        keys
    }

    fn has_room(core: &Core) -> bool {
        core.terms.keys.can_take(GROUP_ROWS_MAX)
    }

    fn take(core: &mut Core, group: &Group, rows: Vec<Self>) -> Result<(), RuleBroken> {
        let (slots, table) = (group.slots, &mut core.terms.keys);
        let is_in = |key: &Self| Slot::new(key.slot_field()).is_some_and(|it| slots.contains(it));
        let issuers = core.rules.issuer_fields(slots);
        let is_possible = |key: &Self| is_in(key) || issuers.contains(&key.slot_field());
        if !table.can_take(rows.len()) || !rows.iter().all(is_possible) {
            return Err(RuleBroken("key that cannot be in the group"));
        }
        for mut key in rows {
            // A copy must not replace the key that it was made of.
            if is_in(&key) || table.get(key.key()).is_none() {
                key.position = Position::NONE;
                table.remove(key.key());
                table.insert(key);
            }
        }
        Ok(())
    }
}

impl Core {
    /// An issuer's key of version 6 does not tell its user, and looks like a key of one certain slot.
    /// So the keys of that slot stay when it leaves, and every group takes copies.
    pub(crate) fn old_issuer_keys(&self, slots: SlotRange) -> impl Iterator<Item = &KeptKey> {
        let fields = self.rules.issuer_fields(slots).into_iter();
        fields.flat_map(|field| self.terms.keys.range(tags(field, field)))
    }
}

/// The tags of the keys whose slot fields are `first` to `last`.
fn tags(first: u16, last: u16) -> RangeInclusive<u128> {
    u128::from(first) << 112..=u128::from(last) << 112 | u128::MAX >> 16
}
