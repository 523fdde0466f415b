//! Submissions: repetition under the same ids, order, change of routers, deadlines.

use std::time::Duration;

use tributary_chain::SealedBatch;
use tributary_chain::operation::FloatPolicy;
use tributary_client::{
    AccountClass, AccountId, AccountName, Action, Amount, BlockHeight, Client, ItemError, Key,
    OutcomeCode, PaymentDraft, PaymentKind, Receipt, Request, Signer, SigningKey,
};
use tributary_testnet::Network;
use tributary_transport::limits::{IDLE_WAIT, SILENCE_WAIT};
use tributary_types::Slot;
use tributary_wire::node::Submitted;
use tributary_wire::query::{AnswerValue, Query};
use tributary_wire::router::{REQUEST_PAYMENTS_MAX, RouterError, RouterReply, RouterRequest};

use crate::router::{
    ASSET, INSTITUTION, SHORT_DEADLINES, Setup, USER_CHAINS, answer, committed, ids, read,
};

fn account(class: AccountClass, name: &str, slot: u16) -> AccountId {
    let name: AccountName = name.parse().unwrap();
    AccountId::named(class, INSTITUTION, &name, Slot::new(slot).unwrap())
}

pub fn draft(slot: u16) -> PaymentDraft {
    let payer = account(AccountClass::User, "payer", slot);
    let payee = account(AccountClass::Hf, "shop", 0);
    PaymentDraft::new(PaymentKind::Payment, payer, payee, Amount::new(1), ASSET)
}

fn count(request: &RouterRequest) -> usize {
    ids(request).len()
}

fn commit_all(request: &RouterRequest) -> Option<RouterReply> {
    Some(RouterReply::Outcomes(vec![committed(); count(request)]))
}

#[tokio::test]
async fn overloaded_items_are_repeated_under_the_same_ids_before_later_ones() {
    let setup = Setup::new();
    let mut round = 0;
    let (listener, router) = setup.router(move |request| {
        round += 1;
        let overloaded = Err(RouterError::Overloaded { retry_after_ms: 1 });
        let unknown = Err(RouterError::OutcomeUnknown("no leader".to_owned()));
        let mut answers = vec![committed(); count(request)];
        match round {
            1 => answers[1..].fill(overloaded),
            2 => answers[2..].fill(unknown),
            _ => {}
        }
        Some(RouterReply::Outcomes(answers))
    });
    let client = setup.client(&[&listener]).await;
    let drafts: Vec<_> = (0..6).map(draft).collect();
    let results = client.submit(&drafts).await;
    assert!(results.iter().all(Result::is_ok));
    let all: Vec<_> = drafts.iter().map(PaymentDraft::id).collect();
    let asked: Vec<_> = router.asked().iter().map(ids).collect();
    assert_eq!(asked, [&all[..], &all[1..], &all[3..]]);
}

#[tokio::test]
async fn a_request_that_is_refused_as_overloaded_is_repeated_whole() {
    let setup = Setup::new();
    let mut first = true;
    let (listener, router) = setup.router(move |request| {
        let overloaded = RouterReply::Error(RouterError::Overloaded { retry_after_ms: 1 });
        if std::mem::take(&mut first) { Some(overloaded) } else { commit_all(request) }
    });
    let client = setup.client(&[&listener]).await;
    assert!(client.submit(&[draft(0)]).await[0].is_ok());
    let asked = router.asked();
    assert_eq!(asked.len(), 2);
    assert_eq!(asked[0], asked[1]);
}

#[tokio::test]
async fn many_payments_are_sent_in_requests_of_the_largest_size_in_order() {
    let setup = Setup::new();
    let (listener, router) = setup.router(commit_all);
    let client = setup.client(&[&listener]).await;
    let drafts: Vec<_> = (0..=u16::try_from(REQUEST_PAYMENTS_MAX).unwrap()).map(draft).collect();
    assert_eq!(client.submit(&drafts).await.len(), drafts.len());
    let asked: Vec<_> = router.asked().iter().map(ids).collect();
    assert_eq!(asked.concat(), drafts.iter().map(PaymentDraft::id).collect::<Vec<_>>());
    assert_eq!([asked[0].len(), asked[1].len()], [REQUEST_PAYMENTS_MAX, 1]);
}

#[tokio::test]
async fn a_router_that_dies_is_replaced_by_another_with_the_same_ids() {
    let setup = Setup::new();
    let (first, silent) = setup.router(|_| None);
    let (second, other) = setup.router(commit_all);
    let client = setup.client(&[&first, &second]).await;
    let paying = {
        let client = client.clone();
        tokio::spawn(async move { client.submit(&[draft(0)]).await })
    };
    while silent.asked().is_empty() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    drop(first);
    assert!(paying.await.unwrap()[0].is_ok());
    assert_eq!(silent.asked(), other.asked());
}

