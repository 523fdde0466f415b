//! Joined requests, the order of payments, and retries under the same ids.

use std::collections::VecDeque;
use std::time::Duration;

use tributary_chain::batch::OwnerSignature;
use tributary_chain::record::DocumentFingerprint;
use tributary_chain::terms::{PaymentTerms, Terms};
use tributary_router::RouterLimits;
use tributary_testnet::{Conditions, Network};
use tributary_types::{OutcomeCode, Signature};
use tributary_wire::Canonical;
use tributary_wire::node::NodeError;
use tributary_wire::router::{RouterError, RouterReply, RouterRequest};

use crate::node::{FIRST_INDEX, Fault};
use crate::setup::{CHAIN, Cluster, eventually, id, payment};

#[tokio::test]
async fn requests_that_arrive_during_a_batch_become_one_batch() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    cluster.world.plan(CHAIN, Fault::Hold);
    let front_ends = [cluster.front_end("a"), cluster.front_end("b")];
    let mut asked = Vec::new();
    for number in 0..40 {
        let front_end = &front_ends[usize::from(number) % 2];
        asked.push(cluster.begin_payment(front_end, payment(number)).await);
    }
    cluster.world.release();
    let mut positions = Vec::new();
    for asked in asked {
        let position = asked.await.unwrap().unwrap().position;
        positions.push((position.height().get(), position.index()));
    }
    let alone = (1, FIRST_INDEX);
    let together = (0..39).map(|index| (2, FIRST_INDEX + index));
    assert_eq!(positions, [alone].into_iter().chain(together).collect::<Vec<_>>());
    let cluster_hash = cluster.genesis.hash();
    for received in cluster.world.with(CHAIN, |chain| chain.received.clone()) {
        assert!(received.batch.is_signed(&cluster_hash));
        assert_eq!(received.batch.key, cluster.key.public());
    }
}

#[tokio::test]
async fn owner_signatures_stay_with_their_payments_when_requests_are_joined() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    cluster.world.plan(CHAIN, Fault::Hold);
    let first = cluster.begin_payment(&cluster.front_end("a"), payment(0)).await;
    let front_end = cluster.front_end("a");
    let mut asked = Vec::new();
    for number in 1..=2_u8 {
        let second = 2 * u16::from(number);
        let signature = Signature::from_bytes([number; 64]);
        let request = RouterRequest::Pay {
            payments: Canonical(vec![payment(second - 1), payment(second)]),
            owner_signatures: Canonical(vec![OwnerSignature { payment: 1, signature }]),
        };
        let front_end = front_end.clone();
        asked.push(tokio::spawn(async move { front_end.ask(&request).await }));
        eventually(|| cluster.items(CHAIN) == 1 + usize::from(second)).await;
    }
    cluster.world.release();
    assert!(first.await.unwrap().is_ok());
    for asked in asked {
        let reply = asked.await.unwrap();
        assert!(matches!(reply, RouterReply::Outcomes(outcomes) if outcomes.len() == 2));
    }
    let joined = cluster.world.with(CHAIN, |chain| chain.received[1].batch.clone());
    let signed: Vec<_> = joined.owner_signatures.iter().map(|own| own.payment).collect();
    assert_eq!(signed, [1, 3]);
    assert_eq!(joined.owner_signature(3).unwrap().as_bytes(), &[2; 64]);
}

#[tokio::test]
async fn payments_of_one_payer_stay_in_order_and_execute_once_despite_faults() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    let faults = [
        Fault::Hold,
        Fault::Error(NodeError::Overloaded { retry_after_ms: 1 }),
        Fault::ExecuteAndForget,
        Fault::Error(NodeError::NotLeader { chain: CHAIN, leader: None }),
        Fault::ExecuteAndFallSilent { next_leader: 1 },
        Fault::Error(NodeError::OutcomeUnknown),
        Fault::ExecuteAndFallSilent { next_leader: 0 },
        Fault::Error(NodeError::Unavailable("starting".to_owned())),
    ];
    cluster.world.with(CHAIN, |chain| chain.faults = VecDeque::from(faults));
    let front_end = cluster.front_end("a");
    let mut asked = Vec::new();
    for number in 0..30 {
        asked.push(cluster.begin_payment(&front_end, payment(number)).await);
    }
    cluster.world.release();
    for asked in asked {
        assert!(asked.await.unwrap().unwrap().receipt.code.is_committed());
    }
    cluster.world.with(CHAIN, |chain| {
        assert_eq!(chain.executed, (0..30).map(id).collect::<Vec<_>>());
        assert!(chain.faults.is_empty());
    });
}

