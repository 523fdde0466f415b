//! Validators join and leave while the chain commits.

use tributary_chain::set_rules::SetRules;
use tributary_chain::succession::{
    ChangeValidators, NewValidator, ValidatorChange, ValidatorOrder,
};
use tributary_chain::{Action, Batch, Operation};
use tributary_ledger::Validators;
use tributary_replica::{Fatality, Limits, Replica, ReplicaConfig, Reply};
use tributary_types::OutcomeCode;

use crate::cluster::Cluster;
use crate::external_keys::external;
use crate::fixture::{BANK, CHAIN, START, bank_key, config, customer, id, validator_key};

/// Sets the seeds of the random test, such as `0..500`.
const SEEDS_VARIABLE: &str = "TRIBUTARY_MEMBERSHIP_SEEDS";

fn with_short_log(validator: u16) -> ReplicaConfig {
    let limits = Limits {
        checkpoint_after_blocks: 5,
        log_tail_bytes: 0,
        log_lag_bytes: 2_000,
        snapshot_install_ticks_max: 50,
        ..config(0).limits
    };
    ReplicaConfig { limits, ..config(validator) }
}

pub fn upgraded(validators: u16, seed: u64, config: fn(u16) -> ReplicaConfig) -> Cluster {
    let mut cluster = Cluster::with_configs((0..validators).map(config).collect(), seed);
    let upgrade = Action::SetRules(SetRules { chain: CHAIN, version: 7, limits: None });
    assert_eq!(cluster.operate(&upgrade), OutcomeCode::Committed);
    cluster.commit(0);
    cluster
}

pub fn change(add: Option<u16>, remove: Option<u16>) -> Action {
    let add = add.map(|number| NewValidator { number, key: validator_key(number).public() });
    order(ValidatorOrder::Change(ValidatorChange { add, remove }))
}

pub const fn order(order: ValidatorOrder) -> Action {
    Action::ChangeValidators(ChangeValidators { chain: CHAIN, order })
}

impl Cluster {
    pub fn batch_of(&self, action: &Action) -> Batch {
        let operation = Operation { id: id(self.next_request, START, 9), action: action.clone() };
        Batch::sign(&self.genesis.hash(), CHAIN, BANK, &bank_key(), vec![operation], vec![], vec![])
    }

    pub fn operate(&mut self, action: &Action) -> OutcomeCode {
        for _ in 0..50 {
            let Some(leader) = self.await_leader() else { continue };
            let request = self.submit_batch(leader, self.batch_of(action));
            self.run_while(2_000, |cluster| !cluster.replies.contains_key(&request));
            if let Some(Reply::Receipts { receipts, .. }) = self.replies.get(&request) {
                return receipts[0].code;
            }
            self.run(50);
        }
        panic!("{action:?} was not answered\n{}", self.describe());
    }

    /// As the live replica that is furthest has them.
    pub fn present(&self) -> Validators {
        let all = self.live().into_iter().map(|number| self.replica(number).ledger().validators());
        all.max_by_key(|validators| validators.revision).unwrap().clone()
    }

    #[track_caller]
    pub fn await_members(&mut self, numbers: &[u16]) {
        self.run_until(&format!("the members are {numbers:?}"), |cluster| {
            let now = cluster.present();
            now.numbers == numbers && now.change.is_none()
        });
    }

    pub fn replace(&mut self, old: u16, config: fn(u16) -> ReplicaConfig) {
        let Validators { mut numbers, next_number: new, .. } = self.present();
        assert_eq!(self.operate(&change(Some(new), Some(old))), OutcomeCode::Committed);
        self.add_node(config(new));
        numbers.retain(|number| *number != old);
        numbers.push(new);
        self.await_members(&numbers);
    }

    /// Every live member has these customers, and a certificate of the present set.
    #[track_caller]
    pub fn check_members_have(&mut self, customers: &[u64]) {
        let members = self.present().numbers;
        self.run_until("every member has all customers and a certificate", |cluster| {
            cluster.live().into_iter().filter(|it| members.contains(it)).all(|number| {
                let (ledger, status) =
                    (cluster.replica(number).ledger(), cluster.replica(number).status());
                customers.iter().all(|it| ledger.account(&customer(*it)).is_some())
                    && ledger.validators().numbers == members
                    && status.last_certified == status.height
                    && !status.recovering_lost_disk
            })
        });
        assert_eq!(self.validators().find_map(|number| self.fatality(number)), None);
    }
}

#[test]
fn all_validators_are_replaced_and_the_first_ones_switched_off() {
    for (count, seed) in [(1, 0), (3, 1), (3, 2), (5, 3)] {
        let mut cluster = upgraded(count, seed, config);
        for old in 0..count {
            cluster.replace(old, config);
            assert!(cluster.was_sent_snapshot(old + count), "a log has no certificates");
            cluster.crash(old);
            cluster.commit(u64::from(old) + 1);
        }
        for number in cluster.live() {
            cluster.crash_torn(number);
            cluster.restart(number);
        }
        cluster.check_members_have(&(0..=u64::from(count)).collect::<Vec<_>>());
    }
}

