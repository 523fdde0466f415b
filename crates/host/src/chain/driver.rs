//! Drives a chain's replica: inputs, ticks, orderly stop. [`super::effects`] carries out the
//! replica's effects. [`super::shared_chain`] says which thread does all this.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, Sender, never, select_biased};
use thiserror::Error;
use tokio::sync::watch;
use tributary_chain::Header;
use tributary_decisions::reads::aligned_reads::AlignedReads;
use tributary_replica::store::StorageFault;
use tributary_replica::{Effect, Fatality, Now, Replica, RequestId};
use tributary_service::wall_clock;
use tributary_types::{AccountId, ChainId};
use tributary_wire::node::Submitted;

use super::capture::Captures;
use super::chain_metrics::ChainMetrics;
use super::effects::Progress;
use super::evaluate::resident_pages;
use super::evidence::EvidenceFile;
use super::input::{
    Completion, DeliveryResult, PeerInput, PendingRead, ReplySender, Request, Turn,
};
use super::ledger_report::LedgerReporter;
use super::published::{CertifiedView, Published};
use super::round::Round;
use super::signing::ChainKey;
use super::snapshots::Snapshots;
use super::ticker::{ChainClock, Ticker};
use crate::history::archive::ArchiveJob;
use crate::history::archive::blocks::BlockReader;
use crate::history::archive::missing::MissingBlocks;
use crate::history::archive::verify::ValidatorSets;
use crate::node::drain::Drain;
use crate::node::network::PeerNetwork;
use crate::node::stop::{Stop, StopState};
use crate::server::refusals::Refusals;
use crate::storage::log::{LogJob, SharedLog};
use crate::storage::scrub::released_pages;
use crate::storage::sealed::SealedJobs;

/// How long a stopping leader waits for another replica to lead.
const RESIGN_WAIT_MS_MAX: u64 = 2_000;
/// How long a stopping replica waits for its checkpoint.
const CHECKPOINT_WAIT_MS_MAX: u64 = 5_000;
/// The longest sleep of a chain's thread. The [`Ticker`] wakes it sooner if it is needed.
const SLEEP_MAX: Duration = Duration::from_secs(2);
/// Most inputs that are taken before effects are carried out again.
const INPUTS_MAX: usize = 64;
/// How often gauges and pulse are updated.
const MEASURE_INTERVAL_MS: u64 = 100;

/// The queues that lead to a chain.
#[derive(Debug, Clone)]
pub struct Queues {
    /// Results of work that the log, the archive and the network have finished.
    pub completions: Receiver<Completion>,
    /// Messages from other validators.
    pub peers: Receiver<PeerInput>,
    /// Requests from the node's server.
    pub requests: Receiver<Request>,
    /// From maintenance: the log's files take too much space. Holds at most one signal.
    pub space_wanted: Receiver<()>,
}

/// Where a chain's effects go.
pub struct Outputs {
    /// For log writes that the chain makes itself.
    pub log: Arc<SharedLog>,
    pub round: Arc<Round>,
    pub ticker: Arc<Ticker>,
    pub log_jobs: Sender<LogJob>,
    pub archive: Sender<ArchiveJob>,
    /// Each job gets a clone, through which it reports its completion to the chain.
    pub completed: Sender<Completion>,
    pub network: PeerNetwork,
    pub snapshots: Snapshots,
    pub key: ChainKey,
    /// Makes executed blocks available to readers.
    pub reader: Arc<BlockReader>,
    /// Tells the backfill task which blocks the archive lacks.
    pub missing: Arc<MissingBlocks>,
    /// To the tasks that read sealed pages.
    pub sealed: SealedJobs,
    pub published: Arc<Published>,
    /// Publishes the newest certified header, from which deliveries and proofs are built.
    pub certified: watch::Sender<Option<Arc<CertifiedView>>>,
    /// Where refused messages of peers are noted.
    pub refusals: Arc<Refusals>,
    /// Shares the chain's validator sets with the backfill task.
    pub validator_sets: ValidatorSets,
    /// The folder that records whether the replica's disk was lost.
    pub data_dir: PathBuf,
    pub drain: Arc<Drain>,
    pub evidence: EvidenceFile,
}

