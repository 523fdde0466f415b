//! Keeps a backup a few seconds behind its cluster, until the process is told to stop.
//!
//! One thread repeats the runs of [`take`](super::take()), one deletes replaced files, and one makes
//! checkpoints. Each logs a fault of the cluster or the store, and tries again.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use metrics::{counter, gauge};
use tokio::task::JoinSet;
use tokio::time::{sleep, sleep_until};
use tributary_ledger::Genesis;
use tributary_service::observe::Observer;
use tributary_service::shutdown::{stop_signal, survive_hangups};
use tributary_service::topology_file::TopologyFile;
use tributary_service::{Supervisor, Topology, UNRESOLVED, runtime, telemetry, wall_clock};
use tributary_transport::topology::TopologyPoll;
use tributary_transport::{Credentials, Endpoint, Outage, Renewal};
use tributary_types::{BlockHeight, ChainId, TimeMs};

use super::checkpoints::{checkpoint_chain, newest_header};
use super::merge::{Swept, sweep};
use super::nodes::Nodes;
use super::take::{extend, has_all_blocks};
use super::{Backup, BackupError, Manifest, Tip, system};
use crate::node::priority;
use crate::node::stop::{Stop, StopState};

const RUN_INTERVAL: Duration = Duration::from_secs(1);
/// While the cluster is idle, the store is looked at and the nodes are told only this often.
const IDLE_RUN_INTERVAL: Duration = Duration::from_secs(10);
/// A replaced file stays at least this long, so that a copy of the backup still finds it.
const SWEEP_INTERVAL: Duration = Duration::from_secs(600);
/// Longest pause after a checkpoint has failed.
const CHECKPOINT_RETRY_PAUSE: Duration = Duration::from_secs(600);
/// The process is ready while the backup is no further behind.
const READY_LAG_MAX: Duration = Duration::from_secs(30);
/// How long the threads get to end. To interrupt them harms nothing.
const STOP_WAIT: Duration = Duration::from_secs(10);
/// How long the first run waits for the addresses of host names.
const NAMES_WAIT: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(100);

const HELP: &[(&str, &str)] = &[
    (
        "tributary_backup_complete_timestamp_seconds",
        "When the last complete run began. The backup has all that was acknowledged before.",
    ),
    (
        "tributary_backup_lag_seconds",
        "Time since the last complete run began, or else since the process began.",
    ),
    ("tributary_backup_height", "The chain's last block in the backup."),
    (
        "tributary_backup_checkpoint_height",
        "The block of the chain's newest checkpoint in the backup, or 0.",
    ),
    (
        "tributary_backup_checkpoint_age_seconds",
        "Block time from that checkpoint to the chain's last block in the backup.",
    ),
    (
        "tributary_backup_failures_total",
        "Failed runs, checkpoints and sweeps of replaced files, and damaged checkpoints.",
    ),
];

#[derive(Debug, Clone)]
pub struct FollowOptions {
    /// The cluster's `topology.toml`. It is read again when it changes.
    pub topology: PathBuf,
    /// A chain gets a checkpoint when its newest one is this far behind, in block time.
    pub checkpoint_every: Option<Duration>,
    /// Serves metrics and probes.
    pub http: Option<SocketAddr>,
}

struct Follower {
    backup: Backup,
    genesis: Genesis,
    credentials: Credentials,
    options: FollowOptions,
    started: Instant,
    stop: Stop,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    /// Of the last complete run, with the time at which that began.
    complete: Option<(Arc<Manifest>, Instant)>,
    /// Why the last run failed, if it did.
    failure: Option<String>,
    swept: Swept,
}

/// What the thread of checkpoints knows of a chain.
#[derive(Default)]
struct CheckpointState {
    /// The height and block time of the newest checkpoint.
    newest: Option<(BlockHeight, TimeMs)>,
    /// The tip at the last look. The same tip cannot give another checkpoint.
    seen: BlockHeight,
    not_before: Option<Instant>,
}

