//! Keeps liars from continuing a state whose engine or validators the chain has left behind.
//!
//! One liar could lead a replica that still runs Raft. Two liars of seven would make a quorum with a
//! member that knows only four validators. So a replica whose state may be that old takes no message of
//! its engine, unless f + 1 peers are *witnesses*: their clock notices show that they are no further.
//! Without them it waits, or takes a [confirmed state](crate::state_sync).
//!
//! The state cannot tell the present f, so that comes from the topology. With fewer than four
//! validators there, no witnesses are needed. Released programs send Raft's notices, so they count.
//!
//! The topology of a Raft chain may name so many former validators that there are never enough witnesses.
//! To an empty replica that looks like a BFT chain of which it hears only the liars. So the topology says
//! whether the cluster uses BFT. If neither it nor any peer does, the replica waits only briefly.

use std::collections::BTreeMap;

use tributary_chain::engine::{BFT_VALIDATORS_MIN, EngineKind};
use tributary_ledger::EngineState;
use tributary_types::BlockHeight;

use crate::effect::PeerError;
use crate::peer::{ClockNotice, PeerMessage};
use crate::replica::Replica;
use crate::validators::CLOCK_INTERVAL_MS;

/// Milliseconds for which a notice counts.
const NOTICE_AGE_MS_MAX: u64 = 8 * CLOCK_INTERVAL_MS;
/// Witnesses are missing for a moment after each start. The host is told after this many milliseconds.
const QUIET_MS: u64 = 10_000;
/// Milliseconds in which a peer can show that BFT runs, although the topology does not say so.
const LISTEN_MS: u64 = 5_000;

/// See the module head.
#[derive(Debug, Default)]
pub(crate) struct Witnesses {
    /// The chain's validators in the topology.
    placed: Vec<u16>,
    /// Whether the topology says that the cluster uses BFT.
    uses_bft: bool,
    /// What each peer last reported, and when.
    reports: BTreeMap<u16, (Report, u64)>,
    missing_since_ms: Option<u64>,
    /// Whether they have ever been missing for [`LISTEN_MS`].
    has_listened: bool,
}

#[derive(Debug, Clone, Copy)]
enum Report {
    Raft,
    Bft { members: usize },
}

impl Replica {
    /// The chain's validators in the topology, this one included, and whether it says that the cluster uses
    /// BFT. Call it before the first message of a peer, and after each change.
    pub fn handle_topology(&mut self, validators: impl IntoIterator<Item = u16>, uses_bft: bool) {
        self.witnesses.uses_bft = uses_bft;
        self.witnesses.placed.clear();
        self.witnesses.placed.extend(validators);
    }

    /// So many peers include an honest one, however the chain has changed since this replica's state.
    pub(crate) fn witnesses_needed(&self) -> usize {
        EngineKind::Bft.tolerated_liars(self.members_max()) + 1
    }

    /// The message for a clock notice. It tells the peers which engine runs here.
    pub(crate) fn clock_message(&self, notice: ClockNotice) -> PeerMessage {
        if !self.engine.is_bft() {
            return PeerMessage::Clock(notice);
        }
        let members = match self.sealed.lacks_pages() {
            // The log may have later sets than the state.
            true => self.members_max(),
            false => self.ledger.validators().numbers.len(),
        };
        PeerMessage::BftClock((notice, u16::try_from(members).unwrap_or(u16::MAX)))
    }

    pub(crate) fn note_witness(&mut self, from: u16, message: &PeerMessage) {
        let (notice, report) = match *message {
            PeerMessage::Clock(notice) => (notice, Report::Raft),
            PeerMessage::BftClock((notice, it)) => (notice, Report::Bft { members: it.into() }),
            PeerMessage::Raft(_) if self.takes_raft_as_notice(from) => {
                self.witnesses.reports.insert(from, (Report::Raft, self.now_ms()));
                return;
            }
            _ => return,
        };
        // An empty peer knows only the genesis. As a member it is one of the f faults, but not if it joins.
        let has_state = notice.certified_through > BlockHeight::new(0);
        if has_state || self.ledger.validators().is_member(from) {
            self.witnesses.reports.insert(from, (report, self.now_ms()));
        }
    }

    /// A member that has missed this one's joining sends it no notices, but a quorum may need both.
    fn takes_raft_as_notice(&self, from: u16) -> bool {
        let validators = self.ledger.validators();
        !self.recovering_lost_disk
            && validators.is_member(self.config.validator)
            && validators.is_member(from)
            && !matches!(self.witnesses.reports.get(&from), Some((Report::Bft { .. }, _)))
    }

