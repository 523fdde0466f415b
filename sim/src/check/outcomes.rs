//! The outcomes of a block, each with the institution and the terms of its submission.

use tributary_chain::Body;
use tributary_chain::terms::{self, Terms};
use tributary_ledger::BlockOutcomes;
use tributary_ledger::outcome::Subject;
use tributary_routing::routing_account;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, ExchangeStep, InstitutionId, Link, Receipt, Signature};

/// Empty for a late outcome.
#[derive(Debug, Clone, Copy, Default)]
pub struct Origin<'a> {
    pub institution: Option<InstitutionId>,
    pub terms: Option<&'a Terms>,
    pub owner_signature: Option<&'a Signature>,
}

impl Origin<'_> {
    pub fn has_key(&self) -> bool {
        self.terms.is_some_and(|terms| terms.key.is_some())
    }
}

pub fn with_terms<'a>(
    body: &'a Body,
    outcomes: &'a BlockOutcomes,
) -> impl Iterator<Item = (Subject<'a>, &'a Receipt, Origin<'a>)> {
    let mut origins = body.batches.iter().flat_map(|batch| {
        let payments = (0..).take(batch.payments.len());
        let payments =
            payments.map(|at| (terms::find(&batch.terms, at), batch.owner_signature(at)));
        let all = batch.operations.iter().map(|_| (None, None)).chain(payments);
        let institution = Some(batch.institution);
        all.map(move |(terms, owner_signature)| Origin { institution, terms, owner_signature })
    });
    let outcomes = outcomes.iter(body);
    outcomes.map(move |(subject, receipt)| (subject, receipt, origins.next().unwrap_or_default()))
}

/// Whether a late outcome is the first of its id: that of a further leg, a fee, a seizure, a loan
/// or a repayment.
pub fn is_added_leg(receipt: &Receipt) -> bool {
    matches!(receipt.link(), Some(Link::LegOf(_) | Link::FeeOf(_) | Link::SeizedBy(_)))
        || is_of_transaction_or_credit(receipt)
        || receipt.exchange_step() == Some(ExchangeStep::Accepted)
}

pub fn is_of_transaction_or_credit(receipt: &Receipt) -> bool {
    use Link::{Loan, PartOf, Repayment, ReversalIn};
    matches!(receipt.link(), Some(PartOf(_) | ReversalIn(_) | Loan(_) | Repayment(_)))
}

/// The payer, and the account whose slot chooses the chain. For a transaction, both are its `account`.
pub fn routed_by(payment: &Payment, terms: Option<&Terms>) -> (AccountId, AccountId) {
    match terms.and_then(|it| it.purpose.transaction()) {
        Some(it) => (it.account, it.account),
        None => (payment.debit, routing_account(payment.debit, payment.credit)),
    }
}

/// The payment, or all legs of its transaction in their order.
pub fn payments_of(payment: &Payment, terms: Option<&Terms>) -> Vec<Payment> {
    match terms.and_then(|it| it.purpose.transaction()) {
        Some(it) => it.payments(payment.id, payment.asset, payment.reference),
        None => vec![*payment],
    }
}
