//! Starts one replica: makes its queues, restores it from disk, and starts its tasks and its thread.

use std::sync::Arc;
use std::time::Duration;

use crossbeam_channel::{Sender, bounded};
use tokio::sync::watch;
use tributary_chain::Header;
use tributary_ledger::SignatureVerifier;
use tributary_replica::{Replica, ReplicaConfig};
use tributary_service::topology::ReplicaPlace;
use tributary_service::{Supervisor, data_dir};
use tributary_transport::Endpoint;
use tributary_wire::witness::ReadPoint;

use super::{Running, Stopped};
use crate::chain::{
    ChainDriver, ChainHandle, ChainKey, EvidenceFile, Outputs, Published, Queues, Round, Snapshots,
    Ticker,
};
use crate::error::StartError;
use crate::history::archive::ArchiveJob;
use crate::history::archive::backfill::{Backfill, BackfillContext};
use crate::history::archive::blocks::BlockReader;
use crate::history::archive::missing::MissingBlocks;
use crate::history::archive::verify::{ChainRules, ValidatorSets};
use crate::node::checked::Checked;
use crate::node::cluster::{Cluster, HostedReplica};
use crate::node::drain::Drain;
use crate::node::epoch::EpochStarter;
use crate::node::hosted::HostedChains;
use crate::node::stop::Stop;
use crate::node::topology_follower::TopologyFollower;
use crate::server::refusals::Refusals;
use crate::signatures::SignaturePool;
use crate::storage::Storage;
use crate::storage::log::LogJob;
use crate::storage::scrub::{Part, Scrub};
use crate::storage::sealed::{ChainPages, SealedJobs};

/// Most completions that wait for a chain besides those of its log writes: one checkpoint, three
/// jobs on sealed pages, one signature, and one snapshot for each validator.
const OTHER_COMPLETIONS_MAX: usize = 128;

/// What the chains of a node share. The threads of log and archive run for as long as it exists.
pub struct ReplicaStarter {
    pub checked: Arc<Checked>,
    pub storage: Arc<Storage>,
    pub scrub: Arc<Scrub>,
    pub follower: TopologyFollower,
    pub chains: HostedChains,
    pub round: Arc<Round>,
    pub ticker: Arc<Ticker>,
    pub log_jobs: Sender<LogJob>,
    pub archive: Sender<ArchiveJob>,
    pub refusals: Arc<Refusals>,
    pub drain: Arc<Drain>,
    pub signatures: Arc<SignaturePool>,
    pub endpoint: Endpoint,
    pub supervisor: Supervisor,
    pub stop: Arc<Stop>,
}

/// One chain's queues: the ends for other threads, and those for the chain.
pub struct WiredChain {
    cluster: Arc<Cluster>,
    handle: ChainHandle,
    /// Signals from maintenance that the log needs space.
    space_wanted: Sender<()>,
    queues: Queues,
    outputs: Outputs,
}

/// A replica that was restored from disk.
pub struct RestoredReplica {
    replica: Replica,
    tick: Duration,
    /// The header of the last checkpoint. Later blocks were executed again from the log.
    saved: Option<Header>,
}

pub struct PreparedReplica(WiredChain, RestoredReplica);

impl WiredChain {
    pub const fn with(self, restored: RestoredReplica) -> PreparedReplica {
        PreparedReplica(self, restored)
    }

    /// From now on the server knows the chain. Until its thread runs, it answers that it is starting.
    fn announce(&self, chains: &HostedChains) {
        chains.insert(self.handle.clone(), self.space_wanted.clone());
    }
}

