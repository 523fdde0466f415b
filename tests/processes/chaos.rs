//! Short runs of `chaos`: no payment is lost, doubled or reordered, and every right holds.
//! `cargo xtask chaos` runs longer.
//!
//! Faults that this machine does not permit are left out. Network faults need root, `unshare` and
//! `tc`. If the machine has these, no network fault may be left out.

use std::process::{Command, Stdio};

use tributary_testing::needs;

use crate::cluster::{program, text};

/// Seconds of faults.
const SECONDS: &str = "20";
/// With this seed, networks are cut within these seconds.
const SEED: &str = "1";
/// Fewest faults within these seconds.
const FAULTS_MIN: u64 = 3;
/// Kinds of faults that need a private network.
const NETWORK_FAULTS: [&str; 4] = ["partition", "split", "loss", "slow network"];

#[test]
fn twenty_seconds_of_chaos_violate_no_rule_with_an_upgrade() {
    let (shown, left_out) = run(&["--upgrade", "--lasting", "2"]);
    assert_eq!(value(&shown, "cured"), Some("2"), "{shown}");
    assert!(value(&shown, "looks during outages").is_some_and(|it| it != "0"), "{shown}");
    assert!(value(&shown, "upgrade").is_some(), "{shown}");
    if needs::has("root, `unshare` and `tc` to drop packets", has_networks()) {
        assert_eq!(network_fault_count(&left_out), 0, "{shown}");
    }
}

#[test]
fn twenty_seconds_of_chaos_violate_no_rule_over_unix_sockets_with_an_operator() {
    let (shown, left_out) = run(&["--shortcuts", "--operator"]);
    assert!(value(&shown, "orders").is_some_and(|orders| orders != "0"), "{shown}");
    assert_eq!(network_fault_count(&left_out), NETWORK_FAULTS.len(), "{shown}");
}

mod long {
    use super::{run, value};
    use crate::cluster::{scratch, shown};
    use crate::versions::release::{SECOND, unpack};

    fn check(options: &[&str]) {
        let Some(archive) = SECOND.file("-data.tgz") else { return };
        let files = scratch();
        unpack(&archive, files.path());
        let stored = files.path().join(format!("{SECOND}-data/cluster"));
        let (said, _) =
            run(&[&["--features", "--calm", "6", "--stored", shown(&stored)], options].concat());
        assert!(value(&said, "rounds of features").is_some_and(|it| it != "0"), "{said}");
        let kills = value(&said, "kills beside the cluster").and_then(|it| it.parse::<u64>().ok());
        assert!(kills >= Some(3), "{said}");
        assert_eq!(value(&said, "stored merchants"), Some("62"), "{said}");
    }

    #[test]
    fn a_cluster_of_the_second_release_has_all_features_under_raft() {
        check(&["--operator"]);
    }

    #[test]
    fn a_cluster_of_the_second_release_has_all_features_under_bft() {
        check(&["--engine", "bft"]);
    }
}

/// Returns the output, and the faults that were left out.
fn run(options: &[&str]) -> (String, Vec<String>) {
    let chaos = program().with_file_name("chaos");
    let arguments = [&["--seconds", SECONDS, "--seed", SEED], options].concat();
    let output = Command::new(chaos).args(arguments).output().expect("chaos runs");
    let (report, reasons) = (text(&output.stdout), text(&output.stderr));
    let shown = format!("{report}\n{reasons}");
    assert!(output.status.success(), "{shown}");
    let figure = |what: &str| -> u64 {
        let found = value(&report, what).and_then(|found| found.parse().ok());
        found.unwrap_or_else(|| panic!("the report has no number of {what}: {shown}"))
    };
    assert_eq!(figure("violations"), 0, "{shown}");
    assert!(figure("payments acknowledged") > 0, "{shown}");
    assert!(figure("checkouts") > 0, "{shown}");
    assert!(figure("reads") > 0, "{shown}");
    assert!(figure("revoked certificates") > 0, "{shown}");
    assert!(figure("faults") >= FAULTS_MIN, "{shown}");
    let left_out = value(&report, "left out")
        .unwrap_or_else(|| panic!("the report does not list the faults left out: {shown}"));
    println!("left out: {left_out}\n{reasons}");
    if left_out.contains("clock change") {
        needs::skip("wrong clocks need libfaketime");
    }
    let left_out = left_out.split(", ").map(str::to_owned).collect();
    (shown, left_out)
}

/// How many of these kinds need a private network.
fn network_fault_count(kinds: &[String]) -> usize {
    kinds.iter().filter(|kind| NETWORK_FAULTS.contains(&kind.as_str())).count()
}

/// The value in the line `WHAT: VALUE` of the report.
fn value<'a>(report: &'a str, what: &str) -> Option<&'a str> {
    report.lines().find_map(|line| line.strip_prefix(what)?.strip_prefix(":")).map(str::trim)
}

/// Whether this machine permits private networks and has the tool that drops packets.
fn has_networks() -> bool {
    let works = |program: &str, arguments: &[&str]| {
        let mut command = Command::new(program);
        let quiet = command.args(arguments).stdout(Stdio::null()).stderr(Stdio::null());
        quiet.status().is_ok_and(|status| status.success())
    };
    works("unshare", &["--net", "--mount", "true"]) && works("tc", &["-V"])
}
