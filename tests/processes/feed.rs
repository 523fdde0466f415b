//! The observer feeds a warehouse in a real bucket or a directory, through kills, a restore and growth.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use nix::sys::signal::Signal;
use tributary_client::load_genesis;
use tributary_objects::ObjectStore;
use tributary_warehouse::{Report, Table, Warehouse, verify};

use crate::backup::Vault;
use crate::cluster::{Cluster, s3_server, shown, wait_until};
use crate::commands::with_accounts;
use crate::holder::page;

const OPTIONS: &[&str] = &["--chains", "1", "--replicas", "1", "--relays", "1", "--warehouse"];
const LIMIT: Duration = Duration::from_secs(90);

/// Shows the observer's log if the test fails, because only that says why the warehouse waits.
struct ObserverLog(PathBuf);

impl Drop for ObserverLog {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", fs::read_to_string(&self.0).unwrap_or_default());
        }
    }
}

/// Waits until the accounts have these sums, in any order, and returns the report of an intact warehouse.
#[track_caller]
fn wait_for(cluster: &Cluster, store: &ObjectStore, expected: &[i128]) -> Report {
    let sorted = |sums: BTreeMap<_, i128>| {
        let mut sums = Vec::from_iter(sums.into_values());
        sums.sort_unstable();
        sums
    };
    wait_until(&format!("the warehouse has the balances {expected:?}"), LIMIT, || {
        let sums = Warehouse::open(store).and_then(|mut it| it.balances());
        sums.is_ok_and(|sums| sorted(sums) == expected)
    });
    let genesis = load_genesis(&cluster.path().join("genesis.json")).expect("the genesis");
    let report = verify(store, &genesis, None).expect("a report");
    assert_eq!(report.findings, []);
    report
}

#[test]
fn a_bucket_that_is_down_only_delays_the_rows() {
    let Some(server) = s3_server() else { return };
    let cluster = with_accounts(OPTIONS);
    let _log = ObserverLog(cluster.path().join("logs/observer.log"));
    let (config, location) = (cluster.path().join("observer/config.toml"), server.location("sql"));
    let settings = fs::read_to_string(&config).expect("the observer's settings");
    fs::write(&config, settings.replace("\"../warehouse\"", &format!("{location:?}")))
        .expect("written");
    cluster.signal("observer", Signal::SIGKILL);
    let store = ObjectStore::open(&location.parse().expect("a location")).expect("it opens");
    cluster.says("pay c1 m1 1.00", 0, &["committed"]);
    wait_for(&cluster, &store, &[-1_000, 100, 900]);

    server.kill();
    cluster.says("pay c1 m1 2.00", 0, &["committed"]);
    wait_until("the observer counts the failure", LIMIT, || {
        let metrics = page(&cluster, "observer", "metrics");
        metrics
            .lines()
            .any(|it| it.starts_with("tributary_warehouse_failures") && !it.ends_with(" 0"))
    });
    server.start();
    wait_for(&cluster, &store, &[-1_000, 300, 700]);
}

#[test]
fn the_warehouse_has_every_balance_after_a_restore_growth_and_a_kill() {
    let cluster = with_accounts(OPTIONS);
    let _log = ObserverLog(cluster.path().join("logs/observer.log"));
    let store =
        ObjectStore::open(&cluster.path().join("warehouse").as_path().into()).expect("it opens");
    cluster.says("pay c1 m1 3.00", 0, &["committed"]);
    let vault = Vault::new(&cluster);
    let backup = vault.create(&cluster);
    cluster.says("pay c1 m1 4.50", 0, &["committed"]);
    wait_for(&cluster, &store, &[-1_000, 250, 750]);
    cluster.stop();
    vault.restore_over(&cluster, &backup);
    let config = cluster.path().join("observer/config.toml");
    let line = vault.line(&format!("restore-observer --config {}", shown(&config)), "backup");
    cluster.says(&line, 0, &["the observer's next start"]);
    cluster.start(&[]);
    cluster.says("pay c1 m1 0.10", 0, &["committed"]);
    assert!(wait_for(&cluster, &store, &[-1_000, 310, 690]).lost_files > 0);
    let log = fs::read_to_string(cluster.path().join("logs/observer.log")).expect("the log");
    assert!(log.contains("begins with the states and blocks from the backup"));

    cluster.says("chain add --take-share", 0, &["Chain 3 is active"]);
    cluster.says("validator replace 0 --chain 2", 0, &["safe to switch it off"]);
    cluster.says("clearing agent local-bank --currency GBP", 0, &[]);
    cluster.says("clearing close", 0, &[]);
    cluster.signal("observer", Signal::SIGKILL);
    for name in ["c2", "c3", "c4", "c5"] {
        cluster.says(&format!("accounts open {name} --currency gbp"), 0, &[]);
        cluster.says(&format!("pay c1 {name} 1.00"), 0, &[]);
    }
    wait_until("the warehouse has the window", LIMIT, || {
        let files = Warehouse::open(&store).and_then(|mut it| it.files(None));
        files.is_ok_and(|files| !files[&Table::Windows].is_empty())
    });
    let report = wait_for(&cluster, &store, &[-1_000, 100, 100, 100, 100, 290, 310]);
    assert_eq!(report.summary.map(|summary| summary.heads.len()), Some(3));
}
