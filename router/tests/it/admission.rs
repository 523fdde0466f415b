//! Which peers and requests the router refuses, and what it answers when it is full.

use tokio::task::JoinHandle;
use tributary_chain::batch::OwnerSignature;
use tributary_chain::compliance::{ComplianceChange, QuotaChange};
use tributary_chain::policy::PolicyId;
use tributary_chain::policy::release::Release;
use tributary_chain::{Action, Batch, Operation};
use tributary_router::RouterLimits;
use tributary_transport::{RequestError, Role};
use tributary_types::codec::decode_exact;
use tributary_types::{ChainId, Encode, InstitutionId, PaymentRecord, SigningKey};
use tributary_wire::RefusalCause;
use tributary_wire::node::NodeError;
use tributary_wire::router::{REQUEST_PAYMENTS_MAX, RouterError, RouterReply, RouterRequest};
use tributary_wire::{Canonical, encode};

use crate::node::Fault;
use crate::setup::{
    CHAIN, Cluster, FrontEnd, HF_CHAIN, INSTITUTION, OTHER_CHAIN, eventually, id, pay_request,
    payment,
};

const FULL_REQUEST: u16 = 8_192;
const _: () = assert!(FULL_REQUEST as usize == REQUEST_PAYMENTS_MAX);

#[tokio::test]
async fn a_front_end_of_another_institution_is_refused_with_a_reason() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    let stranger = cluster.peer(Role::Institution(InstitutionId::new(2)), "stranger");
    match stranger.ask(&RouterRequest::Hello).await {
        RouterReply::Error(RouterError::Refused(reason)) => {
            assert!(reason.contains("institution/2/stranger"), "{reason}");
            assert!(reason.contains("of institution 1,"), "{reason}");
        }
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn peers_that_are_not_front_ends_cannot_connect() {
    let limits = RouterLimits { messages_per_second_max: Some(0), ..RouterLimits::default() };
    let cluster = Cluster::start(limits).await;
    for role in [Role::Relay, Role::Node, Role::Router(INSTITUTION)] {
        let answer = cluster.peer(role, "other").link.request(encode(&RouterRequest::Hello)).await;
        let refused = matches!(answer, Err(RequestError::NotConnected(_) | RequestError::Lost(_)));
        assert!(refused, "{role:?}: {answer:?}");
    }
}

#[tokio::test]
async fn a_malformed_payment_is_reported_and_the_others_execute() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    let mut bytes = payment(2).to_bytes();
    bytes[68] = 77;
    let unknown_kind: PaymentRecord = decode_exact(&bytes).unwrap();
    let outcomes = cluster.front_end("a").pay(&[payment(1), unknown_kind, payment(3)]).await;
    assert!(outcomes[0].is_ok() && outcomes[2].is_ok());
    let (field, rule) = ("kind".to_owned(), "77 is not a payment kind".to_owned());
    assert_eq!(outcomes[1], Err(RouterError::Malformed { field, rule }));
}

#[tokio::test]
async fn random_bytes_are_refused_and_the_connection_stays_usable() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    let front_end = cluster.front_end("a");
    front_end.wait_until_connected().await;
    let answer = front_end.link.request(vec![0xff; 100]).await;
    assert!(matches!(answer, Err(RequestError::Refused(_))), "{answer:?}");
    assert!(front_end.pay_one(payment(1)).await.is_ok());
}

#[tokio::test]
async fn too_many_payments_in_one_request_are_refused_as_a_whole() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    let payments: Vec<_> = (0..=FULL_REQUEST).map(payment).collect();
    match cluster.front_end("a").ask(&pay_request(&payments)).await {
        RouterReply::Error(RouterError::Malformed { field, rule }) => {
            assert_eq!(field, "payments");
            assert_eq!(rule, "8193 in one request, at most 8192 are allowed");
        }
        other => panic!("{other:?}"),
    }
}

fn full_request(number: u16) -> Vec<PaymentRecord> {
    (number * FULL_REQUEST..(number + 1) * FULL_REQUEST).map(payment).collect()
}

fn forwarded(cluster: &Cluster, chain: ChainId, payments: &[PaymentRecord]) -> RouterRequest {
    let (key, hash) = (SigningKey::from_seed([9; 32]), cluster.genesis.hash());
    let batch = Batch::sign(&hash, chain, INSTITUTION, &key, vec![], payments.to_vec(), vec![]);
    RouterRequest::Forward(Canonical((&batch).into()))
}

/// A cluster whose queues hold one full request, and whose [`CHAIN`] holds back its first batch.
async fn stalled_cluster() -> Cluster {
    let limits =
        RouterLimits { queue_payments_max: u32::from(FULL_REQUEST), ..RouterLimits::default() };
    let cluster = Cluster::start(limits).await;
    cluster.world.plan(CHAIN, Fault::Hold);
    cluster
}

