//! Holds a batch back until its transfers fit their channels, as [`Windows`] decides.

use std::time::{Duration, Instant};

use tokio::sync::watch;
use tributary_chain::Batch;
use tributary_decisions::pacing::{Windows, transfers_by_peer};
use tributary_ledger::Ledger;
use tributary_types::ChainId;
use tributary_wire::node::NodeError;

use super::OVERLOADED_RETRY_MS;

/// How often a waiting batch checks whether its peer has fallen silent.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub struct Pacer {
    windows: watch::Sender<Windows>,
    started: Instant,
}

/// Room in channels, held until it is dropped.
pub struct Reservation<'a> {
    pacer: &'a Pacer,
    peers: Vec<ChainId>,
    ticket: u64,
}

impl Default for Pacer {
    fn default() -> Self {
        Self { windows: watch::Sender::new(Windows::default()), started: Instant::now() }
    }
}

impl Pacer {
    pub fn follow(&self, ledger: &Ledger) {
        self.windows.send_if_modified(|it| it.follow(ledger, self.started.elapsed()));
    }

    /// Waits for room. Keep the result until the batch has executed.
    ///
    /// # Errors
    /// [`NodeError::Overloaded`] if the wait is too long.
    pub async fn admit(
        &self,
        batch: &Batch,
        wait_max: Duration,
    ) -> Result<Option<Reservation<'_>>, NodeError> {
        let Some(reservation) = self.reserve(batch) else { return Ok(None) };
        let (begin, mut changes) = (Instant::now(), self.windows.subscribe());
        while !reservation.is_admitted() {
            if begin.elapsed() >= wait_max {
                return Err(NodeError::Overloaded { retry_after_ms: OVERLOADED_RETRY_MS });
            }
            tokio::select! {
                _ = changes.changed() => {}
                () = tokio::time::sleep(CHECK_INTERVAL) => {}
            }
        }
        Ok(Some(reservation))
    }

    fn reserve(&self, batch: &Batch) -> Option<Reservation<'_>> {
        let routes = self.windows.borrow().routes.clone()?;
        let transfers = transfers_by_peer(&batch.payments, &routes);
        if transfers.is_empty() {
            return None;
        }
        let mut ticket = 0;
        // A new batch makes room for no other, so it wakes none.
        self.windows.send_if_modified(|it| {
            ticket = it.reserve(&transfers);
            false
        });
        Some(Reservation { pacer: self, peers: transfers.into_keys().collect(), ticket })
    }
}

impl Reservation<'_> {
    fn is_admitted(&self) -> bool {
        let (windows, now) = (self.pacer.windows.borrow(), self.pacer.started.elapsed());
        self.peers.iter().all(|peer| windows.admits(*peer, self.ticket, now))
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        self.pacer.windows.send_modify(|windows| {
            for peer in &self.peers {
                windows.release(*peer, self.ticket);
            }
        });
    }
}