    /// Whether a message needs no witnesses, or has them.
    ///
    /// # Errors
    /// They have been missing for [`QUIET_MS`].
    pub(crate) fn is_witnessed(
        &mut self,
        from: u16,
        message: &PeerMessage,
    ) -> Result<bool, PeerError> {
        let is_bft = self.engine.is_bft();
        let is_doubted = match message {
            PeerMessage::Bft(_) if is_bft => self.is_outgrown_by(self.members_max()),
            PeerMessage::Raft(_)
            | PeerMessage::Snapshot(_)
            | PeerMessage::SnapshotOffer(_)
            | PeerMessage::DiskRecoveryReply(_)
            | PeerMessage::DiskRecoveryMembers(_)
                if !is_bft =>
            {
                self.may_have_missed_switch(from)
            }
            _ => return Ok(true),
        };
        if !is_doubted || self.count_witnesses(from) >= self.witnesses_needed() {
            self.witnesses.missing_since_ms = None;
            return Ok(true);
        }
        if is_bft && self.recent_reports().any(|(_, report)| !self.is_no_further(report)) {
            self.want_state();
        }
        let now_ms = self.now_ms();
        let since_ms = *self.witnesses.missing_since_ms.get_or_insert(now_ms);
        if !self.has_sign_of_bft() {
            self.witnesses.has_listened |= now_ms >= since_ms + LISTEN_MS;
            return Ok(self.witnesses.has_listened);
        }
        if now_ms < since_ms + QUIET_MS || self.is_fetching_state() {
            return Ok(false);
        }
        Err(PeerError::TooFewWitnesses { needed: self.witnesses_needed() })
    }

    fn has_sign_of_bft(&self) -> bool {
        self.witnesses.uses_bft
            || self.engine.is_bft()
            || self.ledger.engine() != EngineState::Raft
            || self.first_bft_peer.is_some()
            || self.witnesses.reports.values().any(|it| matches!(it.0, Report::Bft { .. }))
    }

    fn may_have_missed_switch(&self, from: u16) -> bool {
        if self.first_bft_peer.is_some() || self.ledger.engine() != EngineState::Raft {
            return true;
        }
        let (role, validators) = (self.engine.role(), self.ledger.validators());
        if role.leads || role.leader == Some(from) {
            return false;
        }
        // A switch waits until all four members have its order in their logs, but not until they execute it.
        let may_be_four = validators.numbers.len() == BFT_VALIDATORS_MIN
            && validators.change.is_none()
            || self.sealed.lacks_pages() && self.engine.has_unapplied_switch();
        // Streamed snapshots and BFT come with the same version of the rules.
        may_be_four && self.streams_snapshots()
            || self.recovering_lost_disk
            || validators.key_of(self.config.validator).is_none()
    }

    /// Whether so many members may have more liars than this state's set bears.
    fn is_outgrown_by(&self, members: usize) -> bool {
        self.is_behind_set_of(members)
            && EngineKind::Bft.tolerated_liars(members) > self.ledger.validator_set().faults()
    }

    /// One more member does not count, because validators execute each change at different moments.
    fn is_behind_set_of(&self, members: usize) -> bool {
        members > self.ledger.validator_set().keys().len() + 1
    }

    fn is_no_further(&self, report: Report) -> bool {
        match report {
            Report::Raft => !self.engine.is_bft(),
            Report::Bft { members } => self.engine.is_bft() && !self.is_behind_set_of(members),
        }
    }

    /// A message of Raft says as much as its sender's notice, which may wait behind entries.
    fn count_witnesses(&self, from: u16) -> usize {
        let sender = (!self.engine.is_bft()).then_some(from);
        let others = self.recent_reports().filter(|(peer, _)| Some(*peer) != sender);
        others.filter(|(_, report)| self.is_no_further(*report)).count() + sender.iter().len()
    }

    fn recent_reports(&self) -> impl Iterator<Item = (u16, Report)> + '_ {
        self.witnesses.reports.iter().filter_map(|(&peer, &(report, at_ms))| {
            let is_recent = self.now_ms() < at_ms + NOTICE_AGE_MS_MAX;
            (is_recent && !self.ledger.validators().has_left(peer)).then_some((peer, report))
        })
    }

    /// The most members that the chain can have now.
    fn members_max(&self) -> usize {
        let (validators, own) = (self.ledger.validators(), self.config.validator);
        let is_new = own >= validators.next_number
            && self.ledger.header().height == BlockHeight::new(0)
            && !self.recovering_lost_disk;
        // Validators join in the order of their numbers.
        let is_out = |number| validators.has_left(number) || is_new && number > own;
        self.witnesses.placed.iter().filter(|number| !is_out(**number)).count()
    }
}
