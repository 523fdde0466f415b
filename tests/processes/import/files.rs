//! The small files of the shared data, each with its right answer. One cluster serves all.

use std::path::PathBuf;

use serde_json::{Value, json};

use super::once::{OtherMachine, created};
use crate::cluster::{Cluster, SMALL, scratch, shown, text};
use crate::data::{parse_merchants, shared};

/// The file, and what its refusal says.
const REFUSED: [(&str, &str); 9] = [
    ("a1-thousands-last-column", "line 2, column 8: 8 cells, the header has 7 columns"),
    ("g1-stray-quote-in-note", "line 4: this quotation mark is never closed"),
    ("f5-total-row", "line 4, column kind"),
    ("f14-empty", "the file is empty"),
    ("a4-decimals", "name the column amount and use --map decimal"),
    ("a5-jpy", "`assets add JPY`"),
    ("a11-excel-exponent", "line 2, column amount_minor"),
    ("r3-negative-refund", "line 3, column amount_minor"),
    ("d4-same-row-twice", "was used on line 2 already"),
];

/// The file, one of its merchants, and what that has received and refunded.
const PAID: [(&str, &str, u128, u128); 22] = [
    ("payments", "book-corner", 15_499, 1_500),
    ("payments-amount-last", "toy-house", 15_499, 1_500),
    ("f1-bom", "f1-shop", 1_200, 0),
    ("f2-utf16", "f2-shop", 1_200, 0),
    ("f4-title-lines", "f4-shop", 1_200, 0),
    ("f8-other-header-names", "f8-shop", 1_200, 0),
    ("f17-sep-line", "f17-shop", 1_200, 0),
    ("f18-latin1", "f18-shop", 500, 0),
    ("f24-paypal-style-bom-and-quotes", "f24-shop", 500, 0),
    ("a7-lower-case-currency", "a7-shop", 500, 0),
    ("h1-no-time-column", "shop", 100, 0),
    ("e2-bad-rows-file-corrected", "e2-shop", 2_000, 0),
    ("n1-blank", "Corner Shop", 500, 0),
    ("n2-accents", "Café-Zoë", 500, 0),
    ("n3-emoji", "Pizza🍕", 500, 0),
    ("n4-long", "The-Very-Long-Named-Trading-Company-of-Somewhere-Ltd", 500, 0),
    ("n6-letter-case", "n6-ACME", 700, 0),
    ("n8-comma-in-quoted-name", "Acme,Inc.", 500, 0),
    ("n9-starts-with-dash", "--help", 700, 0),
    ("n10-email-customers", "n10-shop", 500, 0),
    ("d5-first", "d5-bakery", 1_000, 0),
    ("r4-net-of-refunds", "r4-shop", 1_000, 300),
];

struct Files {
    cluster: Cluster,
    folder: PathBuf,
}

impl Files {
    fn path(&self, name: &str) -> String {
        shown(&self.folder.join(format!("{name}.csv"))).to_owned()
    }

    /// `line` is the file's name, then options.
    #[track_caller]
    fn says(&self, line: &str, code: i32, parts: &[&str]) {
        let (name, options) = line.split_once(' ').unwrap_or((line, ""));
        self.cluster.says(format!("import {} {options}", self.path(name)).trim(), code, parts);
    }

    fn json(&self, name: &str, options: &[&str]) -> Value {
        let path = self.path(name);
        let output =
            self.cluster.run_raw(&[&["--output", "json", "import", &path], options].concat());
        serde_json::from_slice(&output.stdout)
            .unwrap_or_else(|_| panic!("{}", text(&output.stderr)))
    }
}

#[test]
fn every_file_gets_its_right_answer() {
    let Some(folder) = shared("import") else { return };
    let files = Files { cluster: Cluster::up(SMALL), folder };
    for (name, expected) in REFUSED {
        files.says(name, 1, &[expected]);
    }
    files.says("a12-plus-and-zeros", 1, &["1 bad row", "line 2, column amount_minor"]);
    files.says("payments --dry-run", 0, &["payments 177.29 GBP", "money created 192.29 GBP"]);
    clock_ahead(&files);
    assert_eq!(files.cluster.json(&["merchants"]), json!([]));

    for (name, ..) in PAID {
        files.says(name, 0, &["committed"]);
    }
    let merchants = files.cluster.json(&["merchants", "--settled"]);
    let totals = parse_merchants(&files.cluster.run(&["--output", "csv", "merchants"]));
    for (file, name, received, refunded) in PAID {
        let is_it = |it: &&Value| it["name"] == name || it["display_name"] == name;
        let found = merchants.as_array().expect("a list").iter().find(is_it).expect(file);
        assert_eq!(totals[found["name"].as_str().expect("a name")], (received, refunded), "{file}");
    }
    files.cluster.says("merchant r4-shop", 0, &["3.00 GBP opening money", "balance 10.00"]);
    once(&files);
    names(&files);
    reports(&files);
    files.cluster.run(&["books"]);
}

