//! Snapshots: whole states for followers that need entries which the leader's log no longer has.
//!
//! The engine decides when to send a snapshot and whether to install it. It sees only index and
//! term; the state is sent beside the engine's announcement. The receiver restores the state and
//! computes its root before its engine takes the announcement. The snapshot is refused if the state
//! does not match its header (or its own root, if the header has none), or if the header does not
//! match its certificate.
//!
//! A follower installs a state only if a quorum has signed a header with its state root. Otherwise
//! one dishonest validator of three could make another one sign a state that no validator executed.
//! So the leader copies a state whose header has a state root, goes on executing, and sends the
//! copy once that header is certified.
//!
//! Without a quorum no new header is certified. If the last header is not certified either, the
//! leader sends its current state without a proof. Two kinds of followers accept that: those with
//! the setting for it, and those that know of as many lost disks as the validator set tolerates
//! faults.

use std::collections::BTreeMap;

use tributary_chain::{Certificate, Header, ValidatorSet};
use tributary_ledger::{IndexKey, Ledger, Page};

use crate::effect::{Effect, Fatality, PeerError};
use crate::engine::{LogPosition, RaftMessage};
use crate::peer::{DISK_RECOVERY_INTERVAL_MS, PeerMessage, SnapshotMessage};
use crate::recovery::check_replay;
use crate::replica::Replica;
use crate::store::Checkpoint;

/// A received and verified state that the engine may install.
pub(crate) struct VerifiedSnapshot {
    position: LogPosition,
    header: Header,
    certificate: Option<Certificate>,
    ledger: Ledger,
    pages: Vec<Page>,
}

/// Milliseconds without a new certificate after which a leader expects none any more.
const PROOF_WAIT_MS: u64 = 20_000;
/// Milliseconds after which a validator's report of a lost disk expires. Until it has recovered, it
/// repeats the report.
const LOST_DISK_REPORT_MS: u64 = 4 * DISK_RECOVERY_INTERVAL_MS;

/// The followers that wait for a snapshot, and the state to send.
#[derive(Debug, Default)]
pub(crate) struct SnapshotQueue {
    followers: BTreeMap<u16, WaitingFollower>,
    /// A state whose header has a state root and is not certified yet.
    awaiting_certificate: Option<State>,
    /// The certificate of that header, once there is one.
    proof: Option<Certificate>,
    /// Whether a snapshot may have become ready to send.
    is_due: bool,
}

/// A follower that waits for a snapshot.
#[derive(Debug)]
struct WaitingFollower {
    /// The engine's message that goes with the state.
    announcement: RaftMessage,
    since_ms: u64,
    /// Whether the follower was sent a state without a proof. It may have refused that.
    was_sent_unproved: bool,
}

/// A copy of the state after the log entry at `position`.
#[derive(Debug)]
struct State {
    position: LogPosition,
    header: Header,
    pages: Vec<Page>,
}

impl SnapshotQueue {
    /// A header was executed or certified, so a snapshot may have become ready to send.
    pub fn set_due(&mut self) {
        self.is_due = !self.followers.is_empty();
    }

    /// Records the certificate if it is for the header of the copied state.
    pub fn note_certified(&mut self, header: &Header, certificate: &Certificate) {
        if self.awaiting_certificate.as_ref().is_some_and(|kept| kept.header == *header) {
            self.proof = Some(certificate.clone());
        }
    }

    /// Like [`SnapshotQueue::is_due`], but returns true only once.
    pub fn take_due(&mut self) -> bool {
        std::mem::take(&mut self.is_due)
    }

    /// Whether a snapshot may be ready to send. Finding out may copy the whole state, which takes
    /// long.
    pub const fn is_due(&self) -> bool {
        self.is_due
    }

    /// Whether a follower waits, and there is no copied state that may still be certified.
    pub fn needs_provable_state(&self) -> bool {
        !self.followers.is_empty() && self.awaiting_certificate.is_none()
    }
}

impl Replica {
    /// The engine asks for a snapshot for a follower.
    pub(crate) fn send_snapshot(&mut self, to: u16, announcement: RaftMessage) {
        if self.is_leader() {
            let known = self.snapshot_queue.followers.get(&to);
            let since_ms = known.map_or(self.now_ms(), |follower| follower.since_ms);
            self.snapshot_queue
                .followers
                .insert(to, WaitingFollower { announcement, since_ms, was_sent_unproved: false });
            self.snapshot_queue.set_due();
        }
    }

