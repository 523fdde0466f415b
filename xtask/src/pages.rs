//! `cargo xtask pages`: tests the web pages in Chromium, on a running demo.

use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::command::{self, program, run};
use crate::tally::{Runner, Tally};
use crate::{needs, scripts};

#[derive(clap::Args)]
pub struct Options {
    /// Store a picture of every page in this folder, and print its size and time
    #[arg(long, value_name = "FOLDER")]
    screenshots: Option<PathBuf>,
    /// Test with this `tributary`, instead of building it
    #[arg(long)]
    program: Option<PathBuf>,
}

pub fn run_task(options: &Options) -> Result<()> {
    needs::provide("pages")?;
    let tributary = scripts::program_or_built(options.program.as_deref())?;
    check(&tributary, options.screenshots.as_deref(), &mut Tally::default())
}

pub fn check(tributary: &Path, screenshots: Option<&Path>, tally: &mut Tally) -> Result<()> {
    let tools = needs::scripts_dir()?;
    let python = |words: &str| {
        let mut python = program(tools.join("venv/bin/python"));
        python.current_dir(command::root().join("tests/browser"));
        python.args(["-B", "-m"]).args(words.split(' '));
        python
    };
    let lints = ["ruff check --no-cache", "ruff format --no-cache --diff"];
    let linted = command::all(lints.map(|words| run(&mut python(words))));
    let mut tests = python("unittest --verbose");
    tests.env("TRIBUTARY", tributary).env("AXE", tools.join("node_modules/axe-core/axe.min.js"));
    if let Some(folder) = screenshots {
        std::fs::create_dir_all(folder)?;
        tests.env("SCREENSHOTS", std::path::absolute(folder)?);
    }
    command::all([linted, tally.run(Runner::Unittest, tests.env("no_proxy", "127.0.0.1"))])
}
