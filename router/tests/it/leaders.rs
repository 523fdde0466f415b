//! How the router finds leaders: by hints, after silence, after a crash, and while there is none.

use tributary_router::RouterLimits;
use tributary_router::chain_client::ChainClient;
use tributary_wire::node::NodeError;
use tributary_wire::query::Query;

use crate::node::Fault;
use crate::setup::{CHAIN, Cluster, HF_CHAIN, OTHER_CHAIN, eventually, payment};

#[tokio::test]
async fn the_router_is_ready_while_every_chain_has_a_leader() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    let missing = || cluster.router.handler().missing();
    cluster.world.with(OTHER_CHAIN, |chain| chain.leader = None);
    eventually(|| missing() == ["chain 2 has no known leader"]).await;
    cluster.world.with(OTHER_CHAIN, |chain| chain.leader = Some(1));
    eventually(|| missing().is_empty()).await;
}

#[tokio::test]
async fn a_payment_waits_for_a_leader() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    cluster.world.with(CHAIN, |chain| chain.leader = None);
    let asked = cluster.begin_payment(&cluster.front_end("a"), payment(1)).await;
    cluster.world.with(CHAIN, |chain| chain.leader = Some(1));
    assert!(asked.await.unwrap().is_ok());
}

#[tokio::test]
async fn a_read_that_is_unavailable_does_not_make_payments_wait_for_a_leader() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    let replicas = cluster.router.handler().queues.borrow()[&CHAIN].chain().replicas();
    // No task seeks the leader of this client again.
    let client = ChainClient::new(CHAIN, replicas.borrow().clone());
    eventually(|| client.is_connected(0)).await;
    client.set_leader(Some(0));
    let error = NodeError::Unavailable("the store fails".to_owned());
    cluster.world.with(CHAIN, |chain| chain.engine_error = Some(error));
    let refusal = client.read(Query::Engine).await.unwrap_err().to_string();
    assert!(refusal.contains("Engine"), "the second attempt has the usual reply: {refusal}");
    assert_eq!(client.leader(), Some(0));
}

#[tokio::test]
async fn a_deposed_leader_names_its_successor() {
    let cluster = Cluster::start(RouterLimits::default()).await;
    cluster.world.with(CHAIN, |chain| chain.leader = Some(1));
    assert!(cluster.front_end("a").pay_one(payment(1)).await.is_ok());
    let last = cluster.world.with(CHAIN, |chain| chain.received.pop().unwrap());
    assert_eq!(last.validator, 1);
}

#[tokio::test]
async fn payments_continue_after_the_leaders_node_crashes() {
    let mut cluster = Cluster::start(RouterLimits::default()).await;
    cluster.world.plan(CHAIN, Fault::Hold);
    let asked = cluster.begin_payment(&cluster.front_end("a"), payment(1)).await;
    eventually(|| cluster.world.with(CHAIN, |chain| chain.received.len()) == 1).await;
    drop(cluster.nodes.remove(0));
    for chain in [CHAIN, OTHER_CHAIN, HF_CHAIN] {
        cluster.world.with(chain, |chain| chain.leader = Some(1));
    }
    assert!(asked.await.unwrap().is_ok());
    eventually(|| cluster.router.handler().missing().is_empty()).await;
    assert!(cluster.front_end("b").pay_one(payment(2)).await.is_ok());
}
