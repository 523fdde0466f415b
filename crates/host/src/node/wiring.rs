//! The whole node in one place: its threads, what each of them works on, and the queues between
//! them.
//!
//! | thread | works on | lives |
//! | --- | --- | --- |
//! | `chain-N`, one per replica | the replica, which a `SharedChain` owns ([`crate::chain`]) | until stop; a leader hands over first |
//! | `replicas` | starting and stopping replicas ([`crate::node::replicas`]) | until the last chain thread ends |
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
//! | runtime workers | connections, ticks, admission, long polls, each chain's backfill, scrub and jobs on sealed pages | until the last reply is sent |
//! | runtime's blocking threads | reads of the archive, writes of fetched blocks, sealed pages, HTTP pages | until the last reply is sent |
//!
//! Order of start: check everything, take the ports, open the data, restore the replicas, start
//! the threads. A start that fails leaves the data unchanged.

use std::sync::Arc;

use crossbeam_channel::{Receiver, bounded};
use tokio::runtime::Runtime;
use tributary_service::limits::Limit;
use tributary_service::observe::{Observer, PAGE_THREADS};
use tributary_service::telemetry::MetricsHandle;
use tributary_service::{Supervisor, data_dir};
use tributary_transport::{Endpoint, Listener, NodeLinks, Renewal, RevocationFile, UnixSockets};

use crate::error::StartError;
use crate::history::archive::marks::background::Background;
use crate::history::archive::{self, ArchiveJob, checkpoints};
use crate::history::packs::{Packs, Removal};
use crate::node::checked::Checked;
use crate::node::drain::Drain;
use crate::node::epoch::NodeEpochs;
use crate::node::generation::Generations;
use crate::node::host::Host;
use crate::node::hosted::HostedChains;
use crate::node::identity;
use crate::node::readiness::NodeReadiness;
use crate::node::rebuild;
use crate::node::replicas::{ReplicaStarter, Replicas, lost_disk};
use crate::node::status::{ServerState, StatusSources};
use crate::node::stop::Stop;
use crate::node::topology_follower::TopologyFollower;
use crate::server::archive_reads::STORE_READ_THREADS;
use crate::server::duplicates::COMPARE_THREADS;
use crate::server::receipts::RECEIPT_THREADS;
use crate::server::{Peers, Server};
use crate::signatures::SignaturePool;
use crate::storage::log::{self, LogJob};
use crate::storage::scrub::{SCRUB_THREADS, Scrub};
use crate::storage::sealed::SEALED_THREADS;
use crate::storage::{self, Storage};

/// Most checkpoints that wait while another one is saved; beyond that the archive's thread waits.
/// A chain has one under way, and rarely a second one that it received.
const CHECKPOINT_JOBS_MAX: usize = 16;

/// The runtime may start blocking threads for so many replicas that the ledger adds after the start.
const LATER_REPLICAS: usize = 64;

