//! Steps for `recovery` and `backup rehearse`, on the cluster of another test.

use std::fs;
use std::path::Path;
use std::process::Command;

use tributary_service::data_dir::{self, Origin};

use super::Vault;
use crate::cluster::{Cluster, shown, text};

impl Vault {
    pub fn recovery_line(&self, place: &str, id: &str) -> String {
        let (place, key) = (self.path(place), self.path("key"));
        format!("recovery start {} --key-file {} --id {id}", shown(&place), shown(&key))
    }
}

fn checksums(folder: &Path) -> String {
    let mut find = Command::new("find");
    find.arg(folder).args(["-type", "f", "-exec", "cksum", "{}", "+"]);
    let output = find.output().expect("find runs");
    assert!(output.status.success());
    text(&output.stdout)
}

/// The vault's `damaged` has the same id as its `backup`.
pub fn recover_over_old_data(cluster: &Cluster, vault: &Vault, id: &str) {
    let line = vault.recovery_line("backup", id);
    cluster.says("recovery start", 0, &["backup salvage"]);
    cluster.says(line.split_once(" --id").expect("an id").0, 1, &[&format!("--id {id}")]);
    cluster.says("status --wait 60", 0, &[]);
    cluster.says(&format!("{line} --yes"), 1, &["the cluster works"]);
    cluster.stop();
    cluster.says(&format!("{line} --address nobody=127.0.0.1"), 1, &["no machine nobody"]);

    let data = cluster.path().join("shard-1/data");
    let files = || [checksums(&data), checksums(&vault.path("backup"))];
    let before = files();
    let verb = format!("rehearse --into {}", shown(&vault.path("rehearsal")));
    cluster.says(&vault.line(&verb, "backup"), 0, &["books balance", "withdrawals: rebook"]);
    cluster.says(&vault.line(&verb, "backup"), 1, &["needs an empty directory"]);
    let damaged = vault.recovery_line("damaged", id);
    cluster.says(&format!("{damaged} --yes"), 1, &["backup salvage", "no old data were deleted"]);
    assert_eq!(files(), before);
    cluster.says("status", 1, &["recovery is not finished"]);
    cluster.says("recovery done orders", 1, &["recovery start"]);

    let record = cluster.path().join("recovery.json");
    let begun = fs::read(&record).expect("read");
    cluster.says(&line, 0, &["shard-1/data/set-aside-", "orders: have legal orders"]);
    // As after `node rebuild`.
    fs::remove_file(data.join("log/restored")).expect("removed");
    cluster.says(&line, 0, &["shard-1 were replaced since", "already restored"]);
    let unfinished = fs::read_to_string(&record).expect("read").replace("finished", "restored");
    fs::write(&record, &unfinished).expect("written");
    cluster.says(&line, 1, &["add --despite shard-1"]);
    cluster.says(&format!("{line} --despite shard-1"), 0, &["Start it with"]);
    fs::write(&record, &unfinished).expect("written");
    fs::remove_dir_all(data.join("log")).expect("removed");
    data_dir::create(&data, Origin::Replacement, []).expect("created");
    cluster.says(&line, 0, &["shard-1 were replaced since", "Start it with"]);
    fs::remove_dir_all(data.join("log")).expect("removed");
    cluster.says(&line, 1, &["shard-1 has lost its data since"]);
    // As after a kill before this node's last rename.
    fs::write(&record, begun).expect("written");
    cluster.says(&line, 0, &["shard-2 was restored from this backup before", "is restored on"]);
    let like = format!("recovery start --yes --like {}", shown(&record));
    cluster.says(&like, 1, &["needs the backup"]);
    cluster.says(&format!("{like} --cluster {}", shown(&vault.path("auditor"))), 0, &["No task"]);
    cluster.start(&[]);
}

pub fn finish_tasks(cluster: &Cluster, vault: &Vault, id: &str) {
    cluster.says(&vault.recovery_line("backup", id), 0, &["already restored"]);
    cluster.says("status --wait 60", 0, &["recovery done orders"]);
    cluster.says("recovery done traffic security", 1, &["first finish orders, payments"]);
    cluster.says(
        "recovery done traffic orders payments withdrawals notices backup",
        0,
        &["No task"],
    );
    assert!(!text(&cluster.run_raw(&["status"]).stdout).contains("recovery done"));
}
