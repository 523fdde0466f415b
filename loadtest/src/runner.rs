//! Measures loads on a cluster: connects, opens the accounts, sends, and checks the books.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use tributary_client::{CheckBooksError, Client, ClientConfig, SigningKey, wall_clock};
use tributary_service::with_causes;

use crate::arguments::{Load, Setup};
use crate::drive::{RequestSource, drive};
use crate::lag::SettlementProbes;
use crate::measurement::{Books, Generator, Goal, Measurement};
use crate::mixed::keys::{KeyCheck, KeySample};
use crate::mixed::{self, Gateway, Http, MixedLoad};
use crate::outlook::Nodes;
use crate::probe::Probes;
use crate::roles::Source;
use crate::units::show_time;
use crate::usage::Snapshot;
use crate::workload::Parties;
use crate::{files, part, progress, setup};

/// How long a request is retried, and how long the program waits for settlement after the load.
pub const ANSWER_WAIT: Duration = Duration::from_secs(60);
const CONNECT_WAIT_PER_ROUTER: Duration = Duration::from_secs(8);

pub struct Runner {
    cluster: PathBuf,
    /// At least one.
    clients: Vec<Client>,
    signer: Option<Arc<SigningKey>>,
    parties: Arc<Parties>,
    gateway: Option<Arc<Gateway>>,
    nodes: Nodes,
    /// Those of `--repeat-keys`.
    earlier_keys: Vec<KeySample>,
}

impl Runner {
    /// Connects, and does what `--setup` says.
    pub async fn prepare(cluster: &Path, config: &ClientConfig, load: &Load) -> Result<Self> {
        let signer = load.signer(config)?.map(Arc::new);
        let terms = &load.terms;
        let earlier_keys = terms.repeat_keys.as_deref().map(files::read_keys).transpose()?;
        let http = terms.gateway.as_deref().zip(terms.api_key_file.as_deref());
        let http = http.map(|(url, key)| Http::new(url, key, terms.gateway_connections()));
        let http = http.transpose()?;
        for address in terms.gateway_status.iter().filter(|_| load.setup != Setup::Only) {
            let status = Source::Gateway(*address).status().await;
            status.map_err(|reason| anyhow!("--gateway-status {address}: {reason}"))?;
        }
        let deadline = CONNECT_WAIT_PER_ROUTER * u32::try_from(config.router_count())?;
        let mut clients = Vec::new();
        for _ in 0..load.connections {
            let client = Client::connect(ClientConfig { deadline, ..config.clone() }).await;
            clients.push(client.context("cannot connect")?.with_deadline(ANSWER_WAIT));
        }
        if terms.has_terms() {
            mixed::check_rules(&clients[0]).await?;
        }
        let parties = Arc::new(setup::open(&clients, load).await?);
        let mut gateway = None;
        if let Some(http) = http.filter(|_| load.setup != Setup::Only) {
            let connected = Gateway::connect(http, &clients[0], &parties, load).await;
            gateway = Some(Arc::new(connected.context("cannot pay through the gateway")?));
        }
        let (nodes, earlier_keys) = (Nodes::of(cluster), earlier_keys.unwrap_or_default());
        let cluster = cluster.to_owned();
        Ok(Self { cluster, clients, signer, parties, gateway, nodes, earlier_keys })
    }

