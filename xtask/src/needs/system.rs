//! The programs and packages of this machine's distribution.

use std::path::{Path, PathBuf};
use std::{env, fs};

use anyhow::Result;

use crate::command;

/// Searches the user's path.
#[must_use]
pub fn find_program(name: &str) -> Option<PathBuf> {
    let path = env::var_os("PATH")?;
    env::split_paths(&path).map(|folder| folder.join(name)).find(|file| file.is_file())
}

#[must_use]
pub fn is_program(name: &str) -> bool {
    // Debian leaves this folder out of the path of all users but root.
    find_program(name).is_some() || Path::new("/usr/sbin").join(name).is_file()
}

/// Debian keeps the programs of PostgreSQL's server out of the path.
pub(super) fn has_postgres(program: &str) -> bool {
    find_program(program).is_some()
        || children(Path::new("/usr/lib/postgresql"))
            .any(|it| it.join("bin").join(program).is_file())
}

/// Debian's Python can create a virtual environment only with the package `python3-venv`.
pub(super) fn has_python(program: &str) -> bool {
    command::succeeds(command::program(program).args(["-c", "import ensurepip"]))
}

/// The entries of a folder. There are none if it cannot be read.
pub fn children(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}

#[must_use]
pub fn is_root() -> bool {
    command::program("id").arg("-u").output().is_ok_and(|output| output.stdout == b"0\n")
}

/// Installs Debian packages without starting or enabling their services.
pub fn apt_install(packages: &[&str]) -> Result<()> {
    println!("installing {}", packages.join(" "));
    let mut as_root = command::program(if is_root() { "env" } else { "sudo" });
    command::run(as_root.args(["sh", "xtask/tools/apt-install"]).args(packages))
}
