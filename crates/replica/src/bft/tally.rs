//! What the validators have signed at one height, and who has signed two things in one place.
//!
//! A signature is verified once. A vote that comes after its quorum is only remembered, and is
//! verified if another one contradicts it. The caller limits the rounds.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tributary_chain::consensus::{RoundProposal, RoundVote, Signed, VoteKind};
use tributary_chain::evidence::{DoubleSignature, SignedPair};
use tributary_types::{BlockHeight, Hash};

use super::committee::Committee;
use super::message::QuorumVotes;
use crate::effect::PeerError;

/// Round, kind and signer. An honest validator signs one vote for each.
type Place = (u32, VoteKind, u16);

/// See the module head.
#[derive(Debug)]
pub(super) struct Tally {
    pub height: BlockHeight,
    pub committee: Arc<Committee>,
    /// The precommits that decide the height.
    pub commit: Option<QuorumVotes>,
    pub evidence: Vec<DoubleSignature>,
    counted: BTreeMap<Place, Signed<RoundVote>>,
    unverified: BTreeMap<Place, Signed<RoundVote>>,
    polkas: BTreeMap<u32, QuorumVotes>,
    /// Of each round the first proposal, or a later one whose body has the round's polka.
    proposals: BTreeMap<u32, Signed<RoundProposal>>,
    accused: BTreeSet<u16>,
}

impl Tally {
    pub fn new(height: BlockHeight, committee: Arc<Committee>) -> Self {
        let (commit, evidence, counted, unverified, polkas, proposals, accused) =
            Default::default();
        Self {
            height,
            committee,
            commit,
            evidence,
            counted,
            unverified,
            polkas,
            proposals,
            accused,
        }
    }

    pub fn votes(&self, round: u32, kind: VoteKind) -> impl Iterator<Item = &Signed<RoundVote>> {
        self.counted.range((round, kind, 0)..=(round, kind, u16::MAX)).map(|(_, vote)| vote)
    }

    pub fn vote_of(&self, member: u16, round: u32, kind: VoteKind) -> Option<RoundVote> {
        self.counted.get(&(round, kind, member)).map(|vote| vote.content)
    }

    pub fn has_voted_for(&self, member: u16, round: u32, kind: VoteKind, body: Hash) -> bool {
        self.vote_of(member, round, kind).is_some_and(|vote| vote.body == Some(body))
    }

    pub fn count_for(&self, round: u32, kind: VoteKind, body: Option<Hash>) -> usize {
        self.votes(round, kind).filter(|vote| vote.content.body == body).count()
    }

    pub fn polka(&self, round: u32) -> Option<&QuorumVotes> {
        self.polkas.get(&round)
    }

    pub fn has_polka(&self, round: u32, body: Hash) -> bool {
        self.polka(round).is_some_and(|polka| polka.body == body)
    }

    pub fn proposal(&self, round: u32) -> Option<Signed<RoundProposal>> {
        self.proposals.get(&round).copied()
    }

    /// Whether counting the vote could change anything.
    pub fn needs(&self, vote: &Signed<RoundVote>) -> bool {
        let RoundVote { round, kind, .. } = vote.content;
        let is_late =
            self.commit.is_some() || kind == VoteKind::Prevote && self.polkas.contains_key(&round);
        !is_late && !self.counted.contains_key(&place(vote))
    }

    /// Counts a verified vote, unless its signer has one in that place.
    pub fn count(&mut self, vote: Signed<RoundVote>) {
        self.counted.entry(place(&vote)).or_insert(vote);
        let RoundVote { height, round, kind, body: Some(body) } = vote.content else { return };
        if self.count_for(round, kind, Some(body)) < self.committee.quorum() {
            return;
        }
        let equal = self.votes(round, kind).filter(|it| it.content == vote.content);
        let signatures = equal.map(|it| (it.validator, it.signature)).collect();
        let quorum = QuorumVotes { height, round, body, signatures };
        match kind {
            VoteKind::Prevote => self.polkas.entry(round).or_insert(quorum),
            VoteKind::Precommit => self.commit.get_or_insert(quorum),
        };
    }