fn clock_ahead(files: &Files) {
    if !tributary_testing::needs::has_program("faketime") {
        return;
    }
    let mut import = std::process::Command::new("faketime");
    import.args(["-f", "+3m", shown(&crate::cluster::program()), "--cluster", files.cluster.dir()]);
    import.args(["import", &files.path("qz-clock-ahead")]).env("DONT_FAKE_MONOTONIC", "1");
    let output = import.output().expect("faketime runs");
    let said = text(&output.stderr);
    assert!(said.contains("clock is 3m ahead of the router's, so nothing was submitted"), "{said}");
}

fn once(files: &Files) {
    files.says("w1-two-operators", 0, &["1 submitted"]);
    let other = OtherMachine::of(&files.cluster);
    let again = other.import(&files.path("w1-two-operators"), &[]);
    assert_eq!((&again["submitted"], &again["paid_before"]), (&json!(0), &json!(1)), "{again}");

    assert_eq!(created(&files.json("d1-week1", &[])), 3_500);
    let month = other.import(&files.path("d1-month-so-far"), &[]);
    assert_eq!((created(&month), &month["sums"]["GBP"]["payments"]), (100, &json!("100")));
    assert_eq!(created(&files.json("d1-month-so-far", &[])), 0);

    let taken = "\"INV-100\" was imported before and stands for another payment";
    files.says("d5-other-merchant-same-invoice-number", 1, &[taken]);
    let refused = other.import(&files.path("d5-other-merchant-same-invoice-number"), &[]);
    assert_eq!(refused["left_out"][0]["reason"], taken);
}

fn names(files: &Files) {
    let cluster = &files.cluster;
    files.says("x1-first", 0, &[]);
    let both = "line 2, column payer: x1-acme is a customer here, but a merchant in the cluster";
    files.says("x1-merchant-becomes-customer", 1, &[both]);
    cluster.says("account x1-acme", 1, &["x1-acme is a merchant"]);

    let email = "a.very.long.customer.name@example.com";
    assert_eq!(cluster.json(&["account", email])["display_name"], email);
    assert!(cluster.run(&["merchant", "Corner Shop"]).starts_with("Corner Shop\n"));
    cluster.run(&["names", "erase", email]);
    files.says("n10-email-customers", 0, &[]);
    let search = std::process::Command::new("grep").args(["-rlF", email, cluster.dir()]).output();
    assert_eq!(text(&search.expect("grep runs").stdout), "", "these files have the erased name");
    cluster.says("names set x1-acme Åcme", 0, &[]);
    cluster.says("merchants", 0, &["open Åcme", "open Café-Zoë"]);
}

fn reports(files: &Files) {
    let row = "3 o2-2 5.00 GBP insufficient_funds: the payer has too little money";
    files.says("o2-one-refused --opening-customers 1000 --dry-run", 1, &[row, "Dry run"]);
    files.says("o2-one-refused --opening-customers 1000", 1, &[row, "money created 10.00 GBP"]);
    let refused = &files.json("o2-one-refused", &["--opening-customers", "1000"])["refused"];
    let fields = ["line", "reference", "outcome"].map(|name| &refused[0][name]);
    assert_eq!(json!(fields), json!([3, "o2-2", "insufficient_funds"]));

    let scratch = scratch();
    let [own, bad] = ["own.csv", "bad.csv"].map(|name| scratch.path().join(name));
    let content = std::fs::read(files.path("s1-skip-bad-onto-itself")).expect("readable");
    std::fs::write(&own, &content).expect("written");
    files.cluster.says(&format!("import {0} --skip-bad {0}", shown(&own)), 1, &["would overwrite"]);
    assert_eq!(std::fs::read(&own).expect("readable"), content);
    let left_out = format!("1 row left out, see {}", shown(&bad));
    let line = format!("f5-total-row --skip-bad {}", shown(&bad));
    files.says(&line, 0, &[&left_out, "4 Total bad, column kind", "payments 12.00 GBP"]);

    files.says("m1-two-currencies", 0, &["payments 10.00 GBP", "payments 10.00 USD"]);
    files.cluster.says("merchants --settled", 0, &["m1-shop-us 10.00 USD"]);
    let decimals = std::fs::read_to_string(files.path("a4-decimals")).expect("readable");
    std::fs::write(&own, decimals.replace("amount_minor", "amount")).expect("written");
    files.cluster.says(
        &format!("import {} --map decimal", shown(&own)),
        0,
        &["payments 12.50 GBP"],
    );
    files.cluster.says("assets add JPY --decimals 0", 0, &[]);
    files.says("a5-jpy", 0, &["payments 500 JPY"]);

    for (name, payment, line) in
        [("r1-refund-above-payment", "r1-1", 4), ("m2-refund-900-on-100", "m2-1", 3)]
    {
        files.says(
            &format!("{name} --dry-run"),
            0,
            &[&format!("pay: 1, the first on line {line}")],
        );
        let plain = std::fs::read_to_string(files.path(name)).expect("readable");
        let named = plain.replace("kind\n", "kind,refund_of\n").replace("payment\n", "payment,\n");
        std::fs::write(&own, named.replace("refund\n", &format!("refund,{payment}\n")))
            .expect("written");
        let refusal = format!("line {line}, column refund_of: \"{payment}\" has only");
        files.cluster.says(&format!("import {}", shown(&own)), 1, &[&refusal]);
    }
}
