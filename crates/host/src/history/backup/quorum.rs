//! Whether a restored chain can start. It has the validators that it had in the backup, while
//! `topology.toml` may list later ones.

use tributary_ledger::Ledger;
use tributary_service::{Address, Topology};
use tributary_types::ChainId;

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
    pub fn shortfall(&self, topology: &Topology<Address>) -> Option<String> {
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
