//! `send` says `Ok` only if a payment is paid, and `Refused` only if it never will be.

use std::time::Duration;

use tributary_client::{
    Amount, Outcome, OutcomeCode, PayError, Payment, Position, Receipt, Request, TimeMs,
};
use tributary_wire::query::{AnswerValue, PaymentFound};
use tributary_wire::router::{RouterError, RouterReply, RouterRequest};

use crate::router::{Setup, USER_CHAINS, answer, committed, read};
use crate::submit::draft;

/// What the chains say when they are asked for the id.
#[derive(Debug, Clone, Copy)]
enum Chains {
    Have(OutcomeCode),
    /// Committed under the same id, with another amount.
    HaveAnother,
    /// Nothing, and the id's window has closed.
    Closed,
    /// Nothing so far.
    Open,
    Silent,
}

async fn check(submission: OutcomeCode, chains: Chains, expected: &str) {
    let (setup, draft) = (Setup::new(), draft(0));
    let payment = *draft.payment();
    let (listener, _) = setup.router(move |request| {
        let receipt = |code| Receipt::refused(code, Amount::ZERO);
        if let RouterRequest::Pay { .. } = request {
            let outcome = Outcome { receipt: receipt(submission), ..committed().unwrap() };
            return Some(RouterReply::Outcomes(vec![Ok(outcome)]));
        }
        let (chain, _) = read(request);
        let found = |payment, code| {
            let (position, time) = (Position::NONE, TimeMs::new(1));
            let found =
                PaymentFound { payment: Some(payment), receipt: receipt(code), position, time };
            (chain == USER_CHAINS[0]).then_some(found)
        };
        let another = Payment { amount: Amount::new(2), ..payment };
        let (time, found) = match chains {
            Chains::Have(code) => (u64::MAX, found(payment, code)),
            Chains::HaveAnother => (u64::MAX, found(another, OutcomeCode::Committed)),
            Chains::Closed => (u64::MAX, None),
            Chains::Open => (1, None),
            Chains::Silent => return None,
        };
        answer(chain, time, AnswerValue::Payment(found))
    });
    let mut client = setup.client(&[&listener]).await;
    if matches!(expected, "pending" | "unknown") {
        client = client.with_deadline(Duration::from_secs(3));
    }
    let result = match client.send(draft).await {
        Ok(_) => "paid",
        Err(PayError::Refused { code, outcome, .. }) => {
            let is_earlier = submission == OutcomeCode::Expired && code != submission;
            assert_eq!(outcome.receipt.replay, is_earlier, "{submission}, {chains:?}");
            code.as_str()
        }
        Err(PayError::Pending { .. }) => "pending",
        Err(PayError::Unknown { .. }) => "unknown",
        Err(PayError::NotAccepted { .. }) => "not accepted",
    };
    assert_eq!(result, expected, "{submission}, {chains:?}");
}

#[tokio::test]
async fn a_router_that_refuses_everything_leaves_an_earlier_submission_unknown() {
    let setup = Setup::new();
    let refused = RouterReply::Error(RouterError::Refused("no".to_owned()));
    let (listener, _) = setup.router(move |_| Some(refused.clone()));
    let client = setup.client(&[&listener]).await;
    for request in [draft(0).into(), Request::hold(&draft(0), Duration::from_secs(1))] {
        let result = client.send(request).await;
        assert!(matches!(result, Err(PayError::Unknown { .. })), "{result:?}");
    }
    // A router of release 0.1 cannot have passed on any request with terms.
    let undecodable = RouterReply::Error(RouterError::Refused("malformed message".to_owned()));
    let (old, _) = setup.router(move |_| Some(undecodable.clone()));
    let hold = Request::hold(&draft(0), Duration::from_secs(1));
    let result = setup.client(&[&old]).await.send(hold).await;
    assert!(matches!(result, Err(PayError::NotAccepted { .. })), "{result:?}");
}

#[tokio::test]
async fn every_answer_has_one_meaning() {
    use Chains::{Closed, Have, HaveAnother, Open, Silent};
    use OutcomeCode::*;
    check(Committed, Silent, "paid").await;
    check(InsufficientFunds, Silent, "insufficient_funds").await;
    check(AwaitingFunds, Have(Committed), "paid").await;
    check(InTransit, Have(CreditAccountClosed), "credit_account_closed").await;
    check(Expired, Have(Committed), "paid").await;
    check(Expired, Have(InsufficientFunds), "insufficient_funds").await;
    check(Expired, Have(Held), "held").await;
    check(Expired, Closed, "expired").await;
    check(Expired, HaveAnother, "not accepted").await;
    check(IdReused, HaveAnother, "not accepted").await;
    check(UnknownKey, Have(Committed), "paid").await;
    check(UnknownKey, Open, "not accepted").await;
    check(LimitReached, Open, "not accepted").await;
    tokio::join!(
        check(AwaitingFunds, Have(AwaitingFunds), "pending"),
        check(InTransit, Silent, "pending"),
        check(Expired, Open, "unknown"),
        check(Expired, Silent, "unknown"),
        check(UnknownKey, Silent, "unknown"),
    );
}
