//! A program that was written for the SDK of the last release, compiled with today's SDK
//! (`tests/examples/released.rs`): it pays, refunds, retries, and reconciles its day.

use std::process::Command;

use super::release::{Programs, releases};
use crate::cluster::{Cluster, SMALL, scratch, text};

#[test]
fn a_program_for_the_old_sdk_reconciles_its_day() {
    if releases().is_none() {
        return;
    }
    let files = scratch();
    let program = Programs::today().folder().join("examples/released");
    assert!(program.is_file(), "{} is missing: run `cargo xtask test`", program.display());
    let cluster = Cluster::up(SMALL);
    let mut command = Command::new(program);
    command.arg(cluster.path().join("client.toml")).current_dir(files.path());
    let output = command.output().expect("the program runs");
    let (said, errors) = (text(&output.stdout), text(&output.stderr));
    assert!(output.status.success(), "{said}\n{errors}");
    let totals = "received 2500 refunded 2500";
    // "2 entries: received 2500 refunded 2500; HF says received 2500 refunded 2500"
    let expected = format!(" entries: {totals}; HF says {totals}\n");
    assert!(said.ends_with(&expected), "{said}");
    cluster.run(&["books"]);
}
