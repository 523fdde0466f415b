//! Finds the programs under test, and builds them if the test runner has not.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use crate::slots;

/// Cargo sets variables with these prefixes for a test. Build scripts watch them, so a nested cargo
/// that inherited them would recompile dependencies.
const TEST_VARIABLES: [&str; 3] = ["CARGO_PKG_", "CARGO_MANIFEST_", "OUT_DIR"];

/// The `tributary` program, built from the current sources in the profile of this test.
pub fn program() -> PathBuf {
    static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| {
        let own = env::current_exe().expect("the test binary has a path");
        let folder = own.ancestors().nth(2).expect("the directory of its profile");
        if env::var_os("TRIBUTARY_PROGRAMS_BUILT").is_none() {
            build(folder);
        }
        folder.join("tributary")
    });
    slots::acquire();
    PROGRAM.clone()
}

/// Cargo does not know that these tests need the programs of other packages.
fn build(folder: &Path) {
    let profile = folder.file_name().filter(|name| *name != "debug").unwrap_or("dev".as_ref());
    let mut cargo = Command::new(env!("CARGO"));
    cargo
        .args(["build", "--workspace", "--bins", "--example=released-*", "--profile"])
        .arg(profile);
    cargo.arg("--target-dir").arg(folder.parent().expect("the target directory"));
    for (name, _) in env::vars_os() {
        if TEST_VARIABLES.iter().any(|it| name.to_string_lossy().starts_with(it)) {
            cargo.env_remove(name);
        }
    }
    assert!(cargo.status().expect("cargo runs").success(), "the programs do not build");
}