impl ReplicaStarter {
    /// Restores the replicas of the node's start, all at once. Those of the ledger that cannot start are left out.
    /// Needs a runtime.
    pub fn prepare_first(
        &self,
        wired: Vec<WiredChain>,
    ) -> Result<Vec<PreparedReplica>, StartError> {
        let Checked { cluster, hosted, .. } = &*self.checked;
        // Not a pool: with three replicas on two cores, the third would run alone.
        let restored: Vec<_> = std::thread::scope(|scope| {
            let restore =
                |replica| scope.spawn(move || self.restore(cluster, replica, hosted.len()));
            let threads: Vec<_> = hosted.iter().map(restore).collect();
            let joined = threads.into_iter().map(|thread| thread.join());
            joined.map(|it| it.unwrap_or_else(|panic| std::panic::resume_unwind(panic))).collect()
        });
        let mut prepared = Vec::new();
        for ((wired, restored), hosted) in wired.into_iter().zip(restored).zip(hosted) {
            let is_configured = self.checked.keys.configured(hosted.place).is_some();
            if let Some(error) =
                restored.as_ref().err().filter(|it| !is_configured && it.is_damage())
            {
                self.storage.database.note_damage(&error.to_string());
            }
            match restored {
                Ok(Some(restored)) => prepared.push(wired.with(restored)),
                Err(error) if is_configured || !matches!(error, StartError::Replica { .. }) => {
                    return Err(error);
                }
                // It is tried again, and then reported.
                Ok(None) | Err(_) => {
                    self.chains.remove(hosted.place.chain);
                    self.follower.hang_up(hosted.place);
                }
            }
        }
        Ok(prepared)
    }

    /// Makes the queues of the replicas of the node's start, before it listens. Needs a runtime.
    pub fn wire_first(&self) -> Vec<WiredChain> {
        let Checked { cluster, hosted, .. } = &*self.checked;
        let wired: Vec<_> = hosted.iter().map(|hosted| self.wire(cluster, hosted)).collect();
        wired.iter().for_each(|it| it.announce(&self.chains));
        wired
    }

    /// `None` if the replica needs data, and this node has none of its chain. `count` replicas share the
    /// node's memory.
    pub(super) fn restore(
        &self,
        cluster: &Cluster,
        hosted: &HostedReplica,
        count: usize,
    ) -> Result<Option<RestoredReplica>, StartError> {
        let (chain, config) = (hosted.place.chain, &self.checked.config);
        let verifier: Arc<dyn SignatureVerifier> = Arc::<SignaturePool>::clone(&self.signatures);
        let settings = ReplicaConfig {
            verifier,
            limits: config.limits.of_replica(count),
            streams_snapshots: true,
            accept_unproved_snapshots: config.accept_unproved_snapshots,
            keeps_sealed_on_disk: true,
            ..hosted.replica_config()
        };
        let tick = Duration::from_millis(settings.tick_ms);
        let restored = self.storage.restored(chain)?;
        let is_empty = restored.checkpoint.is_none() && restored.log.entries.is_empty();
        let is_configured = self.checked.keys.configured(hosted.place).is_some();
        // A database can outlast the disk of the log, which had the votes.
        let may_lack_votes = !is_configured && data_dir::has_unknown_chains(&config.data_dir)?;
        if (may_lack_votes || hosted.needs_data && is_empty) && !restored.recovering_lost_disk {
            return Ok(None);
        }
        let saved = restored.checkpoint.as_ref().map(|checkpoint| checkpoint.header.clone());
        let replica = Replica::new(settings, &cluster.genesis, restored)
            .map_err(|error| StartError::Replica { chain, error })?;
        let height = replica.ledger().header().height;
        tracing::info!(%chain, %height, "replica restored");
        Ok(Some(RestoredReplica { replica, tick, saved }))
    }

