//! `cargo xtask pages`: tests the web pages in Chromium, on a running demo.

use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::command::{self, program, run};
use crate::{scripts, setup};

const PROGRAMS: [(&str, &str); 1] = [("chromium", "chromium")];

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
    scripts::install_programs(&PROGRAMS)?;
    check(&scripts::program_or_built(options.program.as_deref())?, options.screenshots.as_deref())
}

/// For `cargo xtask test`, which has built the programs.
pub fn gate() -> Result<()> {
    match scripts::install_programs(&PROGRAMS) {
        Err(error) if !setup::can_install() => {
            println!("the pages are not tested in a browser: {error:#}");
            Ok(())
        }
        installed => installed.and_then(|()| check(&scripts::built_program()?, None)),
    }
}

fn check(tributary: &Path, screenshots: Option<&Path>) -> Result<()> {
    let tools = scripts::install_tools()?;
    let python = |words: &str| {
        let mut python = program(tools.join("venv/bin/python"));
        python.current_dir(command::root().join("tests/browser"));
        python.args(["-B", "-m"]).args(words.split(' '));
        python
    };
    run(&mut python("ruff check --no-cache"))?;
    run(&mut python("ruff format --no-cache --diff"))?;
    let mut tests = python("unittest --verbose");
    tests.env("TRIBUTARY", tributary).env("AXE", tools.join("node_modules/axe-core/axe.min.js"));
    if let Some(folder) = screenshots {
        std::fs::create_dir_all(folder)?;
        tests.env("SCREENSHOTS", std::path::absolute(folder)?);
    }
    run(tests.env("no_proxy", "127.0.0.1"))
}
