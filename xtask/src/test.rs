//! `cargo xtask test` and `cargo xtask check`, which together run everything that CI runs.
//!
//! Both consist of gates. A gate begins as soon as those that it waits for have ended, and a failed
//! gate stops only the gates that need it. No file of the checkout changes. The output ends with the
//! time of each gate, what was left out, all failures and, in the last line, the number of tests.

mod gates;
mod runner;
mod rust;
mod suites;

use std::process::ExitCode;
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{fmt, fs, panic, thread};

use anyhow::{Result, anyhow, ensure};
use clap::builder::PossibleValuesParser;

use crate::needs::{self, Missing, Plan};
use crate::tally::Tally;
use crate::{command, readme};
use gates::{GATES, NOT_IN_CHECK, OTHER_TESTS, QUICK, TESTS, TOOLS};
pub use suites::Suite;

/// The running gates are named this often, because some of them print nothing for minutes.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(60);
const LEFT_TO_CHECK: &str = "left out: lints, further cluster tests and simulations, browsers, SDKs, \
    PostgreSQL, HSM, packages, old releases, Helm\nrun them with: cargo xtask check";
const HOW_TO_INSTALL: &str = "install missing tools with: cargo xtask check --install --only tools";

#[derive(clap::Args)]
pub struct Options {
    /// Run only this gate, and those that it needs; may be repeated
    #[arg(long, value_name = "GATE", value_parser = PossibleValuesParser::new(GATES.iter().map(|it| it.name)))]
    only: Vec<String>,
    /// Run only the quick tests: the pure crates, the golden hashes and some seeds of the simulator
    #[arg(long, conflicts_with = "only")]
    quick: bool,
    /// Install the system packages that the chosen gates lack, without asking
    #[arg(long)]
    install: bool,
    /// Of all Rust tests, run only those that have one of these in their name
    #[arg(value_name = "NAME")]
    names: Vec<String>,
}

/// What a gate is given.
struct Run<'a> {
    /// Parts of the names of the chosen Rust tests. Empty for all.
    names: &'a [String],
    tools: &'a Plan,
    tally: Tally,
}

/// One step of the run.
struct Gate {
    name: &'static str,
    /// An earlier gate without which this one cannot run.
    needs: Option<&'static str>,
    /// Earlier gates that must have ended, in any way, if they are part of the run.
    after: &'static [&'static str],
    run: fn(&mut Run) -> Result<()>,
}

#[must_use]
pub fn run(suite: Suite, options: &Options) -> ExitCode {
    if readme::is_running() {
        println!("cargo xtask {}: not run from within the test of the README", suite.command());
        return ExitCode::SUCCESS;
    }
    let mut wanted = wanted(suite, options);
    let tools = match plan_tools(&wanted, options) {
        Ok(tools) => tools,
        Err(error) => return crate::finish(Err(error)),
    };
    wanted.extend((!tools.is_empty()).then_some(TOOLS));
    let is_ci = command::is_ci();
    // Only the project's own CI has `../shared`, and must be able to run everything.
    let is_strict = is_ci && command::root().join("../shared").is_dir();
    // Outside of CI, people may edit files during the run. An archive of the sources has no git.
    let has_git = || command::succeeds(command::program("git").arg("rev-parse"));
    let before = (is_ci && has_git()).then(checkout_state);
    let mut report = run_gates(&chosen(GATES, &wanted), &options.names, &tools, is_strict);
    if let Some(Err(error)) = before.map(check_unchanged) {
        report.tally.failed += 1;
        report.tally.failures.push(format!("{error:#}"));
    }
    if !report.unpassed.is_empty() {
        let gates = report.unpassed.iter().map(|gate| format!("--only {gate}"));
        let words = Vec::from_iter(gates.chain(options.names.iter().cloned())).join(" ");
        report
            .advice
            .push(format!("run these again with: cargo xtask {} {words}", suite.command()));
    }
    if wanted == [TESTS] {
        report.advice.push(LEFT_TO_CHECK.to_owned());
    } else if report.tally.skipped > 0 {
        report.advice.push(HOW_TO_INSTALL.to_owned());
    }
    keep_times(&format!("{}.txt", suite.command()), &format!("{report}\n"));
    println!("\n{report}");
    if report.tally.failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// The gates that the command line asks for.
fn wanted(suite: Suite, options: &Options) -> Vec<&str> {
    let tests = if options.names.is_empty() { TESTS } else { OTHER_TESTS };
    if options.quick {
        vec![QUICK]
    } else if !options.only.is_empty() {
        options.only.iter().map(|gate| if gate == TESTS { tests } else { gate }).collect()
    } else if suite == Suite::Test || !options.names.is_empty() {
        vec![tests]
    } else {
        GATES.iter().map(|gate| gate.name).filter(|name| !NOT_IN_CHECK.contains(name)).collect()
    }
}

/// The gate `tools` stands for the tools of all gates. Tests that are chosen by name install nothing
/// unasked, because most of them need nothing.
fn plan_tools(wanted: &[&str], options: &Options) -> Result<Plan> {
    if wanted.contains(&TOOLS) {
        Plan::new(&Vec::from_iter(GATES.iter().map(|gate| gate.name)), options.install)
    } else if options.names.is_empty() || options.install {
        Plan::new(wanted, options.install)
    } else {
        Ok(Plan::default())
    }
}

/// Writes a file into `times/` of the target directory. If that fails, no test has failed.
fn keep_times(name: &str, text: &str) {
    let written = command::target_dir().and_then(|target| {
        let folder = target.join("times");
        fs::create_dir_all(&folder)?;
        Ok(fs::write(folder.join(name), text)?)
    });
    if let Err(error) = written {
        eprintln!("cannot write times/{name}: {error:#}");
    }
}

/// The named gates and those that they need, in their order.
fn chosen<'a>(gates: &'a [Gate], names: &[&str]) -> Vec<&'a Gate> {
    let mut chosen: Vec<&Gate> = Vec::new();
    for gate in gates.iter().rev() {
        let is_needed = chosen.iter().any(|later| later.needs == Some(gate.name));
        if is_needed || names.contains(&gate.name) {
            chosen.insert(0, gate);
        }
    }
    chosen
}

