//! Under BFT: all validators crash at every write of a short script, and lose it. With
//! `TRIBUTARY_TEST_FULL=1` each one also crashes alone, and the write also survives.
//!
//! Afterwards the chain must go on and have all that it has acknowledged, and no validator may have
//! sent two different signatures for one place.

use std::collections::BTreeMap;

use tributary_chain::consensus::{RoundProposal, RoundVote};
use tributary_replica::bft::BftMessage;
use tributary_replica::{PeerMessage, ReplicaConfig, Reply};
use tributary_types::codec::decode_exact;

use crate::cluster::Cluster;
use crate::fixture::{bft_config, bft_genesis};

/// A batch is submitted at the start of each of these spans of a script.
const SPANS: u64 = 3;
const SPAN_MS: u64 = 30;

#[test]
fn a_crash_at_any_write_of_blocks_and_checkpoints_loses_nothing() {
    crash_at_every_write(|| under_bft(1));
}

#[test]
fn a_crash_at_any_write_of_a_change_of_the_proposer_loses_nothing() {
    crash_at_every_write(|| {
        let mut cluster = under_bft(2);
        let proposer = cluster.leader().unwrap();
        cluster.crash(proposer);
        cluster.validators().for_each(|it| cluster.act(it, |it| it.handle_peer_ended(proposer)));
        cluster
    });
}

#[test]
fn a_crash_at_any_write_of_the_switch_loses_nothing() {
    crash_at_every_write(|| {
        let mut cluster = Cluster::with_configs((0..4).map(config).collect(), 3);
        cluster.order_bft();
        cluster
    });
}

/// Checkpoints and cuts of the log fall into every script.
fn config(validator: u16) -> ReplicaConfig {
    let mut config = bft_config(validator);
    (config.limits.checkpoint_after_blocks, config.limits.log_tail_bytes) = (2, 0);
    config
}

fn under_bft(seed: u64) -> Cluster {
    let mut cluster = Cluster::with_genesis(bft_genesis(4), (0..4).map(config).collect(), seed);
    cluster.commit(0);
    cluster
}

fn crash_at_every_write(prepare: fn() -> Cluster) {
    let live = prepare().live();
    let is_full = std::env::var("TRIBUTARY_TEST_FULL").is_ok_and(|value| value == "1");
    for victims in live.chunks(1).filter(|_| is_full).chain([&live[..]]) {
        for kept in [0].into_iter().chain(is_full.then_some(usize::MAX)) {
            let crashes = (1..).take_while(|point| crash_at(prepare(), victims, *point, kept));
            assert!(crashes.count() >= 2 * victims.len(), "{victims:?} have hardly written");
        }
    }
}

/// The victims crash when one of them begins a write for the `point`th time, and keep so many
/// writes that were not durable. Returns false if the script ends before that.
fn crash_at(mut cluster: Cluster, victims: &[u16], point: usize, kept: usize) -> bool {
    let unsynced = |cluster: &Cluster| -> Vec<_> {
        let disks = victims.iter().map(|it| &cluster.nodes[usize::from(*it)].disk);
        disks.map(|disk| (disk.unsynced(), disk.log_length())).collect()
    };
    let (mut requests, mut points, mut span_end_ms) = (Vec::new(), 0, cluster.now_ms);
    cluster.tap = Some(Vec::new());
    while points < point {
        let before = unsynced(&cluster);
        if cluster.now_ms >= span_end_ms {
            let number = requests.len() as u64 + 1;
            if number > SPANS {
                return false;
            }
            requests.push((number, cluster.submit(cluster.leader().unwrap_or(victims[0]), number)));
            span_end_ms += SPAN_MS;
        }
        cluster.run_while(span_end_ms - cluster.now_ms, |it| unsynced(it) == before);
        // A write that only ends leaves fewer unsynced ones.
        let mut disks = unsynced(&cluster).into_iter().zip(before);
        points += usize::from(disks.any(|(now, before)| now != before && now.0 >= before.0));
    }
    println!("{victims:?} crash at {point}, and keep {kept}");
    victims.iter().for_each(|it| cluster.crash_keeping(*it, kept));
    victims.iter().for_each(|it| cluster.restart(*it));
    cluster.await_bft();
    cluster.commit(SPANS + 1);
    requests.retain(|(_, it)| matches!(cluster.replies.get(it), Some(Reply::Receipts { .. })));
    cluster.check_members_have(&Vec::from_iter(requests.iter().map(|it| it.0).chain([SPANS + 1])));
    check_signed_once(&cluster);
    true
}

fn check_signed_once(cluster: &Cluster) {
    let mut signed = BTreeMap::new();
    let mut note =
        |place, body| assert_eq!(*signed.entry(place).or_insert(body), body, "{place:?}");
    for (_, _, bytes) in cluster.tap.as_ref().unwrap() {
        match decode_exact(bytes).unwrap() {
            PeerMessage::Bft(BftMessage::Proposal(proposal)) => {
                let RoundProposal { height, round, body, .. } = proposal.signed.content;
                note((proposal.signed.validator, height, round, None), Some(body));
            }
            PeerMessage::Bft(BftMessage::Votes(votes)) => {
                for vote in votes.0 {
                    let RoundVote { height, round, kind, body } = vote.content;
                    note((vote.validator, height, round, Some(kind)), body);
                }
            }
            _ => {}
        }
    }
}
