//! The limits of a load, and the checks of arguments that clap does not make.

use std::fmt::Display;

use anyhow::{Result, ensure};

use crate::arguments::{Arguments, Load, RunOptions, Setup, Signed, TermOptions};
use crate::part::{PARTS_MAX, start_instant};
use crate::runner::ANSWER_WAIT;
use crate::{files, units};

/// Most payments in one request that a router accepts.
pub const BATCH_PAYMENTS_MAX: usize = 8_192;
/// Most requests under way. With `--rate`, further requests are sent late.
pub const IN_FLIGHT_REQUESTS_MAX: usize = 16_384;
/// Most payments under way with `--rate`. It bounds the generator's memory if the cluster stalls or is
/// overloaded. With more, the page faults of the generator slow a cluster on the same machine.
pub const IN_FLIGHT_PAYMENTS_MAX: usize = 64 * BATCH_PAYMENTS_MAX;
const IN_FLIGHT_PER_CHAIN_MAX: usize = 256;
pub const RATE_MAX: u64 = 1_000_000_000;
const DURATION_SECONDS_MAX: u64 = 30 * 24 * 3_600;
/// Most accounts, merchants or ready-made payments. The generator keeps them in memory.
const ITEMS_MAX: usize = 100_000_000;
/// Most connections or lag probes.
const TASKS_MAX: usize = 16_384;
const GATEWAY_CONNECTIONS_MAX: usize = 4_096;
/// Below the default limit of the rules.
const HOLD_SECONDS_MAX: u64 = 30 * 24 * 3_600;

impl Arguments {
    pub(crate) fn check(&self) -> Result<()> {
        let is_merge = !self.load.run.merge.is_empty();
        ensure!(self.cluster.is_some() || is_merge, "which cluster? Give --cluster DIR");
        self.load.check()
    }
}

impl Load {
    /// Checks the limits and combinations that clap does not check.
    ///
    /// # Errors
    /// One sentence that names the argument.
    pub fn check(&self) -> Result<()> {
        self.check_ranges()?;
        ensure!(
            self.signed != Signed::FrontEnd || self.ready_made.is_none(),
            "--ready-made cannot be used with --signed front-end"
        );
        let shares = [self.hot_percent, self.refund_percent, self.cross_chain_percent];
        ensure!(
            shares.iter().all(|share| *share <= 100)
                && self.refund_percent + self.cross_chain_percent <= 100,
            "percentages must be at most 100, and so must --refund-percent and \
             --cross-chain-percent together"
        );
        self.check_terms()?;
        let run = &self.run;
        let wants_load = run.p99_below_ms.is_some()
            || run.report.is_some()
            || run.compare.is_some()
            || run.start_at_unix_ms.is_some();
        ensure!(
            self.setup != Setup::Only || !wants_load,
            "--setup only sends no load: leave out --p99-below, --report, --compare and --start-at"
        );
        ensure!(run.find_max || run.up_to.is_none(), "--up-to needs --find-max");
        run.start_at_unix_ms.map(start_instant).transpose()?;
        self.check_verdict()?;
        check_files(run, &self.terms)
    }

    fn check_ranges(&self) -> Result<()> {
        within("--rate", self.rate, self.run.part.map_or(1, |part| part.count), RATE_MAX)?;
        within("--up-to", self.run.up_to, self.rate.unwrap_or(1), RATE_MAX)?;
        within("--duration", Some(self.duration_seconds), 1, DURATION_SECONDS_MAX)?;
        within("--batch", self.batch, 1, BATCH_PAYMENTS_MAX)?;
        within("--in-flight", Some(self.in_flight), 1, IN_FLIGHT_REQUESTS_MAX)?;
        within("--accounts", Some(self.accounts), 2, ITEMS_MAX)?;
        within("--merchants", Some(self.merchants), 1, ITEMS_MAX)?;
        within("--hot-count", Some(self.hot_count), 1, self.merchants)?;
        within("--ready-made", self.ready_made, 1, ITEMS_MAX)?;
        within("--connections", Some(self.connections), 1, TASKS_MAX)?;
        within("--lag-probes", Some(self.lag_probes), 0, TASKS_MAX)?;
        within("--probe-interval-ms", self.probe_interval_ms, 1, DURATION_SECONDS_MAX * 1_000)
    }

    fn check_terms(&self) -> Result<()> {
        let terms = &self.terms;
        within("--hot-user-percent", terms.hot_user_percent, 0, 100)?;
        within("--in-flight-per-chain", terms.in_flight_per_chain, 1, IN_FLIGHT_PER_CHAIN_MAX)?;
        within("--hold-percent", terms.hold_percent, 0, 50)?;
        within("--void-percent", terms.void_percent, 0, 100)?;
        within("--hold-time", terms.hold_seconds, 0, HOLD_SECONDS_MAX)?;
        within("--payment-refund-percent", terms.payment_refund_percent, 0, 50)?;
        within("--gateway-connections", terms.gateway_connections, 1, GATEWAY_CONNECTIONS_MAX)?;
        let twice = terms.hold_percent.unwrap_or(0) + terms.payment_refund_percent.unwrap_or(0);
        ensure!(
            2 * twice + self.to_users_percent() <= 100,
            "the percentages add up to more than 100. --hold-percent and \
             --payment-refund-percent count twice: a hold must end, and a refund needs a payment"
        );
        ensure!(
            !self.is_mixed() || self.ready_made.is_none(),
            "--ready-made is for plain payments through the SDK"
        );
        ensure!(
            self.signed != Signed::FrontEnd
                || terms.gateway.is_none() && terms.hold_percent <= Some(0),
            "--signed front-end cannot be used with --gateway or --hold-percent"
        );
        ensure!(
            terms.gateway.is_none() || self.signed != Signed::Owner,
            "--gateway cannot be used with --signed owner"
        );
        Ok(())
    }

