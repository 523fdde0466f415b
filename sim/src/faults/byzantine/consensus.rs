//! What a Byzantine validator does with the messages between validators.

use tributary_chain::consensus::{RoundProposal, RoundVote, Signable, Signed, VoteKind};
use tributary_chain::{Batch, Body};
use tributary_replica::bft::{
    BftMessage, BodyBytes, Decision, Decisions, Proposal, QuorumVotes, Status, Votes,
};
use tributary_replica::state_sync::StateSyncMessage;
use tributary_replica::{Item, PeerMessage};
use tributary_types::codec::decode_exact;
use tributary_types::{BlockHeight, Encode, Hash};

use super::{replies, snapshots};
use crate::cluster::{strangers_key, validator_key};
use crate::context::Context;
use crate::node::hosted::HostedReplica;
use crate::scenario::Attack;

/// What the replica gets of a peer's message.
pub fn received(
    hosted: &HostedReplica,
    from: u16,
    mut message: PeerMessage,
    context: &mut Context,
) -> Option<PeerMessage> {
    if let PeerMessage::Clock(notice) = message {
        snapshots::pose_as_raft_leader(hosted, from, notice, context);
    }
    match &mut message {
        PeerMessage::Clock(notice) | PeerMessage::BftClock((notice, _))
            if !context.cluster.is_byzantine(hosted.chain, from) =>
        {
            notice.wall = context.told_time(hosted, notice.wall);
        }
        PeerMessage::Forward(forwarded) => {
            let batch = if let Item::Batch(batch) = &forwarded.item { Some(batch) } else { None };
            if replies::censors(hosted, batch, context) {
                return None;
            }
        }
        PeerMessage::StateSync(StateSyncMessage::Ask(state))
            if context.plan(hosted, Attack::Snapshots).is_some() =>
        {
            hosted.send(from, &PeerMessage::StateSync(StateSyncMessage::Confirm(*state)), context);
        }
        PeerMessage::Bft(BftMessage::Votes(votes))
            if context.attacks_by_chance(hosted, Attack::Forge, 5) =>
        {
            reuse_votes(hosted, votes.clone(), context);
        }
        _ => {}
    }
    Some(message)
}

/// What a peer gets of the replica's message.
pub fn sent(
    hosted: &HostedReplica,
    to: u16,
    message: PeerMessage,
    context: &mut Context,
) -> Option<PeerMessage> {
    match message {
        PeerMessage::StateSync(StateSyncMessage::Offer(offer)) => {
            let offer = snapshots::false_offer(hosted, &offer, context).map_or(offer, Box::new);
            Some(PeerMessage::StateSync(StateSyncMessage::Offer(offer)))
        }
        PeerMessage::Bft(mut message) => {
            if context.plan(hosted, Attack::Equivocate).is_some_and(|it| it.is_on_second_side(to)) {
                equivocate(hosted, to, &mut message, context);
            }
            if context.attacks_by_chance(hosted, Attack::Forge, 20) {
                forge(hosted, &mut message, context);
            }
            withhold(hosted, to, message, context).map(PeerMessage::Bft)
        }
        other => Some(other),
    }
}

/// A copy whose signature is wrong.
pub(super) fn unsigned(batch: Batch) -> Batch {
    Batch { signature: strangers_key(3).sign(&Hash::ZERO), ..batch }
}

fn sign<T: Signable>(hosted: &HostedReplica, content: T) -> Signed<T> {
    let (scope, own) = (hosted.replica.ledger().vote_scope(), hosted.validator);
    Signed::sign(content, &scope, own, &validator_key(hosted.chain, own))
}

fn withhold(
    hosted: &HostedReplica,
    to: u16,
    mut message: BftMessage,
    context: &mut Context,
) -> Option<BftMessage> {
    let plan = context.plan(hosted, Attack::Withhold).filter(|_| message.body_bytes() > 0);
    let Some(plan) = plan.filter(|it| it.form & 2 == 0 || it.is_on_second_side(to + 16)) else {
        return Some(message);
    };
    match &mut message {
        BftMessage::Proposal(proposal) if plan.form & 4 == 0 => {
            context.trace.count("byzantine: proposal without its body");
            proposal.body = None;
            Some(message)
        }
        _ => {
            context.trace.count("byzantine: message withheld");
            None
        }
    }
}

