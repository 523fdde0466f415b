//! How a relay finds the leader if more than one replica claims to lead, or if one hangs.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::runtime::{Builder, Handle};
use tributary_chain::ValidatorSet;
use tributary_relay::chain_client::ChainClient;
use tributary_relay::destination;
use tributary_transport::authority::CertificateAuthority;
use tributary_transport::{
    Credentials, Endpoint, Expected, Handler, Identity, Listener, Role, RoleKind, UnixSockets,
};
use tributary_types::{BlockHeight, ChainId, Hash, SigningKey, TimeMs};
use tributary_wire::encode;
use tributary_wire::node::{NodeError, NodeReply, NodeRequest};
use tributary_wire::query::{Answer, AnswerValue, Query};
use tributary_wire::witness::{Committee, EngineStage};

const CHAIN: ChainId = ChainId::new(1);

/// A node that gives every request the same reply.
struct Parrot(NodeReply);

impl Handler for Parrot {
    fn admit(&self, _: &Identity) -> Result<(), String> {
        Ok(())
    }

    async fn request(self: Arc<Self>, _: Arc<Identity>, _: Bytes) -> Result<Vec<u8>, String> {
        Ok(encode(&self.0))
    }

    fn message(&self, _: &Identity, _: Bytes) -> Result<(), String> {
        Ok(())
    }
}

fn credentials(authority: &CertificateAuthority, role: Role) -> Credentials {
    let issued = authority.issue(&Identity { role, name: "test".to_owned() }, 1).unwrap();
    let ca = authority.certificate_pem();
    Credentials::from_pem(ca, &issued.certificate_pem, &issued.key_pem).unwrap()
}

fn leads(cursor: u64) -> NodeReply {
    NodeReply::Delivered(vec![Ok(cursor)])
}

async fn start<const N: usize>(replies: [NodeReply; N]) -> (ChainClient, [Listener; N]) {
    start_on(replies.map(|reply| (reply, Handle::current()))).await
}

/// Waits for the connections, because a relay passes over a replica whose handshake is slow.
async fn start_on<const N: usize>(nodes: [(NodeReply, Handle); N]) -> (ChainClient, [Listener; N]) {
    let authority = CertificateAuthority::create("test", 1).unwrap();
    let (node, relay) = (credentials(&authority, Role::Node), credentials(&authority, Role::Relay));
    let listen = |(reply, runtime): (NodeReply, Handle)| {
        let (handler, _entered) = (Arc::new(Parrot(reply)), runtime.enter());
        Listener::bind("127.0.0.1:0".parse().unwrap(), &node, UnixSockets::Off, handler).unwrap()
    };
    let listeners = nodes.map(listen);
    let endpoint = Endpoint::client(&relay).unwrap();
    let link = |listener: &Listener| {
        endpoint.connect(listener.local_addr().unwrap(), Expected::any(RoleKind::Node))
    };
    let links: Vec<_> = listeners.iter().map(link).collect();
    let connect = async {
        while !links.iter().all(|link| link.is_connected()) {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), connect).await.unwrap();
    let replicas = ChainClient::new(CHAIN, (0..).zip(links).collect());
    (replicas, listeners)
}

#[tokio::test]
async fn no_error_keeps_the_relay_at_one_replica() {
    let overloaded = NodeReply::Error(NodeError::Overloaded { retry_after_ms: u64::MAX });
    let names_itself = NodeReply::Error(NodeError::NotLeader { chain: CHAIN, leader: Some(1) });
    let (replicas, _nodes) = start([overloaded, names_itself, leads(5)]).await;
    let request = NodeRequest::Query { chain: CHAIN, query: Query::Channels };
    assert_eq!(replicas.ask_leader(&request).await, Ok(leads(5)));
}

#[tokio::test]
async fn a_claimed_leader_is_used_until_the_relay_searches_again() {
    let follows = NodeReply::Error(NodeError::NotLeader { chain: CHAIN, leader: Some(2) });
    let (replicas, _nodes) = start([leads(99), follows, leads(5)]).await;
    let request = NodeRequest::Query { chain: CHAIN, query: Query::Channels };
    assert_eq!(replicas.ask_leader(&request).await, Ok(leads(99)));
    assert_eq!(replicas.ask_leader(&request).await, Ok(leads(99)));
    assert_eq!(replicas.seek_leader(1, &request).await, Ok(leads(5)));
    assert_eq!(replicas.ask_leader(&request).await, Ok(leads(5)));
}

#[tokio::test]
async fn a_hanging_replica_is_passed_over_until_it_answers_again() {
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let nodes = [(leads(1), runtime.handle().clone()), (leads(2), Handle::current())];
    let (replicas, _nodes) = start_on(nodes).await;
    let (hangs, has_hung) = tokio::sync::oneshot::channel();
    let (resume, resumed) = std::sync::mpsc::channel::<()>();
    runtime.spawn(async move {
        hangs.send(()).unwrap();
        resumed.recv().unwrap_err();
    });
    has_hung.await.unwrap();
    let request = NodeRequest::Query { chain: CHAIN, query: Query::Channels };
    let long_poll = replicas.ask_one(0, &request, 60_000).await;
    let while_hanging = replicas.ask_leader(&request).await;
    drop(resume);
    let answers_again = async {
        while replicas.ask_one(0, &request, 0).await != Ok(leads(1)) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let answers_again = tokio::time::timeout(Duration::from_secs(30), answers_again).await;
    runtime.shutdown_background();
    let error = long_poll.unwrap_err().to_string();
    assert!(error.ends_with(" is silent"), "{error}");
    assert_eq!((while_hanging, answers_again), (Ok(leads(2)), Ok(())));
}

#[tokio::test]
async fn no_single_validator_of_a_tolerant_chain_answers_a_read() {
    let keys = (1..=4).map(|it| SigningKey::from_seed([it; 32]).public()).collect();
    let (set, numbers) = (ValidatorSet::new(0, keys).unwrap(), vec![0, 1, 2, 3]);
    let (engine, (joining, former, epochs)) = (EngineStage::Bft, Default::default());
    let committee = Committee { engine, set, numbers, next_number: 4, joining, former, epochs };
    let as_of = |height| {
        let value = AnswerValue::Committee(Box::new(committee.clone()));
        let (height, time) = (BlockHeight::new(height), TimeMs::new(1));
        NodeReply::Answer(Box::new(Answer { chain: CHAIN, height, time, value }))
    };
    let (replicas, _nodes) = start([99, 5, 5, 5].map(as_of)).await;
    let replicas = Arc::new(replicas);
    let read = || replicas.read(Hash::ZERO, Query::Channels, Some(0));
    let (_deliveries, queue) = tokio::sync::mpsc::channel(1);
    let learn = async {
        while read().await != Ok(as_of(99)) {}
        tokio::spawn(destination::run(Arc::clone(&replicas), queue));
        while read().await == Ok(as_of(99)) {}
    };
    tokio::time::timeout(Duration::from_secs(30), learn).await.unwrap();
    assert_eq!(read().await, Ok(as_of(5)));
}
