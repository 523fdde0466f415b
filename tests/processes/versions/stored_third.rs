//! The consortium that 217d6ac stored. The release's script starts it with today's program, repeats
//! every stored question, and goes on with payments, clearing and the warehouse.

use std::process::Command;

use tributary_testing::needs;

use super::release::{Programs, THIRD, write_script};
use crate::cluster::{Cluster, program, scratch, shown, text};

/// 2026-12-31T04:00:00Z, within an hour after it was stopped.
const SOON_AFTER: u64 = 1_798_689_600;

#[test]
fn the_consortium_of_the_third_release_opens_whole_and_goes_on() {
    let [Some(script), Some(data)] = ["-check.sh", "-data.tgz"].map(|it| THIRD.file(it)) else {
        return;
    };
    // Its certificates expire, and the script does not renew them. So the program's clock is set back.
    let mut clock = Cluster::in_directory(scratch());
    if !needs::has_program("python3") || !clock.set_clock(SOON_AFTER) {
        return;
    }
    let variables = clock.environment.iter().map(|(name, value)| format!("{name}='{value}' "));
    let (variables, launcher) =
        (String::from_iter(variables), clock.path().with_file_name("tributary"));
    write_script(
        &launcher,
        &format!("#!/bin/sh\nexec env {variables}'{}' \"$@\"\n", shown(&program())),
    );

    let mut bash = Command::new("bash");
    let output =
        bash.args([script, launcher, data]).env("GLIBC_TUNABLES", "").output().expect("bash runs");
    let is_whole = output.status.success() && text(&output.stdout).starts_with("opened whole");
    assert!(is_whole, "{}", Programs::today().failure(&output));
}
