//! What `tributary run observer` does with its arguments.

use std::net::SocketAddr;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use tributary_client::load_genesis;
use tributary_host::observer::{Running, Setup};
use tributary_objects::ObjectStore;
use tributary_service::args::exit;
use tributary_service::observe::Observer as Probes;
use tributary_service::shutdown::stop_signal;
use tributary_service::{
    ServiceArgs, Supervisor, Topology, data_dir, own_address, runtime, settings, telemetry,
    with_causes,
};
use tributary_transport::topology::ask_once;
use tributary_transport::{Credentials, Role, UnixSockets};

use crate::features::compliance::alerts;
use crate::{ObserverConfig, feed, member, metric};

/// How long the other threads may take to end after one has failed.
const STOP_WAIT: Duration = Duration::from_secs(20);

/// Runs an observer until a signal stops it.
#[must_use]
#[inline]
pub fn main_of(arguments: &ServiceArgs) -> ExitCode {
    exit("observer", run(arguments).map_err(|error| with_causes(error.as_ref())))
}

#[inline]
fn run(arguments: &ServiceArgs) -> Result<()> {
    tributary_service::shutdown::survive_hangups()?;
    telemetry::install_logs()?;
    let config: ObserverConfig = settings::load(arguments)?;
    let tls = &config.tls;
    let credentials = Credentials::load(&tls.ca, &tls.certificate, &tls.key)?;
    let identity = credentials.identity();
    ensure!(identity.name == config.name, "the certificate is of {identity}, not {}", config.name);
    if let (Some(file), None, false) =
        (&config.topology, config.listen.or(config.http), arguments.check)
    {
        own_address::find(file, &config.name, &config.genesis, |genesis, others, known| {
            ask_once([&tls.ca, &tls.certificate, &tls.key], genesis, others.sources(), known)
        })?;
    }
    let (setup, http) = match identity.role {
        Role::Auditor => read_files(&config, credentials)?,
        Role::Institution(_) if config.alerts.is_some() => {
            bail!("`[alerts]` needs an auditor's certificate, and this one is of {identity}")
        }
        Role::Institution(own) => return member::run(&config, (own, credentials), arguments.check),
        _ => bail!("the certificate is of {identity}, but must be an auditor's or a front-end's"),
    };
    let store = config.warehouse.as_ref().map(ObjectStore::open).transpose()?;
    if arguments.check {
        return Ok(());
    }
    settings::log_effective(&config);
    runtime::builder().build()?.block_on(serve(&config, setup, http, store))
}

/// Also returns the address for probes and metrics.
fn read_files(config: &ObserverConfig, credentials: Credentials) -> Result<(Setup, SocketAddr)> {
    let genesis = load_genesis(&config.genesis)?;
    data_dir::check_cluster(&config.data_dir, &genesis.hash())?;
    config.packs.iter().try_for_each(|packs| packs.open().map(drop))?;
    config.alerts.iter().try_for_each(|alerts| alerts.check(&genesis.assets))?;
    let what = "an observer with an auditor's certificate";
    ensure!(
        config.routers.is_empty() && config.proofs_per_second.is_none(),
        "{what} reads from the nodes: remove `routers` and `proofs_per_second`"
    );
    let topology_file =
        config.topology.clone().with_context(|| format!("{what} needs `topology`"))?;
    let topology = Topology::load_as(&topology_file, &config.name)?;
    let entry = topology.observer(&config.name);
    let listen = config.listen.or(entry.map(|entry| entry.address));
    let (listen, http) =
        listen.zip(config.http.or(entry.map(|entry| entry.http))).with_context(|| {
            format!("the topology has no observer named {}: set `listen` and `http`", config.name)
        })?;
    let setup = Setup {
        genesis,
        topology,
        topology_file,
        credentials,
        data_dir: config.data_dir.clone(),
        listen,
        shortcuts: UnixSockets::from_setting(config.shortcuts),
        packs: config.packs.clone(),
    };
    Ok((setup, http))
}

async fn serve(
    config: &ObserverConfig,
    setup: Setup,
    http: SocketAddr,
    store: Option<ObjectStore>,
) -> Result<()> {
    let metrics = telemetry::install_metrics()?;
    telemetry::describe_metrics(metric::HELP);
    let probes = Probes::bind(http).await?.named("observer", &config.name);
    let (supervisor, mut failures) = Supervisor::new();
    if config.listen.or(config.http).is_none() {
        let file = setup.topology_file.clone();
        supervisor.task("address", own_address::watch(file, config.name.clone(), http.ip()));
    }
    let running = Running::start(setup, &supervisor)?;
    let (observed, endpoint) = (running.observed(), running.endpoint().clone());
    let trust = endpoint.trust().clone();
    let probes = probes.with_revocations(move || trust.to_text()).with_details(move |status| {
        status.detours = endpoint.detours();
        status.issuers = endpoint.issuers();
        status.trust_list = endpoint.trust().list().map(|it| it.hash());
        status.anchor = endpoint.trust().anchor().map(|it| it.to_string());
        status.trust_serial = endpoint.trust().version().map(|it| it.serial);
        status.certificate_ends_ms = Some(endpoint.certificate_ends_ms());
        status.observer = Some(observed.status());
    });
    let observed = running.observed();
    supervisor.task("http", probes.serve(Arc::new(move || observed.missing()), Some(metrics)));
    let record = metric::record(running.observed());
    supervisor.task("metrics", async { Err::<(), _>(record.await) });
    if let Some(store) = store {
        telemetry::describe_metrics(feed::metric::HELP);
        let (observed, interval) =
            (running.observed(), Duration::from_millis(config.warehouse_commit_ms));
        supervisor.thread("warehouse", move || feed::run(&observed, &store, interval))?;
    }
    if let Some(settings) = config.alerts.clone() {
        telemetry::describe_metrics(alerts::HELP);
        let keep_hours = config.packs.as_ref().and_then(|it| it.keep_hours);
        if keep_hours.is_some_and(|it| it.saturating_mul(3_600) < settings.window_seconds) {
            tracing::warn!("`packs.keep_hours` is below the alerts' window: a start delays them");
        }
        let (observed, store) = (running.observed(), ObjectStore::open(&settings.store)?);
        supervisor.thread("alerts", move || alerts::run(&observed, &store, &settings))?;
    }
    tokio::select! {
        signal = stop_signal() => {
            tracing::info!(signal = signal?, "stopping");
            tokio::select! {
                biased;
                failure = failures.first() => Err(failure.into()),
                () = running.stop() => Ok(()),
            }
        }
        failure = failures.first() => {
            // The chains that are well save their states.
            drop(tokio::time::timeout(STOP_WAIT, running.stop()).await);
            Err(failure.into())
        }
    }
}
