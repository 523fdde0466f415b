//! Liars try to continue a replica's state, although the chain has switched or grown since. With a
//! topology that is as old as the state, they succeed.

use tributary_chain::Body;
use tributary_chain::consensus::{RoundVote, Signed, VoteKind};
use tributary_replica::bft::{BftMessage, Votes};
use tributary_replica::{
    ClockNotice, DiskRecoveryReply, KnownMembers, PeerError, PeerMessage, RaftMessage, RaftStatus,
};
use tributary_types::codec::decode_exact;
use tributary_types::{BlockHeight, Encode as _, OutcomeCode};

use crate::cluster::Cluster;
use crate::fixture::{START, bft_config, config, customer, open_and_issue, validator_key};
use crate::membership::{change, upgraded};

const FALSE_TERM: u64 = 1_000;
const FORGED_CUSTOMER: u64 = 666;

impl Cluster {
    pub fn grow_to(&mut self, count: u16) {
        for new in u16::try_from(self.nodes.len()).unwrap()..count {
            self.let_join(new);
            self.await_members(&Vec::from_iter(0..=new));
        }
    }

    fn let_join(&mut self, new: u16) {
        assert_eq!(self.operate(&change(Some(new), None)), OutcomeCode::Committed);
        self.add_node(bft_config(new));
    }

    fn tell(&mut self, from: u16, to: u16, message: PeerMessage) {
        self.act(to, |replica| replica.handle_peer(from, message).unwrap());
    }

    fn notice(&self, certified: u64) -> ClockNotice {
        ClockNotice { wall: self.wall(), certified_through: BlockHeight::new(certified) }
    }
}

fn under_raft(validators: u16) -> Cluster {
    let mut cluster = Cluster::with_configs((0..validators).map(bft_config).collect(), 1);
    cluster.commit(0);
    cluster
}

fn switched() -> Cluster {
    let mut cluster = under_raft(3);
    cluster.upgrade_for_bft();
    cluster.grow_to(4);
    cluster.switch_to_bft();
    cluster.commit(1);
    cluster
}

/// Appends a block that no other validator has to the victim's log, and commits it.
fn false_append(cluster: &mut Cluster, liar: u16, victim: u16) -> PeerMessage {
    let last = cluster.disk(victim).restored().log.entries.pop();
    let batches = vec![open_and_issue(&cluster.genesis, FORGED_CUSTOMER, START)];
    let body = Body { batches, ..Body::default() }.to_bytes();
    PeerMessage::Raft(RaftMessage::false_append(liar, victim, FALSE_TERM, last.as_ref(), body))
}

/// The victim has just started, and hears only the liars. Returns whether it takes their block.
fn follows(cluster: &mut Cluster, liars: &[u16], victim: u16) -> bool {
    let (since, before) = (cluster.wall(), cluster.replica(victim).status().log_last);
    cluster.isolate(victim);
    cluster.run(1);
    let status = Some(RaftStatus { term: FALSE_TERM, leads: true, last_index: 1 });
    let members = KnownMembers { revision: 99, members: vec![liars[0]], joining: None };
    for liar in liars {
        cluster.tell(*liar, victim, PeerMessage::Clock(cluster.notice(1)));
    }
    let reply = PeerMessage::DiskRecoveryMembers((DiskRecoveryReply { since, status }, members));
    for message in [reply, false_append(cluster, liars[0], victim)] {
        cluster.tell(liars[0], victim, message);
    }
    cluster.replica(victim).status().log_last > before
}

fn check_catches_up(cluster: &mut Cluster, victim: u16) {
    cluster.heal();
    cluster.await_bft();
    cluster.commit(2);
    cluster
        .run_until("it executes", |it| it.replica(victim).ledger().account(&customer(2)).is_some());
    assert_eq!(cluster.replica(victim).ledger().account(&customer(FORGED_CUSTOMER)), None);
    assert_eq!(cluster.fatality(victim), None);
}

#[test]
fn it_takes_one_liar_more_than_a_switched_chain_bears_to_lead_an_empty_replica() {
    let cases: [(u16, &[u16], bool); 4] =
        [(4, &[1], false), (4, &[1, 2], true), (7, &[1, 5], false), (7, &[1, 2, 5], true)];
    for (count, liars, is_led) in cases {
        for victim in [0, count] {
            let mut cluster = switched();
            cluster.grow_to(count);
            if victim == count {
                cluster.let_join(victim);
            } else {
                cluster.lose_disk(victim);
                cluster.restart(victim);
            }
            assert_eq!(follows(&mut cluster, liars, victim), is_led, "{liars:?} at {victim}");
            if !is_led {
                check_catches_up(&mut cluster, victim);
            }
        }
    }
}

#[test]
fn no_liar_leads_a_member_that_has_missed_the_switch_although_a_joining_peer_runs_raft() {
    for is_topology_old in [false, true] {
        let mut cluster = under_raft(4);
        let leader = cluster.leader().unwrap();
        let victim = cluster.all_but(leader)[0];
        cluster.order_bft();
        let ordered_at = cluster.replica(leader).status().applied;
        cluster.run_until("it is proposed", |it| it.replica(leader).status().log_last > ordered_at);
        cluster.crash(victim);
        cluster.await_bft();
        cluster.commit(1);
        cluster.topology = is_topology_old.then(|| vec![leader, victim]);
        cluster.restart(victim);
        cluster.run(0);
        cluster.tell(4, victim, PeerMessage::Clock(cluster.notice(0)));
        assert_eq!(follows(&mut cluster, &[leader], victim), is_topology_old);
        if !is_topology_old {
            check_catches_up(&mut cluster, victim);
        }
    }
}

