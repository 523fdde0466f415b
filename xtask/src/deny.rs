//! Licences, bans, sources and advisories of the dependency tree.
//!
//! `cargo-deny` checks them by the rules in `deny.toml`.

use std::path::PathBuf;

use anyhow::Result;

use crate::command;
use crate::tally::Tally;

/// Longest time to fetch the advisory database from its host.
const FETCH_SECONDS_MAX: &str = "60";

/// Checks licences, bans and sources. This needs no network.
pub fn check_tree() -> Result<()> {
    let mut deny = command::program(pinned()?);
    deny.args(["--locked", "check", "licenses", "bans", "sources", "--hide-inclusion-graph"]);
    command::run(&mut deny)
}

/// Checks the security advisories. Skips the check if their database cannot be reached.
pub fn check_advisories(tally: &mut Tally) -> Result<()> {
    let binary = pinned()?;
    let mut fetch = command::program("timeout");
    fetch.arg(FETCH_SECONDS_MAX).arg(&binary).args(["fetch", "db"]);
    if !command::succeeds(&mut fetch) {
        tally.omissions.push("their database cannot be reached from this machine".to_owned());
        return Ok(());
    }
    // The database is fetched already. `--offline` avoids a second fetch that could fail.
    command::run(command::program(binary).args(["--offline", "check", "advisories"]))
}

/// The pinned version, whatever other one is on the path.
fn pinned() -> Result<PathBuf> {
    Ok(command::programs_dir()?.join("cargo-deny"))
}