#[test]
fn a_leader_that_leaves_hands_over_and_does_no_harm_afterwards() {
    for seed in 0..5 {
        let mut cluster = upgraded(3, seed, config);
        let leader = cluster.leader().unwrap();
        cluster.replace(leader, config);
        let (successor, term) = (cluster.leader().unwrap(), cluster.replica(3).status().term);
        cluster.run(3_000);
        assert_eq!((cluster.leader(), cluster.replica(3).status().term), (Some(successor), term));
        assert!(
            successor != leader && cluster.replica(leader).ledger().validators().has_left(leader)
        );
    }
}

#[test]
fn a_dead_validator_is_replaced_and_the_chain_then_survives_another_death() {
    let mut cluster = upgraded(3, 0, config);
    cluster.crash(1);
    cluster.replace(1, config);
    cluster.crash(0);
    cluster.commit(1);
    cluster.check_members_have(&[0, 1]);
}

#[test]
fn a_power_cut_does_not_bring_back_the_quorum_from_before_a_switch() {
    let mut cluster = upgraded(4, 0, config);
    cluster.crash(3);
    assert_eq!(cluster.operate(&change(None, Some(3))), OutcomeCode::Committed);
    cluster.await_members(&[0, 1, 2]);
    cluster.run(300);
    for number in 0..3 {
        cluster.crash(number);
        // The archive is durable only with the next checkpoint.
        cluster.disk(number).certified = None;
    }
    (0..2).for_each(|number| cluster.restart(number));
    cluster.commit(1);
    cluster.check_members_have(&[0, 1]);
}

#[test]
fn a_validator_that_never_comes_or_has_another_key_gets_no_vote_and_blocks_nothing() {
    let mut cluster = upgraded(3, 0, config);
    cluster.operate(&change(Some(3), Some(0)));
    cluster.crash(1);
    cluster.commit(1);
    cluster.add_node(ReplicaConfig { key: validator_key(99), ..config(3) });
    cluster.run(5_000);
    assert!(matches!(cluster.fatality(3), Some(Fatality::WrongKey { validator: 3, .. })));
    assert_eq!(cluster.operate(&order(ValidatorOrder::Abort(3))), OutcomeCode::Committed);
    cluster.await_members(&[0, 1, 2]);
    cluster.commit(2);
}

#[test]
fn no_validator_leaves_if_the_rest_could_not_commit_or_lacks_old_blocks() {
    let mut cluster = upgraded(3, 0, config);
    cluster.crash(2);
    cluster.operate(&change(None, Some(1)));
    cluster.run(5_000);
    assert!(!cluster.present().is_decided && cluster.present().numbers == [0, 1, 2]);
    cluster.restart(2);
    cluster.act(2, |replica| replica.handle_archive_state(true));
    cluster.run(5_000);
    assert!(!cluster.present().is_decided && cluster.present().numbers == [0, 1, 2]);
    cluster.act(2, |replica| replica.handle_archive_state(false));
    cluster.await_members(&[0, 2]);
}

#[test]
fn a_validator_that_was_away_follows_leaders_that_it_never_knew() {
    for config in [config, with_short_log] {
        let mut cluster = upgraded(3, 0, config);
        cluster.crash(2);
        for old in [0, 1] {
            cluster.replace(old, config);
            cluster.crash(old);
        }
        (1..20).for_each(|number| cluster.commit(number));
        cluster.restart(2);
        cluster.check_members_have(&[0, 19]);
        cluster.crash(3);
        cluster.commit(20);
    }
}

#[test]
fn a_switch_is_certified_although_the_new_validator_is_cut_off_at_it_and_logs_are_short() {
    let mut cluster = upgraded(3, 0, with_short_log);
    let away = (cluster.leader().unwrap() + 1) % 3;
    cluster.crash(away);
    (1..20).for_each(|number| cluster.commit(number));
    cluster.operate(&change(Some(3), None));
    cluster.add_node(with_short_log(3));
    let leader = cluster.leader().unwrap();
    cluster.run_until("the switch is proposed", |cluster| {
        cluster.present().is_decided && cluster.replica(leader).status().in_flight_blocks > 0
    });
    cluster.isolate(3);
    cluster.await_members(&[0, 1, 2, 3]);
    cluster.run(1_000);
    for number in cluster.live() {
        cluster.act(number, Replica::handle_space_wanted);
    }
    cluster.run(1_000);
    cluster.heal();
    cluster.restart(away);
    cluster.run(1_000);
    cluster.commit(20);
}

#[test]
fn a_lost_disk_is_recovered_from_the_present_validators() {
    let mut cluster = upgraded(3, 0, config);
    for old in 0..3 {
        cluster.replace(old, config);
        cluster.crash(old);
    }
    let others = [3, 5];
    cluster.lose_disk(4);
    cluster.await_leader();
    let follower = others.into_iter().find(|it| !cluster.is_leader(*it)).unwrap();
    cluster.cut.insert((follower, 4));
    cluster.restart(4);
    cluster.run(5_000);
    assert!(cluster.replica(4).status().recovering_lost_disk, "one has not answered");
    cluster.heal();
    cluster.check_members_have(&[0]);
}