fn run_gates(gates: &[&Gate], names: &[String], tools: &Plan, is_strict: bool) -> Report {
    let (mut report, start) = (Report::default(), Instant::now());
    let (mut waiting, mut running) = (gates.to_vec(), Vec::new());
    let (sender, ended) = mpsc::channel();
    thread::scope(|scope| {
        while !waiting.is_empty() || !running.is_empty() {
            let is_open =
                |name| running.contains(name) || waiting.iter().any(|it| it.name == *name);
            let ready = waiting.iter().position(|it| !it.needs.iter().chain(it.after).any(is_open));
            if let Some(gate) = ready.map(|index| waiting.remove(index)) {
                if let Some(needed) = gate.needs.filter(|needed| report.unpassed.contains(needed)) {
                    report.tally.skip(format!("{}: it needs the gate `{needed}`", gate.name));
                    report.unpassed.push(gate.name);
                    continue;
                }
                println!("=== {}", gate.name);
                running.push(gate.name);
                let (run, sender) = (Run { names, tools, tally: Tally::default() }, &sender);
                scope.spawn(move || sender.send((gate.name, run_gate(gate, run, is_strict))));
            } else if let Ok((name, result)) = ended.recv_timeout(PROGRESS_INTERVAL) {
                running.retain(|it| *it != name);
                println!("=== {name} {}", if result.0.failed == 0 { "ended" } else { "FAILED" });
                report.add(name, result);
            } else {
                let minutes = start.elapsed().as_secs() / 60;
                println!("=== still running after {minutes} min: {}", running.join(", "));
            }
        }
    });
    report.times.push(("in all", start.elapsed()));
    report
}

fn run_gate(gate: &Gate, mut run: Run, is_strict: bool) -> (Tally, Duration) {
    let start = Instant::now();
    // The run would wait forever for a gate whose thread has died.
    let work =
        panic::AssertUnwindSafe(|| needs::require(gate.name).and_then(|()| (gate.run)(&mut run)));
    let outcome = panic::catch_unwind(work).unwrap_or_else(|_| Err(anyhow!("the gate panicked")));
    let mut tally = run.tally;
    let outcome = outcome.or_else(|error| error.downcast().map(|Missing(what)| tally.skip(what)));
    let outcome = outcome.and_then(|()| {
        ensure!(!is_strict || tally.skipped == 0, "CI skips no test where ../shared exists");
        Ok(())
    });
    if let Err(error) = outcome {
        // A gate that fails without a failed test counts as one.
        tally.failed = tally.failed.max(1);
        tally.failures.insert(0, format!("{error:#}"));
    }
    (tally, start.elapsed())
}

/// The changed and new files.
fn checkout_state() -> Result<String> {
    command::read(command::program("git").args(["status", "--porcelain"]))
}

fn check_unchanged(before: Result<String>) -> Result<()> {
    ensure!(
        checkout_state()? == before?,
        "the run changed files of the checkout; see `git status`"
    );
    Ok(())
}

