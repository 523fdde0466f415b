//! One replica is enough to complete a backup.

use std::fs;

use nix::sys::signal::Signal;
use tributary_service::Topology;

use super::{Vault, copy};
use crate::cluster::{Cluster, text};

/// The vault has a backup in which c1 has 3.00 and m1 has 7.00.
pub fn keeps_what_one_replica_has(cluster: &Cluster, vault: &Vault) {
    let pay = "pay c1 m1 1.00 --key salvaged";
    let paid = cluster.id_of(pay);
    cluster.says("merchants --settled --no-loadtest", 0, &["m1 8.00 GBP"]);

    // Without the debit, the HF chain must lose the credit.
    copy(&vault.path("backup"), &vault.path("cut"));
    let line = vault.line("salvage --without shard-1 --without shard-2 --without shard-3", "cut");
    cluster.says(&line, 0, &["is cut back", "0 of 3 replicas had data", "its books balance"]);
    cluster.says(&vault.line("salvage --without typo", "cut"), 1, &["observer named typo"]);
    names_an_unknown_validator(cluster, vault);

    let lost = ["shard-2", "shard-3"];
    lost.iter().for_each(|node| cluster.signal(node, Signal::SIGSTOP));
    let line = vault.line("salvage", "backup");
    let id = cluster.id_of(line.split_once(" --cluster").expect("an auditor").0);
    lost.iter().for_each(|node| cluster.signal(node, Signal::SIGCONT));
    cluster.stop();
    cluster.says(&vault.line("verify", "backup"), 0, &["1 of 3 replicas had data"]);
    vault.restore_over(cluster, &id);
    cluster.start(&[]);
    cluster.says(&format!("payment {paid}"), 0, &["committed"]);
    assert_eq!(cluster.id_of(pay), paid);
    cluster.says("merchants --settled --no-loadtest", 0, &["m1 8.00 GBP"]);
    cluster.says("books", 0, &["3 chains balance"]);
    restores_what_was_cut_back(cluster, vault, pay);
}

fn names_an_unknown_validator(cluster: &Cluster, vault: &Vault) {
    let file = vault.path("auditor/topology.toml");
    let mut topology = Topology::load(&file).expect("read");
    let unknown = topology.nodes.remove(0);
    fs::write(&file, toml::to_string(&topology).expect("TOML")).expect("written");
    copy(&vault.path("backup"), &vault.path("named"));
    let line = vault.line("salvage", "named");
    cluster.says(&line, 0, &["Validator 0 was not asked", "`--survivor`"]);
    let line = format!("{line} --survivor {}={}", unknown.name, unknown.address);
    let missing = cluster.json(&Vec::from_iter(line.split(' ')))["missing"].to_string();
    assert!(!missing.contains("was not asked"), "{missing}");
}

/// The payment is lost on both of its chains, and its key pays once more.
fn restores_what_was_cut_back(cluster: &Cluster, vault: &Vault, pay: &str) {
    cluster.stop();
    let line = vault.recovery_line("cut", &cluster.id_of(&vault.line("verify", "cut"))) + " --yes";
    let output = cluster.run_raw(&Vec::from_iter(line.split(' ')));
    let said = text(&output.stderr);
    assert!(output.status.success(), "{said}");
    assert_eq!(said.matches("is cut back").count(), 1, "{said}");
    cluster.start(&[]);
    cluster.says("merchants --settled --no-loadtest", 0, &["m1 7.00 GBP"]);
    assert_eq!(cluster.id_of(pay), cluster.id_of(pay));
    cluster.says("account c1", 0, &["2.00 GBP"]);
    cluster.says("merchants --settled --no-loadtest", 0, &["m1 8.00 GBP"]);
    cluster.says("books", 0, &["3 chains balance"]);
}