#[tokio::test]
async fn silent_routers_are_left_before_their_connections_end() {
    let (setup, network) = (Setup::new(), Network::new(2, 1).unwrap());
    let [(first, _), (second, _), (third, heard)] = [(); 3].map(|()| setup.router(commit_all));
    let mut config = setup.config(&[&first, &second, &third]);
    for address in &mut config.routers[..2] {
        *address = network.proxy(0, 1, *address).unwrap();
    }
    let client = Client::connect(config).await.unwrap().with_deadline(IDLE_WAIT / 2);
    network.cut(0, 1);
    let drafts = [draft(0), draft(1)];
    assert!(client.submit(&drafts).await.iter().all(Result::is_ok));
    let asked: Vec<_> = heard.asked().iter().flat_map(ids).collect();
    assert_eq!(asked, drafts.map(|it| it.id()));
}

#[tokio::test]
async fn what_a_silent_router_has_taken_may_have_executed_although_the_next_refuses() {
    let (setup, network) = (Setup::new(), Network::new(3, 1).unwrap());
    let (taker, mut taken) = tokio::sync::watch::channel(None);
    let [(first, _), (second, _)] = [1, 2].map(|host| {
        let taker = taker.clone();
        let refusal = RouterError::Refused("no".to_owned());
        setup.router(move |_| {
            taker.send_replace(Some(host)).map(|_| RouterReply::Error(refusal.clone()))
        })
    });
    let mut config = setup.config(&[&first, &second]);
    for (host, address) in (1..).zip(&mut config.routers) {
        *address = network.proxy(0, host, *address).unwrap();
    }
    let client = Client::connect(config).await.unwrap().with_deadline(IDLE_WAIT / 2);
    let cut = async {
        taken.changed().await.unwrap();
        network.cut(0, taken.borrow().unwrap());
    };
    let drafts = [draft(0)];
    let (results, ()) = tokio::join!(client.submit(&drafts), cut);
    let Err(ItemError::Unanswered { may_have_executed: true, last, .. }) = &results[0] else {
        panic!("{results:?}")
    };
    assert_eq!(last, "refused: no");
}

#[tokio::test]
async fn a_slow_router_is_not_taken_for_a_silent_one() {
    let setup = Setup::new();
    let [(first, one), (second, other)] = [(); 2].map(|()| setup.router(|_| None));
    let client = setup.client(&[&first, &second]).await;
    let drafts = [draft(0)];
    assert!(tokio::time::timeout(2 * SILENCE_WAIT, client.submit(&drafts)).await.is_err());
    assert_eq!(one.asked().len() + other.asked().len(), 1);
}

#[tokio::test]
async fn an_unanswered_item_says_whether_it_may_have_been_executed() {
    let setup = Setup::new();
    let check = async |reply: Option<RouterError>, expected: bool| {
        let is_silent = reply.is_none();
        let (listener, _) = setup.router(move |_| reply.clone().map(RouterReply::Error));
        let client = setup.client(&[&listener]).await;
        for deadline in SHORT_DEADLINES {
            match client.with_deadline(deadline).submit(&[draft(0)]).await.remove(0) {
                // The deadline has passed before the first attempt, or has cut the last one off.
                Err(ItemError::Unanswered { attempts: 0, .. }) => {}
                Err(ItemError::Unanswered { last, .. })
                    if !is_silent && last.contains("no answer in time") => {}
                Err(ItemError::Unanswered { may_have_executed, .. }) => {
                    assert_eq!(may_have_executed, expected);
                    return;
                }
                other => panic!("{other:?}"),
            }
        }
        panic!("no reply came in time");
    };
    check(None, true).await;
    check(Some(RouterError::OutcomeUnknown("no leader".to_owned())), true).await;
    check(Some(RouterError::Overloaded { retry_after_ms: 1 }), false).await;
}

#[tokio::test]
async fn definite_errors_are_not_repeated() {
    let setup = Setup::new();
    let (listener, router) = setup.router(|_| {
        let (field, rule) = ("id".to_owned(), "no UUIDv7".to_owned());
        let malformed = Err(RouterError::Malformed { field, rule });
        let refused = Err(RouterError::Refused("unknown key".to_owned()));
        Some(RouterReply::Outcomes(vec![malformed, refused]))
    });
    let results = setup.client(&[&listener]).await.submit(&[draft(0), draft(1)]).await;
    assert!(matches!(results[0], Err(ItemError::Malformed { .. })));
    assert_eq!(results[1], Err(ItemError::Refused("unknown key".to_owned())));
    assert_eq!(router.asked().len(), 1);
}

