//! `cargo xtask setup`: installs what the build needs beyond rustup and a C linker.
//!
//! RocksDB is written in C++, and its bindings are generated with libclang. No crate links a
//! library of the system, so pkg-config is not needed. A C linker is not on the list, because this
//! program could not have been built without one.
//!
//! The checks only look at files, so they are fast enough to run before `demo` and `test`. On
//! Debian, root gets the packages installed. Other users get the command to run.

use std::env;
use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, Result, bail};

use crate::{command, rocksdb};

/// A program or library that the build needs.
struct Need {
    what: &'static str,
    package: &'static str,
    /// The crates that need it. If `Cargo.lock` has none of them, it is not needed.
    crates: &'static [&'static str],
    is_present: fn() -> bool,
}

const NEEDS: [Need; 2] = [
    Need {
        what: "a C++ compiler (c++)",
        package: "g++",
        crates: &["librocksdb-sys"],
        is_present: || is_program("c++"),
    },
    Need {
        what: "libclang with its headers",
        package: "libclang-dev",
        crates: &["bindgen"],
        is_present: has_libclang,
    },
];

/// Parts of the Rust toolchain that rustup's minimal profile leaves out.
const COMPONENTS: [(&str, &str); 2] = [("clippy", "cargo-clippy"), ("rustfmt", "cargo-fmt")];

/// Installs what the build and the gates lack. Fails if this user cannot install it.
pub fn install() -> Result<()> {
    install_components()?;
    prepare_build()
}

fn install_components() -> Result<()> {
    let missing = missing_components();
    if missing.is_empty() {
        return Ok(());
    }
    command::run(command::program("rustup").args(["component", "add"]).args(&missing))
        .with_context(|| format!("the gates need {} of the Rust toolchain", missing.join(", ")))
}

/// Installs what the build lacks, and compiles RocksDB if necessary.
pub fn prepare_build() -> Result<()> {
    install_packages()?;
    rocksdb::prepare()
}

fn install_packages() -> Result<()> {
    let missing = missing_needs()?;
    if missing.is_empty() {
        return Ok(());
    }
    let what = missing.iter().map(|need| need.what).collect::<Vec<_>>().join(", ");
    let packages: Vec<&str> = missing.iter().map(|need| need.package).collect();
    if !is_program("apt-get") {
        bail!("the build needs {what}; on Debian the packages are called {}", packages.join(" "));
    }
    if !is_root() {
        bail!("the build needs {what}; this installs it:\n\n    {}\n", apt_line(&packages));
    }
    println!("installing {}", packages.join(" "));
    apt_install(&packages)
}

/// Installs a program that a command needs, if it is missing.
pub fn install_program(name: &str, package: &str) -> Result<()> {
    if is_program(name) {
        return Ok(());
    }
    if !is_program("apt-get") {
        bail!("{name} is needed; on Debian the package is called {package}");
    }
    if !is_root() {
        bail!("{name} is needed; this installs it:\n\n    {}\n", apt_line(&[package]));
    }
    println!("installing {package}");
    apt_install(&[package])
}

/// Installs those of the programs that are missing. Each is given with its package.
pub fn install_tools(tools: &[(&str, &'static str)]) -> Result<()> {
    let missing = tools.iter().filter(|(program, _)| !is_program(program));
    let packages: Vec<&str> = missing.map(|(_, package)| *package).collect();
    if packages.is_empty() {
        return Ok(());
    }
    if !can_install() {
        bail!("some tools are missing; this installs them:\n\n    {}\n", apt_line(&packages));
    }
    println!("installing {}", packages.join(" "));
    apt_install(&packages)
}

/// Prints the commands that would install what is missing.
pub fn print() -> Result<()> {
    let components = missing_components();
    if !components.is_empty() {
        println!("rustup component add {}", components.join(" "));
    }
    let packages: Vec<&str> = missing_needs()?.iter().map(|need| need.package).collect();
    if !packages.is_empty() {
        println!("{}", apt_line(&packages));
    }
    Ok(())
}

fn missing_needs() -> Result<Vec<&'static Need>> {
    let path = command::root().join("Cargo.lock");
    let lock = fs::read_to_string(&path).with_context(|| format!("reading {}", path.display()))?;
    Ok(NEEDS.iter().filter(|need| is_wanted(need, &lock) && !(need.is_present)()).collect())
}

fn is_wanted(need: &Need, lock: &str) -> bool {
    need.crates.iter().any(|name| lock.contains(&format!("\nname = \"{name}\"\n")))
}

fn missing_components() -> Vec<&'static str> {
    let toolchain = command::cargo_path().parent().map(Path::to_path_buf).unwrap_or_default();
    let missing = COMPONENTS.iter().filter(|(_, binary)| !toolchain.join(binary).is_file());
    missing.filter(|(_, binary)| !is_program(binary)).map(|(component, _)| *component).collect()
}

