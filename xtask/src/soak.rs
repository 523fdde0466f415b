//! `cargo xtask soak`: builds the programs and starts the soak test of `tests/chaos/soak.rs`.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use clap::Args;

use crate::{command, needs, setup};

/// The commit of release 0.3.
const RELEASE: &str = "217d6ac";

#[derive(Args)]
pub struct Options {
    /// Minutes of load
    #[arg(long, default_value_t = 90)]
    minutes: u32,
    /// Requests per second
    #[arg(long, default_value_t = 100)]
    rate: u32,
    /// The `tributary` with which the cluster begins [default: release 0.3, from ../shared]
    #[arg(long, value_name = "PROGRAM")]
    from: Option<PathBuf>,
}

pub fn run(options: &Options) -> Result<()> {
    let target = command::target_dir()?;
    let folder = target.join("soak");
    let from =
        options.from.as_ref().map_or_else(|| unpack(&folder), |it| Ok(it.canonicalize()?))?;
    needs::provide("soak")?;
    setup::prepare_build()?;
    let mut build = command::cargo(["build", "--release", "--locked", "--workspace"]);
    command::run(build.args(["--bin", "tributary", "--bin", "chaos"]))?;
    let (minutes, rate) = (options.minutes.to_string(), options.rate.to_string());
    let mut soak = command::program(target.join("release/chaos"));
    soak.args(["soak", "--minutes", &minutes, "--rate", &rate]);
    command::run(soak.arg("--from").arg(from).arg("--report").arg(folder))
}

/// Returns the release's program.
fn unpack(folder: &Path) -> Result<PathBuf> {
    let archive = command::root().join(format!("../shared/releases/{RELEASE}.tar.xz"));
    ensure!(archive.is_file(), "name the program of an earlier release with --from");
    fs::create_dir_all(folder)?;
    command::run(command::program("tar").arg("-xf").arg(archive).arg("-C").arg(folder))?;
    Ok(folder.join(RELEASE).join("tributary"))
}
