//! Joins a topology file with the ledger's topology.
//!
//! The ledger says which processes and replicas there are. The file has the last word on addresses,
//! and adds what the ledger has never listed. What the ledger has removed does not count in the file.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::topology::{LedgerTopology, ListedAddress, ListedProcess, ProcessKind};

use super::{NodeEntry, NodeRole, ObserverEntry, RelayEntry, ReplicaPlace, RouterEntry, Topology};
use crate::address::Address;

impl Topology<Address> {
    /// In the result a node may have no replicas.
    #[must_use]
    pub fn with_ledger(mut self, ledger: &LedgerTopology) -> Self {
        let counts = |name: &str, kind| match ledger.process(name) {
            Some(listed) => listed.kind == kind,
            None => !ledger.has_removed(name),
        };
        self.uses_bft |= ledger.uses_bft;
        self.nodes.retain(|node| counts(&node.name, node.role.into()));
        self.routers.retain(|router| counts(&router.name, ProcessKind::Router));
        self.relays.retain(|relay| counts(&relay.name, ProcessKind::Relay));
        self.observers.retain(|observer| counts(&observer.name, ProcessKind::Observer));
        let listed: BTreeMap<_, _> = ledger
            .replicas()
            .map(|(node, it)| ((it.chain, it.validator), node.name.as_str()))
            .collect();
        for NodeEntry { name, replicas, .. } in &mut self.nodes {
            replicas.retain(|it| {
                let place = (it.chain, it.validator);
                let is_elsewhere = listed.get(&place).is_some_and(|node| node != name);
                !is_elsewhere && !ledger.removed_replicas.contains(&place)
            });
        }
        let mut names: BTreeSet<_> = self.names().map(|(_, name)| name.to_owned()).collect();
        for process in ledger.processes.iter().filter(|it| names.insert(it.name.to_string())) {
            // `unusable_addresses` names what is left out.
            self.add(process);
        }
        self.place_replicas(ledger);
        self
    }

    /// Adds it without replicas. A process whose address is none is left out, because nothing reaches it.
    fn add(&mut self, process: &ListedProcess) -> Option<()> {
        let parse = |address: &ListedAddress| address.as_str().parse::<Address>().ok();
        let (name, http) = (process.name.to_string(), parse(&process.http)?);
        let address = process.address.as_ref().and_then(parse);
        let node = |role| {
            let (name, address, http) = (name.clone(), address.clone()?, http.clone());
            Some(NodeEntry { name, role, address, http, replicas: Vec::new() })
        };
        match process.kind {
            ProcessKind::ShardNode => self.nodes.push(node(NodeRole::ShardNode)?),
            ProcessKind::HfAggregator => self.nodes.push(node(NodeRole::HfAggregator)?),
            ProcessKind::Router => {
                let (institution, address) = (process.institution?, address?);
                self.routers.push(RouterEntry { name, institution, address, http });
            }
            ProcessKind::Relay => self.relays.push(RelayEntry { name, http }),
            // No process needs to reach a gateway.
            ProcessKind::Gateway => {}
            ProcessKind::Observer => {
                self.observers.push(ObserverEntry { name, address: address?, http });
            }
        }
        Some(())
    }

    /// A node has one validator of a chain. Of two, the one with the higher number has come later.
    fn place_replicas(&mut self, ledger: &LedgerTopology) {
        let mut placed: BTreeSet<_> =
            self.nodes.iter().flat_map(|it| it.replicas.clone()).collect();
        let mut nodes: BTreeMap<_, _> =
            self.nodes.iter_mut().map(|it| (it.name.as_str(), &mut it.replicas)).collect();
        for (node, replica) in ledger.replicas() {
            let place = ReplicaPlace { chain: replica.chain, validator: replica.validator };
            let replicas = nodes.get_mut(node.name.as_str()).filter(|_| placed.insert(place));
            let Some(replicas) = replicas else { continue };
            match replicas.iter_mut().find(|it| it.chain == place.chain) {
                Some(other) => *other = place.max(*other),
                None => replicas.push(place),
            }
        }
    }

    /// What a file must say beside the ledger's topology: the processes that the ledger lacks.
    #[must_use]
    pub fn without_ledger(&self, ledger: &LedgerTopology) -> Self {
        let is_unlisted = |name: &str| ledger.process(name).is_none();
        let mut rest = self.clone().with_ledger(ledger);
        rest.nodes.retain(|node| is_unlisted(&node.name) && !node.replicas.is_empty());
        rest.routers.retain(|router| is_unlisted(&router.name));
        rest.relays.retain(|relay| is_unlisted(&relay.name));
        rest.observers.retain(|observer| is_unlisted(&observer.name));
        rest
    }
}

