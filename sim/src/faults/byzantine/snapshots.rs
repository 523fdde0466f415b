//! A Byzantine validator offers the state after a block that it has made up. Its pages fit its header.
//! To a joining validator that still runs Raft, it sends such a block as the leader.

use tributary_chain::{Body, ClockReport};
use tributary_ledger::Page;
use tributary_replica::state_sync::StateOffer;
use tributary_replica::{ClockNotice, PeerMessage, RaftMessage};
use tributary_types::Encode;

use crate::context::Context;
use crate::node::hosted::HostedReplica;
use crate::scenario::Attack;

pub(super) fn false_offer(
    hosted: &HostedReplica,
    honest: &StateOffer,
    context: &mut Context,
) -> Option<StateOffer> {
    let HostedReplica { node, chain, validator, .. } = *hosted;
    let made = context.plan(hosted, Attack::Snapshots)?.offers.get(&validator);
    if let Some((_, offer)) = made.filter(|it| it.0 == honest.index) {
        return Some(offer.clone());
    }
    let mut ledger = context.checks.ledger(chain)?.clone();
    let clocks = vec![ClockReport { validator, time: ledger.header().time }];
    let body = Body { clocks, ..Body::default() };
    let header = ledger.execute(&body, Body::root_of_bytes(&body.to_bytes())).header;
    // No true checkpoint has this index.
    let offer =
        StateOffer { index: u64::MAX, header, state_root: ledger.state_root(), is_saved: true };
    let stream: Vec<u8> = ledger.take_all_pages().iter().flat_map(Page::to_bytes).collect();
    context.kept_snapshots.entry((node, chain)).or_default().insert(offer.index, stream.into());
    context.plans.get_mut(&chain)?.offers.insert(validator, (honest.index, offer.clone()));
    context.trace.count("byzantine: false state offered");
    Some(offer)
}

/// Answers the notice of a peer that runs Raft.
pub(super) fn pose_as_raft_leader(
    hosted: &HostedReplica,
    victim: u16,
    notice: ClockNotice,
    context: &mut Context,
) {
    let ledger = hosted.replica.ledger();
    let joins_bft = ledger.bft().is_some() && ledger.validators().joining() == Some(victim);
    if !joins_bft || context.plan(hosted, Attack::Snapshots).is_none() {
        return;
    }
    let (term, body) = (1_000, Body::default().to_bytes());
    let append = RaftMessage::false_append(hosted.validator, victim, term, None, body);
    for message in [PeerMessage::Clock(notice), PeerMessage::Raft(append)] {
        hosted.send(victim, &message, context);
    }
    context.trace.count("byzantine: poses as the Raft leader");
}