#[tokio::test]
async fn owner_signatures_are_sent_with_their_payments() {
    let setup = Setup::new();
    let (listener, router) = setup.router(commit_all);
    let client = setup.client(&[&listener]).await;
    let owner = SigningKey::from_seed([4; 32]);
    let drafts = [draft(0), draft(1).signed(client.cluster(), &owner)];
    assert!(client.submit(&drafts).await.iter().all(Result::is_ok));
    let RouterRequest::Pay { payments, owner_signatures } = router.asked().remove(0) else {
        panic!("no payments");
    };
    assert_eq!(owner_signatures.0.len(), 1);
    let own = owner_signatures.0[0];
    let hash = payments.0[own.payment as usize].signing_hash(&setup.genesis.hash());
    assert!(own.payment == 1 && owner.public().verifies(&hash, &own.signature));
}

/// The answer of a chain that has committed the whole batch.
pub fn executed(batch: &SealedBatch) -> Submitted {
    let receipt = Receipt::refused(OutcomeCode::Committed, Amount::ZERO);
    let (chain, receipts) = (batch.chain(), vec![receipt; batch.outcome_count()]);
    Submitted { chain, height: BlockHeight::new(3), first_index: 7, receipts }
}

#[tokio::test]
async fn signed_batches_are_for_one_chain_each_and_sent_unchanged() {
    let setup = Setup::new();
    let mut first = true;
    let (listener, router) = setup.router(move |request| match request {
        RouterRequest::Forward(_) if std::mem::take(&mut first) => {
            Some(RouterReply::Error(RouterError::Overloaded { retry_after_ms: 1 }))
        }
        RouterRequest::Forward(batch) => Some(RouterReply::Submitted(executed(&batch.0))),
        other => panic!("{other:?}"),
    });
    let client = setup.client(&[&listener]).await;
    let key = SigningKey::from_seed([5; 32]);
    let last = Slot::COUNT - 1;
    let batches = client.sign_batches(&key, &[draft(0), draft(last), draft(1)]).unwrap();
    let shape: Vec<_> = batches.iter().map(|batch| (batch.chain, batch.payments.len())).collect();
    assert_eq!(shape, [(USER_CHAINS[0], 2), (USER_CHAINS[1], 1)]);
    assert!(batches.iter().all(|batch| batch.is_signed(client.cluster())));
    assert!(client.without_retries().submit_batch(&batches[0]).await.iter().all(Result::is_err));
    for batch in &batches {
        let outcomes = client.submit_batch(batch).await.into_iter().map(Result::unwrap);
        let places = outcomes.map(|outcome| (outcome.chain, outcome.position.index()));
        let expected = (7..).take(batch.payments.len()).map(|index| (batch.chain, index));
        assert!(places.eq(expected));
    }
    let forwarded = router.asked().into_iter().map(|request| match request {
        RouterRequest::Forward(batch) => batch.0,
        other => panic!("{other:?}"),
    });
    let expected = [&batches[0], &batches[0], &batches[1]].map(SealedBatch::from);
    assert_eq!(forwarded.collect::<Vec<_>>(), expected);
}

