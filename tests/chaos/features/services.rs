//! The gateway, the backup and the dealer, which are killed in turn during the faults.
//!
//! None may end by itself, except a dealer that cannot reach the cluster when it starts.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use rand::RngExt as _;

use super::backup;
use super::rounds::STEP_WITHIN;
use crate::background::Background;
use crate::cluster::Cluster;
use crate::commands::{Commands, POLL};

const NAMES: [&str; 3] = ["gateway", "backup", "dealer"];
const DEALER: &str = "dealer serve --rates rates.csv --any-age --spread 0% --quote-time 10m";
const DEALER_READY: &str = "quoting as";
/// The longest pause between two kills is a fifth of the run, or this if it is shorter.
const PAUSE_MAX: Duration = Duration::from_secs(20);
/// The kills end this long before the faults, so that no check waits for a dead gateway's lease on the index.
const LAST_KILL_BEFORE: Duration = Duration::from_secs(8);

pub struct Services {
    /// In the order of [`NAMES`].
    processes: [Background; 3],
    kills: usize,
}

impl Services {
    pub fn start(cluster: &Cluster, gateway: SocketAddr) -> Result<Self> {
        let start = |name: &str, line: &str| {
            let mut command = cluster.command();
            // A filter could hide that the dealer is ready.
            command.args(line.split(' ')).env_remove("RUST_LOG");
            Background::start(command, &cluster.directory().join(format!("logs/{name}.log")))
        };
        let processes = [
            start(NAMES[0], &format!("api serve --listen {gateway} --alerts alerts"))?,
            start(NAMES[1], &format!("{} --follow", backup("create")))?,
            start(NAMES[2], DEALER)?,
        ];
        Ok(Self { processes, kills: 0 })
    }

    /// Kills each at least once, and watches them until `is_done`.
    pub fn disturb(
        &mut self,
        mut commands: Commands<'_>,
        faults_last: Duration,
        is_done: impl Fn() -> bool,
    ) -> Result<()> {
        let (begin, longest) = (Instant::now(), PAUSE_MAX.min(faults_last / 5));
        let mut next = longest / 2;
        while self.kills < NAMES.len() || !is_done() {
            std::thread::sleep(POLL);
            self.check()?;
            let is_wanted = self.kills < NAMES.len() || next + LAST_KILL_BEFORE < faults_last;
            if is_wanted && begin.elapsed() >= next {
                let turn = self.kills % NAMES.len();
                commands.log.note("killed", NAMES[turn]);
                self.processes[turn].restart()?;
                self.kills += 1;
                next = begin.elapsed() + longest.mul_f64(commands.random.random_range(0.5..1.0));
            }
        }
        Ok(())
    }

    /// Fails unless all have come back after the faults. Stops them, and returns the number of kills.
    pub fn finish(mut self) -> Result<usize> {
        let deadline = Instant::now() + STEP_WITHIN;
        loop {
            self.check()?;
            let [.., dealer] = &self.processes;
            if dealer.has_said(DEALER_READY)? {
                return Ok(self.kills);
            }
            ensure!(Instant::now() < deadline, "the dealer does not start after the faults");
            std::thread::sleep(POLL);
        }
    }

    pub fn check(&mut self) -> Result<()> {
        let [gateway, backup, dealer] = &mut self.processes;
        gateway.check()?;
        backup.check()?;
        dealer.retry_start(DEALER_READY)
    }
}
