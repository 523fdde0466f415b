//! A gateway as a process.

use std::io::{self, IsTerminal as _};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tributary_client::{Access, AskError, Client, ClientConfig, ConnectError};
use tributary_reports::routers;
use tributary_service::args::exit;
use tributary_service::observe::Observer;
use tributary_service::settings::Settings as _;
use tributary_service::shutdown::{stop_signal, survive_hangups};
use tributary_service::with_causes;
use tributary_service::{ServiceArgs, Supervisor, gateways, settings, telemetry};

use crate::server::health::{Health, Stage, report_to_routers};
use crate::server::tls::Tls;
use crate::server::{Gateway, Pages};
use crate::settings::GatewaySettings;
use crate::timers::Timers;

/// How often a starting gateway says that no router answers.
const CONNECT_REPORT_INTERVAL: Duration = Duration::from_secs(5);
const WAITING: &str = "waiting for a router";
const METRICS: &[(&str, &str)] = &[
    ("tributary_gateway_request_seconds", "From the arrival of a request to its reply."),
    ("tributary_gateway_connections_total", "Connections of callers, by protocol."),
    ("tributary_gateway_http2_resets_total", "HTTP/2 requests without a whole reply, by reason."),
    ("tributary_gateway_webhook_attempts_total", "Attempts to deliver a webhook."),
    ("tributary_gateway_database_up", "1 if the institution's database took the last test write."),
    ("tributary_gateway_database_failures_total", "Requests that the database has failed."),
    ("tributary_gateway_api_keys_age_seconds", "Since the database last confirmed the API keys."),
    ("tributary_gateway_sign_ins_total", "People's attempts to sign in, by outcome."),
    ("tributary_gateway_index_lag_seconds", "How far the index of payments is behind."),
    ("tributary_gateway_index_events_total", "Events that this gateway has added to the index."),
    (
        "tributary_gateway_waiting_references_bytes",
        "Texts of references that wait in files for the database. The limit is 1 GiB.",
    ),
    ("tributary_gateway_lost_references_total", "Texts of references for which there was no room."),
    ("tributary_gateway_open_hits", "Hits of screening that wait for a decision."),
    ("tributary_gateway_screening_stale_lists", "Sanctions lists that are too old."),
    ("tributary_gateway_screening_reload_failed", "1 while changed sanctions lists are refused."),
    ("tributary_gateway_screening_editions", "Different sets of lists that the gateways use."),
    ("tributary_gateway_screening_backlog", "Changed names to screen, plus 1 during a full pass."),
    ("tributary_gateway_screening_failures_total", "Steps of live screening that have failed."),
    ("tributary_gateway_open_alerts", "Alerts that are not closed."),
    ("tributary_gateway_alert_failures_total", "Attempts to fetch alerts that have failed."),
    ("tributary_gateway_payee_checks_total", "Other institutions' checks of payees, by result."),
    ("tributary_gateway_quotes_total", "Requests for a quote that went to the dealers, by result."),
    (
        "tributary_gateway_iso20022_messages_total",
        "Messages from the institution's systems, by type.",
    ),
    (
        "tributary_gateway_iso20022_open_orders",
        "Orders that are pending, or not yet told to the payee's bank.",
    ),
    (
        "tributary_gateway_iso20022_inbox_messages",
        "Messages that the institution's systems have not taken.",
    ),
    ("tributary_clearing_cover", "The institution's cover, in units of the currency."),
    ("tributary_clearing_position", "What the others owe it. A debt is negative."),
    ("tributary_clearing_headroom", "What it can still pay to other institutions."),
    ("tributary_clearing_headroom_low", "1 if less than a third of an enforced cover is left."),
    ("tributary_clearing_awaits_wires", "1 after a restore, until the agent resumes."),
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Started {
    /// `status` misses it when it stops.
    AsService,
    ByHand,
}

/// Runs the gateway of a configuration file until a signal stops it.
#[must_use]
#[inline]
pub fn main_of(arguments: &ServiceArgs, pages: Pages) -> ExitCode {
    main(|| Ok(settings::load(arguments)?), pages, arguments.check, Started::AsService)
}

/// With `only_check`, it reads every file and ends.
#[must_use]
#[inline]
pub fn main_with(settings: &GatewaySettings, pages: Pages, only_check: bool) -> ExitCode {
    main(|| Ok(settings.clone()), pages, only_check, Started::ByHand)
}

fn main(
    load: impl Fn() -> Result<GatewaySettings>,
    pages: Pages,
    only_check: bool,
    started: Started,
) -> ExitCode {
    let run = || -> Result<()> {
        survive_hangups()?;
        telemetry::install_logs()?;
        let settings = load()?;
        settings.validate()?;
        Timers::from_environment()?;
        let config = routers::load_config(&settings.client)?;
        let tls = settings.https.clone().map(Tls::load).transpose()?;
        crate::database::location(&settings)?;
        if only_check {
            return settings.screening.map_or(Ok(()), |it| it.check_lists());
        }
        // A thread for each core: unlike a node, a gateway does all its work on these threads.
        tokio::runtime::Runtime::new()?.block_on(serve(&settings, config, tls, pages, started))
    };
    exit("gateway", run().map_err(|error| with_causes(error.as_ref())))
}

async fn serve(
    settings: &GatewaySettings,
    config: ClientConfig,
    tls: Option<Arc<Tls>>,
    pages: Pages,
    started: Started,
) -> Result<()> {
    let mut stop = std::pin::pin!(stop());
    let (supervisor, mut failures) = Supervisor::new();
    if let Some(tls) = tls.clone() {
        let renewal = tls.follow_files(signal(SignalKind::hangup())?);
        supervisor.task::<io::Error>("HTTPS certificate", async { match renewal.await {} });
    }
    let stage = waiting(&config, WAITING.to_owned());
    let health = watch::Sender::new(Health { tls: tls.clone(), stage });
    if let Some(address) = settings.http {
        let metrics = telemetry::install_metrics()?;
        telemetry::describe_metrics(METRICS);
        let (details, readiness) = (health.subscribe(), health.subscribe());
        let observer = Observer::bind(address).await?.named("gateway", "gateway");
        let observer = observer.with_details(move |status| {
            let health = details.borrow().clone();
            health.add_to(status);
        });
        let readiness = Arc::new(move || readiness.borrow().missing());
        supervisor.task("http", observer.serve(readiness, Some(metrics)));
    }
    let enter = |stage| health.send_modify(|health| health.stage = stage);
    let client = tokio::select! {
        client = connect(settings, config, enter) => client?,
        () = &mut stop => return Ok(()),
        failure = failures.first() => return Err(failure.into()),
    };
    supervisor.task("certificates", client.follow_certificate_files());
    let following = routers::follow(client.clone(), settings.client.clone());
    supervisor.task::<io::Error>("routers", async { match following.await {} });
    let pays = matches!(client.access(), Access::Institution(_)) && client.observer().is_none();
    let reports = report_to_routers(&client, gateways::own_name().parse()?);
    let gateway = Gateway::bind_with(client.clone(), settings, tls, pages).await?;
    enter(gateway.stage());
    tracing::info!("listening at {}", gateway.url());
    tokio::select! {
        () = gateway.serve(Box::pin(stop)) => Ok(()),
        never = reports, if pays && started == Started::AsService => match never {},
        failure = failures.first() => Err(failure.into()),
    }
}

async fn stop() {
    let stopped = tokio::select! {
        name = stop_signal() => name.map(|signal| tracing::info!(signal, "stopping")),
        closed = terminal_closed(), if io::stderr().is_terminal() => closed,
    };
    if let Err(error) = stopped {
        tracing::error!(%error, "stopping: signals cannot be received");
    }
}

/// A terminal that is closed sends SIGHUP too. Its gateway must not stay behind.
async fn terminal_closed() -> io::Result<()> {
    let mut hangup = signal(SignalKind::hangup())?;
    while hangup.recv().await.is_some() && io::stderr().is_terminal() {}
    Ok(())
}

/// Machines start in any order, so this waits for a router.
async fn connect(
    settings: &GatewaySettings,
    mut config: ClientConfig,
    enter: impl Fn(Stage),
) -> Result<Client, ConnectError> {
    loop {
        let attempt = ClientConfig { deadline: CONNECT_REPORT_INTERVAL, ..config.clone() };
        let reason = match Client::connect(attempt).await {
            Err(ConnectError::Ask(error @ AskError::Unreachable { .. })) => {
                format!("{WAITING}: {error}")
            }
            connected => return connected,
        };
        tracing::warn!("{reason}");
        match routers::load_config(&settings.client) {
            Ok(renewed) => config = renewed,
            Err(error) => tracing::error!("{error}: the files from before stay in use"),
        }
        enter(waiting(&config, reason));
    }
}

fn waiting(config: &ClientConfig, reason: String) -> Stage {
    let chains = config.genesis.chains.iter().map(|chain| chain.id).collect();
    Stage::Waiting { reason, chains, front_end_ends_ms: config.credentials.ends_ms() }
}
