//! The status of a request with a key.

use tokio::time::Instant;
use tributary_client::{
    Amount, Client, KeptKey, Key, Outcome, OutcomeCode, Payment, Position, Receipt, Request,
    TimeMs, Verdict, new_payment_id,
};
use tributary_transport::Listener;
use tributary_types::Encode as _;
use tributary_types::codec::decode_exact;
use tributary_wire::query::{AnswerValue, PaymentFound, Query};

use crate::router::{INSTITUTION, Setup, answer, committed, read};
use crate::submit::draft;

/// The chain has executed these payments, and keeps the key for the first of them.
async fn start(paid: Vec<Payment>) -> (Client, Listener) {
    let (tag_and_content, until) = ((0_u128, 0_u128), TimeMs::new(u64::MAX));
    let outcome = ((OutcomeCode::Committed, Position::NONE), until);
    let bytes = ((tag_and_content, (INSTITUTION, paid[0].id)), outcome).to_bytes();
    let kept: KeptKey = decode_exact(&bytes).unwrap();

    let setup = Setup::new();
    let (listener, _) = setup.router(move |request| {
        let (chain, query) = read(request);
        let value = match query {
            Query::Key(_) => AnswerValue::Key(Some(kept)),
            Query::Outcome(id) => {
                AnswerValue::Payment(paid.iter().find(|it| it.id == *id).map(|payment| {
                    PaymentFound {
                        payment: Some(*payment),
                        receipt: Receipt::refused(OutcomeCode::Committed, Amount::ZERO),
                        position: Position::NONE,
                        time: TimeMs::new(1),
                    }
                }))
            }
            other => panic!("{other:?}"),
        };
        answer(chain, u64::MAX, value)
    });
    (setup.client(&[&listener]).await, listener)
}

#[tokio::test]
async fn a_paid_request_stays_paid_when_another_payment_has_taken_its_expired_key() {
    let request = Request::from(draft(0)).with_key(Key::new("k").unwrap());
    let own = *request.payment();
    let later = Payment { id: new_payment_id(), amount: Amount::new(2), ..own };
    let (client, _router) = start(vec![later, own]).await;
    let report = client.status(&request).await.unwrap();
    assert!(matches!(report.verdict, Verdict::Committed(_)), "{report:?}");
    assert_eq!(report.id, own.id);
}

#[tokio::test]
async fn a_paid_key_stays_paid_when_its_repetition_is_from_the_future() {
    let request = Request::from(draft(0)).with_key(Key::new("k").unwrap());
    let first = Payment { id: new_payment_id(), ..*request.payment() };
    let (client, _router) = start(vec![first]).await;
    let receipt = Receipt::refused(OutcomeCode::FromFuture, Amount::ZERO);
    let refusal = Ok(Outcome { receipt, ..committed().unwrap() });
    let done =
        client.conclude(&request, refusal, Instant::now() + client.deadline()).await.unwrap();
    assert_eq!((done.id, done.outcome.receipt.replay), (first.id, true));
}
