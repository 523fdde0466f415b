//! Clients of one version with a cluster of the other one: payments, refusals, replies about
//! thousands of payments, every kind of read, and proofs. From the second release on, also terms and
//! the gateway.

use std::time::Duration;

use serde_json::Value;

use super::release::{FIRST, Programs, Release, SECOND, THIRD};
use super::shop::{self, Sdk};
use super::terms;
use crate::cluster::{Cluster, SMALL, eventually, scratch, shown, text, wait_until};
use crate::data::write;
use crate::kept::{check_csv, check_json};

/// Payments of the file, more than one request holds.
const PAYMENTS: usize = 10_000;
/// Customers of the file, and what each of its payments is of.
const CUSTOMERS: usize = 50;
const AMOUNT: usize = 60;
/// Enough for half of a customer's payments.
const OPENING: usize = PAYMENTS / CUSTOMERS * AMOUNT / 2;
/// What can differ between two reads of a cluster that does nothing.
const MOMENTS: [&str; 3] = ["height", "certified", "time_ms"];
const WAIT: Duration = Duration::from_secs(60);

#[test]
fn clients_of_the_first_release_work_with_todays_cluster() {
    old_clients(FIRST);
}

#[test]
fn clients_of_the_second_release_work_with_todays_cluster() {
    old_clients(SECOND);
}

#[test]
fn clients_of_the_third_release_work_with_todays_cluster() {
    old_clients(THIRD);
}

#[test]
fn todays_clients_work_with_a_cluster_of_the_first_release() {
    old_cluster(FIRST);
}

#[test]
fn todays_clients_work_with_a_cluster_of_the_second_release() {
    old_cluster(SECOND);
}

#[test]
fn todays_clients_work_with_a_cluster_of_the_third_release() {
    old_cluster(THIRD);
}

fn old_clients(release: Release) {
    let (files, today) = (scratch(), Programs::today());
    let Some(released) = Programs::released(release, files.path()) else { return };
    let cluster = Cluster::up(SMALL);
    check(&cluster, &released, [&released, &today]);
    if release != FIRST {
        terms::check(&cluster, &released, [&released, &today]);
        shop::run(release, &cluster, &released, Sdk::Today);
        terms::check_documents(&cluster, [&released, &today]);
    }
}

fn old_cluster(release: Release) {
    let (files, today) = (scratch(), Programs::today());
    let Some(released) = Programs::released(release, files.path()) else { return };
    let cluster = Cluster::in_directory(scratch());
    released.start(&cluster, SMALL);
    if release != FIRST {
        // This makes the file of names, which today's commands must then keep up to date.
        released.run(cluster.path(), &["accounts", "open", "earlier", "--asset", "GBP"]);
    }
    check(&cluster, &today, [&released, &today]);
    if release != FIRST {
        terms::check(&cluster, &today, [&released, &today]);
        shop::run(release, &cluster, &today, Sdk::Released);
    }
    if release == SECOND {
        let fingerprint = "ab".repeat(32);
        for command in ["pay eve inn 1.00", "records add deal"] {
            cluster.says(
                &format!("{command} --fingerprint {fingerprint}"),
                1,
                &["knows no documents"],
            );
        }
    } else if release != FIRST {
        terms::check_documents(&cluster, [&released, &today]);
    }
}

/// Lets a client do everything; both versions then read the same.
fn check(cluster: &Cluster, client: &Programs, versions: [&Programs; 2]) {
    import_with_refusals(cluster, client);
    refusals_name_their_reason(cluster, client);
    overload_is_told(cluster, client);
    client.run(cluster.path(), &["merchants", "--settled"]);
    reads_agree(cluster, versions);
    proofs_verify(cluster, client, versions);
}

/// One reply says of thousands of payments which were made, and why the others were not.
fn import_with_refusals(cluster: &Cluster, client: &Programs) {
    let files = scratch();
    let data = files.path().join("payments.csv");
    let row = |row: usize| {
        let (customer, merchant) = (row % CUSTOMERS, row % 7);
        format!("r-{row},t,c{customer},m{merchant},{AMOUNT},GBP,payment\n")
    };
    write(&data, &(0..PAYMENTS).map(row).collect::<String>());
    let opening = OPENING.to_string();
    let import = ["--output", "json", "import", shown(&data), "--opening-customers", &opening];
    let output = client.run_raw(cluster.path(), &import);
    assert_eq!(output.status.code(), Some(1), "{}", client.failure(&output));
    let report: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    let half = PAYMENTS / 2;
    let expected = serde_json::json!({ "committed": half, "insufficient_funds": half });
    assert_eq!(report["outcomes"], expected);
}

