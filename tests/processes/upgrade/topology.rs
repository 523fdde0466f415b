//! The fixture `topology-N`: the ledger has the topology, and `topology.proof` is its stored proof.
//!
//! The `machines` commands are for deployed clusters, so they run from `operator`, a client's directory.

use std::fs;
use std::os::unix::fs::symlink;

use tributary_service::Topology;

use super::fixture::{Fixture, WAIT};
use crate::cluster::{text, wait_until};
use crate::versions::Programs;

#[test]
fn a_topology_of_format_1_is_read_from_its_proof_and_the_ledger_and_can_change() {
    let fixture = Fixture::unpack("topology-1");
    // The file of the cluster lists only the first relay.
    assert_eq!(relays(&fixture), ["relay-1", "relay-2"]);
    fixture.start();
    fixture.check_answers();
    fixture.run("pay ann shop 1.00");
    fixture.check_shop("100");
    let http = tributary_testnet::reserve_address().expect("a port");
    publish(&fixture, &format!("[[relay]]\nname = 'relay-3'\nhttp = '{http}'\n"));
    wait_until("the processes store the new proof", WAIT, || {
        relays(&fixture) == ["relay-1", "relay-2", "relay-3"]
    });
}

#[test]
fn processes_follow_a_move_that_comes_right_after_the_first_topology() {
    let fixture = Fixture::new(Programs::today());
    create_and_publish(&fixture);
    fixture.run("machines set-address relay-1 127.0.0.2 --cluster operator");
    let topology = Topology::load(&fixture.path("cluster/topology.toml")).expect("a topology");
    assert_eq!(topology.relays[0].http.ip().to_string(), "127.0.0.2");
}

#[test]
fn a_backup_right_after_a_change_has_the_new_topology() {
    let fixture = Fixture::new(Programs::today());
    create_and_publish(&fixture);
    fixture.run_all(&["certificates issue auditor backup --out auditor", "backup new-key key"]);
    for number in 3..12 {
        let http = tributary_testnet::reserve_address().expect("a port");
        publish(&fixture, &format!("[[relay]]\nname = 'relay-{number}'\nhttp = '{http}'\n"));
        // Unlike `publish`, this does not wait until the processes have the change.
        fixture.run(&format!("machines remove relay-{number} --cluster operator"));
        fixture.run("backup create backup --key key --cluster auditor");
        let mut verify = fixture.command("tributary", "backup verify backup --key key");
        let said = text(&verify.output().expect("the program runs").stderr);
        assert!(said.contains("is valid") && !said.contains("warning"), "{said}");
    }
}

fn create_and_publish(fixture: &Fixture) {
    fixture.create("--chains 1 --replicas 1 --relays 2", &[]);
    fixture.open_accounts();
    fs::create_dir(fixture.path("operator")).expect("created");
    for name in ["client.toml", "genesis.json", "ca", "front-end", "keys"] {
        symlink(format!("../cluster/{name}"), fixture.path("operator").join(name)).expect("linked");
    }
    publish(fixture, "");
}

pub fn write(fixture: &Fixture) {
    create_and_publish(fixture);
    wait_until("the proof is stored", WAIT, || fixture.path("cluster/topology.proof").is_file());
    fixture.record_answers(&["machines list --cluster operator"]);
    fixture.run("cluster down");
    let all = fixture.read("cluster/topology.toml");
    let (without_last, _) = all.rsplit_once("[[relay]]").expect("a relay");
    fixture.write("cluster/topology.toml", without_last);
    fixture.write("operator/topology.toml", without_last);
    // Without a proof of its own, the operator knows the second relay only from the ledger.
    fs::remove_file(fixture.path("operator/topology.proof")).expect("removed");
}

/// Puts the cluster's processes and these further entries into the ledger.
fn publish(fixture: &Fixture, entries: &str) {
    fixture.write("operator/topology.toml", &(fixture.read("cluster/topology.toml") + entries));
    fixture.run("machines publish --cluster operator");
}

fn relays(fixture: &Fixture) -> Vec<String> {
    let topology = Topology::load(&fixture.path("cluster/topology.toml")).expect("a topology");
    topology.relays.into_iter().map(|relay| relay.name).collect()
}