impl Queues {
    /// Whether no input waits.
    pub(super) fn are_empty(&self) -> bool {
        self.completions.is_empty() && self.peers.is_empty() && self.requests.is_empty()
    }

    /// Takes the signal that the log needs space, if there is one. The chain looks for it once
    /// a tick: it is not urgent enough to wake the thread.
    pub(super) fn take_space_wanted(&self) -> bool {
        self.space_wanted.try_recv().is_ok()
    }
}

/// Why a chain's thread cannot go on.
#[derive(Debug, Error)]
pub enum ChainFault {
    /// The replica stopped permanently; the message has the evidence.
    #[error("chain {chain}: {fatality}")]
    Stopped { chain: ChainId, fatality: Fatality },
    /// The log failed in a write that the chain made itself.
    #[error(transparent)]
    Storage(StorageFault),
}

/// Why a chain does nothing more.
pub(super) enum End {
    /// The replica stopped permanently.
    Fatal(Fatality),
    /// The log failed.
    Storage(StorageFault),
    /// The log or the archive has failed. Another thread reports the reason.
    Gone,
}

/// A chain's replica, with all that is needed to drive it.
pub struct ChainDriver {
    pub(super) chain: ChainId,
    pub(super) validator: u16,
    pub(super) replica: Replica,
    pub(super) queues: Queues,
    pub(super) outputs: Outputs,
    /// Requests that the replica has and will answer once each. The replica bounds them.
    pub(super) waiting: HashMap<RequestId, PendingRequest>,
    pub(super) aligned_reads: AlignedReads<PendingRead>,
    /// Writes that the log's thread has and has not confirmed.
    pub(super) writes_under_way: usize,
    pub(super) captures: Captures,
    pub(super) metrics: ChainMetrics,
    pub(super) reporter: LedgerReporter,
    /// A whole state that is being saved: its raft index and its header. It may be one that
    /// was received.
    pub(super) saving: Option<(u64, Header)>,
    /// An effect that an inline run left to a round or to the chain's own thread.
    pub(super) left_effect: Option<Effect>,
    /// Why an inline run could not go on.
    pub(super) ended: Option<End>,
    pub(super) stop: Arc<Stop>,
    pub(super) progress: Progress,
    /// When the chain's own thread stops waiting for an input.
    pub(super) wakes_at: Instant,
    /// The revision of the validators that the log and the backfill know.
    pub(super) validators_revision: u64,
    /// The members without a node in the topology, as last logged.
    pub(super) unplaced: Vec<u16>,
    /// Whether the chain runs BFT and the topology lacks `uses_bft`, as last logged.
    pub(super) is_bft_undeclared: bool,
    next_request: u64,
    pub(super) tick: Duration,
    clock: ChainClock,
    next_measure: Instant,
}

/// The caller of a request that the replica has.
pub(super) enum PendingRequest {
    Submit { received: Instant, reply: ReplySender<Submitted> },
    Deliver { reply: ReplySender<DeliveryResult> },
    StateRead(PendingRead),
}

impl ChainDriver {
    /// `replica` has been restored; it ticks every `tick`.
    #[must_use]
    pub fn new(
        replica: Replica,
        validator: u16,
        tick: Duration,
        queues: Queues,
        outputs: Outputs,
        stop: Arc<Stop>,
    ) -> Self {
        let chain = replica.ledger().chain();
        let mut captures = Captures::default();
        captures.capture(replica.ledger());
        Self {
            chain,
            validator,
            validators_revision: replica.ledger().validators().revision,
            unplaced: Vec::new(),
            is_bft_undeclared: false,
            metrics: ChainMetrics::new(replica.ledger()),
            reporter: LedgerReporter::default(),
            clock: outputs.ticker.clock(tick, Instant::now()),
            replica,
            queues,
            outputs,
            waiting: HashMap::new(),
            aligned_reads: AlignedReads::default(),
            writes_under_way: 0,
            captures,
            saving: None,
            left_effect: None,
            ended: None,
            stop,
            progress: Progress::Busy,
            wakes_at: Instant::now(),
            next_request: 0,
            tick,
            next_measure: Instant::now(),
        }
    }

