//! The fixture `recovery-N`: a cluster that was restored from a salvaged backup, and whose tasks are
//! partly done. It has the small files of an operator: `recovery.json`, `topology.former`, and the
//! nodes' `backups.json`.

use tributary_service::Topology;

use super::fixture::Fixture;
use super::topology;

const SALVAGED: &str = "salvaged --key-file key";
const MOVED_TO: &str = "127.0.0.2";

#[test]
fn a_recovery_of_format_1_goes_on_and_former_addresses_and_backups_stay_known() {
    let fixture = Fixture::unpack("recovery-1");
    // `topology.toml` has the old address, which would override the ledger's if it were not a former one.
    let topology = Topology::load(&fixture.path("cluster/topology.toml")).expect("a topology");
    assert_eq!(topology.relays[0].http.ip().to_string(), MOVED_TO);
    let verified = fixture.json(&format!("backup verify {SALVAGED} --cluster auditor"));
    assert!(verified["missing"][0].is_string(), "{verified}");

    fixture.start();
    let status = fixture.run("status --wait 60");
    for part in ["recovery done payments", "the last backup by \"backup\""] {
        assert!(status.contains(part), "{status}");
    }
    assert!(!status.contains("recovery done orders"), "{status}");

    fixture.run("recovery done security payments withdrawals notices traffic backup");
    assert!(!fixture.run("status --wait 60").contains("recovery done"));
    fixture.run("pay ann shop 1.00");
    fixture.check_shop("300");
}

pub fn write(fixture: &Fixture) {
    topology::write(fixture);
    fixture.run_all(&[
        "cluster up",
        &format!("machines set-address relay-1 {MOVED_TO} --cluster operator"),
        "pay ann shop 2.00",
        "backup new-key key",
        "certificates issue auditor backup --out auditor",
    ]);
    fixture.check_shop("200");
    let id = fixture.id_of(&format!("backup salvage {SALVAGED} --cluster auditor"));
    fixture.run("cluster down");
    for node in ["shard-1", "hf-1"] {
        std::fs::remove_dir_all(fixture.path(&format!("cluster/{node}/data"))).expect("removed");
    }
    fixture.run_all(&[
        &format!("recovery start {SALVAGED} --id {id} --yes"),
        "cluster up",
        "recovery done orders",
        "backup create later --key-file key --cluster auditor",
    ]);
    std::fs::remove_dir_all(fixture.path("later")).expect("removed");
    fixture.run("cluster down");
}
