//! Another institution can have a copy of a payment refused. That must not invite a new attempt.

use tributary_client::{
    Amount, BookedLeg, BookedTransaction, ChainId, Client, Escrow, Funding, Key, LegRole, Link,
    OutcomeCode, Payment, Receipt, Request, TimeMs, Verdict,
};
use tributary_transport::Listener;
use tributary_types::{AccountClass, AccountId, InstitutionId};
use tributary_wire::query::{AnswerValue, PaymentFound, Query};
use tributary_wire::refusal::RefusalCause;
use tributary_wire::router::{RouterError, RouterReply, RouterRequest};

use crate::router::{ASSET, Setup, USER_CHAINS, answer, committed, read};
use crate::submit::draft;

const HOME: ChainId = USER_CHAINS[0];
const FORMER: ChainId = USER_CHAINS[1];

/// The payer has moved to `HOME`. The chains have these outcomes of the payment, and no key.
async fn start(payment: Payment, codes: &'static [(ChainId, OutcomeCode)]) -> (Client, Listener) {
    start_with(codes.iter().map(|it| (it.0, it.1, payment)).collect()).await
}

async fn start_with(codes: Vec<(ChainId, OutcomeCode, Payment)>) -> (Client, Listener) {
    let setup = Setup::new();
    let (listener, _) = setup.router(move |request| {
        let (chain, query) = match request {
            RouterRequest::QueryOfChains { chain, query, .. } => (*chain, query),
            RouterRequest::Query { chain, query: Query::ProveShape } => {
                return answer(*chain, 1, AnswerValue::ShapeProof(None));
            }
            _ => {
                let cause = RefusalCause::Outdated("slots have moved".to_owned());
                return Some(RouterReply::Error(RouterError::RefusedFor(cause)));
            }
        };
        let found = codes.iter().find(|it| it.0 == chain).map(|it| PaymentFound {
            payment: Some(it.2),
            receipt: Receipt::refused(it.1, Amount::ZERO),
            position: committed().unwrap().position,
            time: TimeMs::new(1),
        });
        match query {
            Query::Key(_) => answer(chain, 1, AnswerValue::Key(None)),
            _ => answer(chain, 1, AnswerValue::Payment(found)),
        }
    });
    (setup.client(&[&listener]).await, listener)
}

async fn verdict_by_key(codes: &'static [(ChainId, OutcomeCode)]) -> Verdict {
    let request = Request::from(draft(0)).with_key(Key::new("order 1").unwrap());
    let (client, _router) = start(*request.payment(), codes).await;
    client.status(request).await.unwrap().verdict
}

#[tokio::test]
async fn a_refused_copy_does_not_hide_that_the_former_chain_has_paid() {
    let verdict =
        verdict_by_key(&[(HOME, OutcomeCode::KindMismatch), (FORMER, OutcomeCode::Committed)])
            .await;
    assert!(matches!(verdict, Verdict::Committed(_)), "{verdict:?}");
}

#[tokio::test]
async fn a_refused_copy_is_not_final_while_the_key_is_free() {
    let verdict = verdict_by_key(&[(HOME, OutcomeCode::KindMismatch)]).await;
    assert!(matches!(verdict, Verdict::NotSeen { .. }), "{verdict:?}");
}

#[tokio::test]
async fn a_refused_copy_without_a_route_is_not_the_payers_outcome() {
    let copy = Payment { credit: AccountId::control(HOME, FORMER, ASSET), ..*draft(0).payment() };
    let (client, _router) = start(copy, &[(FORMER, OutcomeCode::KindMismatch)]).await;
    let verdict = client.payment_of(copy.id, copy.debit).await.unwrap().verdict;
    assert!(matches!(verdict, Verdict::NotSeen { .. }), "{verdict:?}");
}

#[tokio::test]
async fn a_strangers_payment_under_the_id_does_not_pass_for_the_callers() {
    let own = *draft(0).payment();
    let (name, slot) = ("eve".parse().unwrap(), own.debit.slot().unwrap());
    let debit = AccountId::named(AccountClass::User, InstitutionId::MAX, &name, slot);
    let paid = (FORMER, OutcomeCode::Committed, Payment { debit, ..own });

    let (client, _router) =
        start_with(vec![paid, (HOME, OutcomeCode::InsufficientFunds, own)]).await;
    let report = client.payment(own.id).await.unwrap();
    assert!(matches!(report.verdict, Verdict::Refused(_)), "{report:?}");
    assert_eq!(
        (report.payment, report.is_foreign, report.others),
        (Some(own), false, vec![paid.2])
    );

    let (client, _router) = start_with(vec![paid]).await;
    let report = client.payment(own.id).await.unwrap();
    assert_eq!((report.payment, report.is_foreign), (Some(paid.2), true));
    let verdict = client.payment_of(own.id, own.debit).await.unwrap().verdict;
    assert!(matches!(verdict, Verdict::NotSeen { .. }), "{verdict:?}");
}

#[tokio::test]
async fn a_leg_on_a_strangers_hold_is_the_payees_own_unless_that_is_an_escrow() {
    let (own, hold) = (*draft(0).payment(), draft(0).payment().id);
    let (label, slot) =
        ("eve".parse::<tributary_types::AccountName>().unwrap(), own.debit.slot().unwrap());
    let debit = AccountId::named(AccountClass::User, InstitutionId::MAX, &label, slot);
    let (payment, position, time) =
        (Payment { debit, ..own }, committed().unwrap().position, TimeMs::new(1));
    for (funding, is_escrow, is_foreign) in [
        (Funding::Balance, false, true),
        (Funding::Hold(hold), false, false),
        (Funding::Hold(hold), true, true),
    ] {
        let setup = Setup::new();
        let (router, _) = setup.router(move |request| {
            let (chain, query) = read(request);
            let found = |id, receipt| {
                let payment = Some(Payment { id, ..payment });
                AnswerValue::Payment((chain == HOME).then_some(PaymentFound {
                    payment,
                    receipt,
                    position,
                    time,
                }))
            };
            let value = match query {
                Query::Transactions(_) => {
                    let role = LegRole::Requested { label, funding, reverses: None };
                    let legs = vec![BookedLeg { position, payment, role }];
                    AnswerValue::Transactions(vec![BookedTransaction {
                        id: own.id,
                        account: None,
                        time,
                        is_complete: true,
                        legs,
                    }])
                }
                Query::Escrows(_) => {
                    AnswerValue::Escrows(vec![is_escrow.then(|| Escrow::new(1, Vec::new(), None))])
                }
                Query::Outcome(id) if *id == hold => {
                    found(hold, Receipt::refused(OutcomeCode::Held, Amount::ZERO))
                }
                _ => found(
                    own.id,
                    Receipt::refused(OutcomeCode::Committed, Link::PartOf(own.id).to_detail()),
                ),
            };
            answer(chain, 1, value)
        });
        let report = setup.client(&[&router]).await.payment(own.id).await.unwrap();
        assert_eq!((report.payment, report.is_foreign), (Some(payment), is_foreign), "{funding:?}");
    }
}
