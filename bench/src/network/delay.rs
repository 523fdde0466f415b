//! Rows `delay`: a payment's latency in round trips. It cannot be below two: one from the router to
//! the leader, and one from the leader to a follower.

use anyhow::Result;

use super::{DELAYED, Figure, Machines, compare, load, loss};
use crate::engines::in_turns;
use crate::load::{Load, LoadResult, Workbench};

const LOADS: [(&str, &str); 3] = [
    // The pause between two payments is longer than a payment, and out of step with settlement.
    ("delay.idle", "--rate 7 --batch 1"),
    ("delay.single", "--rate 2000 --batch 1"),
    ("delay.busy", "--rate 50000 --batch 100"),
];

/// The same loads, and then the highest rate.
pub const BFT_ROWS: &[&str] =
    &["bft.delay.idle", "bft.delay.single", "bft.delay.busy", "bft.delay.rate"];

pub fn measure(bench: &mut Workbench) -> Result<()> {
    compare(bench, 1, |bench, machines| latencies(bench, |bench, load| machines.run(bench, load)))
}

pub fn compare_engines(bench: &mut Workbench) -> Result<()> {
    in_turns(bench, BFT_ROWS, |bench, shape| {
        let mut machines = Machines::up(bench, &bench.programs.join("tributary"), 1, shape.engine)?;
        // Under BFT the last load can be too much for a small machine. Its note says so then.
        let latencies = latencies(bench, |bench, load| machines.offer(bench, load))?;
        let latencies = latencies.into_iter().map(|it| (it.value, it.note));
        let load = loss::prepare_full_load(bench, &mut machines)?;
        let rate = machines.run(bench, &load)?.rate();
        Ok(latencies.chain([(rate, format!("{rate:.0}/s"))]).collect())
    })
}

fn latencies(
    bench: &mut Workbench,
    run: impl Fn(&mut Workbench, &Load) -> Result<LoadResult>,
) -> Result<Vec<Figure>> {
    let figure = |(key, arguments)| {
        let load = load(bench, key, arguments);
        let measured = run(bench, &load)?;
        let [p50, p99] = ["p50", "p99"].map(|it| measured.number(&format!("/due_latency_ms/{it}")));
        let value = p50 / 1_000.0 / DELAYED.round_trip.as_secs_f64();
        Ok(Figure {
            key,
            value,
            note: format!("p50 {p50:.1} ms, p99 {p99:.1} ms{}", measured.others()),
        })
    };
    LOADS.into_iter().map(figure).collect()
}