/// One sentence for each address in the ledger's topology that is no host with a port. The chain checks only the characters.
pub fn unusable_addresses(ledger: &LedgerTopology) -> impl Iterator<Item = String> + '_ {
    ledger.processes.iter().flat_map(|process| {
        let addresses = process.address.iter().chain([&process.http]);
        addresses.filter_map(|address| {
            let (name, error) = (&process.name, address.as_str().parse::<Address>().err()?);
            Some(format!(
                "{name} is left out of the topology, unless topology.toml lists it: {error}. \
                 Correct that with `tributary machines set-address`"
            ))
        })
    })
}

impl From<NodeRole> for ProcessKind {
    fn from(role: NodeRole) -> Self {
        match role {
            NodeRole::ShardNode => Self::ShardNode,
            NodeRole::HfAggregator => Self::HfAggregator,
        }
    }
}

#[cfg(test)]
mod tests {
    use tributary_chain::topology::ListedReplica;
    use tributary_types::{ChainId, SigningKey};

    use super::*;

    const FILE: &str = r#"
        [[node]]
        name = "a"
        role = "shard-node"
        address = "192.168.0.1:1"
        http = "192.168.0.1:2"
        replicas = [{ chain = 1, validator = 0 }, { chain = 2, validator = 0 }]
        [[node]]
        name = "dead"
        role = "shard-node"
        address = "10.0.0.2:1"
        http = "10.0.0.2:2"
        replicas = [{ chain = 1, validator = 1 }]
        [[node]]
        name = "by-hand"
        role = "shard-node"
        address = "10.0.0.3:1"
        http = "10.0.0.3:2"
        # The ledger has given validator 1 of chain 2 to another node.
        replicas = [{ chain = 1, validator = 4 }, { chain = 2, validator = 1 }]
    "#;

    fn node(name: &str, host: &str, replicas: &[(u16, u16)]) -> ListedProcess {
        let key = SigningKey::from_seed([1; 32]).public();
        let replica = |&(chain, validator): &(u16, u16)| ListedReplica {
            chain: ChainId::new(chain),
            validator,
            key,
            is_new: false,
        };
        ListedProcess {
            name: name.parse().unwrap(),
            kind: ProcessKind::ShardNode,
            address: Some(format!("{host}:1").try_into().unwrap()),
            http: format!("{host}:2").try_into().unwrap(),
            institution: None,
            batch_key: None,
            replicas: replicas.iter().map(replica).collect(),
        }
    }

    #[test]
    fn the_ledger_adds_and_removes_and_the_file_keeps_its_addresses_and_additions() {
        let ledger = LedgerTopology {
            serial: 3,
            uses_bft: true,
            processes: vec![
                node("a", "10.0.0.1", &[(1, 0), (3, 2)]),
                node("new", "new.example", &[(1, 3), (2, 1)]),
                node("idle", "10.0.0.5", &[]),
                node("garbled", "10.0.0.256", &[(2, 2)]),
            ],
            removed_processes: vec!["dead".parse().unwrap()],
            removed_replicas: vec![(ChainId::new(1), 1), (ChainId::new(2), 0)],
        };
        let file: Topology<Address> = toml::from_str(FILE).unwrap();
        let show = |topology: &Topology<Address>| -> Vec<String> {
            let line = |node: &NodeEntry<Address>| {
                let places =
                    node.replicas.iter().map(|it| format!(" {}/{}", it.chain, it.validator));
                format!("{} {}{}", node.name, node.address, places.collect::<String>())
            };
            topology.nodes.iter().map(line).collect()
        };
        let merged = file.clone().with_ledger(&ledger);
        let by_hand = "by-hand 10.0.0.3:1 1/4";
        let expected =
            ["a 192.168.0.1:1 1/0 3/2", by_hand, "new new.example:1 1/3 2/1", "idle 10.0.0.5:1"];
        assert_eq!(show(&merged), expected);
        assert!(merged.uses_bft);
        let warnings: Vec<_> = unusable_addresses(&ledger).collect();
        assert_eq!(warnings.len(), 2, "{warnings:?}");
        assert!(warnings[0].starts_with("garbled is left out"), "{warnings:?}");
        assert!(warnings[0].contains("\"10.0.0.256:1\" is no address"), "{warnings:?}");
        assert_eq!(merged.clone().with_ledger(&ledger), merged);
        assert_eq!(show(&file.without_ledger(&ledger)), [by_hand]);
    }
}