    fn check_verdict(&self) -> Result<()> {
        let Some(limit) = self.run.p99_below_ms else { return Ok(()) };
        ensure!(
            limit > 0.0 && limit <= units::as_ms(ANSWER_WAIT),
            "--p99-below must be above zero and at most {ANSWER_WAIT:?}"
        );
        ensure!(
            self.rate.is_some() || self.run.find_max || !self.run.merge.is_empty(),
            "--p99-below needs --rate or --find-max"
        );
        if let (Some(rate), Some(ready)) = (self.own_rate(), self.ready_made) {
            let due = rate * self.duration_seconds;
            ensure!(
                ready as u64 >= due,
                "--ready-made {ready}: a verdict needs all {due} payments"
            );
        }
        Ok(())
    }
}

fn within<T: PartialOrd + Display>(flag: &str, value: Option<T>, min: T, max: T) -> Result<()> {
    let Some(value) = value else { return Ok(()) };
    ensure!(min <= value && value <= max, "{flag} {value}: must be between {min} and {max}");
    Ok(())
}

/// `--json` may replace the file of `--compare` or `--repeat-keys`. No other file may be overwritten
/// by another.
fn check_files(run: &RunOptions, terms: &TermOptions) -> Result<()> {
    let RunOptions { json, report, compare, merge, .. } = run;
    ensure!(merge.len() as u64 <= PARTS_MAX, "--merge takes at most {PARTS_MAX} files");
    let inputs = || merge.iter().chain(&terms.api_key_file);
    let results = json.iter().chain(compare).chain(&terms.repeat_keys);
    let by_report = inputs().chain(results).map(|file| ("--report", report, file));
    let by_json = inputs().map(|file| ("--json", json, file));
    for (flag, output, file) in by_report.chain(by_json) {
        let is_same = output.as_ref().is_some_and(|output| files::is_same(output, file));
        ensure!(!is_same, "{flag} would overwrite {}", file.display());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;

    fn check(line: &str) -> Result<()> {
        let all = format!("loadtest --cluster d {line}");
        Arguments::try_parse_from(all.split_whitespace())?.check()
    }

    #[test]
    fn possible_arguments_are_accepted() {
        for line in [
            "",
            "--rate 5k --duration 1m --p99-below 50ms --compare a --json a",
            "--find-max --p99-below 1s --up-to 1M",
            "--keys --hold-percent 48 --hold-time 2h --payment-refund-percent 2",
            "--gateway https://localhost/api/ --api-key-file k --batch 1",
            "--merge a b --p99-below 1s --report c",
        ] {
            check(line).unwrap();
        }
    }

    #[test]
    fn options_override_a_profile() {
        let line = "loadtest --profile checkout --gateway http://localhost --api-key-file k \
                    --in-flight 8 --hold-time 5";
        let load = Arguments::try_parse_from(line.split_whitespace()).unwrap().load;
        assert_eq!((load.batch(), load.in_flight, load.hot_percent), (1, 8, 50));
        assert!(load.terms.keys && load.terms.has_refunds() && load.check().is_ok());
    }

    #[test]
    fn impossible_arguments_are_refused_by_name() {
        for (line, expected) in [
            ("--batch 0", "--batch 0"),
            ("--batch 8193", "--batch 8193"),
            ("--in-flight 0", "--in-flight 0"),
            ("--accounts 1", "--accounts 1"),
            ("--accounts 99999M", "--accounts"),
            ("--duration 18446744073709551615", "--duration"),
            ("--hot-count 2000", "--hot-count 2000"),
            ("--refund-percent 101", "percentages"),
            ("--hold-percent 51", "--hold-percent 51"),
            ("--hold-percent 40 --payment-refund-percent 11", "count twice"),
            ("--profile checkout", "--gateway"),
            ("--void-percent 5", "--hold-percent"),
            ("--hold-percent 5 --signed front-end", "--signed front-end"),
            ("--keys --ready-made 5", "plain payments"),
            ("--gateway http://localhost", "--api-key-file"),
            ("--gateway localhost:80 --api-key-file k", "expected an address"),
            ("--gateway http://a:b@localhost --api-key-file k", "expected an address"),
            ("--gateway http://localhost --api-key-file k --signed owner", "--signed owner"),
            ("--gateway http://localhost --api-key-file k --json k", "would overwrite k"),
            ("--rate 0", "--rate 0"),
            ("--asset £", "--asset"),
            ("--probe-interval-ms 0", "--probe-interval-ms"),
            ("--p99-below 1s", "needs --rate"),
            ("--rate 1 --p99-below 0s", "above zero"),
            ("--rate 1 --p99-below 1s --setup only", "sends no load"),
            ("--rate 9 --p99-below 1s --signed owner --ready-made 89", "all 90 payments"),
            ("--find-max", "--p99-below"),
            ("--up-to 5", "--find-max"),
            ("--part 1/2 --json a", "--start-at"),
            ("--part 1/3 --json a --start-at 1 --rate 2", "--rate 2"),
            ("--start-at 1", "has passed"),
            ("--start-at 9999-01-01T00:00:00Z", "24 hours"),
            ("--merge a --rate 5", "cannot be used with"),
            ("--merge a b --json ./b", "would overwrite b"),
            ("--compare a --report a", "would overwrite a"),
        ] {
            let error = check(line).unwrap_err().to_string();
            assert!(error.contains(expected), "{line}: {error}");
        }
    }
}
