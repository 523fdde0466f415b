//! Tendermint's rules for one height: Malachite's driver, with our types. Only this folder names it.
//!
//! The same inputs in the same order give the same votes and locks. So a journal of the inputs is
//! all that a restart needs.
//!
//! The driver trusts its inputs, and panics on some. The caller guarantees that each is of this
//! height and of a member, that a proposal is of its round's proposer and names an earlier valid
//! round, and that [`Input::Body`] comes only while [`Tendermint::wants_body`]. Every proposal is
//! passed as valid: a validator refuses one by [`Timeout::Propose`], and so can still follow a quorum
//! that accepts it.

mod context;

use std::collections::VecDeque;
use std::sync::Arc;

use malachitebft_core_driver::{self as driver, Driver, Output, ThresholdParams};
use malachitebft_core_types::{
    self as malachite, NilOrVal, PolkaCertificate, PolkaSignature, Round, SignedMessage,
    TimeoutKind, Validity, VoteType,
};
use tributary_chain::consensus::{RoundProposal, RoundVote, Signable as _, VoteKind, VoteScope};
use tributary_types::{BlockHeight, Hash};

use self::context::{Context, Height, Member, Members, Proposal, Root, Vote};
use super::committee::Committee;
use super::log::{Input, Timeout};

/// What the rules let this validator sign.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Unsigned {
    Proposal(RoundProposal),
    Vote(RoundVote),
}

impl Unsigned {
    pub fn signing_hash(&self, scope: &VoteScope) -> Hash {
        match self {
            Self::Proposal(proposal) => proposal.signing_hash(scope),
            Self::Vote(vote) => vote.signing_hash(scope),
        }
    }

    const fn round(&self) -> u32 {
        match self {
            Self::Proposal(proposal) => proposal.round,
            Self::Vote(vote) => vote.round,
        }
    }
}

/// See the module head.
pub(super) struct Tendermint {
    driver: Driver<Context>,
    committee: Arc<Committee>,
    /// Of this round and the one before, oldest first.
    unsigned: VecDeque<Unsigned>,
    /// What the driver has asked for in this round.
    scheduled: Vec<TimeoutKind>,
    lacks_body: bool,
    failure: Option<String>,
}

impl Tendermint {
    pub fn new(height: BlockHeight, committee: Arc<Committee>, own: u16) -> Self {
        let (height, proposer) = (Height(height.get()), committee.proposer(0));
        let first_proposer = committee.members().take_while(|it| *it != proposer).count();
        let members = Members(committee.members().map(Member).collect());
        let (context, thresholds) = (Context { first_proposer }, ThresholdParams::default());
        let driver = Driver::new(context, height, members, Member(own), thresholds);
        let (unsigned, scheduled, lacks_body, failure) = Default::default();
        let mut rules = Self { driver, committee, unsigned, scheduled, lacks_body, failure };
        rules.process(driver::Input::NewRound(height, Round::ZERO, Member(proposer)));
        rules
    }

    pub fn round(&self) -> u32 {
        number(self.driver.round())
    }

    pub fn wants_body(&self) -> bool {
        self.lacks_body && self.driver.step_is_propose()
    }

    /// Whether this timeout would end a wait of the present round.
    pub fn awaits(&self, timeout: Timeout) -> bool {
        let is_scheduled = self.scheduled.contains(&kind_of(timeout));
        match timeout {
            Timeout::Propose => self.driver.step_is_propose(),
            Timeout::Prevote => is_scheduled && self.driver.step_is_prevote(),
            Timeout::Precommit => is_scheduled && !self.driver.step_is_commit(),
        }
    }

    /// The body that this validator would propose again, with the round of its polka.
    pub fn valid(&self) -> Option<(u32, Hash)> {
        self.driver.valid_value().map(|valid| (number(valid.round), valid.value.0))
    }

    pub fn is_locked(&self) -> bool {
        self.driver.round_state().locked.is_some()
    }

    pub fn is_about_to_propose(&self, body: Hash) -> bool {
        self.unsigned.iter().any(|it| matches!(it, Unsigned::Proposal(it) if it.body == body))
    }

    pub fn next_unsigned(&self) -> Option<Unsigned> {
        self.unsigned.front().copied().filter(|_| self.failure.is_none())
    }

    /// Why the replica must stop.
    pub fn failure(&self) -> Option<&str> {
        self.failure.as_deref()
    }

