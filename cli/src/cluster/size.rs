//! `cluster size`: from a target and the results of load tests to a cluster.
//!
//! `costs` reads what a payment takes, and `plan` scales that to the target.

mod arguments;
mod costs;
mod plan;
#[cfg(test)]
mod tests;

use anyhow::Result;
use tributary_loadtest::read_result;
use tributary_reports::status::values::bytes;

pub use self::arguments::SizeArguments;
use self::costs::Costs;
use self::plan::Plan;
use crate::exit::tell;
use crate::output::{Format, Rows, print, print_line};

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
             Settlement lag is not predicted: it grows with the number of merchants paid.\n\
             Blocks are as full as in the test. Add a spare router and gateway for failover.",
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
