//! One replica is enough to complete a backup.

use nix::sys::signal::Signal;

use super::{Vault, copy};
use crate::cluster::Cluster;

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
}
