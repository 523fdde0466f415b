//! What the `router` program and `tributary run router` do with their arguments.

use std::net::SocketAddr;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::Context as _;
use tributary_ledger::genesis::Genesis;
use tributary_service::args::exit;
use tributary_service::observe::Observer;
use tributary_service::shutdown::stop_signal;
use tributary_service::topology_file::TopologyFile;
use tributary_service::with_causes;
use tributary_service::{
    ServiceArgs, Supervisor, Topology, keys, own_address, runtime, settings, telemetry,
};
use tributary_transport::topology::ask_once;
use tributary_transport::{Credentials, RevocationFile, UnixSockets};

use crate::{LoadedConfig, Router, RouterSettings, metric};

/// Runs a router until a signal stops it.
#[must_use]
#[inline]
pub fn main_of(arguments: &ServiceArgs) -> ExitCode {
    exit("router", run(arguments).map_err(|error| with_causes(error.as_ref())))
}

#[inline]
fn run(arguments: &ServiceArgs) -> anyhow::Result<()> {
    tributary_service::shutdown::survive_hangups()?;
    telemetry::install_logs()?;
    let settings: RouterSettings = settings::load(arguments)?;
    if !arguments.check && settings.listen.or(settings.http).is_none() {
        let tls = &settings.tls;
        own_address::find(
            &settings.topology,
            &settings.name,
            &settings.genesis,
            |genesis, others, known| {
                ask_once([&tls.ca, &tls.certificate, &tls.key], genesis, others.sources(), known)
            },
        )?;
    }
    let (config, http) = read_files(&settings)?;
    if arguments.check {
        return Ok(());
    }
    settings::log_effective(&settings);
    let runtime = runtime::builder().build()?;
    runtime.block_on(serve(&settings, config, http))
}

/// Reads every file that the configuration names.
fn read_files(
    settings: &RouterSettings,
) -> anyhow::Result<(LoadedConfig<keys::Signer>, SocketAddr)> {
    let topology = Topology::load_as(&settings.topology, &settings.name)?;
    let (listen, http) = addresses(settings, &topology)?;
    settings.proofs.check_names(&topology)?;
    let key = settings.signing_key.as_deref().map(keys::Signer::open).transpose()?;
    let tls = &settings.tls;
    let config = LoadedConfig {
        institution: settings.institution.zip(key),
        credentials: Credentials::load(&tls.ca, &tls.certificate, &tls.key)?,
        genesis: read_genesis(&settings.genesis)?,
        topology,
        topology_file: Some(TopologyFile::new(settings.topology.clone())),
        listen,
        shortcuts: UnixSockets::from_setting(settings.shortcuts),
        limits: settings.limits,
        proofs: settings.proofs.clone(),
    };
    Ok((config, http))
}

/// The addresses for front-ends and for HTTP.
fn addresses(
    settings: &RouterSettings,
    topology: &Topology,
) -> anyhow::Result<(SocketAddr, SocketAddr)> {
    let Some(institution) = settings.institution else {
        let missing = "a router without `institution` is an auditor's: set `listen` and `http`";
        return settings.listen.zip(settings.http).context(missing);
    };
    let entry = topology
        .router(&settings.name)
        .with_context(|| format!("the topology has no router named {}", settings.name))?;
    anyhow::ensure!(
        entry.institution == institution,
        "router {} serves institution {} by the topology, {institution} by the configuration",
        settings.name,
        entry.institution,
    );
    Ok((settings.listen.unwrap_or(entry.address), settings.http.unwrap_or(entry.http)))
}

fn read_genesis(path: &Path) -> anyhow::Result<Genesis> {
    let shown = path.display();
    let text = std::fs::read_to_string(path).with_context(|| format!("genesis {shown}"))?;
    Genesis::from_json(text.as_bytes()).with_context(|| format!("genesis {shown}"))
}

/// Serves until a signal stops the router or one of its tasks ends.
async fn serve(
    settings: &RouterSettings,
    config: LoadedConfig<keys::Signer>,
    http: SocketAddr,
) -> anyhow::Result<()> {
    let metrics = telemetry::install_metrics()?;
    telemetry::describe_metrics(metric::HELP);
    metric::start_counters();
    let (name, trust) = (&settings.name, config.credentials.trust().clone());
    trust.follow(&config.genesis);
    let stored = RevocationFile::open_for_charter(settings.tls.trust_file(name), &trust)?;
    let observer = Observer::bind(http).await?.with_revocations(move || trust.to_text());
    let (supervisor, mut deaths) = Supervisor::new();
    let router = Router::start_with(config, &supervisor)?;
    supervisor.task("trust list", async { Err::<(), _>(stored.run().await) });
    let file = settings.tls.trust_file(name).with_extension("gateways");
    let keeping = router.handler().gateways.clone().keep_in(file);
    supervisor.task("gateways", async { Err::<(), _>(keeping.await) });
    if settings.listen.or(settings.http).is_none() {
        supervisor.task(
            "address",
            own_address::watch(settings.topology.clone(), name.clone(), http.ip()),
        );
    }
    let sources = Arc::new(router.status_sources());
    let details = Arc::clone(&sources);
    let observer = observer.named("router", name).with_details(move |it| details.complete(it));
    supervisor.task("http", observer.serve(sources, Some(metrics)));
    tracing::info!(address = %router.address(), "listening");
    tokio::select! {
        signal = stop_signal() => {
            tracing::info!(signal = signal?, "stopping");
            router.stop().await;
            Ok(())
        }
        death = deaths.first() => Err(death.into()),
    }
}
