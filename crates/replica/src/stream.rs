//! Streamed snapshots: the follower's host fetches the pages from a checkpoint on the leader's disk.
//!
//! ```text
//! leader    KeepCheckpoint, SaveCheckpoint ── SnapshotOffer ─┐                    ┌─ entries
//! follower                                   FetchSnapshot ──┴ … ── install ── raft's answer
//!                                            └── SnapshotProgress, until the state is durable ─┘
//! ```
//!
//! [`crate::snapshot`] decides which state is sent and whether it is accepted, for this form and for
//! the single message of older releases. Here neither chain's thread touches the pages. The leader
//! keeps the log after the checkpoint, repeats its offer until the follower reports progress, and
//! gives up only when those reports end.

mod pages;

use std::collections::BTreeMap;
use std::sync::Arc;

use tributary_chain::Header;
use tributary_ledger::{Genesis, IndexKey, Ledger, Page};

pub use self::pages::ReceivedPages;

use crate::effect::{Effect, PeerError};
use crate::engine::LogPosition;
use crate::peer::{PeerMessage, SnapshotOffer, SnapshotProgress};
use crate::replica::Replica;

/// The streamed snapshots that a replica sends or receives.
#[derive(Debug, Default)]
pub(crate) struct Streams {
    /// By follower.
    offers: BTreeMap<u16, SentOffer>,
    /// The index of the checkpoint that the host was last asked to keep.
    kept: Option<u64>,
    incoming: Option<Incoming>,
    fetches: u64,
    /// The state that a snapshot has replaced, until the host takes it.
    pub(crate) replaced: Option<Ledger>,
}

#[derive(Debug)]
struct SentOffer {
    offer: SnapshotOffer,
    index: u64,
    /// When it was last sent, or the follower reported progress. `None` before it is sent.
    active_at_ms: Option<u64>,
}

#[derive(Debug)]
struct Incoming {
    from: u16,
    index: u64,
    /// `None` once the pages have come.
    offer: Option<SnapshotOffer>,
    reported_at_ms: u64,
}

/// The task to fetch all pages of a checkpoint that another validator keeps, and to verify them.
#[derive(Debug, Clone)]
pub struct SnapshotFetch {
    /// The validator's number.
    pub from: u16,
    /// The checkpoint's raft index.
    pub index: u64,
    /// The header that the pages must match.
    pub header: Header,
    /// For [`ReceivedPages::expect_bytes`].
    pub bytes_max: u64,
    number: u64,
    genesis: Arc<Genesis>,
    index_key: IndexKey,
}

/// The result of a [`SnapshotFetch`], for [`Replica::handle_snapshot_fetched`].
#[derive(Debug)]
pub struct FetchedSnapshot {
    number: u64,
    state: Result<(Ledger, Vec<Page>), String>,
}

impl SnapshotFetch {
    /// Restores the state and compares it with the header. That takes seconds for a large state, so
    /// call it on another thread than the replica's.
    #[must_use]
    pub fn verify(self, pages: Vec<Page>) -> FetchedSnapshot {
        let Self { header, number, genesis, index_key, .. } = self;
        let ledger = Ledger::restore_keyed(&genesis, header.chain, header, &pages, index_key);
        let state = ledger.map(|ledger| (ledger, pages)).map_err(|error| error.to_string());
        FetchedSnapshot { number, state }
    }

    /// The pages cannot be fetched.
    #[must_use]
    pub fn fail(self, reason: String) -> FetchedSnapshot {
        FetchedSnapshot { number: self.number, state: Err(reason) }
    }
}

/// The leader's side.
impl Replica {
    pub(crate) fn streams_snapshots(&self) -> bool {
        self.config.streams_snapshots && self.ledger.allows_patches()
    }

    /// The engine asks for a new snapshot for this follower.
    pub(crate) fn begin_stream(&mut self, to: u16) {
        self.streams.offers.remove(&to);
        if self.streams_snapshots() {
            self.engine.keep_log_for(to);
        }
    }

