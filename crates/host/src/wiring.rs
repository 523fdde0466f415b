//! The whole node in one place: its threads, what each of them works on, and the queues between
//! them.
//!
//! | thread | works on | lives |
//! | --- | --- | --- |
//! | `chain-N`, one per replica | the replica, which a `SharedChain` owns ([`crate::chain`]) | until stop; a leader hands over first |
//! | `log` | the raft log | until the last chain thread ends |
//! | `archive` | writes of blocks and certificates | until the last chain thread ends |
//! | `checkpoints` | checkpoints | until the archive's thread ends |
//! | `maintenance` | purging of log files | until the stores have ended |
//! | `marks` | the marks of accounts' histories | until stop |
//! | `old-blocks` | moving them to another disk, if the configuration names one | until stop |
//! | `packs` | uploading and removing old blocks, if the configuration names a store | until stop |
//! | `store-call` | one call to that store | until it returns |
//! | `snapshot-N` | the check of a fetched snapshot, or freeing the state that it replaces | until that is done |
//! | `signatures-N` | the cache of verified signatures, together | until the process ends |
//! | runtime workers | connections, admission, long polls, each chain's backfill and jobs on sealed pages | until the last reply is sent |
//! | runtime's blocking threads | reads of the archive, writes of fetched blocks, sealed pages, HTTP pages | until the last reply is sent |
//!
//! Order of start: check everything, take the ports, open the data, restore the replicas, start
//! the threads. A start that fails leaves the data unchanged.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crossbeam_channel::{Receiver, Sender, bounded};
use tokio::runtime::Runtime;
use tokio::sync::watch;
use tributary_chain::Header;
use tributary_ledger::SignatureVerifier;
use tributary_replica::{Replica, ReplicaConfig};
use tributary_service::limits::Limit;
use tributary_service::observe::{Observer, PAGE_THREADS};
use tributary_service::telemetry::MetricsHandle;
use tributary_service::topology_file::TopologyFile;
use tributary_service::{Supervisor, data_dir};
use tributary_transport::{Endpoint, Listener, NodeLinks, Renewal, RevocationFile, UnixSockets};
use tributary_types::ChainId;
use tributary_wire::witness::ReadPoint;

use crate::archive::backfill::{Backfill, BackfillContext};
use crate::archive::blocks::BlockReader;
use crate::archive::checkpoints;
use crate::archive::marks::background::Background;
use crate::archive::missing::MissingBlocks;
use crate::archive::verify::{ChainRules, ValidatorSets};
use crate::archive::{self, ArchiveJob};
use crate::chain::{
    ChainDriver, ChainHandle, ChainKey, EvidenceFile, Outputs, Published, Queues, Snapshots,
};
use crate::checked::Checked;
use crate::cluster::HostedReplica;
use crate::drain::Drain;
use crate::epoch::{EpochStarter, NodeEpochs};
use crate::error::StartError;
use crate::generation::Generations;
use crate::host::Host;
use crate::identity;
use crate::log::{self, LogJob, SharedLog};
use crate::packs::{Packs, Removal};
use crate::readiness::NodeReadiness;
use crate::sealed::{ChainPages, SEALED_THREADS, SealedJobs};
use crate::server::archive_reads::STORE_READ_THREADS;
use crate::server::duplicates::COMPARE_THREADS;
use crate::server::receipts::RECEIPT_THREADS;
use crate::server::refusals::Refusals;
use crate::server::{Peers, Server};
use crate::signatures::SignaturePool;
use crate::status::{SharedLimits, StatusSources};
use crate::stop::Stop;
use crate::storage::{self, Storage};
use crate::topology_follower::TopologyFollower;

/// Most completions that wait for a chain besides those of its log writes: one checkpoint, two
/// jobs on sealed pages, one signature, and one snapshot for each validator.
const OTHER_COMPLETIONS_MAX: usize = 128;

/// Most checkpoints that wait while another one is saved; beyond that the archive's thread waits.
/// A chain has one under way, and rarely a second one that it received.
const CHECKPOINT_JOBS_MAX: usize = 16;