    pub fn apply(&mut self, input: &Input) {
        let own = match input {
            Input::OwnProposal(signed) => Some(Unsigned::Proposal(signed.content)),
            Input::OwnVote(signed) => Some(Unsigned::Vote(signed.content)),
            _ => None,
        };
        if let Some(own) = own
            && self.unsigned.pop_front() != Some(own)
        {
            self.failure = Some(format!("the journal does not lead to the signed {own:?}"));
        }
        self.lacks_body &= !matches!(input, Input::Body(_));
        if self.failure.is_none() {
            self.process(self.translate(input));
        }
    }

    fn translate(&self, input: &Input) -> driver::Input<Context> {
        let (height, round) = (self.driver.height(), self.driver.round());
        match input {
            Input::Body(root) => driver::Input::ProposeValue(round, Root(*root)),
            Input::Proposal(signed) | Input::OwnProposal(signed) => {
                let proposal = Proposal {
                    height,
                    round: Round::new(signed.content.round),
                    body: Root(signed.content.body),
                    valid_round: signed.content.valid_round.into(),
                    by: Member(signed.validator),
                };
                driver::Input::Proposal(SignedMessage::new(proposal, ()), Validity::Valid)
            }
            Input::Vote(signed) | Input::OwnVote(signed) => {
                let kind = match signed.content.kind {
                    VoteKind::Prevote => VoteType::Prevote,
                    VoteKind::Precommit => VoteType::Precommit,
                };
                let body = signed.content.body.map_or(NilOrVal::Nil, NilOrVal::Val);
                let (round, by) = (Round::new(signed.content.round), Member(signed.validator));
                driver::Input::Vote(SignedMessage::new(Vote { height, round, kind, body, by }, ()))
            }
            Input::Polka(polka) => {
                let signers = polka.signatures.iter().map(|(signer, _)| Member(*signer));
                driver::Input::PolkaCertificate(PolkaCertificate {
                    height,
                    round: Round::new(polka.round),
                    value_id: polka.body,
                    polka_signatures: signers.map(|by| PolkaSignature::new(by, ())).collect(),
                })
            }
            Input::Timeout(timeout) => {
                driver::Input::TimeoutElapsed(malachite::Timeout::new(round, kind_of(*timeout)))
            }
        }
    }

    fn process(&mut self, input: driver::Input<Context>) {
        match self.driver.process(input) {
            Ok(outputs) => outputs.into_iter().for_each(|output| self.follow(output)),
            Err(error) => self.failure = Some(error.to_string()),
        }
    }

    fn follow(&mut self, output: Output<Context>) {
        let height = BlockHeight::new(self.driver.height().0);
        match output {
            Output::NewRound(height, round) => {
                self.unsigned.retain(|it| it.round() + 1 >= number(round));
                self.scheduled.clear();
                self.lacks_body = false;
                let proposer = Member(self.committee.proposer(number(round)));
                self.process(driver::Input::NewRound(height, round, proposer));
            }
            Output::GetValue(..) => self.lacks_body = true,
            Output::ScheduleTimeout(timeout) => self.scheduled.push(timeout.kind),
            Output::Propose(Proposal { round, body, valid_round, .. }) => {
                let (round, valid_round) = (number(round), valid_round.as_u32());
                let proposal = RoundProposal { height, round, valid_round, body: body.0 };
                self.unsigned.push_back(Unsigned::Proposal(proposal));
            }
            Output::Vote(Vote { round, kind, body, .. }) => {
                let kind = match kind {
                    VoteType::Prevote => VoteKind::Prevote,
                    VoteType::Precommit => VoteKind::Precommit,
                };
                let (round, body) = (number(round), body.map(Some).value_or_default());
                self.unsigned.push_back(Unsigned::Vote(RoundVote { height, round, kind, body }));
            }
            // The tally has the same precommits, with the signatures that prove the decision.
            Output::Decide(..) => {}
        }
    }
}

fn number(round: Round) -> u32 {
    round.as_u32().unwrap_or(0)
}

const fn kind_of(timeout: Timeout) -> TimeoutKind {
    match timeout {
        Timeout::Propose => TimeoutKind::Propose,
        Timeout::Prevote => TimeoutKind::Prevote,
        Timeout::Precommit => TimeoutKind::Precommit,
    }
}
