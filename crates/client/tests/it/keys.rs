//! The status of a request with a key.

use tributary_client::{
    Amount, KeptKey, Key, OutcomeCode, Payment, Position, Receipt, Request, TimeMs, Verdict,
    new_payment_id,
};
use tributary_types::Encode as _;
use tributary_types::codec::decode_exact;
use tributary_wire::query::{AnswerValue, PaymentFound, Query};

use crate::router::{INSTITUTION, Setup, answer, read};
use crate::submit::draft;

#[tokio::test]
async fn a_paid_request_stays_paid_when_another_payment_has_taken_its_expired_key() {
    let request = Request::from(draft(0)).with_key(Key::new("k").unwrap());
    let own = *request.payment();
    let later = Payment { id: new_payment_id(), amount: Amount::new(2), ..own };
    let (tag_and_content, until) = ((0_u128, 0_u128), TimeMs::new(u64::MAX));
    let outcome = ((OutcomeCode::Committed, Position::NONE), until);
    let bytes = ((tag_and_content, (INSTITUTION, later.id)), outcome).to_bytes();
    let kept: KeptKey = decode_exact(&bytes).unwrap();

    let setup = Setup::new();
    let (listener, _) = setup.router(move |request| {
        let (chain, query) = read(request);
        let value = match query {
            Query::Key(_) => AnswerValue::Key(Some(kept)),
            Query::Outcome(id) => AnswerValue::Payment(Some(PaymentFound {
                payment: [own, later].into_iter().find(|it| it.id == *id),
                receipt: Receipt::refused(OutcomeCode::Committed, Amount::ZERO),
                position: Position::NONE,
                time: TimeMs::new(1),
            })),
            other => panic!("{other:?}"),
        };
        answer(chain, u64::MAX, value)
    });
    let report = setup.client(&[&listener]).await.status(&request).await.unwrap();
    assert!(matches!(report.verdict, Verdict::Committed(_)), "{report:?}");
    assert_eq!(report.id, own.id);
}