/// Starts a node from its checked configuration.
pub fn start(checked: Checked, metrics: Option<MetricsHandle>) -> Result<Host, StartError> {
    let limits = &checked.config.limits;
    let runtime = runtime(limits.archive_read_threads, checked.hosted.len())?;
    let entered = runtime.enter();
    let observer = runtime.block_on(observer(&checked))?;
    let (stop, refusals) = (Arc::new(Stop::default()), Arc::new(Refusals::default()));
    let (storage, revocation_file) = open(&checked, &stop)?;
    let endpoint = Endpoint::client(&checked.credentials)?;
    let mut links = NodeLinks::new(endpoint.clone());
    let confirmation = identity::confirm(&checked, &storage, &mut links)?;
    let (generations, drain) = (Generations::load(&checked)?, Drain::load(&checked.config)?);

    let (log_sender, log_jobs) = bounded(limits.log_writes_max);
    let (archive, archive_jobs) = bounded(limits.archive_writes_max);
    let mut common = SharedParts {
        checked: &checked,
        storage: &storage,
        follower: TopologyFollower::new(links, checked.cluster.topology.clone()),
        log: Arc::clone(&storage.log),
        log_jobs: log_sender,
        archive,
        refusals: Arc::clone(&refusals),
        drain: &drain,
    };
    let wired: Vec<_> = checked.hosted.iter().map(|hosted| common.wire(hosted)).collect();
    let follower = common.into_follower();
    let handles: BTreeMap<ChainId, ChainHandle> =
        wired.iter().map(|wired| (wired.handle.chain, wired.handle.clone())).collect();
    let space_wanted = wired.iter().map(|it| (it.handle.chain, it.space_wanted.clone())).collect();

    let readiness = NodeReadiness::new(handles.values(), Arc::clone(&stop));
    let signatures =
        Arc::new(SignaturePool::new(limits.signature_threads, limits.remembered_signatures_max)?);
    let peers = peers(&follower, &generations, &endpoint);
    let (cluster, pool) = (Arc::clone(&checked.cluster), Arc::clone(&signatures));
    let server = Server::new(cluster, peers, handles, limits, pool, refusals, Arc::clone(&stop));
    let (listener, shared_limits) = listen(&checked, server.with_packs(storage.packs.clone()))?;
    let replicas = restore(&checked, &storage, &signatures)?;

    let (supervisor, failures) = Supervisor::new();
    let (address, http) = (listener.local_addr()?, observer.address());
    let parts = (&readiness, &endpoint, &follower, &drain);
    let observer = with_status(observer, &checked, &storage, parts, shared_limits);
    supervisor.task("drain", drain.follow());
    supervisor.task("http", observer.serve(Arc::new(readiness.clone()), metrics));
    supervisor.task("certificates", Renewal::new(&endpoint, Some(&listener)).run());
    supervisor.task("revocations", async { Err::<(), _>(revocation_file.run().await) });
    supervisor.task("genesis", confirmation);
    start_peer_checks(&supervisor, &checked, &wired, &follower, &endpoint, generations);
    supervisor.task("topology", follower.run(TopologyFile::new(checked.config.topology.clone())));
    start_chain_tasks(&supervisor, &checked, &storage, &replicas, &wired);
    drop(entered);
    let mut host = Host {
        stop,
        failures,
        readiness,
        address,
        http,
        chains: Vec::new(),
        stores: Vec::new(),
        maintenance: None,
        listener: Some(listener),
        endpoint: Some(endpoint),
        runtime: Some(runtime),
    };
    start_upkeep(&mut host, &supervisor, &checked, &storage, &wired)?;
    start_stores(&mut host, &supervisor, storage, (log_jobs, archive_jobs), space_wanted)?;
    start_chains(&mut host, &supervisor, replicas, wired)?;
    Ok(host)
}

fn start_chains(
    host: &mut Host,
    supervisor: &Supervisor,
    replicas: Vec<RestoredReplica>,
    wired: Vec<WiredChain>,
) -> Result<(), StartError> {
    for (RestoredReplica { replica, tick, .. }, WiredChain { handle, queues, outputs, .. }) in
        replicas.into_iter().zip(wired)
    {
        let stop = Arc::clone(&host.stop);
        let driver = ChainDriver::new(replica, handle.validator, tick, queues, outputs, stop);
        let name = format!("chain-{}", handle.chain);
        host.chains.push(supervisor.thread(&name, move || handle.shared_chain.run(driver))?);
    }
    Ok(())
}

