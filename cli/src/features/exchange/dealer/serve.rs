//! `dealers serve`: answers the messages to a dealer, and keeps its prices up to date.
//!
//! It stores no quotes. So it can be killed at any time, and several processes with one key take turns.

mod limit;

use std::convert::Infallible;
use std::net::SocketAddr;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use clap::Args;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tributary_client::market::{Dealer, DealerError, PriceList, QUOTE_MS_MAX, SelectedRates};
use tributary_client::messages::{Incoming, Reply, Subscription};
use tributary_client::{Client, Signer};
use tributary_service::observe::Observer;
use tributary_service::shutdown::{stop_signal, survive_hangups};
use tributary_service::{Supervisor, runtime, telemetry};

use self::limit::{ChangeLimit, CheckedRates, LimitOptions};
use super::key::KeyOption;
use super::prices::{FileVersion, PriceOptions, date};
use crate::connect::connect;
use crate::exit;
use crate::times::{parse_duration, parse_period, period_text};

/// Messages that are answered at once, so that a key in a device always has work.
const ANSWERS_MAX: usize = 64;
/// How long the answers that are under way may delay the end.
const STOP_WAIT: Duration = Duration::from_secs(5);
/// How long one reading of the merchants may take. The file is not looked at meanwhile.
const READ_WAIT: Duration = Duration::from_secs(10);
/// How often it looks while a merchant has no money, so that quotes follow a deposit soon.
const UNFUNDED_REFRESH: Duration = Duration::from_millis(500);
/// A chain measures the time of a quote by its own clock, which can be behind.
const QUOTE_TIME_MS_MAX: u64 = QUOTE_MS_MAX - 5 * 60_000;
const HELP: &[(&str, &str)] = &[
    ("tributary_dealer_answers_total", "Answers to questions for prices and quotes, by result."),
    ("tributary_dealer_prices", "Pairs of currencies that the dealer has a price for."),
    ("tributary_dealer_rates_timestamp_seconds", "When the day of the reference rates began."),
    ("tributary_dealer_refused_rates", "Currencies whose rate has changed too much to be quoted."),
];

#[derive(Debug, Args)]
pub struct ServeArguments {
    #[command(flatten)]
    prices: PriceOptions,
    #[command(flatten)]
    limit: LimitOptions,
    #[command(flatten)]
    key: KeyOption,
    /// How long a quote lasts, at most 55m. A payer may let it expire, so a longer time needs a wider spread.
    #[arg(long, value_name = "PERIOD", default_value = "30s", value_parser = parse_quote_time)]
    quote_time: Duration,
    /// How often it looks at the file, and at the floats and the key of its merchants.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = parse_duration)]
    refresh: Duration,
    /// Serve /readyz and /metrics at this address, such as 127.0.0.1:8090.
    #[arg(long, value_name = "ADDRESS")]
    http: Option<SocketAddr>,
}

/// What the dealer answers from.
#[derive(Clone)]
struct State {
    options: PriceOptions,
    dealer: Dealer,
    /// Why the ledger no longer takes the dealer's quotes.
    unregistered: Option<DealerError>,
    file: SelectedRates,
    checked: CheckedRates,
    prices: PriceList,
}

type SharedState = watch::Receiver<Arc<State>>;

/// Runs the dealer until a signal stops it.
pub fn main(root: &Path, arguments: &ServeArguments) -> ExitCode {
    let run = || {
        survive_hangups()?;
        telemetry::install_logs()?;
        runtime::builder().build()?.block_on(serve(root, arguments))
    };
    run().map_or_else(|error| exit::log("dealer", &error), |()| ExitCode::SUCCESS)
}

async fn serve(root: &Path, arguments: &ServeArguments) -> Result<()> {
    let options = arguments.prices.clone();
    let (version, file) = (options.version(), options.read()?);
    let advice = |old| anyhow!("{old}: get newer ones, or give --any-age to try these");
    options.check_age(file.current.day).map_err(advice)?;
    let signer = Signer::open(&arguments.key.path(root))
        .context("cannot open the dealer's key, which `tributary dealers register` makes")?;
    let metrics = telemetry::install_metrics()?;
    telemetry::describe_metrics(HELP);
    let client = connect(root).await?;
    let dealer = Dealer::read(&client, signer.clone(), arguments.quote_time).await?;
    let (topic, prices) = (dealer.id.topic(), PriceList::default());
    let mut limit = ChangeLimit::open(&arguments.limit, root.join(format!("{topic}.rates.json")))?;
    let checked = limit.check(&file, dealer.accounts.keys());
    ensure!(checked.refusals.is_empty(), "{}", checked.refusals.join("; "));
    limit.store().await.unwrap_or_else(|problem| tracing::warn!("{problem}"));
    let first = State { options, dealer, unregistered: None, file, checked, prices }.priced(None);
    let (updates, state) = watch::channel(Arc::new(first));
    let (supervisor, mut failures) = Supervisor::new();
    if let Some(device) = signer.device().cloned() {
        supervisor.task("key", async move { Err::<(), _>(device.watch().await) });
    }
    if let Some(address) = arguments.http {
        let observer = Observer::bind(address).await?.named("dealer", &topic.to_string());
        tracing::info!("metrics are at http://{}/metrics", observer.address());
        let (state, device) = (state.clone(), signer.device().cloned());
        let missing = move || {
            let of_key = device.as_ref().and_then(|it| it.status().error());
            state.borrow().obstacle().into_iter().chain(of_key.map(|it| it.to_string())).collect()
        };
        supervisor.task("http", observer.serve(Arc::new(missing), Some(metrics)));
    }
    let (mut subscription, mut answers) =
        (client.messages().subscribe(&[topic]).await?, JoinSet::new());
    let quoting = async {
        tracing::info!("quoting as {topic}");
        answer_all(&mut subscription, &state, &mut answers).await
    };
    tokio::select! {
        // The signals are caught before the log says that the dealer runs.
        biased;
        signal = stop_signal() => tracing::info!(signal = signal?, "stopping"),
        failure = failures.first() => return Err(failure.into()),
        never = refresh(&client, &signer, arguments, version, limit, updates) => match never {},
        never = quoting => match never {},
    }
    drop(subscription);
    if timeout(STOP_WAIT, answers.join_all()).await.is_err() {
        tracing::warn!("some questions have got no answer");
    }
    Ok(())
}

