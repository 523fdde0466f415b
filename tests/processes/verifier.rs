//! `tributary-verify` checks the proofs of a cluster that has changed, in 2 MB and without the cluster.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;
use tributary_testing::needs;

use crate::backup::Vault;
use crate::cluster::{Cluster, SMALL, program, scratch, shown, text};

/// Runs it in `folder`. Checks its exit code and a part of its output, and returns its stdout.
#[track_caller]
fn says(folder: &Path, line: &str, code: i32, part: &str) -> String {
    let mut command = Command::new("prlimit");
    command.arg("--data=2000000").arg(program().with_file_name("tributary-verify"));
    let output = command.arg("genesis.json").args(line.split(' ')).current_dir(folder).output();
    let output = output.expect("it runs");
    let said = text(&output.stdout) + &text(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{line}:\n{said}");
    assert!(said.contains(part), "{line} does not say {part:?}:\n{said}");
    text(&output.stdout)
}

#[test]
fn proofs_hold_across_new_validators_a_new_chain_and_a_new_engine_and_only_unchanged() {
    if !needs::has_program("prlimit") {
        return;
    }
    let (cluster, files) = (Cluster::up(&["--chains", "1", "--relays", "1"]), scratch());
    let (folder, dir) = (files.path(), shown(files.path()));
    let run = |line: &str| cluster.says(&line.replace("DIR", dir), 0, &[]);
    let prove_payment = |name: &str| {
        let id = cluster.id_of(&format!("pay ann shop 1.00 --document {dir}/invoice"));
        run(&format!("payments show {id} --proof DIR/{name}"));
        run(&format!("payments show {id} --document-proof DIR/{name}-invoice"));
    };
    fs::write(folder.join("invoice"), "3 roses").unwrap();
    fs::copy(cluster.path().join("genesis.json"), folder.join("genesis.json")).unwrap();
    cluster.open_market();
    prove_payment("old");
    for chain in [1, 2] {
        run(&format!("validator add --chain {chain}"));
        run(&format!("chain engine {chain} bft --yes"));
    }
    prove_payment("new");
    run("records new-salt DIR/salt");
    run("records add order-1 DIR/invoice --salt DIR/salt");
    run("records show order-1 --proof DIR/record");
    run("chain add");
    run("chain move --slots 0-16383 --to 3");
    prove_payment("added");
    run("merchants show shop --settled --proof DIR/balance");
    cluster.stop();

    let names = ["new", "old", "added", "added-invoice", "balance", "record"];
    for name in names {
        let own = cluster.run(&["proofs", "verify", &format!("{dir}/{name}")]);
        assert_eq!(says(folder, name, 0, "verified"), format!("{name}: {own}"));
        check_changed(folder, name);
    }
    let lines = says(folder, &format!("--json --state state {}", names.join(" ")), 0, "");
    let all: Vec<Value> = lines.lines().map(|it| serde_json::from_str(it).unwrap()).collect();
    let field = |name: &str| Vec::from_iter(all.iter().map(|it| it[name].clone()));
    assert_eq!(field("chain"), [1, 1, 3, 3, 2, 2]);
    assert_eq!(field("replaced_signers"), [false, true, false, false, false, false]);
    assert_eq!(all[0]["proved"]["outcome"], "committed");
    assert_eq!(all[0]["proved"]["subject"]["payment"]["amount"], "100");
    says(folder, "old-invoice new-invoice added-invoice --document invoice", 0, "matches");
    says(folder, "record --document invoice --salt salt", 0, "matches, and is confirmed by");
    says(folder, "record --document invoice", 1, "does it need its --salt?");
}

/// Changes one digit after the other, and gives all these files to one run.
fn check_changed(folder: &Path, name: &str) {
    let original = fs::read(folder.join(name)).expect("a proof");
    let digits = (0..original.len()).filter(|at| original[*at].is_ascii_digit());
    let changed = Vec::from_iter(digits.step_by(41).map(|at| {
        let (mut bytes, name) = (original.clone(), format!("{name}-{at}"));
        bytes[at] = if bytes[at] == b'1' { b'2' } else { b'1' };
        fs::write(folder.join(&name), bytes).expect("written");
        name
    }));
    assert!(changed.len() > 10, "enough digits were changed");
    assert_eq!(says(folder, &changed.join(" "), 1, "does not hold"), "", "none is verified");
}

#[test]
fn the_state_remembers_what_a_restore_has_lost() {
    if !needs::has_program("prlimit") {
        return;
    }
    let (cluster, files) = (Cluster::up(SMALL), scratch());
    let (folder, dir, vault) = (files.path(), shown(files.path()), Vault::new(&cluster));
    let prove_payment = |name: &str| {
        let id = cluster.id_of("pay ann shop 1.00");
        cluster.says(&format!("payments show {id} --proof {dir}/{name}"), 0, &[]);
    };
    fs::copy(cluster.path().join("genesis.json"), folder.join("genesis.json")).unwrap();
    cluster.open_market();
    prove_payment("kept");
    let backup = vault.create(&cluster);
    prove_payment("lost");
    says(folder, "kept lost --state state", 0, "committed");
    cluster.stop();
    vault.restore_over(&cluster, &backup);
    cluster.start(&[]);
    prove_payment("restored");
    cluster.says(&format!("proofs epochs --record {dir}/epochs"), 0, &[]);
    says(folder, "kept restored --state state --epochs epochs", 0, "committed");
    says(folder, "lost --state state", 1, "was lost when the cluster");
    says(folder, "lost", 0, "committed");
}
