//! Builds, chooses and runs the tests that are written in Rust.

use std::ffi::OsString;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;
use std::{env, fs};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::runner::{self, Binary};
use super::suites::{self, Suite};
use crate::command::{self, Scratch, Target};
use crate::needs::system::find_program;
use crate::tally::{Runner, Tally};
use crate::tidy::layers::{SIMULATOR, pure_crates};

/// The only programs on the path of [`Suite::Test`], so a test that starts another one fails on every
/// machine.
const BASE_PROGRAMS: [&str; 8] = ["bash", "cp", "grep", "gzip", "mkfifo", "nice", "sh", "tar"];
/// See `.config/nextest.toml`.
const NEXTEST_THREADS_PER_CORE: usize = 4;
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
    let mut cargo = command::niced(command::cargo_path());
    cargo.args([subcommand, "--quiet"]);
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
    let mut cargo = command::cargo(["test", "--profile=quick", "--locked", "--lib", "--test=it"]);
    cargo.args(pure_crates().iter().chain([&SIMULATOR]).map(|it| format!("--package={it}")));
    let binaries = choose(compile(cargo)?, names, |binary, test| {
        !binary.starts_with(SIMULATOR) || test.starts_with(QUICK_SIMULATIONS)
    })?;
    super::keep_times("quick-tests.txt", &runner::run(&binaries, &[], tally)?);
    Ok(())
}

/// Compiles the test binaries of a suite. Cargo also builds the programs of each package whose
/// integration tests it compiles, and `tributary` is among them.
pub fn build(suite: Suite) -> Result<Vec<Binary>> {
    let mut targets = command::targets(&command::root())?;
    targets.retain(|target| target.is_tested);
    suites::check_binaries(&Vec::from_iter(targets.iter().map(binary_id)))?;
    let mut cargo = workspace_tests(&["test"]);
    if suite == Suite::Check {
        cargo.arg("--tests");
    } else {
        // A choice of packages would change the features of dependencies, and compile them again.
        targets.retain(|target| target.kind != "lib" && suite.uses(&binary_id(target)));
        let options = targets.iter().map(|target| format!("--{}={}", target.kind, target.name));
        cargo.arg("--lib").args(std::collections::BTreeSet::from_iter(options));
    }
    let binaries = compile(cargo)?;
    runner::check_isolated(&binaries)?;
    Ok(binaries)
}

/// Runs a suite. With names, [`Suite::Check`] runs the matching tests of both suites instead.
pub fn run(suite: Suite, names: &[String], tally: &mut Tally) -> Result<()> {
    let is_full = env::var("TRIBUTARY_TEST_FULL").is_ok_and(|value| value == "1");
    let binaries = choose(build(suite)?, names, |binary, test| {
        suite.has(binary, test) && (is_full || !test.contains(LONG))
    })?;
    let scratch = Scratch::new("tests")?;
    let skipped = scratch.path().join("skipped");
    fs::write(&skipped, "")?;
    // See `tests/processes/cluster.rs` and `tributary_testing::needs`.
    let mut variables: Vec<(&str, OsString)> =
        vec![("TRIBUTARY_PROGRAMS_BUILT", "1".into()), ("TRIBUTARY_SKIPPED", (&skipped).into())];
    if suite == Suite::Test {
        for name in BASE_PROGRAMS {
            let program = find_program(name).with_context(|| format!("the tests need {name}"))?;
            symlink(std::path::absolute(program)?, scratch.path().join(name))?;
        }
        variables
            .extend([("PATH", scratch.path().into()), ("TRIBUTARY_SELF_CONTAINED", "1".into())]);
    }
    // The first suite never uses nextest, so that CI runs it in the same way as a newcomer.
    let outcome = if suite == Suite::Check && has_nextest() {
        run_nextest(&binaries, variables, tally)
    } else {
        let file = format!("{}-rust.txt", suite.command());
        runner::run(&binaries, &variables, tally).map(|times| super::keep_times(&file, &times))
    };
    tally.take_skipped(&fs::read_to_string(&skipped)?);
    outcome
}

fn binary_id(Target { package, kind, name, .. }: &Target) -> String {
    match kind.as_str() {
        "lib" => package.clone(),
        "test" => format!("{package}::{name}"),
        _ => format!("{package}::{kind}/{name}"),
    }
}

/// Returns the binaries that this call of `cargo test` would run, each with all of its tests.
fn compile(mut cargo: Command) -> Result<Vec<Binary>> {
    let messages =
        command::read(cargo.args(["--no-run", "--message-format=json-render-diagnostics"]))?;
    let (targets, mut binaries) = (command::targets(&command::root())?, Vec::new());
    for line in messages.lines().filter(|line| line.starts_with('{')) {
        let message: Value = serde_json::from_str(line).context("a message of cargo")?;
        let path = message["executable"].as_str().filter(|_| message["profile"]["test"] == true);
        let Some(path) = path else { continue };
        let target = targets.iter().find(|it| {
            message["manifest_path"] == it.manifest
                && message["target"]["kind"][0] == it.kind
                && message["target"]["name"] == it.name
        });
        let target = target.with_context(|| format!("{path} belongs to no target"))?;
        let package_folder = Path::new(&target.manifest).parent().context("no folder")?.into();
        let mut binary =
            Binary { id: binary_id(target), path: path.into(), package_folder, tests: Vec::new() };
        binary.tests = binary.list()?;
        suites::check_patterns(&binary.id, &binary.tests)?;
        binaries.push(binary);
    }
    binaries.sort_by(|one, other| one.id.cmp(&other.id));
    Ok(binaries)
}

/// Keeps the tests that have one of the names in their own. Without names, `is_default` decides.
fn choose(
    mut binaries: Vec<Binary>,
    names: &[String],
    is_default: impl Fn(&str, &str) -> bool,
) -> Result<Vec<Binary>> {
    for Binary { id, tests, .. } in &mut binaries {
        tests.retain(|test| match names {
            [] => is_default(id, test),
            _ => names.iter().any(|name| test.contains(name)),
        });
    }
    binaries.retain(|binary| !binary.tests.is_empty());
    ensure!(!binaries.is_empty(), "no test matches {names:?}");
    Ok(binaries)
}

fn has_nextest() -> bool {
    command::succeeds(&mut command::cargo(["nextest", "--version"]))
}

fn run_nextest(
    binaries: &[Binary],
    variables: Vec<(&str, OsString)>,
    tally: &mut Tally,
) -> Result<()> {
    let mut nextest = workspace_tests(&["nextest", "run", "--tests", "--no-fail-fast"]);
    for Binary { id, tests, .. } in binaries {
        nextest.arg(format!("--filterset=binary_id(={id}) & test(/^({})$/)", tests.join("|")));
    }
    nextest.env("NEXTEST_TEST_THREADS", (NEXTEST_THREADS_PER_CORE * command::cores()).to_string());
    let outcome = tally.run(Runner::Nextest, nextest.envs(variables));
    let junit = command::root().join(JUNIT);
    // There is none if nextest did not start.
    if let Ok(times) = fs::read_to_string(&junit) {
        super::keep_times("check-rust.xml", &times);
        fs::remove_file(junit).context(JUNIT)?;
    }
    outcome?;
    let chosen: u64 = binaries.iter().map(|binary| binary.tests.len() as u64).sum();
    ensure!(tally.total() == chosen, "nextest ran {} of {chosen} tests", tally.total());
    Ok(())
}
