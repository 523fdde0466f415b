//! Counts tests, from the output of the programs that run them.

use std::collections::BTreeMap;
use std::fmt;
use std::process::Command;

use anyhow::{Result, ensure};

use crate::command::{self, Stream};

/// A program that runs tests.
#[derive(Clone, Copy)]
pub enum Runner {
    Cargo,
    Nextest,
    /// Python's.
    Unittest,
    Node,
}

/// The tests of one or more runs.
#[derive(Debug, Default, PartialEq)]
pub struct Tally {
    pub passed: u64,
    pub failed: u64,
    /// Tests that left out some or all of their checks.
    pub skipped: u64,
    /// The names of failed tests.
    pub failures: Vec<String>,
    /// What was left out, and why.
    pub omissions: Vec<String>,
}

impl Tally {
    /// Runs tests and counts them. Fails if one fails, or if the runner reports none.
    pub fn run(&mut self, runner: Runner, command: &mut Command) -> Result<()> {
        let stream = match runner {
            Runner::Cargo | Runner::Node => Stream::Stdout,
            Runner::Nextest | Runner::Unittest => Stream::Stderr,
        };
        let mut lines = Vec::new();
        let outcome = command::watch(command, stream, |line| lines.push(line.to_owned()));
        let found = Self::read(runner, lines.iter().map(|line| line.trim()));
        let has_tests = found.total() > 0;
        self.add(found);
        outcome?;
        ensure!(has_tests, "`{}` reported no test", command::line(command));
        Ok(())
    }

    #[must_use]
    pub fn total(&self) -> u64 {
        self.passed + self.failed + self.skipped
    }

    pub fn add(&mut self, other: Self) {
        self.passed += other.passed;
        self.failed += other.failed;
        self.skipped += other.skipped;
        self.failures.extend(other.failures);
        self.omissions.extend(other.omissions);
    }

    /// Counts a whole group of tests that cannot run here as one skipped test.
    pub fn skip(&mut self, omission: String) {
        self.skipped += 1;
        self.omissions.push(omission);
    }

    /// Rust's runners take a test that skips itself for a passed one. Such tests write their name, a
    /// tab and the reason to a file (`tributary_testing::needs`), of which this is the content.
    pub fn take_skipped(&mut self, recorded: &str) {
        let mut reasons = BTreeMap::new();
        for (test, reason) in recorded.lines().filter_map(|line| line.split_once('\t')) {
            reasons.entry(test).or_insert(reason);
        }
        for (test, reason) in reasons {
            if !self.failures.iter().any(|failed| failed == test) {
                self.passed = self.passed.saturating_sub(1);
                self.skip(format!("{test}: {reason}"));
            }
        }
    }

