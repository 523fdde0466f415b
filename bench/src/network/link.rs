//! Rows `link`: under load, the link between alpha and bravo is cut. Charlie reaches both.
//!
//! Each machine leads one user chain, and bravo the HF chain too. The link is healed before the load
//! ends, so a program that finds no way around it shows the length of the cut.

use std::thread::sleep;
use std::time::Duration;

use anyhow::Result;

use super::{ALPHA, BRAVO, Figure, compare, load};
use crate::load::{Load, Workbench};

const CUT: Duration = Duration::from_secs(8);
/// The load before and after the cut.
const MARGIN: Duration = Duration::from_secs(3);

pub fn measure(bench: &mut Workbench) -> Result<()> {
    compare(bench, 3, |bench, machines| {
        let network = &machines.site.network;
        let load = load(bench, "link", "--rate 2000 --lag-probes 4");
        let load = Load { seconds: (CUT + 2 * MARGIN).as_secs(), ..load };
        let measured = std::thread::scope(|scope| {
            scope.spawn(|| {
                sleep(MARGIN);
                network.cut(ALPHA, BRAVO);
                sleep(CUT);
                network.heal();
            });
            machines.run(bench, &load)
        })?;
        let longest = |key, times: &str| {
            let [p50, max] = ["p50", "max"].map(|it| measured.number(&format!("/{times}/{it}")));
            Figure { key, value: max / 1_000.0, note: format!("cut for {CUT:?}; p50 {p50:.0} ms") }
        };
        Ok(vec![longest("link", "due_latency_ms"), longest("link.settle", "settlement_ms")])
    })
}
