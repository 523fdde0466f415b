//! What a test needs from outside the checkout: files in `../shared`, other programs, root.
//!
//! A test that lacks something counts as skipped, also when it leaves out only a part of its checks.
//! `cargo xtask check` counts the skips, and decides whether they are failures. The tests of
//! `cargo xtask test` must run on every machine, so they fail if they ask for anything here.

use std::fmt::Display;
use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, thread};

/// Names the file in which `cargo xtask` collects skipped tests. Each line has a test's name,
/// a tab and the reason.
const SKIPPED_FILE: &str = "TRIBUTARY_SKIPPED";
/// Set for the tests that may need only the checkout.
const SELF_CONTAINED: &str = "TRIBUTARY_SELF_CONTAINED";

/// Declares that the test needs `what`, and returns `is_present`. Without it the test is
/// [skipped](skip).
///
/// # Panics
/// In a test that may need only the checkout, even if this machine has `what`.
#[must_use]
#[track_caller]
pub fn has(what: impl Display, is_present: bool) -> bool {
    let reason = format!("it needs {what}");
    assert_may_skip(&reason);
    if !is_present {
        skip(reason);
    }
    is_present
}

/// Says that the running test leaves out some or all of its checks. Prefer [`has`], which also
/// declares the need on machines that meet it.
///
/// # Panics
/// In a test that may need only the checkout.
#[track_caller]
pub fn skip(reason: impl Display) {
    assert_may_skip(&reason);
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
    has(format_args!("../shared/{name}"), path.exists()).then_some(path)
}

/// Like [`shared`], for a test that makes the same checks on a bundled sample if the data are missing.
/// Where there is no `../shared` at all, such a test of `cargo xtask test` is not skipped.
///
/// # Panics
/// In such a test in CI, if `../shared` exists and lacks the data.
#[must_use]
#[track_caller]
pub fn shared_or_sample(name: &str) -> Option<PathBuf> {
    if env::var_os(SELF_CONTAINED).is_none() {
        return shared(name);
    }
    let folder = checkout().join("../shared");
    let path = Some(folder.join(name)).filter(|path| path.exists());
    let is_required = folder.is_dir() && env::var_os("CI").is_some();
    assert!(path.is_some() || !is_required, "CI needs ../shared/{name}");
    path
}

/// Whether a program is installed. Where it is not, the test is [skipped](skip).
#[must_use]
#[track_caller]
pub fn has_program(name: &str) -> bool {
    let mut command = Command::new(name);
    command.arg("--version").stdin(Stdio::null());
    has(format_args!("the program `{name}`"), command.output().is_ok())
}

#[track_caller]
fn assert_may_skip(reason: &dyn Display) {
    assert!(
        env::var_os(SELF_CONTAINED).is_none(),
        "this test may need only the checkout, but {reason}: \
         assign it to `Check` in xtask/src/test/suites.rs"
    );
}

/// The checkout of the running test. It is found at run time, because a build cache may return a
/// binary that was built in another checkout.
fn checkout() -> PathBuf {
    let package = env::var_os("CARGO_MANIFEST_DIR").expect("cargo sets it for tests");
    let root = Path::new(&package).ancestors().find(|folder| folder.join("Cargo.lock").is_file());
    root.expect("a package is in the checkout").to_owned()
}
