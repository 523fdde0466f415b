//! All nodes of a cluster are lost, and it comes back from a backup that was taken while it ran.
//! Old blocks move to another disk.

mod epochs;
mod follow;
mod recovery;
mod salvage;

use std::fs;
use std::net::UdpSocket;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use tributary_service::Topology;

use crate::cluster::{Cluster, SMALL, scratch, shown, text, wait_until};
use crate::commands::with_accounts;
use crate::data::sample_rows;
use crate::holder::Holder;

const LOAD: &str = "loadtest --accounts 50 --merchants 3 --cross-chain-percent 50 --lag-probes 0";

/// A backup's directory, with its key and its auditor.
pub struct Vault {
    folder: tempfile::TempDir,
}

impl Vault {
    pub fn new(cluster: &Cluster) -> Self {
        let vault = Self { folder: scratch() };
        let folder = shown(vault.folder.path());
        cluster.says(&format!("certificates issue auditor backup --out {folder}/auditor"), 0, &[]);
        cluster.says(&format!("backup new-key {folder}/key"), 0, &[]);
        vault
    }

    pub const fn in_folder(folder: tempfile::TempDir) -> Self {
        Self { folder }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// `place` is a bucket, or a directory in the vault.
    pub fn line(&self, verb: &str, place: &str) -> String {
        let folder = shown(self.folder.path());
        let auditor = format!(" --cluster {folder}/auditor");
        let auditor = if verb.starts_with("restore") { "" } else { &auditor };
        let above = if place.starts_with("s3://") { "" } else { &format!("{folder}/") };
        format!("backup {verb} {above}{place} --key {folder}/key{auditor}")
    }

    /// Returns the backup's id.
    pub fn create(&self, cluster: &Cluster) -> String {
        cluster.id_of(&self.line("create", "backup"))
    }

    /// Stops the cluster, and starts one in another directory from its files and the backup.
    pub fn restore_elsewhere(&self, lost: Cluster, id: &str) -> Cluster {
        lost.stop();
        let restored = Cluster::in_directory(scratch());
        copy(lost.path(), restored.path());
        drop(lost);
        restored.says(
            &self.line(&format!("restore --id {id}"), "backup"),
            1,
            &["already has data", "of every node away"],
        );
        restored.says(&self.line("restore --id 0123", "backup"), 1, &["from the same one"]);
        self.restore_over(&restored, id);
        restored.start(&[]);
        restored
    }

    /// Replaces the data of a cluster that does not run.
    pub fn restore_over(&self, cluster: &Cluster, id: &str) {
        Self::remove_data(cluster);
        cluster.says(&self.line(&format!("restore --id {id}"), "backup"), 0, &["is restored"]);
    }

    fn remove_data(cluster: &Cluster) {
        for node in Topology::load(&cluster.path().join("topology.toml")).expect("read").nodes {
            fs::remove_dir_all(cluster.path().join(node.name).join("data")).expect("removed");
        }
    }
}

fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("--archive").args([from, to]).status().expect("cp").success());
}

#[test]
fn a_lost_cluster_comes_back_with_all_that_it_had_acknowledged_before_its_backup() {
    let cluster = with_accounts(&["--chains", "2", "--relays", "1"]);
    let (vault, stolen) =
        (Vault::new(&cluster), Holder::issue(&cluster, "merchant m1").folder.clone());
    let revoke = format!("certificates revoke {}/certificate.pem --timeout 30s", shown(&stolen));
    cluster.says(&revoke, 0, &[]);
    let early = cluster.id_of("pay c1 m1 1.00");
    vault.create(&cluster);
    let first_file = vault.path("backup/chain-1/0/1");
    let first_content = fs::read(&first_file).expect("read");

    back_up_while_money_crosses(&cluster, &vault);
    let last = cluster.id_of("pay c1 m1 2.00");
    let id = vault.create(&cluster);
    assert_eq!(fs::read(&first_file).expect("read"), first_content, "it is written once");
    let too_late = cluster.id_of("pay c1 m1 4.00");
    copy(&vault.path("backup"), &vault.path("later"));
    cluster.says(&vault.line("create", "later"), 0, &[]);
    check_refusals(&cluster, &vault);

    let stolen = stolen.file_name().expect("a name").to_owned();
    recovery::recover_over_old_data(&cluster, &vault, &id);
    cluster.says("books", 0, &["3 chains balance"]);
    let proof = format!("{}/proof.json", cluster.dir());
    for id in [&early, &last] {
        cluster.says(&format!("payment {id} --proof {proof}"), 0, &[]);
        cluster.says(&format!("verify {proof}"), 0, &["committed"]);
    }
    cluster.says("account c1", 0, &["7.00 GBP"]);
    // The one that the backup has is not paid twice. The lost one is paid again, once.
    for (amount, id) in [("2.00", &last), ("4.00", &too_late)] {
        cluster.says(&format!("pay c1 m1 {amount} --id {id}"), 0, &["committed"]);
    }
    recovery::finish_tasks(&cluster, &vault, &id);
    cluster.says("merchants --settled --no-loadtest", 0, &["m1 7.00 GBP"]);
    Holder::new(&cluster, cluster.path().join(stolen)).says("merchant m1", 1, &["is revoked"]);
    fs::copy(cluster.path().join("topology.toml"), vault.path("auditor/topology.toml"))
        .expect("copied");
    assert_ne!(vault.create(&cluster), id);
    cluster.says(&vault.line("verify", "backup"), 0, &[]);
    cluster.says(&vault.line("create", "later"), 1, &["does not continue the backup"]);
    salvage::keeps_what_one_replica_has(&cluster, &vault);
}