#[must_use]
pub fn is_program(name: &str) -> bool {
    let path = env::var_os("PATH").unwrap_or_default();
    // Debian keeps the programs of PostgreSQL's server out of the path.
    let postgres = children(Path::new("/usr/lib/postgresql")).into_iter().map(|it| it.join("bin"));
    env::split_paths(&path).chain(postgres).any(|folder| folder.join(name).is_file())
}

/// Searches for libclang like bindgen does. It also needs the compiler's own headers (`stddef.h`)
/// to parse those of RocksDB.
fn has_libclang() -> bool {
    if env::var_os("LIBCLANG_PATH").is_some() {
        return true;
    }
    let llvms = children(Path::new("/usr/lib")).into_iter().filter(|path| is_llvm(path));
    let llvms: Vec<PathBuf> = llvms.collect();
    let has_headers = llvms.iter().any(|llvm| {
        let versions = children(&llvm.join("lib/clang"));
        versions.iter().any(|version| version.join("include/stddef.h").is_file())
    });
    let mut folders = vec![PathBuf::from("/usr/lib"), PathBuf::from("/usr/local/lib")];
    folders.extend(children(Path::new("/usr/lib")));
    folders.extend(llvms.iter().map(|llvm| llvm.join("lib")));
    has_headers
        && folders.iter().flat_map(|folder| children(folder)).any(|path| {
            path.file_name().and_then(OsStr::to_str).is_some_and(is_libclang) && path.is_file()
        })
}

fn is_llvm(path: &Path) -> bool {
    path.file_name().and_then(OsStr::to_str).is_some_and(|name| name.starts_with("llvm"))
}

fn is_libclang(name: &str) -> bool {
    name.strip_prefix("libclang").is_some_and(|rest| {
        let versioned = rest.starts_with('-') && !rest.starts_with("-cpp");
        rest.starts_with(".so") || (versioned && rest.contains(".so"))
    })
}

/// The entries of a folder. Empty if it cannot be read.
fn children(folder: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(folder) else { return Vec::new() };
    entries.filter_map(|entry| entry.ok().map(|entry| entry.path())).collect()
}

/// Whether this user can install Debian packages.
#[must_use]
pub fn can_install() -> bool {
    is_program("apt-get") && is_root()
}

#[must_use]
pub fn is_root() -> bool {
    command::program("id").arg("-u").output().is_ok_and(|output| output.stdout == b"0\n")
}

fn apt_line(packages: &[&str]) -> String {
    let install = format!(
        "apt-get update && apt-get install -y --no-install-recommends {}",
        packages.join(" ")
    );
    if is_root() { install } else { format!("sudo sh -c '{install}'") }
}

fn apt_install(packages: &[&str]) -> Result<()> {
    // Gates run side by side, and a second apt would fail.
    static APT: Mutex<()> = Mutex::new(());
    let _alone = APT.lock().unwrap_or_else(PoisonError::into_inner);
    if !has_package_lists() {
        command::run(command::program("apt-get").arg("update"))?;
    }
    let install = || {
        let mut apt = command::program("apt-get");
        apt.args(["install", "-y", "--no-install-recommends"]).args(packages);
        command::run(apt.env("DEBIAN_FRONTEND", "noninteractive"))
    };
    // With old package lists, files may be missing on the mirror. Try again with new lists.
    install().or_else(|_| {
        command::run(command::program("apt-get").arg("update"))?;
        install()
    })
}

fn has_package_lists() -> bool {
    children(Path::new("/var/lib/apt/lists"))
        .iter()
        .any(|path| path.to_string_lossy().contains("_Packages"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_c_interface_of_clang_is_libclang() {
        for name in ["libclang.so", "libclang.so.1", "libclang-14.so", "libclang-14.so.1"] {
            assert!(is_libclang(name), "{name}");
        }
        for name in ["libclang-cpp.so.14", "libclang_rt.asan.so", "libclang.a", "clang.so"] {
            assert!(!is_libclang(name), "{name}");
        }
    }

    #[test]
    fn a_package_is_wanted_only_while_a_crate_needs_it() {
        let lock = "[[package]]\nname = \"bindgen\"\nversion = \"0.72.1\"\n";
        let wanted: Vec<_> =
            NEEDS.iter().filter(|need| is_wanted(need, lock)).map(|need| need.package).collect();
        assert_eq!(wanted, ["libclang-dev"]);
    }

    #[test]
    fn the_printed_line_is_complete() {
        let line = apt_line(&["g++", "make"]);
        assert!(line.contains("apt-get install -y --no-install-recommends g++ make"), "{line}");
    }
}
