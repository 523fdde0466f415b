//! Whether a restored chain can start. It has the validators that it had in the backup, while
//! `topology.toml` may list later ones.

use std::collections::BTreeSet;

use tributary_ledger::Ledger;
use tributary_service::{Address, Topology};
use tributary_types::ChainId;

use super::{BackupError, OldData, Report};
use crate::node::cluster::chains_of;
use crate::node::config::NodeConfig;

const PUT_BACK: &str = "Put back topology.toml and the nodes' settings and keys from the time of the \
    backup: see docs/operate/disaster-recovery.md#if-validators-have-changed";

/// The validators of a chain at the backup's tip.
pub(super) struct Quorum {
    pub chain: ChainId,
    validators: Vec<u16>,
    needed: usize,
}

impl Quorum {
    pub fn of(ledger: &Ledger) -> Self {
        let validators = ledger.validators().numbers.clone();
        let needed = ledger.engine().kind().ordering_quorum(validators.len());
        Self { chain: ledger.chain(), validators, needed }
    }

    /// Says why the chain cannot start under `topology`.
    fn shortfall(&self, topology: &Topology<Address>) -> Option<String> {
        let Self { chain, validators, needed } = self;
        let lacking = validators.iter().filter(|it| topology.node_of(*chain, **it).is_none());
        let lacking: Vec<String> = lacking.map(u16::to_string).collect();
        let all = validators.len();
        (all - lacking.len() < *needed).then(|| {
            format!(
                "chain {chain} cannot start: it needs {needed} of the {all} validators that it had in \
                 the backup, and the topology has no node for validator {}",
                lacking.join(", ")
            )
        })
    }
}

/// Refuses to set data aside for a chain that cannot start. A restore without old data only warns, so
/// that other chains can come back although the keys of one are gone.
pub(super) fn check_quorums(
    quorums: &[Quorum],
    nodes: &[NodeConfig],
    old: OldData,
    report: &mut Report,
) -> Result<(), BackupError> {
    let ledger = report.manifest.topology.as_ref().map(|proof| &proof.topology);
    let mut shortfalls = BTreeSet::new();
    for node in nodes {
        let name = &node.name;
        let topology = match (Topology::read_file(&node.topology), ledger) {
            (Ok(written), Some(ledger)) => written.with_ledger(ledger),
            (Ok(written), None) => written,
            (Err(error), _) => {
                report.warnings.push(format!("{name} cannot start yet: {error}"));
                continue;
            }
        };
        let (chains, entry) = (chains_of(node, ledger), topology.node(name));
        // A node's topology need not list the chains of other nodes.
        for quorum @ Quorum { chain, .. } in quorums {
            if chains.contains(chain) {
                shortfalls.extend(quorum.shortfall(&topology));
            } else if entry.is_some_and(|it| it.replicas.iter().any(|it| it.chain == *chain)) {
                shortfalls
                    .insert(format!("the settings of {name} lack its replica of chain {chain}"));
            }
        }
    }
    if shortfalls.is_empty() {
        return Ok(());
    }
    let said = format!("{}. {PUT_BACK}", Vec::from_iter(shortfalls).join("; "));
    if old == OldData::SetAside {
        return Err(BackupError::CannotStart(said));
    }
    report
        .warnings
        .push(format!("{said}. Then restore every machine with `recovery start --again`"));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topology(places: &[(u16, u16)]) -> Topology<Address> {
        let node = |(chain, validator): &(u16, u16)| {
            format!(
                "[[node]]\nname = 'n{chain}-{validator}'\nrole = 'shard-node'\naddress = 'h:1'\n\
                 http = 'h:2'\nreplicas = [{{ chain = {chain}, validator = {validator} }}]\n"
            )
        };
        toml::from_str(&places.iter().map(node).collect::<String>()).unwrap()
    }

    #[test]
    fn only_the_validators_of_the_backup_count_towards_a_quorum() {
        let quorum = Quorum { chain: ChainId::new(2), validators: vec![0, 2, 3], needed: 2 };
        assert_eq!(quorum.shortfall(&topology(&[(2, 2), (2, 3), (2, 4)])), None);
        let said = quorum.shortfall(&topology(&[(1, 0), (2, 1), (2, 3), (2, 4)])).unwrap();
        assert!(
            said.contains("2 of the 3 validators") && said.ends_with("validator 0, 2"),
            "{said}"
        );
    }
}
