//! The transactions of a block as readers see them. Labels, holds and originals are in the terms,
//! while positions, loans and fees are in the outcomes.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tributary_chain::terms::{Funding, TransactionTerms};
use tributary_chain::{Body, Header};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, AccountName, Link, PaymentId, PaymentRecord, Position, TimeMs};

use super::BlockOutcomes;

/// A committed transaction or reversal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BookedTransaction {
    pub id: PaymentId,
    /// The account that routed it. `None` if it is in no shown leg and the reader may not read it.
    pub account: Option<AccountId>,
    /// Block time.
    pub time: TimeMs,
    /// Whether all legs are shown.
    pub is_complete: bool,
    /// The requested legs in their order, then loans, then fees.
    pub legs: Vec<BookedLeg>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BookedLeg {
    pub position: Position,
    pub payment: Payment,
    pub role: LegRole,
}

/// Why a leg is in its transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LegRole {
    /// The sender asked for it. In a reversal, `reverses` is the original.
    Requested { label: AccountName, funding: Funding, reverses: Option<PaymentId> },
    /// A lender paid it for a leg on credit.
    Loan,
    /// A policy took it.
    Fee,
}

impl LegRole {
    /// The label of a requested leg, or the words that tables show in its place.
    #[must_use]
    pub fn label(&self) -> &str {
        match self {
            Self::Requested { label, .. } => label.as_str(),
            Self::Loan => "loan",
            Self::Fee => "policy fee",
        }
    }
}

impl BookedTransaction {
    /// Keeps the legs of which `may_read` accepts a party.
    pub fn narrow(&mut self, may_read: impl Fn(AccountId) -> bool) {
        let parties = |leg: &BookedLeg| [leg.payment.debit, leg.payment.credit];
        let count = self.legs.len();
        self.legs.retain(|leg| parties(leg).into_iter().any(&may_read));
        self.is_complete &= self.legs.len() == count;
        let is_shown = |account| self.legs.iter().any(|leg| parties(leg).contains(&account));
        self.account = self.account.filter(|account| may_read(*account) || is_shown(*account));
    }

    /// The requested legs, all at the position of the submitted one.
    fn requested(
        terms: &TransactionTerms,
        submitted: &Payment,
        position: Position,
        time: TimeMs,
    ) -> Self {
        let Payment { id, asset, reference, .. } = *submitted;
        let payments = terms.payments(id, asset, reference);
        let legs = terms.legs.iter().zip(payments).enumerate().map(|(index, (leg, payment))| {
            let original = terms.reversal.as_ref().and_then(|it| it.originals.get(index));
            let reverses = original.and_then(|it| it.record.parse().ok()).map(|it| it.id);
            let role = LegRole::Requested { label: leg.label, funding: leg.funding, reverses };
            BookedLeg { position, payment, role }
        });
        Self { id, account: Some(terms.account), time, is_complete: true, legs: legs.collect() }
    }
}

impl BlockOutcomes {
    /// The transactions that this block has committed, in order. Repetitions do not count.
    #[must_use]
    pub fn transactions(&self, header: &Header, body: &Body) -> Vec<BookedTransaction> {
        let position_of = |index: usize| Position::new(header.height, u32::try_from(index).ok()?);
        let (mut found, mut start) = (Vec::new(), 0);
        for batch in &body.batches {
            for entry in &batch.terms {
                let number = entry.payment as usize;
                let index = start + batch.operations.len() + number;
                if let Some(terms) = entry.terms.purpose.transaction()
                    && self
                        .receipts
                        .get(index)
                        .is_some_and(|it| it.code.is_committed() && !it.replay)
                    && let Some(Ok(payment)) = batch.payments.get(number).map(PaymentRecord::parse)
                    && let Some(at) = position_of(index)
                {
                    found.push(BookedTransaction::requested(terms, &payment, at, header.time));
                }
            }
            start += batch.outcome_count();
        }
        let mut legs_by_id: BTreeMap<PaymentId, &mut Vec<BookedLeg>> =
            found.iter_mut().map(|it| (it.id, &mut it.legs)).collect();
        for (index, (record, receipt)) in (self.receipts.len()..).zip(&self.late) {
            let (id, added) = match receipt.link() {
                Some(Link::PartOf(id) | Link::ReversalIn(id)) => (id, None),
                Some(Link::Loan(id)) => (id, Some(LegRole::Loan)),
                Some(Link::FeeOf(id)) => (id, Some(LegRole::Fee)),
                _ => continue,
            };
            let Some(legs) = legs_by_id.get_mut(&id) else { continue };
            let (Ok(payment), Some(position)) = (record.parse(), position_of(index)) else {
                continue;
            };
            if let Some(role) = added {
                legs.push(BookedLeg { position, payment, role });
            } else if let Some(leg) = legs.iter_mut().find(|leg| leg.payment.id == payment.id) {
                leg.position = position;
            }
        }
        found
    }
}
