//! Upgrades the rules of a cluster that began with those of the first release, during the faults.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::Result;
use rand::RngExt as _;

use crate::commands::{Commands, Kills};

const LINE: &str = "rules upgrade";
/// The old rules last between a tenth and a fifth of the run, or of this time if that is shorter.
const LENGTH_MAX: Duration = Duration::from_secs(600);
/// The command refuses while a node is away. A wrong clock can keep a node away for minutes, so a long
/// run gives the command half of its time.
const WITHIN_MIN: Duration = Duration::from_secs(300);

/// `length` is that of the faults. Returns how often the command was started.
pub fn run(mut commands: Commands<'_>, length: Duration) -> Result<u64> {
    std::thread::sleep(length.min(LENGTH_MAX).mul_f64(commands.random.random_range(0.1..0.2)));
    commands.log.has_upgrade_begun.store(true, Ordering::SeqCst);
    let done = commands.repeat(LINE, &Kills::MOST, Instant::now() + WITHIN_MIN.max(length / 2))?;
    commands.log.note("done", LINE);
    commands.log.set_upgraded(commands.log.now());
    Ok(done.started)
}