    /// Takes waiting inputs and carries out effects, for a limited time. Returns how long to
    /// wait for the next input, or `None` while there is more to do.
    pub(super) fn step(&mut self) -> Result<Option<Duration>, End> {
        self.update_clock();
        self.take_inputs(Duration::ZERO);
        self.progress = self.carry_out_effects()?;
        if self.progress == Progress::Idle {
            self.answer_aligned_reads();
        }
        self.publish();
        let max_wait = self.max_wait();
        self.wakes_at = Instant::now() + max_wait;
        Ok((self.progress == Progress::Idle).then_some(max_wait))
    }

    /// Stops in order: finishes what is in flight, hands leadership over, saves a checkpoint.
    /// Callers that still wait afterwards are told that the outcome is unknown.
    pub(super) fn leave(&mut self) -> Result<(), End> {
        self.replica.handle_resign();
        let is_alone = self.replica.ledger().validator_set().keys().len() == 1;
        self.work_until(RESIGN_WAIT_MS_MAX, |driver| {
            let has_handed_over = is_alone || !driver.replica.is_leader();
            // Without a quorum nothing is finished, and no other replica takes over.
            (driver.waiting.is_empty() && has_handed_over) || !driver.replica.can_reach_quorum()
        })?;
        // Ignore peers from now on, since their messages would add state to save.
        self.queues.peers = never();
        self.replica.handle_checkpoint_wanted();
        self.work_until(CHECKPOINT_WAIT_MS_MAX, |driver| driver.replica.is_checkpointed())?;
        if !self.replica.is_checkpointed() {
            tracing::warn!(chain = %self.chain, "stopped without a checkpoint: it took too long");
        }
        Ok(())
    }

    /// Goes on until `is_done`, for `wait_ms` at most.
    fn work_until(&mut self, wait_ms: u64, is_done: impl Fn(&Self) -> bool) -> Result<(), End> {
        let deadline = Instant::now() + Duration::from_millis(wait_ms);
        loop {
            self.update_clock();
            self.progress = self.carry_out_effects()?;
            self.publish();
            let is_over = Instant::now() >= deadline || self.stop.state() == StopState::Killed;
            if is_over || is_done(self) {
                return Ok(());
            }
            self.take_inputs(self.max_wait().min(self.tick));
        }
    }

    /// Tells the replica the time, unless it has just been told.
    pub(super) fn update_clock(&mut self) {
        let now = Instant::now();
        let Some(monotonic_ms) = self.clock.advance(now) else { return };
        let lacks_blocks = self.saving.is_some() || self.outputs.missing.may_lack_blocks();
        self.replica.handle_archive_state(lacks_blocks);
        self.replica.handle_tick(Now { wall: wall_clock(), monotonic_ms });
        if now >= self.next_measure {
            self.next_measure = now + Duration::from_millis(MEASURE_INTERVAL_MS);
            self.inspect(now);
        }
    }

    /// How long to wait for an input: until a block is due.
    pub(super) fn max_wait(&self) -> Duration {
        let due = self.replica.ledger().next_due().filter(|_| self.replica.is_leader());
        let until_due = due.map(|due| Duration::from_millis(due.since_ms(wall_clock())));
        let first = until_due.into_iter().chain(self.replica.next_block_in()).min();
        first.unwrap_or(SLEEP_MAX).clamp(Duration::from_millis(ChainClock::AGE_MS_MAX), SLEEP_MAX)
    }

    /// An idle chain waits for one input. A busy one takes inputs that are there already.
    fn take_inputs(&mut self, wait: Duration) {
        if self.queues.take_space_wanted() || self.replica.take_log_cut_wanted() {
            self.replica.handle_space_wanted();
        }
        match self.progress {
            Progress::Idle if wait.is_zero() && self.queues.are_empty() => {}
            Progress::Idle => self.take_input(wait),
            Progress::Busy => {
                let mut left = INPUTS_MAX;
                while left > 0 && !self.queues.are_empty() {
                    self.take_input(Duration::ZERO);
                    left -= 1;
                }
            }
        }
    }

