//! What a chain publishes, so that other threads can read it without a request.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use tributary_chain::merkle::{MerklePath, TreeCommitment};
use tributary_chain::succession::Succession;
use tributary_chain::{Certificate, ChannelLeaf, Header};
use tributary_replica::{Health, ReplicaStatus};
use tributary_service::status::LedgerReport;
use tributary_types::{ChainId, TimeMs};

use super::pulse::Pulse;

/// The latest status of a chain, replaced after every round of work.
#[derive(Debug, Default)]
pub struct Published {
    inner: Mutex<Option<PublishedStatus>>,
    pulse: Mutex<Option<Pulse>>,
    /// In an `Arc`, so that the chain never waits for a reader's copy.
    ledger: Mutex<Option<Arc<LedgerReport>>>,
    waiting_inputs: AtomicUsize,
}

/// The status of a replica at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PublishedStatus {
    pub status: ReplicaStatus,
    /// Block time of its state.
    pub time: TimeMs,
    /// Whether its rules show an institution only what concerns it.
    pub restricts_reads: bool,
    /// Whether the chain or the topology has removed this validator.
    pub has_left: bool,
}

impl Published {
    pub fn set(&self, status: PublishedStatus) {
        *self.inner.lock().unwrap_or_else(PoisonError::into_inner) = Some(status);
    }

    pub fn take_pulse(&self, health: Health, commit: u64, now: Instant) {
        let mut pulse = self.pulse.lock().unwrap_or_else(PoisonError::into_inner);
        *pulse = Some(Pulse::after(*pulse, health, commit, now));
    }

    #[must_use]
    pub fn pulse(&self) -> Option<Pulse> {
        *self.pulse.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn set_ledger(&self, report: LedgerReport) {
        *self.ledger.lock().unwrap_or_else(PoisonError::into_inner) = Some(Arc::new(report));
    }

    #[must_use]
    pub fn ledger(&self) -> Option<LedgerReport> {
        let shared = self.ledger.lock().unwrap_or_else(PoisonError::into_inner).clone();
        shared.map(Arc::unwrap_or_clone)
    }

    pub fn set_waiting_inputs(&self, count: usize) {
        self.waiting_inputs.store(count, Ordering::Relaxed);
    }

    /// Requests in the queue to the chain's thread.
    #[must_use]
    pub fn waiting_inputs(&self) -> usize {
        self.waiting_inputs.load(Ordering::Relaxed)
    }

    /// `None` until the chain's thread has begun.
    #[must_use]
    pub fn get(&self) -> Option<PublishedStatus> {
        *self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The newest certified header with its channel leaves: everything of a delivery except the
/// messages.
#[derive(Debug, Clone)]
pub struct CertifiedView {
    pub header: Header,
    pub certificate: Certificate,
    /// By receiving chain.
    pub leaves: BTreeMap<ChainId, LeafProof>,
}

/// A channel leaf with its place in the channels tree.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeafProof {
    pub leaf: ChannelLeaf,
    pub path: MerklePath,
    pub channels: TreeCommitment,
    /// For the certificate, if the receiver may not know its validators.
    pub successions: Vec<Succession>,
}