    /// Sends a state with a certified state root to all waiting followers. If there is none yet,
    /// copies the current state if its header has a state root, and sends the current state without
    /// a proof to followers that may accept it.
    pub(crate) fn send_due_snapshots(&mut self) {
        let engine = &self.engine;
        self.snapshot_queue.followers.retain(|to, _| engine.awaits_snapshot(*to));
        if self.snapshot_queue.followers.is_empty() {
            self.snapshot_queue = SnapshotQueue::default();
            return;
        }
        if let Some((state, certificate)) = self.proved_state() {
            let followers = std::mem::take(&mut self.snapshot_queue).followers;
            for (to, follower) in followers {
                self.send_state(to, follower.announcement, &state, Some(&certificate));
            }
            return;
        }
        self.send_unproved_snapshots();
        if self.snapshot_queue.awaiting_certificate.is_none()
            && self.ledger.header().has_state_root()
        {
            self.snapshot_queue.awaiting_certificate = Some(self.state());
            self.handle_certificate_wanted();
        }
    }

    /// Makes snapshots due again once a follower has waited too long for a proof.
    pub(crate) fn check_proof_timeout(&mut self) {
        if self.snapshot_queue.followers.values().any(|follower| self.proof_timed_out(follower)) {
            self.snapshot_queue.set_due();
        }
    }

    fn proof_timed_out(&self, follower: &WaitingFollower) -> bool {
        let since_ms = follower.since_ms.max(self.certified_at_ms);
        !follower.was_sent_unproved && self.now_ms() >= since_ms.saturating_add(PROOF_WAIT_MS)
    }

    /// The copied state or the current one, if its state root is certified.
    fn proved_state(&mut self) -> Option<(State, Certificate)> {
        if let Some(certificate) = self.snapshot_queue.proof.take() {
            return Some((self.snapshot_queue.awaiting_certificate.take()?, certificate));
        }
        let (certified, certificate) = self.votes.last_certificate().cloned()?;
        // A later header is certified, so that of the copied state will get no certificate any
        // more.
        self.snapshot_queue
            .awaiting_certificate
            .take_if(|kept| kept.header.height <= certified.height);
        let is_last = certified == *self.ledger.header() && certified.has_state_root();
        is_last.then(|| (self.state(), certificate))
    }

    /// Sends the current state without a proof to the followers that may accept it, and to those
    /// that have waited too long for a proof.
    fn send_unproved_snapshots(&mut self) {
        let followers = self.snapshot_queue.followers.iter().filter(|(to, follower)| {
            !follower.was_sent_unproved && !self.may_be_dishonest(**to)
                || self.proof_timed_out(follower)
        });
        let followers: Vec<_> = followers.map(|(to, it)| (*to, it.announcement.clone())).collect();
        if followers.is_empty() {
            return;
        }
        let state = self.state();
        for (to, announcement) in followers {
            self.send_state(to, announcement, &state, None);
            // The follower still waits for a state with a proof.
            self.snapshot_queue
                .followers
                .entry(to)
                .and_modify(|follower| follower.was_sent_unproved = true);
        }
    }

    fn state(&mut self) -> State {
        State {
            position: self.engine.last_applied(),
            header: self.ledger.header().clone(),
            pages: self.ledger.all_pages(),
        }
    }

    /// Sends a state with its announcement. Without an answer the engine asks for a snapshot again.
    fn send_state(
        &mut self,
        to: u16,
        mut announcement: RaftMessage,
        State { position, header, pages }: &State,
        certificate: Option<&Certificate>,
    ) {
        self.engine.announce_snapshot(to, &mut announcement, *position);
        let message = PeerMessage::Snapshot(Box::new(SnapshotMessage {
            raft: announcement,
            header: header.clone(),
            certificate: certificate.cloned(),
            pages: pages.clone(),
        }));
        self.emit(Effect::SendSnapshot { to, message });
    }

    /// Whether a snapshot between this replica and `other` may be a forgery.
    ///
    /// A validator set tolerates only a limited number of faults, and a lost disk is one. If that
    /// many of the remaining validators have lost their disks, both of these two are honest. A set
    /// of two validators tolerates no fault, so there both are always honest. What `other` reports
    /// of its own disk does not count.
    fn may_be_dishonest(&self, other: u16) -> bool {
        let validators = self.ledger.validators();
        if !validators.is_member(other) || !validators.is_member(self.config.validator) {
            return true;
        }
        let set = &validators.set;
        let spare = set.keys().len().saturating_sub(set.quorum());
        let is_lost =
            |reported_ms: u64| self.now_ms() <= reported_ms.saturating_add(LOST_DISK_REPORT_MS);
        let rest = self.lost_disks.iter().filter(|(validator, _)| **validator != other);
        rest.filter(|(_, reported_ms)| is_lost(**reported_ms)).count() < spare
    }

