//! Rows `loss`: transfers and payments on links that lose packets.
//!
//! Charlie's shard node gets an empty disk twice, without loss and with it. It fetches a snapshot,
//! sealed pages and all blocks. The rate is that of the bytes which reach charlie meanwhile.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tributary_testnet::{Conditions, Site};

use super::{ALPHA, BRAVO, CHARLIE, DELAYED, Figure, Machines, compare, load};
use crate::cluster::{get, wait_until};
use crate::load::{Load, Workbench};

const LOSSY: Conditions = Conditions { loss: 0.01, ..DELAYED };
const NODE: &str = "shard-node";
/// Enough for the leader to cut its log, so that a new disk needs a snapshot.
const KEYS: f64 = 1_500_000.0;
const FILL_SECONDS: u64 = 2;
/// The clock starts when this much has arrived. The node's start would hide a part of the slowdown.
const FIRST_BYTES: u64 = 500_000;
/// A refill is watched for the time of this many loads, and may remain incomplete.
const WATCHED_LOADS: u64 = 3;
/// The router's queue must hold all payments that are under way. Its default is for short distances.
const QUEUE_SETTING: &str = "queue_payments_max = 65536";
const POLL: Duration = Duration::from_millis(50);

pub fn measure_rate(bench: &mut Workbench) -> Result<()> {
    compare(bench, 1, |bench, machines| {
        let load = prepare_full_load(bench, machines)?;
        let mut rate = |conditions| {
            machines.site.network.set(conditions);
            machines.run(bench, &load).map(|it| (it.rate(), it.number("/latency_ms/p50")))
        };
        let ((lossless, _), (value, p50)) = (rate(DELAYED)?, rate(LOSSY)?);
        let note = format!("p50 {p50:.0} ms; {lossless:.0}/s without loss; {QUEUE_SETTING}");
        Ok(vec![Figure { key: "loss.rate", value, note }])
    })
}

/// Gives alpha's router a long queue, and returns a load that fills it.
pub(super) fn prepare_full_load(bench: &Workbench, machines: &mut Machines) -> Result<Load> {
    let settings = machines.site.directory(ALPHA).join("router.toml");
    fs::write(&settings, fs::read_to_string(&settings)? + "\n[limits]\n" + QUEUE_SETTING)?;
    machines.site.start(ALPHA, "router")?;
    machines.site.wait_ready()?;
    Ok(load(bench, "full batches", "--max --batch 2048 --in-flight 14"))
}

pub fn measure_refill(bench: &mut Workbench) -> Result<()> {
    compare(bench, 1, |bench, machines| {
        machines.site.kill(CHARLIE, NODE)?;
        machines.site.network.set(Conditions::default());
        let fill = Load { seconds: FILL_SECONDS, ..load(bench, "filling", "--max --keys") };
        let mut keys = 0.0;
        while keys < KEYS {
            keys += machines.run(bench, &fill)?.committed();
        }
        let limit = Duration::from_secs(WATCHED_LOADS * bench.scale.seconds);
        let (lossless, lossless_note) = refill(&mut machines.site, DELAYED, limit)?;
        let (value, note) = refill(&mut machines.site, LOSSY, limit)?;
        let share_note = format!("{lossless:.1} MB/s without loss: {lossless_note}");
        Ok(vec![
            Figure { key: "loss.refill", value, note },
            Figure { key: "loss.share", value: 100.0 * value / lossless, note: share_note },
        ])
    })
}

/// Replaces charlie's disk. Returns megabytes per second, and a note.
fn refill(site: &mut Site, conditions: Conditions, limit: Duration) -> Result<(f64, String)> {
    site.kill(CHARLIE, NODE)?;
    fs::remove_dir_all(site.data(CHARLIE, NODE)).context("taking the disk away")?;
    site.network.set(conditions);
    site.run(
        CHARLIE,
        &format!("run {NODE} --create-data replacement --config charlie/{NODE}.toml"),
    )?;
    site.start(CHARLIE, NODE)?;
    let from = |machine| site.network.traffic(machine, CHARLIE).passed_bytes;
    let arrived = || from(ALPHA) + from(BRAVO);
    let first = arrived() + FIRST_BYTES;
    wait_until("the refill to begin", POLL, || Ok(arrived() >= first))?;

    let (begin, before, http) = (Instant::now(), arrived(), site.http(CHARLIE, NODE)?.to_string());
    let (mut ready, mut is_complete) = (None, false);
    wait_until("the refill", POLL, || {
        if ready.is_none() && get(&http, "/readyz")?.0 == 200 {
            ready = Some(begin.elapsed());
        }
        is_complete = ready.is_some() && has_fetched_all_blocks(&get(&http, "/metrics")?.1);
        Ok(is_complete || begin.elapsed() > limit)
    })?;
    let (megabytes, seconds) = ((arrived() - before) as f64 / 1e6, begin.elapsed().as_secs_f64());
    let ready = ready.map_or("not ready".to_owned(), |after| format!("ready after {after:.1?}"));
    let part = if is_complete { "all" } else { "the first" };
    Ok((megabytes / seconds, format!("{part} {megabytes:.0} MB in {seconds:.1} s, {ready}")))
}

fn has_fetched_all_blocks(metrics: &str) -> bool {
    let is_zero =
        |name| metrics.lines().find(|it| it.starts_with(name)).map(|it| it.ends_with(" 0"));
    is_zero("tributary_archive_fetched_blocks_total") == Some(false)
        && is_zero("tributary_archive_missing_blocks") == Some(true)
}
