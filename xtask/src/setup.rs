//! `cargo xtask setup`: installs what the build needs beyond rustup and a C linker.
//!
//! RocksDB is written in C++, and its bindings are generated with libclang. No crate links a
//! library of the system, so pkg-config is not needed. A C linker is not on the list, because this
//! program could not have been built without one.
//!
//! The checks only look at files, so they are fast enough to run before `demo` and `test`. On
//! Debian, root gets the two packages installed. Everyone else gets the command to run.

use std::env;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail, ensure};

use crate::needs::system::{apt_install, children, is_program, is_root};
use crate::rocksdb;

/// Each package manager, its arguments, and its packages of the C++ compiler and of libclang.
const MANAGERS: [(&str, &str, [&str; 2]); 6] = [
    ("dnf", "install", ["gcc-c++", "clang-devel"]),
    ("yum", "install", ["gcc-c++", "clang-devel"]),
    ("zypper", "install", ["gcc-c++", "clang-devel"]),
    ("apt-get", "install --no-install-recommends", ["g++", "libclang-dev"]),
    ("pacman", "-S --needed", ["gcc", "clang"]),
    ("apk", "add", ["g++", "clang-dev"]),
];
const LIBRARY_FOLDERS: [&str; 4] = ["usr/lib", "usr/lib64", "usr/local/lib", "usr/local/lib64"];
const NEEDED: &str = "the build needs a C++ compiler (c++), and libclang with its headers. \
    If libclang is in an unusual folder, set LIBCLANG_PATH";

/// Installs what the build lacks, and compiles RocksDB if necessary.
pub fn prepare_build() -> Result<()> {
    match missing_packages()? {
        Some(missing) if missing.manager == "apt-get" && is_root() => {
            apt_install(&missing.packages)?
        }
        Some(missing) => {
            bail!("{NEEDED}. This installs what is missing:\n\n    {}\n", missing.line)
        }
        None => {}
    }
    rocksdb::prepare()
}

/// Prints the command that would install what is missing.
pub fn print() -> Result<()> {
    if let Some(missing) = missing_packages()? {
        println!("{}", missing.line);
    }
    Ok(())
}

struct Installation {
    manager: &'static str,
    packages: Vec<&'static str>,
    /// The command for the user to type.
    line: String,
}

fn missing_packages() -> Result<Option<Installation>> {
    ensure!(
        cfg!(target_os = "linux"),
        "Tributary needs Linux. Use a Linux container or a virtual machine."
    );
    let has_libclang = env::var_os("LIBCLANG_PATH").is_some() || has_libclang(Path::new("/"));
    installation([is_program("c++"), has_libclang], is_program, is_root())
}

fn installation(
    present: [bool; 2],
    is_program: impl Fn(&str) -> bool,
    is_root: bool,
) -> Result<Option<Installation>> {
    if present == [true; 2] {
        return Ok(None);
    }
    let Some((manager, arguments, packages)) = MANAGERS.into_iter().find(|it| is_program(it.0))
    else {
        bail!(NEEDED);
    };
    let packages: Vec<_> =
        packages.into_iter().zip(present).filter(|it| !it.1).map(|it| it.0).collect();
    let sudo = if is_root { "" } else { "sudo " };
    let mut line = format!("{sudo}{manager} {arguments} {}", packages.join(" "));
    if manager == "apt-get" {
        line = format!("{sudo}apt-get update && {line}");
    }
    Ok(Some(Installation { manager, packages, line }))
}

/// Searches for libclang below `root`. bindgen also needs the compiler's own headers (`stddef.h`) to
/// parse those of RocksDB.
fn has_libclang(root: &Path) -> bool {
    let mut folders: Vec<PathBuf> = LIBRARY_FOLDERS.map(|it| root.join(it)).into();
    // These include `x86_64-linux-gnu` and `llvm-14`, and Gentoo has `llvm/19`.
    let parents = folders.iter().flat_map(|it| [it.clone(), it.join("llvm")]);
    let below: Vec<_> = parents.flat_map(|it| children(&it)).collect();
    folders.extend(below.into_iter().flat_map(|it| [it.join("lib"), it.join("lib64"), it]));
    let mut versions = folders.iter().flat_map(|folder| children(&folder.join("clang")));
    versions.any(|version| version.join("include/stddef.h").is_file())
        && folders.iter().flat_map(|folder| children(folder)).any(|path| {
            path.file_name().and_then(OsStr::to_str).is_some_and(is_libclang) && path.is_file()
        })
}

fn is_libclang(name: &str) -> bool {
    name.strip_prefix("libclang").is_some_and(|rest| {
        let versioned = rest.starts_with('-') && !rest.starts_with("-cpp");
        rest.starts_with(".so") || (versioned && rest.contains(".so"))
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::command::Scratch;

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
    fn libclang_is_found_in_the_layout_of_each_distribution_but_not_without_headers() {
        for (name, library, headers) in [
            ("debian", "lib/x86_64-linux-gnu/libclang-14.so.1", "lib/llvm-14/lib/clang/14.0.6"),
            ("fedora", "lib64/llvm20/lib64/libclang.so.20.1", "lib/clang/20"),
            ("arch", "lib/libclang.so", "lib/clang/20"),
            ("suse", "lib64/libclang.so.13", "lib64/clang/19"),
            ("alpine", "lib/llvm19/lib/libclang.so.19.1", "lib/llvm19/lib/clang/19"),
            ("gentoo", "lib/llvm/19/lib64/libclang.so", "lib/clang/19"),
        ] {
            let root = Scratch::new(name).unwrap();
            for file in [library, &format!("{headers}/include/stddef.h")] {
                assert!(!has_libclang(root.path()), "{name}");
                let file = root.path().join("usr").join(file);
                fs::create_dir_all(file.parent().unwrap()).unwrap();
                fs::write(file, "").unwrap();
            }
            assert!(has_libclang(root.path()), "{name}");
        }
    }

    #[test]
    fn the_printed_line_names_the_missing_packages_of_the_distribution() {
        let line = |present, manager: &str| {
            installation(present, |it| it == manager, false).map(|it| it.unwrap().line)
        };
        assert_eq!(line([true, false], "dnf").unwrap(), "sudo dnf install clang-devel");
        assert!(line([false, false], "apt-get").unwrap().ends_with(" g++ libclang-dev"));
        assert!(line([true, false], "nix").unwrap_err().to_string().contains("LIBCLANG_PATH"));
    }
}