#[test]
fn two_liars_of_seven_get_no_vote_from_a_member_that_knows_only_four() {
    for is_topology_old in [false, true] {
        let mut cluster = Cluster::bft(4, 2);
        cluster.commit(0);
        cluster.settle();
        cluster.crash(0);
        cluster.grow_to(7);
        cluster.topology = is_topology_old.then(|| vec![0, 1, 2, 3]);
        cluster.isolate(0);
        cluster.restart(0);
        cluster.run(50);
        let ledger = cluster.replica(0).ledger();
        let (height, scope) = (ledger.header().height.next(), ledger.vote_scope());
        cluster.tap = Some(Vec::new());
        // An honest peer that has missed the last change is no witness.
        cluster.tell(3, 0, PeerMessage::BftClock((cluster.notice(1), 6)));
        for liar in [1, 2] {
            let vote = RoundVote { height, round: 0, kind: VoteKind::Prevote, body: None };
            let votes = Votes(vec![Signed::sign(vote, &scope, liar, &validator_key(liar))]);
            cluster.tell(liar, 0, PeerMessage::BftClock((cluster.notice(1), 4)));
            cluster.tell(liar, 0, PeerMessage::Bft(BftMessage::Votes(votes)));
        }
        cluster.run(1_000);
        let has_precommitted = cluster.tap.take().unwrap().iter().any(|(from, _, bytes)| {
            let Ok(PeerMessage::Bft(BftMessage::Votes(votes))) = decode_exact(bytes) else {
                return false;
            };
            *from == 0 && votes.0.iter().any(|it| it.content.kind == VoteKind::Precommit)
        });
        assert_eq!(has_precommitted, is_topology_old);
        check_catches_up(&mut cluster, 0);
    }
}

#[test]
fn a_chain_grows_into_a_topology_that_names_its_validators_in_advance() {
    let mut cluster = under_raft(1);
    cluster.topology = Some((0..7).collect());
    cluster.upgrade_for_bft();
    cluster.grow_to(4);
    cluster.switch_to_bft();
    cluster.grow_to(7);
    cluster.check_members_have(&[0]);
}

#[test]
fn two_of_three_go_on_under_raft_whatever_the_topology_says() {
    let mut cluster = under_raft(3);
    cluster.upgrade_for_bft();
    cluster.topology = Some((0..7).collect());
    (0..3).for_each(|validator| cluster.crash(validator));
    (0..2).for_each(|validator| cluster.restart(validator));
    cluster.commit(1);
    cluster.check_members_have(&[0, 1]);
}

#[test]
fn three_of_four_elect_a_leader_although_one_has_never_heard_of_another() {
    let mut cluster = under_raft(3);
    cluster.upgrade_for_bft();
    cluster.crash(0);
    cluster.grow_to(4);
    cluster.commit(1);
    cluster.check_members_have(&[0, 1]);
    cluster.uses_bft = true;
    (1..4).for_each(|validator| cluster.crash(validator));
    [0, 1, 3].into_iter().for_each(|validator| cluster.restart(validator));
    assert!(cluster.await_leader().is_some());
    cluster.restart(2);
    cluster.commit(2);
    cluster.check_members_have(&[0, 1, 2]);
}

#[test]
fn former_validators_in_the_topology_stop_no_empty_replica_of_a_cluster_without_bft() {
    for (count, has_new_rules) in [(1, false), (3, false), (3, true)] {
        let mut cluster = upgraded(count, 1, config);
        if has_new_rules {
            cluster.upgrade_for_bft();
        }
        for old in 0..8 {
            cluster.replace(old, config);
            cluster.crash(old);
        }
        if count > 1 {
            cluster.lose_disk(9);
            cluster.restart(9);
        }
        cluster.commit(1);
        cluster.check_members_have(&[0, 1]);
    }
}

#[test]
fn an_empty_replica_keeps_refusing_a_liar_if_the_topology_or_one_peer_tells_of_bft() {
    for (uses_bft, hears_peer) in [(true, false), (false, true), (false, false)] {
        let mut cluster = switched();
        cluster.uses_bft = uses_bft;
        cluster.let_join(4);
        assert!(!follows(&mut cluster, &[1], 4));
        cluster.run(4_000);
        assert!(!follows(&mut cluster, &[1], 4));
        if hears_peer {
            cluster.tell(2, 4, PeerMessage::BftClock((cluster.notice(1), 4)));
        }
        cluster.run(7_000);
        if uses_bft || hears_peer {
            let append = false_append(&mut cluster, 1, 4);
            let error = PeerError::TooFewWitnesses { needed: 2 };
            cluster.act(4, |replica| assert_eq!(replica.handle_peer(1, append), Err(error)));
            check_catches_up(&mut cluster, 4);
        } else {
            assert!(follows(&mut cluster, &[1], 4), "it looks like a Raft chain of one validator");
        }
    }
}
