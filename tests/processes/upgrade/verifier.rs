//! The fixture `verifier-N`: proofs, a record of epochs, and the state file of `tributary-verify`.
//!
//! The state knows of a restore and of a change of validators. It has not seen the proof `later`,
//! which follows a second change.

use std::fs;

use serde_json::Value;

use super::fixture::{Fixture, SINGLE};
use crate::kept::check_json;

const PROOFS: &str = "--state state new old document balance record";

#[test]
fn a_verifiers_state_of_format_1_remembers_epochs_and_validators_and_learns_later_ones() {
    let fixture = Fixture::unpack("verifier-1");
    let is_replaced = |proof: &str| {
        verify(&fixture, &format!("--state state {proof}"), 0)[0]["replaced_signers"] == true
    };
    assert!(is_replaced("old") && !is_replaced("new"));
    check_json(
        &fixture.read_json("verdicts.json"),
        &verify(&fixture, PROOFS, 0),
        &["text"],
        "proofs",
    );
    verify(&fixture, "document --document invoice", 0);
    verify(&fixture, "record --document invoice --salt salt", 0);
    verify(&fixture, "lost", 0);
    for memory in ["--state state", "--epochs epochs"] {
        let verdict = verify(&fixture, &format!("lost {memory}"), 1).to_string();
        assert!(verdict.contains("was lost when the cluster"), "{verdict}");
    }
    assert!(!is_replaced("later") && is_replaced("new"));
}

pub fn write(fixture: &Fixture) {
    let prove_payment = |proof: &str| {
        let id = fixture.id_of("pay ann shop 1.00 --document invoice");
        fixture.run(&format!("payments show {id} --proof {proof}"));
        id
    };
    fixture.create(SINGLE, &[]);
    fixture.open_accounts();
    fixture.write("genesis.json", &fixture.read("cluster/genesis.json"));
    fixture.write("invoice", "3 roses");
    prove_payment("old");
    fixture.run("certificates issue auditor backup --out cluster/auditor");
    fixture.run("backup new-key cluster/key");
    let backup = "cluster/backup --key cluster/key";
    let id = fixture.id_of(&format!("backup create {backup} --cluster cluster/auditor"));
    prove_payment("lost");
    fixture.run("cluster down");
    for data in ["cluster/shard-1/data", "cluster/hf-1/data"] {
        fs::remove_dir_all(fixture.path(data)).expect("removed");
    }
    fixture.run(&format!("backup restore {backup} --id {id}"));
    fixture.run_all(&["cluster up", "validator replace 0 --chain 1"]);
    fixture.run_all(&[
        &format!("payments show {} --document-proof document", prove_payment("new")),
        "merchants show shop --settled --proof balance",
        "records new-salt salt",
        "records add order-1 invoice --salt salt",
        "records show order-1 --proof record",
        "proofs epochs --record epochs",
        "validator replace 1 --chain 1",
    ]);
    prove_payment("later");
    fixture.run("cluster down");
    fs::remove_dir_all(fixture.cluster.path()).expect("removed");
    let verdicts = verify(fixture, &format!("{PROOFS} --epochs epochs"), 0);
    fixture.write("verdicts.json", &format!("{verdicts:#}\n"));
}

/// Returns a list with the verdict on each proof.
fn verify(fixture: &Fixture, line: &str, code: i32) -> Value {
    let lines = fixture.output("tributary-verify", &format!("genesis.json --json {line}"), code);
    lines.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON")).collect()
}
