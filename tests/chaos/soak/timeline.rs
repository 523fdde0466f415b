//! What happens to the cluster during the load, one step at a time and at even intervals.
//!
//! In the second half, one process of each role is never restarted, so that a leak can show. Neither
//! gateway is, because the other one could take over the webhook and the index, and grow with them.

use std::fs;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use nix::sys::signal::Signal;

use self::Step::{AddShard, Freeze, Kill, LoseDisk, StopDatabase, StopReceiver, Upgrade};
use super::pauses::Event;
use super::site::{Site, WAIT};
use super::sleep_until;
use crate::commands::wait_until;

/// How long a process is frozen, or a server is down.
const OUTAGE: Duration = Duration::from_secs(8);

#[derive(Debug, Clone, Copy)]
enum Step {
    Upgrade,
    AddShard,
    Kill(&'static str),
    Freeze(&'static str),
    LoseDisk(&'static str),
    StopDatabase,
    StopReceiver,
}

/// In 90 minutes, there is one every three. The added shard is chain 4.
const STEPS: [Step; 29] = [
    Kill("shard-2"),
    StopReceiver,
    Upgrade,
    Kill("router-1"),
    AddShard,
    Kill("observer"),
    Kill("backup"),
    StopDatabase,
    Kill("gateway-2"),
    Freeze("shard-2"),
    Kill("hf-2"),
    LoseDisk("shard-3"),
    Kill("gateway-2"),
    Freeze("router-1"),
    Kill("shard-2"),
    Freeze("hf-1"),
    Kill("shard-4-2"),
    StopReceiver,
    Freeze("shard-1"),
    Kill("relay-2"),
    LoseDisk("shard-3"),
    Freeze("relay-1"),
    StopDatabase,
    Kill("hf-3"),
    Freeze("shard-4-1"),
    Kill("shard-2"),
    Freeze("observer"),
    Kill("shard-4-3"),
    Kill("hf-2"),
];

/// Takes all steps within `length`. `newer` is the program to which the cluster is upgraded.
pub fn run(
    site: &Site,
    newer: &Path,
    begin: Instant,
    length: Duration,
    is_over: &AtomicBool,
) -> Result<Vec<Event>> {
    let (mut events, interval) = (Vec::new(), length / (u32::try_from(STEPS.len())? + 1));
    for (number, step) in (1..).zip(STEPS) {
        if !sleep_until(begin + interval * number, is_over) {
            println!("the load has ended before step {number} of {}", STEPS.len());
            break;
        }
        let (from, what) = (begin.elapsed(), format!("{step:?}"));
        let may_pause = take(site, step, newer).with_context(|| what.clone())?;
        let event = Event { what, from, until: begin.elapsed(), may_pause };
        println!("{event}");
        events.push(event);
    }
    Ok(events)
}

/// Returns whether the step takes away something that payments need, and of which there is only one.
fn take(site: &Site, step: Step, newer: &Path) -> Result<bool> {
    match step {
        Upgrade => site.upgrade(newer)?,
        AddShard => site.add_shard()?,
        Kill(name) => site.restart(name, Signal::SIGKILL)?,
        Freeze(name) => frozen(site, name, || {
            sleep(OUTAGE);
            Ok(())
        })?,
        LoseDisk(name) => {
            frozen(site, "supervisor", || replace_disk(site, name))?;
            site.wait_until_ready()?;
        }
        StopDatabase => {
            site.postgres.kill();
            sleep(OUTAGE);
            site.postgres.start();
        }
        StopReceiver => {
            site.receiver.set_failing(true);
            sleep(OUTAGE);
            site.receiver.set_failing(false);
        }
    }
    Ok(matches!(step, StopDatabase | Freeze("router-1")))
}

fn frozen(site: &Site, name: &str, meanwhile: impl FnOnce() -> Result<()>) -> Result<()> {
    ensure!(site.signal(name, Signal::SIGSTOP), "{name} does not run");
    let outcome = meanwhile();
    ensure!(site.signal(name, Signal::SIGCONT), "{name} has ended");
    outcome
}

/// Follows "A lost disk" in docs/operate/troubleshooting.md.
fn replace_disk(site: &Site, name: &str) -> Result<()> {
    ensure!(site.signal(name, Signal::SIGKILL), "{name} does not run");
    // A killed process can still finish a write.
    wait_until("the data is removed", WAIT, || {
        Ok(fs::remove_dir_all(site.directory().join(name).join("data"))?)
    })?;
    let create = format!("run shard-node --config {name}/config.toml --create-data replacement");
    site.run(&create).map(drop)
}