#[tokio::test]
async fn accounts_are_opened_where_placement_puts_them() {
    let setup = Setup::new();
    let (listener, router) = setup.router(|request| match request {
        RouterRequest::Operate(operations) => {
            Some(RouterReply::Outcomes(vec![committed(); operations.0.len()]))
        }
        other => answer(read(other).0, 1, AnswerValue::Channels(Vec::new())),
    });
    let client: Client = setup.client(&[&listener]).await;
    let name: AccountName = "c17850".parse().unwrap();
    assert_eq!(client.open_account(&name, ASSET, None).await.ok(), committed().ok());
    let merchant = client.open_merchant(&name, ASSET, FloatPolicy::default()).await;
    assert_eq!(merchant.ok(), committed().ok());
    assert_eq!(read(&router.asked()[2]).1, &Query::Channels, "it waits for the user chains");
    let opened: Vec<_> = router.asked()[..2]
        .iter()
        .map(|request| match request {
            RouterRequest::Operate(operations) => match &operations.0[0].action {
                Action::OpenAccount(open) => open.account,
                Action::OpenMerchant(open) => open.account,
                other => panic!("{other:?}"),
            },
            other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(opened, [client.place_user(&name, ASSET), client.place_merchant(&name, ASSET)]);
    assert!(opened.iter().all(|account| account.is_named(INSTITUTION, &name)));
    let classes: Vec<_> = opened.iter().map(|account| account.class()).collect();
    assert_eq!(classes, [AccountClass::User, AccountClass::Hf]);
}

#[tokio::test]
async fn a_router_that_cannot_sign_is_left_and_later_items_do_not_overtake() {
    let setup = Setup::new();
    let (broken, router) = setup.router(|request| {
        Some(RouterReply::Outcomes(vec![Err(RouterError::unsigned(&"away")); count(request)]))
    });
    let drafts: Vec<_> = (0..=REQUEST_PAYMENTS_MAX).map(|_| draft(0)).collect();
    let results = setup.client(&[&broken]).await.submit(&drafts).await;
    assert!(results[0].as_ref().is_err_and(ItemError::is_unsigned));
    assert!(matches!(results.last(), Some(Err(ItemError::Unanswered { attempts: 0, .. }))));
    assert_eq!(router.asked().len(), 1);

    let mut is_first = true;
    let (working, _) = setup.router(move |request| match std::mem::take(&mut is_first) {
        true => Some(RouterReply::Error(RouterError::OutcomeUnknown("no leader".to_owned()))),
        false => commit_all(request),
    });
    let results = setup.client(&[&broken, &working]).await.submit(&drafts).await;
    assert!(results.iter().all(Result::is_ok));
}

#[tokio::test]
async fn a_signer_makes_the_batches_of_its_key_or_names_its_device() {
    let setup = Setup::new();
    let (listener, _) = setup.router(commit_all);
    let (client, key) = (setup.client(&[&listener]).await, SigningKey::from_seed([9; 32]));
    let drafts = [draft(0), draft(1)];
    let signed = client.sign_batches_with(&key.clone().into(), &drafts).await.unwrap();
    assert_eq!(signed, client.sign_batches(&key, &drafts).unwrap());
    let uri = format!("pkcs11:object=a?module-path=/no/such.so&x-public-key={}", key.public());
    let away = Signer::in_device(&uri.parse().unwrap()).unwrap();
    let error = client.sign_batches_with(&away, &drafts).await.unwrap_err().to_string();
    assert!(error.starts_with("key device pkcs11:object=a: its library"), "{error}");
}

#[tokio::test]
async fn keyed_batches_fall_back_to_the_router_only_with_the_payments_that_need_it() {
    let key = Key::new("order").unwrap();
    let refused = || Err(RouterError::Refused("the rules lack aliases".to_owned()));
    for (key, last, resent) in [
        (key, Ok(OutcomeCode::Committed), 0),
        (key, Ok(OutcomeCode::Moved), 1),
        (key, Ok(OutcomeCode::NoHeadroom), 1),
        (key, refused(), 0),
        (key.with_alias("other"), refused(), 2),
    ] {
        let (setup, is_paid) = (Setup::new(), last.is_ok() || resent > 0);
        let (listener, router) = setup.router(move |request| match (request, last.clone()) {
            (RouterRequest::Forward(batch), Ok(code)) => {
                let mut submitted = executed(&batch.0);
                submitted.receipts[1].code = code;
                Some(RouterReply::Submitted(submitted))
            }
            (RouterRequest::Forward(_), Err(error)) => Some(RouterReply::Error(error)),
            (RouterRequest::PayWithTerms { .. }, _) => commit_all(request),
            _ => Some(RouterReply::Error(RouterError::Refused("no reads".to_owned()))),
        });
        let (client, signer) = (setup.client(&[&listener]).await, SigningKey::from_seed([5; 32]));
        let requests = [0, 1]
            .map(|slot| Request::from(draft(slot)).with_key(key).signed(client.cluster(), &signer));
        let batch = client.sign_requests(&signer, &requests).unwrap().remove(0);
        assert!(batch.is_signed(client.cluster()) && batch.terms[1].terms == *requests[1].terms());
        for result in client.submit_batch_with_fallback(&batch).await {
            assert_eq!(result.is_ok_and(|it| it.receipt.code.is_committed()), is_paid);
        }
        let mut sent = Vec::new();
        for request in router.asked() {
            if let RouterRequest::PayWithTerms { payments, owner_signatures, terms } = request {
                assert_eq!(
                    (&terms.0[..], owner_signatures.0.len()),
                    (&batch.terms[..resent], resent)
                );
                sent.extend(payments.0);
            }
        }
        assert_eq!(sent, batch.payments[2 - resent..]);
    }
}
