//! The height that is being decided: it joins rules, tally, bodies and journal.
//!
//! The rules learn of a proposal only once its body is here and in the log. So every honest
//! validator that has voted for a body can serve it, also after a crash.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use tributary_chain::consensus::{RoundProposal, Signed};
use tributary_types::{BlockHeight, Hash, Signature};

use super::bodies::HeldBody;
use super::committee::Committee;
use super::log::{Input, Log, Record, Timeout};
use super::message::{BftMessage, Votes};
use super::tally::Tally;
use super::tendermint::{Tendermint, Unsigned};
use super::timers::Waited;

/// What the log has of a height without a decision.
#[derive(Debug, Default)]
pub(super) struct Journal {
    pub bodies: BTreeMap<Hash, Bytes>,
    pub inputs: Vec<Input>,
}

/// See the module head.
pub(super) struct OpenHeight {
    pub rules: Tendermint,
    pub tally: Tally,
    /// Each new round drops those that are no longer [needed](OpenHeight::needs_body).
    pub bodies: BTreeMap<Hash, HeldBody>,
    /// Whether this validator is a member and remembers all that it has signed.
    pub signs: bool,
    pub waited: Waited,
    /// The body that each member reports as decided, while the chain awaits an epoch.
    pub reported: BTreeMap<u16, Hash>,
    own: u16,
    /// The last proposal that the rules have got in this round.
    accepted: Option<RoundProposal>,
    /// The inputs since the last own signature. Only the next one needs them on disk.
    unwritten: Vec<Input>,
}

impl OpenHeight {
    pub fn new(height: BlockHeight, committee: Arc<Committee>, own: u16, remembers: bool) -> Self {
        Self {
            signs: remembers && committee.validators.is_member(own),
            rules: Tendermint::new(height, committee.clone(), own),
            tally: Tally::new(height, committee),
            bodies: BTreeMap::new(),
            waited: Waited::default(),
            reported: BTreeMap::new(),
            own,
            accepted: None,
            unwritten: Vec::new(),
        }
    }

    /// Brings back the round, the votes and the lock from before a restart.
    pub fn replay(&mut self, journal: Journal) {
        journal.inputs.into_iter().for_each(|input| self.apply(input));
        self.unwritten.clear();
        for (root, bytes) in journal.bodies {
            if self.needs_body(root) {
                self.bodies
                    .insert(root, HeldBody { is_written: true, ..HeldBody::received(bytes) });
            }
        }
    }

    pub fn round(&self) -> u32 {
        self.rules.round()
    }

    pub fn apply(&mut self, input: Input) {
        let round = self.round();
        match &input {
            Input::Proposal(signed) | Input::OwnProposal(signed) => {
                self.tally.set_proposal(*signed);
                if signed.content.round == round {
                    self.accepted = Some(signed.content);
                }
            }
            Input::Vote(vote) | Input::OwnVote(vote) => self.tally.count(*vote),
            Input::Polka(polka) => self.tally.count_polka(polka),
            Input::Body(_) | Input::Timeout(_) => {}
        }
        self.rules.apply(&input);
        self.unwritten.push(input);
        self.waited.for_news = 0;
        if self.round() != round {
            self.waited.for_timeouts = Default::default();
            let mut bodies = std::mem::take(&mut self.bodies);
            bodies.retain(|root, _| self.needs_body(*root));
            self.bodies = bodies;
        }
    }

    /// Whether the body is decided, is to be proposed, or is of this round or one beside it.
    pub fn needs_body(&self, root: Hash) -> bool {
        let near = self.round().saturating_sub(1)..=self.round() + 1;
        near.filter_map(|round| self.tally.proposal(round)).any(|it| it.content.body == root)
            || self.rules.is_about_to_propose(root)
            || self.rules.valid().is_some_and(|(_, valid)| valid == root)
            || self.tally.commit.as_ref().is_some_and(|commit| commit.body == root)
    }

    /// The body for which this validator waits, with its round.
    pub fn missing_body(&self) -> Option<(u32, Hash)> {
        let decided = self.tally.commit.as_ref().map(|commit| (commit.round, commit.body));
        let proposed = self.tally.proposal(self.round()).map(|it| (self.round(), it.content.body));
        decided.or(proposed).filter(|(_, root)| !self.bodies.contains_key(root))
    }

    /// This round's proposal, if its body is here and the rules have not got it.
    pub fn waiting_proposal(&self) -> Option<(Signed<RoundProposal>, &HeldBody)> {
        let signed = self.tally.proposal(self.round())?;
        let is_new = self.accepted != Some(signed.content) && self.tally.commit.is_none();
        Some((signed, self.bodies.get(&signed.content.body).filter(|_| is_new)?))
    }

    /// Passes the waiting proposal to the rules.
    pub fn accept(&mut self, signed: Signed<RoundProposal>, log: &mut Log) {
        if let Some(body) = self.bodies.get_mut(&signed.content.body) {
            body.write(self.tally.height, log);
            self.apply(Input::Proposal(signed));
        }
    }

    /// Deals with a waiting proposal that needs no judgement of the replica. Returns whether it did.
    pub fn settle_proposal(&mut self, log: &mut Log) -> bool {
        let Some((signed, body)) = self.waiting_proposal() else { return false };
        let RoundProposal { round, valid_round, body: root, .. } = signed.content;
        let has_polka = |round| self.tally.has_polka(round, root);
        if body.is_valid && (has_polka(round) || valid_round.is_some_and(has_polka)) {
            self.accept(signed, log);
        } else if !body.is_valid && self.rules.awaits(Timeout::Propose) {
            self.apply(Input::Timeout(Timeout::Propose));
        } else if body.is_valid && body.decoded.is_none() {
            // Another proposer has made the same body as this validator.
            let body = HeldBody { is_written: true, ..HeldBody::received(body.bytes.clone()) };
            self.bodies.insert(root, body);
        } else {
            return false;
        }
        true
    }

    pub fn next_to_sign(&self) -> Option<Hash> {
        let is_wanted = self.signs && self.tally.commit.is_none();
        let unsigned = self.rules.next_unsigned().filter(|_| is_wanted)?;
        Some(unsigned.signing_hash(&self.tally.committee.scope))
    }

    /// Takes the signature of [`OpenHeight::next_to_sign`]. It leaves once the journal is durable.
    pub fn signed(&mut self, signature: Signature, log: &mut Log) {
        let (validator, mut messages) = (self.own, Vec::new());
        match self.rules.next_unsigned() {
            None => return,
            Some(Unsigned::Vote(content)) => {
                let vote = Signed { content, validator, signature };
                messages.push(BftMessage::Votes(Votes(vec![vote])));
                self.apply(Input::OwnVote(vote));
            }
            Some(Unsigned::Proposal(content)) => {
                let signed = Signed { content, validator, signature };
                let polka = content.valid_round.and_then(|round| self.tally.polka(round));
                messages.extend(polka.cloned().map(BftMessage::Polka));
                let body = self.bodies.get(&content.body).map(|body| body.bytes.clone());
                messages.push(BftMessage::proposal(signed, body));
                self.apply(Input::OwnProposal(signed));
            }
        }
        log.append(&Record::Journal((self.tally.height, std::mem::take(&mut self.unwritten))));
        messages.into_iter().for_each(|message| log.hold(message));
    }
}
