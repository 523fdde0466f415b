//! Snapshots: whole states for followers that need entries which the leader's log no longer has.
//! This is how Raft does it. For BFT, see [`crate::state_sync`].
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
//! copy once that header is certified. Validators with slow keys skip headers. If they keep skipping
//! that of the copy, the leader holds blocks back until they have signed it.
//!
//! Without a quorum no new header is certified. If the last header is not certified either, the
//! leader sends its current state without a proof. Two kinds of followers accept that: those with
//! the setting for it, and those that know of as many lost disks as the validator set tolerates
//! faults.
//!
//! The copy is a checkpoint on the leader's disk ([`crate::stream`]). Under rules that older releases
//! can run, it is one in memory instead, and is sent as one message.

mod checks;
mod requests;

use std::collections::BTreeMap;

use tributary_chain::{Certificate, Header};
use tributary_ledger::{Ledger, Page};
use tributary_types::BlockHeight;

use crate::effect::{Effect, Fatality, PeerError};
use crate::engine::{LogPosition, RaftMessage};
use crate::peer::{PeerMessage, SnapshotMessage, SnapshotOffer};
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
/// Copies that may miss their certificate before the leader holds blocks back for the next one.
const MISSED_PROOFS_MAX: u32 = 2;
/// Most milliseconds for which it does so.
const HOLD_BACK_MS_MAX: u64 = 5_000;

/// The followers that wait for a snapshot, and the state to send.
#[derive(Debug, Default)]
pub(crate) struct SnapshotQueue {
    followers: BTreeMap<u16, WaitingFollower>,
    /// A state whose header has a state root and is not certified yet.
    awaiting_certificate: Option<State>,
    copied_at_ms: u64,
    /// Copies that were dropped because a later header was certified first.
    missed_proofs: u32,
    /// The certificate of that header, once there is one.
    proof: Option<Certificate>,
    /// The height of the last state that was sent without a proof.
    unproved: Option<BlockHeight>,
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
    /// `None` if the host keeps them in a checkpoint.
    pages: Option<Vec<Page>>,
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

