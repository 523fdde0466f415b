//! `cargo xtask test`: runs everything that CI runs.
//!
//! A failed gate stops only the gates that need it. Some gates run beside the later ones. No file of the checkout changes. The output ends
//! with the time of each gate, what was left out, all failures and, in the last line, the number of
//! tests.

mod gates;
mod rust;

use std::process::ExitCode;
use std::time::{Duration, Instant};
use std::{fmt, fs, thread};

use anyhow::{Result, ensure};
use clap::builder::PossibleValuesParser;

use crate::tally::Tally;
use crate::{command, readme};
use gates::{GATES, QUICK};

#[derive(clap::Args)]
pub struct Options {
    /// Run only this gate, and those that it needs; may be repeated
    #[arg(long, value_name = "GATE", value_parser = PossibleValuesParser::new(GATES.map(|it| it.name)))]
    only: Vec<String>,
    /// Run only the quick tests: the pure crates, the golden hashes and some seeds of the simulator
    #[arg(long, conflicts_with = "only")]
    quick: bool,
    /// Of the Rust tests, run only those that have one of these in their name
    #[arg(value_name = "NAME")]
    names: Vec<String>,
}

/// What a gate is given.
struct Run<'a> {
    /// Parts of the names of the chosen Rust tests. Empty for all.
    names: &'a [String],
    tally: Tally,
}

/// One step of the run.
struct Gate {
    name: &'static str,
    /// An earlier gate without which this one cannot run.
    needs: Option<&'static str>,
    /// Whether the later gates begin without waiting for it. None of them can need it.
    is_beside: bool,
    /// An earlier gate that runs beside others, and must have ended before this one begins.
    waits_for: Option<&'static str>,
    run: fn(&mut Run) -> Result<()>,
}

#[must_use]
pub fn run(options: &Options) -> ExitCode {
    if readme::is_running() {
        println!("cargo xtask test: already running, as it tests these commands");
        return ExitCode::SUCCESS;
    }
    let is_ci = std::env::var_os("CI").is_some();
    // Outside of CI, people may edit files during the run.
    let before = is_ci.then(checkout_state);
    let gates = match options {
        Options { quick: true, .. } => vec![&QUICK],
        Options { only, names, .. } if only.is_empty() && !names.is_empty() => {
            chosen(&GATES, &["tests".to_owned()])
        }
        Options { only, .. } => chosen(&GATES, only),
    };
    let mut report = run_gates(&gates, &options.names, is_ci);
    if let Some(Err(error)) = before.map(check_unchanged) {
        report.tally.failed += 1;
        report.tally.failures.push(format!("{error:#}"));
    }
    keep_times("gates.txt", &format!("{report}\n"));
    println!("\n{report}");
    if report.tally.failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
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

/// The named gates and those that they need, in their order. Without names, all.
fn chosen<'a>(gates: &'a [Gate], names: &[String]) -> Vec<&'a Gate> {
    let mut chosen: Vec<&Gate> = Vec::new();
    for gate in gates.iter().rev() {
        let is_needed = chosen.iter().any(|later| later.needs == Some(gate.name));
        if is_needed || names.is_empty() || names.iter().any(|name| name == gate.name) {
            chosen.insert(0, gate);
        }
    }
    chosen
}

