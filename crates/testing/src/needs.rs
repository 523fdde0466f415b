//! What a test needs from outside the checkout: files in `../shared`, other programs, root.
//!
//! A test that lacks something calls [`skip`], also when it leaves out only a part of its checks.
//! `cargo xtask test` then counts it as skipped and not as passed. In CI it fails.

use std::fmt::Display;
use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, thread};

/// Names the file in which `cargo xtask test` collects skipped tests. Each line has a test's name,
/// a tab and the reason.
const SKIPPED_FILE: &str = "TRIBUTARY_SKIPPED";

/// Says that the running test leaves out some or all of its checks.
///
/// # Panics
/// In CI, where nobody would read the reason.
#[track_caller]
pub fn skip(reason: impl Display) {
    assert!(env::var_os("CI").is_none(), "CI skips no test, but {reason}");
    eprintln!("skipped: {reason}");
    let Some(path) = env::var_os(SKIPPED_FILE) else { return };
    let test = env::var("NEXTEST_TEST_NAME")
        .unwrap_or_else(|_| thread::current().name().unwrap_or("a test").to_owned());
    // One write, because other tests append at the same time.
    let line = format!("{test}\t{}\n", reason.to_string().replace('\n', " "));
    let file = OpenOptions::new().append(true).create(true).open(path);
    file.and_then(|mut file| file.write_all(line.as_bytes())).expect("the skip is recorded");
}

/// A file or folder in `../shared`, such as `data/retail`. Where it is missing, the test is
/// [skipped](skip).
#[must_use]
#[track_caller]
pub fn shared(name: &str) -> Option<PathBuf> {
    let path = checkout().join("../shared").join(name);
    if !path.exists() {
        skip(format_args!("there is no ../shared/{name}"));
        return None;
    }
    Some(path)
}

/// Whether a program is installed. Where it is not, the test is [skipped](skip).
#[must_use]
#[track_caller]
pub fn has_program(name: &str) -> bool {
    let mut command = Command::new(name);
    command.arg("--version").stdin(Stdio::null());
    let found = command.output();
    if let Err(error) = &found {
        skip(format_args!("`{name}` cannot be started: {error}"));
    }
    found.is_ok()
}

/// The checkout of the running test. It is found at run time, because a build cache may return a
/// binary that was built in another checkout.
fn checkout() -> PathBuf {
    let package = env::var_os("CARGO_MANIFEST_DIR").expect("cargo sets it for tests");
    let root = Path::new(&package).ancestors().find(|folder| folder.join("Cargo.lock").is_file());
    root.expect("a package is in the checkout").to_owned()
}
