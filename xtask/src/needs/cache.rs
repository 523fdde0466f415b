//! Installs tools into the user's cache. Nothing is unpacked or run before its checksum has matched.
//!
//! Each version has a folder of its own. Programs are linked into [`command::programs_dir`], which
//! [`command::program`] appends to the path.

use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};

use super::system::is_program;
use crate::command::{self, program, run};
use crate::scripts::NPM_OPTIONS;

const CHANNEL: &str = "https://conda.anaconda.org/conda-forge/linux-64";
const ARCHIVES_RUN_HERE: bool = cfg!(all(target_arch = "x86_64", target_env = "gnu"));
/// A download fails if it makes no progress for this long.
const STALL_SECONDS_MAX: &str = "60";

/// These pin every package of pip and npm, with its checksum.
const LOCK_FILES: [(&str, &str); 3] = [
    ("requirements.txt", include_str!("../../tools/requirements.txt")),
    ("package.json", include_str!("../../tools/package.json")),
    ("package-lock.json", include_str!("../../tools/package-lock.json")),
];

/// A package of conda-forge whose programs need no other package.
pub struct Archive {
    pub file: &'static str,
    pub sha256: &'static str,
}

pub enum Tool {
    /// The packages of `requirements.txt`, in a virtual environment.
    Python,
    /// The packages of `package-lock.json`.
    Node,
    /// A program inside one of the Python packages. One on the user's path takes its place.
    Wheel { module: &'static str },
    /// A program in an archive. One on the user's path takes its place.
    Download(Archive),
    /// Exactly this version. It is compiled where no prebuilt one runs.
    Crate { version: &'static str, prebuilt: Option<Archive> },
}

/// The folder with `venv` and `node_modules`. Checkouts with other lock files have another one.
pub fn scripts_dir() -> Result<PathBuf> {
    let mut hasher = DefaultHasher::new();
    LOCK_FILES.hash(&mut hasher);
    Ok(command::tools_dir()?.join(format!("scripts-{:016x}", hasher.finish())))
}

impl Tool {
    pub fn is_installed(&self, name: &str) -> bool {
        let is_cached = || -> Result<bool> {
            let file = self.folder(name)?.join(self.last_file(name));
            let link = fs::read_link(command::programs_dir()?.join(name));
            Ok(file.exists() && (!self.is_program() || link.is_ok_and(|it| it == file)))
        };
        let may_be_the_users = matches!(self, Self::Wheel { .. } | Self::Download(_));
        (may_be_the_users && is_program(name)) || is_cached().is_ok_and(|is_cached| is_cached)
    }

    pub fn install(&self, name: &str) -> Result<()> {
        let (folder, programs) = (self.folder(name)?, command::programs_dir()?);
        for folder in [&folder, &programs] {
            fs::create_dir_all(folder).with_context(|| folder.display().to_string())?;
        }
        // Other checkouts share the cache.
        let lock = File::create(folder.join("lock"))?;
        lock.lock()?;
        let file = folder.join(self.last_file(name));
        if !file.exists() {
            println!("installing {name} once, into {}", folder.display());
            self.fill(name, &folder, &file).with_context(|| format!("cannot install {name}"))?;
        }
        if self.is_program() { link(&file, &programs.join(name)) } else { Ok(()) }
    }

    fn is_program(&self) -> bool {
        !matches!(self, Self::Python | Self::Node)
    }

    fn folder(&self, name: &str) -> Result<PathBuf> {
        let tools = command::tools_dir()?;
        match self {
            Self::Python | Self::Node | Self::Wheel { .. } => scripts_dir(),
            Self::Download(archive) => Ok(tools.join(archive.file)),
            Self::Crate { version, .. } => Ok(tools.join(format!("{name}-{version}"))),
        }
    }

    /// The file that an installation creates last, so an interrupted one does not count.
    fn last_file(&self, name: &str) -> String {
        match self {
            Self::Python => "venv/complete".to_owned(),
            Self::Node => "node_modules/.complete".to_owned(),
            Self::Wheel { .. } => name.to_owned(),
            Self::Download(_) | Self::Crate { .. } => format!("bin/{name}"),
        }
    }

    fn fill(&self, name: &str, folder: &Path, last_file: &Path) -> Result<()> {
        let write_locks =
            || LOCK_FILES.iter().try_for_each(|it| fs::write(folder.join(it.0), it.1));
        let python = folder.join("venv/bin/python");
        match self {
            Self::Python => {
                write_locks()?;
                run(program("python3").args(["-m", "venv", "--clear"]).arg(folder.join("venv")))?;
                let mut pip = program(&python);
                pip.args(["-m", "pip", "install", "--disable-pip-version-check"]);
                pip.args(["--require-hashes", "--only-binary=:all:", "-r", "requirements.txt"]);
                run(pip.current_dir(folder))?;
                // The link breaks when the system's Python goes, and the tools are then installed anew.
                link(&python, last_file)
            }
            Self::Node => {
                write_locks()?;
                run(program("npm").arg("ci").args(NPM_OPTIONS).current_dir(folder))?;
                Ok(fs::write(last_file, "")?)
            }
            Self::Wheel { module } => {
                let script = format!("import {module}; print({module}.__path__[0])");
                let package = command::read(program(python).args(["-c", &script]))?;
                let file = Path::new(package.trim()).join(name);
                run(program("chmod").arg("+x").arg(&file))?;
                link(&file, last_file)
            }
            Self::Download(archive) => download(archive, folder),
            Self::Crate { prebuilt: Some(it), .. } if ARCHIVES_RUN_HERE => download(it, folder),
            Self::Crate { version, .. } => compile(name, version, folder),
        }
    }
}

fn link(file: &Path, link: &Path) -> Result<()> {
    run(program("ln").arg("-sf").args([file, link]))
}

/// Puts the archive's `bin` into the folder.
fn download(archive: &Archive, folder: &Path) -> Result<()> {
    ensure!(ARCHIVES_RUN_HERE, "its download needs x86-64 and glibc; put it on the path yourself");
    let scratch = command::Scratch::within(folder, "download")?;
    let file = scratch.path().join(archive.file);
    let mut curl = program("curl");
    curl.args(["--fail", "--location", "--progress-bar", "--retry", "2"]);
    curl.args(["--connect-timeout", STALL_SECONDS_MAX, "--speed-time", STALL_SECONDS_MAX]);
    run(curl.arg("--output").arg(&file).arg(format!("{CHANNEL}/{}", archive.file)))?;
    verify(&file, archive.sha256)?;
    // The newer format is a ZIP file around the tar file.
    let inner = archive.file.strip_suffix(".conda").map(|stem| format!("pkg-{stem}.tar.zst"));
    if let Some(inner) = &inner {
        run(program("unzip").args(["-q", archive.file, inner]).current_dir(scratch.path()))?;
    }
    let tar = ["--no-same-owner", "-xf", inner.as_deref().unwrap_or(archive.file), "bin"];
    run(program("tar").args(tar).current_dir(scratch.path()))?;
    Ok(fs::rename(scratch.path().join("bin"), folder.join("bin"))?)
}

fn verify(file: &Path, expected: &str) -> Result<()> {
    let line = command::read(program("sha256sum").stdin(File::open(file)?))?;
    let found = line.split(' ').next().unwrap_or_default();
    ensure!(found == expected, "the download has the SHA-256 {found}, but must have {expected}");
    Ok(())
}

/// Cargo checks each crate against the checksum in the registry's index.
fn compile(name: &str, version: &str, folder: &Path) -> Result<()> {
    // The next run can continue an interrupted build in this folder.
    let build = folder.join("target");
    let mut cargo = command::cargo(["install", "--locked", "--force", name, "--version", version]);
    cargo.arg("--root").arg(folder).env("CARGO_TARGET_DIR", &build);
    // Optimizing the tool would take longer than running it. Its own manifest may ask for that.
    cargo.args(["--config", r#"profile.dev.package."*".opt-level=0"#]);
    run(cargo.arg("--debug").env("CARGO_PROFILE_DEV_DEBUG", "false"))?;
    fs::remove_dir_all(&build).with_context(|| format!("removing {}", build.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_download_with_another_checksum_is_refused() {
        let of_nothing = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
        verify(Path::new("/dev/null"), of_nothing).unwrap();
        verify(&command::root().join("LICENSE"), of_nothing).unwrap_err();
    }

    #[test]
    fn the_lock_file_has_every_pinned_python_package() {
        let pins = include_str!("../../tools/requirements.in").lines();
        for pin in pins.filter(|line| !line.starts_with('#')) {
            assert!(LOCK_FILES[0].1.contains(&format!("\n{} ", pin.replace('_', "-"))), "{pin}");
        }
    }
}
