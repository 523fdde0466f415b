//! Leadership leaves a drained replica, and returns to the preferred one.

use std::collections::BTreeMap;

use tributary_replica::{LeadPolicy, PROBATION_MS, Reply, RequestId};

use crate::cluster::Cluster;
use crate::fixture::{START, issue_id};

fn set(cluster: &mut Cluster, validator: u16, is_drained: bool) {
    cluster.act(validator, |it| it.handle_lead_policy(LeadPolicy { is_drained, spreads: true }));
}

/// Returns the preferred validator too.
fn spreading(seed: u64) -> (Cluster, u16) {
    let mut cluster = Cluster::new(3, seed);
    cluster.validators().for_each(|validator| set(&mut cluster, validator, false));
    cluster.commit(1_000_000);
    let preferred = cluster.validators().filter(|it| cluster.replica(*it).health().should_lead);
    let [preferred] = preferred.collect::<Vec<_>>()[..] else { panic!("exactly one is preferred") };
    (cluster, preferred)
}

/// Submits to the leader every 3 ms. Returns the customer of each request.
fn pay_for(cluster: &mut Cluster, duration_ms: u64) -> BTreeMap<RequestId, u64> {
    let mut requests = BTreeMap::new();
    for _ in 0..duration_ms / 3 {
        let customer = cluster.now_ms;
        requests.extend(cluster.leader().map(|it| (cluster.submit(it, customer), customer)));
        cluster.run(3);
    }
    requests
}

#[test]
fn drains_in_turn_leave_no_outcome_unknown_and_end_at_the_preferred_leader() {
    for seed in 0..3 {
        let (mut cluster, preferred) = spreading(seed);
        for validator in cluster.validators() {
            set(&mut cluster, validator, true);
            pay_for(&mut cluster, 450);
            assert!(cluster.leader().is_some_and(|it| it != validator), "seed {seed}");
            set(&mut cluster, validator, false);
            pay_for(&mut cluster, 450);
        }
        assert_eq!(cluster.leader(), Some(preferred), "seed {seed}");
        assert!(cluster.replies.values().all(|reply| *reply != Reply::Unknown), "seed {seed}");
        let is_refused = |reply: &&Reply| !matches!(reply, Reply::Receipts { .. });
        let refused = cluster.replies.values().filter(is_refused).count();
        assert!(refused < 60, "{refused} of {} had to be sent again", cluster.replies.len());
    }
}

#[test]
fn after_a_crash_the_preferred_validator_leads_again_once_it_has_proved_itself() {
    let (mut cluster, preferred) = spreading(1);
    cluster.crash(preferred);
    cluster.commit(1);
    cluster.restart(preferred);
    set(&mut cluster, preferred, false);
    cluster.run(PROBATION_MS - 1_000);
    assert!(!cluster.is_leader(preferred));
    cluster.run(3_000);
    assert!(cluster.is_leader(preferred));
    let term = cluster.replica(preferred).status().term;
    cluster.run(2 * PROBATION_MS);
    assert_eq!(cluster.replica(preferred).status().term, term, "it stays");
}

#[test]
fn a_leader_that_does_not_spread_keeps_its_chain() {
    let (mut cluster, preferred) = spreading(1);
    set(&mut cluster, preferred, true);
    cluster.run(1_000);
    let leader = cluster.leader().unwrap();
    cluster.act(leader, |it| it.handle_lead_policy(LeadPolicy::default()));
    set(&mut cluster, preferred, false);
    cluster.run(2 * PROBATION_MS);
    assert!(leader != preferred && cluster.is_leader(leader));
}

#[test]
fn a_drained_replica_leads_if_no_other_one_will() {
    let (mut cluster, _) = spreading(1);
    cluster.validators().for_each(|validator| set(&mut cluster, validator, true));
    cluster.run(1_000);
    cluster.crash(cluster.leader().unwrap());
    cluster.commit(1);
    let leader = cluster.leader().unwrap();
    let term = cluster.replica(leader).status().term;
    cluster.run(10_000);
    cluster.commit(2);
    assert_eq!(cluster.replica(leader).status().term, term);
}

#[test]
fn a_successor_that_vanishes_holds_the_chain_up_only_briefly() {
    for delay_ms in (0..250).step_by(10) {
        let (mut cluster, preferred) = spreading(delay_ms);
        set(&mut cluster, preferred, true);
        cluster.run(1_000);
        set(&mut cluster, preferred, false);
        pay_for(&mut cluster, delay_ms);
        cluster.isolate(preferred);
        cluster.run(2_500);
        let leader = cluster.leader().unwrap();
        let request = cluster.submit(leader, 2_000_000);
        cluster.run(100);
        let reply = cluster.replies.get(&request);
        assert!(matches!(reply, Some(Reply::Receipts { .. })), "{delay_ms}: {reply:?}");
    }
}

#[test]
fn drains_among_crashes_and_lost_messages_lose_nothing() {
    for seed in 0..4 {
        let ((mut cluster, _), mut requests) = (spreading(seed), BTreeMap::new());
        cluster.network.loss_permille = 50;
        for _ in 0..20 {
            let validator = u16::try_from(cluster.draw(3)).unwrap();
            if cluster.draw(4) == 0 {
                cluster.crash_torn(validator);
                cluster.restart(validator);
            }
            let is_drained = cluster.draw(2) == 0;
            set(&mut cluster, validator, is_drained);
            let duration_ms = cluster.draw(400);
            requests.extend(pay_for(&mut cluster, duration_ms));
        }
        cluster.commit(2_000_000);
        cluster.settle();
        requests.retain(|it, _| matches!(cluster.replies.get(it), Some(Reply::Receipts { .. })));
        assert!(!requests.is_empty());
        for ledger in cluster.validators().map(|validator| cluster.replica(validator).ledger()) {
            assert!(requests.values().all(|it| ledger.payment(&issue_id(*it, START)).is_some()));
        }
    }
}
