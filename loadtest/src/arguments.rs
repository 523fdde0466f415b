//! The command line: which cluster, and which load.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::{ArgGroup, Args, Parser, ValueEnum};
use serde::Serialize;
use tributary_client::{AssetCode, ClientConfig, SigningKey};

use crate::limits::BATCH_PAYMENTS_MAX;
use crate::mixed::parse_url;
use crate::part::Part;
use crate::schedule::Schedule;
use crate::units;

/// Requests per second of a load with `--rate`, unless a request would be too large.
const REQUESTS_PER_SECOND: u64 = 50;
/// The recorded arguments that name files.
pub const FILE_SETTINGS: [&str; 2] = ["cluster", "json"];
/// The arguments that make no sense with `--merge`.
const SENDING: [&str; 31] = [
    "duration_seconds",
    "rate",
    "max",
    "accounts",
    "merchants",
    "hot_percent",
    "hot_count",
    "batch",
    "connections",
    "in_flight",
    "signed",
    "refund_percent",
    "cross_chain_percent",
    "asset",
    "seed",
    "setup",
    "ready_made",
    "once",
    "lag_probes",
    "probe_interval_ms",
    "find_max",
    "part",
    "start_at_unix_ms",
    "keys",
    "repeat_keys",
    "hold_percent",
    "payment_refund_percent",
    "gateway",
    "profile",
    "hot_user_percent",
    "in_flight_per_chain",
];
/// The defaults that the help texts name. A flag that is not given is recorded as not set.
const VOID_PERCENT: u32 = 10;
const HOLD_SECONDS: u64 = 1;
const GATEWAY_CONNECTIONS: usize = 64;

/// Sends payments to a running cluster. Prints payments per second and the 99th percentile of the
/// latency in milliseconds.
///
/// With --rate, each request has a scheduled time. Slow replies do not delay later requests, and
/// latency counts from the scheduled time. Without --rate, a fixed number of requests is always
/// under way.
#[derive(Debug, Parser)]
#[command(name = "loadtest", version)]
pub struct Arguments {
    /// Directory with the cluster's client.toml.
    #[arg(long, env = "TRIBUTARY_CLUSTER", value_name = "DIR")]
    pub cluster: Option<PathBuf>,

    #[command(flatten)]
    pub load: Load,
}

#[derive(Debug, Clone, Args, Serialize)]
pub struct Load {
    /// How long to send payments: 30s, 5m, 1h. A number without a unit is seconds.
    #[arg(long = "duration", default_value_t = 10, value_name = "TIME")]
    #[arg(value_parser = units::seconds)]
    pub duration_seconds: u64,

    /// Payments per second: 5000, 5k, 1.5M. Unless --batch is given, a request has the payments of
    /// 20 ms.
    #[arg(long, conflicts_with = "max", value_name = "PAYMENTS")]
    #[arg(value_parser = units::count::<u64>)]
    pub rate: Option<u64>,

    /// As many payments per second as the cluster can execute. This is the default.
    #[arg(long)]
    pub max: bool,

    /// User accounts that pay.
    #[arg(long, default_value_t = 100_000, value_parser = units::count::<usize>)]
    pub accounts: usize,

    /// Merchants that are paid.
    #[arg(long, default_value_t = 1_000, value_parser = units::count::<usize>)]
    pub merchants: usize,

    /// Percentage of payments that go to the hot merchants.
    #[arg(long, default_value_t = 0)]
    #[arg(default_value_if("profile", "checkout", "50"))]
    pub hot_percent: u32,

    /// Number of hot merchants.
    #[arg(long, default_value_t = 1, value_parser = units::count::<usize>)]
    pub hot_count: usize,

    /// Payments in one request. The default without --rate is 8192.
    #[arg(long, value_parser = units::count::<usize>)]
    #[arg(default_value_if("profile", "checkout", "1"))]
    pub batch: Option<usize>,

    /// Connections to the routers.
    #[arg(long, default_value_t = 2)]
    pub connections: usize,

