//! What a chain publishes, so that other threads can read it without a request.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Instant;

use tributary_chain::epoch::Epochs;
use tributary_chain::membership::Departure;
use tributary_chain::{Certificate, Header};
use tributary_decisions::rights::Reader;
use tributary_ledger::Ledger;
use tributary_ledger::outgoing::ChannelProofs;
use tributary_ledger::proof::{ProofVersion, TopologyProofParts, TrustProofParts};
use tributary_replica::{Health, ReplicaStatus};
use tributary_service::status::LedgerReport;
use tributary_types::TimeMs;
use tributary_wire::witness::Committee;

use super::ProofCapture;
use super::capture::RecentViews;
use super::engine_report::EngineReport;
use super::pacing::Pacer;
use super::pulse::Pulse;
use super::quotas::SharedQuotas;

/// The latest status of a chain, replaced after every round of work.
#[derive(Debug, Default)]
pub struct Published {
    inner: Mutex<Option<PublishedStatus>>,
    pulse: Mutex<Option<Pulse>>,
    /// In an `Arc`, so that the chain never waits for a reader's copy.
    ledger: Mutex<Option<Arc<LedgerReport>>>,
    pub trust: Captured<TrustProofParts>,
    pub topology: Captured<TopologyProofParts>,
    committee: Mutex<Option<Arc<Committee>>>,
    engine: Mutex<EngineReport>,
    waiting_inputs: AtomicUsize,
    departed: Mutex<Vec<Departure>>,
    epochs: Mutex<Option<Arc<Epochs>>>,
    /// Only one task may wait for it.
    pub epochs_changed: tokio::sync::Notify,
    /// The HF chain's epochs, for an added chain whose own state cannot tell yet.
    pub epochs_of_hf_chain: OnceLock<Epochs>,
    /// The last reason why the awaited epoch has not begun.
    epoch_obstacle: Mutex<Option<String>>,
    pub quotas: SharedQuotas,
    pub pacer: Pacer,
    pub recent_views: RecentViews,
}

/// What the HF chain proves to all processes, as of its last change.
#[derive(Debug)]
pub struct Captured<Parts>(Mutex<Option<(ProofVersion, ProofCapture<Parts>)>>);

impl<Parts> Default for Captured<Parts> {
    fn default() -> Self {
        Self(Mutex::new(None))
    }
}

impl<Parts: Clone> Captured<Parts> {
    /// Copies it when it has changed, or other validators sign it.
    pub fn follow(
        &self,
        ledger: &Ledger,
        version: Option<ProofVersion>,
        prove: fn(&Ledger) -> Option<Parts>,
    ) {
        let (Some(version), header) = (version, ledger.header()) else { return };
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let before = known.as_ref().map(|(version, it)| (*version, it.header.validator_set));
        if before != Some((version, header.validator_set)) {
            let capture = |parts| (version, ProofCapture { header: header.clone(), parts });
            *known = prove(ledger).map(capture);
        }
    }

    /// `None` unless this chain can prove a newer one than `known`.
    #[must_use]
    pub fn after(&self, known: Option<ProofVersion>) -> Option<ProofCapture<Parts>> {
        let own = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        own.as_ref().filter(|(version, _)| Some(*version) > known).map(|(_, it)| it.clone())
    }
}

/// The status of a replica at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PublishedStatus {
    pub status: ReplicaStatus,
    /// Block time of its state.
    pub time: TimeMs,
    /// The version of its rules.
    pub rules: u64,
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

    /// Returns whether it differs from the last one.
    pub fn set_engine(&self, report: &EngineReport) -> bool {
        let mut known = self.engine.lock().unwrap_or_else(PoisonError::into_inner);
        std::mem::replace(&mut *known, report.clone()) != *report
    }

    #[must_use]
    pub fn engine(&self) -> EngineReport {
        self.engine.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub fn set_departed(&self, departed: &[Departure]) {
        departed.clone_into(&mut self.departed.lock().unwrap_or_else(PoisonError::into_inner));
    }

    /// The institutions that have left, and whose rights to read this reader has as their successor.
    #[must_use]
    pub fn succeeded_by(&self, reader: Reader) -> Vec<Reader> {
        let departed = self.departed.lock().unwrap_or_else(PoisonError::into_inner);
        let own = departed.iter().filter(|it| Reader::Institution(it.successor) == reader);
        own.map(|it| Reader::Institution(it.institution)).collect()
    }

    pub fn set_ledger(&self, report: LedgerReport) {
        *self.ledger.lock().unwrap_or_else(PoisonError::into_inner) = Some(Arc::new(report));
    }

    #[must_use]
    pub fn ledger(&self) -> Option<LedgerReport> {
        let shared = self.ledger.lock().unwrap_or_else(PoisonError::into_inner).clone();
        shared.map(Arc::unwrap_or_clone)
    }

    pub fn capture_committee(&self, ledger: &Ledger) {
        let mut known = self.committee.lock().unwrap_or_else(PoisonError::into_inner);
        if !known.as_ref().is_some_and(|it| it.is_current(ledger)) {
            *known = Some(Arc::new(Committee::of(ledger)));
        }
    }

    /// `None` until the chain's thread has begun.
    #[must_use]
    pub fn committee(&self) -> Option<Arc<Committee>> {
        self.committee.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns whether they are others than before.
    pub fn set_epochs(&self, now: &Epochs) -> bool {
        let mut known = self.epochs.lock().unwrap_or_else(PoisonError::into_inner);
        let stage = |it: &Epochs| (it.begun.len(), it.awaited.is_some());
        let is_new = known.as_deref().map(stage) != Some(stage(now));
        if is_new {
            *known = Some(Arc::new(now.clone()));
            self.epochs_changed.notify_one();
        }
        is_new
    }

    /// `None` while the replica's state is too young to tell.
    #[must_use]
    pub fn epochs(&self) -> Option<Arc<Epochs>> {
        self.epochs.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns whether the reason is a new one.
    pub fn note_epoch_obstacle(&self, reason: &str) -> bool {
        let mut known = self.epoch_obstacle.lock().unwrap_or_else(PoisonError::into_inner);
        known.replace(reason.to_owned()).is_none_or(|before| before != reason)
    }

    /// Continues a sentence that begins with the chain. `None` unless it waits for an epoch.
    #[must_use]
    pub fn wait_for_epoch(&self) -> Option<String> {
        let epochs = self.epochs().filter(|epochs| epochs.awaited.is_some())?;
        let obstacle = self.epoch_obstacle.lock().unwrap_or_else(PoisonError::into_inner);
        let reason = obstacle.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
        Some(format!("is {epochs} and waits for its epoch{reason}"))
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

/// A certified header with its channel leaves: everything of a delivery except the
/// messages.
#[derive(Debug, Clone)]
pub struct CertifiedView {
    pub header: Header,
    pub certificate: Certificate,
    pub leaves: Arc<ChannelProofs>,
}
