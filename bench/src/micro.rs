//! Rows and yardsticks that an example program measures without a cluster.

use std::process::Command;

use anyhow::{Context, Result, bail};
use serde_json::{Map, Value};

use super::load::Workbench;
use super::postgres;
use xtask::command;

/// Makes the allocator return freed memory at once, so that it does not count as used.
const GIVE_BACK: &str = "glibc.malloc.mmap_threshold=65536";
/// The systemd unit of a node. It has the settings for huge pages.
const NODE_UNIT: &str = include_str!("../../deploy/systemd/tributary@.service");
/// The variable with settings for glibc.
const TUNABLES: &str = "GLIBC_TUNABLES";

/// Measures the machine: disk, hashes, signatures, memory, network, and PostgreSQL if it is
/// installed.
pub fn yardsticks(bench: &mut Workbench) -> Result<()> {
    let scratch = bench.scratch().to_owned();
    let scratch = scratch.to_str().context("the scratch directory's name is not UTF-8")?;
    let examples: [(&str, &[&str]); 4] =
        [("fsync", &[scratch]), ("hashing", &[]), ("signatures", &[]), ("throughput", &[])];
    for (example, arguments) in examples {
        eprintln!("yardstick {example}");
        for (name, value) in measure(bench, example, arguments)? {
            let value = value.as_f64().with_context(|| format!("{name} is not a number"))?;
            bench.figures.yardsticks.insert(name, value);
        }
    }
    eprintln!("yardstick postgres");
    match postgres::measure(bench.scratch(), bench.scale) {
        Ok(rates) => {
            bench
                .figures
                .yardsticks
                .insert("postgres_hot_row_per_second".to_owned(), rates.hot_row);
            bench
                .figures
                .yardsticks
                .insert("postgres_batches_per_second".to_owned(), rates.batches);
        }
        Err(error) => bench.figures.remarks.push(format!("no PostgreSQL yardstick: {error:#}")),
    }
    Ok(())
}

/// Row 9.
pub fn execution(bench: &mut Workbench) -> Result<()> {
    let accounts = bench.scale.accounts.to_string();
    let found = ledger_alone(bench, &["execute", &accounts])?;
    let note = format!(
        "{accounts} accounts; one merchant {:.0}/s, transfers {:.0}/s",
        number(&found, "one_merchant_per_second")?,
        number(&found, "transfers_per_second")?
    );
    bench.figures.set("9", number(&found, "uniform_per_second")?, note);
    Ok(())
}

/// Row 10.
pub fn audit(bench: &mut Workbench) -> Result<()> {
    let accounts = bench.scale.accounts.to_string();
    let found = ledger_alone(bench, &["audit", &accounts])?;
    let note = format!("{accounts} accounts; decoded, hashed, signatures verified, executed");
    bench.figures.set("10", number(&found, "audited_per_second")?, note);
    Ok(())
}

/// Row 12.
pub fn credits(bench: &mut Workbench) -> Result<()> {
    let merchants = bench.scale.merchants.to_string();
    let found = ledger_alone(bench, &["credits", &merchants])?;
    let note = format!("statements of {merchants} rows");
    bench.figures.set("12", number(&found, "rows_per_second")?, note);
    Ok(())
}

/// Row 13.
pub fn memory(bench: &mut Workbench) -> Result<()> {
    let accounts = bench.scale.accounts.to_string();
    let mut call = example(bench, "execution", &["memory", &accounts]);
    let found = figures(call.env(TUNABLES, GIVE_BACK))?;
    let note = format!("the ledger alone, {accounts} accounts");
    bench.figures.set("13", number(&found, "account_bytes")?, note.clone());
    bench.figures.set("13.id", number(&found, "remembered_id_bytes")?, note);
    Ok(())
}

/// Row `past`.
pub fn past_reads(bench: &mut Workbench) -> Result<()> {
    // Hours, blocks in an hour, and payments in a block.
    let history = if bench.scale.is_quick { ["12", "60", "24"] } else { ["48", "360", "64"] };
    let found = measure(bench, "past-reads", &history)?;
    let note = format!(
        "{} hours of simulated time; a busy merchant's page: {} blocks beside {}; its statement: {} \
         beside {}",
        history[0],
        number(&found, "busy_page_old_blocks")?,
        number(&found, "busy_page_last_blocks")?,
        number(&found, "busy_statement_old_blocks")?,
        number(&found, "busy_statement_last_blocks")?
    );
    bench.figures.set("past", number(&found, "ratio_max")?, note);
    Ok(())
}

/// Runs the example of the ledger with the memory settings of a node.
fn ledger_alone(bench: &Workbench, arguments: &[&str]) -> Result<Map<String, Value>> {
    let environment = NODE_UNIT.lines().filter_map(|line| line.strip_prefix("Environment="));
    let memory = environment.filter_map(|variable| variable.split_once('='));
    figures(example(bench, "execution", arguments).envs(memory))
}

/// Runs an example that prints one flat JSON object.
fn measure(bench: &Workbench, name: &str, arguments: &[&str]) -> Result<Map<String, Value>> {
    figures(&mut example(bench, name, arguments))
}

fn example(bench: &Workbench, name: &str, arguments: &[&str]) -> Command {
    let mut call = command::program(bench.programs.join("examples").join(name));
    call.args(arguments).arg("--json");
    call
}

fn figures(call: &mut Command) -> Result<Map<String, Value>> {
    let text = command::read(call)?;
    match serde_json::from_str(&text) {
        Ok(Value::Object(found)) => Ok(found),
        _ => bail!("{} printed no figures: {text:?}", call.get_program().display()),
    }
}

fn number(found: &Map<String, Value>, name: &str) -> Result<f64> {
    found.get(name).and_then(Value::as_f64).with_context(|| format!("there is no {name}"))
}
