//! What the tests in Python and TypeScript need: their tools, and the program that they test.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::command::{self, program, run};
use crate::setup;

const PROGRAMS: [(&str, &str); 3] =
    [("python3", "python3-venv"), ("node", "nodejs"), ("npm", "npm")];
const PYTHON_TOOLS: [&str; 7] = [
    "aiohttp==3.14.5",
    "flit_core==3.12.0",
    "mypy==2.5.0",
    "playwright==1.66.1",
    "pyarrow==27.0.0",
    "ruff==0.17.8",
    "standardwebhooks==1.4.2",
];
const NODE_TOOLS: [&str; 6] = [
    "@eslint/js@9.39.5",
    "@types/node@18.19.130",
    "axe-core@4.14.1",
    "eslint@9.39.5",
    "typescript@5.9.3",
    "typescript-eslint@8.74.0",
];
pub const NPM_INSTALL: [&str; 5] =
    ["install", "--no-audit", "--no-fund", "--ignore-scripts", "--loglevel=error"];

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

/// Installs Python and Node, and `more`: programs with their Debian packages.
pub fn install_programs(more: &[(&str, &'static str)]) -> Result<()> {
    setup::install_tools(&[&PROGRAMS, more].concat())?;
    // Debian's python3 has no `ensurepip` without this package, which brings no program to look for.
    if !command::succeeds(program("python3").args(["-c", "import ensurepip"])) {
        setup::install_tools(&[("ensurepip", "python3-venv")])?;
    }
    Ok(())
}

/// Returns their folder. Its name has the versions, so checkouts with other versions keep theirs.
pub fn install_tools() -> Result<PathBuf> {
    let pins = PYTHON_TOOLS.iter().chain(&NODE_TOOLS);
    let versions: Vec<_> = pins.filter_map(|pin| pin.rsplit(['=', '@']).next()).collect();
    let tools = command::tools_dir()?.join(format!("scripts-{}", versions.join("-")));
    fs::create_dir_all(&tools)?;
    let lock = File::create(tools.join("lock"))?;
    lock.lock()?;
    let (complete, python) = (tools.join("complete"), tools.join("venv/bin/python"));
    if !complete.exists() || !python.exists() {
        println!("installing the tools of Python and Node once, into {}", tools.display());
        run(program("python3").args(["-m", "venv", "--clear"]).arg(tools.join("venv")))?;
        let pip = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check"];
        run(program(python).args(pip).args(PYTHON_TOOLS))?;
        run(program("npm").args(NPM_INSTALL).arg("--prefix").arg(&tools).args(NODE_TOOLS))?;
        File::create(complete)?;
    }
    Ok(tools)
}
