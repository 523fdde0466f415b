//! SIGKILL at random moments of an import. No payment is lost or executed twice.

mod windows;

use std::fmt::Debug;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use nix::sys::signal::Signal;

use crate::cluster::{Cluster, scratch, shown, text};
use crate::data::payments;
use crate::import::check_totals;

/// Shortest time between two kills. A random time is added.
const KILL_INTERVAL: Duration = Duration::from_millis(250);

/// A random delay. The caller prints it, so a failed run shows it.
fn jitter() -> Duration {
    let nanos = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.subsec_nanos());
    Duration::from_millis(u64::from(nanos % 400))
}

fn kill_all(cluster: &Cluster, names: &str) {
    names.split(' ').for_each(|name| cluster.signal(name, Signal::SIGKILL));
}

/// Kills each of `victims` in turn during an import, then checks the totals.
fn import_while_killing<T: Copy + Debug>(victims: &[T], kill: fn(&Cluster, T)) {
    let files = scratch();
    let data = payments(files.path());
    let cluster = Cluster::up(&[]);
    let mut import = cluster.spawn(&["--output", "json", "import", shown(&data.path)]);
    for &victim in victims {
        let wait = KILL_INTERVAL + jitter();
        std::thread::sleep(wait);
        println!("SIGKILL {victim:?} after {wait:?}");
        kill(&cluster, victim);
        let unfinished = import.try_wait().expect("import is a child").is_none();
        println!("import still under way: {unfinished}");
    }
    let output = import.wait_with_output().expect("import ends");
    assert!(output.status.success(), "{}\n{}", text(&output.stdout), text(&output.stderr));
    let report: serde_json::Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert_eq!(report["outcomes"]["committed"], data.rows, "{report}");
    cluster.wait_ready();
    check_totals(&cluster, &data.totals);
}

#[test]
fn killing_the_leader_of_each_chain_loses_and_doubles_nothing() {
    import_while_killing(&[1, 2, 3, 4], Cluster::kill_leader);
}

#[test]
fn killing_relays_and_the_router_loses_and_doubles_nothing() {
    let groups = ["relay-1", "relay-2", "relay-1 relay-2", "router-1"];
    import_while_killing(&groups, kill_all);
}

#[test]
fn killing_a_whole_node_loses_and_doubles_nothing() {
    import_while_killing(&["shard-1 hf-1"], kill_all);
}

#[test]
fn killing_everything_at_once_keeps_what_was_acknowledged() {
    let files = scratch();
    let data = payments(files.path());
    let cluster = Cluster::up(&[]);
    cluster.json(&["import", shown(&data.path)]);
    let mut names = cluster.processes("");
    names.push("supervisor".to_owned());
    for name in names.iter().rev() {
        cluster.signal(name, Signal::SIGKILL);
    }
    cluster.start(&[]);
    cluster.wait_ready();
    check_totals(&cluster, &data.totals);
}

#[test]
fn a_stopped_cluster_resumes_the_same_books() {
    let files = scratch();
    let data = crate::data::slice(files.path(), 2_000);
    let cluster = Cluster::up(&[]);
    cluster.json(&["import", shown(&data.path)]);
    let before = cluster.run(&["--output", "csv", "merchants", "--settled"]);
    cluster.stop();
    cluster.start(&[]);
    assert_eq!(cluster.run(&["--output", "csv", "merchants", "--settled"]), before);
    check_totals(&cluster, &data.totals);
}
