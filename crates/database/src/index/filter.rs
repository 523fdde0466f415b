//! What a list asks for, and the terms under which entries are found.
//!
//! Most entries are committed payments, so neither that kind nor that status has a term. The others
//! have one term for all accounts, and one for each merchant.

use serde::Deserialize;
use tributary_types::{
    AccountClass, AccountId, OutcomeClass, OutcomeCode, PaymentKind, Reference, TimeMs,
};

use super::{Entry, HASH_BITS, HoldState, first_term, hash};

#[derive(Debug, Clone, Default)]
pub struct Filter {
    pub customer: Option<AccountId>,
    pub merchant: Option<AccountId>,
    pub kind: Option<PaymentKind>,
    /// Without it and `hold_state`: committed and pending.
    pub status: Option<Status>,
    pub hold_state: Option<HoldState>,
    /// One of these, if there are any.
    pub references: Vec<Reference>,
    pub from: Option<TimeMs>,
    pub before: Option<TimeMs>,
    /// The reader is `merchant`. A payee does not learn of a payment that is refused at once.
    pub is_for_merchant: bool,
    /// With `references`: also the events that have decided a merchant's pending payments.
    pub has_decisions: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    Committed,
    Pending,
    Refused,
    Held,
    Voided,
    All,
}

/// What a term says of its account. The numbers of the variants are part of the stored hashes.
#[derive(Clone, Copy)]
enum Class {
    Any,
    Kind(PaymentKind),
    Status(Status),
    Hold(HoldState),
}

impl Status {
    pub const fn of(code: OutcomeCode) -> Self {
        match code.class() {
            OutcomeClass::Committed => Self::Committed,
            OutcomeClass::Pending => Self::Pending,
            OutcomeClass::Held => Self::Held,
            OutcomeClass::Voided => Self::Voided,
            OutcomeClass::Refused | OutcomeClass::Expired | OutcomeClass::NotAccepted(_) => {
                Self::Refused
            }
        }
    }
}

impl Filter {
    pub fn matches(&self, entry: &Entry) -> bool {
        let (payment, status) = (&entry.payment, Status::of(entry.outcome));
        let has_status = match self.status {
            Some(wanted) => wanted == Status::All || wanted == status,
            None => {
                self.hold_state.is_some() || matches!(status, Status::Committed | Status::Pending)
            }
        };
        let is_party = |account| account == payment.debit || account == payment.credit;
        let is_withheld = self.is_for_merchant
            && entry.receipt.code.is_refused()
            && self.merchant != Some(payment.debit);
        has_status
            && !is_withheld
            && (self.has_decisions || !entry.is_decision)
            && self.customer.is_none_or(is_party)
            && self.merchant.is_none_or(is_party)
            && self.kind.is_none_or(|kind| kind == payment.kind)
            && self
                .hold_state
                .is_none_or(|state| entry.hold_status().is_some_and(|it| it.state == state))
            && (self.references.is_empty() || self.references.contains(&payment.reference))
            && self.from.is_none_or(|from| from <= entry.time)
            && self.before.is_none_or(|before| entry.time < before)
    }

    /// Whether a refund or payout that was decided after a wait can match.
    pub(super) const fn may_match_after_wait(&self) -> bool {
        matches!(self.kind, None | Some(PaymentKind::Refund | PaymentKind::Payout))
            && matches!(self.status, None | Some(Status::Committed | Status::Refused | Status::All))
            && self.hold_state.is_none()
    }

    /// Each match has one hash of each condition. `None` stands for all entries. The condition that
    /// is usually the rarest comes first.
    pub(super) fn conditions(&self) -> Vec<Vec<Option<i64>>> {
        let references: Vec<_> = self.references.iter().copied().map(reference_hash).collect();
        let mut all = if references.is_empty() { Vec::new() } else { vec![references] };
        if self.has_decisions {
            return all;
        }
        // A hold has this status in every state.
        let status = self.status.filter(|it| *it != Status::Held || self.hold_state.is_none());
        let mut classes: Vec<_> = rare_classes(self.hold_state, status, self.kind).collect();
        if classes.is_empty() && self.merchant.is_some() {
            classes.push(Class::Any);
        }
        all.extend(self.customer.map(|it| vec![Some(Class::Any.hash(Some(it)))]));
        all.extend(classes.into_iter().map(|it| vec![Some(it.hash(self.merchant))]));
        all
    }
}

/// The rows of `index_terms` for the entry with this number.
pub(super) fn terms(number: i64, entry: &Entry) -> Vec<(i64, i64)> {
    let row = |hash: i64| (first_term(number) | hash, number);
    if entry.is_decision {
        // A refund or a leg that has waited enters a merchant's history in the block of this event.
        let is_merchants = entry.payment.debit.is_merchant() || entry.payment.credit.is_merchant();
        let hash = is_merchants.then_some(entry.payment.reference).and_then(reference_hash);
        return hash.into_iter().map(row).collect();
    }
    let (payment, hold) = (&entry.payment, entry.hold_status().map(|it| it.state));
    let parties = [payment.debit, payment.credit].into_iter();
    let listed = parties.filter(|it| it.class() != AccountClass::Issuer);
    let mut hashes: Vec<_> = listed.clone().map(|it| Class::Any.hash(Some(it))).collect();
    hashes.extend(reference_hash(payment.reference));
    for class in rare_classes(hold, Some(Status::of(entry.outcome)), Some(payment.kind)) {
        let merchants = listed.clone().filter(|it| it.class() == AccountClass::Hf);
        hashes.extend(merchants.map(Some).chain([None]).map(|it| class.hash(it)));
    }
    hashes.sort_unstable();
    hashes.dedup();
    hashes.into_iter().map(row).collect()
}

/// Only these kinds can wait for funds.
pub(super) fn refund_and_payout_hashes(merchant: Option<AccountId>) -> [Option<i64>; 2] {
    [PaymentKind::Refund, PaymentKind::Payout].map(|it| Some(Class::Kind(it).hash(merchant)))
}

fn rare_classes(
    hold: Option<HoldState>,
    status: Option<Status>,
    kind: Option<PaymentKind>,
) -> impl Iterator<Item = Class> {
    let status = status.filter(|it| !matches!(it, Status::Committed | Status::All));
    let kind = kind.filter(|it| *it != PaymentKind::Payment);
    [hold.map(Class::Hold), status.map(Class::Status), kind.map(Class::Kind)].into_iter().flatten()
}

fn reference_hash(reference: Reference) -> Option<i64> {
    (reference != Reference::default()).then(|| hash(&reference.0, HASH_BITS))
}

impl Class {
    fn hash(self, account: Option<AccountId>) -> i64 {
        let mut bytes = [0; 18];
        bytes[..2].copy_from_slice(&match self {
            Self::Any => [0, 0],
            Self::Kind(kind) => [1, kind as u8],
            Self::Status(status) => [2, status as u8],
            Self::Hold(state) => [3, state as u8],
        });
        bytes[2..].copy_from_slice(&account.map_or(0, |it| it.get()).to_be_bytes());
        hash(&bytes, HASH_BITS)
    }
}
