//! The engine's messages, with their canonical encoding. Every list has a limit.

use bytes::Bytes;
use tributary_chain::certificate::VALIDATORS_MAX;
use tributary_chain::consensus::{RoundProposal, RoundVote, Signed, VoteKind};
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list, encode_count};
use tributary_types::{BlockHeight, Hash, Signature, TimeMs, canonical, canonical_enum};

use crate::engine::ENTRY_BYTES_MAX;

/// Both kinds of votes of two rounds.
const VOTES_MAX: usize = 4 * VALIDATORS_MAX;
pub(super) const DECISIONS_MAX: usize = 256;
/// More than a signed vote takes, encoded or in memory.
const SIGNED_BYTES: usize = 128;

/// One message between the engines of two validators.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BftMessage {
    Proposal(Box<Proposal>),
    Votes(Votes),
    /// Prevotes. They count together even where a liar among the signers has sent another vote.
    Polka(QuorumVotes),
    Status(Status),
    BodyRequest(BodyRequest),
    Body(BodyReply),
    /// Asks for the decisions from this height on.
    DecisionRequest(BlockHeight),
    Decisions(Decisions),
    Probe(Probe),
    ProbeReply(ProbeReply),
}
canonical_enum!(BftMessage, "consensus message", {
    1 => Proposal(Box<Proposal>),
    2 => Votes(Votes),
    3 => Polka(QuorumVotes),
    4 => Status(Status),
    5 => BodyRequest(BodyRequest),
    6 => Body(BodyReply),
    7 => DecisionRequest(BlockHeight),
    8 => Decisions(Decisions),
    9 => Probe(Probe),
    10 => ProbeReply(ProbeReply),
});

impl BftMessage {
    /// Whether its sender would seem dead if it waited behind bodies.
    #[must_use]
    pub const fn is_urgent(&self) -> bool {
        matches!(self, Self::Status(_))
    }

    /// Bytes of the bodies that it carries.
    #[must_use]
    pub fn body_bytes(&self) -> usize {
        match self {
            Self::Proposal(proposal) => proposal.body.as_ref().map_or(0, |body| body.0.len()),
            Self::Body(reply) => reply.body.0.len(),
            Self::Decisions(decisions) => decisions.0.iter().map(|it| it.body.0.len()).sum(),
            _ => 0,
        }
    }

    pub(super) fn proposal(signed: Signed<RoundProposal>, body: Option<Bytes>) -> Self {
        Self::Proposal(Box::new(Proposal { signed, body: body.map(BodyBytes) }))
    }
}

/// The canonical bytes of a body, if the sender is honest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BodyBytes(pub Bytes);

impl Encode for BodyBytes {
    fn encode(&self, out: &mut Vec<u8>) {
        encode_count(self.0.len(), out);
        out.extend_from_slice(&self.0);
    }
}

impl Decode for BodyBytes {
    const BYTES_MIN: usize = 4;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let count = reader.count("bytes of a body", ENTRY_BYTES_MAX, 1)?;
        reader.take_shared(count, "body").map(Self)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposal {
    pub signed: Signed<RoundProposal>,
    /// `None` if the proposal is repeated or passed on.
    pub body: Option<BodyBytes>,
}
canonical!(Proposal { signed: Signed<RoundProposal>, body: Option<BodyBytes> });

/// Votes of one height: a new one of the sender, or all that it has of a stalled round and the
/// round before.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Votes(pub Vec<Signed<RoundVote>>);

impl Encode for Votes {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
    }
}

impl Decode for Votes {
    const BYTES_MIN: usize = 4;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        decode_list(reader, "round votes", VOTES_MAX).map(Self)
    }
}

/// A quorum's votes of one kind for one body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuorumVotes {
    pub height: BlockHeight,
    pub round: u32,
    pub body: Hash,
    /// Strictly ascending by the validator's number.
    pub signatures: Vec<(u16, Signature)>,
}