/// Starts a node from its checked configuration.
pub fn start(checked: Checked, metrics: Option<MetricsHandle>) -> Result<Host, StartError> {
    let checked = Arc::new(checked);
    let limits = &checked.config.limits;
    let runtime = runtime(limits.archive_read_threads, checked.hosted.len() + LATER_REPLICAS)?;
    let (handle, entered) = (runtime.handle().clone(), runtime.enter());
    let (observer, stop) = (runtime.block_on(observer(&checked))?, Arc::new(Stop::default()));
    let (storage, revocation_file) = open(&checked, &stop, &runtime)?;
    let endpoint = Endpoint::client(&checked.credentials)?;
    let mut links = NodeLinks::new(endpoint.clone());
    let confirmation = identity::confirm(&checked, &storage, &mut links)?;
    let (generations, drain) = (Generations::load(&checked)?, Drain::load(&checked.config)?);

    let (log_sender, log_jobs) = bounded(limits.log_writes_max);
    let (archive, archive_jobs) = bounded(limits.archive_writes_max);
    let (supervisor, failures) = Supervisor::new();
    let signatures =
        SignaturePool::new(limits.signature_threads, limits.remembered_signatures_max)?;
    let starter = ReplicaStarter {
        checked: Arc::clone(&checked),
        scrub: Scrub::new(storage.database.clone(), limits.scrub_bytes_per_second),
        storage: Arc::new(storage),
        follower: TopologyFollower::new(links, &checked),
        chains: HostedChains::default(),
        round: Arc::default(),
        ticker: Arc::default(),
        log_jobs: log_sender,
        archive,
        refusals: Arc::default(),
        drain,
        signatures: Arc::new(signatures),
        endpoint: endpoint.clone(),
        supervisor: supervisor.clone(),
        stop: Arc::clone(&stop),
    };
    let wired = starter.wire_first();
    let (listener, server) = listen(&starter, &generations)?;
    let prepared = starter.prepare_first(wired)?;

    let (address, http) = (listener.local_addr()?, observer.address());
    let readiness = NodeReadiness::new(starter.chains.clone(), Arc::clone(&stop));
    let observer = with_status(observer, &starter, &readiness, server);
    supervisor.task("http", observer.serve(Arc::new(readiness.clone()), metrics));
    supervisor.task("certificates", Renewal::new(&endpoint, Some(&listener)).run());
    supervisor.task("revocations", async { Err::<(), _>(revocation_file.run().await) });
    supervisor.task("genesis", confirmation);
    start_tasks(&starter, generations);
    drop(entered);
    let mut host = Host {
        stop,
        failures,
        readiness,
        address,
        http,
        replicas: None,
        stores: Vec::new(),
        maintenance: None,
        listener: Some(listener),
        endpoint: Some(endpoint),
        runtime: Some(runtime),
    };
    // Declared after `host`: after a failure they are dropped first, and its threads wait for that.
    let (starter, prepared) = (starter, prepared);
    start_upkeep(&mut host, &starter)?;
    start_stores(&mut host, &starter, (log_jobs, archive_jobs))?;
    let (mut replicas, entered) = (Replicas::new(starter), handle.enter());
    prepared.into_iter().try_for_each(|replica| replicas.start(replica))?;
    drop(entered);
    host.replicas = Some(supervisor.thread("replicas", move || replicas.run(&handle))?);
    Ok(host)
}

fn listen(
    node: &ReplicaStarter,
    generations: &Arc<Generations>,
) -> Result<(Listener, ServerState), StartError> {
    let ReplicaStarter { checked, follower, endpoint, chains, signatures, refusals, stop, .. } =
        node;
    let peers = Peers {
        follower: follower.clone(),
        generations: Arc::clone(generations),
        endpoint: endpoint.clone(),
    };
    let (signatures, refusals) = (Arc::clone(signatures), Arc::clone(refusals));
    let server =
        Server::new(checked, peers, chains.clone(), signatures, refusals, Arc::clone(stop));
    let server = server.with_packs(node.storage.packs.clone());
    let shortcuts = UnixSockets::from_setting(checked.config.shortcuts);
    let (mut limits, backups) = (server.limits(), Arc::clone(&server.backups));
    let listener =
        Listener::bind(checked.node.address, &checked.credentials, shortcuts, Arc::new(server))?;
    limits.push((Limit::CONNECTIONS, Arc::clone(listener.connections())));
    let tunnels = Arc::clone(listener.tunnels());
    Ok((listener, ServerState { limits, tunnels, backups }))
}

async fn observer(checked: &Checked) -> Result<Observer, StartError> {
    let revocations = checked.credentials.trust().clone();
    Ok(Observer::bind(checked.node.http).await?.with_revocations(move || revocations.to_text()))
}

fn with_status(
    observer: Observer,
    node: &ReplicaStarter,
    readiness: &NodeReadiness,
    server: ServerState,
) -> Observer {
    let checked = &node.checked;
    let sources = StatusSources {
        readiness: readiness.clone(),
        endpoint: node.endpoint.clone(),
        peers: node.follower.peers(),
        drain: Arc::clone(&node.drain),
        config: checked.config.clone(),
        server,
        devices: checked.keys.devices(),
        packs: node.storage.packs.clone(),
        scrub: Arc::clone(&node.scrub),
    };
    let observer = observer.named(&checked.node.role.to_string(), &checked.node.name);
    observer.with_details(move |status| sources.complete(status))
}