/// Sends a request for [`CHAIN`], and returns once it has capacity or waits for it.
async fn begin(
    cluster: &Cluster,
    front_end: &FrontEnd,
    request: RouterRequest,
) -> JoinHandle<RouterReply> {
    let usage = || cluster.router.handler().queues.borrow()[&CHAIN].limits();
    let (before, front_end) = (usage(), front_end.clone());
    let asked = tokio::spawn(async move { front_end.ask(&request).await });
    eventually(|| usage() != before).await;
    asked
}

fn is_executed(reply: &RouterReply) -> bool {
    matches!(reply, RouterReply::Submitted(_))
        || matches!(reply, RouterReply::Outcomes(all) if all.iter().all(Result::is_ok))
}

#[tokio::test]
async fn four_full_requests_and_a_small_one_wait_in_order_and_a_fifth_is_refused_whole() {
    for is_forwarded in [false, true] {
        let cluster = stalled_cluster().await;
        let request = |payments: &[_]| match is_forwarded {
            true => forwarded(&cluster, CHAIN, payments),
            false => pay_request(payments),
        };
        let [full @ .., fifth] = [0, 1, 2, 3, 4].map(|it| request(&full_request(it)));
        let elsewhere = forwarded(&cluster, OTHER_CHAIN, &full_request(5)[..1_000]);
        let (front_end, mut asked) = (cluster.front_end("a"), Vec::new());
        for request in full.into_iter().chain([request(&[payment(4 * FULL_REQUEST)])]) {
            asked.push(begin(&cluster, &front_end, request).await);
        }
        let whole = front_end.ask(&fifth).await;
        assert!(matches!(
            whole,
            RouterReply::Error(RouterError::Overloaded { retry_after_ms: 1.. })
        ));
        assert!(is_executed(&front_end.ask(&elsewhere).await));
        cluster.world.release();
        for reply in asked {
            assert!(is_executed(&reply.await.unwrap()));
        }
        let executed = cluster.world.with(CHAIN, |chain| chain.executed.clone());
        assert!(executed.into_iter().eq((0..=4 * FULL_REQUEST).map(id)));
    }
}

#[tokio::test]
async fn a_queue_that_stays_full_answers_overloaded_and_never_sends_the_payment() {
    let cluster = stalled_cluster().await;
    let front_end = cluster.front_end("a");
    let first = begin(&cluster, &front_end, pay_request(&full_request(0))).await;
    let refused = front_end.pay_one(payment(FULL_REQUEST + 1)).await;
    assert!(matches!(refused, Err(RouterError::Overloaded { retry_after_ms: 1.. })));
    cluster.world.release();
    assert!(is_executed(&first.await.unwrap()));
    assert!(front_end.pay_one(payment(FULL_REQUEST)).await.is_ok());
    assert!(!cluster.world.with(CHAIN, |chain| chain.executed.contains(&id(FULL_REQUEST + 1))));
}

#[tokio::test]
async fn too_many_requests_at_once_are_answered_overloaded() {
    let cluster =
        Cluster::start(RouterLimits { requests_in_flight_max: 1, ..RouterLimits::default() }).await;
    cluster.world.plan(CHAIN, Fault::Hold);
    let front_end = cluster.front_end("a");
    let first = cluster.begin_payment(&front_end, payment(1)).await;
    let second = front_end.ask(&RouterRequest::Hello).await;
    assert!(matches!(second, RouterReply::Error(RouterError::Overloaded { .. })));
    cluster.world.release();
    assert!(first.await.unwrap().is_ok());
}

#[tokio::test]
async fn only_the_front_end_that_exceeds_its_quota_must_wait() {
    let limits = RouterLimits { payments_per_second_max: Some(1), ..RouterLimits::default() };
    let cluster = Cluster::start(limits).await;
    let (greedy, modest) = (cluster.front_end("greedy"), cluster.front_end("modest"));
    let payments: Vec<_> = (0..500).map(payment).collect();
    assert!(greedy.pay(&payments).await.iter().all(Result::is_ok));
    match greedy.ask(&pay_request(&[payment(500)])).await {
        RouterReply::Error(RouterError::Overloaded { retry_after_ms }) => {
            assert!((400_000..=500_000).contains(&retry_after_ms), "{retry_after_ms}");
        }
        other => panic!("{other:?}"),
    }
    assert!(modest.pay_one(payment(500)).await.is_ok());
}