    /// Runs one load. What fails after the last answer is among the errors of the measurement.
    pub async fn measure(&self, load: &Load) -> Result<Measurement> {
        let Self { cluster, clients, signer, parties, gateway, nodes, .. } = self;
        let client = &clients[0];
        let mut measurement = self.describe(load)?;
        let mixed = MixedLoad::new(parties, gateway.clone(), load).map(Arc::new);
        let requests = RequestSource::new(parties, mixed.clone(), load);
        let mut clock_offset_ms = None;
        if load.run.part.is_some() {
            let offset = part::clock_offset(client, parties).await;
            clock_offset_ms = Some(offset.context("reading the cluster's clock")?);
        }
        let start = wait_for_start(load).await?;
        if !load.run.find_max {
            progress(&format!("driving for {} s", load.duration_seconds));
        }
        let before = Snapshot::take(cluster);
        let begin = start.unwrap_or_else(Instant::now);
        measurement.started_unix_ms = load.run.start_at_unix_ms.unwrap_or(wall_clock().get());
        let duration = Duration::from_secs(load.duration_seconds);
        let watch = nodes.watch(&load.terms.gateway_status, begin, duration);
        let lags = SettlementProbes::start(client, load.lag_probes, begin);
        let probes = load.probe_interval_ms.map(|interval_ms| {
            Probes::start(client.clone(), Duration::from_millis(interval_ms), Arc::clone(parties))
        });
        let (stats, generator, pending) =
            drive(requests, clients, signer.clone(), load, begin).await?;
        measurement.seconds = begin.elapsed().as_secs_f64();
        measurement.processes = Snapshot::take(cluster).since(&before);
        let pending = tokio::spawn(pending.wait(client.clone(), begin));
        measurement.stats = stats;
        measurement.generators.push(Generator {
            part: load.run.part,
            clock_offset_ms,
            ..generator
        });
        measurement.outlook = watch.stop().await.context("following the nodes")?;

        let mut errors = Vec::new();
        match lags.stop().await {
            Ok(lags) => measurement.lags = lags,
            Err(error) => errors.push(error.context("measuring the settlement lag")),
        }
        if let Some(probes) = probes {
            match probes.stop().await {
                Ok(probes) => measurement.probes = probes,
                Err(error) => errors.push(error.context("measuring single payments")),
            }
        }
        match pending.await? {
            Ok(end) => measurement.pending = Some(end),
            Err(error) => progress(&format!("warning: no final rate was measured: {error:#}")),
        }
        measurement.keys = self.end_terms(mixed.as_deref(), &mut errors).await;
        let (books, checked) = check_books(client, load.run.find_max).await;
        errors.extend(checked.err());
        let counts = measurement.stats.counts;
        if counts.answered == counts.refused {
            let what = if counts.answered == 0 { "answered" } else { "accepted" };
            errors.push(anyhow!("no payment was {what}"));
        }
        let errors = errors.iter().map(|error| with_causes(error.as_ref())).collect();
        Ok(Measurement { books, errors, ..measurement })
    }

    /// Voids the open holds, and repeats keys if there are any.
    async fn end_terms(
        &self,
        mixed: Option<&MixedLoad>,
        errors: &mut Vec<anyhow::Error>,
    ) -> Option<KeyCheck> {
        let client = &self.clients[0];
        let mut samples = Vec::new();
        if let Some(mixed) = mixed {
            errors.extend(mixed.void_open_holds(client).await.context("voiding open holds").err());
            match mixed.key_samples(client).await {
                Ok(found) => samples = found,
                Err(error) => errors.push(error.context("reading the payments to repeat")),
            }
        }
        if samples.is_empty() && self.earlier_keys.is_empty() {
            return None;
        }
        let (check, ended) =
            KeyCheck::run(client, &self.parties, samples, &self.earlier_keys).await;
        errors.extend(ended.err());
        Some(check)
    }

    /// A measurement with what is known before the load.
    fn describe(&self, load: &Load) -> Result<Measurement> {
        let config = serde_json::to_value(load).and_then(serde_json::from_value);
        let mut config: serde_json::Map<_, _> = config.context("recording the arguments")?;
        config.insert("cluster".to_owned(), self.cluster.to_string_lossy().into());
        let goal = Goal {
            rate: load.own_rate(),
            duration_seconds: load.duration_seconds,
            p99_below_ms: load.run.p99_below_ms,
        };
        let cluster_id = self.parties.cluster.to_string();
        Ok(Measurement { config, goal, cluster_id, ..Measurement::default() })
    }
}

/// Waits for `--start-at`. Returns that moment, so that waking up late counts as latency.
async fn wait_for_start(load: &Load) -> Result<Option<Instant>> {
    let Some(unix_ms) = load.run.start_at_unix_ms else { return Ok(None) };
    let start = part::start_instant(unix_ms)
        .context("not ready in time (start later, or open the accounts first with --setup only)")?;
    progress(&format!("waiting until {}", show_time(unix_ms)));
    tokio::time::sleep_until(start.into()).await;
    Ok(Some(start))
}

/// Waits for settlement and checks the books. Returns their state, and the error if they do not
/// balance or could not be read.
async fn check_books(client: &Client, is_quiet: bool) -> (Books, Result<()>) {
    let progress = if is_quiet { |_: &str| {} } else { progress };
    progress("waiting for settlement, then checking the books");
    if let Err(error) = client.wait_until_settled().await {
        return (Books::NotChecked, Err(error).context("waiting for settlement"));
    }
    match client.admin().books().await {
        Ok(summary) => {
            progress(&format!("the books of {} assets balance", summary.assets.len()));
            (Books::Balanced, Ok(()))
        }
        Err(CheckBooksError::Books(error)) => {
            (Books::Unbalanced, Err(error).context("the books do not balance"))
        }
        Err(error) => (Books::NotChecked, Err(error).context("reading the books")),
    }
}
