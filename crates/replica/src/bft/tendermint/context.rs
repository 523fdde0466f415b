//! The types that Malachite's driver asks for. They have no keys or signatures, because the driver
//! gets only what is verified. Every validator has the same weight.

use std::convert::Infallible;
use std::fmt;

use malachitebft_core_types::{
    self as malachite, LinearTimeouts, NilOrVal, Round, SignedExtension, VoteType,
};
use tributary_types::Hash;

#[derive(Debug, Clone)]
pub(super) struct Context {
    /// The place in the set of the proposer of round 0.
    pub first_proposer: usize,
}

impl malachite::Context for Context {
    type Address = Member;
    type Height = Height;
    type ProposalPart = Root;
    type Proposal = Proposal;
    type Validator = Member;
    type ValidatorSet = Members;
    type Timeouts = LinearTimeouts;
    type Value = Root;
    type Vote = Vote;
    type Extension = ();
    type SigningScheme = Verified;

    fn select_proposer<'a>(&self, members: &'a Members, _: Height, round: Round) -> &'a Member {
        &members.0[(self.first_proposer + round.as_u32().unwrap_or(0) as usize) % members.0.len()]
    }

    fn new_proposal(
        &self,
        height: Height,
        round: Round,
        body: Root,
        valid_round: Round,
        by: Member,
    ) -> Proposal {
        Proposal { height, round, body, valid_round, by }
    }

    fn new_prevote(&self, height: Height, round: Round, body: NilOrVal<Hash>, by: Member) -> Vote {
        Vote { height, round, kind: VoteType::Prevote, body, by }
    }

    fn new_precommit(
        &self,
        height: Height,
        round: Round,
        body: NilOrVal<Hash>,
        by: Member,
    ) -> Vote {
        Vote { height, round, kind: VoteType::Precommit, body, by }
    }
}

/// A validator's number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Member(pub u16);

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl malachite::Address for Member {}

impl malachite::Validator<Context> for Member {
    fn address(&self) -> &Self {
        self
    }
    fn public_key(&self) -> &() {
        &()
    }
    fn voting_power(&self) -> u64 {
        1
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Members(pub Vec<Member>);

impl malachite::ValidatorSet<Context> for Members {
    fn count(&self) -> usize {
        self.0.len()
    }
    fn total_voting_power(&self) -> u64 {
        self.0.len() as u64
    }
    fn get_by_address(&self, address: &Member) -> Option<&Member> {
        self.0.iter().find(|member| *member == address)
    }
    fn get_by_index(&self, index: usize) -> Option<&Member> {
        self.0.get(index)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub(super) struct Height(pub u64);

impl fmt::Display for Height {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl malachite::Height for Height {
    const ZERO: Self = Self(0);
    const INITIAL: Self = Self(1);
    fn increment_by(&self, count: u64) -> Self {
        Self(self.0.saturating_add(count))
    }
    fn decrement_by(&self, count: u64) -> Option<Self> {
        self.0.checked_sub(count).map(Self)
    }
    fn as_u64(&self) -> u64 {
        self.0
    }
}

/// The hash of a body, which stands for the whole of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Root(pub Hash);

impl malachite::Value for Root {
    type Id = Hash;
    fn id(&self) -> Hash {
        self.0
    }
}

impl malachite::ProposalPart<Context> for Root {
    fn is_first(&self) -> bool {
        true
    }
    fn is_last(&self) -> bool {
        true
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Proposal {
    pub height: Height,
    pub round: Round,
    pub body: Root,
    pub valid_round: Round,
    pub by: Member,
}

impl malachite::Proposal<Context> for Proposal {
    fn height(&self) -> Height {
        self.height
    }
    fn round(&self) -> Round {
        self.round
    }
    fn value(&self) -> &Root {
        &self.body
    }
    fn take_value(self) -> Root {
        self.body
    }
    fn pol_round(&self) -> Round {
        self.valid_round
    }
    fn validator_address(&self) -> &Member {
        &self.by
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Vote {
    pub height: Height,
    pub round: Round,
    pub kind: VoteType,
    pub body: NilOrVal<Hash>,
    pub by: Member,
}

impl malachite::Vote<Context> for Vote {
    fn height(&self) -> Height {
        self.height
    }
    fn round(&self) -> Round {
        self.round
    }
    fn value(&self) -> &NilOrVal<Hash> {
        &self.body
    }
    fn take_value(self) -> NilOrVal<Hash> {
        self.body
    }
    fn vote_type(&self) -> VoteType {
        self.kind
    }
    fn validator_address(&self) -> &Member {
        &self.by
    }
    fn extension(&self) -> Option<&SignedExtension<Context>> {
        None
    }
    fn take_extension(&mut self) -> Option<SignedExtension<Context>> {
        None
    }
    fn extend(self, _: SignedExtension<Context>) -> Self {
        self
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Verified;

impl malachite::SigningScheme for Verified {
    type DecodingError = Infallible;
    type Signature = ();
    type PublicKey = ();
    type PrivateKey = ();
    fn decode_signature(_: &[u8]) -> Result<(), Infallible> {
        Ok(())
    }
    fn encode_signature((): &()) -> Vec<u8> {
        Vec::new()
    }
    fn decode_public_key(_: &[u8]) -> Result<(), Infallible> {
        Ok(())
    }
    fn encode_public_key((): &()) -> Vec<u8> {
        Vec::new()
    }
}
