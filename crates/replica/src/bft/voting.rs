//! The way of a height: it opens, gets a body, is voted on, and is decided.
//!
//! The replica makes the bodies of this validator, and judges the new ones of others. A body that
//! has had a polka is not judged again.

use bytes::Bytes;
use tributary_chain::Body;
use tributary_chain::consensus::VoteKind;
use tributary_types::{BlockHeight, Hash, Signature};

use super::blocks::Block;
use super::bodies::{HeldBody, has_step};
use super::engine::Engine;
use super::height::OpenHeight;
use super::log::{Input, Record, Timeout};
use super::message::{BftMessage, BodyBytes, Claim, Decision};

/// Most decided blocks that wait to be executed.
const UNEXECUTED_BLOCKS_MAX: u64 = 2;
/// Most executed blocks whose decisions are not on this replica's disk.
const UNSYNCED_BLOCKS_MAX: u64 = 8;
/// Decided heights at which a second signature is still noticed.
const PAST_HEIGHTS_MAX: usize = 64;

/// A round with its proposer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Turn {
    pub height: BlockHeight,
    pub round: u32,
    pub proposer: u16,
}

/// A new body of another validator.
pub(crate) struct Candidate<'a> {
    pub turn: Turn,
    pub bytes: &'a Bytes,
    pub body: &'a Body,
}

impl Engine {
    /// The turn in which this validator may propose a new body now.
    pub fn wants_body(&self) -> Option<Turn> {
        let open = self.open.as_ref().filter(|open| open.signs && open.rules.wants_body())?;
        (open.tally.commit.is_none() && !self.is_outrun()).then(|| turn_of(open))
    }

    /// Returns the body's root, or `None` if no body is wanted. Any later round of the height may
    /// still decide it.
    pub fn propose(&mut self, bytes: Vec<u8>, body: &Body) -> Option<Hash> {
        let (turn, root) = (self.wants_body()?, Body::root_of_bytes(&bytes));
        let open = self.open.as_mut()?;
        let held = open.bodies.entry(root).or_insert_with(|| HeldBody::own(bytes.into(), body));
        held.write(turn.height, &mut self.log);
        open.apply(Input::Body(root));
        Some(root)
    }

    /// The body that waits for [`Engine::judged`]. Without an answer, its round times out.
    pub fn next_to_judge(&self) -> Option<Candidate<'_>> {
        let open = self.open.as_ref().filter(|it| it.signs && it.rules.awaits(Timeout::Propose))?;
        let (signed, held) = open.waiting_proposal()?;
        let body = held.decoded.as_ref().filter(|_| signed.content.valid_round.is_none())?;
        Some(Candidate { turn: turn_of(open), bytes: &held.bytes, body })
    }

    pub fn judged(&mut self, is_acceptable: bool) {
        if self.next_to_judge().is_some()
            && let Some(open) = &mut self.open
            && let Some((signed, _)) = open.waiting_proposal()
        {
            match is_acceptable {
                true => open.accept(signed, &mut self.log),
                false => open.apply(Input::Timeout(Timeout::Propose)),
            }
        }
    }

    /// What the external key should sign.
    pub fn next_to_sign(&self) -> Option<Hash> {
        self.open.as_ref().filter(|_| self.key.is_none())?.next_to_sign()
    }

    /// Takes a verified signature of the external key, unless it comes too late.
    pub fn signed(&mut self, message: Hash, signature: Signature) {
        if let Some(open) = self.open.as_mut().filter(|it| it.next_to_sign() == Some(message)) {
            open.signed(signature, &mut self.log);
        }
    }

    /// Returns whether a height has opened.
    pub(super) fn open_next_height(&mut self) -> bool {
        let decided = self.decided();
        if self.open.is_some()
            || self.log.is_installing()
            || self.blocks.released < decided
            || !self.knows_committee()
            || decided.get() >= self.executed.get() + UNEXECUTED_BLOCKS_MAX
        {
            return false;
        }
        let (height, committee) = (decided.next(), self.committee.clone());
        let mut open = OpenHeight::new(height, committee, self.own, self.probes.remembers());
        open.replay(std::mem::take(&mut self.journal));
        self.open = Some(open);
        let was_fetching = std::mem::take(&mut self.catch_up.is_fetching);
        let mut early = self.peers.take_early(height);
        // If the precommits decide the height, no prevote is verified.
        early.sort_by_key(
            |(_, claim)| matches!(claim, Claim::Vote(it) if it.content.kind == VoteKind::Prevote),
        );
        for (from, claim) in early {
            if let Err(error) = self.take_claim(from, claim)
                && let Some(peer) = self.peers.get_mut(from)
            {
                peer.refusal = Some(error);
            }
        }
        if was_fetching {
            self.ask_for_decisions();
        }
        true
    }

    /// Does all that the rules allow at the open height.
    pub(super) fn vote(&mut self) {
        while let Some(open) = self.open.as_mut().filter(|open| open.rules.failure().is_none()) {
            if let Some(key) = &self.key
                && let Some(message) = open.next_to_sign()
            {
                open.signed(key.sign(&message), &mut self.log);
            } else if !open.settle_proposal(&mut self.log) {
                let (Some(due), Some(open)) = (self.due_timeout(), &mut self.open) else { return };
                open.apply(Input::Timeout(due));
            }
        }
    }

    /// Ends the open height if a quorum has precommitted a body that is here.
    pub(super) fn decide(&mut self) {
        let Some(open) = &mut self.open else { return };
        let Some(precommits) = open.tally.commit.clone() else { return };
        let Some(mut body) = open.bodies.remove(&precommits.body) else { return };
        let Some(OpenHeight { tally, .. }) = self.open.take() else { return };
        let height = tally.height;
        body.write(height, &mut self.log);
        self.log.append(&Record::Decision(precommits.clone()));
        let index = self.log.last_index();
        let is_urgent =
            body.has_requests && !has_step(&body.bytes) && self.blocks_for_checkpoint == 0;
        self.blocks_for_checkpoint = self.blocks_for_checkpoint.saturating_sub(1);
        let synced = BlockHeight::new(height.get().saturating_sub(UNSYNCED_BLOCKS_MAX));
        // The quorum may include this validator's precommit, which a crash could still undo.
        let needed = self.log.signed_index().max(self.blocks.index_of(synced));
        if !is_urgent || self.log.is_unwritten(self.commit()) {
            self.log.flush();
        }
        // With this proposal, those that have the decided one can prove that its signer has lied.
        let rival =
            tally.proposal(precommits.round).filter(|it| it.content.body != precommits.body);
        if let Some(rival) = rival.filter(|rival| rival.validator != self.own) {
            self.broadcast(&BftMessage::proposal(rival, None));
        }
        self.failed_rounds += u64::from(precommits.round);
        self.is_status_due |= self.probes.recovers_with(height, index, &tally.committee);
        let decision = Decision { precommits, body: BodyBytes(body.bytes) };
        let waits_for = if is_urgent { needed } else { index };
        self.blocks.push(Block { decision, index, waits_for, decoded: body.decoded });
        self.past.push_front(tally);
        self.past.truncate(PAST_HEIGHTS_MAX);
    }
}

fn turn_of(open: &OpenHeight) -> Turn {
    let round = open.round();
    Turn { height: open.tally.height, round, proposer: open.tally.committee.proposer(round) }
}
