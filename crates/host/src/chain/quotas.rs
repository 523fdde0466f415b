//! Gives the quotas of one chain their clock, lock and metrics. [`ChainQuotas`] decides.
//!
//! A chain without quotas reads one flag for each batch and block, and takes no lock.

use std::cmp::Reverse;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tributary_chain::{Batch, Body};
use tributary_decisions::quotas::{ChainQuotas, Verdict, cost_of};
use tributary_ledger::Ledger;
use tributary_replica::ExecutedBlock;
use tributary_service::limits::{Limit, LimitUse};
use tributary_service::wall_clock;
use tributary_types::codec::decode_exact;
use tributary_types::{InstitutionId, Signature, millis};
use tributary_wire::node::NodeError;

use super::ledger_report::FULLEST_MAX;
use crate::node::measure;

/// The chain's thread tells it of the state and the blocks. The server's threads ask it.
#[derive(Debug)]
pub struct SharedQuotas {
    has_any: AtomicBool,
    quotas: Mutex<ChainQuotas>,
    /// The clock begins at the wall clock's time, so that it reaches back to every block. It never jumps.
    started: (Instant, Duration),
}

impl Default for SharedQuotas {
    fn default() -> Self {
        let started = (Instant::now(), Duration::from_millis(wall_clock().get()));
        Self { has_any: AtomicBool::new(false), quotas: Mutex::default(), started }
    }
}

impl SharedQuotas {
    /// Takes a batch from its institution's quota. The caller's certificate must be of that institution.
    ///
    /// # Errors
    /// [`NodeError::Overloaded`] with the time until the quota takes a batch again.
    pub fn admit(&self, batch: &Batch, after: &[Signature]) -> Result<(), NodeError> {
        if !self.has_any.load(Ordering::Relaxed) {
            return Ok(());
        }
        let verdict = self.lock().admit(batch, after, self.now());
        match verdict {
            Verdict::Unlimited => Ok(()),
            Verdict::Admitted => {
                measure::within_quota(batch.chain, batch.institution, cost_of(batch));
                Ok(())
            }
            Verdict::Refused(wait) => {
                measure::over_quota(batch.chain, batch.institution);
                // Rounded up, so that the retry does not come too early.
                Err(NodeError::Overloaded { retry_after_ms: millis(wait).saturating_add(1) })
            }
        }
    }

    /// As [`ChainQuotas::give_back`].
    pub fn give_back(&self, institution: InstitutionId, cost: usize) {
        if self.has_any.load(Ordering::Relaxed) {
            self.lock().give_back(institution, cost);
        }
    }

    /// Of the institutions that have taken the largest share of their burst.
    #[must_use]
    pub fn limits(&self) -> Vec<LimitUse> {
        let mut uses: Vec<_> = self.lock().uses(self.now()).collect();
        uses.sort_by_key(|it| Reverse(u128::from(it.used) * 100 / u128::from(it.burst.max(1))));
        let fullest = uses.into_iter().take(FULLEST_MAX);
        fullest
            .map(|it| LimitUse {
                institution: Some(it.institution),
                ..Limit::NODE_QUOTA.at(it.used, it.burst.into())
            })
            .collect()
    }

    /// Takes over the quotas of this state.
    pub(super) fn follow(&self, ledger: &Ledger) {
        let has_any = !ledger.quotas().is_empty();
        if has_any || self.has_any.load(Ordering::Relaxed) {
            self.lock().set_quotas(ledger.quotas());
            self.has_any.store(has_any, Ordering::Relaxed);
        }
    }

    /// `ledger` is at that block or beyond. Under Raft only the leader admits batches, so it has counted all.
    pub(super) fn count_block(&self, ledger: &Ledger, block: &ExecutedBlock) {
        self.follow(ledger);
        let receipts = &block.outcomes.receipts;
        if ledger.quotas().is_empty() || ledger.bft().is_none() || receipts.is_empty() {
            return;
        }
        // A time that a proposer has put ahead counts as the present.
        let age = Duration::from_millis(wall_clock().since_ms(block.header.time));
        match decode_exact::<Body>(&block.body) {
            Ok(body) => self.lock().count_block(&body, receipts, self.now().saturating_sub(age)),
            Err(error) => tracing::error!(%error, "an executed block does not count for quotas"),
        }
    }

    fn now(&self) -> Duration {
        self.started.1 + self.started.0.elapsed()
    }

    fn lock(&self) -> MutexGuard<'_, ChainQuotas> {
        self.quotas.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
