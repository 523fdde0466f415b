//! Which answers count when nodes are asked for the newest topology.

use std::sync::Arc;

use bytes::Bytes;
use tributary_chain::topology::LedgerTopology;
use tributary_ledger::proof::TopologyProof;
use tributary_testing::topology::{genesis, signed};
use tributary_transport::topology::newest;
use tributary_transport::trust::Anchor;
use tributary_transport::{Endpoint, Handler, Identity, Listener, Role, UnixSockets};
use tributary_wire::node::NodeReply;

use crate::NODE;
use crate::harness::Authority;

fn proof(serial: u64, successors: &[u8]) -> TopologyProof {
    signed(LedgerTopology { serial, ..LedgerTopology::default() }, successors)
}

#[derive(Clone)]
enum Node {
    Sends(Box<TopologyProof>),
    HasNothingNewer,
    Refuses,
}

fn sends(proof: TopologyProof) -> Node {
    Node::Sends(Box::new(proof))
}

impl Handler for Node {
    fn admit(&self, _peer: &Identity) -> Result<(), String> {
        Ok(())
    }

    async fn request(self: Arc<Self>, _: Arc<Identity>, _: Bytes) -> Result<Vec<u8>, String> {
        let sent = match &*self {
            Self::Sends(proof) => {
                let successions = proof.shape.routes.certificate.successions.clone();
                Some(Box::new((TopologyProof::clone(proof), successions)))
            }
            Self::HasNothingNewer => None,
            Self::Refuses => return Err("not now".to_owned()),
        };
        Ok(tributary_wire::encode(&NodeReply::Topology(sent)))
    }

    fn message(&self, _peer: &Identity, _payload: Bytes) -> Result<(), String> {
        Ok(())
    }
}

/// The serial of the newest proof, the number of answers, and whether they are a majority.
async fn ask(
    nodes: &[Node],
    known: Option<&TopologyProof>,
    anchor: Option<Anchor>,
) -> (Option<u64>, usize, bool) {
    let authority = Authority::new();
    let listen = |node: &Node| {
        let (address, own) =
            ("127.0.0.1:0".parse().unwrap(), authority.credentials(Role::Node, "a"));
        Listener::bind(address, &own, UnixSockets::Off, Arc::new(node.clone())).unwrap()
    };
    let listeners: Vec<_> = nodes.iter().map(listen).collect();
    let asker = authority.credentials(Role::Auditor, "backup");
    let endpoint = Endpoint::client(&asker).unwrap();
    let links = listeners.iter().map(|it| endpoint.connect(it.local_addr().unwrap(), NODE));
    anchor.into_iter().for_each(|anchor| asker.trust().set_anchor(anchor));
    let found = newest(links.collect(), asker.trust(), &genesis(), known).await;
    (found.proof.map(|it| it.topology.serial), found.answers, found.has_majority)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_newest_of_a_majority_counts_and_silence_is_no_answer() {
    let known = Some(&proof(1, &[]));
    let nodes = [sends(proof(2, &[1])), sends(proof(3, &[1])), Node::Refuses];
    assert_eq!(ask(&nodes, known, None).await, (Some(3), 2, true));
    let nodes = [Node::HasNothingNewer, Node::Refuses, Node::Refuses];
    assert_eq!(ask(&nodes, known, None).await, (None, 1, false));
    assert_eq!(ask(&[Node::Refuses], known, None).await, (None, 0, false));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_a_proof_of_former_validators_counts_as_silent() {
    let (known, forged) = (proof(1, &[1]), sends(proof(777, &[8, 9])));
    let anchor = Anchor { validators: known.shape.routes.header.validator_set, epoch_ms: 0 };
    let nodes = [forged.clone(), sends(proof(2, &[1])), Node::Refuses];
    assert_eq!(ask(&nodes, Some(&known), None).await, (Some(2), 1, false));
    assert_eq!(ask(&nodes, None, Some(anchor)).await, (Some(2), 1, false));
    assert_eq!(ask(&[forged], None, None).await, (Some(777), 1, true), "nothing tells them apart");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_an_invalid_proof_counts_as_silent() {
    let mut changed = proof(2, &[]);
    changed.topology.serial = 3;
    assert_eq!(ask(&[sends(changed)], None, None).await, (None, 0, false));
}