#[tokio::test]
async fn a_distant_chain_gets_several_batches_at_once_and_faults_keep_their_order() {
    let network = Network::new(2, 1).unwrap();
    network.set(Conditions { round_trip: Duration::from_millis(20), loss: 0.0, bottleneck: None });
    let cluster = Cluster::start_behind(Some(&network), RouterLimits::default()).await;
    let front_end = cluster.front_end("a");
    let faults = [
        Fault::Hold,
        Fault::Error(NodeError::Overloaded { retry_after_ms: 1 }),
        Fault::ExecuteAndForget,
        Fault::Error(NodeError::OutcomeUnknown),
        Fault::ExecuteAndFallSilent { next_leader: 1 },
    ];
    cluster.world.with(CHAIN, |chain| chain.faults = VecDeque::from(faults));
    let first_attempt = |number| {
        cluster
            .world
            .with(CHAIN, |chain| chain.received.iter().find(|it| it.ids() == [id(number)]).cloned())
    };
    let (mut asked, mut earlier) = (Vec::new(), Vec::new());
    for number in 0..5 {
        asked.push(cluster.begin_payment(&front_end, payment(number)).await);
        eventually(|| first_attempt(number).is_some()).await;
        let received = first_attempt(number).unwrap();
        assert_eq!(received.after, earlier);
        earlier.push(received.batch.signature);
    }
    cluster.world.release();
    for asked in asked {
        assert!(asked.await.unwrap().unwrap().receipt.code.is_committed());
    }
    cluster.world.with(CHAIN, |chain| {
        assert_eq!(chain.executed, (0..5).map(id).collect::<Vec<_>>());
        assert!(chain.faults.is_empty());
    });
}

#[tokio::test]
async fn a_lost_reply_is_retried_under_the_same_ids() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    cluster.world.plan(CHAIN, Fault::ExecuteAndFallSilent { next_leader: 1 });
    let outcome = cluster.front_end("a").pay_one(payment(1)).await.unwrap();
    assert!(outcome.receipt.replay);
    let received = cluster.world.with(CHAIN, |chain| chain.received.clone());
    let validators: Vec<_> = received.iter().map(|received| received.validator).collect();
    assert_eq!(validators, [0, 1]);
    assert_eq!(received[0].ids(), [id(1)]);
    assert_eq!(received[0].batch, received[1].batch);
}

#[tokio::test]
async fn a_batch_in_doubt_is_not_refused_for_lack_of_room() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    let front_end = cluster.front_end("a");
    for (number, code) in [(1, OutcomeCode::LimitReached), (2, OutcomeCode::NoHeadroom)] {
        cluster.world.plan(CHAIN, Fault::Error(NodeError::OutcomeUnknown));
        cluster.world.plan(CHAIN, Fault::Refuse(code));
        let result = front_end.pay_one(payment(number)).await;
        assert!(matches!(result, Err(RouterError::OutcomeUnknown(_))), "{result:?}");
    }
    cluster.world.plan(CHAIN, Fault::Error(NodeError::Overloaded { retry_after_ms: 1 }));
    cluster.world.plan(CHAIN, Fault::Refuse(OutcomeCode::LimitReached));
    let certain = front_end.pay_one(payment(3)).await.unwrap();
    assert_eq!(certain.receipt.code, OutcomeCode::LimitReached);
}

/// A chain with old rules refuses a whole batch for one payment with terms.
#[tokio::test]
async fn terms_go_alone_until_the_chain_has_taken_some_and_then_stay_with_their_payments() {
    let shapes = batches_of(|number| number.is_multiple_of(2).then(Terms::default)).await;
    assert_eq!(shapes, [(1, None), (1, None), (1, Some(0)), (2, Some(1))]);
}

#[tokio::test]
async fn a_document_goes_alone_until_the_chain_has_taken_one() {
    let document = DocumentFingerprint::from_bytes([1; 32]);
    let terms =
        |number| Some(Terms { document: (number > 1).then_some(document), ..Terms::default() });
    assert_eq!(batches_of(terms).await, [(1, None), (1, Some(0)), (1, Some(0)), (2, Some(0))]);
}

/// Four payments wait behind a first one. For each batch: its payments, and the first with terms.
async fn batches_of(terms_of: impl Fn(u16) -> Option<Terms>) -> Vec<(usize, Option<u32>)> {
    let cluster = Cluster::start(RouterLimits::default()).await;
    cluster.world.plan(CHAIN, Fault::Hold);
    let first = cluster.begin_payment(&cluster.front_end("a"), payment(0)).await;
    let mut asked = Vec::new();
    for number in 1..=4_u16 {
        let terms = terms_of(number).map(|terms| PaymentTerms { payment: 0, terms });
        let request = RouterRequest::PayWithTerms {
            payments: Canonical(vec![payment(number)]),
            owner_signatures: Canonical(Vec::new()),
            terms: Canonical(terms.into_iter().collect()),
        };
        let front_end = cluster.front_end("a");
        asked.push(tokio::spawn(async move { front_end.ask(&request).await }));
        eventually(|| cluster.items(CHAIN) == 1 + usize::from(number)).await;
    }
    cluster.world.release();
    assert!(first.await.unwrap().is_ok());
    for asked in asked {
        assert!(matches!(asked.await.unwrap(), RouterReply::Outcomes(_)));
    }
    cluster.world.with(CHAIN, |chain| {
        let batches = chain.received.iter().map(|received| &received.batch);
        batches.map(|it| (it.payments.len(), it.terms.first().map(|it| it.payment))).collect()
    })
}
