//! The topology in the ledger, and its proof.

use tributary_chain::topology::{
    LedgerTopology, ListedProcess, ListedReplica, PROCESSES_MAX, ProcessKind, REMOVED_MAX,
    TopologyChange,
};
use tributary_ledger::proof::TopologyProof;

use super::*;

pub fn process(name: &str, kind: ProcessKind, replicas: &[(ChainId, u16)]) -> ListedProcess {
    let address = |port: u16| format!("{name}.example:{port}").try_into().unwrap();
    let replica = |&(chain, validator): &(ChainId, u16)| ListedReplica {
        chain,
        validator,
        key: validator_key(chain, validator).public(),
        is_new: false,
    };
    ListedProcess {
        name: name.parse().unwrap(),
        kind,
        address: kind.has_address().then(|| address(1)),
        http: address(2),
        institution: kind.has_institution().then_some(OTHER),
        batch_key: None,
        replicas: replicas.iter().map(replica).collect(),
    }
}

pub fn shard(name: &str, replicas: &[(ChainId, u16)]) -> ListedProcess {
    process(name, ProcessKind::ShardNode, replicas)
}

impl World {
    pub fn topology(&self) -> LedgerTopology {
        self.ledger(HF).topology().cloned().unwrap_or_default()
    }

    pub fn putting(&self, put: &[ListedProcess], remove: &[&str]) -> TopologyChange {
        let remove_processes = remove.iter().map(|name| name.parse().unwrap()).collect();
        TopologyChange { put: put.to_vec(), remove_processes, ..TopologyChange::default() }
    }

    /// One node for all user chains, and one for the HF chain.
    pub fn first_topology(&self) -> TopologyChange {
        let user: Vec<_> =
            self.chains().into_iter().filter(|it| *it != HF).map(|it| (it, 0)).collect();
        self.putting(
            &[shard("other-shard", &user), process("hf", ProcessKind::HfAggregator, &[(HF, 0)])],
            &[],
        )
    }

    fn change(&mut self, change: TopologyChange) -> OutcomeCode {
        self.act(HF, Action::ChangeTopology(Box::new(change)))
    }

    fn put(&mut self, put: &[ListedProcess], remove: &[&str]) -> OutcomeCode {
        self.change(self.putting(put, remove))
    }

    fn with_topology() -> Self {
        let mut world = Self::upgraded(2, Parameters::default());
        world.chains().into_iter().for_each(|chain| world.upgrade(chain, 8));
        assert_eq!(world.ledger(HF).prove_topology(), None);
        assert_eq!(world.change(world.first_topology()), Committed);
        world
    }
}

#[test]
fn only_the_operator_changes_the_topology_and_no_channel_carries_it() {
    let mut world = World::with_topology();
    world.relay();
    let change = world.putting(&[process("router", ProcessKind::Router, &[])], &[]);
    let action = Action::ChangeTopology(Box::new(change.clone()));
    assert_eq!(world.act_as(HF, OTHER, action.clone()), Unauthorized);
    assert_eq!(world.act(ONE, action), WrongChain);
    assert_eq!(world.change(TopologyChange { member: Some(BANK), ..change.clone() }), Unauthorized);
    assert_eq!(world.change(TopologyChange { uses_bft: true, ..change.clone() }), Committed);
    assert_eq!(world.change(change), Committed, "it is done already");
    assert_eq!(world.put(&[], &["router"]), Committed);
    assert_eq!(world.busy_channels(), []);
    let before = world.topology();
    world.restart(HF);
    assert_eq!((world.topology(), before.serial, before.uses_bft), (before.clone(), 4, true));
}