fn equivocate(hosted: &HostedReplica, to: u16, message: &mut BftMessage, context: &mut Context) {
    match message {
        BftMessage::Proposal(proposal) => {
            let Some(bytes) = proposal.body.as_ref().and_then(other_body) else { return };
            let (RoundProposal { height, round, .. }, body) =
                (proposal.signed.content, Body::root_of_bytes(&bytes.0));
            let signed = sign(hosted, RoundProposal { body, ..proposal.signed.content });
            **proposal = Proposal { signed, body: Some(bytes) };
            let vote = |kind| sign(hosted, RoundVote { height, round, kind, body: Some(body) });
            let votes = Votes([VoteKind::Prevote, VoteKind::Precommit].map(vote).into());
            hosted.send(to, &PeerMessage::Bft(BftMessage::Votes(votes)), context);
            context.trace.count("byzantine: second proposal");
        }
        BftMessage::Votes(votes) => {
            for vote in votes.0.iter_mut().filter(|it| it.validator == hosted.validator) {
                let body = vote.content.body.xor(Some(Hash::ZERO));
                *vote = sign(hosted, RoundVote { body, ..vote.content });
                context.trace.count("byzantine: second vote");
            }
        }
        _ => {}
    }
}

/// Every peer gets the same one, so a quorum may decide it.
fn other_body(bytes: &BodyBytes) -> Option<BodyBytes> {
    let mut body: Body = decode_exact(&bytes.0).ok()?;
    let clock = body.clocks.first_mut()?;
    clock.time = clock.time.plus_ms(1);
    match (clock.time.get() % 4, body.batches.pop()) {
        (0, Some(last)) => body.batches.push(unsigned(last)),
        (1, Some(last)) => body.batches.extend([last.clone(), last]),
        (2, Some(last)) => body.batches.insert(0, last),
        _ => body.deliveries.extend(body.deliveries.first().cloned()),
    }
    Some(BodyBytes(body.to_bytes().into()))
}

fn forge(hosted: &HostedReplica, message: &mut BftMessage, context: &mut Context) {
    let prng = &mut context.liar_prng;
    let height = BlockHeight::new(
        [0, hosted.replica.ledger().header().height.get() + 3, u64::MAX][prng.index(3)],
    );
    let what = match message {
        BftMessage::Status(status) if prng.below(2) == 0 => {
            let round = [0, 5, u32::MAX][prng.index(3)];
            *status = Status { decided: height, first_kept: height, round, can_propose: true };
            "byzantine: false report"
        }
        BftMessage::Status(status) => {
            let decision = false_decision(hosted, status.decided.next(), prng.below(3));
            *message = BftMessage::Decisions(Decisions(vec![decision]));
            "byzantine: false decision"
        }
        BftMessage::ProbeReply(reply) => {
            reply.reached = height;
            "byzantine: false report"
        }
        BftMessage::Proposal(proposal) => {
            proposal.body = proposal.body.as_ref().and_then(other_body);
            "byzantine: another body than the signed one"
        }
        BftMessage::Decisions(decisions) => {
            for decision in &mut decisions.0 {
                decision.body = other_body(&decision.body).unwrap_or_else(|| decision.body.clone());
            }
            "byzantine: another body than the signed one"
        }
        _ => return,
    };
    context.trace.count(what);
}

/// It has the liar's signature alone, many times, or under the numbers of all members.
fn false_decision(hosted: &HostedReplica, height: BlockHeight, form: u64) -> Decision {
    let bytes = Body::default().to_bytes();
    let (round, body) = (0, Body::root_of_bytes(&bytes));
    let own =
        sign(hosted, RoundVote { height, round, kind: VoteKind::Precommit, body: Some(body) });
    let members = hosted.replica.ledger().validators().numbers.iter();
    let signatures = match form {
        0 => vec![(own.validator, own.signature)],
        1 => members.map(|_| (own.validator, own.signature)).collect(),
        _ => members.map(|number| (*number, own.signature)).collect(),
    };
    Decision {
        precommits: QuorumVotes { height, round, body, signatures },
        body: BodyBytes(bytes.into()),
    }
}

/// Passes the signatures of others on as those of another height, round or kind.
fn reuse_votes(hosted: &HostedReplica, mut votes: Votes, context: &mut Context) {
    for Signed { content, .. } in &mut votes.0 {
        match context.liar_prng.below(3) {
            0 if content.kind == VoteKind::Prevote => content.kind = VoteKind::Precommit,
            1 => content.round += 1,
            _ => content.height = content.height.next(),
        }
    }
    context.trace.count("byzantine: votes reused");
    hosted.broadcast(&PeerMessage::Bft(BftMessage::Votes(votes)), context);
}
