//! Recent ids: each id executes once.

use std::collections::BTreeMap;

use tributary_chain::Operation;
use tributary_types::{OutcomeCode, PaymentId, PaymentRecord, Position, TimeMs};

use super::chain::Refused;
use super::rules::Rules;
use super::terms::Request;

/// The outcomes of all ids in the id window.
#[derive(Debug, Clone, Default)]
pub struct Ids(BTreeMap<PaymentId, Decided>);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decided {
    pub(super) content: Content,
    pub code: OutcomeCode,
    /// The position of the latest outcome.
    pub position: Position,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Content {
    Payment(PaymentRecord),
    WithTerms(Box<Request>),
    /// A further leg of a split or an exchange, a fee or a seizure. No submission repeats it.
    Leg,
    Operation(Operation),
}

impl Ids {
    /// Forgets ids that are older than the id window.
    pub(super) fn forget(&mut self, oldest: TimeMs) {
        let oldest = PaymentId::new(oldest, [0; 10]);
        while self.0.first_entry().is_some_and(|entry| *entry.key() < oldest) {
            self.0.pop_first();
        }
    }

    /// The earlier outcome of the same content. Fails with `expired` or `from_future` and the block
    /// time, or with `id_reused`.
    pub(super) fn earlier_outcome(
        &self,
        id: PaymentId,
        content: &Content,
        time: TimeMs,
        rules: &Rules,
    ) -> Result<Option<&Decided>, Refused> {
        let detail = u128::from(time.get());
        if id.time().get().saturating_add(rules.id_window_back_ms) < time.get() {
            return Err(Refused { code: OutcomeCode::Expired, detail });
        }
        if id.time().get() > time.get().saturating_add(rules.id_window_ahead_ms) {
            return Err(Refused { code: OutcomeCode::FromFuture, detail });
        }
        match self.0.get(&id) {
            Some(known) if known.content != *content => Err(OutcomeCode::IdReused.into()),
            known => Ok(known),
        }
    }

    /// Keeps an outcome if [`is_kept`] says so.
    pub(crate) fn remember(
        &mut self,
        id: PaymentId,
        content: Content,
        code: OutcomeCode,
        position: Position,
    ) {
        if is_kept(code) {
            self.0.insert(id, Decided { content, code, position });
        }
    }

    /// Uses up a new id without an outcome.
    pub(super) fn retire(&mut self, id: PaymentId, content: Content) {
        let retired = Decided { content, code: OutcomeCode::IdReused, position: Position::NONE };
        self.0.insert(id, retired);
    }

    pub(crate) fn contains(&self, id: PaymentId) -> bool {
        self.0.contains_key(&id)
    }

    pub(super) fn content_of(&self, id: PaymentId) -> Option<&Content> {
        self.0.get(&id).map(|known| &known.content)
    }

    /// A pending payment was decided.
    pub(super) fn update(&mut self, id: PaymentId, code: OutcomeCode, position: Position) {
        if let Some(known) = self.0.get_mut(&id) {
            (known.code, known.position) = (code, position);
        }
    }

    /// All used ids, ascending. The code of a retired one is not [kept](is_kept).
    pub fn iter(&self) -> impl Iterator<Item = (&PaymentId, &Decided)> {
        self.0.iter()
    }
}

/// Whether an outcome is about the payment itself and is kept under its id. Otherwise the id may be
/// used again.
#[must_use]
pub fn is_kept(code: OutcomeCode) -> bool {
    use OutcomeCode::{
        ApprovalMissing, DealerUnavailable, Expired, FeeAboveMaximum, FloatTooLow, FromFuture,
        IdReused, KeyReused, LimitReached, Malformed, Moved, NoHeadroom, OwnerSignatureInvalid,
        OwnerSignatureMissing, PeriodTooLong, ProofInvalid, QuoteExpired, QuoteInvalid, QuoteUsed,
        TooManyKeys, Unauthorized, UnknownKey, WrongChain,
    };
    let again = [
        ApprovalMissing,
        DealerUnavailable,
        Expired,
        FeeAboveMaximum,
        FloatTooLow,
        FromFuture,
        IdReused,
        KeyReused,
        LimitReached,
        Malformed,
        Moved,
        NoHeadroom,
        OwnerSignatureInvalid,
        OwnerSignatureMissing,
        PeriodTooLong,
        ProofInvalid,
        QuoteExpired,
        QuoteInvalid,
        QuoteUsed,
        TooManyKeys,
        Unauthorized,
        UnknownKey,
        WrongChain,
    ];
    !again.contains(&code)
}
