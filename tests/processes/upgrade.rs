//! This version opens the data that earlier versions wrote, in any directory.
//!
//! `tests/fixtures/rules-N.tar.gz` is the directory of a small cluster that executes by version N
//! of the ledger's rules. The release aee4b8e wrote those up to 5. The node of the user chain was
//! killed. That of the HF chain stopped in an orderly way, and from version 9 on was killed too.
//! `rules-N.json` has the balances and an outcome from before. `backup-N.tar.gz` is a backup of the
//! cluster of `rules-7`, in format N.
//!
//! The modules describe the fixtures of the other formats. Release 0.4 wrote `sql-15` and
//! `recovery-1`, and the release 217d6ac the others.
//!
//! A version that changes the rules or a format on disk adds a fixture and keeps the older ones. Today's
//! programs write it. For the fixtures of the modules, `TRIBUTARY_FIXTURE_PROGRAMS` can name another
//! folder with `tributary` and `tributary-verify`, by its absolute path.
//!
//! ```console
//! $ TRIBUTARY_FIXTURE=packs-1 cargo test --release -p tributary-tests -- --ignored a_fixture_is_written
//! ```

mod fixture;

mod bft;
mod packs;
mod recovery;
mod sql;
mod topology;
mod transactions;
mod verifier;
mod warehouse;

use std::net::{TcpListener, UdpSocket};
use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::{Value, json};
use tributary_service::Topology;

use self::fixture::{CENTURY, Fixture, SINGLE, pack, stored, unpack};
use crate::backup::Vault;
use crate::cluster::{Cluster, scratch, shown, wait_until};
use crate::data::{parse_merchants, sample_rows};
use crate::import::check_totals;
use crate::kept::{check_csv, check_json};
use crate::versions::Programs;

/// Fixtures of later versions began with this one and were upgraded, as real clusters are.
const RULES_OF_GENESIS: u64 = 5;
/// From this version on, a fixture has an added chain, slots that moved both ways, changed
/// validators and a placement rule.
const RULES_WITH_SHAPE: u64 = 7;
/// From this version on, a fixture has what [`transactions`] describes.
const RULES_WITH_TRANSACTIONS: u64 = 9;
/// The fixture whose cluster was backed up.
const RULES_OF_BACKUP: u64 = 7;
/// Number of imported rows in a fixture.
const ROWS: usize = 200;
/// Number of payments after the last checkpoint.
const TAIL_PAYMENTS: usize = 5;
/// Deadline for block time to catch up with the clock. It advances by at most an hour per block.
const TIME_FOLLOWS_WITHIN: Duration = Duration::from_secs(120);

/// Balances of merchants and accounts after settlement.
fn balances(cluster: &Cluster) -> Value {
    let account = |name: &str| {
        let mut shown = cluster.json(&["account", name]);
        // The height changes all the time.
        shown.as_object_mut().expect("an object").remove("height");
        shown
    };
    json!({
        "merchants": cluster.run(&["--output", "csv", "merchants", "--settled"]),
        "payer": account("payer"),
        "payee": account("payee"),
    })
}

#[test]
fn data_with_rules_1_open_and_accept_payments() {
    check(1);
}

#[test]
fn data_with_rules_2_open_and_accept_payments() {
    check(2);
}

#[test]
fn data_with_rules_3_open_and_accept_payments() {
    check(3);
}

#[test]
fn data_with_rules_4_open_and_accept_payments() {
    check(4);
}

#[test]
fn data_with_rules_5_open_and_accept_payments() {
    check(5);
}

#[test]
fn data_with_rules_6_open_and_accept_payments() {
    check(6);
}

#[test]
fn data_with_rules_7_open_and_accept_payments() {
    check(7);
}

#[test]
fn data_with_rules_8_open_and_accept_payments() {
    check(8);
}

#[test]
fn data_with_rules_9_open_and_their_transactions_debts_and_escrows_go_on() {
    check(9);
}

#[test]
fn a_backup_of_format_1_is_restored_and_accepts_payments() {
    check_backup(1);
}

#[test]
fn a_backup_of_format_2_is_restored_from_its_checkpoints_and_accepts_payments() {
    check_backup(2);
}

#[test]
fn a_backup_of_format_1_gets_checkpoints_and_later_blocks() {
    let cluster = &unpack_cluster(RULES_OF_BACKUP).cluster;
    let vault = Vault::in_folder(unpack("backup-1"));
    let first_file = || std::fs::read(vault.path("backup/chain-1/0/1")).expect("read");
    let (id, before) = (std::fs::read_to_string(vault.path("id")).expect("an id"), first_file());
    vault.restore_over(cluster, &id);
    cluster.run(&["cluster", "renew"]);
    cluster.start(&[]);
    let issue =
        format!("certificates issue auditor backup --out {}", shown(&vault.path("auditor")));
    cluster.says(&issue, 0, &[]);
    let says = |verb, parts: &[&str]| cluster.says(&vault.line(verb, "backup"), 0, parts);
    says("checkpoint", &["Chain 1 began at the genesis", &id]);
    says("verify --from-checkpoints", &["Chain 1 began at its checkpoint", &id]);
    let later = vault.create(cluster);
    assert_ne!(later, id);
    says("checkpoint", &["Chain 1 began at its checkpoint"]);
    says("verify", &[&later]);
    assert_eq!(first_file(), before);
    cluster.stop();
    vault.restore_over(cluster, &later);
    check_cluster(cluster, RULES_OF_BACKUP);
}