fn peers(follower: &TopologyFollower, generations: &Arc<Generations>, own: &Endpoint) -> Peers {
    let (topology, endpoint) = (follower.topology(), own.clone());
    Peers { topology, generations: Arc::clone(generations), endpoint }
}

fn listen(checked: &Checked, server: Server) -> Result<(Listener, SharedLimits), StartError> {
    let shortcuts = UnixSockets::from_setting(checked.config.shortcuts);
    let mut limits = server.limits();
    let listener =
        Listener::bind(checked.node.address, &checked.credentials, shortcuts, Arc::new(server))?;
    limits.push((Limit::CONNECTIONS, Arc::clone(listener.connections())));
    Ok((listener, limits))
}

async fn observer(checked: &Checked) -> Result<Observer, StartError> {
    let revocations = checked.credentials.trust().clone();
    Ok(Observer::bind(checked.node.http).await?.with_revocations(move || revocations.to_text()))
}

fn with_status(
    observer: Observer,
    checked: &Checked,
    storage: &Storage,
    (readiness, endpoint, follower, drain): (
        &NodeReadiness,
        &Endpoint,
        &TopologyFollower,
        &Arc<Drain>,
    ),
    shared_limits: SharedLimits,
) -> Observer {
    let sources = StatusSources {
        readiness: readiness.clone(),
        endpoint: endpoint.clone(),
        peers: follower.peers(),
        drain: Arc::clone(drain),
        config: checked.config.clone(),
        shared_limits,
        devices: checked.devices(),
        packs: storage.packs.clone(),
    };
    let observer = observer.named(&checked.node.role.to_string(), &checked.node.name);
    observer.with_details(move |status| sources.complete(status))
}

fn open(checked: &Checked, stop: &Arc<Stop>) -> Result<(Storage, RevocationFile), StartError> {
    let data_dir = &checked.config.data_dir;
    data_dir::check(data_dir)?;
    let log_bytes = checked.config.limits.log_bytes(checked.hosted.len());
    let revocations = checked.credentials.trust();
    let revocation_file = RevocationFile::open(data_dir::revocations(data_dir), revocations)?;
    let (storage, settings) = (Storage::open(data_dir, log_bytes)?, checked.config.packs.as_ref());
    let genesis = &checked.cluster.genesis;
    let packs = Packs::open(settings, &storage.database, genesis, Removal::AfterBackup, stop)?;
    Ok((storage.with_packs(packs), revocation_file))
}

/// What the chains of a node share.
struct SharedParts<'a> {
    checked: &'a Checked,
    storage: &'a Storage,
    follower: TopologyFollower,
    log: Arc<SharedLog>,
    log_jobs: Sender<LogJob>,
    archive: Sender<ArchiveJob>,
    refusals: Arc<Refusals>,
    drain: &'a Arc<Drain>,
}

/// One chain's queues: the ends for other threads, and those for the chain.
struct WiredChain {
    handle: ChainHandle,
    /// Signals from maintenance that the log needs space.
    space_wanted: Sender<()>,
    queues: Queues,
    outputs: Outputs,
}

impl SharedParts<'_> {
    /// Makes one chain's queues.
    fn wire(&mut self, hosted: &HostedReplica) -> WiredChain {
        let (place, limits) = (hosted.place, &self.checked.config.limits);
        let (request_sender, requests) = bounded(limits.chain_inputs_max);
        let (peer_sender, peers) = bounded(limits.chain_inputs_max);
        // Twice the queue: as many writes may wait for the sync as are in the queue.
        let (completed, completions) = bounded(2 * limits.log_writes_max + OTHER_COMPLETIONS_MAX);
        let (space_sender, space_wanted) = bounded(1);
        let (certified_sender, certified) = watch::channel(None);
        let published = Arc::new(Published::default());
        let blocks = Arc::clone(&self.storage.blocks);
        let reader = Arc::new(BlockReader::new(place.chain, blocks, limits.cached_payments_max));
        let missing = Arc::new(MissingBlocks::default());
        let network = self.follower.dial(place, peer_sender.clone());
        let (store, others) = (self.storage.database.sealed(), Box::new(network.archives()));
        let refusals = Arc::clone(&self.refusals);
        let sealed = ChainPages::new(place.chain, store, others, refusals, completed.clone());
        let evidence = data_dir::evidence(&self.checked.config.data_dir, place.chain);
        let outputs = Outputs {
            log: Arc::clone(&self.log),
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
            drain: Arc::clone(self.drain),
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
            read_point: ReadPoint::NEWEST,
        };
        let queues = Queues { completions, peers, requests, space_wanted };
        WiredChain { handle, space_wanted: space_sender, queues, outputs }
    }

    /// Drops the senders: the threads of log and archive end with the last of them.
    fn into_follower(self) -> TopologyFollower {
        self.follower
    }
}

