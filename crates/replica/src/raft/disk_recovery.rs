//! How a replica recovers after its disk was lost.
//!
//! Such a replica no longer knows for which candidates it voted and which entries it confirmed. If
//! it started like a new one, its vote could help to elect a leader that lacks entries which were
//! committed with its confirmation. So it sends no votes and no confirmations, and asks the other
//! validators for their terms and logs, until two steps are done:
//!
//! 1. All of them have answered, a quorum of the whole set did so from intact disks, and the one
//!    with the highest term leads. Then this replica follows that leader and confirms entries, but
//!    neither votes nor stands for election.
//! 2. Everything that the leader's log held at that moment is committed and durable here. Then the
//!    replica is back to normal.
//!
//! ```text
//! this replica  DiskRecoveryRequest ─┐                     ┌─ step 1 ── step 2 ── DiskRecovered
//! the others                         └─ DiskRecoveryReply ─┘
//! ```
//!
//! An empty replica knows only the chain's first validators. If they have changed, each answer names
//! the present ones, and the newest of these lists counts.
//!
//! Why this is safe: a candidate knows its own term before it asks for votes. So the highest term
//! in the answers is at least every term in which this replica may have voted. The leader of that
//! term has every committed entry, because this replica has cast no vote since it lost its disk.
//!
//! This is the recovery of Liskov and Cowling ("Viewstamped Replication Revisited", 2012, section
//! 4.3), except that it asks all others instead of a quorum. A validator that was not asked could
//! later win an election with an old vote of this replica (Michael, Ports, Sharma and Szekeres,
//! "Recovering Shared Objects Without Stable Storage", 2017).

use std::collections::{BTreeMap, BTreeSet};

use raft::eraftpb::{Message, MessageType};
use raft::{INVALID_ID, StateRole};
use tributary_chain::certificate::VALIDATORS_MAX;
use tributary_ledger::Validators;
use tributary_types::TimeMs;

use super::engine::{Engine, raft_id};
use super::guard::NUMBER_LIMIT;
use crate::effect::{Effect, Now, PeerError};
use crate::peer::{
    DISK_RECOVERY_INTERVAL_MS, DiskRecoveryReply, DiskRecoveryRequest, KnownMembers, PeerMessage,
    RaftStatus,
};

/// See the module head.
#[derive(Debug, Default)]
pub(super) struct DiskRecovery {
    /// When this process first asked. It identifies the requests of this process.
    since: Option<TimeMs>,
    asked_at_ms: Option<u64>,
    /// The highest status that each of the others reported; `None` if its disk was lost too.
    statuses: BTreeMap<u16, Option<RaftStatus>>,
    /// The log index that must be durable here before this replica votes. `None` in step 1.
    catch_up_to: Option<u64>,
    /// The newest validators that an answer has named.
    reported: Option<KnownMembers>,
    /// Validators that were added after this replica's state, and have sent it something.
    added: BTreeSet<u16>,
}

impl DiskRecovery {
    /// Records an answer. Answers may arrive out of order, so the highest one counts.
    fn record(&mut self, from: u16, status: Option<RaftStatus>) {
        let known = self.statuses.entry(from).or_default();
        *known = (*known).max(status);
    }

    /// The newer of the reported validators and those of this replica's state.
    fn members(&self, executed: &Validators) -> KnownMembers {
        let reported = self.reported.clone().filter(|it| it.revision > executed.revision);
        reported.unwrap_or_else(|| KnownMembers::of(executed))
    }

    /// The leader of the highest term and its status, once enough validators have answered.
    fn leader(&self, known: &KnownMembers, own: u16) -> Option<(u16, RaftStatus)> {
        let answers = known.others(own).map(|from| Some((from, *self.statuses.get(&from)?)));
        let answers = answers.collect::<Option<Vec<_>>>()?;
        let intact = answers.into_iter().filter_map(|(from, status)| Some((from, status?)));
        let voters = intact.clone().filter(|(from, _)| known.members.contains(from)).count();
        let highest = intact.max_by_key(|(_, status)| *status)?;
        (2 * voters > known.members.len() && highest.1.leads).then_some(highest)
    }
}