    /// Requests under way, over all connections. Has no effect with --rate.
    #[arg(long, default_value_t = 4, value_parser = units::count::<usize>)]
    #[arg(default_value_if("profile", "checkout", "64"))]
    pub in_flight: usize,

    /// Which key signs.
    #[arg(long, value_enum, default_value = "auto")]
    pub signed: Signed,

    /// Percentage of payments that are refunds by merchants, and name no payment.
    #[arg(long, default_value_t = 0)]
    pub refund_percent: u32,

    /// Percentage of payments that go to a user on another chain.
    #[arg(long, default_value_t = 0)]
    pub cross_chain_percent: u32,

    /// The asset of all accounts.
    #[arg(long, default_value = "GBP")]
    #[arg(value_parser = |text: &str| text.to_ascii_uppercase().parse::<AssetCode>())]
    pub asset: AssetCode,

    /// Seed of the workload. The same seed gives the same payments.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,

    /// What to do before the load.
    #[arg(long, value_enum, default_value = "all")]
    pub setup: Setup,

    /// Create and sign this many payments before the measurement starts. The load ends early when
    /// they are used up.
    #[arg(long, value_name = "PAYMENTS", value_parser = units::count::<usize>)]
    pub ready_made: Option<usize>,

    /// Send each request only once. Payments refused as overloaded are counted, not retried.
    #[arg(long)]
    pub once: bool,

    /// Measurements of the settlement lag that run in parallel during the load.
    #[arg(long, default_value_t = 4)]
    pub lag_probes: usize,

    /// During the load, send a single payment on every user chain at this interval. The file of
    /// --json has the times at which each was sent and answered.
    #[arg(long, value_name = "MILLISECONDS", value_parser = units::milliseconds)]
    pub probe_interval_ms: Option<u64>,

    #[command(flatten)]
    #[serde(flatten)]
    pub terms: Box<TermOptions>,

    #[command(flatten)]
    #[serde(flatten)]
    pub run: Box<RunOptions>,
}

// What a load has beside plain payments through the SDK.
#[derive(Debug, Clone, Args, Serialize)]
#[command(group(ArgGroup::new("holds").args(["hold_percent", "profile"]).multiple(true)))]
pub struct TermOptions {
    /// Send the load of a typical application. Other options override its values.
    #[arg(long, value_enum, requires = "gateway")]
    pub profile: Option<Profile>,

    /// Percentage of payments that are transfers to one user. Unlike a merchant, it has no proxies.
    #[arg(long, value_name = "PERCENT")]
    pub hot_user_percent: Option<u32>,

    /// Requests in flight to each user chain, so that a slow chain does not slow the others' load.
    #[arg(long, value_name = "COUNT")]
    #[arg(conflicts_with_all = ["in_flight", "rate", "find_max", "ready_made"])]
    pub in_flight_per_chain: Option<usize>,

    /// Give everything an idempotency key. After the load, up to 1,000 keys are repeated, and each
    /// must get its first answer.
    #[arg(long, help_heading = "Keys, holds and refunds")]
    #[arg(default_value_if("profile", "checkout", "true"))]
    pub keys: bool,

    /// After the load, also repeat the keys in the --json file of an earlier run with --keys.
    #[arg(long, value_name = "FILE", help_heading = "Keys, holds and refunds")]
    #[serde(skip)]
    pub repeat_keys: Option<PathBuf>,

    /// Percentage of payments that are holds. As many again capture or void them.
    #[arg(long, value_name = "PERCENT", help_heading = "Keys, holds and refunds")]
    #[arg(default_value_if("profile", "checkout", "10"))]
    pub hold_percent: Option<u32>,

    /// Percentage of the holds that are voided instead of captured. The default is 10.
    #[arg(long, value_name = "PERCENT", requires = "holds")]
    #[arg(help_heading = "Keys, holds and refunds")]
    pub void_percent: Option<u32>,

    /// How long a hold stays open. The default is 1s.
    #[arg(long = "hold-time", value_name = "TIME", value_parser = units::seconds)]
    #[arg(requires = "holds", help_heading = "Keys, holds and refunds")]
    pub hold_seconds: Option<u64>,

