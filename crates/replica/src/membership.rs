//! Carries out a change of the validators that the ledger has recorded
//! ([`tributary_ledger::validators`]).
//!
//! While a change is open, every replica that is up to date sends a [`ChangeNotice`] with its clock
//! notice. From these the leader decides when to propose each step:
//!
//! - *Decide* needs notices of a quorum of the next set, and of the joining validator. So no set
//!   comes into force that cannot commit and sign. Before a removal, that quorum must have all old
//!   blocks and [sealed pages](crate::sealed_check) too, and a leader that leaves hands over first.
//! - *Switch* needs signatures of a quorum of the present set. Validators sign only what is decided,
//!   so an aborted set never gets a succession.
//!
//! The old quorum commits the switch, but the new one must sign it, and until then no snapshot can be
//! proved. So a quorum of the next set must be able to get there by the log alone: the leader holds
//! blocks back until that quorum has its whole log, and again until the switch is executed. Every
//! replica keeps the switch in its log until the new set has certified a header.
//!
//! Under BFT the quorum of the next set is one for ordering, and every validator checks it. No blocks
//! are held back, because any peer serves decided blocks.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::certificate::Vote;
use tributary_chain::succession::{Succession, ValidatorStep};
use tributary_ledger::EngineState;

use crate::effect::{Effect, Fatality, PeerError};
use crate::peer::{ChangeNotice, PeerMessage};
use crate::replica::Replica;
use crate::validators::CLOCK_INTERVAL_MS;

/// Milliseconds after which a notice no longer shows that its sender is up.
const NOTICE_AGE_MS_MAX: u64 = 3 * CLOCK_INTERVAL_MS;
/// Most committed entries that a replica may lack to count as up to date.
const BACKLOG_ENTRIES_MAX: u64 = 64;
/// Milliseconds between two attempts to hand over or to switch. Requests wait or are refused during one.
const ATTEMPT_INTERVAL_MS: u64 = 3_000;
/// Most milliseconds of an attempt to switch, in which the next set takes the rest of the log.
const HOLD_BACK_MS_MAX: u64 = 200;

/// What a change, or the wait for an [epoch](crate::epoch), asks of the leader now.
pub(crate) enum Duty {
    Propose(ValidatorStep),
    HoldBlocksBack,
}

/// See the module head.
#[derive(Debug, Default)]
pub(crate) struct Membership {
    /// The revision of the ledger's validators that the engine and the votes have.
    revision: u64,
    /// The last notice of each validator about that revision, with the time of its arrival.
    notices: BTreeMap<u16, (ChangeNotice, u64)>,
    lacks_blocks: bool,
    attempted_at_ms: Option<u64>,
}

impl Membership {
    pub fn at(revision: u64) -> Self {
        Self { revision, ..Self::default() }
    }

    /// Milliseconds since the last attempt began. `None` if a new one begins now.
    fn attempt(&mut self, now_ms: u64) -> Option<u64> {
        let age_ms = self.attempted_at_ms.map(|at_ms| now_ms.saturating_sub(at_ms));
        let age_ms = age_ms.filter(|age_ms| *age_ms < ATTEMPT_INTERVAL_MS);
        if age_ms.is_none() {
            self.attempted_at_ms = Some(now_ms);
        }
        age_ms
    }
}

impl Replica {
    /// Whether this replica's archive lacks old blocks. No validator leaves before a quorum of the
    /// others has them all.
    pub fn handle_archive_state(&mut self, lacks_blocks: bool) {
        self.membership.lacks_blocks = lacks_blocks;
    }

    /// Tells the engine and the votes of a change in the ledger. Call it before the ledger's header
    /// is recorded.
    pub(crate) fn follow_validators(&mut self) {
        let validators = self.ledger.validators();
        if validators.revision == self.membership.revision {
            return;
        }
        self.membership.revision = validators.revision;
        self.membership.notices.clear();
        self.membership.attempted_at_ms = None;
        let (validator, found) = (self.config.validator, self.config.public_key());
        if let Some(expected) = validators.key_of(validator).filter(|key| *key != found) {
            return self.stop(Fatality::WrongKey { validator, expected, found });
        }
        self.gone.retain(|number| validators.key_of(*number).is_some());
        self.lost_disks.retain(|number, _| validators.is_member(*number));
        self.votes.set_members(validators, self.ledger.header().height);
        if let Err(fatality) = self.engine.set_members(validators) {
            return self.stop(fatality);
        }
        self.end_sealed_check();
        self.send_clock_notice_soon();
    }

    pub(crate) fn send_change_notice(&mut self) {
        let validators = self.ledger.validators();
        let Some((next, _)) = validators.next() else { return };
        let applied = self.engine.last_applied().index;
        let is_near = |commit: u64| commit <= applied.saturating_add(BACKLOG_ENTRIES_MAX);
        if self.engine.is_recovering_lost_disk()
            || self.sealed.lacks_pages()
            || !self.can_sign()
            || !self.engine.leader_commit().is_some_and(is_near)
        {
            return;
        }
        let signs = validators.is_decided && validators.is_member(self.config.validator);
        let hash = Succession::signing_hash(&self.cluster, self.config.chain, &next);
        let notice = ChangeNotice {
            revision: validators.revision,
            lacks_blocks: self.awaits_sealed_check() || self.membership.lacks_blocks,
            signature: signs.then(|| self.sign_succession(hash)).flatten(),
        };
        self.membership.notices.insert(self.config.validator, (notice, self.now_ms()));
        for to in self.others() {
            self.emit(Effect::Send { to, message: PeerMessage::Change(notice) });
        }
    }