impl KnownMembers {
    fn of(validators: &Validators) -> Self {
        let (members, joining) = (validators.numbers.clone(), validators.joining());
        Self { revision: validators.revision, members, joining }
    }

    fn others(&self, own: u16) -> impl Iterator<Item = u16> + '_ {
        self.members.iter().copied().chain(self.joining).filter(move |number| *number != own)
    }
}

impl Engine {
    pub fn is_recovering_lost_disk(&self) -> bool {
        self.disk_recovery.is_some()
    }

    /// A validator that was added after this replica's state has sent something. All first
    /// validators may have left, so a replica that recovers asks this one too.
    pub fn ask_too(&mut self, validator: u16) {
        if let Some(disk_recovery) = &mut self.disk_recovery
            && disk_recovery.added.len() < VALIDATORS_MAX
        {
            disk_recovery.added.insert(validator);
        }
    }

    /// Whether raft may see this message while the replica recovers: see the module head.
    pub(super) fn may_process(&self, message: &Message) -> bool {
        let Some(disk_recovery) = &self.disk_recovery else { return true };
        let is_of_leader = match message.msg_type {
            MessageType::MsgAppend | MessageType::MsgSnapshot => true,
            // A heartbeat that the leader sent before it learned of the lost disk may commit
            // entries that were only on that disk. raft 0.7.0 would panic on it, so it is dropped.
            MessageType::MsgHeartbeat => message.commit <= self.log().last_index(),
            _ => false,
        };
        disk_recovery.catch_up_to.is_some() && is_of_leader
    }

    /// Time passes: finishes the recovery if that is possible, or asks the others again.
    pub fn continue_disk_recovery(&mut self, now: Now, validators: &Validators) -> Vec<Effect> {
        let (commit, last_index) = (self.commit(), self.durable());
        let Some(disk_recovery) = &mut self.disk_recovery else { return Vec::new() };
        if disk_recovery.catch_up_to.is_some_and(|index| commit.min(last_index) >= index) {
            self.disk_recovery = None;
            return Vec::new();
        }
        let due = |last: u64| now.monotonic_ms >= last.saturating_add(DISK_RECOVERY_INTERVAL_MS);
        if !disk_recovery.asked_at_ms.is_none_or(due) {
            return Vec::new();
        }
        disk_recovery.asked_at_ms = Some(now.monotonic_ms);
        let since = *disk_recovery.since.get_or_insert(now.wall);
        let request = DiskRecoveryRequest { since, last_index };
        let mut asked = disk_recovery.added.clone();
        asked.extend(disk_recovery.members(validators).others(self.config.validator));
        let ask = |to| Effect::Send { to, message: PeerMessage::DiskRecovery(request) };
        asked.into_iter().map(ask).collect()
    }

    /// Returns the answer to a replica that has lost its disk.
    pub fn answer_disk_recovery(
        &mut self,
        from: u16,
        request: DiskRecoveryRequest,
        validators: &Validators,
    ) -> PeerMessage {
        let DiskRecoveryRequest { since, last_index } = request;
        let status = self.disk_recovery.is_none().then(|| self.raft_status());
        self.forget_lost_entries(from, last_index);
        let reply = DiskRecoveryReply { since, status };
        match validators.revision {
            0 => PeerMessage::DiskRecoveryReply(reply),
            _ => PeerMessage::DiskRecoveryMembers((reply, KnownMembers::of(validators))),
        }
    }

