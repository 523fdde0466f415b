//! Checks that every raft message of a peer passes before raft 0.7.0 sees it, and workarounds for
//! faults that are fixed only on raft's unreleased master branch.
//!
//! raft 0.7.0 trusts its peers: a message that breaks a rule can panic, which ends the process.
//! This module refuses such a message instead:
//!
//! | message | what raft 0.7.0 does without the check |
//! | --- | --- |
//! | term 0 | takes it for a message of its own process and skips every check of terms |
//! | term or index near 2^64 | overflows |
//! | append at index > 0 with log term 0 | matches beyond the end of its log, then panics |
//! | append with gaps or falling terms | panics, or corrupts the log |
//! | heartbeat with a commit beyond the log | panics (tikv/tikv#7353) |
//! | append, heartbeat or snapshot of a second leader in one term | follows the second leader |
//! | response beyond the leader's log | counts it for entries that the leader has yet to append |
//! | vote for a candidate that has not asked yet | panics: its log is not durable |
//! | snapshot at a committed index, of another term | panics |
//! | timeout-now of a peer that does not lead | starts an election against a live leader |
//! | proposal, read or transfer of leadership | carries it out, or panics if it is empty |
//!
//! The master branch has these corrections since 0.7.0. This crate works without them:
//!
//! - #530: to start an election, 0.7.0 reads all committed entries that are not applied at once.
//!   That is harmless here: these entries are in memory.
//! - #537, #561: they let a node apply entries before they are persisted. This crate never does.
//! - #543: 0.7.0 panics if `applied` lies above `min(committed, persisted)`. Two cases could lead
//!   there. After a restart the checkpoint may be ahead of the saved commit: `recovery` raises the
//!   commit. A snapshot could be applied before it is durable: the engine waits.
//! - #557: a late rejection moves `next_idx` of a probed follower to or below the index that the
//!   follower has acknowledged. The leader would then send entries again that it may have
//!   compacted. [`correct_rejection`] raises the hint of the rejection to the acknowledged index.
//! - #569: 0.7.0 silently drops reads that arrive before the leader's first commit of its term; the
//!   correction only logs that. `reads` holds reads back until that commit.

use raft::eraftpb::{Entry, Message, MessageType};
use raft::{INVALID_ID, Raft, StateRole};

use super::codec::holds_a_body;
use super::log::MemoryLog;

/// Terms and indexes must be below this. Those of honest peers stay below it for longer than any
/// cluster lives.
pub(super) const NUMBER_LIMIT: u64 = 1 << 56;

/// What to do with a message that breaks no rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Pass it to raft.
    Step,
    /// Drop it: it is outdated, and raft must not act on it.
    Ignore,
}

/// Decides whether raft may see a message. The caller has checked that a member of the validator
/// set sent it to this node. A snapshot must also pass [`check_snapshot`].
///
/// # Errors
/// The rule that the message breaks.
pub(super) fn admit(
    raft: &Raft<MemoryLog>,
    message: &mut Message,
) -> Result<Verdict, &'static str> {
    check_numbers(message)?;
    if message.term < raft.term {
        // raft answers or ignores messages of earlier terms without reading their contents.
        return Ok(Verdict::Step);
    }
    if message.msg_type == MessageType::MsgAppendResponse && message.reject {
        refuse_if(message.request_snapshot != 0, "snapshots are not sent on request")?;
        return Ok(correct_rejection(raft, message));
    }
    check_type(raft, message).map(|()| Verdict::Step)
}

fn check_type(raft: &Raft<MemoryLog>, message: &Message) -> Result<(), &'static str> {
    match message.msg_type {
        MessageType::MsgAppend => {
            check_leader(raft, message)?;
            check_append(message)
        }
        MessageType::MsgHeartbeat => {
            check_leader(raft, message)?;
            let beyond = message.commit > raft.raft_log.last_index();
            refuse_if(beyond, "heartbeat commits beyond the log")
        }
        MessageType::MsgSnapshot => check_leader(raft, message),
        MessageType::MsgAppendResponse => {
            let ours = message.term == raft.term && raft.state == StateRole::Leader;
            let beyond = message.index > raft.raft_log.last_index();
            refuse_if(ours && beyond, "response beyond the leader's log")
        }
        MessageType::MsgTimeoutNow => {
            let leader = message.term == raft.term && message.from == raft.leader_id;
            refuse_if(!leader, "timeout-now of a peer that does not lead")
        }
        MessageType::MsgRequestVoteResponse => {
            // A candidate asks for votes only once its whole log is durable. raft asserts that when
            // a vote makes it leader.
            let counts = raft.state == StateRole::Candidate && message.term == raft.term;
            let unasked = raft.raft_log.persisted != raft.raft_log.last_index();
            refuse_if(counts && unasked, "a vote that was not asked for")
        }
        MessageType::MsgRequestVote
        | MessageType::MsgRequestPreVote
        | MessageType::MsgRequestPreVoteResponse
        | MessageType::MsgHeartbeatResponse => Ok(()),
        _ => Err("a type that peers do not send"),
    }
}

