//! Currency exchange at the command line: the pages, and what the tests of dealers share.

#![cfg(test)]

mod commands;
mod history;
mod remittance;

use std::path::PathBuf;
use std::process::{Command, Output};
use std::time::Duration;

use serde_json::Value;
use tributary_client::wall_clock;
use tributary_reports::times::iso;

use crate::background::Background;
use crate::cluster::{Cluster, eventually, scratch, shown, text};
use crate::tutorial::follow_page;

const WAIT: Duration = Duration::from_secs(120);

/// The command line of one institution. Its lines are split at blanks.
struct Bank<'a> {
    cluster: &'a Cluster,
    directory: PathBuf,
}

impl<'a> Bank<'a> {
    fn operator(cluster: &'a Cluster) -> Self {
        Self { cluster, directory: cluster.path().to_owned() }
    }

    fn member(cluster: &'a Cluster, name: &str) -> Self {
        Self { cluster, directory: cluster.path().join("institutions").join(name) }
    }

    fn command(&self, line: &str) -> Command {
        let mut command = self.cluster.command(&Vec::from_iter(line.split(' ')));
        command.env("TRIBUTARY_CLUSTER", &self.directory).current_dir(&self.directory);
        command
    }

    fn output(&self, line: &str) -> Output {
        self.command(line).output().expect("tributary runs")
    }

    #[track_caller]
    fn run(&self, line: &str) -> String {
        let output = self.output(line);
        assert!(
            output.status.success(),
            "{line}:\n{}{}",
            text(&output.stdout),
            text(&output.stderr)
        );
        text(&output.stdout).trim().to_owned()
    }

    #[track_caller]
    fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.run(&format!("{line} --output json"))).expect("stdout is JSON")
    }

    /// Repeats a command until it succeeds, as a user does during an outage. Returns its JSON.
    fn insist(&self, line: &str) -> Value {
        let printed = eventually(line, WAIT, || {
            let output = self.output(&format!("{line} --output json"));
            eprint!("{}", text(&output.stderr));
            output.status.success().then_some(output.stdout)
        });
        serde_json::from_slice(&printed).expect("stdout is JSON")
    }

    #[track_caller]
    fn says(&self, line: &str, code: i32, parts: &[&str]) {
        self.cluster.says(&format!("{line} --cluster {}", shown(&self.directory)), code, parts);
    }

    /// Returns the account's id.
    fn open_customer(&self, name: &str, currency: &str, minor: u64) -> String {
        let opened = self.json(&format!("accounts open {name} --currency {currency}"));
        if minor > 0 {
            self.run(&format!("pay issuer {name} {minor}"));
        }
        field(&opened, "account")
    }

    /// Opens `fx-GBP` and so on, each with money for this float on two chains.
    fn open_desks(&self, currencies: &[&str], float: u64) {
        for code in currencies {
            self.run(&format!("merchants open fx-{code} --currency {code} --float {float}"));
            self.run(&format!("pay issuer fx-{code} {}", 2 * float));
        }
    }

    fn balance(&self, customer: &str) -> u128 {
        let shown = self.insist(&format!("accounts show {customer}"));
        field(&shown, "balance").parse().expect("an amount")
    }

    /// Replaces the dealer's file at once.
    fn write_rates(&self, content: &str) {
        let next = self.directory.join("rates.next");
        std::fs::write(&next, content).unwrap();
        std::fs::rename(next, self.directory.join("rates.csv")).unwrap();
    }

    /// It is not ready yet.
    fn dealer(&self, options: &str) -> Background {
        let usual = "dealer serve --rates rates.csv --spread 0.4% --quote-time 30m --refresh 200ms";
        Background::start(self.command(format!("{usual} {options}").trim_end()))
    }

    /// `books` fails unless each asset balances. Returns what is issued of these.
    fn issued<const N: usize>(&self, currencies: [&str; N]) -> [String; N] {
        let books = self.json("books");
        let assets = books["assets"].as_array().expect("assets");
        let of = |code| assets.iter().find(|it| it["currency"] == code).expect("the asset");
        currencies.map(|code| field(of(code), "issued"))
    }
}

#[track_caller]
fn field(document: &Value, name: &str) -> String {
    let Some(text) = document[name].as_str() else { panic!("no text {name} in {document}") };
    text.to_owned()
}

/// Made-up rates: one euro is so many pounds, or 160 yen.
fn rates_of_today(pounds: &str) -> String {
    format!("Date,GBP,JPY\n{},{pounds},160\n", &iso(wall_clock())[..10])
}

fn follow(page: &str) -> usize {
    let scratch = scratch();
    let folder = scratch.path().to_owned();
    let _cluster = Cluster::in_directory(scratch);
    follow_page(page, &folder)
}

#[test]
fn the_manual_prints_what_it_shows() {
    assert_eq!(follow("integrate/fx.md"), 3);
}

#[test]
fn the_tutorial_prints_what_it_shows() {
    assert_eq!(follow("integrate/remittance.md"), 11);
}