fn open(
    checked: &Checked,
    stop: &Arc<Stop>,
    runtime: &Runtime,
) -> Result<(Storage, RevocationFile), StartError> {
    runtime.block_on(rebuild::carry_out(checked))?;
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

fn runtime(archive_read_threads: usize, chains: usize) -> Result<Runtime, StartError> {
    let mut builder = tributary_service::runtime::builder();
    let others = COMPARE_THREADS + RECEIPT_THREADS + PAGE_THREADS + chains * SEALED_THREADS;
    // For queries, receipts and duplicates; and each chain's backfill can wait for the store.
    let for_store = 3 * STORE_READ_THREADS + chains;
    let blocking = archive_read_threads.saturating_add(others + for_store + SCRUB_THREADS);
    builder.thread_name("runtime").max_blocking_threads(blocking);
    Ok(builder.build()?)
}

/// Starts the tasks that follow drain, trust list and topology, compare this node's data with its peers',
/// and watch key devices. Needs a runtime.
fn start_tasks(node: &ReplicaStarter, generations: Arc<Generations>) {
    let (file, own) = (node.checked.config.topology.clone(), &node.checked.node);
    let moved = tributary_service::own_address::watch(file, own.name.clone(), own.http.ip());
    node.supervisor.task("address", moved);
    let ReplicaStarter { supervisor, checked, chains, follower, .. } = node;
    let (hf_chain, trust) = (checked.cluster.genesis.hf_chain(), node.endpoint.trust().clone());
    supervisor.task("drain", Arc::clone(&node.drain).follow());
    supervisor.task("trust list", crate::node::trust::follow(chains.clone(), hf_chain, trust));
    supervisor.task("topology", follower.clone().run(Arc::clone(checked), chains.clone()));
    let finding = lost_disk::find_chains(
        Arc::clone(checked),
        follower.clone(),
        chains.clone(),
        node.endpoint.clone(),
    );
    supervisor.task("lost disk", finding);
    generations.start(supervisor, follower.peers(), NodeEpochs(chains.clone()));
    for device in checked.keys.devices() {
        supervisor.task("key device", async move { Err::<(), _>(device.watch().await) });
    }
}

/// Starts the threads that work on stored blocks.
fn start_upkeep(host: &mut Host, node: &ReplicaStarter) -> Result<(), StartError> {
    let ReplicaStarter { supervisor, checked, storage, .. } = node;
    let chains = node.chains.clone();
    let marking = Background::new(&storage.marks, move || chains.all());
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
    node: &ReplicaStarter,
    (log_jobs, archive_jobs): (Receiver<LogJob>, Receiver<ArchiveJob>),
) -> Result<(), StartError> {
    let ReplicaStarter { supervisor, storage, .. } = node;
    let (log, blocks) = (Arc::clone(&storage.log), Arc::clone(&storage.blocks));
    host.stores.push(supervisor.thread("log", move || log::run(&log, &log_jobs))?);
    let (checkpoint_sender, checkpoint_jobs) = bounded(CHECKPOINT_JOBS_MAX);
    let archive = move || archive::run(blocks.as_ref(), &checkpoint_sender, &archive_jobs);
    host.stores.push(supervisor.thread("archive", archive)?);
    let (store, sealed) = (storage.checkpoints.clone(), storage.database.sealed());
    let checkpoints = move || checkpoints::run(store, &sealed, &checkpoint_jobs);
    host.stores.push(supervisor.thread("checkpoints", checkpoints)?);
    let ((sender, ended), storage, chains) = (bounded(0), Arc::clone(storage), node.chains.clone());
    let purge = move || storage::maintain(&storage, &chains, &ended);
    host.maintenance = Some((sender, supervisor.thread("maintenance", purge)?));
    Ok(())
}