    /// Takes another replica's answer.
    pub fn receive_disk_recovery_reply(
        &mut self,
        from: u16,
        reply: DiskRecoveryReply,
        members: Option<KnownMembers>,
        validators: &Validators,
    ) -> Result<(), PeerError> {
        let DiskRecoveryReply { since, status } = reply;
        if status.is_some_and(|status| status.term.max(status.last_index) >= NUMBER_LIMIT) {
            return Err(PeerError::Raft("a number out of range"));
        }
        let is_unsound = |it: &KnownMembers| {
            it.members.len() > VALIDATORS_MAX || !it.members.is_sorted_by(|a, b| a < b)
        };
        if members.as_ref().is_some_and(is_unsound) {
            return Err(PeerError::Raft("too many validators, or out of order"));
        }
        let is_ours = |disk_recovery: &&mut DiskRecovery| disk_recovery.since == Some(since);
        let Some(disk_recovery) = self.disk_recovery.as_mut().filter(is_ours) else {
            return Ok(());
        };
        disk_recovery.record(from, status);
        let reported = disk_recovery.reported.take().into_iter().chain(members);
        disk_recovery.reported = reported.max_by_key(|it| it.revision);
        let known = disk_recovery.members(validators);
        if let Some((leader, status)) = disk_recovery.leader(&known, self.config.validator) {
            // If several answers name a leader, the lowest log end is enough: each was sufficient
            // when it was sent.
            let catch_up_to =
                disk_recovery.catch_up_to.map_or(status.last_index, |it| it.min(status.last_index));
            disk_recovery.catch_up_to = Some(catch_up_to);
            self.follow(leader, status.term);
        }
        Ok(())
    }

    /// This node's term and log end.
    fn raft_status(&self) -> RaftStatus {
        let raft = &self.raw.raft;
        let leads = raft.state == StateRole::Leader;
        RaftStatus { term: raft.term, leads, last_index: raft.raft_log.last_index() }
    }

    /// Index of the last entry that is durable here.
    fn durable(&self) -> u64 {
        self.raw.raft.raft_log.persisted
    }

    /// A follower reports that its log ends at `last_index`. If it confirmed later entries before
    /// it lost its disk, forgets that and sends them again.
    fn forget_lost_entries(&mut self, follower: u16, last_index: u64) {
        let last = self.raw.raft.raft_log.last_index();
        let progress = self.raw.raft.mut_prs().get_mut(raft_id(follower));
        if let Some(progress) = progress.filter(|progress| progress.matched > last_index) {
            progress.matched = 0;
            progress.become_probe();
            progress.next_idx = last_index.min(last) + 1;
        }
    }

    /// Follows this leader of `term`, and votes for no other candidate in that term.
    fn follow(&mut self, leader: u16, term: u64) {
        let raft = &mut self.raw.raft;
        if raft.term < term {
            raft.become_follower(term, raft_id(leader));
        }
        if raft.term == term && raft.vote == INVALID_ID {
            raft.vote = raft_id(leader);
        }
        self.pin_election_timeout();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(term: u64, leads: bool, last_index: u64) -> Option<RaftStatus> {
        Some(RaftStatus { term, leads, last_index })
    }

    #[test]
    fn a_leader_counts_once_all_others_have_answered_and_it_has_the_highest_term() {
        let leader = |statuses: &[(u16, Option<RaftStatus>)], others| {
            let mut disk_recovery = DiskRecovery::default();
            statuses.iter().for_each(|(from, status)| disk_recovery.record(*from, *status));
            let own = if others == 2 { 1 } else { 4 };
            let known = KnownMembers { members: (0..=others).collect(), ..Default::default() };
            disk_recovery.leader(&known, own).map(|(leader, status)| (leader, status.last_index))
        };
        let (leads, follows) = (status(3, true, 9), status(3, false, 9));
        assert_eq!(leader(&[(0, leads), (2, follows)], 2), Some((0, 9)));
        assert_eq!(leader(&[(0, leads)], 2), None, "one has not answered");
        assert_eq!(leader(&[(0, leads), (2, None)], 2), None, "two of three disks were lost");
        assert_eq!(leader(&[(0, leads), (2, status(4, false, 9))], 2), None, "an old leader");
        assert_eq!(leader(&[(0, follows), (2, follows)], 2), None, "no validator leads");
        let five = [(0, leads), (1, follows), (2, None), (3, status(2, false, 5))];
        assert_eq!(leader(&five, 4), Some((0, 9)));
        assert_eq!(leader(&five[..3], 4), None);
        let late = [(0, status(5, true, 20)), (2, follows), (0, status(4, true, 30)), (0, None)];
        assert_eq!(leader(&late, 2), Some((0, 20)), "an older answer came later");
    }
}
