//! All orders of the front-ends, by number.

use std::sync::Arc;

use tributary_chain::resolution::AdminAction;
use tributary_chain::terms::{Terms, TransactionTerms};
use tributary_chain::{Action, Operation};
use tributary_types::payment::Payment;
use tributary_types::{
    ChainId, InstitutionId, OutcomeCode, PaymentId, PaymentRecord, Signature, TimeMs,
};

use crate::archive::Archive;
use crate::check::outcomes::payments_of;

pub type OrderNumber = u32;

/// One thing that a front-end wants done exactly once.
#[derive(Debug, Clone)]
pub struct Order {
    pub item: Item,
    /// Only a payment can have terms.
    pub terms: Option<Arc<Terms>>,
    /// The chain that owns it by the true route table.
    pub chain: ChainId,
    pub institution: InstitutionId,
}

#[derive(Debug, Clone)]
pub enum Item {
    /// A payment, with its owner's signature if the account has an owner.
    Pay(PaymentRecord, Option<Signature>),
    Do(Operation),
}

#[derive(Debug, Default)]
pub struct Orders {
    all: Vec<Order>,
    with_keys: Vec<OrderNumber>,
    exchanges: Vec<OrderNumber>,
    /// Number of registered keys of an institution beyond its first.
    pub further_keys: u16,
}

impl Order {
    /// `None` for an operation or a malformed record.
    #[must_use]
    pub fn payment(&self) -> Option<Payment> {
        let Item::Pay(record, _) = &self.item else { return None };
        record.parse().ok()
    }

    /// Its payment, or all legs of its transaction.
    #[must_use]
    pub fn payments(&self) -> Vec<Payment> {
        self.payment().map(|it| payments_of(&it, self.terms.as_deref())).unwrap_or_default()
    }

    #[must_use]
    pub fn transaction(&self) -> Option<&TransactionTerms> {
        self.terms.as_ref()?.purpose.transaction()
    }

    /// The time in its id.
    #[must_use]
    pub fn time(&self) -> TimeMs {
        match &self.item {
            Item::Pay(record, _) => {
                PaymentId::from_bytes(*record.id_bytes()).map_or(TimeMs::default(), |id| id.time())
            }
            Item::Do(operation) => operation.id.time(),
        }
    }

    /// Whether the front-end chooses the chain, as with a batch that it signs. A router would refuse
    /// the order or send it elsewhere.
    #[must_use]
    pub fn is_forwarded(&self) -> bool {
        match &self.item {
            Item::Pay(record, _) => record.parse().is_err(),
            Item::Do(Operation { action: Action::SetRules(set), .. }) => set.chain != self.chain,
            Item::Do(_) => false,
        }
    }

    /// Whether it needs the operator, or a resolution.
    #[must_use]
    pub fn is_administrative(&self) -> bool {
        matches!(&self.item, Item::Do(it) if AdminAction::of(&it.action).is_some())
    }

    #[must_use]
    pub const fn owner_signature(&self) -> Option<Signature> {
        let Item::Pay(_, signature) = self.item else { return None };
        signature
    }

    #[must_use]
    pub fn has_key(&self) -> bool {
        self.terms.as_ref().is_some_and(|terms| terms.key.is_some())
    }

    #[must_use]
    pub fn is_cancellation(&self) -> bool {
        self.terms.as_ref().is_some_and(|terms| terms.cancellation.is_some())
    }

    /// Whether it has terms that its chain does not admit yet.
    #[must_use]
    pub fn awaits_upgrade(&self, archive: &Archive) -> bool {
        self.terms.is_some() && !archive.is_upgraded(self.chain)
    }
}

impl Orders {
    pub fn add(&mut self, order: Order) -> OrderNumber {
        let number = OrderNumber::try_from(self.all.len()).unwrap_or(OrderNumber::MAX);
        self.with_keys.extend(order.has_key().then_some(number));
        let is_exchange = order.terms.as_ref().is_some_and(|it| it.purpose.exchange().is_some());
        self.exchanges.extend(is_exchange.then_some(number));
        self.all.push(order);
        number
    }

    #[must_use]
    pub fn get(&self, number: OrderNumber) -> Option<&Order> {
        self.all.get(usize::try_from(number).ok()?)
    }

    #[must_use]
    pub fn with_keys(&self) -> &[OrderNumber] {
        &self.with_keys
    }

    #[must_use]
    pub fn exchanges(&self) -> &[OrderNumber] {
        &self.exchanges
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.all.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }
}

/// Whether this refuses the terms of one submission only. Another one under the same id may be
/// executed: with more room, with another proof, or after the key's time. That also holds for quotes, because
/// their dealer's key may be registered later, and another chain's clock may be behind.
#[must_use]
pub const fn refuses_terms(code: OutcomeCode) -> bool {
    use OutcomeCode::{
        KeyReused, LimitReached, PeriodTooLong, ProofInvalid, QuoteExpired, QuoteInvalid,
        QuoteUsed, TooManyKeys,
    };
    matches!(code, KeyReused | LimitReached | PeriodTooLong | ProofInvalid | TooManyKeys)
        || matches!(code, QuoteExpired | QuoteInvalid | QuoteUsed)
}

/// Whether the same payment may be accepted later, once the headroom, a policy, a dealer or a float has changed.
#[must_use]
pub const fn may_pass_later(code: OutcomeCode) -> bool {
    use OutcomeCode::{
        ApprovalMissing, DealerUnavailable, FeeAboveMaximum, FloatTooLow, NoHeadroom,
    };
    matches!(code, ApprovalMissing | DealerUnavailable | FeeAboveMaximum | FloatTooLow | NoHeadroom)
}