fn refuse_if(broken: bool, rule: &'static str) -> Result<(), &'static str> {
    if broken { Err(rule) } else { Ok(()) }
}

fn check_numbers(message: &Message) -> Result<(), &'static str> {
    refuse_if(message.term == 0, "term 0")?;
    let numbers = [
        message.term,
        message.log_term,
        message.index,
        message.commit,
        message.commit_term,
        message.reject_hint,
    ];
    refuse_if(numbers.iter().any(|number| *number >= NUMBER_LIMIT), "a number out of range")?;
    let carries = message.msg_type == MessageType::MsgAppend;
    refuse_if(!carries && !message.entries.is_empty(), "entries where none belong")?;
    let has_state = message.msg_type == MessageType::MsgSnapshot;
    refuse_if(has_state != message.has_snapshot(), "a snapshot where none belongs, or none")
}

/// A term has at most one leader.
fn check_leader(raft: &Raft<MemoryLog>, message: &Message) -> Result<(), &'static str> {
    let known = message.term == raft.term && raft.leader_id != INVALID_ID;
    refuse_if(known && raft.leader_id != message.from, "a second leader in one term")
}

fn check_append(message: &Message) -> Result<(), &'static str> {
    let at_start = message.index == 0;
    refuse_if(at_start != (message.log_term == 0), "log term and index do not fit")?;
    refuse_if(message.log_term > message.term, "log term above the term")?;
    let mut last = (message.index, message.log_term.max(1));
    for entry in message.get_entries() {
        check_entry(entry, last, message.term)?;
        last = (entry.index, entry.term);
    }
    Ok(())
}

fn check_entry(entry: &Entry, last: (u64, u64), term: u64) -> Result<(), &'static str> {
    refuse_if(entry.index != last.0 + 1, "entries are not consecutive")?;
    refuse_if(entry.term < last.1 || entry.term > term, "entry terms are out of order")?;
    refuse_if(!holds_a_body(entry), "an entry that is no block")
}

/// Works around tikv/raft-rs#557: raises the hint of a rejection to the index that the follower has
/// acknowledged, so that raft never probes at or below it.
fn correct_rejection(raft: &Raft<MemoryLog>, message: &mut Message) -> Verdict {
    let ours = message.term == raft.term && raft.state == StateRole::Leader;
    let Some(progress) = raft.prs().get(message.from).filter(|_| ours) else {
        return Verdict::Step;
    };
    if message.index <= progress.matched {
        return Verdict::Ignore;
    }
    let hint = if message.log_term > 0 {
        raft.raft_log.find_conflict_by_term(message.reject_hint, message.log_term).0
    } else {
        message.reject_hint
    };
    // raft probes next at min(index, hint + 1), which is now above the acknowledged index. Log term
    // 0 keeps raft from lowering the hint again.
    message.reject_hint = hint.max(progress.matched);
    message.log_term = 0;
    Verdict::Step
}

/// Checks a snapshot's metadata. Returns whether raft will install the snapshot; if not, raft
/// answers the message without needing the state.
///
/// # Errors
/// The rule that the metadata breaks.
pub(super) fn check_snapshot(
    raft: &Raft<MemoryLog>,
    message: &Message,
) -> Result<bool, &'static str> {
    let metadata = message.get_snapshot().get_metadata();
    let (index, term) = (metadata.index, metadata.term);
    let sound = index > 0 && index < NUMBER_LIMIT && term > 0 && term <= message.term;
    refuse_if(!sound, "snapshot of no entry")?;
    let committed = raft.raft_log.committed;
    let matches = raft.raft_log.match_term(index, term);
    refuse_if(index == committed && !matches, "snapshot contradicts a committed entry")?;
    Ok(message.term >= raft.term && index > committed && !matches)
}

