//! Offers this replica's state to peers, and confirms the states that it has had.
//!
//! Other members must know the root of an offered state. So it is one whose header has a state root,
//! or the last one of a chain that stands still.

use std::collections::VecDeque;

use tributary_types::BlockHeight;

use super::{StateId, StateOffer, StateSyncMessage};
use crate::engine::Tail;
use crate::replica::Replica;

/// Most states that are remembered for confirmations. Peers ask as soon as a state is offered.
/// Every header of the HF chain has a root, so at 1,000 blocks a second these last for 8 s.
const REMEMBERED_MAX: usize = 8_192;
/// A chain without a block for this long stands still.
const STILL_MS: u64 = 500;
/// A saved checkpoint is offered for this long. No peer can cause another one meanwhile.
const OFFERED_MS: u64 = 2_000;
/// The log is kept for this long after the last message of a peer that fetches a state.
const LOG_KEPT_MS: u64 = 10_000;

#[derive(Debug, Default)]
pub(super) struct Serving {
    /// Ascending.
    remembered: VecDeque<StateId>,
    /// Whether a peer waits for an offer.
    is_requested: bool,
    offer: Option<StateOffer>,
    saved_at_ms: u64,
    keeps_log_until_ms: u64,
}

impl Serving {
    fn remember(&mut self, state: StateId) {
        if self.remembered.len() == REMEMBERED_MAX {
            self.remembered.pop_front();
        }
        self.remembered.push_back(state);
    }
}

impl Replica {
    /// A block was executed, or time has passed.
    pub(crate) fn note_state(&mut self) {
        if !self.engine.is_bft() {
            return;
        }
        if self.ledger.header().has_state_root() {
            self.present_state();
        }
        let (now_ms, serving) = (self.now_ms(), &mut self.state_sync.serving);
        serving.is_requested &= now_ms < serving.keeps_log_until_ms;
        match &mut serving.offer {
            Some(offer) if !offer.is_saved => {
                offer.is_saved = self.checkpoints.is_durable(offer.index);
                serving.saved_at_ms = now_ms;
            }
            Some(_) if now_ms >= serving.saved_at_ms + OFFERED_MS => serving.offer = None,
            None if serving.is_requested => self.keep_state(),
            _ => {}
        }
    }

    pub(crate) const fn is_state_requested(&self) -> bool {
        self.state_sync.serving.is_requested
    }

    /// A peer that fetches a state needs the blocks after it.
    pub(crate) fn tail_for_state_sync(&self, tail: Tail) -> Tail {
        if self.now_ms() >= self.state_sync.serving.keeps_log_until_ms {
            return tail;
        }
        let bytes = tail.bytes.max(self.config.limits.log_snapshot_bytes);
        Tail { bytes, lag_bytes: tail.lag_bytes.max(bytes) }
    }

    pub(super) fn offer_state(&mut self, to: u16, above: BlockHeight) {
        let can_serve =
            self.engine.is_bft() && self.streams_snapshots() && !self.sealed.lacks_pages();
        if !can_serve || self.ledger.header().height <= above {
            return;
        }
        self.state_sync.serving.keeps_log_until_ms = self.now_ms() + LOG_KEPT_MS;
        match self.state_sync.serving.offer.clone() {
            Some(offer) => self.send_state_sync(to, StateSyncMessage::Offer(Box::new(offer))),
            None => self.state_sync.serving.is_requested = true,
        }
    }

    pub(super) fn confirm_state(&mut self, to: u16, state: StateId) {
        if !self.engine.is_bft() {
            return;
        }
        self.state_sync.serving.keeps_log_until_ms = self.now_ms() + LOG_KEPT_MS;
        if self.present_state() == Some(state)
            || self.state_sync.serving.remembered.binary_search(&state).is_ok()
        {
            self.send_state_sync(to, StateSyncMessage::Confirm(state));
        }
    }

    fn keep_state(&mut self) {
        let Some(StateId { state_root, .. }) = self.present_state() else { return };
        // The host may have given up an earlier checkpoint of the same state.
        self.forget_offers();
        if self.keep_checkpoint() {
            let (index, header) = (self.engine.last_applied().index, self.ledger.header().clone());
            let serving = &mut self.state_sync.serving;
            serving.offer = Some(StateOffer { index, header, state_root, is_saved: false });
            serving.is_requested = false;
        }
    }

    /// Remembers and returns the executed state. `None` if its root would have to be computed
    /// while the chain runs.
    fn present_state(&mut self) -> Option<StateId> {
        let (header, last) = (self.ledger.header(), self.state_sync.serving.remembered.back());
        if let Some(last) = last.filter(|last| last.height == header.height) {
            return Some(*last);
        }
        if !header.has_state_root() && self.now_ms() < self.executed_at_ms + STILL_MS {
            return None;
        }
        let state_root = self.ledger.state_root();
        let state = StateId::of(&self.cluster, self.ledger.header(), state_root);
        self.state_sync.serving.remember(state);
        Some(state)
    }
}
