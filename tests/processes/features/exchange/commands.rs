//! One institution sets up a dealer, pays through it, refunds, and revokes it. Mistakes get their own errors.

use nix::sys::signal::Signal;
use serde_json::json;

use super::{Bank, field, rates_of_today};
use crate::background::Background;
use crate::cluster::{Cluster, SMALL, metrics, shown};

#[test]
fn a_dealer_quotes_from_its_registration_to_its_revocation() {
    let cluster = Cluster::up(SMALL);
    let bank = Bank::operator(&cluster);
    bank.open_customer("ann", "GBP", 50_000);
    bank.run("merchants open shop --currency EUR --float 100.00");
    registration_names_what_is_missing(&bank);
    let mut dealer = bank.dealer("--http 127.0.0.1:0 --accept-rate GBP=0.5");
    let http = dealer.logs("metrics are at http://").replace("/metrics", "").parse().unwrap();
    dealer.logs("quoting as");
    wrong_quotes_are_explained(&bank);
    let id = a_quote_pays_once(&bank);
    refunds_are_bounded(&bank, &id);
    a_key_answers_only_for_its_own_refund(&bank);
    signers_see_both_amounts(&bank);
    a_dry_run_tells_the_policies(&bank);
    the_dealer_follows_its_file(&bank, &dealer);
    assert!(metrics(http).contains(r#"tributary_dealer_answers_total{result="replied"}"#));

    let (quote, before) = (bank.run("quote ann shop --send 1.00"), bank.balance("ann"));
    assert_eq!(bank.json("dealer revoke fx-GBP fx-EUR"), json!([]));
    bank.says(&format!("pay --quote {quote}"), 1, &["quote_invalid"]);
    dealer.logs("it gives no quotes: the key");
    assert!(dealer.stop(Signal::SIGTERM).success());
    assert_eq!(bank.balance("ann"), before);
    assert_eq!(bank.issued(["GBP", "EUR"]), ["260000", "200000"]);
}

fn registration_names_what_is_missing(bank: &Bank) {
    bank.says("rates list", 0, &["There is no dealer"]);
    bank.run("dealer allow");
    bank.open_desks(&["GBP"], 100_000);
    bank.run("merchants open fx-EUR --currency EUR");
    let serve = format!("dealer serve --spread 1% --rates {}/rates.csv", shown(&bank.directory));
    bank.write_rates(&rates_of_today("0.80"));
    bank.says(&serve, 1, &["`tributary dealers register` makes"]);
    bank.says("dealer register fx-GBP", 2, &["two currencies at least"]);
    bank.says(&serve, 1, &["is not registered"]);
    bank.says("dealer register fx-GBP fx-EUR shop", 1, &["one merchant for each currency"]);
    bank.says("dealer register fx-GBP fx-EUR", 0, &["fx-EUR has no float", "fx-EUR has no money"]);
    bank.run("merchants float fx-EUR 1000.00");
    bank.run("pay issuer fx-EUR 2000.00");
    bank.says("rates", 0, &["tells no prices"]);
    for (rates, error) in [
        ("Date,GBP\n2020-01-02,0.80\n", "older than 6d: get newer ones, or give --any-age"),
        ("Date,GBP\n9020-01-02,0.80\n", "in the future"),
        ("Date,GBP\n2020-01-02,0.8", "its last rate may be truncated"),
        ("Date,GBP\n2020-01-02,0,80\n", "rates.csv: line 2: it has 2 rates for 1 currencies"),
    ] {
        bank.write_rates(rates);
        bank.says(&serve, 1, &[error]);
    }
    bank.write_rates(&rates_of_today("0.80"));
    bank.says(&format!("{serve} --date 2020-01-02"), 1, &["no rates for that day"]);
}

fn wrong_quotes_are_explained(bank: &Bank) {
    bank.says("quote ann shop", 2, &["--send"]);
    bank.says("quote ann shop --send 1.0", 2, &["exactly 2 decimals"]);
    bank.says(
        "quote ann shop --send 900.00",
        1,
        &["no dealer changes this amount of GBP into EUR"],
    );
    bank.says("quote ann fx-GBP --send 1.00", 1, &["needs no quote"]);
    bank.says("quote ann shop --send 1.00 --currency USD", 1, &["shop is in EUR"]);
    bank.says("quote ann bob*bravo --send 1.00", 1, &["an address needs --name"]);
    bank.says("pay --quote quote_AAAA", 2, &["not a whole quote"]);
    let dear = bank.run("quote ann shop --send 600.00");
    bank.says(&format!("pay ann shop 1.00 --quote {dear}"), 2, &["cannot be used with"]);
    bank.says(&format!("pay --quote {dear}"), 1, &["insufficient_funds", "600.00 GBP"]);
}

/// Returns the id.
fn a_quote_pays_once(bank: &Bank) -> String {
    let quoted = bank.json("quote ann shop --receive 20.00");
    assert_eq!(
        [&quoted["sent"], &quoted["received"], &quoted["rate"]],
        ["1607", "2000", "1.244555"]
    );
    let pay = format!("pay --quote {} --reference order-17", field(&quoted, "quote"));
    bank.says(&format!("{pay} --dry-run"), 0, &["allowed 16.07 GBP", "shop gets 20.00 EUR"]);
    assert_eq!(bank.balance("ann"), 50_000);
    let paid = bank.json(&pay);
    assert_eq!([&paid["payer"], &paid["payee"], &paid["amount"]], ["ann", "shop", "1607"]);
    let id = field(&paid, "id");
    bank.says(&pay, 0, &[&id, "16.07 GBP 20.00 EUR", "was not paid again"]);
    bank.says(&format!("{pay} --key other"), 1, &["quote_used"]);
    assert_eq!(bank.balance("ann"), 50_000 - 1_607);
    let exchange = &bank.json(&format!("payment {id}"))["exchange"];
    assert_eq!([&exchange["id"], &exchange["sent"], &exchange["received"]], [&id, "1607", "2000"]);
    let last = field(&exchange["legs"][1], "id");
    bank.says(&format!("payments show {last}"), 0, &[&id, "20.00 EUR from fx-EUR to shop"]);
    last
}

fn refunds_are_bounded(bank: &Bank, id: &str) {
    let part = format!("refund {id} 5.00 --key part");
    let first = field(&bank.json(&part), "id");
    bank.says(&part, 0, &[&first, "5.00 EUR 3.98 GBP shop ann", "was not paid again"]);
    bank.says(&format!("refund {id} 6.00 --key part"), 1, &["key_reused"]);
    bank.says(&format!("refund {id} 5.00"), 1, &["--refunded-before 5.00"]);
    bank.says(&format!("refund {id} 15.01 --key more"), 1, &["refund_exceeds_payment"]);
    bank.says(&format!("refund {first}"), 1, &["was paid by a merchant"]);
    let forth = bank.run("quote ann shop --send 1.00");
    bank.says(&format!("refund {id} --quote {forth}"), 1, &["does not lead from the payee back"]);
    let back = bank.run("quote shop ann --send 5.00");
    bank.says(&format!("refund {id} --quote {back}"), 0, &["5.00 EUR 3.98 GBP"]);
    bank.says(&format!("refund {id}"), 0, &["10.00 EUR 7.96 GBP"]);
    bank.says(&format!("payments show {id}"), 0, &["20.00 EUR of it is refunded"]);
    assert_eq!(bank.balance("ann"), 50_000 - 1_607 + 398 + 398 + 796);
}

fn a_key_answers_only_for_its_own_refund(bank: &Bank) {
    let [one, other] = ["one", "other"].map(|key| {
        let quote = bank.run("quote ann shop --receive 2.00");
        let id = field(&bank.json(&format!("pay --quote {quote}")), "id");
        bank.run(&format!("refund {id} 1.00 --key {key}"));
        id
    });
    for refund in [format!("{other} 1.00"), other, one.clone()] {
        bank.says(&format!("refund {refund} --key one"), 1, &["key_reused"]);
    }
    let rest = format!("refund {one} --key rest");
    bank.says(&rest, 0, &[&field(&bank.json(&rest), "id"), "was not paid again"]);
    bank.says(&format!("refund {one} --key one"), 1, &["key_reused"]);
}

fn signers_see_both_amounts(bank: &Bank) {
    bank.open_customer("acme", "GBP", 10_000);
    let folder = shown(&bank.directory);
    bank.run(&format!("accounts set-signers acme --threshold 1 {}", bank.run("keys new a.key")));
    let quote = bank.run("quote acme shop --send 10.00");
    let pay = format!("pay --quote {quote} --signatures {folder}/signed.json");
    bank.says(&pay, 1, &["0 of 1 signatures"]);
    let words = [
        "Pay by an exchange",
        "10.00 GBP to the merchant fx-GBP",
        "12.45 EUR to the merchant shop",
    ];
    bank.says(&format!("sign {folder}/signed.json --key {folder}/a.key --yes"), 0, &words);
    bank.says(&pay, 0, &["10.00 GBP 12.45 EUR acme shop"]);
}

fn a_dry_run_tells_the_policies(bank: &Bank) {
    let rules = "[[rule]]\nname = 'fee'\nwhen.currency = 'GBP'\nthen.fee = { to = 'fees', rate = '1%' }\n\
        [[rule]]\nname = 'cap'\nwhen = { currency = 'GBP', amount_above = '50.00' }\nthen = 'refuse'";
    std::fs::write(bank.directory.join("wallet.toml"), rules).unwrap();
    bank.run("merchants open fees --currency GBP");
    bank.run("policy publish wallet.toml");
    bank.run("policy release wallet@1");
    let pay =
        |amount| format!("pay --quote {}", bank.run(&format!("quote ann shop --send {amount}")));
    bank.says(&format!("{} --dry-run", pay("50.01")), 1, &["policy_refused", "rule \"cap\""]);
    let pay = pay("10.00");
    bank.says(&format!("{pay} --dry-run"), 0, &["allowed 10.00 GBP 0.10 GBP ann shop"]);
    bank.says(&format!("{pay} --fee-max 0.09"), 1, &["fee_above_maximum"]);
    bank.says(&format!("{pay} --fee-max 0.10"), 0, &["12.45 EUR", "0.10 GBP to fees"]);
}

fn the_dealer_follows_its_file(bank: &Bank, dealer: &Background) {
    let received = || field(&bank.json("quote ann shop --send 10.00"), "received");
    bank.write_rates(&rates_of_today("zero"));
    dealer.logs("the last rates stay in use: rates.csv: line 2");
    assert_eq!(received(), "1245");
    bank.write_rates("Date,GBP\n2020-01-02,0.80\n");
    dealer.logs("it gives no quotes: the rates of 2020-01-02");
    bank.says("quote ann shop --send 10.00 --wait 1ms", 1, &["no dealer changes"]);
    bank.write_rates(&rates_of_today("80"));
    dealer.logs("the rate of GBP has changed from 0.8 to 80");
    bank.says("rates", 0, &["a rate has changed by more than its limit"]);
    let again = format!("dealer serve --spread 1% --rates {}/rates.csv", shown(&bank.directory));
    bank.says(&again, 1, &["--accept-rate GBP=80"]);
    bank.write_rates(&rates_of_today("0.5"));
    dealer.logs("it has 2 prices");
    assert_eq!(received(), "1992");
}
