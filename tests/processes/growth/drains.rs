//! A chain whose drain was aborted gets no slots unless the operator names it, or no other can.

use std::fs;

use nix::sys::signal::Signal;

use crate::cluster::Cluster;

#[test]
fn no_plan_fills_a_chain_whose_drain_was_aborted() {
    let cluster = Cluster::up(&["--chains", "3", "--replicas", "1", "--relays", "1"]);
    let receivers = |line: &str| {
        let line = format!("chain {line} --dry-run");
        let plan = cluster.json(&line.split(' ').collect::<Vec<_>>());
        let ranges = plan.as_array().expect("ranges").iter();
        ranges.map(|range| range["to"].as_u64().expect("a chain")).collect::<Vec<_>>()
    };
    let notes = cluster.path().join("drains.json");
    // No slot moves, so only the notes know of the drain: those of its order, or of its abort.
    cluster.signal("relay-1", Signal::SIGSTOP);
    assert_eq!(receivers("drain 3"), [1, 2]);
    cluster.says("chain drain 2 --no-wait", 0, &[]);
    assert_eq!(fs::read_to_string(&notes).unwrap(), "{\n  \"2\": \"drain\"\n}");
    fs::remove_file(&notes).unwrap();
    cluster.says("operations abort 1", 0, &[]);
    cluster.signal("relay-1", Signal::SIGCONT);
    assert_eq!(receivers("drain 3"), [1]);
    assert_eq!(receivers("drain 3 --into 2"), [2]);

    // As far as a drain gets before an abort. Without notes, the route table shows it.
    cluster.says("chain move --slots 5461-5999 --to 1", 0, &[]);
    assert_eq!(receivers("drain 3"), [1]);
    let noted = fs::read(&notes).unwrap();
    fs::write(&notes, "{").unwrap();
    let unnoted = ["cannot read", "Chain 2 gets no slots, because it has lost its first slots"];
    cluster.says("chain drain 3 --dry-run", 0, &unnoted);
    // Balancing makes no such guess.
    let balance = || cluster.json(&["chain", "balance", "--dry-run"]);
    assert_eq!(balance()["chains"][1]["takes_part"], true);
    fs::write(&notes, noted).unwrap();
    assert_eq!(balance()["chains"][1]["takes_part"], false);

    let avoided = "Chain 2 gets no slots, because its drain was aborted";
    cluster.says("chain drain 3", 0, &[avoided, "2 active 4922", "3 active 0"]);
    let only = "warning: no other chain that stays has slots, so chain 2 takes them";
    cluster.says("chain drain 1 --dry-run", 0, &[only]);
    assert_eq!(receivers("drain 1"), [2, 2]);

    // A chain that the operator names as a receiver stays. So does one that gives single slots.
    cluster.says("chain move --slots 0 --to 2", 0, &[]);
    cluster.says("chain move --slots 1 --to 3", 0, &[]);
    cluster.says("chain move --slots 6000 --to 3", 0, &[]);
    assert!(receivers("drain 1").contains(&2));
    assert!(receivers("drain 3").contains(&2));
}