fn unpack_cluster(rules: u64) -> Fixture {
    Fixture::unpack(&format!("rules-{rules}"))
}

fn check(rules: u64) {
    let fixture = unpack_cluster(rules);
    check_cluster(&fixture.cluster, rules);
    if rules >= RULES_WITH_TRANSACTIONS {
        transactions::check(&fixture);
    }
}

fn check_backup(format: u8) {
    let cluster = &unpack_cluster(RULES_OF_BACKUP).cluster;
    let vault = Vault::in_folder(unpack(&format!("backup-{format}")));
    let id = std::fs::read_to_string(vault.path("id")).expect("an id");
    vault.restore_over(cluster, &id);
    check_cluster(cluster, RULES_OF_BACKUP);
}

fn check_cluster(cluster: &Cluster, rules: u64) {
    let expected = stored(&format!("rules-{rules}"), "json");
    let expected = std::fs::read_to_string(expected).expect("expected");
    let expected: Value = serde_json::from_str(&expected).expect("JSON");
    assert_eq!(genesis(cluster)["parameters"]["rules"], rules.min(RULES_OF_GENESIS));
    // The certificates expired long ago, so an operator renews them first.
    cluster.run(&["cluster", "renew"]);
    // Other programs use two of the cluster's ports.
    let topology = cluster.path().join("topology.toml");
    let before = Topology::load(&topology).expect("topology");
    let _udp = UdpSocket::bind(before.routers[0].address);
    let _tcp = TcpListener::bind(before.nodes[0].http);
    cluster.start(&[]);
    let after = Topology::load(&topology).expect("topology");
    assert_ne!(after.routers[0].address, before.routers[0].address);
    assert_ne!(after.nodes[0].http, before.nodes[0].http);

    let found = balances(cluster);
    check_json(&expected["balances"], &found, &["merchants"], "balances");
    let merchants = expected["balances"]["merchants"].as_str().expect("CSV");
    check_csv(merchants, found["merchants"].as_str().expect("CSV"));
    check_totals(cluster, &parse_merchants(merchants));
    let id = expected["payment"]["id"].as_str().expect("id");
    check_json(&expected["payment"], &cluster.json(&["payment", id]), &[], "an old outcome");
    let proof = cluster.path().join("proof.json");
    cluster.run(&["payment", id, "--proof", shown(&proof)]);
    cluster.run(&["verify", shown(&proof)]);

    wait_until("block time follows the clock", TIME_FOLLOWS_WITHIN, || {
        cluster.run_raw(&["pay", "payer", "upgraded", "300"]).status.success()
    });
    // The id has expired or is known, so it does not pay again. Its outcome is read from history.
    let before = cluster.json(&["account", "payer"])["balance"].clone();
    cluster.run_raw(&["pay", "issuer", "payer", "5000", "--id", id]);
    assert_eq!(cluster.json(&["account", "payer"])["balance"], before);
    check_json(&expected["payment"], &cluster.json(&["payment", id]), &[], "an old outcome");
    cluster.run(&["pay", "upgraded", "payer", "100"]);
    cluster.run(&["rules", "upgrade"]);
    for before in expected["terms"].as_array().into_iter().flatten() {
        let [key, hold, split] = [0, 1, 2].map(|place| before[place].as_str().expect("a text"));
        assert_eq!(cluster.id_of(&format!("pay payer upgraded=9,m1=1 --key {key}")), split);
        cluster.says(&format!("refund {split} 6 --refunded-before 4"), 1, &["0.05 GBP is left"]);
        cluster.says(&format!("capture {hold}"), 0, &["committed 0.30 GBP"]);
    }
    cluster.says("hold payer upgraded 1", 0, &[]);
    cluster.run(&["merchants", "--settled"]);
    cluster.run(&["books"]);
    // A statement fails unless the totals of the marks agree with its movements and the balance.
    cluster.wait_until_marked();
    cluster.run(&["statement", "upgraded"]);
}

