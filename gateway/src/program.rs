//! A gateway as a process.

use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use tributary_client::{Client, ClientConfig, ConnectError};
use tributary_service::args::exit;
use tributary_service::observe::Observer;
use tributary_service::settings::Settings as _;
use tributary_service::shutdown::stop_signal;
use tributary_service::with_causes;
use tributary_service::{ServiceArgs, Supervisor, settings, telemetry};

use crate::server::{Gateway, Pages};
use crate::settings::GatewaySettings;
use crate::tls::Tls;

/// How often a starting gateway says that no router answers.
const CONNECT_REPORT_INTERVAL: Duration = Duration::from_secs(5);
const METRICS: &[(&str, &str)] = &[
    ("tributary_gateway_request_seconds", "From the arrival of a request to its reply."),
    ("tributary_gateway_webhook_attempts_total", "Attempts to deliver a webhook."),
];

/// Runs the gateway of a configuration file until a signal stops it.
#[must_use]
pub fn main_of(arguments: &ServiceArgs, pages: Pages) -> ExitCode {
    match settings::load(arguments) {
        Ok(settings) => main_with(&settings, pages, arguments.check),
        Err(error) => exit("gateway", Err(error)),
    }
}

/// With `only_check`, it reads every file and ends.
#[must_use]
pub fn main_with(settings: &GatewaySettings, pages: Pages, only_check: bool) -> ExitCode {
    exit("gateway", run(settings, pages, only_check).map_err(|error| with_causes(error.as_ref())))
}

fn run(settings: &GatewaySettings, pages: Pages, only_check: bool) -> Result<()> {
    telemetry::install_logs()?;
    settings.validate()?;
    let config = ClientConfig::load(&settings.client)?;
    settings.https.clone().map(Tls::load).transpose()?;
    if only_check {
        return Ok(());
    }
    // A thread for each core: unlike a node, a gateway does all its work on these threads.
    tokio::runtime::Runtime::new()?.block_on(async {
        let mut stop = std::pin::pin!(async {
            match stop_signal().await {
                Ok(signal) => tracing::info!(signal, "stopping"),
                Err(error) => tracing::error!(%error, "stopping: signals cannot be received"),
            }
        });
        let client = tokio::select! {
            client = connect(config) => client?,
            () = &mut stop => return Ok(()),
        };
        let (supervisor, mut failures) = Supervisor::new();
        let metrics = settings.http.map(|_| telemetry::install_metrics()).transpose()?;
        let gateway = Gateway::bind(client, settings, pages).await?;
        if let Some(address) = settings.http {
            telemetry::describe_metrics(METRICS);
            let observer = Observer::bind(address).await?.named("gateway", "gateway");
            supervisor.task("http", observer.serve(Arc::new(Vec::new), metrics));
        }
        tracing::info!("listening at {}", gateway.url());
        tokio::select! {
            () = gateway.serve(Box::pin(stop)) => Ok(()),
            failure = failures.first() => Err(failure.into()),
        }
    })
}

/// Machines start in any order, so this waits for a router.
async fn connect(config: ClientConfig) -> Result<Client, ConnectError> {
    let config = ClientConfig { deadline: CONNECT_REPORT_INTERVAL, ..config };
    loop {
        match Client::connect(config.clone()).await {
            Err(ConnectError::Ask(error @ tributary_client::AskError::Unreachable { .. })) => {
                tracing::warn!("waiting for a router: {error}");
            }
            connected => return connected,
        }
    }
}
