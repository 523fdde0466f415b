//! Installs programs that Debian lacks.
//!
//! They go into a folder of the cache, which [`command::program`] appends to the path. One that is
//! installed already is used as it is.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use anyhow::{Context as _, Result};

use crate::command::{self, program, run};
use crate::setup::{self, is_program};

const CONDA_PROGRAMS: [&str; 3] = ["micromamba", "mamba", "conda"];
/// This machine, as releases of programs in Go name it.
pub const MACHINE: &str = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };

/// From the package of conda-forge if this machine has a program for it, and otherwise from the makers'
/// `url`. That is the program itself, or a `.tar.gz` in which it lies `depth` folders deep.
pub fn install_released(name: &str, package: &str, url: &str, depth: u8) -> Result<()> {
    install(name, &format!("bin/{name}"), |folder| {
        if let Some(conda) = CONDA_PROGRAMS.into_iter().find(|name| is_program(name)) {
            let create =
                ["create", "--quiet", "--yes", "--override-channels", "--channel=conda-forge"];
            return run(program(conda).args(create).arg("--prefix").arg(folder).arg(package));
        }
        setup::install_program("curl", "curl")?;
        let (programs, download) = (folder.join("bin"), folder.join("download"));
        fs::create_dir_all(&programs)?;
        let options = ["--fail", "--location", "--silent", "--show-error", url, "-o"];
        run(program("curl").args(options).arg(&download))?;
        if !url.ends_with(".tar.gz") {
            return Ok(fs::rename(download, programs.join(name))?);
        }
        let strip = format!("--strip-components={depth}");
        run(program("tar").arg("-xzf").arg(download).arg(strip).arg("-C").arg(programs))
    })
}

/// `fetch` fills a new folder, in which the program is at `within`.
pub fn install(name: &str, within: &str, fetch: impl FnOnce(&Path) -> Result<()>) -> Result<()> {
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
