//! The gates of `cargo xtask test`, in their order.

use anyhow::Result;

use super::rust::{self, workspace, workspace_tests};
use super::{Gate, Run};
use crate::tally::Runner;
use crate::{
    chaos, command, deny, history_tools, instructions, package, pages, readme, scripts, sdks,
    setup, tidy,
};

const SETUP: Option<&str> = Some("setup");
const PROGRAMS: Option<&str> = Some("programs");

/// What `--quick` runs.
pub const QUICK: Gate = gate("quick", None, |run| rust::quick(run.names, &mut run.tally));

/// The quick ones are first.
pub const GATES: [Gate; 17] = [
    gate("setup", None, |_| setup::install()),
    gate("format", None, |_| command::run(&mut command::cargo(["fmt", "--all", "--check"]))),
    gate("tidy", None, |_| tidy::run()),
    beside(gate("tools", None, |_| install_tools())),
    gate("quick-tests", SETUP, |run| rust::first(run.names, &mut run.tally)),
    beside(gate("lints", SETUP, |_| {
        let lints = ["--all-targets", "--keep-going", "--", "-D", "warnings"];
        command::run(rust::check("clippy")?.args(lints))
    })),
    beside(gate("docs", SETUP, |_| {
        command::run(rust::check("doc")?.arg("--no-deps").env("RUSTDOCFLAGS", RUSTDOC_FLAGS))
    })),
    beside(gate("licences", None, |_| deny::check_tree())),
    beside(gate("advisories", None, |run| deny::check_advisories(&mut run.tally))),
    after("tools", gate("programs", SETUP, |_| build_programs())),
    gate("tests", PROGRAMS, |run| rust::rest(run.names, &mut run.tally)),
    beside(gate("package", PROGRAMS, |_| package::check())),
    gate("doc-tests", PROGRAMS, |run| {
        run.tally.run(Runner::Cargo, workspace(&["test"]).args(["--doc", "--no-fail-fast"]))
    }),
    beside(gate("sdks", PROGRAMS, |run| sdks::gate(&mut run.tally))),
    gate("pages", PROGRAMS, |run| pages::gate(&mut run.tally)),
    after("sdks", gate("instructions", PROGRAMS, |_| instructions::run(&Default::default()))),
    gate("readme", PROGRAMS, |_| readme::run()),
];

pub(super) const fn gate(
    name: &'static str,
    needs: Option<&'static str>,
    run: fn(&mut Run) -> Result<()>,
) -> Gate {
    Gate { name, needs, is_beside: false, waits_for: None, run }
}

pub(super) const fn beside(gate: Gate) -> Gate {
    Gate { is_beside: true, ..gate }
}

pub(super) const fn after(earlier: &'static str, gate: Gate) -> Gate {
    Gate { waits_for: Some(earlier), ..gate }
}

/// The documentation of a module may link to private items, because people also read it in the
/// source.
const RUSTDOC_FLAGS: &str = "-D warnings -A rustdoc::private_intra_doc_links";

fn build_programs() -> Result<()> {
    let examples = ["--example=released-*", "--example=execution"];
    command::run(workspace_tests(&["build"]).arg("--bins").args(examples))
}

/// Installs the programs that tests call. A test that lacks one says so itself.
fn install_tools() -> Result<()> {
    setup::install_program("openssl", "openssl")?;
    chaos::install_tools()?;
    if setup::can_install() {
        scripts::install_programs(&[&sdks::PROGRAMS[..], &pages::PROGRAMS].concat())?;
        scripts::install_tools()?;
    }
    let tools = [
        ("xmllint", "libxml2-utils"),
        ("promtool", "prometheus"),
        ("softhsm2-util", "softhsm2"),
        ("initdb", "postgresql"),
    ];
    match command::all([setup::install_tools(&tools), history_tools::install()]) {
        Err(error) if !setup::can_install() => {
            println!(
                "some tests of statements, alert rules, key devices, PostgreSQL, DuckDB and buckets are skipped: {error:#}"
            );
            Ok(())
        }
        installed => installed,
    }
}