#[test]
fn blocks_on_a_cheaper_disk_still_prove_their_payments() {
    let (cluster, cheap) = (Cluster::up(SMALL), scratch());
    cluster.run(&["import", shown(&sample_rows(cheap.path(), 500).path)]);
    let history = || cluster.json(&["account", "c10", "--history", "1000"])["history"].clone();
    let before = history();
    cluster.stop();
    let config = cluster.path().join("shard-1/config.toml");
    let section = format!("\n[old_blocks]\ndirectory = {:?}\nafter_days = 0\n", cheap.path());
    fs::write(&config, fs::read_to_string(&config).expect("read") + &section).expect("written");
    cluster.start(&[]);
    let file = |chain| cluster.path().join(format!("shard-1/data/database/bodies/{chain}/0"));
    wait_until("they move", Duration::from_secs(60), || {
        file(1).is_symlink() && file(2).is_symlink()
    });
    assert!(file(1).read_link().expect("a link").ends_with("shard-1/1/0"));
    assert_eq!(history(), before);
    let id = before[0]["payment"]["id"].as_str().expect("a payment");
    let proof = format!("{}/proof.json", cluster.dir());
    cluster.says(&format!("payment {id} --proof {proof}"), 0, &["committed"]);
    cluster.says(&format!("verify {proof}"), 0, &["committed"]);
}

/// The auditor does not reach the first node, and waits a second for it on each chain. So it finds
/// chain 2 with money that chain 1 has sent after it was asked.
fn back_up_while_money_crosses(cluster: &Cluster, vault: &Vault) {
    // It must reach the leaders.
    cluster.says("node drain shard-1", 0, &[]);
    let file = vault.path("auditor/topology.toml");
    let right = fs::read_to_string(&file).expect("read");
    let first = Topology::load(&file).expect("read").nodes[0].address;
    let silent = UdpSocket::bind("127.0.0.1:0").expect("a port");
    let wrong = format!("\"{}\"", silent.local_addr().expect("an address"));
    fs::write(&file, right.replace(&format!("\"{first}\""), &wrong)).expect("written");
    cluster.says(&format!("{LOAD} --setup only"), 0, &[]);
    let line = format!("{LOAD} --setup done --duration 3 --rate 200");
    let load = cluster.spawn(&line.split(' ').collect::<Vec<_>>());
    vault.create(cluster);
    let output = load.wait_with_output().expect("it ends");
    assert!(output.status.success(), "{}{}", text(&output.stdout), text(&output.stderr));
    cluster.says(&vault.line("verify", "backup"), 0, &["its books balance"]);
    fs::write(file, right).expect("written");
}

fn check_refusals(cluster: &Cluster, vault: &Vault) {
    let as_front_end = vault.line("create", "backup");
    let as_front_end = as_front_end.split_once(" --cluster").expect("an auditor").0;
    cluster.says(as_front_end, 1, &["must be an auditor's directory"]);
    cluster.says(&vault.line("verify", "nothing"), 1, &["holds no backup"]);
    cluster.says(&format!("backup new-key {}", shown(&vault.path("key"))), 1, &["File exists"]);
    cluster.says(&format!("backup new-key {}", shown(&vault.path("key2"))), 0, &[]);
    let other_key = vault.line("create", "backup").replace("/key ", "/key2 ");
    cluster.says(&other_key, 1, &["manifest cannot be decrypted"]);
    copy(&vault.path("backup"), &vault.path("damaged"));
    let [one, other] = [1, 2].map(|chain| vault.path(&format!("damaged/chain-{chain}/0/1")));
    fs::rename(&other, &one).expect("renamed");
    cluster.says(&vault.line("verify", "damaged"), 1, &["chain-1/0/1 cannot be decrypted"]);
    fs::remove_file(one).expect("removed");
    cluster.says(&vault.line("verify", "damaged"), 1, &["chain-1/0/1: No such file"]);
}
