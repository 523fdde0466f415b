//! Moves leadership while the chain runs: away from a drained replica, and back to the chain's
//! preferred validator. Chains prefer different validators, so their leaders spread.
//!
//! Each follower tells the leader whether it would lead: its [`Offer`].
//!
//! The leader proposes nothing until its blocks in flight are committed and the successor has them
//! all. Only then it hands over, so no outcome becomes unknown. Requests that wait get `NotLeader`.
//!
//! Under BFT the proposer names its successor in a block instead ([`crate::duties`]).
//!
//! Elections do not change: a drained replica votes, and leads if no other one can.

use crate::engine::Offer;
use crate::replica::Replica;

/// How long the preferred validator follows without a fault before it asks to lead. So a machine
/// that keeps failing does not keep taking the chain with it.
pub const PROBATION_MS: u64 = 60_000;
/// Most committed entries that a successor may lack, or have to execute.
const BACKLOG_ENTRIES_MAX: u64 = 8;
/// A few heartbeats.
const OFFER_AGE_MS_MAX: u64 = 500;
/// How long blocks are held back until the successor has the log.
const HOLD_BACK_MS_MAX: u64 = 500;
/// Pause after a drained leader has failed to hand over. Other leaders pause for [`PROBATION_MS`].
const RETRY_PAUSE_MS: u64 = 5_000;

/// What the operator wants of this replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct LeadPolicy {
    pub is_drained: bool,
    /// Whether leadership moves to the preferred validator, from this replica or to it.
    pub spreads: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Handover {
    policy: LeadPolicy,
    follows_since_ms: Option<u64>,
    /// The operator has ended a drain, and so vouches for this replica.
    skips_probation: bool,
    attempt: Option<Attempt>,
    next_attempt_ms: u64,
}

#[derive(Debug, Clone, Copy)]
struct Attempt {
    successor: u16,
    began_ms: u64,
    /// Whether the engine has been told.
    is_ordered: bool,
}

impl Handover {
    pub fn role_changed(&mut self, leads: bool) {
        (self.attempt, self.next_attempt_ms) = (None, 0);
        self.skips_probation &= !leads;
    }
}

impl Replica {
    /// It stays in force until the next call.
    pub fn handle_lead_policy(&mut self, policy: LeadPolicy) {
        let handover = &mut self.handover;
        handover.skips_probation |= handover.policy.is_drained && !policy.is_drained;
        handover.policy = policy;
    }

    /// Whether this replica is to lead while all is well.
    pub(crate) fn should_lead(&self) -> bool {
        self.handover.policy.spreads && self.preferred() == Some(self.config.validator)
    }

    /// Call once for each tick.
    pub(crate) fn plan_handover(&mut self) {
        let offer = self.own_offer();
        if self.engine.is_bft() {
            self.duties.own_offer = if self.can_sign() { offer } else { Offer::Declines };
            return;
        }
        self.engine.set_offer(offer);
        if self.resigning {
            self.hand_over();
        }
        if !self.is_leader() || self.resigning {
            self.handover.attempt = None;
            return;
        }
        let (now_ms, is_drained) = (self.now_ms(), self.handover.policy.is_drained);
        let Some(attempt) = self.handover.attempt else {
            let successor = self.successor().filter(|_| now_ms >= self.handover.next_attempt_ms);
            let begin = |successor| Attempt { successor, began_ms: now_ms, is_ordered: false };
            self.handover.attempt = successor.map(begin);
            return;
        };
        let is_late = now_ms > attempt.began_ms.saturating_add(HOLD_BACK_MS_MAX);
        let has_failed = match attempt.is_ordered {
            true => !self.engine.is_transferring_leadership(),
            false => is_late && !is_drained,
        };
        if has_failed {
            let pause_ms = if is_drained { RETRY_PAUSE_MS } else { PROBATION_MS };
            (self.handover.attempt, self.handover.next_attempt_ms) = (None, now_ms + pause_ms);
        } else if is_late && !attempt.is_ordered {
            self.order(attempt);
        }
    }

