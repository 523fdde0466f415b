//! Starts and stops a member's observer, and keeps it going through failures of routers and store.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tributary_client::{Client, ClientConfig, Credentials, InstitutionId, load_genesis};
use tributary_objects::ObjectStore;
use tributary_service::observe::Observer as Probes;
use tributary_service::shutdown::stop_signal;
use tributary_service::tls::TlsPaths;
use tributary_service::{Supervisor, data_dir, runtime, settings, telemetry, with_causes};
use tributary_warehouse::WarehouseError;

use super::alarms::Alarms;
use super::follower::Follower;
use super::health::{self, Health};
use crate::ObserverConfig;

const PROOFS_PER_SECOND_DEFAULT: u32 = 50;
/// How long one read of the cluster is tried.
const DEADLINE: Duration = Duration::from_secs(10);
/// Between two looks for new events.
const POLL: Duration = Duration::from_millis(250);
const RETRY_MIN: Duration = Duration::from_millis(500);
const RETRY_MAX: Duration = Duration::from_secs(15);

pub(super) struct Setup {
    pub(super) institution: InstitutionId,
    pub(super) client: ClientConfig,
    tls: TlsPaths,
    pub(super) store: ObjectStore,
    pub(super) data_dir: PathBuf,
    pub(super) commit_interval: Duration,
    pub(super) proofs_per_second: u32,
}

/// Lets the follower's thread wait for the cluster. The store blocks, so that thread is in no runtime.
pub(super) struct Waiter {
    runtime: Handle,
    /// Its sender is dropped when the observer stops.
    stop: watch::Receiver<()>,
}

/// Runs until a signal comes. With `only_check` it only checks the settings.
#[inline]
pub(crate) fn run(
    config: &ObserverConfig,
    (institution, credentials): (InstitutionId, Credentials),
    only_check: bool,
) -> Result<()> {
    let (setup, http) = read_files(config, institution, credentials)?;
    if only_check {
        return Ok(());
    }
    settings::log_effective(config);
    let data = &config.data_dir;
    tributary_files::create_directory(data).with_context(|| data.display().to_string())?;
    data_dir::record_cluster(data, &setup.client.genesis.hash())?;
    runtime::builder().build()?.block_on(serve(&config.name, setup, http))
}

/// Also returns the address for probes and metrics.
fn read_files(
    config: &ObserverConfig,
    institution: InstitutionId,
    credentials: Credentials,
) -> Result<(Setup, SocketAddr)> {
    let what = "an observer with a front-end's certificate";
    ensure!(config.topology.is_none(), "{what} asks no node: replace `topology` with `routers`");
    ensure!(config.listen.is_none(), "{what} answers no reads: remove `listen`");
    ensure!(config.packs.is_none(), "{what} keeps no blocks: remove `[packs]`");
    ensure!(!config.routers.is_empty(), "{what} needs `routers`, those of its institution");
    let warehouse = config.warehouse.as_ref();
    let warehouse = warehouse.with_context(|| format!("{what} needs a `warehouse` to write"))?;
    let http = config.http.with_context(|| format!("{what} needs `http`, to report its alarms"))?;
    let genesis = load_genesis(&config.genesis)?;
    data_dir::check_cluster(&config.data_dir, &genesis.hash())?;
    let (mut routers, mut named_routers) = (Vec::new(), Vec::new());
    for router in &config.routers {
        match router.parse() {
            Ok(address) => routers.push(address),
            Err(_) => named_routers.push(router.parse()?),
        }
    }
    let client = ClientConfig {
        routers,
        named_routers,
        observer: None,
        credentials,
        genesis,
        signing_key: None,
        signing_device: None,
        placement: Vec::new(),
        deadline: DEADLINE,
    };
    let setup = Setup {
        institution,
        client,
        tls: config.tls.clone(),
        store: ObjectStore::open(warehouse)?,
        data_dir: config.data_dir.clone(),
        commit_interval: Duration::from_millis(config.warehouse_commit_ms),
        proofs_per_second: config.proofs_per_second.unwrap_or(PROOFS_PER_SECOND_DEFAULT),
    };
    Ok((setup, http))
}

