//! The index, observers and warehouses of release 0.3 meet the newest rules.

use std::fs;
use std::time::Duration;

use nix::sys::signal::Signal;
use tributary_objects::{Location, ObjectStore};
use tributary_service::Topology;
use tributary_testnet::reserve_address;
use tributary_warehouse::Warehouse;

use super::mixed::MixedCluster;
use super::release::THIRD;
use crate::background::Background;
use crate::cluster::{shown, wait_until};

const WAIT: Duration = Duration::from_secs(60);

#[test]
fn old_readers_count_legs_from_holds_and_an_upgraded_observer_continues() {
    let options = ["--chains", "1", "--replicas", "1", "--relays", "1", "--warehouse"];
    let Some(mixed) = MixedCluster::up(THIRD, &options) else { return };
    let (cluster, root) = (&mixed.cluster, mixed.cluster.path());
    let mut member = start_old_member_observer(&mixed);
    cluster.open_market();
    mixed.upgrade(&["shard-1", "hf-1", "router-1"]);
    cluster.says("rules upgrade", 0, &["stop at this upgrade"]);
    let alarm = root.join("observer/data/alarms/chain-1.json");
    wait_until("the old observer stops", WAIT, || alarm.exists());
    mixed.upgrade(&["observer"]);

    for is_router_old in [false, true] {
        let hold = cluster.id_of("hold ann shop 5.00");
        let legs =
            format!("fare,ann,shop,3.00,hold={hold} --leg toll,ann,platform,2.00,hold={hold}");
        let order = cluster.id_of(&format!("transactions create ann --leg {legs}"));
        cluster.says(&format!("transactions reverse {order} --leg fare,1.00"), 0, &[]);
        if is_router_old {
            fs::remove_file(root.join("router-1/upgraded")).expect("removed");
            mixed.restart(&["router-1"]);
        }
        mixed.released.run(root, &["index", "update"]);
        let spent = mixed.released.json(root, &["payment", &hold]);
        assert!(spent["state"] == "captured" && spent["captured"] == "500", "{spent}");
        let listed = mixed.released.json(root, &["payments", "list"]);
        assert_eq!(listed["payments"][0]["belongs_to"], order, "{listed}");
        let excess = ["refund", &order, "2.01", "--refunded-before", "100"];
        assert_eq!(mixed.released.run_raw(root, &excess).status.code(), Some(1));
    }

    for store in ["warehouse", "member-warehouse"].map(|it| root.join(it)) {
        wait_until("the warehouse has ann's balance", WAIT, || {
            let objects = ObjectStore::open(&Location::Directory(store.clone())).expect("a store");
            let balances = Warehouse::open(&objects).and_then(|mut it| it.balances());
            balances.is_ok_and(|all| all.values().any(|sum| *sum == 9_200))
        });
        let report = cluster.json(&["warehouse", "verify", "--store", shown(&store)]);
        assert_eq!(report["intact"], true, "{report}");
    }
    assert!(member.stop(Signal::SIGTERM).success());
    assert_eq!(fs::read_dir(root.join("member-data/alarms")).map_or(0, Iterator::count), 0);
}

fn start_old_member_observer(mixed: &MixedCluster) -> Background {
    let root = mixed.cluster.path();
    let topology = Topology::load(&root.join("topology.toml")).expect("a topology");
    let (router, http) = (topology.routers[0].address, reserve_address().expect("a port"));
    let settings = format!(
        "name = 'front-end'\ngenesis = 'genesis.json'\nrouters = ['{router}']\nhttp = '{http}'\n\
         data_dir = 'member-data'\nwarehouse = 'member-warehouse'\nwarehouse_commit_ms = 300\n\
         [tls]\nca = 'ca/ca.pem'\ncertificate = 'front-end/certificate.pem'\n\
         key = 'front-end/key.pem'\n"
    );
    let config = root.join("member-observer.toml");
    fs::write(&config, settings).expect("written");
    let line = ["run", "observer", "--config", shown(&config)];
    Background::start(mixed.released.command("tributary", root, &line))
}
