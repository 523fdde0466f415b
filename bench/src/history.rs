//! Rows of a long history: the disks of nodes that remove old blocks, and the observer with its warehouse.

pub mod level;
pub mod observer;

use std::thread;
use std::time::Duration;

use anyhow::{Result, anyhow};
use xtask::command;

use super::large::all_committed;
use super::load::{Load, Prepared, Workbench};

/// Payments per second of the steady loads.
const RATE: &str = "10000";

/// Runs a steady load, and calls `sample` after each `interval` of it. Returns the number of payments.
fn sample_under_load(
    bench: &mut Workbench,
    prepared: &mut Prepared,
    (seconds, interval): (u64, Duration),
    mut sample: impl FnMut(&Prepared) -> Result<()>,
) -> Result<u64> {
    let load = Load { seconds, ..bench.load("a steady load", &["--rate", RATE]) };
    bench.open(prepared, &load)?;
    let file = prepared.cluster.directory().join("load.json");
    let mut call = bench.loadtest(prepared, &load, &file);
    let outcome = thread::scope(|scope| {
        let running = scope.spawn(move || command::run(&mut call));
        while !running.is_finished() {
            sample(prepared)?;
            thread::sleep(interval);
        }
        running.join().map_err(|_| anyhow!("the thread of the load has panicked"))
    })?;
    all_committed(&bench.read_json(&load, &file, outcome)?)
}
