//! Licences, bans, sources and advisories of the dependency tree.
//!
//! `cargo-deny` checks them by the rules in `deny.toml`. A pinned version is built once into the
//! user's cache.

use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, Result};

use crate::command;
use crate::tally::Tally;

const VERSION: &str = "0.20.2";

/// Longest time to fetch the advisory database from its host.
const FETCH_SECONDS_MAX: &str = "60";

/// Checks licences, bans and sources. This needs no network.
pub fn check_tree() -> Result<()> {
    let mut deny = command::program(install()?);
    deny.args(["--locked", "check", "licenses", "bans", "sources", "--hide-inclusion-graph"]);
    command::run(&mut deny)
}

/// Checks the security advisories. Skips the check if their database cannot be reached.
pub fn check_advisories(tally: &mut Tally) -> Result<()> {
    let binary = install()?;
    let mut fetch = command::program("timeout");
    fetch.arg(FETCH_SECONDS_MAX).arg(&binary).args(["fetch", "db"]);
    if !command::succeeds(&mut fetch) {
        tally.omissions.push("their database cannot be reached from this machine".to_owned());
        return Ok(());
    }
    // The database is fetched already. `--offline` avoids a second fetch that could fail.
    command::run(command::program(binary).args(["--offline", "check", "advisories"]))
}

/// The path of the pinned `cargo-deny`, which is built first if it is missing.
fn install() -> Result<PathBuf> {
    // Both checks run side by side.
    static INSTALLING: Mutex<()> = Mutex::new(());
    let _alone = INSTALLING.lock().unwrap_or_else(PoisonError::into_inner);
    let tools = command::tools_dir()?;
    let binary = tools.join("bin").join("cargo-deny");
    if is_current(&binary) {
        return Ok(binary);
    }
    println!("building cargo-deny {VERSION} once, into {}", tools.display());
    // With a build folder of its own, the next run can continue an interrupted build, and cargo
    // does not rebuild this workspace.
    let build = tools.join("target");
    let mut cargo = command::background_cargo(&["install", "--locked", "--force", "cargo-deny"]);
    cargo.args(["--version", VERSION]).arg("--root").arg(&tools).env("CARGO_TARGET_DIR", &build);
    // It runs for seconds, and optimizing it takes minutes.
    cargo.arg("--debug").env("CARGO_PROFILE_DEV_DEBUG", "false");
    command::run(&mut cargo).context("cargo-deny is needed and could not be built")?;
    std::fs::remove_dir_all(&build).with_context(|| format!("removing {}", build.display()))?;
    Ok(binary)
}

fn is_current(binary: &Path) -> bool {
    let version = command::program(binary).arg("--version").output();
    version.is_ok_and(|output| {
        String::from_utf8_lossy(&output.stdout).split_whitespace().nth(1) == Some(VERSION)
    })
}
