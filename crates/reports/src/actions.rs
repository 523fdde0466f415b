//! The steps of moving money that the command line and the gateway share. They check no API key and print nothing.

pub mod currencies;
pub mod outcome;
mod prediction;
mod refusals;
pub mod withdrawals;

use std::slice::from_ref;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use tributary_client::{
    Amount, AskError, Client, Escrow, HoldReport, Key, Leg, LookupError, OutcomeCode, PaymentId,
    Refundable, Request, ResultWithCause, SPLIT_LEGS_MAX,
};

pub use self::prediction::{Checks, Prediction};

/// The pause before each retry after `float_too_low`.
pub const FLOAT_PAUSE: Duration = Duration::from_millis(200);

/// Submits one request, and retries it for `float_wait` while its chain fetches a float.
/// A retry waits for its answer until `deadline`, but at least for `retry_time_min`.
/// A transaction can need a recall or a loan, so it is retried until `deadline`.
pub async fn submit(
    client: &Client,
    request: &Request,
    deadline: Instant,
    float_wait: Duration,
    retry_time_min: Duration,
) -> ResultWithCause {
    if request.terms().purpose.transaction().is_some() {
        let left = deadline.saturating_duration_since(Instant::now());
        let client = client.with_deadline(left.max(retry_time_min));
        return Box::pin(client.submit_transaction(request)).await;
    }
    let (mut client, end) = (client.clone(), deadline.min(Instant::now() + float_wait));
    let mut may_execute = None;
    loop {
        let result = client.submit_with_causes(from_ref(request)).await.remove(0);
        // A validator can still execute an earlier attempt, whatever kept this one from its chain.
        let result = match (result, may_execute.take()) {
            (Err(failure), Some(earlier)) if failure.passing_cause.is_none() => {
                return Err(earlier);
            }
            (result, _) => result,
        };
        let code = result.as_ref().map_or_else(|it| it.code(), |it| Some(it.receipt.code));
        if code != Some(OutcomeCode::FloatTooLow) || Instant::now() + FLOAT_PAUSE >= end {
            return result;
        }
        may_execute = result.err();
        sleep(FLOAT_PAUSE).await;
        let left = deadline.saturating_duration_since(Instant::now());
        client = client.with_deadline(left.max(retry_time_min));
    }
}

/// Without `amount` it refunds the rest. A retry under the same key or id gets the amount of the first request.
pub async fn prepare_refund(
    client: &Client,
    of: &Refundable,
    amount: Option<Amount>,
    refunded_before: Option<Amount>,
    (key, id): (Option<Key>, Option<PaymentId>),
) -> Result<Request, AskError> {
    let amount = match amount {
        Some(amount) => amount,
        None => client.rest_to_refund(of, key, id).await?,
    };
    Ok(of.refund(amount, refunded_before))
}

/// Call this before the legs' merchants are looked up. The error is the broken rule.
pub fn check_capture_leg_count(further_legs: usize) -> Result<(), String> {
    match further_legs {
        ..SPLIT_LEGS_MAX => Ok(()),
        _ => Err(format!("a capture has at most {} further legs", SPLIT_LEGS_MAX - 1)),
    }
}

/// Without `amount`, the hold's merchant gets what the legs leave. A retry under the same key or id
/// then gets the amount of the first request.
pub async fn prepare_capture(
    client: &Client,
    hold: &HoldReport,
    amount: Option<Amount>,
    legs: Vec<Leg>,
    (key, id): (Option<Key>, Option<PaymentId>),
) -> Result<Request, LookupError> {
    let rest = legs.iter().try_fold(hold.remaining, |rest, leg| rest.checked_sub(leg.amount));
    let amount = match amount {
        Some(amount) => amount,
        None => client.rest_to_capture(&hold.payment, rest.unwrap_or_default(), key, id).await?,
    };
    Ok(Request::capture_with_legs(&hold.payment, amount, legs))
}

/// What a capture or void of an escrow needs, for people.
pub fn escrow_words(escrow: &Escrow) -> String {
    let keys: Vec<_> = escrow.signers.keys.iter().map(ToString::to_string).collect();
    let signers = format!("{} of these keys: {}", escrow.signers.threshold, keys.join(", "));
    match &escrow.document {
        Some(document) => format!("{signers}; a capture also needs the document {document}"),
        None => signers,
    }
}