    /// Percentage of payments that refund an earlier payment of the load, with its proof.
    #[arg(long, value_name = "PERCENT", help_heading = "Keys, holds and refunds")]
    #[arg(default_value_if("profile", "checkout", "2"))]
    pub payment_refund_percent: Option<u32>,

    /// Send the load to the HTTP API at this address, such as http://127.0.0.1:8080.
    #[arg(long, value_name = "URL", value_parser = parse_url, requires = "api_key_file")]
    #[arg(help_heading = "Gateway")]
    pub gateway: Option<String>,

    /// File with an API key that has the scope pay, and refund if the load has refunds.
    #[arg(long, value_name = "FILE", requires = "gateway", help_heading = "Gateway")]
    #[serde(skip)]
    pub api_key_file: Option<PathBuf>,

    /// Most connections to the gateway. Each has one request under way. The default is 64.
    #[arg(long, value_name = "COUNT", value_parser = units::count::<usize>, requires = "gateway")]
    #[arg(help_heading = "Gateway")]
    pub gateway_connections: Option<usize>,

    /// Measure the gateway's CPU at the `http` address of its settings. Repeat it for each gateway.
    #[arg(long, value_name = "IP:PORT", requires = "gateway", help_heading = "Gateway")]
    #[serde(skip)]
    pub gateway_status: Vec<std::net::SocketAddr>,
}

// How a load is judged, divided and recorded. Clap would show a doc comment as the command's help.
#[derive(Debug, Clone, Args, Serialize)]
pub struct RunOptions {
    /// Give a verdict. PASS, exit code 0: every payment that was due was accepted, the 99th
    /// percentile of the latency is below this (50ms, 1s), and the books balance. Else FAIL, exit
    /// code 1.
    #[arg(long = "p99-below", value_name = "TIME", value_parser = units::latency_ms)]
    #[arg(help_heading = "Verdict")]
    pub p99_below_ms: Option<f64>,

    /// Search the highest rate that passes. Begins at --rate or 1k, and tries each rate for
    /// --duration.
    #[arg(long, requires = "p99_below_ms", help_heading = "Verdict")]
    #[arg(conflicts_with_all = ["max", "ready_made", "part", "start_at_unix_ms"])]
    pub find_max: bool,

    /// The highest rate that --find-max tries.
    #[arg(long, value_name = "RATE", value_parser = units::count::<u64>, help_heading = "Verdict")]
    pub up_to: Option<u64>,

    /// Also write all figures to this file.
    #[arg(long, value_name = "FILE", help_heading = "Results")]
    pub json: Option<PathBuf>,

    /// Also write one HTML page with charts. It can be read without a network.
    #[arg(long, value_name = "FILE", help_heading = "Results")]
    #[serde(skip)]
    pub report: Option<PathBuf>,

    /// Compare with the --json file of an earlier run, in the text and in the report.
    #[arg(long, value_name = "FILE", help_heading = "Results")]
    #[serde(skip)]
    pub compare: Option<PathBuf>,

    /// Send one part of the load, such as 1/3. --rate is that of all parts together.
    #[arg(long, value_name = "K/N", requires_all = ["start_at_unix_ms", "json"])]
    #[arg(help_heading = "Several machines")]
    pub part: Option<Part>,

    /// Begin the load at this time: 2030-01-31T12:00:00Z, or seconds since 1970.
    #[arg(long = "start-at", value_name = "TIME", value_parser = units::time_unix_ms)]
    #[arg(help_heading = "Several machines")]
    pub start_at_unix_ms: Option<u64>,

