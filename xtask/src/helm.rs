//! `cargo xtask helm`: installs the tools of `tests/helm`, checks its Python, and runs it.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use crate::command::{self, program, run};
use crate::tally::{Runner, Tally};
use crate::{needs, scripts};

#[derive(clap::Args)]
pub struct Options {
    /// Test with this `tributary`, instead of building it
    #[arg(long)]
    program: Option<PathBuf>,
}

pub fn run_task(options: &Options) -> Result<()> {
    needs::provide("helm")?;
    check(&scripts::program_or_built(options.program.as_deref())?, &mut Tally::default())
}

pub fn check(tributary: &Path, tally: &mut Tally) -> Result<()> {
    let tools = needs::scripts_dir()?;
    let mut tests = python(&tools, "unittest --verbose");
    command::all([lint(&tools), tally.run(Runner::Unittest, tests.env("TRIBUTARY", tributary))])
}

fn lint(tools: &Path) -> Result<()> {
    let lints = [
        "ruff check --no-cache",
        "ruff format --no-cache --diff",
        "mypy --strict --cache-dir=/dev/null .",
    ];
    command::all(lints.map(|words| run(&mut python(tools, words))))
}

fn python(tools: &Path, words: &str) -> Command {
    let mut python = program(tools.join("venv/bin/python"));
    python.current_dir(command::root().join("tests/helm"));
    python.args(["-B", "-m"]).args(words.split(' '));
    python
}
