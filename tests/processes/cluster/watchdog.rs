//! Stops and removes the cluster of a test that is killed, by Ctrl-C or at its time limit.

use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use super::{Cluster, SMALL, program};

/// Only the test holds the other end of the script's input, so `read` returns when the test dies.
const SCRIPT: &str = r#"read -r _; "$0" cluster down; command -p rm -r -- "$1""#;

/// It ends without effect when it is dropped.
pub struct Watchdog(Child);

impl Watchdog {
    pub fn start(cluster: &Path, scratch: &Path) -> Self {
        let mut shell = Command::new("sh");
        shell.args(["-c", SCRIPT]).arg(program()).arg(scratch).env("TRIBUTARY_CLUSTER", cluster);
        shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        // A signal to the test's process group must not reach it.
        Self(shell.process_group(0).spawn().expect("sh starts"))
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).expect("the watchdog ends");
    }
}

#[test]
fn a_killed_test_leaves_no_cluster_behind() {
    let mut cluster = Cluster::up(SMALL);
    let router = cluster.pid("router-1").unwrap();
    // Waiting closes the pipe, as the test's death would.
    assert!(cluster.watchdog.0.wait().unwrap().success());
    assert!(!cluster.path().exists());
    assert!(!Path::new(&format!("/proc/{router}/exe")).exists());
}