    /// Verifies a state, then passes its announcement to the engine.
    pub(crate) fn receive_snapshot(
        &mut self,
        from: u16,
        message: SnapshotMessage,
    ) -> Result<(), PeerError> {
        let SnapshotMessage { raft: announcement, header, certificate, pages } = message;
        let certificate = certificate.map(|certificate| Certificate::new(certificate.votes));
        if !self.engine.admits_snapshot(from, &announcement)? {
            return Ok(());
        }
        // Execute first what was committed before this message.
        self.drive();
        if self.is_stopped() {
            return Ok(());
        }
        if let Some(position) = self.engine.wanted_snapshot(&announcement)? {
            self.check_header(&header, certificate.as_ref())?;
            self.check_proof(from, &header, certificate.as_ref())?;
            let height = header.height;
            let (chain, key) = (self.config.chain, IndexKey::of_validator(&self.config.key));
            let ledger =
                Ledger::restore_keyed(&self.genesis, chain, header.clone(), &pages, key)
                    .map_err(|error| PeerError::Snapshot { height, reason: error.to_string() })?;
            self.check_later_validators(&ledger, certificate.as_ref())?;
            self.verified_snapshot =
                Some(VerifiedSnapshot { position, header, certificate, ledger, pages });
        }
        let ledger = self.verified_snapshot.as_ref().map_or(&self.ledger, |it| &it.ledger);
        let result = self.engine.receive_snapshot(announcement, ledger.validators());
        self.drive();
        self.verified_snapshot = None;
        result
    }

    /// Replaces the ledger by the state that came with the last announcement. The engine has reset
    /// its log to it.
    pub(crate) fn install(&mut self, position: LogPosition) {
        let Some(verified_snapshot) = self
            .verified_snapshot
            .take()
            .filter(|verified_snapshot| verified_snapshot.position == position)
        else {
            self.stop(Fatality::SnapshotMissing { index: position.index });
            return;
        };
        let VerifiedSnapshot { header, certificate, ledger, pages, .. } = verified_snapshot;
        self.ledger = ledger;
        self.follow_validators();
        if self.is_stopped() {
            return;
        }
        self.votes.installed(&header, header.hash(&self.cluster), certificate.clone());
        self.checkpoints.begin(position.index);
        let LogPosition { index, term } = position;
        let checkpoint = Checkpoint { index, term, header: header.clone(), pages };
        self.emit(Effect::SaveCheckpoint { checkpoint, complete: true });
        if let Some(certificate) = certificate {
            self.emit(Effect::Certified { header, certificate });
        }
    }

    /// Refuses a state without a proof if its sender may be dishonest.
    fn check_proof(
        &self,
        from: u16,
        header: &Header,
        certificate: Option<&Certificate>,
    ) -> Result<(), PeerError> {
        let is_proved = certificate.is_some() && header.has_state_root();
        if is_proved || self.config.accept_unproved_snapshots || !self.may_be_dishonest(from) {
            return Ok(());
        }
        Err(PeerError::UnprovedSnapshot(header.height))
    }

    fn check_header(
        &self,
        header: &Header,
        certificate: Option<&Certificate>,
    ) -> Result<(), PeerError> {
        let height = header.height;
        let refused = |reason: String| Err(PeerError::Snapshot { height, reason });
        let executed = self.ledger.header();
        if height < executed.height {
            return refused(format!("this replica has executed height {}", executed.height));
        }
        if height == executed.height && header != executed {
            return refused("another header was executed at this height".to_owned());
        }
        if let Err(fatality) = check_replay(&self.cluster, header, self.certified_before.as_ref()) {
            return refused(fatality.to_string());
        }
        match header.validator_set == executed.validator_set {
            true => self.check_certificate(header, certificate, self.ledger.validator_set()),
            false => Ok(()),
        }
    }

    /// Only the restored state can show the signers of a header of a later set. Its successions, which
    /// the ledger has verified, must continue those that this replica knows: otherwise validators
    /// that have left could sign a state.
    fn check_later_validators(
        &self,
        restored: &Ledger,
        certificate: Option<&Certificate>,
    ) -> Result<(), PeerError> {
        let (known, found, header) =
            (self.ledger.validators(), restored.validators(), restored.header());
        if !found.successions.starts_with(&known.successions) || found.revision < known.revision {
            let reason = "its validators do not follow those of this replica".to_owned();
            return Err(PeerError::Snapshot { height: header.height, reason });
        }
        match found.set == known.set {
            true => Ok(()),
            false => self.check_certificate(header, certificate, &found.set),
        }
    }

    fn check_certificate(
        &self,
        header: &Header,
        certificate: Option<&Certificate>,
        set: &ValidatorSet,
    ) -> Result<(), PeerError> {
        let verified = certificate.map_or(Ok(()), |it| it.verify(&self.cluster, header, set));
        let height = header.height;
        verified.map_err(|it| PeerError::Snapshot { height, reason: format!("certificate: {it}") })
    }
}