fn run_gates(gates: &[&Gate], names: &[String], is_ci: bool) -> Report {
    let (mut report, start) = (Report::default(), Instant::now());
    thread::scope(|scope| {
        let mut beside: Vec<(&'static str, _)> = Vec::new();
        for gate in gates {
            let name = gate.name;
            for (name, thread) in beside.extract_if(.., |it| Some(it.0) == gate.waits_for) {
                report.add(name, join(thread));
            }
            if let Some(needed) = gate.needs.filter(|needed| report.unpassed.contains(needed)) {
                report.tally.skip(format!("{name}: it needs the gate `{needed}`"));
                report.unpassed.push(name);
            } else if gate.is_beside {
                println!("\n=== {name}, beside the next gates");
                beside.push((name, scope.spawn(move || run_gate(gate, names, is_ci))));
            } else {
                println!("\n=== {name}");
                report.add(name, run_gate(gate, names, is_ci));
            }
        }
        for (name, thread) in beside {
            report.add(name, join(thread));
        }
    });
    report.times.push(("in all", start.elapsed()));
    report
}

fn join<T>(thread: thread::ScopedJoinHandle<'_, T>) -> T {
    thread.join().unwrap_or_else(|it| std::panic::resume_unwind(it))
}

fn run_gate(gate: &Gate, names: &[String], is_ci: bool) -> (Tally, Duration) {
    let (start, mut run) = (Instant::now(), Run { names, tally: Tally::default() });
    let (outcome, mut tally) = ((gate.run)(&mut run), run.tally);
    let outcome = outcome.and_then(|()| {
        ensure!(!is_ci || tally.skipped == 0, "CI skips no test");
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
        if !self.unpassed.is_empty() && self.unpassed != [QUICK.name] {
            let gates = self.unpassed.join(" --only ");
            writeln!(formatter, "run these gates again with: cargo xtask test --only {gates}")?;
        }
        write!(formatter, "{}", self.tally)
    }
}

#[cfg(test)]
mod tests {
    use anyhow::bail;

    use super::gates::{after, beside, gate};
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

    fn skips(Run { tally, .. }: &mut Run) -> Result<()> {
        tally.skip("there is no browser".to_owned());
        Ok(())
    }

    /// The report, without its times.
    fn ending(gates: &[Gate], is_ci: bool) -> String {
        let report = run_gates(&chosen(gates, &[]), &[], is_ci).to_string();
        report.split_once("in all\n").unwrap().1.to_owned()
    }

    #[test]
    fn a_failed_gate_stops_only_those_that_need_it_and_all_failures_are_named() {
        let gates = [
            gate("build", None, |_| bail!("no compiler")),
            gate("link", Some("build"), passes_two),
            gate("run", Some("link"), passes_two),
            gate("pages", None, fails_two),
            gate("docs", None, passes_two),
        ];
        let expected = "left out in link: it needs the gate `build`\n\
            left out in run: it needs the gate `link`\n\
            failed: build: no compiler\n\
            failed: pages: the runner failed\nfailed: pages: one\nfailed: pages: two\n\
            run these gates again with: \
            cargo xtask test --only build --only link --only run --only pages\n\
            2 passed, 3 failed, 2 skipped";
        assert_eq!(ending(&gates, false), expected);
    }

    #[test]
    fn a_gate_runs_beside_later_ones_and_its_failure_counts() {
        static BOTH_RUN: std::sync::Barrier = std::sync::Barrier::new(2);
        let gates = [
            beside(gate("lints", None, |run| {
                BOTH_RUN.wait();
                fails_two(run)
            })),
            gate("tests", None, |run| {
                BOTH_RUN.wait();
                passes_two(run)
            }),
        ];
        assert!(ending(&gates, false).ends_with("--only lints\n2 passed, 2 failed, 0 skipped"));
    }

    #[test]
    fn a_gate_waits_for_one_beside_it_and_runs_also_if_that_fails() {
        let gates = [
            beside(gate("tools", None, fails_two)),
            after("tools", gate("tests", None, fails_two)),
        ];
        let expected = "--only tools --only tests\n0 passed, 4 failed, 0 skipped";
        assert!(ending(&gates, false).ends_with(expected));
    }

    #[test]
    fn a_skipped_test_fails_in_ci_only() {
        let gates = [gate("pages", None, skips)];
        let expected = "left out in pages: there is no browser\n0 passed, 0 failed, 1 skipped";
        assert_eq!(ending(&gates, false), expected);
        assert!(ending(&gates, true).ends_with("0 passed, 1 failed, 1 skipped"));
    }

    #[test]
    fn a_chosen_gate_brings_what_it_needs() {
        let names = |only: &[&str]| -> Vec<&str> {
            let only: Vec<_> = only.iter().map(|name| (*name).to_owned()).collect();
            chosen(&GATES, &only).iter().map(|gate| gate.name).collect()
        };
        assert_eq!(names(&["pages", "tidy"]), ["setup", "tidy", "programs", "pages"]);
        assert_eq!(names(&["format"]), ["format"]);
        assert_eq!(names(&[]).len(), GATES.len());
    }

    #[test]
    fn a_gate_needs_only_an_earlier_one() {
        for (index, gate) in GATES.iter().enumerate() {
            let ended = || GATES[..index].iter().filter(|earlier| !earlier.is_beside);
            let is_earlier = |needed| ended().any(|earlier| earlier.name == needed);
            assert!(gate.needs.is_none_or(is_earlier), "{}", gate.name);
        }
    }
}
