//! Every `code` of a problem, with its status: the gateway's own, and the ledger's refusals.

use serde::Serialize;
use tributary_types::{NotAcceptedCause, OutcomeClass, OutcomeCode};
use utoipa::ToSchema;

/// What a problem means for the money.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// It is not paid, and never will be under this id or key.
    Refused,
    /// This request moved nothing. An earlier one with the same id or key may have.
    NotAccepted,
    /// It may be paid, now or later. Repeat the request with the same id or key.
    /// A payment's key expires after 24 hours.
    Unknown,
}

/// One entry of the catalogue.
#[derive(Debug, Clone, Copy, Serialize, ToSchema)]
pub struct ProblemType {
    /// It never changes.
    pub code: &'static str,
    pub status: u16,
    pub title: &'static str,
    /// `refused`: final, nothing is paid. `not_accepted`: this request moved nothing, but an earlier
    /// one may have. `unknown`: repeat with the same id or key.
    /// A payment's key expires after 24 hours.
    pub outcome: Outcome,
}

macro_rules! codes {
    ($($name:ident $code:literal $status:literal $outcome:ident $title:literal;)+) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Code { $($name),+ }

        const OWN: &[ProblemType] = &[$(
            ProblemType { code: $code, status: $status, title: $title, outcome: Outcome::$outcome }
        ),+];
    };
}

codes! {
    InvalidRequest "invalid_request" 400 NotAccepted "the request is malformed";
    IdempotencyMissing "idempotency_missing" 400 NotAccepted "money moves only with an id or an idempotency key";
    UnknownAccount "unknown_account" 400 NotAccepted "a field names no customer or merchant";
    UnknownCurrency "unknown_currency" 400 NotAccepted "the currency is not registered";
    UnknownPayment "unknown_payment" 400 NotAccepted "the id is not that of a payment or hold which allows this";
    ClusterRefused "cluster_refused" 400 NotAccepted "the cluster does not take this request";
    Unauthenticated "unauthenticated" 401 NotAccepted "the API key is missing, wrong or revoked";
    ReturnPeriodOver "return_period_over" 402 Refused "the withdrawal is too old to be returned or booked again";
    Forbidden "forbidden" 403 NotAccepted "the key or its institution lacks the right";
    AmountOverLimit "amount_over_limit" 403 NotAccepted "the amount is over the limit of the key or person";
    NotFound "not_found" 404 NotAccepted "there is nothing at this address";
    NotSeen "not_seen" 404 Unknown "no chain knows it yet, and it can still execute";
    MethodNotAllowed "method_not_allowed" 405 NotAccepted "the address does not take this method";
    TooSlow "too_slow" 408 NotAccepted "the body did not arrive in time";
    StillRunning "still_running" 409 Unknown "a request with this id or key is still under way";
    NeverExecuted "never_executed" 410 Refused "it was never executed, and its id has expired";
    TooLarge "too_large" 413 NotAccepted "the body or batch is too large";
    NotJson "not_json" 415 NotAccepted "the body must be JSON";
    WrongState "wrong_state" 422 NotAccepted "its present state does not allow this";
    PayeeNotMatched "payee_not_matched" 424 NotAccepted "the check of the payee has found no match";
    NotApproved "not_approved" 424 NotAccepted "the payee's institution has not approved the payment";
    NotDelivered "not_delivered" 424 NotAccepted "the message has not reached a program of its addressee";
    NoQuote "no_quote" 424 NotAccepted "no dealer gives a quote for these currencies and this amount";
    Overloaded "overloaded" 429 NotAccepted "there is no room for it now";
    Unavailable "unavailable" 503 Unknown "the cluster cannot be used now";
    NoAnswer "no_answer" 504 Unknown "the cluster did not answer in time";
}

impl From<Code> for ProblemType {
    fn from(code: Code) -> Self {
        OWN[code as usize]
    }
}

impl From<OutcomeCode> for ProblemType {
    fn from(code: OutcomeCode) -> Self {
        use OutcomeClass::{Committed, Expired, Held, NotAccepted, Pending, Refused, Voided};
        let (status, outcome) = match code.class() {
            NotAccepted(NotAcceptedCause::Invalid) => (400, Outcome::NotAccepted),
            NotAccepted(NotAcceptedCause::Forbidden) => (403, Outcome::NotAccepted),
            NotAccepted(NotAcceptedCause::Reused) => (422, Outcome::NotAccepted),
            NotAccepted(NotAcceptedCause::NoRoom) => (429, Outcome::NotAccepted),
            // The SDK reports `expired` only after it has found that no submission executed.
            Refused | Expired => (402, Outcome::Refused),
            // These are no refusals, and are not in the catalogue.
            Committed | Pending | Held | Voided => (402, Outcome::Refused),
        };
        let title = match code {
            OutcomeCode::RegistryConflict => {
                "the payment was cancelled, or the change contradicts an earlier one"
            }
            _ => code.reason(),
        };
        Self { code: code.as_str(), status, title, outcome }
    }
}

pub fn all() -> impl Iterator<Item = ProblemType> {
    let refusals = OutcomeCode::ALL.iter().copied().filter(|code| code.is_refused());
    OWN.iter().copied().chain(refusals.map(ProblemType::from))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn codes_differ_and_only_two_statuses_are_final() {
        assert_eq!(all().map(|it| it.code).collect::<BTreeSet<_>>().len(), all().count());
        for it in all() {
            assert_eq!(it.outcome == Outcome::Refused, matches!(it.status, 402 | 410), "{it:?}");
            assert!(it.status < 500 || it.outcome == Outcome::Unknown, "{it:?}");
        }
    }
}
