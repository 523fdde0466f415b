//! Running chains change from Raft to BFT.

use std::thread;

use super::WAIT;
use crate::cluster::{Cluster, scratch, shown, wait_until};
use crate::data::{Data, payments, slice};
use crate::import::check_totals;

/// The file grows in so many steps at most, so that an import runs for as long as the switches take.
const STEPS: usize = 60;

#[test]
fn the_retail_data_are_right_to_the_penny_across_a_switch_and_proofs_cross_it() {
    let (files, parts) = (scratch(), scratch());
    let data = payments(files.path());
    let cluster = Cluster::up(&["--chains", "2", "--replicas", "4", "--relays", "1"]);
    let import = |data: &Data| {
        let report = cluster.json(&["import", shown(&data.path)]);
        assert_eq!(report["outcomes"]["committed"], data.rows, "{report}");
    };
    let import_step = |step| import(&slice(parts.path(), data.rows * step / STEPS));
    cluster.says("accounts open ann --currency GBP", 0, &[]);
    let before = cluster.id_of("pay issuer ann 1.00 --key before");
    import_step(STEPS / 4);
    thread::scope(|scope| {
        let switch = |chain| cluster.says(&format!("chain engine {chain} bft --yes"), 0, &[]);
        let switching = scope.spawn(move || [3, 1, 2].map(switch));
        (STEPS / 4 + 1..STEPS).take_while(|_| !switching.is_finished()).for_each(import_step);
    });
    assert_eq!(cluster.of_chains("engine"), ["bft"; 3]);
    import(&data);
    check_totals(&cluster, &data.totals);

    // An empty disk begins under Raft, as the genesis says.
    cluster.replace_disk("shard-4");
    assert_eq!(cluster.id_of("pay issuer ann 1.00 --key before"), before);
    for id in [before, cluster.id_of("pay issuer ann 2.00")] {
        cluster.check_proof(&format!("payment {id}"));
    }
    cluster.check_proof(&format!("merchant {}", data.totals.keys().next().unwrap()));
    cluster.says("chain engine 1 raft", 1, &[]);
}

#[test]
fn under_a_charter_a_switch_needs_a_resolution() {
    let options = "--chains 1 --relays 1 --replicas 4 --institutions alpha,bravo --charter 2";
    let cluster = Cluster::up(&options.split(' ').collect::<Vec<_>>());
    let by =
        |name: &str, line: &str| format!("--cluster {}/institutions/{name} {line}", cluster.dir());
    assert_eq!(cluster.of_chains("tolerated_liars"), [0; 2]);
    cluster.says(&by("alpha", "chain engine 1 bft --yes"), 1, &["needs 2 members"]);
    let draft = cluster.page("charter/propose/engine?chain=1");
    assert!(
        draft.contains("for good") && draft.contains("propose -- chains engine 1 bft"),
        "{draft}"
    );
    let id = cluster.id_of(&by("alpha", "propose -- chain engine 1 bft"));
    assert_eq!(cluster.of_chains("engine"), ["raft"; 2]);
    cluster.says(&by("bravo", &format!("approve {id}")), 0, &[]);
    wait_until("chain 1 switches", WAIT, || cluster.of_chains("engine") == ["bft", "raft"]);
    cluster.open_market();
    cluster.says("pay ann shop 2.00", 0, &["committed"]);
    cluster.says("merchants --settled", 0, &["2.00 GBP"]);
    let status = cluster.run(&["status", "--wait", "120"]);
    assert!(status.contains("seats") && !status.contains("uses_bft"), "{status}");
}