async fn serve(name: &str, setup: Setup, http: SocketAddr) -> Result<()> {
    let metrics = telemetry::install_metrics()?;
    telemetry::describe_metrics(health::HELP);
    let probes = Probes::bind(http).await?.named("observer", name);
    let health = Arc::new(Health::new(Alarms::open(&setup.data_dir)?));
    let (supervisor, mut failures) = Supervisor::new();
    supervisor.task("http", probes.serve(Arc::<Health>::clone(&health), Some(metrics)));
    let (running, stop) = watch::channel(());
    let waiter = Waiter { runtime: Handle::current(), stop };
    let thread = supervisor.thread("member", move || follow(&setup, &waiter, &health))?;
    let signal = tokio::select! {
        signal = stop_signal() => signal?,
        failure = failures.first() => return Err(failure.into()),
    };
    tracing::info!(signal, "stopping");
    drop(running);
    // Rows that are not committed are read again, so a store that hangs need not be waited for.
    let began = tokio::time::Instant::now();
    while !thread.is_finished() && began.elapsed() < DEADLINE {
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}

/// Fails only for a warehouse that this observer can never continue. All else is tried again.
fn follow(setup: &Setup, waiter: &Waiter, health: &Health) -> Result<(), WarehouseError> {
    let (mut follower, mut last_entry, mut delay) = (None, 0, RETRY_MIN);
    loop {
        let entry_before = last_entry;
        let Err(error) = connect_and_follow(setup, waiter, health, &mut follower, &mut last_entry);
        match error.downcast_ref() {
            Some(
                lasting @ (WarehouseError::OtherCluster { .. }
                | WarehouseError::OtherScope { .. }
                | WarehouseError::NewerFormat(_)),
            ) => return Err(lasting.clone()),
            Some(_) => follower = None,
            None => {}
        }
        if waiter.pause(Duration::ZERO).is_err() {
            return Ok(());
        }
        let error = with_causes(error.as_ref());
        tracing::warn!(error, "the observer waits, and tries again");
        health.note_failure(error);
        delay = if last_entry > entry_before { RETRY_MIN } else { RETRY_MAX.min(delay * 2) };
        if waiter.pause(delay).is_err() {
            return Ok(());
        }
    }
}

/// Each attempt has a new client, because a restore can take away chains that the old one knows.
fn connect_and_follow(
    setup: &Setup,
    waiter: &Waiter,
    health: &Health,
    kept: &mut Option<Follower>,
    last_entry: &mut u64,
) -> Result<Infallible> {
    // The warehouse comes first, so that a wrong one is reported while no router answers.
    let mut follower = kept.take().map_or_else(|| Follower::open(setup, *last_entry), Ok)?;
    let client = waiter.wait(connect(setup)).flatten();
    let restored = client.and_then(|it| Ok((follower.follow_restores(&it, waiter)?, it)));
    if let Ok((true, _)) = restored {
        follower = Follower::open(setup, follower.entry())?;
    }
    let (follower, (_, client)) = (kept.insert(follower), restored?);
    let mut tasks = JoinSet::new();
    tasks.spawn_on(client.follow_certificate_files(), &waiter.runtime);
    loop {
        if let Some(ended) = tasks.try_join_next() {
            ended?.context("a renewed certificate would not be read")?;
        }
        let round = follower.round(&client, waiter, health);
        *last_entry = follower.entry();
        waiter.pause(if round? { Duration::ZERO } else { POLL })?;
    }
}

/// The certificate may have been renewed since the start.
async fn connect(setup: &Setup) -> Result<Client> {
    let TlsPaths { ca, certificate, key, .. } = &setup.tls;
    let credentials = Credentials::load(ca, certificate, key)?;
    let (now, before) = (credentials.identity(), setup.client.credentials.identity());
    ensure!(now == before, "the certificate was of {before}, and now is of {now}");
    Ok(Client::connect(ClientConfig { credentials, ..setup.client.clone() }).await?)
}

impl Waiter {
    /// Fails as soon as the observer stops.
    pub(super) fn wait<T>(&self, work: impl Future<Output = T>) -> Result<T> {
        let mut stop = self.stop.clone();
        self.runtime.block_on(async {
            tokio::select! {
                biased;
                _ = stop.changed() => bail!("the observer stops"),
                result = Box::pin(work) => Ok(result),
            }
        })
    }

    fn pause(&self, time: Duration) -> Result<()> {
        self.wait(async { tokio::time::sleep(time).await })
    }
}
