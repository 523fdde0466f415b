//! Finds the payment of an order whose payee a restored database has lost. It needs no other bank.

use tributary_client::{AccountId, Client, Key, OutcomeCode, PaymentId};
use tributary_reports::iso20022::{Rejection, Status};
use tributary_routing::routing_account;

use super::requests::Plan;
use crate::problem::Problem;
use crate::problem::catalogue::Code;

pub struct Forgotten {
    pub status: Status,
    /// Once the row has it, no release pays the order again.
    pub decision: Result<AccountId, Rejection>,
}

/// `derived` is the key that the order would have without its UETR. `payees` are those of a possible payout.
pub async fn find(
    client: &Client,
    plan: Plan,
    (own, derived): (Key, Option<Key>),
    payees: &[AccountId],
    is_creditor: impl Fn(AccountId) -> Result<bool, Problem>,
) -> Result<Option<Forgotten>, Problem> {
    let mut scopes = vec![plan.account];
    for &usual in payees {
        scopes.push(client.placed_payee(plan.account, usual).await?);
    }
    for (key, is_own) in [(Some(own), true), (derived, false)] {
        let Some(key) = key else { continue };
        for &payee in &scopes {
            let kept = client.kept_key(key, plan.account, payee).await?;
            let Some(kept) = kept.filter(|it| is_own || !it.code.is_refused()) else { continue };
            let unread = || Code::Unavailable.because("its first payment cannot be read");
            let found = client.payment_at(routing_account(plan.account, payee), kept.id).await?;
            let (first, _) = found.ok_or_else(unread)?;
            let is_alike = (first.amount, first.asset) == (plan.amount, plan.asset);
            let status = if is_alike && is_creditor(first.credit)? {
                status_of(kept.id, kept.code)
            } else {
                Status::Rejected(Rejection::duplicate())
            };
            let decision = match &status {
                Status::Rejected(rejection) => Err(rejection.clone()),
                _ if is_own => Ok(first.credit),
                // With a payee it would pay under its own key.
                _ => Err(Rejection::new("AM05", "it was sent without a UETR, and may be paid")),
            };
            return Ok(Some(Forgotten { status, decision }));
        }
    }
    Ok(None)
}

pub fn status_of(id: PaymentId, code: OutcomeCode) -> Status {
    match code {
        code if code.is_committed() => Status::Paid(id),
        code if code.is_refused() => Status::Rejected(Rejection::of(code)),
        code => Status::Pending(code.reason().to_owned()),
    }
}