    /// Whether the next checkpoint should wait for a header with a state root. Only one is saved at a
    /// time, so under load the one for a snapshot might never get its turn.
    pub(crate) fn reserves_checkpoint(&self) -> bool {
        self.snapshot_queue.needs_provable_state() && self.streams_snapshots()
            || self.is_state_requested()
    }

    /// Has the host save and keep the executed state. False while another checkpoint is being saved.
    pub(crate) fn keep_checkpoint(&mut self) -> bool {
        let index = self.engine.last_applied().index;
        if self.streams.kept != Some(index)
            && !self.checkpoints.is_saving()
            && self.engine.may_checkpoint()
        {
            self.streams.kept = Some(index);
            self.emit(Effect::KeepCheckpoint { index });
            self.save_checkpoint();
        }
        self.streams.kept == Some(index)
    }

    /// Offers the kept checkpoint at `index`, as soon as it is durable.
    pub(crate) fn offer_snapshot(&mut self, to: u16, offer: SnapshotOffer, index: u64) {
        self.streams.offers.insert(to, SentOffer { offer, index, active_at_ms: None });
        self.send_due_offers();
    }

    /// A checkpoint is durable. It may be the offered one, or the one that was in its way.
    pub(crate) fn continue_offers(&mut self) {
        if self.streams_snapshots() {
            self.snapshot_queue.set_due();
            self.send_due_offers();
        }
    }

    pub(crate) fn forget_offers(&mut self) {
        (self.streams.offers, self.streams.kept) = Default::default();
    }

    fn send_due_offers(&mut self) {
        let (now_ms, engine) = (self.now_ms(), &mut self.engine);
        let silence_ms = u64::from(self.config.election_ticks) * self.config.tick_ms;
        self.streams.offers.retain(|to, _| engine.awaits_snapshot(*to));
        let mut due = Vec::new();
        for (to, sent) in &mut self.streams.offers {
            match sent.active_at_ms {
                None if self.checkpoints.is_durable(sent.index) => engine.snapshot_sent(*to),
                Some(active_ms) if now_ms >= active_ms.saturating_add(silence_ms) => {}
                _ => continue,
            }
            sent.active_at_ms = Some(now_ms);
            due.push((*to, PeerMessage::SnapshotOffer(Box::new(sent.offer.clone()))));
        }
        due.into_iter().for_each(|(to, message)| self.emit(Effect::Send { to, message }));
    }

    pub(crate) fn receive_progress(&mut self, from: u16, progress: SnapshotProgress) {
        let now_ms = self.now_ms();
        let sent = self.streams.offers.get_mut(&from).filter(|sent| sent.index == progress.index);
        let Some(sent) = sent.filter(|sent| sent.active_at_ms.is_some()) else { return };
        if progress.has_failed {
            // The host may no longer have the checkpoint.
            self.streams.kept = None;
            self.streams.offers.remove(&from);
            self.engine.snapshot_failed(from);
        } else {
            sent.active_at_ms = Some(now_ms);
            self.engine.snapshot_sent(from);
        }
    }

    /// The host has found a damaged page in a checkpoint. The whole state is saved anew.
    pub fn handle_checkpoint_damaged(&mut self) {
        self.streams.kept = None;
        self.checkpoints.forget_base();
        if !self.is_stopped() && !self.is_header_unrecorded && !self.reserves_checkpoint() {
            self.save_checkpoint_if_due();
        }
    }
}

/// The follower's side.
impl Replica {
    pub(crate) fn receive_offer(
        &mut self,
        from: u16,
        offer: SnapshotOffer,
    ) -> Result<(), PeerError> {
        if !self.config.streams_snapshots {
            let reason = "this replica takes no streamed snapshots".to_owned();
            return Err(PeerError::Snapshot { height: offer.header.height, reason });
        }
        let incoming = self.streams.incoming.as_ref().filter(|incoming| incoming.from == from);
        if incoming.is_some_and(|incoming| incoming.offer.as_ref() == Some(&offer)) {
            return Ok(());
        }
        let Some(LogPosition { index, .. }) = self.examine_offer(from, &offer)? else {
            return Ok(());
        };
        self.check_proof(from, &offer)?;
        self.fetch_pages(from, index, offer.header.clone());
        let (offer, reported_at_ms) = (Some(offer), self.now_ms());
        self.streams.incoming = Some(Incoming { from, index, offer, reported_at_ms });
        self.report_progress(from, SnapshotProgress { index, has_failed: false });
        Ok(())
    }

