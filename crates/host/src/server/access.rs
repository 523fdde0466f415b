//! Which role may send which request. Mutual TLS proves the identity of the peer.
//!
//! | request | role |
//! | --- | --- |
//! | submit, confirmation of a batch | router, for its own institution's batches |
//! | deliver, outgoing | relay |
//! | query | router, relay, node, auditor; [`Reader`] limits the answer |
//! | merchant's query | router, for its own institution's merchants |
//! | blocks | auditor; node, from rules 6 only one that hosts the chain |
//! | height of a backup | auditor |
//! | part of a snapshot | node that hosts the chain |
//! | sealed pages | node that hosts the chain |
//! | topology | router, relay, node, auditor |
//! | key for a further validator | router |
//! | cluster, generation, epochs | node |
//! | peer frame | node, as the validator that the topology places there |

use tributary_decisions::rights::Reader;
use tributary_service::Topology;
use tributary_transport::{Identity, Role};
use tributary_types::ChainId;
use tributary_wire::node::{NodeError, NodeRequest};
use tributary_wire::peer::PeerFrame;

pub fn check_request(peer: &Identity, request: &NodeRequest) -> Result<(), NodeError> {
    match (request, peer.role) {
        (
            NodeRequest::Submit(batch)
            | NodeRequest::SubmitAfter { batch, .. }
            | NodeRequest::SubmitProved { batch, .. },
            Role::Router(institution),
        ) => {
            let signer = batch.0.institution;
            if signer == institution {
                return Ok(());
            }
            let sentence = format!("batch of institution {signer} from a router of {institution}");
            Err(NodeError::Refused(sentence))
        }
        (NodeRequest::ConfirmBatch { .. } | NodeRequest::ValidatorKey { .. }, Role::Router(_))
        | (
            NodeRequest::Deliver { .. }
            | NodeRequest::DeliverWatched { .. }
            | NodeRequest::Outgoing { .. }
            | NodeRequest::OutgoingToPeers { .. },
            Role::Relay,
        )
        | (
            NodeRequest::Query { .. }
            | NodeRequest::Topology { .. }
            | NodeRequest::QueryOfChains { merchant: None, .. }
            | NodeRequest::Witness { merchant: None, .. },
            Role::Router(_) | Role::Relay | Role::Node | Role::Auditor,
        )
        | (NodeRequest::Blocks { .. }, Role::Node | Role::Auditor)
        | (NodeRequest::BackedUp { .. } | NodeRequest::ForgetBackup, Role::Auditor)
        | (NodeRequest::SnapshotPart { .. }, Role::Node)
        | (NodeRequest::SealedPages { .. }, Role::Node)
        | (
            NodeRequest::Cluster | NodeRequest::Generation(_) | NodeRequest::Epochs(_),
            Role::Node,
        ) => Ok(()),
        (
            NodeRequest::MerchantQuery { merchant, .. }
            | NodeRequest::QueryOfChains { merchant: Some(merchant), .. }
            | NodeRequest::Witness { merchant: Some(merchant), .. },
            Role::Router(institution),
        ) if Reader::Institution(institution).covers(*merchant) => Ok(()),
        _ => Err(NodeError::Forbidden(peer.role.kind().to_string())),
    }
}

/// For a peer's own queries.
pub const fn reader(role: Role) -> Reader {
    match role {
        Role::Auditor => Reader::Unrestricted,
        Role::Router(institution) => Reader::Institution(institution),
        Role::Node | Role::Relay | Role::Institution(_) | Role::Merchant(_) => Reader::Public,
    }
}

/// Whether the topology places a replica of the chain at this node.
pub fn hosts(topology: &Topology, node: &Identity, chain: ChainId) -> bool {
    topology.nodes_of(chain).iter().any(|(_, entry)| entry.name == node.name)
}

