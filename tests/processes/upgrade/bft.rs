//! The fixture `bft-N`: all validators of a BFT cluster were killed, so they recover from their logs.

use nix::sys::signal::Signal;

use super::fixture::Fixture;

#[test]
fn bft_logs_of_format_1_are_replayed_and_no_validator_signs_twice() {
    let fixture = Fixture::unpack("bft-1");
    fixture.start();
    fixture.check_answers();
    fixture.run("pay ann shop 1.00");
    // The logs now have entries of both versions.
    kill_validators(&fixture);
    fixture.run("cluster up");
    let id = fixture.id_of("pay bob shop 2.00");
    fixture.run_all(&[&format!("payments show {id} --proof proof"), "proofs verify proof"]);
    fixture.check_shop("1000");
    assert_eq!(fixture.json("evidence list"), serde_json::json!([]));
}

pub fn write(fixture: &Fixture) {
    fixture.create("--chains 1 --relays 1 --engine bft", &[]);
    fixture.open_accounts();
    let id = fixture.id_of("pay ann shop 10.00");
    fixture.run_all(&["pay ann bob 5.00", &format!("refund {id} 3.00 --require-final")]);
    fixture.check_shop("700");
    let payment = format!("payments show {id}");
    fixture.record_answers(&[&payment, "accounts show ann", "merchants statement shop", "books"]);
    kill_validators(fixture);
}

/// Also stops the other processes.
fn kill_validators(fixture: &Fixture) {
    let cluster = &fixture.cluster;
    let nodes = [cluster.processes("shard"), cluster.processes("hf")].concat();
    cluster.signal("supervisor", Signal::SIGKILL);
    nodes.iter().for_each(|node| cluster.signal(node, Signal::SIGKILL));
    fixture.run("cluster down");
}
