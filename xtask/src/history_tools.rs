//! The programs that tests of the history need, and that Debian lacks: DuckDB and SeaweedFS.
//!
//! They are installed into a folder of the cache, which [`command::program`] appends to the path. One
//! that is installed already is used as it is.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use anyhow::{Context as _, Result};

use crate::command::{self, program, run};
use crate::scripts;
use crate::setup::{self, is_program};

/// Its makers publish it as a package of Python.
const DUCKDB: &str = "duckdb-cli==2.0.1";
const SEAWEEDFS_VERSION: &str = "4.18";
const SEAWEEDFS_RELEASES: &str = "https://github.com/seaweedfs/seaweedfs/releases/download";
const CONDA_PROGRAMS: [&str; 3] = ["micromamba", "mamba", "conda"];

/// It needs Python.
pub fn install() -> Result<()> {
    command::all([
        install_one("duckdb", "duckdb_cli/duckdb", fetch_duckdb),
        install_one("weed", "bin/weed", fetch_seaweedfs),
    ])
}

/// `fetch` fills a new folder, in which the program is at `within`.
fn install_one(name: &str, within: &str, fetch: fn(&Path) -> Result<()>) -> Result<()> {
    let folder = command::programs_dir()?;
    if is_program(name) || folder.join(name).is_file() {
        return Ok(());
    }
    println!("installing {name} once, into {}", folder.display());
    let scratch = folder.join(format!("installing-{name}-{}", std::process::id()));
    fs::create_dir_all(&scratch).with_context(|| scratch.display().to_string())?;
    let (fetched, copy) = (scratch.join("fetched"), scratch.join(name));
    let installed = fetch(&fetched).and_then(|()| {
        fs::copy(fetched.join(within), &copy)?;
        fs::set_permissions(&copy, fs::Permissions::from_mode(0o755))?;
        Ok(fs::rename(&copy, folder.join(name))?)
    });
    fs::remove_dir_all(&scratch).with_context(|| scratch.display().to_string())?;
    installed.with_context(|| format!("cannot install {name}: put it on the path yourself"))
}

fn fetch_duckdb(folder: &Path) -> Result<()> {
    let python = scripts::install_tools()?.join("venv/bin/python");
    let pip = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-deps"];
    run(program(python).args(pip).arg("--target").arg(folder).arg(DUCKDB))
}

/// From conda-forge if this machine has a program for it, and otherwise from its makers.
fn fetch_seaweedfs(folder: &Path) -> Result<()> {
    if let Some(conda) = CONDA_PROGRAMS.into_iter().find(|name| is_program(name)) {
        let create = ["create", "--quiet", "--yes", "--override-channels", "--channel=conda-forge"];
        let package = format!("seaweedfs={SEAWEEDFS_VERSION}");
        return run(program(conda).args(create).arg("--prefix").arg(folder).arg(package));
    }
    setup::install_program("curl", "curl")?;
    let machine = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
    let url = format!("{SEAWEEDFS_RELEASES}/{SEAWEEDFS_VERSION}/linux_{machine}.tar.gz");
    let (programs, archive) = (folder.join("bin"), folder.join("archive.tar.gz"));
    fs::create_dir_all(&programs)?;
    run(program("curl")
        .args(["--fail", "--location", "--silent", "--show-error", &url, "-o"])
        .arg(&archive))?;
    run(program("tar").arg("-xzf").arg(archive).arg("-C").arg(programs))
}
