//! `cluster size`: from a target and the results of load tests to a cluster.
//!
//! `costs` reads what a payment takes, and `plan` scales that to the target.

mod costs;
mod plan;
#[cfg(test)]
mod tests;

use std::path::PathBuf;

use anyhow::Result;
use clap::Args;
use tributary_loadtest::{parse_count, read_result};
use tributary_reports::status::values::bytes;

use self::costs::Costs;
use self::plan::Plan;
use crate::exit::tell;
use crate::output::{Format, Rows, print, print_line};

const CORES_MIN: f64 = 0.001;
const CORES_MAX: f64 = 4_096.0;

#[derive(Debug, Args)]
pub struct SizeArguments {
    /// Payments per second, around the clock: 5000, 5k, 1.5M.
    #[arg(long, value_name = "RATE", value_parser = positive, required_unless_present = "shards")]
    tps: Option<u64>,
    /// Predict the rate of this many shards instead.
    #[arg(long, value_name = "COUNT", value_parser = positive, conflicts_with = "tps")]
    shards: Option<u64>,
    /// Customer accounts in the whole cluster.
    #[arg(long, value_name = "COUNT", value_parser = positive)]
    accounts: u64,
    /// A file of `loadtest --json`. Repeat it to combine several runs of the same load.
    #[arg(long = "result", value_name = "FILE", required = true)]
    results: Vec<PathBuf>,
    /// Cores for one replica of a shard. Fractions are allowed.
    #[arg(long, value_name = "CORES", value_parser = cores, default_value = "4")]
    shard_cores: f64,
    /// Cores for each router, gateway, relay and replica of the HF chain.
    #[arg(long, value_name = "CORES", value_parser = cores, default_value = "4")]
    other_cores: f64,
    /// How busy a core may be. With 50, a replica can catch up under load.
    #[arg(long, value_name = "PERCENT", default_value_t = 100)]
    #[arg(value_parser = clap::value_parser!(u8).range(1..=100))]
    cpu_percent: u8,
    /// The same as --output json.
    #[arg(long)]
    json: bool,
}

pub fn run(arguments: &SizeArguments, format: Format) -> Result<()> {
    let mut results = Vec::new();
    for path in &arguments.results {
        results.push((path.display().to_string(), read_result(path)?));
    }
    let plan = Plan::of(&Costs::of(&results)?, arguments)?;
    let format = if arguments.json { Format::Json } else { format };
    print(format, &rows(&plan, format), &plan)?;
    if format == Format::Table {
        print_line!(
            "\nThe model: CPU grows in proportion to the rate, and shards share the load evenly.\n\
             A shard's replica has {} cores and any other process {}, up to {} % busy.\n\
             Disk is for payments in batches. Add a spare router and gateway for failover.",
            arguments.shard_cores,
            arguments.other_cores,
            arguments.cpu_percent
        )?;
    }
    for note in &plan.notes {
        tell(&format!("note: {note}"));
    }
    Ok(())
}

fn rows(plan: &Plan, format: Format) -> Rows {
    let size = |count: u64| if format == Format::Table { bytes(count) } else { count.to_string() };
    let known = |it: Option<u64>| it.map_or_else(|| "not measured".to_owned(), |it| it.to_string());
    let mut rows = Rows::new(&["item", "value"]);
    let mut add = |item: &str, value: String| rows.push(vec![item.to_owned(), value]);
    add("shards", plan.shards.to_string());
    add("routers", known(plan.routers));
    add("gateways", known(plan.gateways));
    add("memory per shard replica", size(plan.replica_memory_bytes));
    add("disk per shard replica, for state and log", size(plan.replica_disk_bytes));
    add("disk per shard replica, for a day's blocks", size(plan.replica_disk_bytes_per_day));
    add("TPS at peak", plan.payments_per_second.to_string());
    add("TPS around the clock", plan.sustained_payments_per_second.to_string());
    add("first limit", plan.limited_by.to_owned());
    for (part, rate) in &plan.limits {
        add(&format!("TPS allowed by {part}"), rate.to_string());
    }
    rows
}

fn positive(text: &str) -> Result<u64, String> {
    Some(parse_count::<u64>(text)?).filter(|it| *it > 0).ok_or_else(|| "the least is 1".to_owned())
}

fn cores(text: &str) -> Result<f64, String> {
    let cores = text.parse::<f64>().ok().filter(|it| (CORES_MIN..=CORES_MAX).contains(it));
    cores.ok_or_else(|| format!("expected a number from {CORES_MIN} to {CORES_MAX}"))
}