fn runtime(archive_read_threads: usize, chains: usize) -> Result<Runtime, StartError> {
    let mut builder = tributary_service::runtime::builder();
    let others = COMPARE_THREADS + RECEIPT_THREADS + PAGE_THREADS + chains * SEALED_THREADS;
    // For queries, receipts and duplicates; and each chain's backfill can wait for the store.
    let for_store = 3 * STORE_READ_THREADS + chains;
    let blocking = archive_read_threads.saturating_add(others + for_store);
    builder.thread_name("runtime").max_blocking_threads(blocking);
    Ok(builder.build()?)
}

/// A replica that was restored from disk.
struct RestoredReplica {
    replica: Replica,
    tick: Duration,
    /// The header of the last checkpoint. Later blocks were executed again from the log.
    saved: Option<Header>,
}

/// Restores every replica, as many at once as there are cores.
fn restore(
    checked: &Checked,
    storage: &Storage,
    signatures: &Arc<SignaturePool>,
) -> Result<Vec<RestoredReplica>, StartError> {
    let limits = checked.config.limits.of_replica(checked.hosted.len());
    let restore_one = |hosted: &HostedReplica| {
        let chain = hosted.place.chain;
        let verifier: Arc<dyn SignatureVerifier> = Arc::<SignaturePool>::clone(signatures);
        let settings = ReplicaConfig {
            verifier,
            limits,
            streams_snapshots: true,
            accept_unproved_snapshots: checked.config.accept_unproved_snapshots,
            keeps_sealed_on_disk: true,
            ..hosted.replica_config()
        };
        let tick = Duration::from_millis(settings.tick_ms);
        let restored = storage.restored(chain)?;
        let saved = restored.checkpoint.as_ref().map(|checkpoint| checkpoint.header.clone());
        let replica = Replica::new(settings, &checked.cluster.genesis, restored)
            .map_err(|error| StartError::Replica { chain, error })?;
        let height = replica.ledger().header().height;
        tracing::info!(%chain, %height, "replica restored");
        Ok(RestoredReplica { replica, tick, saved })
    };
    // Not a pool: with three replicas on two cores, the third would run alone.
    std::thread::scope(|scope| {
        let threads: Vec<_> =
            checked.hosted.iter().map(|hosted| scope.spawn(|| restore_one(hosted))).collect();
        let joined = threads.into_iter().map(|thread| thread.join());
        joined.map(|it| it.unwrap_or_else(|panic| std::panic::resume_unwind(panic))).collect()
    })
}