/// Runs until SIGTERM or SIGINT. `credentials` are an auditor's. Call it outside of a runtime.
///
/// # Errors
/// [`BackupError`] if the backup is of another key or cluster, or its directory is in use.
#[inline]
pub fn follow(
    backup: Backup,
    genesis: Genesis,
    credentials: Credentials,
    options: FollowOptions,
) -> Result<(), BackupError> {
    survive_hangups().map_err(system)?;
    let lock = backup.lock()?;
    match backup.manifest_of(&genesis) {
        // The first run reports it, and later ones try again.
        Ok(_) | Err(BackupError::Store(_)) => {}
        Err(error) => return Err(error),
    }
    credentials.trust().follow(&genesis);
    let (started, (stop, progress)) = (Instant::now(), Default::default());
    let follower = Follower { backup, genesis, credentials, options, started, stop, progress };
    let runtime = runtime::builder().build().map_err(system)?;
    let ended = runtime.block_on(Arc::new(follower).supervise());
    // A thread may still wait for the store, so the lock lasts until the process ends.
    std::mem::forget(lock);
    ended
}

/// Waits for the lookups, because a run keeps its addresses until it ends.
async fn first_topology(file: &mut TopologyFile) -> Topology {
    let deadline = Instant::now() + NAMES_WAIT;
    let mut topology = file.changed().unwrap_or_default();
    while topology.nodes.iter().any(|it| it.address == UNRESOLVED) && Instant::now() < deadline {
        sleep(POLL).await;
        topology = file.changed_with_nodes().unwrap_or(topology);
    }
    topology
}

impl Follower {
    async fn supervise(self: Arc<Self>) -> Result<(), BackupError> {
        let (supervisor, mut failures) = Supervisor::new();
        if let Some(address) = self.options.http {
            let metrics = telemetry::install_metrics().map_err(system)?;
            telemetry::describe_metrics(HELP);
            for work in ["run", "sweep", "checkpoint"] {
                counter!("tributary_backup_failures_total", "work" => work).increment(0);
            }
            let (port, this) = (Observer::bind(address).await.map_err(system)?, self.clone());
            let port = port.named("backup", &self.credentials.identity().name);
            supervisor.task("http", port.serve(Arc::new(move || this.missing()), Some(metrics)));
        }
        let spawn = |name, work: fn(&Self) -> Result<(), BackupError>| {
            let this = self.clone();
            supervisor.thread(name, move || work(&this)).map_err(system)
        };
        let threads = [
            spawn("runs", Self::repeat_runs)?,
            spawn("sweeps", Self::repeat_sweeps)?,
            spawn("checkpoints", Self::repeat_checkpoints)?,
        ];
        let ended = tokio::select! {
            signal = stop_signal() => {
                signal.map(|name| tracing::info!("{name}: the backup stops")).map_err(system)
            }
            failure = failures.first() => Err(BackupError::Failed(failure.to_string())),
            never = self.measure_lag() => match never {},
        };
        self.stop.stop();
        let deadline = Instant::now() + STOP_WAIT;
        while !threads.iter().all(JoinHandle::is_finished) && Instant::now() < deadline {
            sleep(POLL).await;
        }
        ended
    }

    /// It has a runtime of its own, because calls of the store block.
    fn repeat_runs(&self) -> Result<(), BackupError> {
        runtime::builder().build().map_err(system)?.block_on(async {
            let endpoint = Endpoint::client(&self.credentials).map_err(system)?;
            let stopped = async {
                while self.stop.state() == StopState::Running {
                    sleep(POLL).await;
                }
            };
            let ended = tokio::select! {
                never = self.run_for_ever(&endpoint) => match never {},
                ended = Renewal::new(&endpoint, None).run() => ended.map_err(system),
                () = stopped => Ok(()),
            };
            endpoint.close().await;
            ended
        })
    }