fn refusals_name_their_reason(cluster: &Cluster, client: &Programs) {
    let check = |arguments: &[&str], expected: &str| {
        let output = client.run_raw(cluster.path(), arguments);
        let said = text(&output.stdout) + &text(&output.stderr);
        let is_refused = output.status.code() == Some(1) && said.contains(expected);
        assert!(is_refused, "{arguments:?}: {}", client.failure(&output));
    };
    check(&["pay", "c1", "m1", "0"], "amount_zero");
    check(&["pay", "c1", "c1", "5"], "same_account");
    check(&["pay", "c1", "m1", "999999"], "insufficient_funds");
    check(&["pay", "c1", "m1", "5", "--asset", "EUR"], "asset_mismatch");
    check(&["pay", "c1", "nobody", "5"], "nobody");
    check(&["account", "nobody"], "nobody");
    check(&["payment", "018bcfe5-6800-7000-8000-000000000000"], "expired");

    let paid = client.json(cluster.path(), &["pay", "issuer", "c1", "250"]);
    let id = paid["id"].as_str().expect("an id");
    let again = client.json(cluster.path(), &["pay", "issuer", "c1", "250", "--id", id]);
    assert_eq!((&again["replay"], &again["outcome"]), (&true.into(), &"committed".into()));
    check(&["pay", "issuer", "c1", "251", "--id", id], "id_reused");
}

/// More than a router takes: it refuses whole requests, and the client counts them.
fn overload_is_told(cluster: &Cluster, client: &Programs) {
    let load = ["--duration", "1", "--accounts", "1000", "--merchants", "5", "--in-flight", "32"];
    let how = ["--once", "--signed", "institution", "--lag-probes", "0"];
    let arguments = [&load[..], &how].concat();
    // On a busy machine, one second may be too short to fill the router.
    wait_until("a run has both committed and overloaded payments", WAIT, || {
        let output = client.command("loadtest", cluster.path(), &arguments).output();
        let output = output.expect("loadtest runs");
        assert!(output.status.success(), "{}", client.failure(&output));
        let said = text(&output.stdout);
        said.contains("\ncommitted: ") && said.contains("\noverloaded: ")
    });
}

/// What the old version reads, today's version reads too. It may say more.
fn reads_agree(cluster: &Cluster, [released, today]: [&Programs; 2]) {
    for read in [
        &["merchants"][..],
        &["merchant", "m1"],
        &["account", "c1", "--history", "1200"],
        &["chains"],
        &["books"],
        &["cluster", "status"],
    ] {
        // Chains still acknowledge each other's messages after the money has settled.
        let (old, new) = eventually("nothing changes between the reads", WAIT, || {
            let [old, new, again] =
                [released, today, released].map(|it| it.json(cluster.path(), read));
            (old == again).then_some((old, new))
        });
        check_json(&old, &new, &MOMENTS, &read.join(" "));
    }
    for read in [&["merchants"][..], &["merchant", "m1"], &["account", "c1"], &["books"]] {
        let read = [read, &["--output", "csv"]].concat();
        check_csv(&released.run(cluster.path(), &read), &today.run(cluster.path(), &read));
    }
    today.run(cluster.path(), &["statement", "m1"]);
}

/// Both versions verify what the client had proved.
fn proofs_verify(cluster: &Cluster, client: &Programs, versions: [&Programs; 2]) {
    let files = scratch();
    let (payment, balance) = (files.path().join("payment.json"), files.path().join("balance.json"));
    let paid = client.json(cluster.path(), &["pay", "issuer", "c1", "250"]);
    let id = paid["id"].as_str().expect("an id");
    client.run(cluster.path(), &["payment", id, "--proof", shown(&payment)]);
    client.run(cluster.path(), &["merchant", "m1", "--proof", shown(&balance)]);
    for version in versions {
        for proof in [&payment, &balance] {
            version.run(cluster.path(), &["verify", shown(proof)]);
        }
    }
}
