//! Four institutions deploy a cluster with the Byzantine-tolerant engine, or with Raft for a later switch.

use std::fs;
use std::time::Duration;

use super::machine::{Machine, Site};
use crate::cluster::wait_until;

const NAMES: [&str; 4] = ["alpha", "bravo", "charlie", "delta"];
const DECLARATION: &str = "uses_bft = true\n";

fn deploy<'a>(site: &'a Site, engine: &str) -> [Machine<'a>; 4] {
    let mut machines = NAMES.map(|name| site.machine(name));
    for machine in &mut machines {
        let init =
            format!("tributary deploy init {} --address 10.20.1.10 --chains 1", machine.name);
        machine.says(&init, 0, "");
    }
    let requests = NAMES.map(|name| format!("{name}.json")).join(" ");
    machines[0].says(
        &format!("tributary deploy create {requests} --currency GBP --engine {engine}"),
        0,
        "",
    );
    for machine in &mut machines {
        machine.says("tributary deploy join bundle.json --start", 0, "");
    }
    machines[0].says("tributary deploy check --wait 120", 0, "delta-hf ok");
    machines
}

fn topology(machine: &Machine<'_>) -> String {
    fs::read_to_string(machine.etc().join("topology.toml")).expect("a topology")
}

#[test]
fn a_deployed_cluster_with_bft_pays_without_one_of_its_machines() {
    let site = Site::new();
    let [mut alpha, _bravo, _charlie, mut delta] = deploy(&site, "bft");
    assert!(topology(&delta).starts_with(DECLARATION));
    let status = alpha.says("tributary status --wait 120", 0, "1 down or lying");
    assert!(!status.contains("uses_bft"), "{status}");
    delta.stop();
    alpha.says("tributary accounts open ann --currency GBP", 0, "");
    alpha.says("tributary pay issuer ann 10.00", 0, "committed");
}

#[test]
fn a_switch_declares_bft_to_all_machines_and_an_older_bundle_leaves_a_declaration() {
    let site = Site::new();
    let mut machines = deploy(&site, "raft");
    let alpha = &mut machines[0];
    alpha.says("tributary rules upgrade", 0, "");
    alpha.says("tributary chain engine 2 bft --yes", 0, "Chain 2 runs bft");
    let delta = &mut machines[3];
    wait_until("another machine has the declaration", Duration::from_secs(60), || {
        !delta.says("tributary status --wait 120", 0, "").contains("uses_bft")
    });
    let declared = DECLARATION.to_owned() + &topology(delta);
    fs::write(delta.etc().join("topology.toml"), declared).unwrap();
    delta.says("tributary deploy join bundle.json", 0, "");
    assert!(topology(delta).starts_with(DECLARATION));
}
