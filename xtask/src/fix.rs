//! `cargo xtask fix`: the only command that rewrites sources.

use anyhow::Result;

use crate::{command, needs, reference};

/// Formats, applies clippy's machine-applicable suggestions, formats again, and writes the generated
/// files. If a step fails, earlier changes stay.
pub fn run() -> Result<()> {
    needs::provide("fix")?;
    // Code that does not compile yet can still be formatted, so this comes first.
    format()?;
    command::run(&mut command::cargo([
        "clippy",
        "--fix",
        "--allow-dirty",
        "--allow-staged",
        "--release",
        "--workspace",
        "--all-targets",
    ]))?;
    format()?;
    reference::run(&reference::Options::default())
}

fn format() -> Result<()> {
    command::run(&mut command::cargo(["fmt", "--all"]))
}