    /// `None` if the leader may propose. Otherwise whether the engine got something to do.
    pub(crate) fn continue_handover(&mut self) -> Option<bool> {
        let attempt = self.handover.attempt?;
        let is_due = !attempt.is_ordered
            && self.in_flight.is_empty()
            && self.engine.has_whole_log(attempt.successor);
        if is_due {
            self.order(attempt);
        }
        Some(is_due)
    }

    /// Hands over at once to a follower that would lead. False if there is none.
    pub(crate) fn hand_over_if_accepted(&mut self) -> bool {
        let accepts = |it: &u16| matches!(self.offer_of(*it), Offer::Accepts | Offer::Asks);
        let members = &self.ledger.validators().numbers;
        let successor = members.iter().copied().find(accepts);
        successor.inspect(|successor| self.engine.transfer_leadership_to(*successor)).is_some()
    }

    fn order(&mut self, attempt: Attempt) {
        self.handover.attempt = Some(Attempt { is_ordered: true, ..attempt });
        self.engine.transfer_leadership_to(attempt.successor);
    }

    fn preferred(&self) -> Option<u16> {
        let members = &self.ledger.validators().numbers;
        members.get(usize::from(self.config.chain.get()).checked_rem(members.len())?).copied()
    }

    fn own_offer(&mut self) -> Offer {
        let (status, now_ms) = (self.status(), self.now_ms());
        let follows = status.leader.is_some_and(|leader| leader != self.config.validator)
            && !status.is_catching_up
            && !status.lacks_sealed_pages
            && !status.recovering_lost_disk;
        let since = &mut self.handover.follows_since_ms;
        *since = follows.then(|| since.unwrap_or(now_ms));
        let (Some(since_ms), Some(commit)) = (*since, status.leader_commit) else {
            return Offer::Declines;
        };
        let is_behind = commit > status.applied.saturating_add(BACKLOG_ENTRIES_MAX);
        let is_proven = self.handover.skips_probation || now_ms >= since_ms + PROBATION_MS;
        if is_behind || self.handover.policy.is_drained || self.resigning {
            Offer::Declines
        } else if is_proven && self.should_lead() {
            Offer::Asks
        } else {
            Offer::Accepts
        }
    }

    pub(crate) fn successor(&self) -> Option<u16> {
        let (policy, validators) = (self.handover.policy, self.ledger.validators());
        let preferred = self.preferred()?;
        if !policy.is_drained {
            let is_due = policy.spreads && validators.change.is_none();
            return (is_due && self.offer_of(preferred) == Offer::Asks).then_some(preferred);
        }
        let leaving = validators.change.and_then(|change| change.remove);
        let offering = |wanted: &[Offer]| -> Vec<u16> {
            let staying = validators.numbers.iter().copied().filter(|it| Some(*it) != leaving);
            staying.filter(|number| wanted.contains(&self.offer_of(*number))).collect()
        };
        let willing = offering(&[Offer::Accepts, Offer::Asks]);
        if willing.contains(&preferred) {
            return Some(preferred);
        }
        let choice = if willing.is_empty() { offering(&[Offer::Unknown]) } else { willing };
        // The chains that prefer this validator go to different ones.
        let turn = usize::from(self.config.chain.get()) / validators.numbers.len();
        choice.get(turn.checked_rem(choice.len())?).copied()
    }

    /// A follower that is silent or lacks entries declines, whatever it has said.
    fn offer_of(&self, validator: u16) -> Offer {
        let is_near = |matched: u64| matched + BACKLOG_ENTRIES_MAX >= self.engine.commit();
        let has_log = self.engine.confirmed_by(validator).is_some_and(is_near);
        let of_raft = self.engine.offer_of(validator).filter(|_| has_log);
        match of_raft.or_else(|| self.standing_offer_of(validator)) {
            Some((offer, at_ms))
                if self.now_ms() <= at_ms + OFFER_AGE_MS_MAX && !self.gone.contains(&validator) =>
            {
                offer
            }
            _ => Offer::Declines,
        }
    }
}
