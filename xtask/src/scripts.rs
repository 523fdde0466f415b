//! What the tests in Python and TypeScript share: the options of npm, and the program that they test.

use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::command::{self, run};
use crate::setup;

pub const NPM_OPTIONS: [&str; 4] =
    ["--no-audit", "--no-fund", "--ignore-scripts", "--loglevel=error"];

/// Without a given `tributary`, it builds one.
pub fn program_or_built(given: Option<&Path>) -> Result<PathBuf> {
    if given.is_none() {
        setup::prepare_build()?;
        build_programs(&[])?;
    }
    program_or_last_built(given)
}

/// Builds all programs and `more` targets. The features of the whole workspace avoid a second build.
pub fn build_programs(more: &[&str]) -> Result<()> {
    run(command::cargo(["build", "--release", "--locked", "--workspace", "--bins"]).args(more))
}

pub fn program_or_last_built(given: Option<&Path>) -> Result<PathBuf> {
    given.map_or_else(built_program, |path| Ok(std::path::absolute(path)?))
}

pub fn built_program() -> Result<PathBuf> {
    Ok(command::target_dir()?.join("release/tributary"))
}
