//! Checks what peers send before the rules see it.
//!
//! A liar cannot fill memory or disk with rounds: a vote counts only up to one round after that of
//! an honest validator.
//!
//! While a restored chain awaits its epoch, another restore of the same backup makes valid
//! signatures too. Then a vote or proposal counts only from its signer's own connection, and a
//! quorum only if more members than may lie have sent the same themselves.

use bytes::Bytes;
use tributary_chain::Body;
use tributary_chain::consensus::{RoundVote, Signed, VoteKind};
use tributary_types::{BlockHeight, Hash};

use super::bodies::HeldBody;
use super::engine::Engine;
use super::height::OpenHeight;
use super::log::Input;
use super::message::{BftMessage, BodyBytes, BodyReply, Claim, Decision, Proposal, QuorumVotes};
use crate::effect::PeerError;

impl Engine {
    /// Takes a message of the authenticated validator `from`.
    ///
    /// # Errors
    /// No honest peer sends this message, or one that had to wait for its height.
    pub fn receive(&mut self, from: u16, message: BftMessage) -> Result<(), PeerError> {
        self.is_status_due |= !self.peers.is_heard(from);
        let peer = self.peers.hear(from, &self.committee)?;
        let refusal = peer.refusal.take();
        match message {
            BftMessage::Status(status) => (peer.status, peer.has_ended) = (Some(status), false),
            BftMessage::Proposal(proposal) => self.take_claim(from, Claim::Proposal(proposal))?,
            BftMessage::Polka(polka) => self.take_claim(from, Claim::Polka(polka))?,
            BftMessage::Votes(votes) => {
                votes.0.into_iter().try_for_each(|it| self.take_claim(from, Claim::Vote(it)))?;
            }
            BftMessage::Decisions(decisions) => {
                self.catch_up.answered(from, &decisions);
                for mut decision in decisions.0 {
                    // Otherwise a small body that is kept would keep the whole message in memory.
                    decision.body = BodyBytes(Bytes::copy_from_slice(&decision.body.0));
                    self.take_claim(from, Claim::Decision(decision))?;
                }
            }
            BftMessage::Body(reply) => self.take_body(reply),
            BftMessage::BodyRequest(request) => self.serve_body(from, request),
            BftMessage::DecisionRequest(height) => self.serve_decisions(from, height),
            BftMessage::Probe(probe) => self.answer_probe(from, probe),
            BftMessage::ProbeReply(reply) => self.probes.answered(from, reply),
        }
        refusal.map_or(Ok(()), Err)
    }

    pub(super) fn take_claim(&mut self, from: u16, claim: Claim) -> Result<(), PeerError> {
        let height = claim.height();
        if height <= self.decided() {
            return self.take_late(from, claim);
        }
        if self.doubts_history() {
            return Ok(());
        }
        let Some(open) = self.open.as_mut().filter(|open| open.tally.height == height) else {
            if let Some(peer) = self.peers.get_mut(from) {
                if let Some(status) = &mut peer.status {
                    status.decided = status.decided.max(BlockHeight::new(height.get() - 1));
                }
                peer.early.push(claim);
            }
            return Ok(());
        };
        let result = match claim {
            Claim::Vote(vote) => {
                let round_of = |member| self.peers.round_at(member, height);
                let before = vote.content.round.saturating_sub(1);
                if before > open.round() && Some(before) > self.committee.witnessed(round_of) {
                    return Ok(());
                }
                open.take_vote(from, vote, self.own)
            }
            Claim::Proposal(proposal) => open.take_proposal(from, *proposal),
            Claim::Polka(polka) => open.take_polka(polka),
            Claim::Decision(decision) => {
                open.take_decision(from, decision).inspect(|()| self.catch_up.is_fetching = true)
            }
        };
        self.evidence.append(&mut open.tally.evidence);
        result
    }

    /// A claim of a decided height can only be evidence.
    fn take_late(&mut self, from: u16, claim: Claim) -> Result<(), PeerError> {
        let height = claim.height();
        let Some(tally) = self.past.iter_mut().find(|it| it.height == height) else {
            return Ok(());
        };
        let last = tally.commit.as_ref().map_or(0, |commit| commit.round);
        match claim {
            Claim::Vote(vote) if vote.content.round <= last => tally.remember(from, vote)?,
            Claim::Proposal(it) if it.signed.content.round <= last => {
                tally.take_proposal(it.signed)?
            }
            _ => {}
        }
        self.evidence.append(&mut tally.evidence);
        Ok(())
    }

    fn take_body(&mut self, BodyReply { height, body }: BodyReply) {
        if let Some(open) = self.open.as_mut().filter(|open| open.tally.height == height)
            && let Some((_, root)) = open.missing_body()
            && Body::root_of_bytes(&body.0) == root
        {
            open.bodies.insert(root, HeldBody::received(body.0));
            // The proposer may leave this validator out at the next heights too.
            self.catch_up.is_fetching = true;
        }
    }
}

impl OpenHeight {
    fn is_provisional(&self) -> bool {
        self.tally.committee.scope.is_provisional()
    }

    fn take_vote(&mut self, from: u16, vote: Signed<RoundVote>, own: u16) -> Result<(), PeerError> {
        if self.is_provisional() && from != vote.validator {
            return Ok(());
        }
        if !self.tally.needs(&vote) || self.signs && vote.validator == own {
            return self.tally.remember(from, vote);
        }
        self.tally.verify(&vote)?;
        self.apply(Input::Vote(vote));
        Ok(())
    }

    fn take_proposal(&mut self, from: u16, proposal: Proposal) -> Result<(), PeerError> {
        let Proposal { signed, body } = proposal;
        if signed.content.round > self.round() + 1
            || self.is_provisional() && from != signed.validator
        {
            return Ok(());
        }
        self.tally.take_proposal(signed)?;
        let root = signed.content.body;
        body.filter(|_| self.needs_body(root)).map_or(Ok(()), |body| self.keep_body(root, body))
    }

    fn take_polka(&mut self, polka: QuorumVotes) -> Result<(), PeerError> {
        let direct = self.tally.count_for(polka.round, VoteKind::Prevote, Some(polka.body));
        let is_doubtful = self.is_provisional() && direct < self.tally.committee.witnesses();
        if !is_doubtful && self.tally.commit.is_none() && self.tally.polka(polka.round).is_none() {
            self.tally.verify_quorum(&polka, VoteKind::Prevote)?;
            self.apply(Input::Polka(polka));
        }
        Ok(())
    }

    fn take_decision(&mut self, from: u16, decision: Decision) -> Result<(), PeerError> {
        let Decision { precommits, body } = decision;
        let (round, root) = (precommits.round, precommits.body);
        if self.tally.commit.is_none() {
            self.tally.verify_quorum(&precommits, VoteKind::Precommit)?;
            self.reported.insert(from, root);
            let confirming = self.tally.committee.count(|member| {
                self.reported.get(&member) == Some(&root)
                    || self.tally.has_voted_for(member, round, VoteKind::Precommit, root)
            });
            if !self.is_provisional() || confirming >= self.tally.committee.witnesses() {
                self.tally.commit = Some(precommits);
            }
        }
        if self.needs_body(root) { self.keep_body(root, body) } else { Ok(()) }
    }

    fn keep_body(&mut self, root: Hash, body: BodyBytes) -> Result<(), PeerError> {
        if self.bodies.contains_key(&root) {
            return Ok(());
        }
        if Body::root_of_bytes(&body.0) != root {
            return Err(PeerError::Bft("the body is not the one that was signed"));
        }
        self.bodies.insert(root, HeldBody::received(body.0));
        Ok(())
    }
}
