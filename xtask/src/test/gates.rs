//! The gates of `cargo xtask test` and `cargo xtask check`, and what each waits for.

use anyhow::Result;

use super::rust::{self, workspace, workspace_tests};
use super::{Gate, Run, Suite};
use crate::scripts::built_program;
use crate::tally::Runner;
use crate::{command, deny, helm, instructions, manual, package, pages, readme, sdks, setup, tidy};

/// What `cargo xtask test` runs, with the gates that it needs.
pub const TESTS: &str = "tests";
/// What `--quick` runs. [`TESTS`] includes the same tests.
pub const QUICK: &str = "quick-tests";
/// The Rust tests of `cargo xtask check`. It also runs tests that are chosen by name.
pub const OTHER_TESTS: &str = "other-tests";
pub const TOOLS: &str = "tools";
/// `cargo xtask check` runs all gates but these.
pub const NOT_IN_CHECK: [&str; 3] = [QUICK, "build", TESTS];

const SETUP: &str = "setup";
const PROGRAMS: &str = "programs";

/// Lints and documentation are niced, and use the time in which the gates with clusters wait. Those
/// run in three lanes. Instruction counts and the Rust tests come last, because timers add to a
/// gateway's count, and some tests measure time.
pub const GATES: &[Gate] = &[
    gate(QUICK, |run| rust::quick(run.names, &mut run.tally)),
    gate(SETUP, |_| setup::prepare_build()),
    gate("build", |_| rust::build(Suite::Test).map(drop)).needs(SETUP),
    gate(TESTS, |run| rust::run(Suite::Test, &[], &mut run.tally)).needs("build").after(&[QUICK]),
    // Both this gate and the set-up may call apt, which cannot run twice at once.
    gate(TOOLS, |run| run.tools.install()).after(&[SETUP]),
    gate("format", |_| command::run(&mut command::cargo(["fmt", "--all", "--check"])))
        .after(&[TOOLS]),
    gate("tidy", |_| tidy::run()).after(&[TOOLS]),
    gate("manual", |_| manual::check()).after(&[TOOLS]),
    gate("licences", |_| deny::check_tree()).after(&[TOOLS]),
    gate("advisories", |run| deny::check_advisories(&mut run.tally)).after(&[TOOLS]),
    gate("lints", |_| lint()).needs(SETUP).after(&[TOOLS]),
    gate("docs", |_| document()).needs(SETUP).after(&["lints"]),
    gate(PROGRAMS, |_| build_programs()).needs(SETUP).after(&[TESTS]),
    gate("pages", |run| pages::check(&built_program()?, None, &mut run.tally))
        .needs(PROGRAMS)
        .after(&[TOOLS]),
    gate("package", |run| package::check(&mut run.tally)).needs(PROGRAMS).after(&[TOOLS, "pages"]),
    gate("helm", |run| helm::check(&built_program()?, &mut run.tally))
        .needs(PROGRAMS)
        .after(&[TOOLS]),
    gate("sdks", |run| sdks::check(&built_program()?, false, &mut run.tally))
        .needs(PROGRAMS)
        .after(&[TOOLS, "helm"]),
    gate("other-build", |_| rust::build(Suite::Check).map(drop)).needs(PROGRAMS),
    gate("doc-tests", test_examples).needs(PROGRAMS).after(&["other-build"]),
    gate("readme", |_| readme::run()).needs(PROGRAMS).after(&["doc-tests"]),
    gate("instructions", |_| instructions::check(&Default::default()))
        .needs(PROGRAMS)
        .after(&[TOOLS, "pages", "package", "helm", "sdks", "readme"]),
    gate(OTHER_TESTS, |run| rust::run(Suite::Check, run.names, &mut run.tally))
        .needs("other-build")
        .after(&[TOOLS, QUICK, "pages", "package", "helm", "sdks", "readme", "instructions"]),
];

pub(super) const fn gate(name: &'static str, run: fn(&mut Run) -> Result<()>) -> Gate {
    Gate { name, needs: None, after: &[], run }
}

impl Gate {
    pub(super) const fn needs(self, earlier: &'static str) -> Self {
        Self { needs: Some(earlier), ..self }
    }

    pub(super) const fn after(self, after: &'static [&'static str]) -> Self {
        Self { after, ..self }
    }
}

/// The documentation of a module may link to private items, because people also read it in the
/// source.
const RUSTDOC_FLAGS: &str = "-D warnings -A rustdoc::private_intra_doc_links";
const CLIPPY_FLAG: &str = "-Dwarnings";

fn lint() -> Result<()> {
    let lints = ["--all-targets", "--keep-going", "--", CLIPPY_FLAG];
    command::run(rust::check("clippy")?.args(lints))
}

fn document() -> Result<()> {
    let mut cargo = rust::check("doc")?;
    // With the variables that `cargo clippy` sets, cargo reuses the crates that the lints have checked.
    let clippy = command::cargo_path().with_file_name("clippy-driver");
    if clippy.is_file() {
        cargo.env("RUSTC_WORKSPACE_WRAPPER", clippy);
        cargo.env("CLIPPY_ARGS", format!("{CLIPPY_FLAG}__CLIPPY_HACKERY__"));
    }
    command::run(cargo.arg("--no-deps").env("RUSTDOCFLAGS", RUSTDOC_FLAGS))
}

fn test_examples(run: &mut Run) -> Result<()> {
    let mut cargo = workspace(&["test", "--doc", "--no-fail-fast"]);
    cargo.env("RUSTDOC", command::root().join("xtask/rustdoc-for-tests"));
    run.tally.run(Runner::Cargo, &mut cargo)
}

fn build_programs() -> Result<()> {
    let examples = ["--example=released-*", "--example=execution"];
    command::run(workspace_tests(&["build"]).arg("--bins").args(examples))
}