    pub fn count_polka(&mut self, verified: &QuorumVotes) {
        self.polkas.insert(verified.round, verified.clone());
        verified.votes(VoteKind::Prevote).for_each(|vote| self.count(vote));
    }

    pub fn set_proposal(&mut self, verified: Signed<RoundProposal>) {
        self.proposals.insert(verified.content.round, verified);
    }

    /// Verifies a vote, and compares it with what its signer has sent before.
    pub fn verify(&mut self, vote: &Signed<RoundVote>) -> Result<(), PeerError> {
        if self.counted.get(&place(vote)) == Some(vote) {
            return Ok(());
        }
        self.committee.verify(vote)?;
        match self.contradicted_by(vote) {
            Some(first) if self.committee.verify(&first).is_ok() => {
                self.accuse(vote.validator, SignedPair::Votes(Box::new((first, *vote))));
            }
            // A wrong signature must not hide the later ones.
            Some(_) => self.unverified.extend([(place(vote), *vote)]),
            None => {}
        }
        Ok(())
    }

    /// Takes a vote that is not counted, as possible evidence.
    pub fn remember(&mut self, from: u16, vote: Signed<RoundVote>) -> Result<(), PeerError> {
        if self.contradicted_by(&vote).is_some() {
            return self.verify(&vote);
        }
        if from == vote.validator && self.committee.validators.is_member(from) {
            self.unverified.entry(place(&vote)).or_insert(vote);
        }
        Ok(())
    }

    pub fn verify_quorum(&mut self, votes: &QuorumVotes, kind: VoteKind) -> Result<(), PeerError> {
        if !votes.signatures.is_sorted_by(|one, next| one.0 < next.0) {
            return Err(PeerError::Bft("a validator signs twice or out of order"));
        }
        if votes.signatures.len() < self.committee.quorum() {
            return Err(PeerError::Bft("the signers are no quorum"));
        }
        votes.votes(kind).try_for_each(|vote| self.verify(&vote))
    }

    /// Verifies a proposal, and keeps it if it is the one that counts in its round.
    pub fn take_proposal(&mut self, signed: Signed<RoundProposal>) -> Result<(), PeerError> {
        let RoundProposal { round, valid_round, body, .. } = signed.content;
        if signed.validator != self.committee.proposer(round) {
            return Err(PeerError::Bft("the proposal is not of its round's proposer"));
        }
        if valid_round.is_some_and(|valid| valid >= round) {
            return Err(PeerError::Bft("the proposal's valid round is not an earlier one"));
        }
        let first = self.proposal(round);
        if first.is_some_and(|first| first.content == signed.content) {
            return Ok(());
        }
        self.committee.verify(&signed)?;
        if let Some(first) = first {
            self.accuse(signed.validator, SignedPair::Proposals(Box::new((first, signed))));
        }
        if first.is_none_or(|first| first.content.body != body && self.has_polka(round, body)) {
            self.set_proposal(signed);
        }
        Ok(())
    }

    fn contradicted_by(&self, vote: &Signed<RoundVote>) -> Option<Signed<RoundVote>> {
        let first = self.counted.get(&place(vote)).or_else(|| self.unverified.get(&place(vote)))?;
        (first.content != vote.content && !self.accused.contains(&vote.validator)).then_some(*first)
    }

    fn accuse(&mut self, validator: u16, pair: SignedPair) {
        let scope = self.committee.scope;
        // An honest validator may have signed in two restores of one backup.
        if !scope.is_provisional() && self.accused.insert(validator) {
            let key = self.committee.validators.key_of(validator);
            self.evidence.extend(key.map(|key| DoubleSignature { scope, key, pair }));
        }
    }
}

const fn place(vote: &Signed<RoundVote>) -> Place {
    (vote.content.round, vote.content.kind, vote.validator)
}