    fn read<'a>(runner: Runner, lines: impl Iterator<Item = &'a str>) -> Self {
        let mut tally = Self::default();
        match runner {
            Runner::Cargo => lines.for_each(|line| tally.see_cargo(line)),
            Runner::Nextest => lines
                .skip_while(|line| !line.starts_with("Summary ["))
                .for_each(|line| tally.see_nextest(line)),
            Runner::Unittest => lines.for_each(|line| tally.see_unittest(line)),
            Runner::Node => lines.for_each(|line| tally.see_node(line)),
        }
        tally
    }

    /// Each test binary ends with `test result: ok. 3 passed; 0 failed; ...`.
    fn see_cargo(&mut self, line: &str) {
        let Some(rest) = line.strip_prefix("test ") else { return };
        if rest.starts_with("result: ") {
            self.see_counts(rest);
        }
        self.failures.extend(rest.strip_suffix(" ... FAILED").map(str::to_owned));
    }

    /// `Summary [ 0.1s] 3 tests run: 2 passed (1 slow), 1 failed` is followed by a line such as
    /// `FAIL [ 0.1s] (2/3) BINARY TEST` for each failure.
    fn see_nextest(&mut self, line: &str) {
        match line.split_once(" [") {
            Some(("Summary", counts)) => self.see_counts(counts),
            Some((status, rest))
                if ["FAIL", "TIMEOUT", "SIG", "ABORT"].iter().any(|it| status.contains(it)) =>
            {
                self.failures.extend(rest.split(' ').next_back().map(str::to_owned));
            }
            _ => {}
        }
    }

    fn see_counts(&mut self, line: &str) {
        let words: Vec<&str> = line.split_whitespace().collect();
        for pair in words.windows(2) {
            let Ok(count) = pair[0].parse::<u64>() else { continue };
            match pair[1].trim_end_matches([';', ',']) {
                "passed" => self.passed += count,
                "failed" | "timed" | "exec" => self.failed += count,
                _ => {}
            }
        }
    }

    /// `Ran 9 tests in 1.0s` is followed by `OK (skipped=1)` or `FAILED (failures=1, errors=2)`.
    fn see_unittest(&mut self, line: &str) {
        match line.split_once(' ') {
            Some(("Ran", rest)) => {
                self.passed += rest.split(' ').next().and_then(|it| it.parse().ok()).unwrap_or(0);
            }
            Some(("FAIL:" | "ERROR:", test)) => self.failures.push(test.to_owned()),
            Some(("OK" | "FAILED", counts)) => {
                for part in counts.trim_matches(['(', ')']).split(", ") {
                    let Some((what, count)) = part.split_once('=') else { continue };
                    let count = count.parse().unwrap_or(0);
                    match what {
                        "skipped" => self.skipped += count,
                        "failures" | "errors" | "unexpected successes" => self.failed += count,
                        _ => continue,
                    }
                    // One test can fail several times, and the set-up of a module is no test.
                    self.passed = self.passed.saturating_sub(count);
                }
            }
            _ => {
                let skipped = line.split_once(" ... skipped ");
                self.omissions.extend(skipped.map(|(test, reason)| format!("{test}: {reason}")));
            }
        }
    }

    /// The protocol TAP: `not ok 2 - TEST` for each failure, and at the end `# pass 3`.
    fn see_node(&mut self, line: &str) {
        if let Some((_, test)) = line.strip_prefix("not ok ").and_then(|it| it.split_once(" - ")) {
            self.failures.push(test.to_owned());
        }
        let Some((what, count)) = line.strip_prefix("# ").and_then(|it| it.split_once(' ')) else {
            return;
        };
        match (what, count.parse::<u64>()) {
            ("pass", Ok(count)) => self.passed += count,
            ("fail" | "cancelled", Ok(count)) => self.failed += count,
            ("skipped" | "todo", Ok(count)) => self.skipped += count,
            _ => {}
        }
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { passed, failed, skipped, .. } = self;
        write!(formatter, "{passed} passed, {failed} failed, {skipped} skipped")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(runner: Runner, output: &str) -> Tally {
        Tally::read(runner, output.lines().map(str::trim))
    }

    #[test]
    fn results_of_all_test_binaries_are_summed() {
        let output = "running 5 tests
            test result: ok. 3 passed; 0 failed; 1 ignored; 0 measured; 0 filtered out
            test amount::sums ... FAILED
            test result: FAILED. 1 passed; 1 failed; 0 ignored; finished in 0.01s";
        let tally = read(Runner::Cargo, output);
        assert_eq!(tally.to_string(), "4 passed, 1 failed, 0 skipped");
        assert_eq!(tally.failures, ["amount::sums"]);
    }

    const NEXTEST: &str = "PASS [   0.004s] (1/9) tributary-types amount::sums
        FAIL [   0.004s] (2/9) tributary-tests::processes kills::one
        Summary [   0.1s] 9 tests run: 6 passed (1 slow), 2 failed, 1 timed out, 3 skipped
        FAIL [   0.004s] (2/9) tributary-tests::processes kills::one
        SIGABRT [   0.004s] (3/9) tributary-tests::processes kills::two
        TIMEOUT [ 600.004s] (4/9) tributary-tests::processes kills::three
        error: test run failed";

    #[test]
    fn the_summary_of_nextest_is_read() {
        let tally = read(Runner::Nextest, NEXTEST);
        assert_eq!(tally.to_string(), "6 passed, 3 failed, 0 skipped");
        assert_eq!(tally.failures, ["kills::one", "kills::two", "kills::three"]);
    }

    #[test]
    fn a_test_that_skips_itself_is_counted_once_and_not_as_passed() {
        let mut tally = read(Runner::Nextest, NEXTEST);
        tally.take_skipped("old::data\tno data\nkills::one\tno data\nold::data\tno release\n");
        assert_eq!(tally.to_string(), "5 passed, 3 failed, 1 skipped");
        assert_eq!(tally.omissions, ["old::data: no data"]);
    }

    #[test]
    fn the_tests_of_python_are_counted() {
        let output = "test_a (test_sdk.Files.test_a) ... skipped 'no data'
            FAIL: test_b (test_sdk.Files.test_b)
            ERROR: test_c (test_sdk.Files.test_c)
            Ran 9 tests in 1.000s
            FAILED (failures=1, errors=1, skipped=1)";
        let tally = read(Runner::Unittest, output);
        assert_eq!(tally.to_string(), "6 passed, 2 failed, 1 skipped");
        assert_eq!(tally.failures.len(), 2);
        assert_eq!(tally.omissions, ["test_a (test_sdk.Files.test_a): 'no data'"]);
        assert_eq!(read(Runner::Unittest, "Ran 1 test in 0.1s\n\nOK").passed, 1);
    }

    #[test]
    fn the_tests_of_node_are_counted() {
        let output = "ok 1 - pays\nnot ok 2 - refunds a part\n# tests 4\n# pass 2\n# fail 1\n\
                      # cancelled 0\n# skipped 1\n# duration_ms 5.1";
        let tally = read(Runner::Node, output);
        assert_eq!(tally.to_string(), "2 passed, 1 failed, 1 skipped");
        assert_eq!(tally.failures, ["refunds a part"]);
    }

    #[test]
    fn a_runner_that_reports_no_test_has_failed() {
        let error = Tally::default().run(Runner::Node, &mut Command::new("true")).unwrap_err();
        assert_eq!(error.to_string(), "`true` reported no test");
    }
}