#[cfg(test)]
mod tests {
    use raft::eraftpb::{HardState, Snapshot};
    use raft::{Config, ProgressState};
    use slog::{Discard, Logger, o};

    use super::*;
    use crate::engine::LogPosition;

    fn entry(index: u64, term: u64) -> Entry {
        Entry { index, term, data: vec![1].into(), ..Entry::default() }
    }

    fn entries(range: std::ops::RangeInclusive<u64>, term: u64) -> Vec<Entry> {
        range.map(|index| entry(index, term)).collect()
    }

    /// Validator 0 of two, in term 3, with ten entries of term 2. Five of them are committed.
    fn follower() -> Raft<MemoryLog> {
        let mut log = MemoryLog::new((1..=2, []).into(), LogPosition::default());
        log.append(&entries(1..=10, 2));
        log.set_hard_state(HardState { term: 3, commit: 5, ..HardState::default() });
        let config = Config { max_inflight_msgs: 16, ..Config::new(1) };
        Raft::new(&config, log, &Logger::root(Discard, o!())).unwrap()
    }

    fn leader() -> Raft<MemoryLog> {
        let mut raft = follower();
        raft.become_candidate();
        raft.become_leader();
        raft.msgs.clear();
        raft
    }

    fn message(msg_type: MessageType, term: u64) -> Message {
        Message { msg_type, term, from: 2, to: 1, ..Message::default() }
    }

    fn append(index: u64, log_term: u64, entries: Vec<Entry>) -> Message {
        let message = message(MessageType::MsgAppend, 3);
        Message { index, log_term, entries: entries.into(), ..message }
    }

    /// Checks what `admit` decides. If it lets the message through, raft must survive it.
    #[track_caller]
    fn check(mut raft: Raft<MemoryLog>, mut message: Message, refused: Option<&str>) {
        let verdict = admit(&raft, &mut message);
        assert_eq!(verdict.as_ref().err().copied(), refused);
        if verdict == Ok(Verdict::Step) {
            raft.step(message).unwrap();
        }
    }

    #[test]
    fn appends_that_raft_would_not_survive_are_refused() {
        let check = |message, refused| check(follower(), message, refused);
        check(append(10, 2, entries(11..=12, 3)), None);
        check(append(7, 2, entries(8..=9, 3)), None);
        check(append(0, 0, entries(1..=3, 2)), None);
        check(append(3, 2, vec![]), None);
        check(append(99, 3, entries(100..=101, 3)), None);
        check(append(99, 0, entries(100..=101, 3)), Some("log term and index do not fit"));
        check(append(0, 1, vec![]), Some("log term and index do not fit"));
        check(append(10, 4, vec![]), Some("log term above the term"));
        check(append(10, 2, entries(12..=12, 3)), Some("entries are not consecutive"));
        let gap = vec![entry(11, 3), entry(13, 3)];
        check(append(10, 2, gap), Some("entries are not consecutive"));
        check(append(10, 2, entries(11..=11, 1)), Some("entry terms are out of order"));
        check(append(10, 2, entries(11..=11, 4)), Some("entry terms are out of order"));
        let mut change = entry(11, 3);
        change.set_entry_type(raft::eraftpb::EntryType::EntryConfChange);
        check(append(10, 2, vec![change]), Some("an entry that is no block"));
    }

    #[test]
    fn a_heartbeat_beyond_the_log_is_refused() {
        let heartbeat = |commit| Message { commit, ..message(MessageType::MsgHeartbeat, 3) };
        check(follower(), heartbeat(10), None);
        check(follower(), heartbeat(11), Some("heartbeat commits beyond the log"));
    }

    #[test]
    fn terms_and_indexes_out_of_range_are_refused() {
        let check = |message, refused| check(follower(), message, refused);
        check(message(MessageType::MsgHeartbeat, 0), Some("term 0"));
        check(message(MessageType::MsgRequestVote, u64::MAX), Some("a number out of range"));
        check(append(u64::MAX, 3, vec![]), Some("a number out of range"));
    }