    /// Join the --json files of all parts into one result and one verdict. Needs no cluster.
    #[arg(long, value_name = "FILE", num_args = 1.., conflicts_with_all = SENDING)]
    #[arg(help_heading = "Several machines")]
    #[serde(skip)]
    pub merge: Vec<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Setup {
    /// Open all accounts and merchants, and give the accounts money.
    All,
    /// The same, then stop without a load.
    Only,
    /// Nothing: an earlier run with the same accounts did it.
    Done,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Signed {
    /// As front-end if client.toml names a `signing_key`, and the load has only plain payments
    /// through the SDK that are not ready-made. Else as institution.
    Auto,
    /// The load generator signs each request as a batch for one chain. The router forwards it
    /// unchanged.
    FrontEnd,
    /// The router joins the requests and signs the batches.
    Institution,
    /// As institution, and the owner of the payer's account signs each payment.
    Owner,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Profile {
    /// Single HTTP requests with keys, order references and metadata, 64 in flight. Half go to one
    /// merchant, 10 % are holds, and 2 % refund scattered older payments.
    Checkout,
}

impl TermOptions {
    pub(crate) fn is_checkout(&self) -> bool {
        self.profile == Some(Profile::Checkout)
    }

    /// Whether the load needs rules with terms.
    pub(crate) fn has_terms(&self) -> bool {
        self.keys || self.hold_percent > Some(0) || self.has_refunds()
    }

    pub(crate) fn has_refunds(&self) -> bool {
        self.payment_refund_percent > Some(0)
    }

    pub(crate) fn void_percent(&self) -> u32 {
        self.void_percent.unwrap_or(VOID_PERCENT)
    }

    pub(crate) fn hold_time(&self) -> Duration {
        Duration::from_secs(self.hold_seconds.unwrap_or(HOLD_SECONDS))
    }

    pub(crate) fn gateway_connections(&self) -> usize {
        self.gateway_connections.unwrap_or(GATEWAY_CONNECTIONS)
    }
}

impl Load {
    /// Whether it has more than plain payments through the SDK.
    pub(crate) fn is_mixed(&self) -> bool {
        self.terms.has_terms() || self.terms.gateway.is_some()
    }

    /// Percentage of payments whose payee is a user.
    pub(crate) fn to_users_percent(&self) -> u32 {
        self.refund_percent + self.cross_chain_percent + self.terms.hot_user_percent.unwrap_or(0)
    }

    /// Payments in one request.
    #[must_use]
    pub fn batch(&self) -> usize {
        let default = match self.own_rate() {
            Some(rate) => usize::try_from(rate / REQUESTS_PER_SECOND).unwrap_or(BATCH_PAYMENTS_MAX),
            None => BATCH_PAYMENTS_MAX,
        };
        self.batch.unwrap_or(default.clamp(1, BATCH_PAYMENTS_MAX))
    }

    /// The same load, with the choice that `--signed auto` stands for.
    #[must_use]
    pub fn for_client(&self, config: &ClientConfig) -> Self {
        let can_sign =
            config.signing_key.is_some() && self.ready_made.is_none() && !self.is_mixed();
        let signed = match self.signed {
            Signed::Auto if can_sign => Signed::FrontEnd,
            Signed::Auto => Signed::Institution,
            chosen => chosen,
        };
        Self { signed, ..self.clone() }
    }

    /// The key that signs batches; `None` if the router signs them.
    ///
    /// # Errors
    /// If the generator must sign, but the cluster's client file names no key.
    pub fn signer(&self, config: &ClientConfig) -> Result<Option<SigningKey>> {
        if self.signed != Signed::FrontEnd {
            return Ok(None);
        }
        let key = config.signing_key.clone();
        key.map(Some).context(
            "--signed front-end needs a signing_key in the cluster's client.toml, not in a device",
        )
    }

    /// The rate of this generator: with `--part`, its share.
    pub(crate) fn own_rate(&self) -> Option<u64> {
        self.rate.map(|rate| self.run.part.map_or(rate, |part| part.share(rate)))
    }

    /// `None` without a rate.
    pub(crate) fn schedule(&self) -> Option<Schedule> {
        let rate = self.own_rate()?;
        let available = self.ready_made.map_or(u64::MAX, |count| count as u64);
        Some(Schedule { rate, payments: available.min(rate * self.duration_seconds) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_low_rate_has_small_requests() {
        for (rate, batch) in [("7", 1), ("1000", 20), ("900000", BATCH_PAYMENTS_MAX)] {
            let all = ["loadtest", "--cluster", "d", "--rate", rate];
            assert_eq!(Arguments::try_parse_from(all).unwrap().load.batch(), batch);
        }
    }
}
