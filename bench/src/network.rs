//! Rows on three machines with a network between them: a cut link, delay, and loss.
//!
//! All loads run on alpha. Bravo leads chain 1, so alpha's router is away from that leader. With
//! `--baseline`, the earlier release does the same work afterwards, and each note has its figure.

pub mod delay;
pub mod link;
pub mod loss;

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use tempfile::TempDir;
use tributary_testnet::{Conditions, Engine, Site};
use xtask::command;

use crate::load::{Load, LoadResult, Signed, Workbench};

const ALPHA: usize = 0;
const BRAVO: usize = 1;
const CHARLIE: usize = 2;
const DELAYED: Conditions =
    Conditions { round_trip: Duration::from_millis(20), loss: 0.0, bottleneck: None };
/// Few, because these rows measure the network.
const ACCOUNTS: usize = 20_000;
const MERCHANTS: usize = 100;

struct Figure {
    key: &'static str,
    value: f64,
    note: String,
}

/// A running site with open accounts and [`DELAYED`] links. It is stopped and removed when dropped.
struct Machines {
    site: Site,
    folder: TempDir,
}

/// Measures this build, and then the baseline, each on a new site.
fn compare(
    bench: &mut Workbench,
    user_chains: u16,
    measure: fn(&mut Workbench, &mut Machines) -> Result<Vec<Figure>>,
) -> Result<()> {
    bench.close();
    let run = |bench: &mut Workbench, program: &Path| {
        let mut machines = Machines::up(bench, program, user_chains, Engine::Raft)?;
        measure(bench, &mut machines)
    };
    let own = run(bench, &bench.programs.join("tributary"))?;
    own.iter().for_each(|it| bench.figures.set(it.key, it.value, &it.note));
    let Some(baseline) = bench.baseline.clone() else { return Ok(()) };
    for (own, other) in own.iter().zip(run(bench, &baseline).context("the baseline")?) {
        let (ratio, Figure { value, note, .. }) = (own.value / other.value, other);
        let note = format!("{}; {ratio:.2} times the baseline's {value:.2} ({note})", own.note);
        bench.figures.set(own.key, own.value, note);
    }
    Ok(())
}

fn load(bench: &Workbench, title: &str, arguments: &str) -> Load {
    let load = bench.load(title, &arguments.split_whitespace().collect::<Vec<_>>());
    Load { accounts: ACCOUNTS, merchants: MERCHANTS, signed: Signed::Router, ..load }
}

impl Machines {
    fn up(bench: &Workbench, program: &Path, user_chains: u16, engine: Engine) -> Result<Self> {
        let folder = TempDir::with_prefix_in(crate::cluster::own_prefix(), bench.scratch())?;
        let site = Site::up_with(program, folder.path(), user_chains, DELAYED, engine)?;
        site.move_leaders_to_preferred()?;
        let mut setup = bench.call(&site.directory(ALPHA), &load(bench, "setup", ""));
        command::run(setup.args(["--setup", "only"]))?;
        Ok(Self { site, folder })
    }

    /// Fails unless all payments are committed and the books balance.
    fn run(&self, bench: &mut Workbench, load: &Load) -> Result<LoadResult> {
        let measured = self.offer(bench, load)?;
        crate::large::all_committed(&measured).context(load.title.clone())?;
        Ok(measured)
    }

    /// The same for a load that may exceed what the site can do.
    fn offer(&self, bench: &mut Workbench, load: &Load) -> Result<LoadResult> {
        let file = self.folder.path().join("load.json");
        let outcome =
            command::run(&mut bench.loadtest_at(&self.site.directory(ALPHA), load, &file));
        bench.read_json(load, &file, outcome)
    }
}
