//! Takes the messages of the institution's systems that move no money: recalls, answers and checks of payees.

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::time::Instant;
use tributary_client::messages::PayeeCheck;
use tributary_client::{Client, InstitutionId, wall_clock};
use tributary_reports::iso20022::{Check, Document, RecallStatus, Rejection, Status};

use super::payment_orders::StoredOrder;
use super::{Notice, arrival, institution_of, notify, uetrs};
use crate::access::caller::Caller;
use crate::problem::Problem;
use crate::problem::catalogue::Code;

const CHECKS_AT_ONCE_MAX: usize = 16;

/// Answers a camt.056 with a camt.029. An order that has not gone to the ledger yet is cancelled.
pub async fn recall(caller: &Caller, posted: &Document) -> Result<String, Problem> {
    let (document, resolved) = uetrs::resolve(caller, posted).await?;
    if resolved.iter().any(|it| it.is_ambiguous) {
        return Err(
            Code::UnknownPayment.because("several transfers have this TxId: give OrgnlUETR")
        );
    }
    let document: &Document = &document;
    let (api, client, uetr) = (&caller.api, caller.client(), document.case()?.uetr);
    let answered = if resolved.iter().all(|it| it.given.is_some()) { posted } else { document };
    let answer = |status| Ok(answered.recall_answer(status, wall_clock())?);
    let Some(row) = api.database.iso_order(&uetr.to_string()).await? else {
        return answer(RecallStatus::NoSuchTransfer);
    };
    let mut order = StoredOrder::of(row)?;
    let known = order.in_ledger(&client).await?;
    if known.is_none() {
        order.decide(api, Err(Rejection::new("DS02", "its bank has recalled it"))).await?;
    }
    let status = order.advance_from(api, &client, known).await;
    match (&status, order.content.plan) {
        (Status::Paid(_), Some(plan)) => {
            // The transfer's own message must arrive first.
            order.announce(&client, &status).await?;
            pass_on(&client, plan.peer, document).await?;
            answer(RecallStatus::PassedOn)
        }
        (Status::Pending(reason), _) => {
            Err(Code::StillRunning.because(format!("the transfer is pending: {reason}")))
        }
        (Status::Rejected(rejection), _) if rejection.code == "AM05" => Err(Code::WrongState
            .because("the database has lost the transfer that was paid with this UETR")),
        _ => answer(RecallStatus::Cancelled),
    }
}

/// Passes a creditor's camt.029 or pacs.002 on to the bank that has sent the transfer.
pub async fn answer_debtor(caller: &Caller, document: &Document) -> Result<(), Problem> {
    let (document, _) = uetrs::resolve(caller, document).await?;
    let (client, case) = (caller.client(), document.case()?);
    let arrived = arrival(&caller.api, &client, case.uetr, case.addressee.as_ref()).await?;
    pass_on(&client, arrived.sender, &document).await
}

/// Answers an acmt.023 with an acmt.024.
pub async fn check_payees(caller: &Caller, document: &Document) -> Result<String, Problem> {
    let (checks, deadline) = (document.checks()?, caller.deadline());
    let asked: Vec<_> =
        checks.all.iter().map(|check| check_payee(caller, check, deadline)).collect();
    let answers: Vec<_> = stream::iter(asked).buffered(CHECKS_AT_ONCE_MAX).try_collect().await?;
    Ok(checks.report(&answers, wall_clock()))
}

async fn check_payee(
    caller: &Caller,
    check: &Check,
    deadline: Instant,
) -> Result<PayeeCheck, Problem> {
    let client =
        caller.api.client.with_deadline(deadline.saturating_duration_since(Instant::now()));
    Ok(match institution_of(&caller.api, &caller.client(), &check.agent).await? {
        Some(institution) => client.messages().check_payee(institution, &check.question).await,
        None => PayeeCheck::NotPossible { reason: "the agent is no known institution".to_owned() },
    })
}

async fn pass_on(client: &Client, to: InstitutionId, document: &Document) -> Result<(), Problem> {
    notify(client, to, &Notice { document: document.to_forwarded()?, payment: None }).await
}
