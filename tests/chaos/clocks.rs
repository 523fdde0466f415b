//! Wrong clocks of nodes. Every node process runs with libfaketime, which reads the offset of the
//! wall clock from a file once a second. Monotonic clocks and the clocks of clients stay correct.

use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use anyhow::{Result, ensure};
use tributary_testnet::FAKETIME_LIBRARY;

/// The file with the clock offset, beside the node's configuration.
const OFFSET_FILE: &str = "clock-offset";

/// The supervisor starts nodes, and only nodes, through `nice`. This writes a wrapper of that name.
/// It uses `exec`, so the process id does not change. Its last argument is the configuration.
pub fn wrap(folder: &Path, library: &Path) -> Result<()> {
    let (wrapper, library) = (folder.join("nice"), library.display());
    let script = format!(
        "#!/bin/sh\n\
         for config; do :; done\n\
         export PATH=\"${{PATH#*:}}\" FAKETIME_TIMESTAMP_FILE=\"${{config%/*}}/{OFFSET_FILE}\"\n\
         export FAKETIME_CACHE_DURATION=1 FAKETIME_DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1\n\
         export LD_PRELOAD=\"{library}\"\n\
         exec nice \"$@\"\n"
    );
    fs::write(&wrapper, script)?;
    Ok(fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o755))?)
}

/// The `PATH` with which the wrapper in this folder is found first.
pub fn search_path(folder: &Path) -> OsString {
    let parts = [folder.into(), std::env::var_os("PATH").unwrap_or_default()];
    parts.join(std::ffi::OsStr::new(":"))
}

/// Fails if a node runs without the library: its clock would never be wrong.
pub fn check(pid: i32) -> Result<()> {
    let maps = fs::read_to_string(format!("/proc/{pid}/maps"))?;
    ensure!(maps.contains(FAKETIME_LIBRARY), "process {pid} has not loaded libfaketime");
    Ok(())
}

/// Sets the clock offset of a node. It takes effect within a second and outlives restarts.
pub fn set(node: &Path, offset_ms: i64) -> Result<()> {
    let draft = node.join(format!("{OFFSET_FILE}.new"));
    let sign = if offset_ms < 0 { '-' } else { '+' };
    let (seconds, rest) = (offset_ms.unsigned_abs() / 1_000, offset_ms.unsigned_abs() % 1_000);
    fs::write(&draft, format!("{sign}{seconds}.{rest:03}\n"))?;
    fs::rename(&draft, node.join(OFFSET_FILE))?;
    Ok(())
}
