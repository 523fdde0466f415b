//! The gates of `cargo xtask test`, in their order.

use std::process::Command;
use std::{env, fs, io};

use anyhow::{Context, Result};

use super::Gate;
use crate::tally::{Runner, Tally};
use crate::{chaos, command, deny, instructions, package, pages, readme, sdks, setup, tidy};

const SETUP: Option<&str> = Some("setup");
const PROGRAMS: Option<&str> = Some("programs");

/// The quick ones are first.
pub const GATES: [Gate; 16] = [
    gate("setup", None, |_| setup::install()),
    gate("tools", None, |_| install_tools()),
    gate("format", None, |_| command::run(&mut command::cargo(["fmt", "--all", "--check"]))),
    gate("tidy", None, |_| tidy::run()),
    gate("lints", SETUP, |_| {
        let lints = ["--all-targets", "--keep-going", "--", "-D", "warnings"];
        command::run(workspace(&["clippy"]).args(lints))
    }),
    gate("licences", None, |_| deny::check_tree()),
    gate("advisories", None, deny::check_advisories),
    gate("programs", SETUP, |_| {
        command::run(workspace(&["build"]).args(["--bins", "--example", "released-*"]))
    }),
    gate("tests", PROGRAMS, run_tests),
    gate("doc-tests", PROGRAMS, |tally| {
        tally.run(Runner::Cargo, workspace(&["test"]).args(["--doc", "--no-fail-fast"]))
    }),
    gate("sdks", PROGRAMS, sdks::gate),
    gate("pages", PROGRAMS, pages::gate),
    gate("package", PROGRAMS, |_| package::check()),
    gate("instructions", PROGRAMS, |_| instructions::run(&instructions::Options::default())),
    gate("docs", SETUP, |_| {
        command::run(workspace(&["doc"]).arg("--no-deps").env("RUSTDOCFLAGS", RUSTDOC_FLAGS))
    }),
    gate("readme", PROGRAMS, |_| readme::run()),
];

const fn gate(
    name: &'static str,
    needs: Option<&'static str>,
    run: fn(&mut Tally) -> Result<()>,
) -> Gate {
    Gate { name, needs, run }
}

/// The documentation of a module may link to private items, because people also read it in the
/// source.
const RUSTDOC_FLAGS: &str = "-D warnings -A rustdoc::private_intra_doc_links";

/// Installs the programs that tests call. A test that lacks one says so itself.
fn install_tools() -> Result<()> {
    chaos::install_tools()?;
    match setup::install_tools(&[("xmllint", "libxml2-utils"), ("promtool", "prometheus")]) {
        Err(error) if !setup::can_install() => {
            println!("statements and alert rules are not checked by other programs: {error:#}");
            Ok(())
        }
        installed => installed,
    }
}

/// A call of cargo on the whole workspace. All gates use the same profile.
fn workspace(subcommand: &[&str]) -> Command {
    let mut cargo = command::cargo(subcommand);
    cargo.args(["--release", "--locked", "--workspace"]);
    // See `tests/build.rs`.
    if command::root().join("../shared/releases").is_dir() {
        cargo.env("TRIBUTARY_HAS_RELEASES", "1");
    }
    cargo
}

fn run_tests(tally: &mut Tally) -> Result<()> {
    let (runner, subcommand) = if command::succeeds(&mut command::cargo(["nextest", "--version"])) {
        (Runner::Nextest, ["nextest", "run"])
    } else {
        (Runner::Cargo, ["test", "--tests"])
    };
    let skipped = env::temp_dir().join(format!("tributary-skipped-{}", std::process::id()));
    let used = |done: io::Result<()>| done.with_context(|| skipped.display().to_string());
    used(fs::write(&skipped, ""))?;
    let mut cargo = workspace(&subcommand);
    let outcome = tally.run(runner, cargo.arg("--no-fail-fast").env("TRIBUTARY_SKIPPED", &skipped));
    used(fs::read_to_string(&skipped).map(|recorded| tally.take_skipped(&recorded)))?;
    used(fs::remove_file(&skipped))?;
    outcome
}