    /// Makes one chain's queues. Needs a runtime.
    pub(super) fn wire(&self, cluster: &Arc<Cluster>, hosted: &HostedReplica) -> WiredChain {
        let (place, limits) = (hosted.place, &self.checked.config.limits);
        let (request_sender, requests) = bounded(limits.chain_inputs_max);
        let (peer_sender, peers) = bounded(limits.chain_inputs_max);
        // Twice the queue: as many writes may wait for the sync as are in the queue.
        let (completed, completions) = bounded(2 * limits.log_writes_max + OTHER_COMPLETIONS_MAX);
        let (space_sender, space_wanted) = bounded(1);
        let (certified_sender, certified) = watch::channel(None);
        let published = Arc::new(Published::default());
        let blocks = Arc::clone(&self.storage.blocks);
        let reader = BlockReader::new(place.chain, blocks, limits.cached_payments_max);
        let reader = Arc::new(reader.with_marks(&self.storage.marks));
        let missing = Arc::new(MissingBlocks::default());
        let network = self.follower.dial(place, peer_sender.clone());
        let (store, others) = (self.storage.database.sealed(), Box::new(network.archives()));
        let refusals = Arc::clone(&self.refusals);
        let sealed = ChainPages::new(place.chain, store, others, refusals, completed.clone());
        let evidence = data_dir::evidence(&self.checked.config.data_dir, place.chain);
        let outputs = Outputs {
            log: Arc::clone(&self.storage.log),
            round: Arc::clone(&self.round),
            ticker: Arc::clone(&self.ticker),
            log_jobs: self.log_jobs.clone(),
            archive: self.archive.clone(),
            completed,
            network,
            snapshots: Snapshots::default(),
            key: ChainKey::new(hosted.signer()),
            reader: Arc::clone(&reader),
            missing: Arc::clone(&missing),
            sealed: SealedJobs::default(),
            published: Arc::clone(&published),
            certified: certified_sender,
            refusals: Arc::clone(&self.refusals),
            validator_sets: ValidatorSets::default(),
            data_dir: self.checked.config.data_dir.clone(),
            drain: Arc::clone(&self.drain),
            evidence: EvidenceFile::open(evidence),
        };
        let handle = ChainHandle {
            chain: place.chain,
            validator: place.validator,
            requests: request_sender,
            peers: peer_sender,
            shared_chain: Arc::default(),
            published,
            certified,
            reader,
            marks: Arc::clone(&self.storage.marks),
            missing,
            snapshots: Arc::clone(&outputs.snapshots.kept),
            sealed: Arc::new(sealed),
            others: Arc::new(outputs.network.archives()),
            read_point: ReadPoint::NEWEST,
        };
        let queues = Queues { completions, peers, requests, space_wanted };
        WiredChain {
            cluster: Arc::clone(cluster),
            handle,
            space_wanted: space_sender,
            queues,
            outputs,
        }
    }

    /// Needs a runtime.
    pub(super) fn start(
        &self,
        PreparedReplica(wired, restored): PreparedReplica,
    ) -> Result<Running, StartError> {
        wired.announce(&self.chains);
        let tasks = self.start_tasks(&wired, &restored);
        let WiredChain { handle, queues, outputs, .. } = wired;
        let place = ReplicaPlace { chain: handle.chain, validator: handle.validator };
        let stopped = Stopped {
            completions: queues.completions.clone(),
            reader: Arc::downgrade(&handle.reader),
        };
        let stop = Arc::new(Stop::within(&self.stop));
        let RestoredReplica { replica, tick, .. } = restored;
        let driver =
            ChainDriver::new(replica, place.validator, tick, queues, outputs, Arc::clone(&stop));
        let name = format!("chain-{}", place.chain);
        let thread = self.supervisor.thread(&name, move || handle.shared_chain.run(driver))?;
        Ok(Running { place, stop, thread, tasks, stopped })
    }

    /// Starts the tasks that fetch the blocks missing in the archive, work on sealed pages, and begin an
    /// epoch. Returns those that do not end with the chain's thread.
    fn start_tasks(
        &self,
        wired: &WiredChain,
        restored: &RestoredReplica,
    ) -> Vec<tokio::task::JoinHandle<()>> {
        let WiredChain { cluster, handle, outputs, .. } = wired;
        // No block above this one is missing: those were executed again.
        if let Some(header) = &restored.saved {
            outputs.missing.state_is_at(header.clone());
        }
        let (ledger, validators) = (restored.replica.ledger(), outputs.validator_sets.clone());
        validators.update(ledger.validator_sets());
        let rules = Arc::new(ChainRules { chain: handle.chain, cluster: cluster.hash, validators });
        if let Some(packs) = &self.storage.packs {
            packs.add_chain(Arc::clone(&rules), Arc::clone(&handle.missing));
        }
        let backfill = Backfill::new(BackfillContext {
            rules,
            reader: Arc::clone(&handle.reader),
            missing: Arc::clone(&handle.missing),
            peers: Box::new(outputs.network.archives()),
            refusals: Arc::clone(&outputs.refusals),
        });
        let backfill = backfill.with_packs(self.storage.packs.clone());
        outputs.sealed.start(&self.supervisor, &handle.sealed, &outputs.completed);
        let epoch = EpochStarter {
            chain: handle.clone(),
            cluster: Arc::clone(cluster),
            topology: self.follower.topology(),
            endpoint: self.endpoint.clone(),
        };
        vec![
            self.supervisor.task(&format!("backfill-{}", handle.chain), backfill.run()),
            self.supervisor.task("epoch", epoch.run()),
            self.supervisor.task("scrub", Arc::clone(&self.scrub).run(handle.clone(), Part::all())),
        ]
    }
}
