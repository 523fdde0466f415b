//! New currencies get the decimals of ISO 4217, and doubtful ones a warning.

use super::machine::Site;
use crate::cluster::Cluster;

#[test]
fn assets_add_knows_iso_4217() {
    let cluster = Cluster::up(&["--chains", "1", "--replicas", "1", "--relays", "1"]);
    let jpy = "warning: JPY (Japanese yen) has 0 decimals in ISO 4217, not 2.";
    cluster.says("assets add kwd", 0, &["KWD 3 4"]);
    cluster.says("assets add JPY --decimals 2", 0, &[jpy, "JPY 2 5"]);
    cluster.says("assets add JPY", 0, &[jpy, "JPY 2 5"]);
    cluster.says("assets add GPB", 2, &["did you mean GBP", "--decimals N"]);
    cluster.says("assets add GPB --decimals 2", 0, &["warning: GPB", "mean GBP", "GPB 2 6"]);
    cluster.says("assets add X-MILES", 2, &["--decimals N"]);
    for line in ["assets add X-MILES --decimals 0", "assets add KWD", "assets add CHF --decimals 2"]
    {
        let output = cluster.run_raw(&line.split(' ').collect::<Vec<_>>());
        assert!(output.status.success() && output.stderr.is_empty(), "{line}: {output:?}");
    }
}

#[test]
fn deploy_create_knows_iso_4217() {
    let site = Site::new();
    let mut alpha = site.machine("alpha");
    alpha.says("tributary deploy init alpha --address 10.20.1.10", 0, "");
    let create =
        "tributary deploy create alpha.json --settlement-interval 2s --currency KWD --currency";
    alpha.says(&format!("{create} GPB"), 2, "did you mean GBP");
    assert!(!alpha.etc().join("ca").exists());
    alpha.says(&format!("{create} JPY:2"), 0, "warning: JPY (Japanese yen) has 0 decimals");
    alpha.edit("bundle.json", |bundle| {
        assert_eq!(bundle["genesis"]["parameters"]["settlement_interval_ms"], 2_000);
        let assets = &bundle["genesis"]["assets"];
        assert_eq!([&assets[0]["scale"], &assets[1]["scale"]], [3, 2]);
    });
}
