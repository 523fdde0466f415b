//! The programs that tests of the history need, and that Debian lacks: DuckDB and SeaweedFS.

use std::path::Path;

use anyhow::Result;

use crate::command::{self, program, run};
use crate::programs::{self, MACHINE};
use crate::scripts;

/// Its makers publish it as a package of Python.
const DUCKDB: &str = "duckdb-cli==2.0.1";
const SEAWEEDFS_VERSION: &str = "4.18";
const SEAWEEDFS_RELEASES: &str = "https://github.com/seaweedfs/seaweedfs/releases/download";

/// It needs Python.
pub fn install() -> Result<()> {
    let package = format!("seaweedfs={SEAWEEDFS_VERSION}");
    let url = format!("{SEAWEEDFS_RELEASES}/{SEAWEEDFS_VERSION}/linux_{MACHINE}.tar.gz");
    command::all([
        programs::install("duckdb", "duckdb_cli/duckdb", fetch_duckdb),
        programs::install_released("weed", &package, &url, 0),
    ])
}

fn fetch_duckdb(folder: &Path) -> Result<()> {
    let python = scripts::install_tools()?.join("venv/bin/python");
    let pip = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-deps"];
    run(program(python).args(pip).arg("--target").arg(folder).arg(DUCKDB))
}
