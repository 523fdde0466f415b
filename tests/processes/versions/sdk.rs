//! Programs that were written for the Rust SDKs of the releases, compiled with today's SDK
//! (`tests/examples/`): they pay, refund, retry, and reconcile their day.

use std::process::Command;

use super::release::Release;
use super::{FIRST, Programs, SECOND};
use crate::cluster::{Cluster, SMALL, scratch, text};

#[test]
fn programs_for_the_old_sdks_reconcile_their_day() {
    if [FIRST, SECOND].iter().any(|release| release.file("-program.rs").is_none()) {
        return;
    }
    let cluster = Cluster::up(SMALL);
    let said = run_program(FIRST, &cluster);
    let totals = "received 2500 refunded 2500";
    // "2 entries: received 2500 refunded 2500; HF says received 2500 refunded 2500"
    let expected = format!(" entries: {totals}; HF says {totals}\n");
    assert!(said.ends_with(&expected), "{said}");
    assert_eq!(run_program(SECOND, &cluster), "the shop has 36.03 GBP\n");
    cluster.run(&["books"]);
}

/// Runs the program of a release, which must succeed, and returns its standard output.
fn run_program(release: Release, cluster: &Cluster) -> String {
    let files = scratch();
    let program = Programs::today().folder().join(format!("examples/released-{release}"));
    assert!(program.is_file(), "{} is missing: run `cargo xtask check`", program.display());
    let mut command = Command::new(program);
    command.arg(cluster.path().join("client.toml")).current_dir(files.path());
    let output = command.output().expect("the program runs");
    let (said, errors) = (text(&output.stdout), text(&output.stderr));
    assert!(output.status.success(), "{said}\n{errors}");
    said
}