/// Starts the tasks that fetch the blocks missing in archives, and those for sealed pages and key
/// devices. Needs a runtime.
fn start_chain_tasks(
    supervisor: &Supervisor,
    checked: &Checked,
    storage: &Storage,
    replicas: &[RestoredReplica],
    wired: &[WiredChain],
) {
    for device in checked.devices() {
        supervisor.task("key device", async move { Err::<(), _>(device.watch().await) });
    }
    for (RestoredReplica { replica, saved, .. }, wired) in replicas.iter().zip(wired) {
        // No block above this one is missing: those were executed again.
        if let Some(header) = saved {
            wired.outputs.missing.state_is_at(header.clone());
        }
        let (ledger, validators) = (replica.ledger(), wired.outputs.validator_sets.clone());
        validators.update(ledger.validator_sets());
        let rules = ChainRules { chain: ledger.chain(), cluster: checked.cluster.hash, validators };
        let rules = Arc::new(rules);
        if let Some(packs) = &storage.packs {
            packs.add_chain(Arc::clone(&rules), Arc::clone(&wired.handle.missing));
        }
        let backfill = Backfill::new(BackfillContext {
            rules,
            reader: Arc::clone(&wired.handle.reader),
            missing: Arc::clone(&wired.handle.missing),
            peers: Box::new(wired.outputs.network.archives()),
            refusals: Arc::clone(&wired.outputs.refusals),
        });
        let backfill = backfill.with_packs(storage.packs.clone());
        supervisor.task(&format!("backfill-{}", wired.handle.chain), backfill.run());
        wired.outputs.sealed.start(supervisor, &wired.handle.sealed, &wired.outputs.completed);
    }
}

/// Starts the tasks that compare this node's data with its peers', follow the trust list, and begin
/// epochs. Needs a runtime.
fn start_peer_checks(
    supervisor: &Supervisor,
    checked: &Checked,
    wired: &[WiredChain],
    follower: &TopologyFollower,
    endpoint: &Endpoint,
    generations: Arc<Generations>,
) {
    let epochs = NodeEpochs::of(wired.iter().map(|wired| &wired.handle));
    let chains = wired.iter().map(|wired| wired.handle.clone()).collect();
    let hf_chain = checked.cluster.genesis.hf_chain();
    let trust = crate::trust::follow(chains, hf_chain, follower.topology(), endpoint.clone());
    supervisor.task("trust list", trust);
    generations.start(supervisor, follower.peers(), epochs);
    for chain in wired.iter().map(|wired| wired.handle.clone()) {
        let (cluster, topology) = (Arc::clone(&checked.cluster), follower.topology());
        let starter = EpochStarter { chain, cluster, topology, endpoint: endpoint.clone() };
        supervisor.task("epoch", starter.run());
    }
}

/// Starts the threads that work on stored blocks.
fn start_upkeep(
    host: &mut Host,
    supervisor: &Supervisor,
    checked: &Checked,
    storage: &Storage,
    wired: &[WiredChain],
) -> Result<(), StartError> {
    let marking = Background::new(&storage.marks, wired.iter().map(|it| &it.handle));
    let stop = Arc::clone(&host.stop);
    host.stores.push(supervisor.thread("marks", move || marking.run(&stop))?);
    if let Some(settings) = checked.config.old_blocks.clone() {
        let (name, database) = (checked.node.name.clone(), storage.database.clone());
        let stop = Arc::clone(&host.stop);
        let run = move || settings.run(&name, &database, &stop);
        host.stores.push(supervisor.thread("old-blocks", run)?);
    }
    if let Some(packs) = storage.packs.clone() {
        let marks = Arc::clone(&storage.marks);
        host.stores.push(supervisor.thread("packs", move || packs.run(&marks))?);
    }
    Ok(())
}

/// Starts the threads that write the data.
fn start_stores(
    host: &mut Host,
    supervisor: &Supervisor,
    storage: Storage,
    (log_jobs, archive_jobs): (Receiver<LogJob>, Receiver<ArchiveJob>),
    space_wanted: BTreeMap<ChainId, Sender<()>>,
) -> Result<(), StartError> {
    let Storage { log, maintainer, checkpoints: store, blocks, database, .. } = storage;
    host.stores.push(supervisor.thread("log", move || log::run(&log, &log_jobs))?);
    let (checkpoint_sender, checkpoint_jobs) = bounded(CHECKPOINT_JOBS_MAX);
    let archive = move || archive::run(blocks.as_ref(), &checkpoint_sender, &archive_jobs);
    host.stores.push(supervisor.thread("archive", archive)?);
    let checkpoints = move || checkpoints::run(store, &database.sealed(), &checkpoint_jobs);
    host.stores.push(supervisor.thread("checkpoints", checkpoints)?);
    let (sender, ended) = bounded(0);
    let purge = move || storage::maintain(&maintainer, &space_wanted, &ended);
    host.maintenance = Some((sender, supervisor.thread("maintenance", purge)?));
    Ok(())
}
