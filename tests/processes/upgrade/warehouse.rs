//! The fixture `warehouse-N`: the data of an auditor's and of a member's observer, and the warehouse
//! of each, with a closed and an open day.

use std::fs;

use nix::sys::signal::Signal;
use tributary_client::wall_clock;
use tributary_objects::{Location, ObjectStore};
use tributary_service::Topology;
use tributary_testnet::reserve_address;
use tributary_warehouse::Warehouse;

use super::fixture::{Fixture, SINGLE, WAIT};
use crate::background::Background;
use crate::cluster::wait_until;

const STORES: [&str; 2] = ["cluster/warehouse", "member/warehouse"];
const DAY_SECONDS: u64 = 24 * 3_600;

#[test]
fn observers_open_their_data_and_continue_warehouses_of_format_1() {
    let fixture = Fixture::unpack("warehouse-1");
    for store in STORES {
        assert_eq!(balances(&fixture, store), [-10_000, 500, 700, 8_800], "{store}");
    }
    let entries = STORES.map(|store| fixture.json(&verify(store))["status"]["entry_hash"].clone());
    fixture.run("cluster renew");
    use_free_ports(&fixture);
    // No node runs, so the observer cannot fetch anything again.
    let mut observer = observe(&fixture, "cluster/observer/config.toml");
    fixture.check_answers();
    assert!(observer.stop(Signal::SIGTERM).success());

    fixture.run_all(&["cluster up", "pay ann shop 1.00"]);
    fixture.check_shop("800");
    catch_up_and_stop(&fixture, &[-10_000, 500, 800, 8_700]);
    for (store, entry) in STORES.into_iter().zip(entries) {
        let entry = entry.as_str().expect("a hash");
        let report = fixture.json(&format!("{} --known-entry {entry}", verify(store)));
        assert!(report["intact"] == true && report["lost_files"] == 0, "{report}");
    }
}

pub fn write(fixture: &mut Fixture) {
    let yesterday = wall_clock().get() / 1_000 - DAY_SECONDS;
    assert!(fixture.cluster.set_clock(yesterday), "a closed day needs libfaketime");
    fixture.create(SINGLE, &[]);
    fixture.open_accounts();
    let id = fixture.id_of("pay ann shop 10.00");
    fixture.check_shop("1000");
    fixture.run("cluster down");
    fixture.cluster.environment.clear();

    fixture.run_all(&["cluster up --warehouse", "pay ann bob 5.00"]);
    fixture.run(&format!("refund {id} 3.00 --require-final"));
    fixture.check_shop("700");
    fs::create_dir(fixture.path("member")).expect("created");
    catch_up_and_stop(fixture, &[-10_000, 500, 700, 8_800]);
    let mut observer = observe(fixture, "cluster/observer/config.toml");
    fixture.record_answers(&[
        &format!("--observer payments show {id}"),
        "--observer accounts show ann",
        "--observer merchants show shop",
        "--observer books",
        &verify(STORES[0]),
        &verify(STORES[1]),
    ]);
    assert!(observer.stop(Signal::SIGTERM).success());
}

/// Runs the member's observer until both warehouses have these balances, and stops everything.
fn catch_up_and_stop(fixture: &Fixture, expected: &[i128]) {
    let topology = Topology::load(&fixture.path("cluster/topology.toml")).expect("a topology");
    let (router, http) = (topology.routers[0].address, reserve_address().expect("a port"));
    let settings = format!(
        "name = 'front-end'\ngenesis = '../cluster/genesis.json'\nrouters = ['{router}']\n\
         http = '{http}'\ndata_dir = 'data'\nwarehouse = 'warehouse'\nwarehouse_commit_ms = 300\n\
         [tls]\nca = '../cluster/ca/ca.pem'\ncertificate = '../cluster/front-end/certificate.pem'\n\
         key = '../cluster/front-end/key.pem'\n"
    );
    fixture.write("member/observer.toml", &settings);
    let mut member = observe(fixture, "member/observer.toml");
    for store in STORES {
        wait_until(&format!("{store} has {expected:?}"), WAIT, || {
            balances(fixture, store) == expected
        });
    }
    assert!(member.stop(Signal::SIGTERM).success());
    fixture.run("cluster down");
    for alarms in ["cluster/observer/data/alarms", "member/data/alarms"] {
        assert_eq!(fs::read_dir(fixture.path(alarms)).map_or(0, Iterator::count), 0, "{alarms}");
    }
}

fn observe(fixture: &Fixture, config: &str) -> Background {
    Background::start(fixture.command("tributary", &format!("run observer --config {config}")))
}

fn verify(store: &str) -> String {
    format!("warehouse verify --store {store} --genesis cluster/genesis.json")
}

/// The sums of the movements of the issuer, `bob`, `shop` and `ann`, which is their ascending order.
/// There are none while the warehouse is new, or while its writer replaces a file.
fn balances(fixture: &Fixture, store: &str) -> Vec<i128> {
    let objects = ObjectStore::open(&Location::Directory(fixture.path(store))).expect("a store");
    let read = Warehouse::open(&objects).and_then(|mut warehouse| warehouse.balances());
    let read = read.inspect_err(|error| eprintln!("{store}: {error}"));
    let mut sums = Vec::from_iter(read.unwrap_or_default().into_values());
    sums.sort_unstable();
    sums
}

/// Other programs may have the stored ports by now, and only `cluster up` would notice that.
fn use_free_ports(fixture: &Fixture) {
    let topology = fixture.read("cluster/topology.toml");
    for stored in topology.split('"').filter(|it| it.starts_with("127.0.0.1:")) {
        let free = reserve_address().expect("a port").to_string();
        for file in ["cluster/topology.toml", "cluster/client.toml", "cluster/router-1/config.toml"]
        {
            fixture.write(file, &fixture.read(file).replace(stored, &free));
        }
    }
}