    /// Handles the next input, or waits for one. Completions go first, clients last.
    fn take_input(&mut self, wait: Duration) {
        select_biased! {
            recv(self.queues.completions) -> done => if let Ok(done) = done {
                self.complete(done);
            },
            recv(self.queues.peers) -> input => if let Ok(input) = input {
                self.take_peer(input);
            },
            recv(self.queues.requests) -> request => if let Ok(request) = request {
                self.take_request(request);
            },
            default(wait) => {}
        }
    }

    fn complete(&mut self, done: Completion) {
        match done {
            Completion::Persisted(number) => {
                self.writes_under_way -= 1;
                self.replica.handle_persisted(number);
            }
            Completion::Checkpointed(index) => {
                self.replica.handle_checkpointed(index);
                if let Some((_, header)) = self.saving.take_if(|(saving, _)| *saving <= index) {
                    self.outputs.missing.state_is_at(header);
                }
            }
            Completion::SnapshotSent(to) => self.replica.handle_snapshot_sent(to),
            Completion::SnapshotFailed(to) => self.replica.handle_snapshot_failed(to),
            Completion::SnapshotFetched => self.take_fetched_snapshot(),
            Completion::SealedRead(job, found) => self.replica.handle_sealed_read(job, found),
            Completion::SealedLoaded(job, pages) => self.replica.handle_sealed_hashed(job, &pages),
            Completion::Signed(message, signature) => {
                self.replica.handle_signed(message, signature)
            }
            Completion::SealedUnavailable => self.replica.handle_sealed_unavailable(),
        }
    }

    pub(super) fn take_peer(&mut self, input: PeerInput) {
        let (from, message) = match input {
            PeerInput::Message { from, message } => (from, message),
            PeerInput::Ended(peer) => return self.replica.handle_peer_ended(peer),
        };
        if let Err(error) = self.replica.handle_peer(from, message) {
            let peer = format!("{} on chain {}", self.name_of(from), self.chain);
            self.outputs.refusals.note(&peer, &error.to_string());
        }
    }

    pub(super) fn take_request(&mut self, request: Request) {
        match request {
            Request::Submit { batch, turn, received, reply } => {
                let id = self.open(PendingRequest::Submit { received, reply });
                match turn {
                    Turn::After(earlier) => self.replica.handle_submit_after(id, *batch, earlier),
                    Turn::Watched(above) => self.replica.handle_watched_submit(id, *batch, above),
                }
            }
            Request::Deliver { delivery, is_watched, reply } => {
                let id = self.open(PendingRequest::Deliver { reply });
                match is_watched {
                    true => self.replica.handle_watched_delivery(id, *delivery),
                    false => self.replica.handle_delivery(id, *delivery),
                }
            }
            Request::StateRead(read) => self.take_read(read),
            Request::Engine(reply) => self.answer(reply, Ok(self.engine_status())),
            Request::Owners { accounts, reply } => {
                let ledger = self.replica.ledger();
                let owner = |account: AccountId| ledger.account(&account)?.owner;
                let owners = accounts.into_iter().map(|account| account.and_then(owner)).collect();
                self.answer(reply, Ok(owners));
            }
            Request::BeginEpoch { start, reply } => self.begin_epoch(*start, reply),
            Request::ResidentPages { pages, reply } => {
                self.answer(reply, Ok(resident_pages(self.replica.ledger(), &pages)));
            }
            Request::ReleasedPages { from, reply } => {
                self.answer(reply, Ok(released_pages(self.replica.ledger(), from)));
            }
            Request::CertificateWanted => self.replica.handle_certificate_wanted(),
            Request::Messages { range, reply } => self.answer(reply, Ok(self.messages(range))),
        }
    }

    pub(super) fn open(&mut self, waiting: PendingRequest) -> RequestId {
        let id = RequestId(self.next_request);
        self.next_request += 1;
        self.waiting.insert(id, waiting);
        id
    }

    pub(super) fn monotonic_ms(&self) -> u64 {
        self.clock.ms_at(Instant::now())
    }
}
