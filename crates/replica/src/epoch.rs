//! A restored chain proposes nothing but the start of its epoch ([`tributary_ledger::epochs`]).
//!
//! The start has a random number or comes from the HF chain, so the host supplies it. Batches wait
//! meanwhile.

use tributary_chain::epoch::{EpochStart, EpochStep};
use tributary_ledger::Ledger;
use tributary_ledger::epochs::EpochError;
use tributary_types::TimeMs;

use crate::effect::PeerError;
use crate::pending::Gathered;
use crate::replica::Replica;

impl Replica {
    /// Proposes the start, if this replica leads and has no block under way. Repeat the call until the
    /// ledger awaits no epoch: of several starts, the first in the log counts.
    ///
    /// Under BFT, call it at every validator. One of a user chain votes only for these epochs.
    ///
    /// # Errors
    /// [`EpochError`] if the start would have no effect.
    pub fn handle_epoch_start(&mut self, start: EpochStart) -> Result<(), EpochError> {
        self.ledger.admit_epoch(&start)?;
        if self.engine.is_bft() {
            self.duties.epoch_start = Some(start);
        } else if !self.is_stopped() && self.accepts_requests() && self.in_flight.is_empty() {
            self.propose(body_of(start));
        }
        Ok(())
    }

    pub(crate) const fn awaits_epoch(&self) -> bool {
        self.ledger.epochs().awaited.is_some()
    }

    /// The start to propose under BFT. That of the HF chain gets the present time, which voters check.
    pub(crate) fn epoch_body(&self, present: TimeMs) -> Option<Gathered> {
        let mut start = self.duties.epoch_start.clone()?;
        if start.hf_block.is_none() {
            start.epochs.last_mut()?.began = present;
        }
        Some(body_of(start))
    }

    /// Refuses a state that a restore has lost, although a quorum has signed it.
    pub(crate) fn check_epochs_of(&self, state: &Ledger) -> Result<(), PeerError> {
        let (own, found) = (self.ledger.epochs(), state.epochs());
        if own.is_empty() || own.agree_with(found) {
            return Ok(());
        }
        let reason = format!("it is {found}, but this replica is {own}");
        Err(PeerError::Snapshot { height: state.header().height, reason })
    }
}

fn body_of(start: EpochStart) -> Gathered {
    let body = EpochStep::Begin(Box::new(start)).into_body();
    Gathered::without_requests(body.clocks, body.step)
}
