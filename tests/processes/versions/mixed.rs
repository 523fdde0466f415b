//! A cluster whose processes are upgraded one by one.
//!
//! The `tributary` of the release creates the cluster and supervises it. In place of the programs that
//! it starts, it finds launchers. A launcher becomes the program of the release, or today's
//! `tributary run ROLE`, as the process's own folder says:
//!
//! ```text
//! scratch/COMMIT/                the programs of the release
//! scratch/launchers/             what the supervisor starts
//! scratch/cluster/shard-1/       of each process: configuration, data, and
//!                     upgraded   the next start is of today's version
//!                     lost       the next start finds the disk lost, and begins with an empty one
//!                     away       the next start waits until this file is gone
//!                     uncut      the next start has the usual, rare checkpoints
//! ```

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::sys::signal::Signal;
use tributary_service::Topology;

use super::release::{FIRST, Programs, Release, write_script};
use crate::cluster::{Cluster, eventually, metrics, scratch, wait_until};

/// Each has a program of its own in the first release.
const ROLES: [&str; 4] = ["shard-node", "hf-aggregator", "router", "relay"];
/// Logs are cut soon, so that a node with a lost disk needs a snapshot and old blocks.
const NODE_SETTINGS: &str = "--set limits.checkpoint_after_blocks=20 --set limits.log_tail_bytes=0";
/// A log that begins after this entry was cut. A new one begins with the first.
const CUT_INDEX_MIN: f64 = 10.0;
/// How long a process may take until it runs as another version and is ready.
const UPGRADED_WITHIN: Duration = Duration::from_secs(60);
/// How often a step is repeated whose result depends on who wins an election.
const ELECTIONS_MAX: usize = 20;
/// More attempts would hide snapshots that fail only sometimes.
const WIPES_MAX: usize = 3;

pub struct MixedCluster {
    pub cluster: Cluster,
    pub released: Programs,
    pub today: Programs,
    release: Release,
}

impl MixedCluster {
    /// Creates and starts a cluster of the release. `None` where there is no release.
    pub fn up(release: Release, options: &[&str]) -> Option<Self> {
        let scratch = scratch();
        let (released, today) = (Programs::released(release, scratch.path())?, Programs::today());
        let launchers = Programs::at(&scratch.path().join("launchers"));
        let mixed = Self { cluster: Cluster::in_directory(scratch), released, today, release };
        let (folder, old) = (launchers.folder(), mixed.released.folder());
        fs::create_dir(folder).expect("created");
        // The supervisor looks for programs where it is itself, so a symbolic link does not do.
        fs::hard_link(old.join("tributary"), folder.join("tributary")).expect("linked");
        if release == FIRST {
            for role in ROLES {
                let old = format!(r#""{}/{role}""#, old.display());
                mixed.write_launcher(&folder.join(role), &format!("role={role}"), &old);
            }
            launchers.start(&mixed.cluster, options);
        } else {
            // This supervisor starts its own file, which can be replaced only once it runs.
            launchers.start(&mixed.cluster, options);
            let old = format!(r#""{}/tributary" run "$role""#, old.display());
            mixed.write_launcher(&folder.join("tributary"), "role=$2; shift 2", &old);
            let nodes = [mixed.cluster.processes("shard"), mixed.cluster.processes("hf")].concat();
            mixed.restart(&nodes.iter().map(String::as_str).collect::<Vec<_>>());
        }
        Some(mixed)
    }

    /// `begin` sets `role`, and leaves the arguments `--config FILE`. `old` is the release's command.
    fn write_launcher(&self, path: &Path, begin: &str, old: &str) {
        let today = self.today.folder().display();
        let script = format!(
            r#"#!/bin/sh
{begin}
own="${{2%/*}}"
while [ -e "$own/away" ]; do sleep 0.05; done
if [ -e "$own/upgraded" ]; then
    set -- "{today}/tributary" run "$role" "$@"
else
    set -- {old} "$@"
fi
if [ -e "$own/lost" ]; then
    rm -r "$own/data" "$own/lost"
    "$@" --create-data replacement || exit 1
fi
if [ -e "$own/uncut" ]; then exec "$@"; fi
case "$role" in
    shard-node | hf-aggregator) exec "$@" {NODE_SETTINGS} ;;
    *) exec "$@" ;;
esac
"#
        );
        write_script(path, &script);
    }

    /// Restarts processes as today's version, all at once, and waits until they are ready.
    pub fn upgrade(&self, names: &[&str]) {
        for name in names {
            fs::write(self.mark(name, "upgraded"), "").expect("written");
        }
        self.restart(names);
        let are_upgraded = || names.iter().all(|name| self.is_upgraded(name));
        assert!(are_upgraded(), "{names:?} must run as today's version");
    }

    /// The same by the steps of docs/operate/upgrading.md. Routers and relays are not drained.
    pub fn upgrade_drained(&self, names: &[&str]) {
        let nodes = || names.iter().filter(|it| it.starts_with("shard") || it.starts_with("hf"));
        for node in nodes() {
            let older = if self.release == FIRST { "older program" } else { "" };
            self.cluster.says(&format!("node drain {node}"), 0, &[older, "may be stopped"]);
        }
        self.upgrade(names);
        nodes().for_each(|node| self.cluster.says(&format!("node resume {node}"), 0, &[]));
        self.cluster.says("status --wait 60", 0, &[]);
    }

