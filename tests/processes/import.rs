//! Imports give the correct totals, pay once only, and can be resumed.

mod bank;
mod exports;
mod files;
mod once;

use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::cluster::{Cluster, SMALL, scratch, shown, wait_until};
use crate::data::{Totals, is_full, parse_merchants, payments, slice, write};

/// Checks that the settled totals are the expected ones and that the books balance.
pub fn check_totals(cluster: &Cluster, expected: &Totals) {
    let merchants = cluster.run(&["--output", "csv", "merchants", "--settled"]);
    let found = parse_merchants(&merchants);
    for (merchant, totals) in expected {
        assert_eq!(found.get(merchant), Some(totals), "{merchant}");
    }
    assert_eq!(found.len(), expected.len(), "no other merchants");
    cluster.run(&["books"]);
}

#[test]
fn an_import_settles_to_the_penny_and_repeating_it_changes_nothing() {
    let files = scratch();
    let data = payments(files.path());
    let cluster = Cluster::up(&[]);
    let report = cluster.json(&["import", shown(&data.path)]);
    assert_eq!(report["outcomes"]["committed"], data.rows, "{report}");
    check_totals(&cluster, &data.totals);

    let balances = cluster.run(&["--output", "csv", "merchants", "--settled"]);
    let again = cluster.json(&["import", shown(&data.path)]);
    assert_eq!(again["submitted"], 0, "{again}");
    assert_eq!(again["outcomes"]["committed"], data.rows, "{again}");
    assert_eq!(cluster.run(&["--output", "csv", "merchants", "--settled"]), balances);
}

#[test]
fn an_interrupted_import_is_completed_by_repeating_it() {
    let files = scratch();
    let data = payments(files.path());
    let cluster = Cluster::up(&[]);
    let mut import = cluster.spawn(&["import", shown(&data.path)]);
    wait_until("payments arrive", Duration::from_secs(60), || {
        let chains = cluster.json(&["chains"]);
        chains.as_array().expect("chains").iter().any(|chain| {
            chain["kind"] == "user" && chain["height"].as_u64().is_some_and(|height| height > 2)
        })
    });
    let pid = Pid::from_raw(i32::try_from(import.id()).expect("pid"));
    kill(pid, Signal::SIGINT).expect("interrupt");
    import.wait().expect("import ends");

    let report = cluster.json(&["import", shown(&data.path)]);
    assert_eq!(report["outcomes"]["committed"], data.rows, "{report}");
    check_totals(&cluster, &data.totals);
}

/// There are more payments than fit into one reply.
#[test]
fn a_history_is_shown_as_far_as_it_is_asked_for() {
    const PAYMENTS: usize = 1_200;
    let files = scratch();
    let data = files.path().join("many.csv");
    let rows = (1..=PAYMENTS).map(|row| format!("r-{row},t,c1,m1,{row},GBP,payment\n"));
    write(&data, &rows.collect::<String>());
    let cluster = Cluster::up(&["--chains", "1", "--replicas", "1", "--relays", "1"]);
    cluster.run(&["import", shown(&data)]);
    let amounts = |count: usize| -> Vec<String> {
        let account = cluster.json(&["account", "c1", "--history", &count.to_string()]);
        let entries = account["history"].as_array().expect("entries").iter();
        let payments = entries.filter(|entry| entry["payment"]["kind"] == "payment");
        payments.map(|entry| entry["payment"]["amount"].as_str().expect("text").into()).collect()
    };
    let newest_first: Vec<_> = (1..=PAYMENTS).rev().map(|row| row.to_string()).collect();
    assert_eq!(amounts(1_100), newest_first[..1_100]);
    assert_eq!(amounts(PAYMENTS + 100), newest_first);
}

#[test]
fn one_chain_with_one_replica_gives_the_same_totals() {
    import_into(&["--chains", "1", "--replicas", "1", "--relays", "1"]);
}

#[test]
fn eight_chains_give_the_same_totals() {
    import_into(&["--chains", "8", "--replicas", if is_full() { "3" } else { "1" }]);
}

fn import_into(options: &[&str]) {
    let files = scratch();
    let data = if is_full() { payments(files.path()) } else { slice(files.path(), 4_000) };
    let cluster = Cluster::up(options);
    let report = cluster.json(&["import", shown(&data.path)]);
    assert_eq!(report["outcomes"]["committed"], data.rows, "{report}");
    check_totals(&cluster, &data.totals);
}

#[test]
fn an_import_stops_at_the_largest_supply_and_is_completed_when_there_is_more() {
    let (files, cluster) = (scratch(), Cluster::up(SMALL));
    let path = files.path().join("payments.csv");
    let rows = (0..40).map(|row| format!("r-{row},t,c{},shop,100,CHF,payment\n", row % 20));
    write(&path, &rows.collect::<String>());
    cluster.says("assets add CHF --issuer local-bank --supply 25.00", 0, &[]);
    let import = format!("import {} --opening-customers 200", shown(&path));
    cluster.says(&import, 1, &["the import stops at", "no_headroom", "Repeat the import"]);
    // Opening money that was made twice would not fit.
    cluster.says("clearing supply 40.00 --currency CHF", 0, &[]);
    wait_until("the supply has reached the chains", Duration::from_secs(60), || {
        cluster.run_raw(&import.split(' ').collect::<Vec<_>>()).status.success()
    });
    check_totals(&cluster, &Totals::from([("shop".to_owned(), (4_000, 0))]));
}