    pub(crate) fn receive_change_notice(
        &mut self,
        from: u16,
        notice: ChangeNotice,
    ) -> Result<(), PeerError> {
        let validators = self.ledger.validators();
        let next = validators.next().filter(|_| notice.revision == validators.revision);
        let (Some((next, _)), Some(key)) = (next, validators.key_of(from)) else { return Ok(()) };
        let hash = Succession::signing_hash(&self.cluster, self.config.chain, &next);
        if notice.signature.is_some_and(|signature| !key.verifies(&hash, &signature)) {
            return Err(PeerError::Succession(from));
        }
        self.membership.notices.insert(from, (notice, self.now_ms()));
        Ok(())
    }

    /// The last entry that a checkpoint at `index` lets this replica drop.
    pub(crate) fn droppable_through(&self, index: u64) -> u64 {
        let (validators, present) = (self.ledger.validators(), self.ledger.header().validator_set);
        let is_certified =
            self.votes.last_certificate().is_some_and(|it| it.0.validator_set == present);
        if validators.set.version() > 0 && !is_certified {
            return 0;
        }
        // After a restart the first entry serves only as the base, so it must not be the switch.
        index.saturating_sub(u64::from(validators.is_decided))
    }

    /// For Raft's leader.
    pub(crate) fn validator_duty(&mut self) -> Option<Duty> {
        if self.awaits_epoch() {
            return Some(Duty::HoldBlocksBack);
        }
        if self.ledger.engine() == EngineState::BftOrdered {
            return self.switch_duty();
        }
        let validators = self.ledger.validators();
        let (next, numbers) = validators.next()?;
        if validators.is_decided && self.engine.may_have_open_switch() {
            return Some(Duty::HoldBlocksBack);
        }
        if self.in_flight.iter().any(|block| block.body.step.is_some()) {
            return None;
        }
        if !numbers.contains(&self.config.validator) {
            self.hand_over_to(&self.ready_validators()?);
            return None;
        }
        let step = self.due_step()?;
        if !validators.is_decided {
            return Some(Duty::Propose(step));
        }
        if !self.engine.may_switch() {
            return None;
        }
        if numbers.iter().filter(|it| self.engine.has_whole_log(**it)).count() >= next.quorum() {
            return Some(Duty::Propose(step));
        }
        self.hold_blocks_back_briefly()
    }

    /// From time to time, lets the followers take the rest of the log.
    pub(crate) fn hold_blocks_back_briefly(&mut self) -> Option<Duty> {
        let age_ms = self.membership.attempt(self.now_ms());
        age_ms.is_none_or(|age_ms| age_ms <= HOLD_BACK_MS_MAX).then_some(Duty::HoldBlocksBack)
    }

    /// The validators of the next set that are ready, if they are enough to commit.
    pub(crate) fn ready_validators(&self) -> Option<BTreeSet<u16>> {
        let validators = self.ledger.validators();
        let (next, numbers) = validators.next()?;
        let needs_blocks = validators.joining().is_none() && !validators.is_decided;
        let is_ready = |number: &u16| {
            self.membership.notices.get(number).is_some_and(|(notice, at_ms)| {
                self.now_ms() <= at_ms.saturating_add(NOTICE_AGE_MS_MAX)
                    && !(needs_blocks && notice.lacks_blocks)
            })
        };
        let ready: BTreeSet<u16> = numbers.into_iter().filter(is_ready).collect();
        (ready.len() >= self.commit_quorum_of(&next)).then_some(ready)
    }

    /// The next step of the open change, if the notices allow it.
    pub(crate) fn due_step(&self) -> Option<ValidatorStep> {
        let (ready, validators) = (self.ready_validators()?, self.ledger.validators());
        if !validators.is_decided {
            let joining = validators.joining();
            let has_caught_up = joining.is_none_or(|number| ready.contains(&number));
            return has_caught_up.then_some(ValidatorStep::Decide(validators.revision));
        }
        let vote = |(validator, number)| {
            Some(Vote { validator, signature: self.membership.notices.get(number)?.0.signature? })
        };
        let votes = (0..).zip(&validators.numbers).filter_map(vote);
        let votes: Vec<_> = votes.take(validators.set.quorum()).collect();
        let (next, _) = validators.next().filter(|_| votes.len() == validators.set.quorum())?;
        Some(ValidatorStep::Switch(Succession { next, votes }))
    }

    fn hand_over_to(&mut self, ready: &BTreeSet<u16>) {
        if self.membership.attempt(self.now_ms()).is_none() {
            let unready = self.others().filter(|number| !ready.contains(number)).collect();
            self.engine.transfer_leadership(&unready);
        }
    }
}