    /// Whether the leader should propose nothing, so that the header of a copy stays the last one.
    pub fn holds_blocks_back(&self, has_blocks_in_flight: bool, now_ms: u64) -> bool {
        let is_signing = self.awaiting_certificate.is_some()
            && now_ms < self.copied_at_ms.saturating_add(HOLD_BACK_MS_MAX);
        self.missed_proofs >= MISSED_PROOFS_MAX && (has_blocks_in_flight || is_signing)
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

    /// Whether a proof needs a further block. A follower signs no header that it has only installed.
    pub fn needs_block_after(&self, last: &Header) -> bool {
        self.needs_provable_state() && !last.has_state_root() || self.unproved == Some(last.height)
    }
}

impl Replica {
    /// A follower needs a snapshot.
    pub(crate) fn send_snapshot(&mut self, to: u16, announcement: RaftMessage) {
        if self.is_leader() {
            self.begin_stream(to);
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
            && let Some(state) = self.state()
        {
            self.snapshot_queue.awaiting_certificate = Some(state);
            self.snapshot_queue.copied_at_ms = self.now_ms();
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
        let queue = &mut self.snapshot_queue;
        if queue
            .awaiting_certificate
            .take_if(|kept| kept.header.height <= certified.height)
            .is_some()
        {
            queue.missed_proofs = queue.missed_proofs.saturating_add(1);
        }
        let is_last = certified == *self.ledger.header() && certified.has_state_root();
        Some((is_last.then(|| self.state())??, certificate))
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
        let Some(state) = self.state() else { return };
        self.snapshot_queue.unproved = Some(state.header.height);
        for (to, announcement) in followers {
            self.send_state(to, announcement, &state, None);
            // The follower still waits for a state with a proof.
            self.snapshot_queue
                .followers
                .entry(to)
                .and_modify(|follower| follower.was_sent_unproved = true);
        }
    }

    /// `None` if the state cannot be copied now.
    fn state(&mut self) -> Option<State> {
        let pages = match self.streams_snapshots() {
            true => self.keep_checkpoint().then_some(None)?,
            false => Some(self.ledger.all_pages()),
        };
        let (position, header) = (self.engine.last_applied(), self.ledger.header().clone());
        Some(State { position, header, pages })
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
        let (raft, header, certificate) = (announcement, header.clone(), certificate.cloned());
        let Some(pages) = pages.clone() else {
            let offer = SnapshotOffer { raft, header, certificate };
            return self.offer_snapshot(to, offer, position.index);
        };
        let message = Box::new(SnapshotMessage { raft, header, certificate, pages });
        self.emit(Effect::SendSnapshot { to, message: PeerMessage::Snapshot(message) });
    }

    /// Verifies a state, then passes its announcement to the engine.
    pub(crate) fn receive_snapshot(
        &mut self,
        from: u16,
        message: SnapshotMessage,
    ) -> Result<(), PeerError> {
        let SnapshotMessage { raft, header, certificate, pages } = message;
        let offer = SnapshotOffer { raft, header, certificate };
        let Some(position) = self.examine_offer(from, &offer)? else { return Ok(()) };
        self.check_proof(from, &offer)?;
        let (chain, key) = (self.config.chain, self.config.index_key());
        let height = offer.header.height;
        let ledger = Ledger::restore_keyed(&self.genesis, chain, offer.header.clone(), &pages, key)
            .map_err(|error| PeerError::Snapshot { height, reason: error.to_string() })?;
        self.take_verified(position, offer, ledger, pages)
    }

    /// The position of the announced state, if the log or the execution needs it.
    pub(crate) fn wanted_snapshot(
        &self,
        announcement: &RaftMessage,
    ) -> Result<Option<LogPosition>, PeerError> {
        let for_log = self.engine.wanted_snapshot(announcement)?;
        Ok(for_log.or_else(|| self.position_to_skip_to(announcement)))
    }

    /// The position of the offered state, if it is wanted and its header is acceptable. The engine
    /// answers the announcement of a state that is not wanted.
    pub(crate) fn examine_offer(
        &mut self,
        from: u16,
        offer: &SnapshotOffer,
    ) -> Result<Option<LogPosition>, PeerError> {
        if self.is_fetching_state() || !self.engine.admits_snapshot(from, &offer.raft)? {
            return Ok(None);
        }
        if self.sealed.has_backlog() && self.wanted_snapshot(&offer.raft)?.is_none() {
            // A repeated offer must not make the replica execute its whole backlog at once.
            self.engine.receive_snapshot(offer.raft.clone(), self.ledger.validators())?;
            return Ok(None);
        }
        // Execute first what was committed before this message.
        self.drive();
        if self.is_stopped() {
            return Ok(None);
        }
        let position = self.wanted_snapshot(&offer.raft)?;
        if position.is_some() {
            self.check_header(&offer.header, offer.votes().as_ref())?;
        } else {
            self.engine.receive_snapshot(offer.raft.clone(), self.ledger.validators())?;
            self.drive();
        }
        Ok(position)
    }

    /// Passes the announcement of a state that matches its header to the engine.
    pub(crate) fn take_verified(
        &mut self,
        position: LogPosition,
        offer: SnapshotOffer,
        ledger: Ledger,
        pages: Vec<Page>,
    ) -> Result<(), PeerError> {
        let (certificate, header) = (offer.votes(), offer.header);
        if ledger.bft().is_some() {
            self.want_state();
            let reason = "BFT runs in it, so other validators must confirm it".to_owned();
            return Err(PeerError::Snapshot { height: header.height, reason });
        }
        self.check_later_validators(&ledger, certificate.as_ref())?;
        self.check_epochs_of(&ledger)?;
        let result = self.engine.receive_snapshot(offer.raft, ledger.validators());
        self.verified_snapshot =
            Some(VerifiedSnapshot { position, header, certificate, ledger, pages });
        self.drive();
        let result = result.and_then(|()| self.skip_to_verified());
        self.verified_snapshot = None;
        result
    }

    /// Replaces the ledger by the state that came with the last announcement. No earlier entry waits to
    /// be executed.
    pub(crate) fn install(&mut self, position: LogPosition) {
        let Some(verified_snapshot) = self
            .verified_snapshot
            .take()
            .filter(|verified_snapshot| verified_snapshot.position == position)
        else {
            self.stop(Fatality::SnapshotMissing { index: position.index });
            return;
        };
        let VerifiedSnapshot { certificate, ledger, pages, .. } = verified_snapshot;
        self.replace_ledger(ledger);
        self.save_installed(position, pages, certificate);
    }

    pub(crate) fn replace_ledger(&mut self, ledger: Ledger) {
        let mut replaced = std::mem::replace(&mut self.ledger, ledger);
        // Loading all pages again could take so long that the replica needs the next snapshot.
        self.ledger.take_loaded_sealed(&mut replaced);
        self.streams.replaced = self.config.streams_snapshots.then_some(replaced);
    }

    /// Goes on from the ledger that has just replaced the old one, and saves its pages.
    pub(crate) fn save_installed(
        &mut self,
        position: LogPosition,
        pages: Vec<Page>,
        certificate: Option<Certificate>,
    ) {
        let header = self.ledger.header().clone();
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
        self.begin_sealed(Some(index));
    }
}