#[derive(Default)]
struct Report {
    times: Vec<(&'static str, Duration)>,
    /// Gates that failed or could not run.
    unpassed: Vec<&'static str>,
    /// What to run next.
    advice: Vec<String>,
    tally: Tally,
}

impl Report {
    fn add(&mut self, gate: &'static str, (mut tally, time): (Tally, Duration)) {
        self.times.push((gate, time));
        if tally.failed > 0 {
            self.unpassed.push(gate);
        }
        for line in tally.failures.iter_mut().chain(&mut tally.omissions) {
            *line = format!("{gate}: {line}");
        }
        self.tally.add(tally);
    }
}

impl fmt::Display for Report {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, time) in &self.times {
            writeln!(formatter, "{:>7.1} s  {name}", time.as_secs_f64())?;
        }
        for omission in &self.tally.omissions {
            writeln!(formatter, "left out in {omission}")?;
        }
        for failure in &self.tally.failures {
            writeln!(formatter, "failed: {failure}")?;
        }
        for line in &self.advice {
            writeln!(formatter, "{line}")?;
        }
        write!(formatter, "{}", self.tally)
    }
}

#[cfg(test)]
mod tests {
    use anyhow::bail;

    use super::gates::gate;
    use super::*;

    fn passes_two(Run { tally, .. }: &mut Run) -> Result<()> {
        tally.passed += 2;
        Ok(())
    }

    fn fails_two(Run { tally, .. }: &mut Run) -> Result<()> {
        tally.failed += 2;
        tally.failures.extend(["one", "two"].map(str::to_owned));
        bail!("the runner failed")
    }

    /// The report, without its times.
    fn ending(gates: &[Gate], is_strict: bool) -> String {
        let report = run_gates(&Vec::from_iter(gates), &[], &Plan::default(), is_strict);
        report.to_string().split_once("in all\n").unwrap().1.to_owned()
    }

    fn gates_of(suite: Suite, only: &[&str]) -> Vec<&'static str> {
        let only = only.iter().map(|name| (*name).to_owned()).collect();
        let options = Options { only, quick: false, install: false, names: Vec::new() };
        chosen(GATES, &wanted(suite, &options)).iter().map(|gate| gate.name).collect()
    }

    #[test]
    fn a_failed_gate_stops_only_those_that_need_it_and_all_failures_are_named() {
        let gates = [
            gate("compile", |_| bail!("no compiler")),
            gate("link", passes_two).needs("compile"),
            gate("run", passes_two).needs("link"),
            gate("browse", fails_two).after(&["compile"]),
            gate("crash", |_| panic!("a bug")).after(&["browse"]),
            gate("read", passes_two),
        ];
        let expected = "left out in link: it needs the gate `compile`\n\
            left out in run: it needs the gate `link`\n\
            failed: compile: no compiler\n\
            failed: browse: the runner failed\nfailed: browse: one\nfailed: browse: two\n\
            failed: crash: the gate panicked\n\
            2 passed, 4 failed, 2 skipped";
        assert_eq!(ending(&gates, false), expected);
    }

    #[test]
    fn independent_gates_run_at_once() {
        static BOTH_RUN: std::sync::Barrier = std::sync::Barrier::new(2);
        let meet = |run: &mut Run| {
            BOTH_RUN.wait();
            passes_two(run)
        };
        let gates = [gate("one", meet), gate("other", meet)];
        assert_eq!(ending(&gates, false), "4 passed, 0 failed, 0 skipped");
    }

    #[test]
    fn a_missing_tool_is_a_skip_and_fails_only_a_strict_run() {
        let gates = [gate("browse", |_| bail!(Missing("it needs a browser".to_owned())))];
        let expected = "left out in browse: it needs a browser\n0 passed, 0 failed, 1 skipped";
        assert_eq!(ending(&gates, false), expected);
        assert!(ending(&gates, true).ends_with("0 passed, 1 failed, 1 skipped"));
    }

    #[test]
    fn a_chosen_gate_brings_what_it_needs() {
        assert_eq!(
            gates_of(Suite::Test, &["pages", "tidy"]),
            ["setup", "tidy", "programs", "pages"]
        );
        assert_eq!(gates_of(Suite::Check, &["format"]), ["format"]);
    }

    #[test]
    fn the_commands_share_only_the_setup_and_only_the_second_needs_tools() {
        let (test, check) = (gates_of(Suite::Test, &[]), gates_of(Suite::Check, &[]));
        for Gate { name, .. } in GATES.iter().filter(|gate| ![QUICK, "setup"].contains(&gate.name))
        {
            assert_ne!(test.contains(name), check.contains(name), "{name}");
        }
        for user in
            needs::users().filter(|user| !["api", "chaos", "fix", "pack", "soak"].contains(user))
        {
            let gate = GATES.iter().find(|gate| gate.name == user).expect(user);
            assert!(!test.contains(&user) && gate.after.contains(&TOOLS), "{user}");
        }
    }

    #[test]
    fn a_gate_waits_only_for_earlier_ones() {
        for (index, gate) in GATES.iter().enumerate() {
            let is_earlier = |name: &&str| GATES[..index].iter().any(|it| it.name == *name);
            assert!(gate.needs.iter().chain(gate.after).all(is_earlier), "{}", gate.name);
        }
    }
}
