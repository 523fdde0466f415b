//! Runs the tests that are written in Rust: the quick ones, or all.

use std::num::NonZeroUsize;
use std::process::Command;
use std::{env, fs, io, thread};

use anyhow::{Context, Result};

use crate::command;
use crate::tally::{Runner, Tally};
use crate::tidy::layers::{SIMULATOR, pure_crates};

/// The simulator's quick tests have this in their names.
const QUICK_SIMULATIONS: &str = "quick::";
/// Tests in a module `long` run only if they are named, or with `TRIBUTARY_TEST_FULL=1`.
const LONG: &str = "::long::";
/// Where nextest writes the time of each test: see `.config/nextest.toml`.
const JUNIT: &str = "target/nextest/default/junit.xml";

/// A call of cargo on the whole workspace. All gates use the same profile.
pub fn workspace(subcommand: &[&str]) -> Command {
    of_workspace(command::cargo(subcommand))
}

/// The same, for a check that compiles nothing to run. It gets only the time that tests leave. Its
/// target directory is its own, because cargo would otherwise wait for it.
pub fn check(subcommand: &str) -> Result<Command> {
    let mut cargo = command::background_cargo(&[subcommand]);
    // Build scripts compile SQLite and other C code all the same.
    cargo.env("CFLAGS", env::var("CFLAGS").unwrap_or_default() + " -O0");
    cargo.env("CARGO_TARGET_DIR", command::target_dir()?.join("checks"));
    Ok(of_workspace(cargo))
}

fn of_workspace(mut cargo: Command) -> Command {
    cargo.args(["--release", "--locked", "--workspace"]);
    // See `tests/build.rs`.
    if command::root().join("../shared/releases").is_dir() {
        cargo.env("TRIBUTARY_HAS_RELEASES", "1");
    }
    cargo
}

/// The same, for a call that compiles tests.
pub fn workspace_tests(subcommand: &[&str]) -> Command {
    let mut cargo = workspace(subcommand);
    cargo.env("CARGO_BUILD_RUSTC_WRAPPER", command::root().join("xtask/rustc-for-tests"));
    cargo
}

/// `--quick`: compiles only the pure crates and the simulator, incrementally. With names, it runs
/// the tests of those crates that have one in their own name, quick or not.
pub fn quick(names: &[String], tally: &mut Tally) -> Result<()> {
    let cargo = |subcommand: &[&str], packages: &[&str]| {
        let mut cargo = command::cargo(subcommand);
        cargo.args(["--locked", "--lib", "--test=it", "--no-fail-fast"]);
        cargo.args(packages.iter().map(|package| format!("--package={package}")));
        cargo
    };
    let pure = pure_crates();
    let both = [&pure[..], &[SIMULATOR]].concat();
    if has_nextest() {
        let mut nextest = cargo(&["nextest", "run", "--cargo-profile=quick"], &both);
        if names.is_empty() {
            nextest.args(["--filterset", &quick_filter()]);
        }
        return run(Runner::Nextest, nextest.args(names), tally);
    }
    let test = |packages| cargo(&["test", "--profile=quick"], packages);
    if !names.is_empty() {
        return run(Runner::Cargo, test(&both).arg("--").args(names), tally);
    }
    command::all([
        run(Runner::Cargo, &mut test(&pure), tally),
        run(Runner::Cargo, test(&[SIMULATOR]).arg(QUICK_SIMULATIONS), tally),
    ])
}

/// The start of a full run: the quick tests in `tests/it/`, which need none of the programs.
pub fn first(names: &[String], tally: &mut Tally) -> Result<()> {
    // Otherwise `rest` runs them too.
    if names.is_empty() && has_nextest() {
        let mut nextest = workspace_tests(&["nextest", "run", "--test=it", "--no-fail-fast"]);
        run_timed("quick-tests.xml", nextest.args(["--filterset", &first_filter()]), tally)?;
    }
    Ok(())
}

/// All tests that `first` leaves, or those that have one of the names in their own.
pub fn rest(names: &[String], tally: &mut Tally) -> Result<()> {
    let tests = |subcommand: &[&str]| {
        let mut cargo = workspace_tests(subcommand);
        // The gate `programs` has built them: see `tests/processes/cluster.rs`.
        cargo.args(["--tests", "--no-fail-fast"]).env("TRIBUTARY_PROGRAMS_BUILT", "1");
        cargo
    };
    let is_full = env::var("TRIBUTARY_TEST_FULL").is_ok_and(|value| value == "1");
    let left_out = (names.is_empty() && !is_full).then_some(LONG);
    if !has_nextest() {
        let mut cargo = tests(&["test"]);
        let skip = left_out.map(|part| format!("--skip={part}"));
        return run(Runner::Cargo, cargo.arg("--").args(names).args(skip), tally);
    }
    let mut nextest = tests(&["nextest", "run"]);
    if names.is_empty() {
        let long = left_out.map(|part| format!(" | test({part})")).unwrap_or_default();
        nextest.args(["--filterset", &format!("not (({}){long})", first_filter())]);
    }
    run_timed("tests.xml", nextest.args(names), tally)
}

fn quick_filter() -> String {
    let pure: Vec<_> = pure_crates().iter().map(|name| format!("package(={name})")).collect();
    let pure = pure.join(" | ");
    format!("{pure} | (package(={SIMULATOR}) & test({QUICK_SIMULATIONS}))")
}

fn first_filter() -> String {
    format!("kind(test) & ({})", quick_filter())
}

fn has_nextest() -> bool {
    command::succeeds(&mut command::cargo(["nextest", "--version"]))
}

/// Runs nextest, and keeps the time of each test under this name.
fn run_timed(name: &str, nextest: &mut Command, tally: &mut Tally) -> Result<()> {
    let outcome = run(Runner::Nextest, nextest, tally);
    let junit = command::root().join(JUNIT);
    // There is none if the tests did not compile.
    if let Ok(times) = fs::read_to_string(&junit) {
        super::keep_times(name, &times);
        fs::remove_file(junit).context(JUNIT)?;
    }
    outcome
}

fn run(runner: Runner, cargo: &mut Command, tally: &mut Tally) -> Result<()> {
    let skipped = env::temp_dir().join(format!("tributary-skipped-{}", std::process::id()));
    let used = |done: io::Result<()>| done.with_context(|| skipped.display().to_string());
    used(fs::write(&skipped, ""))?;
    // Two for each core: see `.config/nextest.toml`.
    let threads = 2 * thread::available_parallelism().map_or(1, NonZeroUsize::get);
    cargo.env("NEXTEST_TEST_THREADS", threads.to_string());
    let outcome = tally.run(runner, cargo.env("TRIBUTARY_SKIPPED", &skipped));
    used(fs::read_to_string(&skipped).map(|recorded| tally.take_skipped(&recorded)))?;
    used(fs::remove_file(&skipped))?;
    outcome
}