#[tokio::test]
async fn a_quota_that_recovers_after_the_time_limit_is_reported_after_one_attempt() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    let (front_end, retry_after_ms) = (cluster.front_end("a"), 60_000);
    cluster.world.plan(CHAIN, Fault::Error(NodeError::Overloaded { retry_after_ms }));
    let refused = front_end.pay_one(payment(1)).await;
    assert_eq!(refused, Err(RouterError::Overloaded { retry_after_ms }));
    assert!(front_end.pay_one(payment(2)).await.is_ok());
    cluster.world.with(CHAIN, |chain| {
        assert_eq!(chain.executed, [id(2)]);
        assert_eq!(chain.received.iter().map(|it| it.validator).collect::<Vec<_>>(), [0, 0]);
    });
}

#[tokio::test]
async fn a_change_of_a_quota_does_not_wait_behind_other_batches() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    let operate = |number, change| {
        let action = Action::ChangeCompliance(Box::new(change));
        let request = RouterRequest::Operate(Canonical(vec![Operation { id: id(number), action }]));
        let front_end = cluster.front_end("a");
        tokio::spawn(async move { front_end.ask(&request).await })
    };
    cluster.world.plan(HF_CHAIN, Fault::Hold);
    let policy = PolicyId { owner: None, name: "limits".parse().unwrap() };
    let held = operate(1, ComplianceChange::Release(Release::withdrawal(policy)));
    eventually(|| cluster.world.with(HF_CHAIN, |chain| chain.faults.is_empty())).await;
    let removal = QuotaChange { institution: None, quota: None };
    operate(2, ComplianceChange::SetQuota(removal)).await.unwrap();
    cluster.world.release();
    held.await.unwrap();
    assert_eq!(cluster.world.with(HF_CHAIN, |chain| chain.executed.clone()), [id(2), id(1)]);
}

#[tokio::test]
async fn a_batch_that_the_front_end_signed_is_forwarded_unchanged() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    let (key, payments) = (SigningKey::from_seed([9; 32]), vec![payment(1), payment(2)]);
    let hash = cluster.genesis.hash();
    let batch = Batch::sign(&hash, CHAIN, INSTITUTION, &key, Vec::new(), payments, Vec::new());
    let reply =
        cluster.front_end("a").ask(&RouterRequest::Forward(Canonical((&batch).into()))).await;
    assert!(matches!(reply, RouterReply::Submitted(submitted) if submitted.receipts.len() == 2));
    assert_eq!(cluster.world.with(CHAIN, |chain| chain.received[0].batch.clone()), batch);
}

#[tokio::test]
async fn a_malformed_sealed_batch_is_refused_by_the_node_and_harms_no_other_payment() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    let (key, hash) = (SigningKey::from_seed([9; 32]), cluster.genesis.hash());
    let signature = key.sign(&hash);
    // It belongs to a payment that the batch does not have.
    let owner = OwnerSignature { payment: 7, signature };
    let payments = vec![payment(1)];
    let batch = Batch::sign(&hash, CHAIN, INSTITUTION, &key, Vec::new(), payments, vec![owner]);
    let front_end = cluster.front_end("a");
    let reply = front_end.ask(&RouterRequest::Forward(Canonical((&batch).into()))).await;
    match reply {
        RouterReply::Error(RouterError::Refused(reason)) => {
            assert!(reason.contains("malformed message"), "{reason}");
        }
        other => panic!("{other:?}"),
    }
    assert!(front_end.pay_one(payment(1)).await.is_ok());
}

#[tokio::test]
async fn a_chains_refusal_reaches_the_front_end() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    cluster.world.plan(CHAIN, Fault::Error(NodeError::Refused("unknown key".to_owned())));
    let outcome = cluster.front_end("a").pay_one(payment(1)).await;
    assert_eq!(outcome, Err(RouterError::Refused("unknown key".to_owned())));
}

#[tokio::test]
async fn the_error_of_a_single_payment_is_one_that_released_front_ends_decode() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    let denied = RefusalCause::Denied("no right".to_owned());
    cluster.world.plan(CHAIN, Fault::Error(NodeError::RefusedFor(denied)));
    let outcome = cluster.front_end("a").pay_one(payment(1)).await;
    assert_eq!(outcome, Err(RouterError::Refused("denied: no right".to_owned())));
}

#[tokio::test]
async fn a_stopping_router_finishes_requests_and_admits_no_more() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    cluster.world.plan(CHAIN, Fault::Hold);
    let front_end = cluster.front_end("a");
    let first = cluster.begin_payment(&front_end, payment(1)).await;
    let Cluster { world, router, nodes, .. } = cluster;
    let stop = tokio::spawn(router.stop());
    loop {
        match front_end.ask(&RouterRequest::Hello).await {
            RouterReply::Error(RouterError::Overloaded { .. }) => break,
            RouterReply::Hello { .. } => {}
            other => panic!("{other:?}"),
        }
    }
    assert!(!stop.is_finished());
    world.release();
    assert!(first.await.unwrap().is_ok());
    stop.await.unwrap();
    drop(nodes);
}
