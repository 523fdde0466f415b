//! Every process of a cluster is upgraded while clients of both versions pay.

use tributary_client::{ChainId, RULES_MAX, SetRules};

use super::gateway::{Gateway, SERVE};
use super::load::Load;
use super::mixed::MixedCluster;
use super::release::{FIRST, Release, SECOND, THIRD};

/// The processes of each machine with replicas. A leader that stops hands over to the first of
/// those that have its whole log, so a version that is to lead is on the first machine.
const MACHINES: [[&str; 2]; 3] = [["shard-1", "hf-1"], ["shard-2", "hf-2"], ["shard-3", "hf-3"]];
/// The other processes, each on a machine of its own.
const OTHERS: [[&str; 1]; 3] = [["relay-1"], ["router-1"], ["relay-2"]];

#[test]
fn nodes_then_router_rules_and_relays_of_the_second_release_are_upgraded() {
    nodes_first(SECOND);
}

#[test]
fn routers_and_relays_then_nodes_of_the_first_release_are_upgraded() {
    nodes_last(FIRST);
}

#[test]
fn nodes_then_router_rules_and_relays_of_the_third_release_are_upgraded() {
    nodes_first(THIRD);
}

#[test]
fn routers_and_relays_then_bft_validators_of_the_third_release_are_upgraded() {
    let options = ["--chains", "2", "--relays", "1", "--engine", "bft"];
    let Some(mixed) = MixedCluster::up(THIRD, &options) else { return };
    let load = Load::start(mixed.cluster.path(), &mixed.released, &mixed.today);
    // These nodes refuse a poll for several channels, so the only relay must poll each by itself.
    mixed.upgrade(&["router-1", "relay-1"]);
    load.wait_for_payments();
    // They do not count payments by slot either.
    mixed.cluster.says("chain balance --dry-run --tolerance 1000", 0, &["Nothing needs to move"]);
    // After the second machine, every quorum has validators of both versions.
    for machine in &MACHINES {
        mixed.upgrade_drained(machine);
        load.wait_for_payments();
    }
    // The nodes refuse an order that comes without the command's checks.
    let order = [SetRules { chain: ChainId::new(1), version: RULES_MAX, limits: None }];
    let refusal = tokio::runtime::Runtime::new().unwrap().block_on(async {
        let client = mixed.cluster.client().await.without_retries();
        client.admin().order_rules(&order).await.unwrap_err().to_string()
    });
    assert!(refusal.contains("knows only version 8"), "{refusal}");
    mixed.upgrade_drained(&["shard-4", "hf-4"]);
    let both = "rules set --holds-max 77 --settlement-interval 1s";
    mixed.cluster.says(both, 1, &["upgrade its rules first"]);
    let rules = mixed.cluster.json(&["rules", "show"]);
    assert_ne!(rules[0]["limits"]["holds_max"].as_u64().unwrap(), 77);
    mixed.cluster.says("rules upgrade", 0, &["Chain 1 changed"]);
    load.wait_for_payments();
    load.finish([&mixed.released, &mixed.today]);
    assert_eq!(mixed.cluster.json(&["evidence", "list"]), serde_json::json!([]));
}

mod long {
    use super::{FIRST, SECOND, nodes_first, nodes_last};

    #[test]
    fn nodes_then_router_rules_and_relays_of_the_first_release_are_upgraded() {
        nodes_first(FIRST);
    }

    #[test]
    fn routers_and_relays_then_nodes_of_the_second_release_are_upgraded() {
        nodes_last(SECOND);
    }
}

fn nodes_first(release: Release) {
    let Some(mixed) = MixedCluster::up(release, &["--chains", "2"]) else { return };
    let load = Load::start(mixed.cluster.path(), &mixed.released, &mixed.today);
    let upgrade = |names: &[&str]| {
        mixed.upgrade_drained(names);
        load.wait_for_payments();
    };
    // The first one gets everything from old ones.
    mixed.lose_disks(&MACHINES[0]);
    upgrade(&MACHINES[0]);
    mixed.wait_for_old_blocks(&MACHINES[0]);
    // A chain that the new version leads, with old followers.
    mixed.elect(true);
    load.wait_for_payments();
    upgrade(&MACHINES[1]);
    upgrade(&MACHINES[2]);
    if release == THIRD {
        mixed.cluster.says("rules upgrade", 1, &["the router does not know"]);
    }
    upgrade(&["router-1"]);
    // Old relays and clients go on under the newest rules.
    mixed.cluster.says("rules upgrade", 0, &["Chain 1 changed"]);
    if release != FIRST {
        old_relays_router_and_gateway_go_on(&mixed);
    }
    load.wait_for_payments();
    upgrade(&["relay-1", "relay-2"]);
    load.finish([&mixed.released, &mixed.today]);
}

fn old_relays_router_and_gateway_go_on(mixed: &MixedCluster) {
    let MixedCluster { cluster, released, .. } = mixed;
    // After this first notice, the relays must carry greetings.
    let judge = cluster.run(&["keys", "new", &format!("{}/judge.key", cluster.dir())]);
    cluster.says(&format!("regulators appoint court {}", judge.trim()), 0, &[]);
    cluster.open_market();
    std::fs::remove_file(cluster.path().join("router-1/upgraded")).expect("removed");
    mixed.restart(&["router-1"]);
    let create = ["api", "keys", "create", "old", "--scopes", "pay,read"];
    let created = released.json(cluster.path(), &create);
    let key = created["key"].as_str().expect("a key");
    let gateway = Gateway::start(released.command("tributary", cluster.path(), SERVE));
    let payment =
        serde_json::json!({"payer": "ann", "payee": "shop", "amount": "1", "currency": "GBP"});
    let (status, paid) = gateway.pay(key, "order 1", &payment);
    assert_eq!(status, 201, "{paid}");
    let (status, events) = gateway.get(key, "/v1/events");
    assert_eq!(status, 200, "{events}");
}

fn nodes_last(release: Release) {
    let Some(mixed) = MixedCluster::up(release, &["--chains", "2"]) else { return };
    let load = Load::start(mixed.cluster.path(), &mixed.released, &mixed.today);
    let upgrade = |names: &[&str]| {
        mixed.upgrade_drained(names);
        load.wait_for_payments();
    };
    OTHERS.iter().for_each(|names| upgrade(names));
    upgrade(&MACHINES[2]);
    upgrade(&MACHINES[1]);
    // The last old one gets everything from new ones.
    mixed.lose_disks(&MACHINES[0]);
    mixed.restart(&MACHINES[0]);
    mixed.wait_for_old_blocks(&MACHINES[0]);
    // A chain that the old version leads, with new followers only.
    mixed.elect(false);
    load.wait_for_payments();
    upgrade(&MACHINES[0]);
    load.finish([&mixed.released, &mixed.today]);
}
