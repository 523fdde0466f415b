//! What the fixture `rules-N` has from version 9 on: transactions, debts, escrows, cancellations,
//! returned withdrawals, fees in flight, and a changed settlement interval.
//!
//! Two sets of accounts have all of these. The first is in checkpoints, and the second only in the logs.
//! In a command, `@` stands for the name of its set.

use nix::sys::signal::Signal;

use super::fixture::{CENTURY, Fixture, WAIT};
use crate::cluster::{eventually, wait_until};

/// The name of a set's main customer, which its other accounts and its files have as a prefix. These
/// names have slots that end on the chains 3 and 1.
const SETS: [&str; 2] = ["ben", "kim"];
const POLICY: &str = "[[rule]]\nname = 'fee'\n\
    when = { kind = 'transfer', currency = 'GBP', payer_tags = ['rider'] }\n\
    then.fee = { to = 'lender', fixed = '0.10' }\n";

pub fn check(fixture: &Fixture) {
    for set in SETS {
        let transfer = fixture.read(&format!("{set}.transfer"));
        wait_until("the transfer in flight is refused", WAIT, || {
            fixture.json(&format!("payments show {transfer}"))["verdict"] == "refused"
        });
    }
    fixture.check_answers();
    for chain in fixture.json("rules show").as_array().expect("a list") {
        assert_eq!(chain["settlement_interval_ms"], 100, "{chain}");
    }
    for set in SETS {
        let says = |line: &str, code, part| {
            let said = fixture.output("tributary", &line.replace('@', set), code);
            assert!(said.contains(part), "{line}: {said}");
        };
        let [hold, ride, escrow] = ids(fixture, set);
        assert_eq!(book_ride(fixture, set, &hold), ride);
        says(&format!("transactions reverse {ride} --leg tip"), 0, "1.50 GBP");
        says(&format!("transactions reverse {ride}"), 0, "6.00 GBP");
        says(&format!("holds void {hold}"), 0, "4.00 GBP");

        let capture = format!("holds capture {escrow} --document policy.toml --key @-rest");
        says(&capture, 1, "approval_missing");
        says(&format!("{capture} --approve-with @.key"), 0, "20.00 GBP");
        says(&format!("{} --sign-with @.key", cancelled_payment()), 1, "registry_conflict");

        says("credit write-off @-debtor 1.00 --written-off-before 1.00", 0, "3.00 GBP");
        says("pay issuer @-debtor 10.00", 0, "committed");
        says("pay @ @-courier 10.00", 0, "committed");
        for (line, balance) in [
            ("customers show @-debtor", "700"),
            ("merchants show @-courier --settled", "800"),
            // The refused transfer has cost nothing, and its fee is no longer held.
            ("customers show @", "5890"),
        ] {
            let account = eventually("the debt is repaid", WAIT, || {
                Some(fixture.json(&line.replace('@', set))).filter(|it| it["debt"] == "0")
            });
            assert_eq!(account["available"], balance, "{account}");
        }
    }
    fixture.run("books");
}

/// Also creates what both sets share.
pub fn write_first_set(fixture: &Fixture) {
    fixture.write("policy.toml", POLICY);
    fixture.run_all(&[
        "merchants open lender --currency GBP --float 20.00 --low-mark 10.00",
        "pay issuer lender 100.00",
        "policies publish policy.toml",
        "policies release policy@1",
    ]);
    write_set(fixture, SETS[0], "150ms");
}

pub fn write_second_set(fixture: &Fixture) {
    write_set(fixture, SETS[1], "100ms");
    for (set, other) in pairs() {
        fixture.run(&format!("pay {set} {other}-owner 1.00 --require-final"));
    }
}