async fn answer_all(
    subscription: &mut Subscription,
    state: &SharedState,
    answers: &mut JoinSet<()>,
) -> Infallible {
    loop {
        tokio::select! {
            incoming = subscription.next(), if answers.len() < ANSWERS_MAX => {
                answers.spawn(answer(Arc::clone(&state.borrow()), incoming));
            }
            Some(ended) = answers.join_next() => {
                ended.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
            }
        }
    }
}

async fn answer(state: Arc<State>, incoming: Incoming) {
    let reply = match state.obstacle() {
        Some(reason) => Reply { is_refusal: true, body: reason.into_bytes() },
        None => state.dealer.answer(&state.prices, &incoming.message().body).await,
    };
    let result = if reply.is_refusal { "refused" } else { "replied" };
    metrics::counter!("tributary_dealer_answers_total", "result" => result).increment(1);
    if let Err(error) = incoming.answer(reply).await {
        tracing::debug!(%error, "the router has not taken an answer");
    }
}

/// What cannot be read stays as it was. The log tells of each problem once.
async fn refresh(
    client: &Client,
    signer: &Signer,
    arguments: &ServeArguments,
    mut version: Option<FileVersion>,
    mut limit: ChangeLimit,
    updates: watch::Sender<Arc<State>>,
) -> Infallible {
    let (client, mut told) = (client.with_deadline(READ_WAIT), Vec::new());
    let mut file_problem = None;
    loop {
        let before = Arc::clone(&updates.borrow());
        let is_unfunded = before.dealer.accounts.values().any(|it| it.most.is_zero());
        let pause = arguments.refresh;
        sleep(if is_unfunded { pause.min(UNFUNDED_REFRESH) } else { pause }).await;
        let (mut next, mut problems) = (State::clone(&before), Vec::new());
        match Dealer::read(&client, signer.clone(), arguments.quote_time).await {
            Ok(dealer) => (next.dealer, next.unregistered) = (dealer, None),
            Err(DealerError::Ask(error)) => {
                tracing::debug!(%error, "the merchants were not read");
                problems.push("its merchants cannot be read, so their last floats stay".to_owned());
            }
            Err(error) => next.unregistered = Some(error),
        }
        let (options, found) = (next.options.clone(), next.options.version());
        if std::mem::replace(&mut version, found) != found || file_problem.is_some() {
            let read = runtime::spawn_blocking(move || options.read())
                .await
                .expect("reading never panics");
            let failed = read.map(|file| next.file = file).err();
            file_problem = failed.map(|it| format!("the last rates stay in use: {it:#}"));
        }
        problems.extend(file_problem.clone());
        // If the jump is real, the last rate loses money too. So a refused currency has no price.
        next.checked = limit.check(&next.file, next.dealer.accounts.keys());
        problems.extend(next.checked.refusals.clone());
        problems.extend(limit.store().await.err());
        problems.extend(next.obstacle().map(|it| format!("it gives no quotes: {it}")));
        updates.send_replace(Arc::new(next.priced(Some(&before))));
        problems.iter().filter(|it| !told.contains(*it)).for_each(|it| tracing::warn!("{it}"));
        told = problems;
    }
}

impl State {
    /// Why it gives neither prices nor quotes now.
    fn obstacle(&self) -> Option<String> {
        let unregistered = self.unregistered.as_ref().map(ToString::to_string);
        let has_no_pair = self.checked.rates.len() < 2 && !self.checked.refusals.is_empty();
        unregistered
            .or_else(|| self.options.check_age(self.file.current.day).err())
            .or_else(|| has_no_pair.then(|| "a rate has changed by more than its limit".to_owned()))
    }

    /// With the prices that follow from the rest. It logs what has changed.
    fn priced(self, before: Option<&Self>) -> Self {
        let prices = self.dealer.prices(&self.checked.rates, self.options.share);
        let count = prices.prices.len();
        metrics::gauge!("tributary_dealer_prices").set(count as f64);
        metrics::gauge!("tributary_dealer_refused_rates").set(self.checked.refusals.len() as f64);
        metrics::gauge!("tributary_dealer_rates_timestamp_seconds")
            .set((self.file.current.day.get() / 1_000) as f64);
        if before.is_none_or(|it| it.file != self.file || it.prices.prices.len() != count) {
            tracing::info!(
                "it has {count} prices from the rates of {}",
                date(self.file.current.day)
            );
            for (code, account) in &self.dealer.accounts {
                if !self.file.current.rates.contains_key(code) {
                    tracing::warn!("the file has no rate of {code}");
                } else if account.most.is_zero() {
                    tracing::warn!("it gives no {code}: {} has no float or no money", account.name);
                }
            }
        }
        Self { prices, ..self }
    }
}

fn parse_quote_time(text: &str) -> Result<Duration, String> {
    match parse_period(text)? {
        time if time <= Duration::from_millis(QUOTE_TIME_MS_MAX) => Ok(time),
        _ => Err(format!("a quote lasts at most {}", period_text(QUOTE_TIME_MS_MAX))),
    }
}
