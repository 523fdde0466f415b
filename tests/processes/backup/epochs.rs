//! What a restore has lost counts no longer: its proofs, its rows in an import's journal, and nodes
//! that still have its blocks.

use std::fs;
use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::json;

use super::{Vault, copy};
use crate::cluster::{Cluster, SMALL, scratch, shown, wait_until};
use crate::commands::with_accounts;
use crate::data::{parse_merchants, sample_rows};

const WAIT: Duration = Duration::from_secs(120);

#[test]
fn lost_proofs_are_refused_and_lost_rows_are_paid_again_after_each_restore() {
    let (cluster, files) = (Cluster::up(SMALL), scratch());
    let vault = Vault::new(&cluster);
    let file = |name: &str| shown(&files.path().join(name)).to_owned();
    let import = |rows| {
        let data = sample_rows(files.path(), rows);
        let submitted = cluster.json(&["import", shown(&data.path)])["submitted"].clone();
        let merchants = cluster.run(&["--output", "csv", "merchants", "--settled"]);
        assert_eq!(parse_merchants(&merchants), data.totals);
        submitted
    };
    let prove = |name: &str| {
        let id = cluster.id_of("pay issuer c10 1.00");
        cluster.says(&format!("payment {id} --proof {}", file(name)), 0, &[]);
    };
    let record = format!("proofs epochs --record {}", file("epochs"));
    cluster.says(&record, 1, &["never restored"]);
    assert_eq!(import(100), json!(100));
    prove("kept");
    let backup = vault.create(&cluster);
    assert_eq!(import(150), json!(50));
    prove("0");
    for round in 1..=2 {
        cluster.says("index update", 0, &[]);
        cluster.says("payments list", 0, &["committed"]);
        cluster.stop();
        vault.restore_over(&cluster, &backup);
        cluster.start(&[]);
        cluster.says("payments list", 1, &["a restore has lost"]);
        assert_eq!([import(150), import(150)], [json!(50), json!(0)]);
        prove(&round.to_string());
        cluster.says(&record, 0, &[&backup]);
        let verify = |name: &str| format!("verify {} --epochs {}", file(name), file("epochs"));
        for name in ["kept", &round.to_string()] {
            cluster.says(&verify(name), 0, &["committed"]);
        }
        for lost in 0..round {
            cluster.says(&verify(&lost.to_string()), 1, &["was lost when the cluster", &backup]);
        }
    }
    // A backup across a restore is restored too.
    let later = vault.create(&cluster);
    cluster.stop();
    vault.restore_over(&cluster, &later);
    cluster.start(&[]);
    assert_eq!(import(150), json!(0));
    cluster.says(&record, 0, &[&backup, &later]);
    cluster.says(&format!("verify {} --epochs {}", file("2"), file("epochs")), 0, &["committed"]);
}

#[test]
fn a_node_of_another_backup_and_one_with_the_lost_blocks_are_not_heard() {
    let cluster = with_accounts(&["--chains", "1", "--relays", "1"]);
    let (vault, data) = (Vault::new(&cluster), cluster.path().join("shard-1/data"));
    let earlier = vault.create(&cluster);
    copy(&vault.path("backup"), &vault.path("earlier"));
    cluster.says("pay c1 m1 1.00", 0, &["committed"]);
    let later = vault.create(&cluster);
    cluster.stop();
    copy(&data, &cluster.path().join("lost"));
    vault.restore_over(&cluster, &later);
    copy(&data, &cluster.path().join("other"));
    fs::remove_dir_all(vault.path("backup")).expect("removed");
    fs::rename(vault.path("earlier"), vault.path("backup")).expect("renamed");
    vault.restore_over(&cluster, &earlier);
    cluster.start(&[]);

    let log = || fs::read_to_string(cluster.path().join("logs/shard-1.log")).expect("a log");
    let of_other = format!("those of this node are restored from backup {later}");
    for (name, said) in [("other", &*of_other), ("lost", "those of this node are not restored")] {
        cluster.signal("shard-1", Signal::SIGSTOP);
        fs::remove_dir_all(&data).expect("removed");
        fs::rename(cluster.path().join(name), &data).expect("renamed");
        cluster.signal("shard-1", Signal::SIGKILL);
        wait_until("the node refuses its peers", WAIT, || log().contains(said));
        cluster.says("pay c1 m1 2.00", 0, &["committed"]);
        if name == "other" {
            cluster.says("status", 1, &["waits for its epoch", "from the same backup"]);
        }
    }
    cluster.says("merchants --settled", 0, &["m1 4.00 GBP"]);
}