/// Leaves a key, a hold that is captured in part, and a split that is refunded in part.
fn use_terms(cluster: &Cluster, key: &str) -> Value {
    cluster.run(&["rules", "upgrade"]);
    for limit in ["--key-period-max", "--hold-period-max", "--refund-period"] {
        cluster.run(&["rules", "set", limit, CENTURY]);
    }
    let hold = cluster.id_of(&format!("hold payer upgraded 50 --for {CENTURY}"));
    let split =
        cluster.id_of(&format!("pay payer upgraded=9,m1=1 --key {key} --keep-key {CENTURY}"));
    cluster.run(&["capture", &hold, "20"]);
    cluster.run(&["refund", &split, "4"]);
    json!([key, hold, split])
}

fn genesis(cluster: &Cluster) -> Value {
    let text = std::fs::read_to_string(cluster.path().join("genesis.json")).expect("a genesis");
    serde_json::from_str(&text).expect("JSON")
}

#[test]
#[ignore = "not a test: it writes a fixture"]
fn a_fixture_is_written() {
    let name = std::env::var("TRIBUTARY_FIXTURE").expect("TRIBUTARY_FIXTURE names the fixture");
    let (format, version) = name.split_once('-').expect("a name such as rules-8");
    let version = version.parse().expect("a version");
    let programs = std::env::var_os("TRIBUTARY_FIXTURE_PROGRAMS");
    let mut fixture =
        Fixture::new(programs.map_or_else(Programs::today, |it| Programs::at(it.as_ref())));
    match format {
        "backup" => return write_backup(&name),
        "bft" => bft::write(&fixture),
        "packs" => packs::write(&fixture),
        "recovery" => recovery::write(&fixture),
        "rules" => write_cluster(&fixture, version),
        "sql" => sql::write(&fixture, version),
        "topology" => topology::write(&fixture),
        "verifier" => verifier::write(&fixture),
        "warehouse" => warehouse::write(&mut fixture),
        _ => panic!("there is no format {format}"),
    }
    pack(&name, &fixture.path(""), &["."]);
}

fn write_backup(name: &str) {
    let cluster = &unpack_cluster(RULES_OF_BACKUP).cluster;
    cluster.run(&["cluster", "renew"]);
    cluster.start(&[]);
    let vault = Vault::new(cluster);
    std::fs::write(vault.path("id"), vault.create(cluster)).expect("written");
    cluster.says(&vault.line("checkpoint", "backup"), 0, &[]);
    pack(name, &vault.path(""), &["backup", "key", "id"]);
}

fn write_cluster(fixture: &Fixture, rules: u64) {
    let files = scratch();
    let data = sample_rows(files.path(), ROWS);
    let cluster = &fixture.cluster;
    fixture.create(SINGLE, &[("rules", rules.min(RULES_OF_GENESIS))]);
    let terms = |key| (rules > RULES_OF_GENESIS).then(|| use_terms(cluster, key));
    let from_version_9 =
        |write: fn(&Fixture)| (rules >= RULES_WITH_TRANSACTIONS).then(|| write(fixture));
    // An orderly stop saves a checkpoint of every chain. The second one has only the changed pages.
    let save_checkpoints = || fixture.run_all(&["cluster down", "cluster up"]);

    cluster.run(&["import", shown(&data.path)]);
    check_totals(cluster, &data.totals);
    let own = files.path().join("own.csv");
    crate::data::write(
        &own,
        "u-1,t,payer,upgraded,700,GBP,payment\nu-2,t,payee,upgraded,1,GBP,payment\n",
    );
    cluster.run(&["import", shown(&own)]);
    let paid = cluster.json(&["pay", "issuer", "payer", "5000"]);
    let id = paid["id"].as_str().expect("id");
    save_checkpoints();
    let in_checkpoint = terms("checkpoint");
    from_version_9(transactions::write_first_set);
    let change_shape = |line| (rules >= RULES_WITH_SHAPE).then(|| cluster.says(line, 0, &[]));
    change_shape("chain add --take-share");
    change_shape("validator add --chain 1");
    change_shape("validator replace 0 --chain 3");
    save_checkpoints();
    for _ in 0..TAIL_PAYMENTS {
        cluster.run(&["pay", "payer", "payee", "20"]);
    }
    let terms = in_checkpoint.zip(terms("log"));
    from_version_9(transactions::write_second_set);
    change_shape("validator remove 1 --chain 1");
    change_shape("placement add --user placed --slots 7");
    change_shape("chain move --slots 0-99 --to 3");
    change_shape("chain move --slots 12000-16383 --to 1");
    let expected = json!({
        "terms": terms,
        "balances": balances(cluster),
        "payment": cluster.json(&["payment", id]),
    });
    cluster.signal("supervisor", Signal::SIGKILL);
    from_version_9(transactions::leave_fees_in_flight);
    cluster.signal("shard-1", Signal::SIGKILL);
    cluster.signal("hf-1", Signal::SIGKILL);
    cluster.stop();

    let text = serde_json::to_string_pretty(&expected).expect("JSON") + "\n";
    std::fs::write(stored(&format!("rules-{rules}"), "json"), text).expect("written");
}