    /// Nodes lose their disks when they are next restarted.
    pub fn lose_disks(&self, names: &[&str]) {
        for name in names {
            fs::write(self.mark(name, "lost"), "").expect("written");
            fs::write(self.mark(name, "away"), "").expect("written");
        }
    }

    /// The file by which a process's launcher is told something.
    fn mark(&self, name: &str, mark: &str) -> PathBuf {
        self.cluster.path().join(name).join(mark)
    }

    /// Only a leader cuts its log early. One that has just taken over still has the first block,
    /// and would refill a lost disk from its log.
    fn wait_for_cut_logs(&self, away: &[&str]) {
        wait_until("every leader has cut its log", UPGRADED_WITHIN, || {
            (1..).zip(self.leaders()).all(|(chain, leader)| {
                let label = format!(r#"chain="{chain}""#);
                !away.contains(&leader.as_str()) && self.has_cut_log(&leader, &label)
            })
        });
    }

    /// Whether a node has cut the log of a chain whose metrics have this label.
    fn has_cut_log(&self, name: &str, label: &str) -> bool {
        // Release 0.1 has one metric for all of Raft's figures.
        let is_first = |line: &str| {
            line.starts_with("tributary_raft_first_index{")
                || (line.starts_with("tributary_raft{") && line.contains(r#""first""#))
        };
        self.sum(name, |it| is_first(it) && it.contains(label)) > CUT_INDEX_MIN
    }

    /// The sum of the chosen lines of a node's metrics.
    fn sum(&self, name: &str, is_chosen: impl Fn(&str) -> bool) -> f64 {
        let topology = Topology::load(&self.cluster.path().join("topology.toml"));
        let metrics = metrics(topology.expect("a topology").node(name).expect("a node").http);
        let lines = metrics.lines().filter(|line| is_chosen(line));
        lines.filter_map(|line| line.rsplit_once(' ')?.1.parse::<f64>().ok()).sum()
    }

    /// Waits until nodes that lost their disks have got all old blocks from the others. They must
    /// have got a state too: a log that was cut does not begin with the first block.
    pub fn wait_for_old_blocks(&self, names: &[&str]) {
        for name in names {
            let sum = |metric: &str| self.sum(name, |line| line.starts_with(metric));
            // After an election, the new leader may have sent its whole log in place of a snapshot.
            for _ in (0..WIPES_MAX).take_while(|_| !self.has_cut_log(name, "chain")) {
                eprintln!("{name} has got no snapshot, and loses its disk again");
                self.lose_disks(&[name]);
                self.restart(&[name]);
            }
            wait_until(&format!("{name} fetches old blocks"), UPGRADED_WITHIN, || {
                sum("tributary_archive_fetched_blocks_total{") > 0.0
            });
            wait_until(&format!("{name} has all old blocks"), UPGRADED_WITHIN, || {
                sum("tributary_archive_missing_blocks{") == 0.0
            });
        }
    }

    /// Restarts processes until today's version leads some chain, or the release does.
    pub fn elect(&self, wants_upgraded: bool) {
        for _ in 0..ELECTIONS_MAX {
            let leaders = self.leaders();
            if leaders.iter().any(|leader| self.is_upgraded(leader) == wants_upgraded) {
                return;
            }
            self.restart(&[&leaders[0]]);
        }
        panic!("after {ELECTIONS_MAX} elections no wanted version leads a chain");
    }

    /// The leader of each chain, once all have one.
    fn leaders(&self) -> Vec<String> {
        eventually("every chain has a leader", UPGRADED_WITHIN, || {
            let status = self.cluster.status();
            let chains = status["chains"].as_array().expect("a list");
            let names = chains.iter().map(|chain| chain["leader"].as_str().map(str::to_owned));
            names.collect::<Option<Vec<_>>>().filter(|leaders| !leaders.is_empty())
        })
    }

    /// Restarts processes, all at once, and waits until every process is ready.
    pub fn restart(&self, names: &[&str]) {
        let before: Vec<_> = names.iter().map(|name| self.cluster.pid(name)).collect();
        for name in names {
            self.cluster.signal(name, Signal::SIGTERM);
        }
        let pids = names.iter().zip(before);
        let pids: Vec<_> = pids.collect();
        wait_until(&format!("{names:?} run again"), UPGRADED_WITHIN, || {
            pids.iter().all(|(name, before)| self.cluster.pid(name) != *before)
        });
        let away = names.iter().copied().filter(|name| self.mark(name, "away").exists());
        let away: Vec<_> = away.collect();
        if !away.is_empty() {
            self.wait_for_cut_logs(&away);
            away.iter().for_each(|name| fs::remove_file(self.mark(name, "away")).expect("removed"));
        }
        self.cluster.wait_ready();
    }

    /// Whether a process runs as today's version.
    fn is_upgraded(&self, name: &str) -> bool {
        let pid = self.cluster.pid(name).expect("a process has a pid file");
        let program = fs::read_link(format!("/proc/{pid}/exe")).expect("the process runs");
        program.parent() == Some(self.today.folder())
    }
}
