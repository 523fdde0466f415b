//! A Byzantine validator offers the state after a block that it has made up. Its pages fit its header.
//! To a joining validator that still runs Raft, it sends such a block as the leader.

use tributary_chain::{Body, ClockReport};
use tributary_ledger::Page;
use tributary_replica::state_sync::StateOffer;
use tributary_replica::{ClockNotice, PeerMessage};
use tributary_types::Encode;
use tributary_types::codec::decode_exact;

use crate::context::Context;
use crate::hosted::HostedReplica;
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
    let (term, index, body) = (1_000, 1, Body::default().to_bytes());
    let [to, from] = [victim, hosted.validator].map(|it| u64::from(it) + 1);
    // An append that commits the first entry. It has no rejection, priority, context or snapshot.
    let mut bytes = vec![1, 2];
    [to, from, term, 0, 0, index, 0, 0, 0].iter().for_each(|number| number.encode(&mut bytes));
    bytes.extend([0; 1 + 8 + 4 + 1].into_iter().chain([1, 0, 0, 0, 0]));
    (term, index).encode(&mut bytes);
    u32::try_from(body.len()).expect("the body is small").encode(&mut bytes);
    let append = decode_exact(&[bytes, body].concat()).expect("it is the encoding of an append");
    for message in [PeerMessage::Clock(notice), append] {
        hosted.send(victim, &message, context);
    }
    context.trace.count("byzantine: poses as the Raft leader");
}