    /// Has the host fetch a peer's checkpoint, instead of any that it fetches now.
    pub(crate) fn fetch_pages(&mut self, from: u16, index: u64, header: Header) {
        self.streams.incoming = None;
        self.streams.fetches += 1;
        self.emit(Effect::FetchSnapshot(Box::new(SnapshotFetch {
            from,
            index,
            header,
            bytes_max: self.config.limits.snapshot_bytes_max,
            number: self.streams.fetches,
            genesis: Arc::clone(&self.genesis),
            index_key: self.config.index_key(),
        })));
    }

    /// Answers [`Effect::FetchSnapshot`]. The result of an earlier fetch than the last is ignored.
    ///
    /// # Errors
    /// [`PeerError`] if the state did not come or is refused. Another one follows then.
    pub fn handle_snapshot_fetched(&mut self, fetched: FetchedSnapshot) -> Result<(), PeerError> {
        let is_last = fetched.number == self.streams.fetches && !self.is_stopped();
        if is_last && self.is_fetching_state() {
            return self.take_fetched_state(fetched.state);
        }
        let Some(incoming) = self.streams.incoming.as_mut().filter(|_| is_last) else {
            return Ok(());
        };
        let (from, index) = (incoming.from, incoming.index);
        let Some(offer) = incoming.offer.take() else { return Ok(()) };
        let result = self.take_fetched(from, offer, fetched);
        if result.is_err() {
            self.streams.incoming = None;
            self.report_progress(from, SnapshotProgress { index, has_failed: true });
        }
        result
    }

    fn take_fetched(
        &mut self,
        from: u16,
        offer: SnapshotOffer,
        fetched: FetchedSnapshot,
    ) -> Result<(), PeerError> {
        let height = offer.header.height;
        let (ledger, pages) =
            fetched.state.map_err(|reason| PeerError::Snapshot { height, reason })?;
        // The term, the log and the state may have changed since the offer.
        match self.examine_offer(from, &offer)? {
            Some(position) => self.take_verified(position, offer, ledger, pages),
            None => Ok(()),
        }
    }

    /// Whether the replica still waits for the last [`Effect::FetchSnapshot`]. If not, the host may
    /// end that work.
    #[must_use]
    pub fn is_fetching_snapshot(&self) -> bool {
        self.streams.incoming.as_ref().is_some_and(|incoming| incoming.offer.is_some())
            || self.is_fetching_state()
    }

    /// The state that a snapshot has replaced. Freeing a large one takes long, so the host should take
    /// it at the next [`Effect::SaveCheckpoint`], and drop it on another thread.
    pub fn take_replaced_ledger(&mut self) -> Option<Ledger> {
        self.streams.replaced.take()
    }

    /// Ticks have passed.
    pub(crate) fn continue_streams(&mut self) {
        self.note_state();
        self.continue_state_fetch();
        self.send_due_offers();
        let now_ms = self.now_ms();
        let incoming = self.streams.incoming.take();
        self.streams.incoming = incoming.filter(|incoming| match &incoming.offer {
            Some(offer) => matches!(self.wanted_snapshot(&offer.raft), Ok(Some(_))),
            None => self.engine.is_installing(),
        });
        let interval_ms = u64::from(self.config.heartbeat_ticks) * self.config.tick_ms;
        if let Some(incoming) = &mut self.streams.incoming
            && now_ms >= incoming.reported_at_ms.saturating_add(interval_ms)
        {
            incoming.reported_at_ms = now_ms;
            let (to, index) = (incoming.from, incoming.index);
            self.report_progress(to, SnapshotProgress { index, has_failed: false });
        }
    }

    fn report_progress(&mut self, to: u16, progress: SnapshotProgress) {
        self.emit(Effect::Send { to, message: PeerMessage::SnapshotProgress(progress) });
    }
}