#[test]
fn two_lost_disks_are_recovered_although_their_empty_states_do_not_know_each_other() {
    let mut cluster = upgraded(5, 0, config);
    cluster.replace(2, config);
    cluster.crash(2);
    for number in [4, 5] {
        cluster.lose_disk(number);
        cluster.restart(number);
    }
    cluster.check_members_have(&[0]);
}

/// The cluster checks after every step that all replicas execute the same headers, and verifies
/// every certificate from the genesis.
#[test]
fn nothing_acknowledged_is_lost_while_validators_change_under_faults() {
    let seeds = std::env::var(SEEDS_VARIABLE).unwrap_or_else(|_| "0..10".to_owned());
    let (first, end) = seeds.split_once("..").unwrap();
    let seeds: std::ops::Range<u64> = first.parse().unwrap()..end.parse().unwrap();
    let switches: u64 = seeds.clone().map(run_with_faults).sum();
    println!("{switches} switches");
    assert!(switches > seeds.end - seeds.start, "only {switches} switches");
}

fn run_with_faults(seed: u64) -> u64 {
    println!("seed {seed}");
    let config = [config, with_short_log][usize::from(seed % 2 == 1)];
    let mut cluster = upgraded([3, 1, 3, 5, 2][usize::try_from(seed % 5).unwrap()], seed, config);
    cluster.network.loss_permille = cluster.draw(50);
    cluster.network.delay_ms_max = 1 + cluster.draw(30);
    let mut submitted = Vec::new();
    for number in 1..=150 {
        let leaders: Vec<_> = cluster.validators().filter(|it| cluster.is_leader(*it)).collect();
        submitted.extend(leaders.iter().map(|leader| (number, cluster.submit(*leader, number))));
        strike(&mut cluster, config);
        let wait_ms = [3, 30, 300][usize::try_from(cluster.draw(3)).unwrap()];
        let wait_ms = cluster.draw(wait_ms);
        cluster.run(wait_ms);
    }
    cluster.heal();
    cluster.network.loss_permille = 0;
    let dead: Vec<_> = cluster.validators().filter(|it| !cluster.live().contains(it)).collect();
    dead.into_iter().for_each(|number| cluster.restart(number));
    cluster.add_node(config(u16::try_from(cluster.nodes.len()).unwrap()));
    // Whatever is still in a log commits before this does.
    assert_eq!(cluster.operate(&order(ValidatorOrder::Abort(u16::MAX))), OutcomeCode::Committed);
    cluster.run_until("the change ends", |cluster| cluster.present().change.is_none());
    let is_paid = |request| matches!(cluster.replies.get(request), Some(Reply::Receipts { .. }));
    let paid: Vec<_> = submitted.iter().filter(|it| is_paid(&it.1)).map(|it| it.0).collect();
    cluster.check_members_have(&paid);
    cluster.present().set.version()
}

/// One fault, repair or order.
fn strike(cluster: &mut Cluster, config: fn(u16) -> ReplicaConfig) {
    let now = cluster.present();
    while cluster.nodes.len() < usize::from(now.next_number) {
        cluster.add_node(config(u16::try_from(cluster.nodes.len()).unwrap()));
    }
    let all: Vec<_> = now.all().collect();
    let any = all[usize::try_from(cluster.draw(all.len() as u64)).unwrap()];
    let victim = cluster.leader().filter(|_| cluster.draw(2) == 0).unwrap_or(any);
    let action = match cluster.draw(40) {
        0..2 if cluster.live().len() > 1 => return cluster.crash_torn(victim),
        2..4 if cluster.live().contains(&victim) => {
            cluster.crash_torn(victim);
            return cluster.restart(victim);
        }
        4 => return cluster.isolate(victim),
        5 => return cluster.cut.extend([(victim, any)]),
        6..10 => return cluster.heal(),
        10..22 if !cluster.live().contains(&any) => return cluster.restart(any),
        22..25 if all.len() < 6 => change(Some(now.next_number), None),
        25..29 => change(Some(now.next_number), Some(victim)),
        29..32 => change(None, Some(victim)),
        32 => order(ValidatorOrder::Abort(any)),
        _ => return,
    };
    if let Some(leader) = cluster.leader() {
        cluster.submit_batch(leader, cluster.batch_of(&action));
    }
}

#[test]
fn external_keys_sign_a_succession_and_a_validator_joins_only_once_its_key_signs() {
    let mut cluster = upgraded(3, 1, external);
    assert_eq!(cluster.operate(&change(Some(3), Some(0))), OutcomeCode::Committed);
    cluster.add_node(external(3));
    cluster.node(3).is_key_usable = false;
    cluster.run(5_000);
    assert_eq!((cluster.present().numbers, cluster.present().is_decided), (vec![0, 1, 2], false));
    cluster.node(3).is_key_usable = true;
    cluster.await_members(&[1, 2, 3]);
    cluster.node(1).is_key_usable = false;
    cluster.replace(1, external);
    cluster.commit(1);
    cluster.check_members_have(&[0, 1]);
}
