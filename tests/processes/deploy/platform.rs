//! One institution on several machines, and what its nodes do with damaged or old files.

use std::fs;
use std::process::Command;
use std::time::Duration;

use super::FOUNDERS;
use super::machine::{Machine, Site};
use crate::cluster::wait_until;

const LIMIT: Duration = Duration::from_secs(60);

fn set_up(site: &Site) -> [Machine<'_>; 3] {
    let mut all = FOUNDERS.map(|name| site.machine(name));
    for machine in &mut all {
        machine.says(
            &format!("tributary deploy init {} --address 10.20.1.10 --chains 2", machine.name),
            0,
            "",
        );
    }
    let create = "tributary deploy create alpha.json bravo.json charlie.json --currency GBP";
    all[0].says(&format!("{create} --institution shop"), 0, "");
    all.iter_mut().for_each(|it| drop(it.says("tributary deploy join bundle.json --start", 0, "")));
    all[0].says("tributary status --wait 60", 0, "");
    all
}

#[test]
fn a_platform_adds_a_machine_whose_old_data_and_damaged_topology_do_no_harm() {
    let site = Site::new();
    let ([mut alpha, mut bravo, mut charlie], mut delta) = (set_up(&site), site.machine("delta"));
    alpha.says("tributary institutions list", 0, "shop 1 true 3");
    delta.says("tributary deploy init delta --address 10.20.4.10 --join", 0, "");
    alpha.says(
        "tributary deploy admit delta.json --roles nodes",
        1,
        "run `tributary rules upgrade`",
    );
    alpha.says("tributary rules upgrade", 0, "");
    alpha.says("tributary accounts open ann --currency GBP", 0, "");
    bravo.stop();
    bravo.says("tributary pay issuer ann 10.00", 0, "committed");
    bravo.restart();

    alpha.says("tributary deploy admit delta.json --roles shard-node", 0, "delta shard-node");
    delta.says("tributary deploy join bundle.json", 0, "");
    let first_proof = fs::read(delta.etc().join("topology.proof")).expect("a proof");
    let [data, old, newer] = ["shard-node", "old", "newer"].map(|name| delta.data().join(name));
    assert!(Command::new("cp").arg("-a").args([&data, &old]).status().expect("cp runs").success());
    delta.says("tributary deploy join bundle.json --start", 0, "");
    alpha.says(
        "tributary validator replace 0 --chain 3 --node delta",
        1,
        "delta has no hf-aggregator",
    );
    alpha.says("tributary validator replace 1 --chain 1 --node delta", 0, "Its node stops it");
    wait_until("bravo stops it", LIMIT, || {
        bravo.log("shard-node").contains("validator 1 has left chain 1")
    });
    let serial = alpha.says(
        "tributary machines set-address delta localhost",
        0,
        "delta shard-node localhost:",
    );
    assert!(!serial.contains("warning"), "{serial}");
    let proof = delta.etc().join("topology.proof");
    wait_until("delta has its new address", LIMIT, || {
        fs::read_to_string(&proof).expect("a proof").contains("localhost")
    });
    its_seed_stays_a_file(&mut delta);
    its_bundle_has_the_ledgers_topology(&mut delta);

    delta.stop();
    fs::rename(&data, &newer).and_then(|()| fs::rename(&old, &data)).expect("renamed");
    delta.restart();
    let refusal = "validator 3 of chain 1 has run, but this node has no data of it";
    wait_until("the validator does not start empty", LIMIT, || {
        delta.log("shard-node").contains(refusal)
    });
    alpha.says("tributary status", 1, refusal);
    delta.stop();
    fs::rename(&data, &old).and_then(|()| fs::rename(&newer, &data)).expect("renamed");
    delta.restart();

    damage_the_topology(&mut bravo);
    alpha.says("tributary status --wait 60", 0, "");
    lose_only_the_log(&mut delta, &first_proof);
    alpha.says("tributary status --wait 60", 0, "");
    rebuild_damaged_data(&mut bravo, &mut charlie);
    // Only the genesis tells the key of a first machine that is dead.
    charlie.stop();
    alpha.says("tributary machines remove charlie --shrink", 0, "The batch key");
    alpha.says("tributary institutions list", 0, "shop 1 true 2");
    alpha.says("tributary status --wait 60", 0, "");
    alpha.says("tributary pay issuer ann 1.00", 0, "committed");
    alpha.says("tributary books", 0, "");
}

/// Bravo falls back on its first file, and learns again that its validator has left.
fn damage_the_topology(bravo: &mut Machine) {
    bravo.stop();
    let proof = bravo.etc().join("topology.proof");
    let text = fs::read_to_string(&proof).expect("a proof");
    fs::write(&proof, text.replace("delta-shard", "delta-shart")).expect("written");
    bravo.restart();
    wait_until("the proof is replaced", LIMIT, || {
        !fs::read_to_string(&proof).expect("a proof").contains("shart")
    });
    wait_until("bravo stops it again", LIMIT, || {
        bravo.log("shard-node").contains("validator 1 has left chain 1")
    });
}

fn rebuild_damaged_data(bravo: &mut Machine, charlie: &mut Machine) {
    let cure = "tributary node rebuild charlie-shard";
    fs::write(charlie.data().join("shard-node/database/format"), [0xff]).expect("written");
    charlie.restart();
    wait_until("charlie waits", LIMIT, || charlie.log("shard-node").contains(cure));
    bravo.says("tributary status", 1, "node rebuild charlie-shard");
    bravo.says("tributary node drain bravo-shard --force", 0, "");
    charlie.says(&format!("{cure} --force --timeout 1s"), 1, "would stop without charlie-shard");
    bravo.says("tributary node resume bravo-shard", 0, "");
    charlie.succeeds_with_restart(cure);
    charlie.says(cure, 0, "nothing is set aside");
    bravo.wait_for_status("no longer needs");
}

fn its_seed_stays_a_file(delta: &mut Machine) {
    let seed = delta.etc().join("validators.seed");
    let into_device = format!("tributary keys move {} --device pkcs11:object=v", seed.display());
    delta.says(&into_device, 1, "validator 3 of chain 1 is derived from");
}

/// The database stays, but the votes are gone. The command that replaces them has a topology without the validator.
fn lose_only_the_log(delta: &mut Machine, first_proof: &[u8]) {
    // An orderly stop leaves a checkpoint.
    delta.restart();
    delta.stop();
    fs::remove_dir_all(delta.data().join("shard-node/log")).expect("deleted");
    let path = delta.etc().join("topology.proof");
    let last_proof = fs::read(&path).expect("a proof");
    fs::write(&path, first_proof).expect("written");
    let node = "tributary run shard-node --config /etc/tributary/shard-node.toml";
    delta.says(&format!("{node} --create-data replacement"), 0, "");
    fs::write(&path, last_proof).expect("written");
    delta.restart();
    wait_until("the validator recovers before it votes", LIMIT, || {
        delta.log("shard-node").contains("recovery from the lost disk is complete")
    });
}

fn its_bundle_has_the_ledgers_topology(delta: &mut Machine) {
    delta.says("tributary support-bundle /etc/tributary/help.zip", 0, "Wrote");
    let bundle = fs::read(delta.etc().join("help.zip")).expect("a bundle");
    assert!(String::from_utf8_lossy(&bundle).contains("\"removed_replicas\""));
}