    async fn run_for_ever(&self, endpoint: &Endpoint) -> Infallible {
        let mut file = TopologyFile::new(self.options.topology.clone());
        let (mut topology, outage) = (first_topology(&mut file).await, Outage::default());
        let (mut told, mut last_full_run) = (JoinSet::new(), self.started);
        loop {
            let mut nodes = Nodes::new(&self.genesis, &topology, endpoint.clone());
            let mut poll = TopologyPoll::new(nodes.links());
            let changed = loop {
                let began = Instant::now();
                let may_be_idle = began - last_full_run < IDLE_RUN_INTERVAL;
                let result = self.run(&mut nodes, may_be_idle).await;
                if let Ok((manifest, true)) = &result {
                    last_full_run = began;
                    while told.try_join_next().is_some() {}
                    if told.is_empty() {
                        told = nodes.tell_backed_up(manifest);
                    }
                }
                self.note_run(result.map(|(manifest, _)| manifest), began, &outage);
                sleep_until((began + RUN_INTERVAL).into()).await;
                let known = (&self.genesis, file.version());
                if let Some(proof) = poll.poll(nodes.links(), topology.sources(), known) {
                    file.offer(&proof, &self.genesis);
                }
                if let Some(changed) = file.changed_with_nodes() {
                    break changed;
                }
            };
            drop(nodes);
            topology = changed;
        }
    }

    /// Returns the manifest that is complete now, and whether the store was looked at.
    async fn run(
        &self,
        nodes: &mut Nodes<'_>,
        may_be_idle: bool,
    ) -> Result<(Arc<Manifest>, bool), BackupError> {
        let (last, genesis) = (self.manifest(), &self.genesis);
        if let Some(last) = &last
            && may_be_idle
            && has_all_blocks(last, nodes, genesis).await?
        {
            return Ok((last.clone(), false));
        }
        // It is read again, because another writer may have continued a bucket.
        let before = self.backup.manifest_of(genesis)?;
        if last.is_some_and(|last| before.as_ref().is_none_or(|it| it.generation < last.generation))
        {
            return Err(BackupError::WentBack(self.backup.place("")));
        }
        let (swept, trust) = (self.progress().swept.clone(), self.credentials.trust());
        Ok((Arc::new(extend(&self.backup, nodes, genesis, before, &swept, trust).await?), true))
    }

    fn note_run(
        &self,
        result: Result<Arc<Manifest>, BackupError>,
        began: Instant,
        outage: &Outage,
    ) {
        let manifest = match result {
            Ok(manifest) => manifest,
            Err(error) => {
                let reason = error.to_string();
                counter!("tributary_backup_failures_total", "work" => "run").increment(1);
                if outage.fails(&reason, Instant::now()).is_some() {
                    tracing::warn!("the backup falls behind: {reason}");
                }
                self.progress().failure = Some(reason);
                return;
            }
        };
        if let Some(seconds) = outage.ends(Instant::now()) {
            tracing::info!("the backup has caught up after {seconds} s");
        } else if self.manifest().is_none() {
            tracing::info!("the backup is complete, and follows the cluster");
        }
        for (chain, tip) in &manifest.tips {
            gauge!("tributary_backup_height", "chain" => chain.to_string())
                .set(tip.header.height.get() as f64);
        }
        gauge!("tributary_backup_complete_timestamp_seconds")
            .set(wall_clock().get() as f64 / 1e3 - began.elapsed().as_secs_f64());
        let mut progress = self.progress();
        (progress.complete, progress.failure) = (Some((manifest, began)), None);
    }

    /// Each sweep takes the manifest of one interval before. The first one has no older one to take.
    fn repeat_sweeps(&self) -> Result<(), BackupError> {
        let (mut earlier, mut swept_generation) = (None, None);
        while self.stop.pause(if earlier.is_some() { SWEEP_INTERVAL } else { RUN_INTERVAL }) {
            let Some(newest) = self.manifest() else { continue };
            let manifest = earlier.replace(newest.clone()).unwrap_or(newest);
            if swept_generation == Some(manifest.generation) {
                continue;
            }
            match sweep(&self.backup, &manifest) {
                Ok(swept) => {
                    self.progress().swept = swept;
                    swept_generation = Some(manifest.generation);
                }
                Err(error) => {
                    counter!("tributary_backup_failures_total", "work" => "sweep").increment(1);
                    tracing::warn!("replaced files stay for now: {error}");
                }
            }
        }
        Ok(())
    }

