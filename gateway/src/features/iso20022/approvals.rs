//! Screens another institution's transfer when it asks for the approval, which is before the money moves.

use tributary_client::messages::{ApprovalQuestion, Message, Reply};
use tributary_client::wall_clock;
use tributary_database::names::ProfileKey;
use tributary_reports::iso20022::{Document, Order, OrderDetails};
use tributary_reports::payees::is_called;

use super::stops::limited_names;
use crate::api::Api;
use crate::features::compliance::screening::transfers::{Screened, Transfer};
use crate::features::messages::payees::asset_unless_closed;
use crate::features::messages::{refusal, reply};
use crate::problem::Problem;
use crate::problem::catalogue::Code;

/// For an institution that approves whatever screening lets pass.
pub async fn answer(api: &Api, message: &Message) -> Result<Reply, Problem> {
    Ok(objection(api, message).await?.unwrap_or_else(|| reply("")))
}

/// Screening's refusal, if it has one. An undecided hit is a problem, so that the sender asks again.
pub async fn objection(api: &Api, message: &Message) -> Result<Option<Reply>, Problem> {
    match Box::pin(may_pass(api, message)).await {
        Err(problem) if problem.is(Code::InvalidRequest) => Ok(Some(refusal(problem.0.detail))),
        passes => Ok((!passes?).then(|| refusal(""))),
    }
}

async fn may_pass(api: &Api, message: &Message) -> Result<bool, Problem> {
    let wrong = |rule: &str| Code::InvalidRequest.because(rule);
    let ApprovalQuestion { payer, payee, document, .. } =
        serde_json::from_slice(&message.body).map_err(|_| wrong("it describes no payment"))?;
    let Some(document) = document else { return Ok(true) };
    let document = Document::read_forwarded(&document)?;
    let (orders, names) = (document.orders()?, limited_names(&document)?);
    let [Order { original, details: OrderDetails::Transfer(parties), .. }] = &orders[..] else {
        return Err(wrong("its document is no pacs.008 with one transaction"));
    };
    let fits = payer.institution() == message.from
        && (payee.is_user() || payee.is_merchant())
        && is_called(payee, api.client.institution(), &parties.creditor_account);
    if !fits {
        return Err(wrong("the payer is not the sender's, or the payee is not the creditor"));
    }
    // The limit of misses bounds the accounts that a sender can guess, and the hits that it can queue.
    let (now, settings) = (wall_clock(), api.payee_checks.unwrap_or_default());
    if api.database.payee_misses(message.from, now).await? >= settings.misses_per_hour_max {
        return Err(Code::Overloaded.because("the sender has too many misses in this hour"));
    }
    if asset_unless_closed(&api.client, payee).await?.is_none() {
        api.database.count_payee_miss(message.from, now).await?;
        return Ok(false);
    }
    let (uetr, other) = (original.uetr.to_string(), ProfileKey::of(payer));
    let transfer = Transfer { uetr: &uetr, own: payee, other, names: &names, has_arrived: false };
    let screened = api.screen_transfer(&transfer).await?;
    if matches!(screened, Screened::Waiting { is_new: true }) {
        api.database.count_payee_miss(message.from, now).await?;
    }
    match screened {
        Screened::Clear => Ok(true),
        Screened::Confirmed => Ok(false),
        Screened::Waiting { .. } | Screened::NotHere => {
            Err(Code::Unavailable.because("it waits for a review"))
        }
    }
}