    #[test]
    fn a_second_leader_in_one_term_is_refused() {
        let mut raft = leader();
        let term = raft.term;
        let heartbeat = message(MessageType::MsgHeartbeat, term);
        let refused = admit(&raft, &mut heartbeat.clone());
        assert_eq!(refused, Err("a second leader in one term"));
        raft.become_follower(term, 2);
        assert_eq!(admit(&raft, &mut heartbeat.clone()), Ok(Verdict::Step));
    }

    #[test]
    fn only_the_leader_may_ask_for_a_timeout() {
        let mut raft = follower();
        let ask = message(MessageType::MsgTimeoutNow, 3);
        let refused = Err("timeout-now of a peer that does not lead");
        assert_eq!(admit(&raft, &mut ask.clone()), refused);
        raft.become_follower(3, 2);
        assert_eq!(admit(&raft, &mut ask.clone()), Ok(Verdict::Step));
        let later = message(MessageType::MsgTimeoutNow, 4);
        assert_eq!(admit(&raft, &mut later.clone()), refused);
    }

    #[test]
    fn responses_beyond_the_log_and_requests_of_peers_are_refused() {
        let term = leader().term;
        let response = |index| Message { index, ..message(MessageType::MsgAppendResponse, term) };
        check(leader(), response(11), None);
        check(leader(), response(12), Some("response beyond the leader's log"));
        for kind in [
            MessageType::MsgPropose,
            MessageType::MsgReadIndex,
            MessageType::MsgReadIndexResp,
            MessageType::MsgTransferLeader,
        ] {
            check(leader(), message(kind, term), Some("a type that peers do not send"));
        }
        let request = Message { reject: true, request_snapshot: 1, ..response(5) };
        check(leader(), request, Some("snapshots are not sent on request"));
    }

    #[test]
    fn snapshots_of_other_histories_are_refused() {
        let raft = follower();
        let offer = |index, term| {
            let mut snapshot = Snapshot::default();
            let metadata = snapshot.mut_metadata();
            metadata.index = index;
            metadata.term = term;
            let mut message = message(MessageType::MsgSnapshot, 3);
            message.set_snapshot(snapshot);
            check_snapshot(&raft, &message)
        };
        assert_eq!(offer(20, 3), Ok(true));
        assert_eq!(offer(8, 2), Ok(false), "the entry is here");
        assert_eq!(offer(4, 2), Ok(false), "it is committed");
        assert_eq!(offer(5, 3), Err("snapshot contradicts a committed entry"));
        assert_eq!(offer(0, 0), Err("snapshot of no entry"));
        assert_eq!(offer(20, 4), Err("snapshot of no entry"));
    }

    /// A leader that probes its follower from entry 9 on; the follower has acknowledged entry 8.
    fn probing() -> Raft<MemoryLog> {
        let mut raft = leader();
        let progress = raft.mut_prs().get_mut(2).unwrap();
        progress.matched = 8;
        progress.next_idx = 9;
        progress.state = ProgressState::Probe;
        raft
    }

    fn late_rejection(raft: &Raft<MemoryLog>, index: u64, reject_hint: u64) -> Message {
        let message = message(MessageType::MsgAppendResponse, raft.term);
        Message { index, reject_hint, reject: true, ..message }
    }

    #[test]
    fn raft_rs_557_a_late_rejection_never_moves_back_behind_what_matched() {
        let mut unguarded = probing();
        unguarded.step(late_rejection(&unguarded, 8, 0)).unwrap();
        let progress = unguarded.prs().get(2).unwrap();
        assert!(progress.next_idx <= progress.matched, "the defect that is guarded against");

        let raft = probing();
        assert_eq!(admit(&raft, &mut late_rejection(&raft, 8, 0)), Ok(Verdict::Ignore));

        for hint in [0, 3, 8, 9] {
            let mut raft = probing();
            raft.mut_prs().get_mut(2).unwrap().next_idx = 11;
            let mut rejection = late_rejection(&raft, 10, hint);
            rejection.log_term = 1;
            assert_eq!(admit(&raft, &mut rejection), Ok(Verdict::Step));
            raft.step(rejection).unwrap();
            let progress = raft.prs().get(2).unwrap();
            assert!(progress.next_idx > progress.matched, "hint {hint}: {}", progress.next_idx);
        }
    }
}
