//! Divides the Rust tests between `cargo xtask test` and `cargo xtask check`.
//!
//! Every test belongs to exactly one suite. The runners get lists of exact names, so they cannot
//! differ in what they run.

use anyhow::{Result, ensure};

use Suite::{Check, Test};

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Suite {
    /// Needs only what the build needs.
    Test,
    /// Needs further tools, data or time.
    Check,
}

pub const PROCESSES: &str = "tributary-tests::processes";
pub const SIMULATIONS: &str = "tributary-sim::it";

/// Each row has a test binary as nextest names it, the suite of its tests, and the beginnings of the
/// names of those tests that belong to the other suite. A binary without a row belongs to [`Test`].
const ROWS: &[(&str, Suite, &[&str])] = &[
    (PROCESSES, Check, MAIN_JOB),
    (SIMULATIONS, Check, &["quick::", "seeds::"]),
    // These need PostgreSQL, `../shared`, IPv6, root, `openssl` or `prlimit`.
    ("tributary-database::database", Check, &[]),
    ("tributary-alerts::alerts", Test, &["defaults::errors_on_"]),
    ("tributary-import::files", Test, &["forms::the_retail_data"]),
    ("tributary-objects", Test, &["tests::a_pod_trades"]),
    ("tributary-screening::screening", Check, &["a_listed_party", "a_wrong_file"]),
    ("tributary-transport", Test, &["closed_port::tests::an_address_of_the_other_family"]),
    ("tributary-transport::it", Test, &["unix_sockets::processes_of_another_user"]),
    ("tributary-verifier::it", Test, &["memory::"]),
    // These test further programs and the repository's own tools, which would have to be compiled.
    ("tributary-hf-aggregator::configuration", Check, &[]),
    ("tributary-relay::configuration", Check, &[]),
    ("tributary-shard-node::configuration", Check, &[]),
    ("tributary-bench::bin/tributary-bench", Check, &[]),
    ("tributary-fuzz::smoke", Check, &[]),
    ("tributary-tests::bin/chaos", Check, &[]),
    ("xtask::bin/xtask", Check, &[]),
];

const MAIN_JOB: &[&str] = &[
    // Payments.
    "bad_input::the_same_id_pays_once",
    "commands::accounts_are_opened",
    "commands::the_same_order_pays_once",
    "institutions::",
    "proofs::",
    "terms::a_",
    // Settlement.
    "import::an_import_settles",
    "import::an_interrupted_import",
    // Failover.
    "commands::without_a_quorum",
    "kills::killing_",
    // Adding a shard.
    "growth::clients_from_before",
    "growth::everything_of_an_account",
    // HTTP.
    "http::access::each_scope",
    "http::events::each_reader",
    "http::faults::an_unknown_outcome",
    "http::input::a_wrong_request",
    "http::legs::",
    "http::money::",
    "http::statements::a_merchant_downloads",
];

impl Suite {
    /// The subcommand of xtask that runs it.
    pub fn command(self) -> &'static str {
        match self {
            Test => "test",
            Check => "check",
        }
    }

    pub fn has(self, binary: &str, test: &str) -> bool {
        let (suite, exceptions) = row(binary);
        (suite == self) != exceptions.iter().any(|start| test.starts_with(start))
    }

    /// Whether the suite needs this binary to be built.
    pub fn uses(self, binary: &str) -> bool {
        let (suite, exceptions) = row(binary);
        suite == self || !exceptions.is_empty()
    }
}

/// Fails if a row names a binary that is not among `all`.
pub fn check_binaries(all: &[String]) -> Result<()> {
    for (binary, ..) in ROWS {
        ensure!(all.iter().any(|it| it == binary), "{}: there is no test binary {binary}", file!());
    }
    Ok(())
}

/// Fails if the binary's row has a pattern that matches none of its tests.
pub fn check_patterns(binary: &str, tests: &[String]) -> Result<()> {
    for start in row(binary).1 {
        let is_used = tests.iter().any(|test| test.starts_with(start));
        ensure!(is_used, "{}: no test of {binary} begins with `{start}`", file!());
    }
    Ok(())
}

fn row(binary: &str) -> (Suite, &'static [&'static str]) {
    ROWS.iter().find(|row| row.0 == binary).map_or((Test, &[]), |row| (row.1, row.2))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_belongs_to_one_suite_which_builds_its_binary() {
        for (binary, test, suite) in [
            ("tributary-new", "anything", Test),
            (PROCESSES, "proofs::verify", Test),
            (PROCESSES, "versions::proofs::verify", Check),
            ("tributary-verifier::it", "memory::largest", Check),
            ("tributary-fuzz::smoke", "corpus", Check),
        ] {
            assert!(suite.has(binary, test) && suite.uses(binary), "{test}");
            assert_ne!(Test.has(binary, test), Check.has(binary, test), "{test}");
        }
    }

    #[test]
    fn a_row_that_matches_nothing_is_an_error() {
        let error = check_patterns(SIMULATIONS, &["quick::one".to_owned()]).unwrap_err();
        assert!(error.to_string().ends_with("begins with `seeds::`"), "{error}");
        check_binaries(&[PROCESSES.to_owned()]).unwrap_err();
    }
}