    fn repeat_checkpoints(&self) -> Result<(), BackupError> {
        let Some(interval) = self.options.checkpoint_every else { return Ok(()) };
        priority::lower_by(priority::CHECKPOINTS);
        let mut chains = BTreeMap::<ChainId, CheckpointState>::new();
        while self.stop.pause(RUN_INTERVAL) {
            let Some(manifest) = self.manifest() else { continue };
            for (chain, tip) in &manifest.tips {
                let state = chains.entry(*chain).or_default();
                match self.checkpoint_if_due(tip, state, interval) {
                    Ok(()) => {}
                    Err(BackupError::Stopped) => return Ok(()),
                    Err(error) => {
                        counter!("tributary_backup_failures_total", "work" => "checkpoint")
                            .increment(1);
                        tracing::warn!("chain {chain} gets no checkpoint for now: {error}");
                        state.not_before =
                            Some(Instant::now() + interval.min(CHECKPOINT_RETRY_PAUSE));
                    }
                }
                let (height, time) =
                    state.newest.unwrap_or((BlockHeight::new(0), self.genesis.created));
                let age_ms = tip.header.time.get().saturating_sub(time.get());
                gauge!("tributary_backup_checkpoint_height", "chain" => chain.to_string())
                    .set(height.get() as f64);
                gauge!("tributary_backup_checkpoint_age_seconds", "chain" => chain.to_string())
                    .set(age_ms as f64 / 1e3);
            }
        }
        Ok(())
    }

    fn checkpoint_if_due(
        &self,
        Tip { header: tip, .. }: &Tip,
        state: &mut CheckpointState,
        interval: Duration,
    ) -> Result<(), BackupError> {
        let (backup, chain) = (&self.backup, tip.chain);
        let is_due = |newest: Option<(BlockHeight, TimeMs)>| {
            let age =
                |time: TimeMs| Duration::from_millis(tip.time.get().saturating_sub(time.get()));
            newest.is_none_or(|(_, time)| age(time) >= interval)
        };
        let must_wait = state.not_before.is_some_and(|it| Instant::now() < it);
        if must_wait || state.seen == tip.height || !is_due(state.newest) {
            return Ok(());
        }
        let newest = || newest_header(backup, chain).map(|it| it.map(|it| (it.height, it.time)));
        // An earlier process or an operator may have made one.
        state.newest = newest()?;
        if is_due(state.newest) {
            let made = checkpoint_chain(backup, &self.genesis, chain, &self.stop)?;
            counter!("tributary_backup_failures_total", "work" => "checkpoint")
                .increment(made.damaged.len() as u64);
            if made.executed > 0 {
                tracing::info!("chain {chain} has a checkpoint at block {}", made.ended);
            }
            state.newest = newest()?;
        }
        state.seen = tip.height;
        Ok(())
    }

    async fn measure_lag(&self) -> Infallible {
        loop {
            gauge!("tributary_backup_lag_seconds")
                .set(self.lag().unwrap_or_else(|| self.started.elapsed()).as_secs_f64());
            sleep(POLL).await;
        }
    }

    /// Why the process is not ready.
    fn missing(&self) -> Vec<String> {
        let behind = match self.lag() {
            Some(lag) if lag <= READY_LAG_MAX => return Vec::new(),
            Some(_) => format!("the backup is more than {} s behind", READY_LAG_MAX.as_secs()),
            None => "no run has completed yet".to_owned(),
        };
        [behind].into_iter().chain(self.progress().failure.clone()).collect()
    }

    fn lag(&self) -> Option<Duration> {
        self.progress().complete.as_ref().map(|(_, began)| began.elapsed())
    }

    fn manifest(&self) -> Option<Arc<Manifest>> {
        self.progress().complete.as_ref().map(|(manifest, _)| manifest.clone())
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
