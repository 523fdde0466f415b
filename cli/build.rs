//! Names the commit for `tributary --version`.
//!
//! The sources come from a checkout, cargo's own checkouts included, or from an archive. `git
//! archive` writes the commit into `commit.txt`. Without git and without that file the version has
//! no commit. Only this package is built again when the commit changes.

use std::fs;
use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rerun-if-changed=commit.txt");
    let version = env!("CARGO_PKG_VERSION");
    let version = match archived().or_else(checked_out) {
        Some(commit) => format!("{version} ({commit})"),
        None => version.to_owned(),
    };
    println!("cargo::rustc-env=TRIBUTARY_VERSION={version}");
}

fn archived() -> Option<String> {
    let text = fs::read_to_string("commit.txt").ok()?;
    // In a checkout the file has placeholders. Its second line is for `cargo xtask package`.
    text.lines().next().filter(|line| !line.starts_with('$')).map(str::to_owned)
}

fn checked_out() -> Option<String> {
    // An unpacked archive may lie inside another project's checkout.
    if !Path::new("../.git").exists() {
        return None;
    }
    // Each commit, checkout and reset adds a line to this file. A missing file would mean a new
    // build every time.
    let log = git(&["rev-parse", "--git-path", "logs/HEAD"])?;
    if Path::new(&log).exists() {
        println!("cargo::rerun-if-changed={log}");
    }
    git(&["log", "-1", "--format=%h %cs"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}
