//! The dry run of a transaction or reversal.

use std::slice::from_ref;

use futures_util::future::try_join_all;
use tributary_client::{AskError, Client, Funding, OutcomeCode, Payment, PaymentKind, Request};
use tributary_ledger::{reversal_account, reversible};

use super::{
    Checks, Prediction, refusal_of_clearing, refusal_of_orders, refusal_of_pause, restrictions,
    ruling,
};
use crate::actions::refusals::{refusal_of_accounts, refusal_of_rest};

/// The parties of so many legs are read at a time.
const LEG_READS_MAX: usize = 16;

impl Prediction {
    pub(super) async fn of_transaction(
        client: &Client,
        request: &Request,
        checks: Checks,
    ) -> Result<Self, AskError> {
        let (mut all, mut held, mut unheld) = (Vec::new(), Vec::new(), Vec::new());
        for (payment, leg) in request.transaction_legs() {
            all.push(payment);
            match leg.funding {
                Funding::Hold(id) => held.push(((payment.debit, id), payment)),
                Funding::Balance | Funding::Credit => unheld.push(payment),
            }
        }
        let (mut found, mut charged) = (Self::default(), Vec::new());
        let payers = distinct(unheld.iter().map(|it| it.debit));
        for payer in payers {
            let own = ruling(client, payer, request).await?;
            if own.refusal.is_some() {
                found.ruling = own;
                break;
            }
            charged.extend((!own.fees.is_empty()).then_some(payer));
            found.ruling.fees.extend(own.fees);
            found.ruling.approvals.extend(own.approvals);
        }
        found.ruling.approvals = distinct(found.ruling.approvals.into_iter());
        let holds = distinct(held.iter().map(|it| it.0));
        let mut escrowed = Vec::new();
        for hold in holds {
            let legs: Vec<_> = held.iter().filter(|it| it.0 == hold).map(|it| it.1).collect();
            let known = found.escrows.len();
            Box::pin(found.check_hold(client, request, hold, &legs, checks)).await?;
            if found.escrows.len() > known {
                escrowed.extend(legs);
            }
            if checks.accounts && found.refusal.is_none() {
                found.refusal = refusal_of_pause(client, hold).await?;
            }
        }
        if !checks.accounts {
            return Ok(found);
        }
        let payees = distinct(unheld.iter().map(|it| it.credit));
        Box::pin(found.check_policies(client, request, &charged, &payees, checks)).await?;
        if found.refusal.is_none() {
            found.refusal =
                Box::pin(refusal_of_legs(client, request, &all, &escrowed, checks)).await?;
        }
        if let (None, Some((code, rule))) = (found.refusal, found.policy_refusal) {
            (found.refusal, found.rule) = (Some(code), rule);
        }
        if found.refusal.is_none() && !unheld.is_empty() {
            found.refusal = refusal_of_clearing(client, &unheld).await?;
        }
        Ok(found)
    }
}

/// Checks what is left of each original, and then the parties of each leg.
async fn refusal_of_legs(
    client: &Client,
    request: &Request,
    legs: &[Payment],
    escrowed: &[Payment],
    checks: Checks,
) -> Result<Option<OutcomeCode>, AskError> {
    if let Some(reversal) = request.terms().purpose.reversal() {
        let anchor = reversal.anchor.record.parse().ok();
        for (original, leg) in reversal.originals.iter().zip(legs) {
            let both = reversible(&original.record, &original.receipt).zip(anchor);
            let Some((paid, anchor)) = both else { return Ok(Some(OutcomeCode::NotRefundable)) };
            let sum = client.refunded(reversal_account(&paid, &anchor), paid.id).await?;
            if let Some(code) = refusal_of_rest(&paid, sum, original.refunded_before, leg.amount) {
                return Ok(Some(code));
            }
        }
    }
    for some in legs.chunks(LEG_READS_MAX) {
        let reads: Vec<_> = some
            .iter()
            .map(|leg| refusal_of_parties(client, leg, escrowed.contains(leg), checks))
            .collect();
        if let Some(code) = try_join_all(reads).await?.into_iter().flatten().next() {
            return Ok(Some(code));
        }
    }
    Ok(None)
}

async fn refusal_of_parties(
    client: &Client,
    leg: &Payment,
    is_escrowed: bool,
    checks: Checks,
) -> Result<Option<OutcomeCode>, AskError> {
    let passes_freeze = is_escrowed || leg.kind == PaymentKind::Redeem;
    Ok(match Box::pin(refusal_of_accounts(client, from_ref(leg), passes_freeze)).await? {
        None => refusal_of_orders(&restrictions(client, leg.debit, from_ref(leg), checks).await?),
        found => found,
    })
}

/// In the order of their first appearance.
fn distinct<T: PartialEq>(all: impl Iterator<Item = T>) -> Vec<T> {
    let mut found = Vec::new();
    for one in all {
        if !found.contains(&one) {
            found.push(one);
        }
    }
    found
}