fn write_set(fixture: &Fixture, set: &str, interval: &str) {
    let run = |line: &str| fixture.run(&line.replace('@', set));
    let id_of = |line: &str| fixture.id_of(&line.replace('@', set));
    let key = run("keys new @.key").trim().to_owned();
    for line in [
        &format!("rules set --settlement-interval {interval}"),
        "customers open @ --currency GBP",
        "customers open @-debtor --currency GBP --beside @",
        "customers open @-frozen --currency GBP --beside @",
        &format!("customers open @-owner --currency GBP --beside @ --owner {key}"),
        "merchants open @-driver --currency GBP",
        "merchants open @-courier --currency GBP",
        "customers freeze @-frozen",
        "customers tag @ rider",
        "pay issuer @ 100.00",
        "credit set @-debtor --lender lender --limit 50.00",
        "credit set @-courier --lender lender --limit 50.00",
        "transactions create @-debtor --leg fare,@-debtor,@-driver,5.00,credit",
        "transactions create @-courier --leg fee,@-courier,@-driver,2.00,credit",
        "credit write-off @-debtor 1.00",
    ] {
        run(line);
    }
    let hold = id_of(&format!("holds create @ lender 10.00 --for {CENTURY}"));
    let ride = book_ride(fixture, set, &hold);
    run(&format!("transactions reverse {ride} --leg tip,0.50"));
    let escrow = id_of(&format!(
        "holds create @ @-driver 30.00 --for {CENTURY} --escrow-keys {key} --escrow-threshold 1 \
         --escrow-document policy.toml"
    ));
    run(&format!(
        "holds capture {escrow} 10.00 --document policy.toml --key @-part --approve-with @.key"
    ));
    // It lacks the owner's signature, which is a temporary refusal.
    fixture.output("tributary", &(cancelled_payment().replace('@', set) + " --final"), 1);
    let withdrawal = id_of("withdrawals create --customer @ 3.00 --key week-1");
    run(&format!("withdrawals sent {withdrawal} --bank-reference @"));
    run(&format!("withdrawals return {withdrawal}"));
    fixture.write(&format!("{set}.ids"), &[hold, ride, escrow].join(" "));
}

/// Records the answers. Then it ends the relay, and leaves a transfer with a fee in flight on each user
/// chain. Their payees are frozen, so no balance will change.
pub fn leave_fees_in_flight(fixture: &Fixture) {
    let mut lines = Vec::new();
    for set in SETS {
        let [hold, ride, escrow] = ids(fixture, set);
        lines.extend([
            format!("customers show {set}-debtor"),
            format!("holds show {hold}"),
            format!("holds show {escrow}"),
            format!("transactions show {ride}"),
        ]);
    }
    fixture.record_answers(&Vec::from_iter(lines.iter().map(String::as_str)));
    fixture.cluster.signal("relay-1", Signal::SIGKILL);
    for (set, other) in pairs() {
        let transfer = fixture.json(&format!("pay {set} {other}-frozen 1.00 --timeout 5s"));
        assert_eq!(transfer["status"], "pending", "{transfer}");
        fixture.write(&format!("{set}.transfer"), transfer["id"].as_str().expect("an id"));
    }
}

/// Each set with the other one.
fn pairs() -> [(&'static str, &'static str); 2] {
    [(SETS[0], SETS[1]), (SETS[1], SETS[0])]
}

fn book_ride(fixture: &Fixture, set: &str, hold: &str) -> String {
    let line = format!(
        "transactions create @ --leg fare,@,@-driver,6.00,hold={hold} --leg tip,@,@-driver,2.00 \
         --leg fee,@-driver,lender,1.00 --key ride --keep-key {CENTURY}"
    );
    fixture.id_of(&line.replace('@', set))
}

fn cancelled_payment() -> String {
    format!("pay @-owner @-driver 1.00 --key cancelled --keep-key {CENTURY}")
}

/// The set's hold, transaction and escrow.
fn ids(fixture: &Fixture, set: &str) -> [String; 3] {
    let ids = Vec::from_iter(fixture.read(&format!("{set}.ids")).split(' ').map(str::to_owned));
    ids.try_into().expect("three ids")
}
