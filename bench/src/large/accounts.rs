//! Rows `accounts`: a steady load on three replicas with many accounts, beside one with few. A
//! checkpoint or scan that stops the chain shows in the p99, and a long one as an election.

use anyhow::Result;

use super::{all_committed, elections_since, terms};
use crate::cluster::{CANONICAL, Shape};
use crate::load::{Load, Workbench};

/// The cluster for comparison has this many times fewer accounts.
const FEW_DIVISOR: usize = 100;

pub fn measure(bench: &mut Workbench) -> Result<()> {
    bench.close();
    let many = usize::try_from(bench.sizes.many_accounts)?;
    steady_load(bench, "accounts.small", many / FEW_DIVISOR)?;
    let elections = steady_load(bench, "accounts.p99", many)?;
    bench.figures.set("accounts.elections", elections as f64, "of both chains, during the load");
    Ok(())
}

/// Sets the row to the p99 on a new cluster. Returns the number of elections.
fn steady_load(bench: &mut Workbench, row: &'static str, accounts: usize) -> Result<u64> {
    let mut prepared = bench.new_cluster(Shape { chains: 1, ..CANONICAL })?;
    let (rate, seconds) = (bench.sizes.steady_rate.to_string(), bench.sizes.steady_seconds);
    let load = bench.load(&format!("{accounts} accounts"), &["--rate", &rate]);
    let load = Load { accounts, seconds, ..load };
    let processes = prepared.cluster.processes()?;
    super::wait_for_preferred_leaders(&processes)?;
    let at_start = terms(&processes)?;
    bench.open(&mut prepared, &load)?;
    let before = terms(&processes)?;
    let measured = bench.run_load(&mut prepared, &load)?;
    let elections = elections_since(before, &processes, &prepared, row)?;
    all_committed(&measured)?;
    let note = format!(
        "{accounts} accounts, {rate}/s for {seconds} s; longest {:.0} ms; {:.1} GiB in all \
         processes; {elections} elections, and {} while the accounts were opened",
        measured.number("/due_latency_ms/max"),
        measured.resident_bytes() / f64::from(1 << 30),
        before.saturating_sub(at_start)
    );
    bench.figures.set(row, measured.number("/due_latency_ms/p99"), note);
    Ok(elections)
}
