//! Repetition after `no_headroom`.

use std::sync::{Arc, Mutex};

use tributary_client::{
    AccountStatus, Amount, ItemError, OnNoHeadroom, Outcome, OutcomeCode, Payment, Receipt,
    Request, status_change,
};
use tributary_wire::router::{RouterError, RouterReply, RouterRequest};

use crate::router::{Setup, committed, ids};
use crate::submit::draft;

fn no_headroom(is_behind: bool) -> Result<Outcome, RouterError> {
    let receipt = Receipt::refused(OutcomeCode::NoHeadroom, Amount::new(is_behind.into()));
    committed().map(|it| Outcome { receipt, ..it })
}

/// One payer pays these amounts on a chain whose share grows by 1 with each refusal that `cover` allows.
/// Returns the amounts in the order of their execution, and the size of each request.
async fn check(choice: OnNoHeadroom, cover: u128, amounts: &[u128]) -> (Vec<u128>, Vec<usize>) {
    let (setup, paid) = (Setup::new(), Arc::new(Mutex::new(Vec::new())));
    let (ledger, mut share) = (Arc::clone(&paid), 0);
    let (listener, router) = setup.router(move |request| {
        let RouterRequest::Pay { payments, .. } = request else { panic!("{request:?}") };
        let (mut paid, mut is_behind) = (ledger.lock().unwrap(), false);
        let outcomes = payments.0.iter().map(|record| {
            let amount = record.parse().unwrap().amount.get();
            if is_behind || paid.iter().sum::<u128>() + amount > share {
                share = cover.min(share + u128::from(!is_behind && amount <= cover));
                return no_headroom(std::mem::replace(&mut is_behind, true));
            }
            paid.push(amount);
            committed()
        });
        Some(RouterReply::Outcomes(outcomes.collect()))
    });
    let request =
        |it: &u128| Request::from(Payment { amount: Amount::new(*it), ..*draft(0).payment() });
    let requests: Vec<_> = amounts.iter().map(request).collect();
    let results = setup.client(&[&listener]).await.on_no_headroom(choice).submit(&requests).await;
    let mut reported = Vec::new();
    for (result, amount) in results.into_iter().zip(amounts) {
        match result.unwrap().receipt.code {
            OutcomeCode::Committed => reported.push(*amount),
            code => assert_eq!(code, OutcomeCode::NoHeadroom),
        }
    }
    assert_eq!(reported, *paid.lock().unwrap());
    let asked: Vec<_> = router.asked().iter().map(ids).collect();
    assert!(asked.concat().iter().all(|id| asked[0].contains(id)), "an id is new");
    (reported, asked.iter().map(Vec::len).collect())
}

#[tokio::test]
async fn payments_are_repeated_in_order_until_the_headroom_has_come() {
    assert_eq!(check(OnNoHeadroom::default(), 6, &[3, 1, 2]).await.0, [3, 1, 2]);
    assert_eq!(check(OnNoHeadroom::Return, 6, &[3, 1, 2]).await, (vec![], vec![3]));
}

#[tokio::test]
async fn payments_behind_one_beyond_the_cover_get_their_own_try_unless_the_call_is_to_stop() {
    let amounts = [&[2][..], &[1_000, 1].repeat(60)].concat();
    let ((skipping, sizes), (stopping, _)) = tokio::join!(
        check(OnNoHeadroom::RepeatThenSkip, 100, &amounts),
        check(OnNoHeadroom::RepeatThenStop, 100, &amounts),
    );
    assert_eq!(skipping, [&[2][..], &[1; 60]].concat());
    assert!(sizes.iter().filter(|size| **size <= 16).count() >= 59, "{sizes:?}");
    assert_eq!(stopping, [2]);
}

#[tokio::test]
async fn an_operation_is_repeated_under_its_id() {
    let (setup, mut answers) = (Setup::new(), vec![committed(), no_headroom(false)]);
    let (listener, router) =
        setup.router(move |_| Some(RouterReply::Outcomes(vec![answers.pop()?])));
    let operation = status_change(draft(0).payment().debit, AccountStatus::Frozen);
    setup.client(&[&listener]).await.admin().apply(operation).await.unwrap();
    assert_eq!(router.asked()[0], router.asked()[1]);
}

#[tokio::test]
async fn after_an_unanswered_attempt_the_outcome_stays_unknown() {
    let check = async |choice| {
        let (setup, mut lost) =
            (Setup::new(), Some(RouterError::OutcomeUnknown("no leader".into())));
        let (listener, _) = setup.router(move |_| {
            Some(RouterReply::Outcomes(vec![lost.take().map_or(no_headroom(false), Err)]))
        });
        let results =
            setup.client(&[&listener]).await.on_no_headroom(choice).submit(&[draft(0)]).await;
        assert!(
            matches!(results[0], Err(ItemError::Unanswered { may_have_executed: true, .. })),
            "{results:?}"
        );
    };
    tokio::join!(
        check(OnNoHeadroom::RepeatThenSkip),
        check(OnNoHeadroom::RepeatThenStop),
        check(OnNoHeadroom::Return)
    );
}
