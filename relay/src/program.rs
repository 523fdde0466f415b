//! What the `relay` program and `tributary run relay` do with their arguments.

use std::process::ExitCode;
use std::sync::Arc;

use tributary_service::args::exit;
use tributary_service::observe::Observer;
use tributary_service::shutdown::stop_signal;
use tributary_service::{ServiceArgs, Supervisor, own_address, runtime, settings, telemetry};
use tributary_transport::topology::ask_once;

use crate::{LoadedConfig, Relay, RelayConfig, health};

/// Runs a relay until a signal stops it.
#[must_use]
#[inline]
pub fn main_of(arguments: &ServiceArgs) -> ExitCode {
    exit("relay", run(arguments).map_err(|error| error.to_string()))
}

#[inline]
fn run(arguments: &ServiceArgs) -> Result<(), Box<dyn std::error::Error>> {
    tributary_service::shutdown::survive_hangups()?;
    telemetry::install_logs()?;
    let config: RelayConfig = settings::load(arguments)?;
    if !arguments.check {
        let tls = &config.tls;
        own_address::find(
            &config.topology,
            &config.name,
            &config.genesis,
            |genesis, others, known| {
                ask_once([&tls.ca, &tls.certificate, &tls.key], genesis, others.sources(), known)
            },
        )?;
    }
    let loaded = LoadedConfig::load(config)?;
    if arguments.check {
        return Ok(());
    }
    settings::log_effective(&loaded.config);
    let runtime = runtime::builder().build()?;
    runtime.block_on(serve(&loaded))
}

async fn serve(loaded: &LoadedConfig) -> Result<(), Box<dyn std::error::Error>> {
    let metrics = telemetry::install_metrics()?;
    telemetry::describe_metrics(health::HELP);
    let observer = Observer::bind(loaded.entry.http).await?.named("relay", &loaded.config.name);
    let (supervisor, mut failures) = Supervisor::new();
    let relay = Relay::start(loaded, &supervisor)?;
    let (file, own) = (loaded.config.topology.clone(), &loaded.entry);
    supervisor.task("address", own_address::watch(file, own.name.clone(), own.http.ip()));
    let channels = relay.channels().clone();
    let readiness = Arc::new(move || health::missing(&channels.borrow()));
    let revocations = relay.revocations().clone();
    let observer = observer.with_revocations(move || revocations.to_text());
    let (channels, age_alarm_ms) = (relay.channels().clone(), loaded.config.age_alarm_ms);
    let endpoint = relay.endpoint.clone();
    let observer = observer.with_details(move |status| {
        status.findings.extend(health::finding(&channels.borrow(), age_alarm_ms));
        status.detours = endpoint.detours();
        status.issuers = endpoint.issuers();
        status.trust_list = endpoint.trust().list().map(|it| it.hash());
        status.anchor = endpoint.trust().anchor().map(|it| it.to_string());
        status.trust_serial = endpoint.trust().version().map(|it| it.serial);
        status.certificate_ends_ms = Some(endpoint.certificate_ends_ms());
    });
    supervisor.task("http", observer.serve(readiness, Some(metrics)));
    tokio::select! {
        signal = stop_signal() => {
            tracing::info!(signal = signal?, "stopping");
            relay.stop().await;
            Ok(())
        }
        failure = failures.first() => Err(failure.into()),
    }
}