/// Checks that the topology places the frame's sender at this peer.
pub fn check_frame(topology: &Topology, peer: &Identity, frame: &PeerFrame) -> Result<(), String> {
    let (chain, from) = (frame.chain, frame.from);
    let home = topology.node_of(chain, from).map(|node| node.name.as_str());
    if peer.role == Role::Node && home == Some(peer.name.as_str()) {
        Ok(())
    } else {
        Err(format!("{peer} is not validator {from} of chain {chain}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use tributary_chain::Batch;
    use tributary_types::{
        AccountClass, AccountId, BlockHeight, Hash, InstitutionId, SigningKey, Slot,
    };
    use tributary_wire::Canonical;
    use tributary_wire::query::Query;

    const CHAIN: ChainId = ChainId::new(1);

    fn peer(role: Role) -> Identity {
        Identity { role, name: "a".to_owned() }
    }

    fn router(institution: u32) -> Role {
        Role::Router(InstitutionId::new(institution))
    }

    /// What each role may do: submit, deliver, poll, query, blocks.
    #[test]
    fn every_role_may_do_what_the_table_says() {
        let key = SigningKey::from_seed([1; 32]);
        let institution = InstitutionId::new(7);
        let batch = Batch::sign(&Hash::ZERO, CHAIN, institution, &key, vec![], vec![], vec![]);
        let requests = [
            NodeRequest::Submit(Canonical(batch)),
            NodeRequest::Deliver { chain: CHAIN, deliveries: vec![] },
            NodeRequest::Outgoing {
                chain: CHAIN,
                peer: ChainId::new(2),
                after: 0,
                acknowledged: 0,
                wait_ms: 0,
            },
            NodeRequest::Query { chain: CHAIN, query: Query::Status },
            NodeRequest::Blocks {
                chain: CHAIN,
                from: BlockHeight::new(2),
                to: BlockHeight::new(1),
            },
        ];
        for (role, expected) in [
            (router(7), [true, false, false, true, false]),
            (router(8), [false, false, false, true, false]),
            (Role::Auditor, [false, false, false, true, true]),
            (Role::Relay, [false, true, true, true, false]),
            (Role::Node, [false, false, false, true, true]),
            (Role::Institution(institution), [false, false, false, false, false]),
        ] {
            let found = requests.each_ref().map(|r| check_request(&peer(role), r).is_ok());
            assert_eq!(found, expected, "{role:?}");
        }
        let (name, slot) = ("shop".parse().unwrap(), Slot::new(0).unwrap());
        let merchant = AccountId::named(AccountClass::Hf, institution, &name, slot);
        let request = NodeRequest::MerchantQuery { chain: CHAIN, merchant, query: Query::Books };
        for role in [router(7), router(8), Role::Relay, Role::Node, Role::Merchant(merchant)] {
            assert_eq!(check_request(&peer(role), &request).is_ok(), role == router(7));
        }
        let refused = check_request(&peer(router(8)), &requests[0]);
        assert!(matches!(refused, Err(NodeError::Refused(_))));
    }

    #[test]
    fn a_frame_comes_from_the_node_that_the_topology_names() {
        let node = "name = \"a\"\nrole = \"shard-node\"\naddress = \"127.0.0.1:1\"\n\
            http = \"127.0.0.1:2\"\nreplicas = [{ chain = 1, validator = 2 }]";
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("topology.toml");
        std::fs::write(&path, format!("[[node]]\n{node}\n")).unwrap();
        let topology = Topology::load(&path).unwrap();
        let check = |role, name: &str, chain, from| {
            let peer = Identity { role, name: name.to_owned() };
            let frame = PeerFrame { chain: ChainId::new(chain), from, message: Bytes::new() };
            check_frame(&topology, &peer, &frame).is_ok()
        };
        let hosted = [1, 2].map(|chain| hosts(&topology, &peer(Role::Node), ChainId::new(chain)));
        assert_eq!(hosted, [true, false]);
        assert!(check(Role::Node, "a", 1, 2));
        assert!(!check(Role::Node, "b", 1, 2));
        assert!(!check(Role::Relay, "a", 1, 2));
        assert!(!check(Role::Node, "a", 2, 2));
        assert!(!check(Role::Node, "a", 1, 1));
    }
}
