//! Samples of the BFT engine's messages, for the target `peer_message`.

use tributary_chain::Body;
use tributary_chain::consensus::{RoundProposal, RoundVote, Signed, VoteKind};
use tributary_replica::PeerMessage;
use tributary_replica::bft::{
    BftMessage, BodyBytes, BodyReply, BodyRequest, Decision, Decisions, Probe, ProbeReply,
    Proposal, QuorumVotes, Status, Votes,
};
use tributary_types::Encode as _;

use crate::samples::{HF, WORLD, validator_key};

pub(crate) fn samples() -> [Vec<u8>; 10] {
    let ledger = &WORLD.ledgers[&HF];
    let (scope, key, height, round) =
        (ledger.vote_scope(), validator_key(HF, 1), ledger.header().height, 2);
    let body = BodyBytes(Body::default().to_bytes().into());
    let root = Body::root_of_bytes(&body.0);
    let proposal = RoundProposal { height, round, valid_round: Some(1), body: root };
    let signed = Signed::sign(proposal, &scope, 1, &key);
    let vote = |kind, body| Signed::sign(RoundVote { height, round, kind, body }, &scope, 1, &key);
    let votes = vec![vote(VoteKind::Precommit, Some(root)), vote(VoteKind::Prevote, None)];
    let signatures = vec![(1, votes[0].signature)];
    let quorum = QuorumVotes { height, round, body: root, signatures };
    let probe = Probe { since: ledger.header().time, number: 3 };
    let messages = [
        BftMessage::Proposal(Box::new(Proposal { signed, body: Some(body.clone()) })),
        BftMessage::Votes(Votes(votes)),
        BftMessage::Polka(quorum.clone()),
        BftMessage::Status(Status { decided: height, round, ..Status::default() }),
        BftMessage::BodyRequest(BodyRequest { height, root }),
        BftMessage::Body(BodyReply { height, body: body.clone() }),
        BftMessage::DecisionRequest(height),
        BftMessage::Decisions(Decisions(vec![Decision { precommits: quorum, body }])),
        BftMessage::Probe(probe),
        BftMessage::ProbeReply(ProbeReply { probe, reached: height }),
    ];
    messages.map(|message| PeerMessage::Bft(message).to_bytes())
}