#[test]
fn a_validator_has_one_node_for_life_and_a_name_is_used_once() {
    let mut world = World::with_topology();
    let both = [(ONE, 0), (TWO, 0)];
    let changed = |change: fn(&mut ListedProcess)| {
        let mut node = shard("other-shard", &both);
        change(&mut node);
        node
    };
    for (put, remove, code) in [
        (vec![shard("b", &[(ONE, 0)])], &[][..], RegistryConflict),
        (vec![shard("b", &both)], &["other-shard"], RegistryConflict),
        (vec![shard("b", &[(HF, 1)])], &[], RegistryConflict),
        (vec![shard("b", &[(NEW, 0)])], &[], RegistryConflict),
        (vec![shard("b", &[(ONE, 1), (ONE, 2)])], &[], RegistryConflict),
        (vec![process("b", ProcessKind::Relay, &[(ONE, 1)])], &[], Malformed),
        (vec![process("hf", ProcessKind::Relay, &[])], &[], Malformed),
        (vec![changed(|it| it.replicas[0].key = it.replicas[1].key)], &[], RegistryConflict),
        (vec![], &["hf"], RegistryConflict),
    ] {
        assert_eq!(world.put(&put, remove), code, "{put:?} {remove:?}");
    }
    let before = world.topology().processes;
    assert_eq!(world.put(&[changed(|it| it.replicas[0].is_new = true)], &["nobody"]), Committed);
    assert_eq!(world.put(&[changed(|it| it.replicas.clear())], &[]), Committed);
    assert_eq!((world.topology().processes, world.topology().removed_processes), (before, vec![]));
    assert_eq!(world.put(&[shard("b", &[(ONE, 3), (TWO, 3)])], &["other-shard"]), Committed);
    assert_eq!(world.topology().removed_replicas, both);
    assert_eq!(world.put(&[shard("other-shard", &[])], &[]), RegistryConflict);
    assert_eq!(world.put(&[shard("c", &[(ONE, 0)])], &[]), Committed);
    assert_eq!(world.topology().process("c").unwrap().replicas, []);
}

#[test]
fn a_full_topology_takes_no_process_and_forgets_the_oldest_that_were_removed() {
    let relays = |names: std::ops::Range<usize>| -> Vec<_> {
        names.map(|number| process(&format!("r{number}"), ProcessKind::Relay, &[])).collect()
    };
    let mut world = World::with_topology();
    assert_eq!(world.put(&relays(2..PROCESSES_MAX), &[]), Committed);
    assert_eq!(world.put(&relays(0..1), &[]), LimitReached);
    let removed_processes =
        relays(PROCESSES_MAX..PROCESSES_MAX + REMOVED_MAX).into_iter().map(|it| it.name);
    let full =
        LedgerTopology { removed_processes: removed_processes.collect(), ..world.topology() };
    let after = full.after(&world.putting(&[], &["r2"])).unwrap();
    assert!(after.has_removed("r2") && !after.has_removed(&format!("r{PROCESSES_MAX}")));
    assert_eq!(after.removed_processes.len(), REMOVED_MAX);
}

#[test]
fn the_proof_has_the_added_chains_and_no_part_of_it_can_be_changed() {
    let mut world = World::with_topology();
    assert_eq!(world.order(adding(NEW)), Committed);
    assert_eq!(world.put(&[shard("b", &[(NEW, 0)])], &[]), Committed);
    assert_eq!(world.ledger(ONE).prove_topology(), None);
    let (parts, header) = (world.ledger(HF).prove_topology().unwrap(), world.ledger(HF).header());
    let proof = parts.certified(header.clone(), Vec::new(), world.certificate(HF));
    assert!(proof.verify(&world.genesis).unwrap().validator_set(NEW).is_some());
    assert_eq!(Some(proof.version()), world.ledger(HF).topology_version());
    world.shape_proof().verify(&world.genesis).expect("the proof that released programs know");
    let changes: [fn(&mut TopologyProof); 7] = [
        |it| it.topology.serial += 1,
        |it| it.topology.processes[2].replicas[0].is_new = true,
        |it| it.topology.removed_replicas.push((ONE, 0)),
        |it| it.epoch_ms += 1,
        |it| it.shape.added.clear(),
        |it| it.shape.routes.certificate.votes.clear(),
        |it| {
            let (next, votes) = (it.shape.added[0].validators.clone(), Vec::new());
            it.shape
                .routes
                .certificate
                .successions
                .push(tributary_chain::succession::Succession { next, votes });
        },
    ];
    for change in changes {
        let mut changed = proof.clone();
        change(&mut changed);
        assert!(changed.verify(&world.genesis).is_err());
    }
}
