//! How a relay finds the leader if more than one replica claims to lead.

use std::sync::Arc;

use bytes::Bytes;
use tributary_relay::chain_client::ChainClient;
use tributary_transport::authority::CertificateAuthority;
use tributary_transport::{
    Credentials, Endpoint, Expected, Handler, Identity, Listener, Role, RoleKind, UnixSockets,
};
use tributary_types::ChainId;
use tributary_wire::encode;
use tributary_wire::node::{NodeError, NodeReply, NodeRequest};
use tributary_wire::query::Query;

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

fn start(replies: [NodeReply; 3]) -> (ChainClient, [Listener; 3]) {
    let authority = CertificateAuthority::create("test", 1).unwrap();
    let (node, relay) = (credentials(&authority, Role::Node), credentials(&authority, Role::Relay));
    let listen = |reply| {
        let handler = Arc::new(Parrot(reply));
        Listener::bind("127.0.0.1:0".parse().unwrap(), &node, UnixSockets::Off, handler).unwrap()
    };
    let listeners = replies.map(listen);
    let endpoint = Endpoint::client(&relay).unwrap();
    let link = |listener: &Listener| {
        endpoint.connect(listener.local_addr().unwrap(), Expected::any(RoleKind::Node))
    };
    let replicas = ChainClient::new(CHAIN, (0..).zip(listeners.iter().map(link)).collect());
    (replicas, listeners)
}

#[tokio::test]
async fn no_error_keeps_the_relay_at_one_replica() {
    let overloaded = NodeReply::Error(NodeError::Overloaded { retry_after_ms: u64::MAX });
    let names_itself = NodeReply::Error(NodeError::NotLeader { chain: CHAIN, leader: Some(1) });
    let (replicas, _nodes) = start([overloaded, names_itself, leads(5)]);
    let request = NodeRequest::Query { chain: CHAIN, query: Query::Channels };
    assert_eq!(replicas.ask_leader(&request).await, Ok(leads(5)));
}

#[tokio::test]
async fn a_claimed_leader_is_used_until_the_relay_searches_again() {
    let follows = NodeReply::Error(NodeError::NotLeader { chain: CHAIN, leader: Some(2) });
    let (replicas, _nodes) = start([leads(99), follows, leads(5)]);
    let request = NodeRequest::Query { chain: CHAIN, query: Query::Channels };
    assert_eq!(replicas.ask_leader(&request).await, Ok(leads(99)));
    assert_eq!(replicas.ask_leader(&request).await, Ok(leads(99)));
    assert_eq!(replicas.seek_leader(1, &request).await, Ok(leads(5)));
    assert_eq!(replicas.ask_leader(&request).await, Ok(leads(5)));
}
