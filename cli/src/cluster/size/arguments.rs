//! The flags of `cluster size`.

use std::path::PathBuf;

use clap::Args;
use tributary_loadtest::parse_count;

const CORES_MIN: f64 = 0.001;
const CORES_MAX: f64 = 4_096.0;

#[derive(Debug, Args)]
pub struct SizeArguments {
    /// Payments per second, around the clock: 5000, 5k, 1.5M.
    #[arg(long, value_name = "RATE", value_parser = positive, required_unless_present = "shards")]
    pub tps: Option<u64>,
    /// Predict the rate of this many shards instead.
    #[arg(long, value_name = "COUNT", value_parser = positive, conflicts_with = "tps")]
    pub shards: Option<u64>,
    /// Customer accounts in the whole cluster.
    #[arg(long, value_name = "COUNT", value_parser = positive)]
    pub accounts: u64,
    /// A file of `loadtest --json`. Repeat it to combine several runs of the same load.
    #[arg(long = "result", value_name = "FILE", required = true)]
    pub results: Vec<PathBuf>,
    /// Cores for one replica of a shard. Fractions are allowed.
    #[arg(long, value_name = "CORES", value_parser = cores, default_value = "4")]
    pub shard_cores: f64,
    /// Cores for each router, gateway, relay and replica of the HF chain.
    #[arg(long, value_name = "CORES", value_parser = cores, default_value = "4")]
    pub other_cores: f64,
    /// How busy a core may be. With 50, a replica can catch up under load.
    #[arg(long, value_name = "PERCENT", default_value_t = 100)]
    #[arg(value_parser = clap::value_parser!(u8).range(1..=100))]
    pub cpu_percent: u8,
    /// The same as --output json.
    #[arg(long)]
    pub json: bool,
}

fn positive(text: &str) -> Result<u64, String> {
    Some(parse_count::<u64>(text)?).filter(|it| *it > 0).ok_or_else(|| "the least is 1".to_owned())
}

fn cores(text: &str) -> Result<f64, String> {
    let cores = text.parse::<f64>().ok().filter(|it| (CORES_MIN..=CORES_MAX).contains(it));
    cores.ok_or_else(|| format!("expected a number from {CORES_MIN} to {CORES_MAX}"))
}