impl QuorumVotes {
    pub(super) fn votes(&self, kind: VoteKind) -> impl Iterator<Item = Signed<RoundVote>> + '_ {
        let (height, round, body) = (self.height, self.round, Some(self.body));
        let content = RoundVote { height, round, kind, body };
        let signatures = self.signatures.iter();
        signatures.map(move |&(validator, signature)| Signed { content, validator, signature })
    }
}

impl Encode for QuorumVotes {
    fn encode(&self, out: &mut Vec<u8>) {
        self.height.encode(out);
        self.round.encode(out);
        self.body.encode(out);
        self.signatures.encode(out);
    }
}

impl Decode for QuorumVotes {
    const BYTES_MIN: usize = 8 + 4 + 32 + 4;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            height: BlockHeight::decode(reader)?,
            round: u32::decode(reader)?,
            body: Hash::decode(reader)?,
            signatures: decode_list(reader, "signatures of a quorum", VALIDATORS_MAX)?,
        })
    }
}

/// What a validator reports at regular intervals. Nothing proves it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Status {
    pub decided: BlockHeight,
    /// It serves the decisions from this height on.
    pub first_kept: BlockHeight,
    /// Its round at the height after `decided`.
    pub round: u32,
    pub can_propose: bool,
}
canonical!(Status { decided: BlockHeight, first_kept: BlockHeight, round: u32, can_propose: bool });

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BodyRequest {
    pub height: BlockHeight,
    pub root: Hash,
}
canonical!(BodyRequest { height: BlockHeight, root: Hash });

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BodyReply {
    pub height: BlockHeight,
    pub body: BodyBytes,
}
canonical!(BodyReply { height: BlockHeight, body: BodyBytes });

/// A decided body with its proof.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    pub precommits: QuorumVotes,
    pub body: BodyBytes,
}
canonical!(Decision { precommits: QuorumVotes, body: BodyBytes });

impl Decision {
    /// About what it takes in memory.
    pub(super) fn bytes(&self) -> usize {
        self.body.0.len() + SIGNED_BYTES * self.precommits.signatures.len()
    }
}

/// Decisions of consecutive heights.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decisions(pub Vec<Decision>);

impl Encode for Decisions {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
    }

    fn bytes_estimate(&self) -> usize {
        self.0.iter().map(Decision::bytes).sum()
    }
}

impl Decode for Decisions {
    const BYTES_MIN: usize = 4;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        decode_list(reader, "decisions", DECISIONS_MAX).map(Self)
    }
}

/// Asks how far the receiver has come. The fields tell a fresh answer from an old one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Probe {
    /// The sender's wall clock when its engine started.
    pub since: TimeMs,
    pub number: u64,
}
canonical!(Probe { since: TimeMs, number: u64 });

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProbeReply {
    pub probe: Probe,
    /// The highest height at which the sender has decided or precommitted a body.
    pub reached: BlockHeight,
}
canonical!(ProbeReply { probe: Probe, reached: BlockHeight });

/// A part of a message that only the validators of its height can check.
#[derive(Debug)]
pub(super) enum Claim {
    Decision(Decision),
    Proposal(Box<Proposal>),
    Polka(QuorumVotes),
    Vote(Signed<RoundVote>),
}

impl Claim {
    pub fn height(&self) -> BlockHeight {
        match self {
            Self::Decision(decision) => decision.precommits.height,
            Self::Proposal(proposal) => proposal.signed.content.height,
            Self::Polka(polka) => polka.height,
            Self::Vote(vote) => vote.content.height,
        }
    }

    /// About what it takes in memory.
    pub fn bytes(&self) -> usize {
        let further = match self {
            Self::Decision(decision) => decision.bytes(),
            Self::Proposal(proposal) => proposal.body.as_ref().map_or(0, |body| body.0.len()),
            Self::Polka(polka) => SIGNED_BYTES * polka.signatures.len(),
            Self::Vote(_) => 0,
        };
        2 * SIGNED_BYTES + further
    }
}
