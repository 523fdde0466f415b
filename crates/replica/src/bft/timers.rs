//! When a validator stops waiting. No timeout can harm safety, however early it comes.
//!
//! An idle chain stays in round 0, with no timer running. One liar cannot start it: that takes
//! waiting work, a proposal, or the votes of more members than may lie. A wait that cannot succeed
//! ends at once. Timers count ticks, so a process that was paused blames no peer.

use tributary_chain::consensus::VoteKind;

use super::engine::Engine;
use super::height::OpenHeight;
use super::log::Timeout;
use crate::config::ReplicaConfig;

/// Timeouts grow up to this round. By default a proposal then has 10 s, and each kind of vote 6 s.
const GROWING_ROUNDS: u32 = 30;
/// A sync lengthens the timeouts as if it took at most so many spans of silence.
const SYNC_SILENCES_MAX: u64 = 4;

/// Durations in ticks.
#[derive(Debug, Clone, Copy)]
pub(super) struct Timing {
    /// Between repetitions of what may be lost.
    pub repeat: u64,
    /// After which a silent peer counts as dead.
    pub silence: u64,
}

impl Timing {
    pub fn of(config: &ReplicaConfig) -> Self {
        // The first tick of a wait may come at once.
        let repeat = u64::from(config.heartbeat_ticks.max(2));
        Self { repeat, silence: u64::from(config.election_ticks).max(5 * repeat) }
    }

    pub const fn status_interval(self) -> u64 {
        2 * self.repeat
    }

    fn of_timeout(self, timeout: Timeout, round: u32) -> u64 {
        let round = u64::from(round.min(GROWING_ROUNDS));
        match timeout {
            Timeout::Propose => self.silence * (2 + round) / 2,
            Timeout::Prevote | Timeout::Precommit => 2 * self.repeat * (1 + round),
        }
    }
}

/// The ticks that an open height has waited.
#[derive(Debug, Default)]
pub(super) struct Waited {
    /// In this round, in the order of [`Timeout::ALL`].
    pub for_timeouts: [u64; 3],
    /// Since the last input of the rules.
    pub for_news: u64,
    pub for_body: u64,
    /// Since a peer has reported the decision.
    pub for_decision: u64,
}

impl OpenHeight {
    /// Whether an honest validator may be waiting for the end of this height.
    pub(super) fn is_under_way(&self) -> bool {
        self.round() > 0
            || !self.rules.awaits(Timeout::Propose)
            || self.tally.proposal(0).is_some()
            || self.tally.votes(0, VoteKind::Prevote).count() >= self.tally.committee.witnesses()
    }

    pub(super) fn tick(&mut self, work_waits: bool, is_decided_elsewhere: bool) {
        let count = |ticks: u64, goes_on: bool| if goes_on { ticks + 1 } else { 0 };
        let is_armed = work_waits || self.is_under_way();
        for (timeout, ticks) in Timeout::ALL.into_iter().zip(&mut self.waited.for_timeouts) {
            *ticks = count(*ticks, is_armed && self.rules.awaits(timeout));
        }
        self.waited.for_news = count(self.waited.for_news, self.is_under_way());
        self.waited.for_body = count(self.waited.for_body, self.missing_body().is_some());
        self.waited.for_decision = count(self.waited.for_decision, is_decided_elsewhere);
    }
}

impl Engine {
    pub(super) fn due_timeout(&self) -> Option<Timeout> {
        let open = self.open.as_ref().filter(|open| open.tally.commit.is_none())?;
        // The others sync before they send too, and their disks may be as slow as this one.
        let for_disks = 2 * self.log.sync_ticks().min(SYNC_SILENCES_MAX * self.timing.silence);
        let limit = |timeout| self.timing.of_timeout(timeout, open.round()) + for_disks;
        if open.waited.for_news > 2 * limit(Timeout::Propose) && self.is_left_behind(open) {
            return Some(Timeout::Precommit);
        }
        let is_due = |&(timeout, ticks): &(Timeout, u64)| {
            open.rules.awaits(timeout) && (ticks > limit(timeout) || self.is_futile(open, timeout))
        };
        let (timeout, _) = Timeout::ALL.into_iter().zip(open.waited.for_timeouts).find(is_due)?;
        (!self.is_outrun()).then_some(timeout)
    }

    /// While an epoch is awaited, a peer cannot pass on the votes that took it to a later round. So
    /// its report ends a stalled round, if a quorum has come as far as this one.
    fn is_left_behind(&self, open: &OpenHeight) -> bool {
        let (committee, round) = (&open.tally.committee, Some(open.round()));
        let round_of = |member| self.peers.round_at(member, open.tally.height);
        committee.scope.is_provisional()
            && committee.members().any(|member| round_of(member) > round)
            && committee.count(|it| it == self.own || round_of(it) >= round) >= committee.quorum()
    }

    fn is_futile(&self, open: &OpenHeight, timeout: Timeout) -> bool {
        let (tally, committee, round) = (&open.tally, &open.tally.committee, open.round());
        let members = committee.members().count();
        let is_blocked = |kind| tally.count_for(round, kind, None) > members - committee.quorum();
        let is_complete = |kind| {
            let has_voted = |member| tally.vote_of(member, round, kind).is_some();
            committee.members().all(|member| has_voted(member) || self.peers.is_dead(member))
        };
        // Later rounds take their time. So they cannot spin, and a polka that a liar has shown to
        // one validator reaches all within its round.
        let is_over = |kind| (round as usize) < members && (is_blocked(kind) || is_complete(kind));
        match timeout {
            Timeout::Propose => {
                is_blocked(VoteKind::Prevote)
                    || tally.proposal(round).is_none() && self.is_skipped(committee.proposer(round))
            }
            Timeout::Prevote => tally.polka(round).is_none() && is_over(VoteKind::Prevote),
            Timeout::Precommit => {
                // With that many, a liar may have completed a polka at one peer, which is then locked.
                // The next proposers would fail unless they get that polka in this round.
                let for_bodies =
                    tally.votes(round, VoteKind::Prevote).filter(|it| it.content.body.is_some());
                for_bodies.count() < committee.witnesses() && is_over(VoteKind::Precommit)
            }
        }
    }

    /// Whether this member cannot propose, while another one can.
    fn is_skipped(&self, proposer: u16) -> bool {
        let can_propose = |member| match member == self.own {
            true => Some(self.can_propose()),
            false => self.peers.can_propose(member),
        };
        can_propose(proposer) == Some(false)
            && self.hears_quorum()
            && self.committee.members().any(|member| can_propose(member) == Some(true))
    }
}
