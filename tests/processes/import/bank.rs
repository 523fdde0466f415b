//! Bank statements and workbooks of the shared data get their right answers, also where a released
//! program has imported them before.

use std::path::{Path, PathBuf};

use serde_json::Value;

use super::once::OtherMachine;
use crate::cluster::{Cluster, SMALL, scratch, shown, text};
use crate::data::{parse_merchants, shared};
use crate::versions::{Programs, SECOND};

/// The end of an entry.
const ENTRY_END: &str = "</Ntry>";

struct Bank {
    cluster: Cluster,
    folder: PathBuf,
    files: tempfile::TempDir,
}

impl Bank {
    fn path(&self, name: &str) -> String {
        let own = self.files.path().join(name);
        shown(&if own.exists() { own } else { self.folder.join(name) }).to_owned()
    }

    /// Makes the file `name` of another one.
    fn vary(&self, (from, name): (&str, &str), change: impl Fn(String) -> String) {
        let text = std::fs::read_to_string(self.path(from)).expect("readable");
        std::fs::write(self.files.path().join(name), change(text)).expect("written");
    }

    /// `line` is the file's name, then options. A statement gets its map.
    fn arguments(&self, line: &str) -> Vec<String> {
        let mut words = line.split(' ');
        let name = words.next().expect("a name");
        let map = ["--map", "camt.053"].into_iter().filter(|_| name.starts_with("camt"));
        [self.path(name)].into_iter().chain(map.chain(words).map(str::to_owned)).collect()
    }

    #[track_caller]
    fn says(&self, line: &str, code: i32, parts: &[&str]) {
        self.cluster.says(&format!("import {}", self.arguments(line).join(" ")), code, parts);
    }

    /// From a machine that has no journal.
    fn elsewhere(&self, line: &str) -> Value {
        let arguments = self.arguments(line);
        let options: Vec<_> = arguments[1..].iter().map(String::as_str).collect();
        OtherMachine::of(&self.cluster).import(&arguments[0], &options)
    }

    /// By a released program. Returns whether it succeeded.
    fn released(&self, programs: &Programs, line: &str) -> bool {
        let arguments = self.arguments(line);
        let all: Vec<_> =
            ["import"].into_iter().chain(arguments.iter().map(String::as_str)).collect();
        let output = programs.run_raw(self.cluster.path(), &all);
        println!("{line}: {}{}", text(&output.stdout), text(&output.stderr));
        output.status.success()
    }

    /// Without a journal and with it, the file has nothing to pay, and gets no money.
    #[track_caller]
    fn is_paid(&self, line: &str) {
        let arguments = self.arguments(line);
        let all = ["import"].into_iter().chain(arguments.iter().map(String::as_str));
        for report in [self.elsewhere(line), self.cluster.json(&all.collect::<Vec<_>>())] {
            assert_eq!(report["paid_before"], report["outcomes"]["committed"], "{line}: {report}");
            assert_eq!([&report["submitted"], &report["bad"]], [0, 0], "{line}: {report}");
            for sums in report["sums"].as_object().expect("currencies").values() {
                let created = [&sums["created_for_customers"], &sums["created_for_merchants"]];
                assert_eq!(created, ["0", "0"], "{line}: {report}");
            }
        }
    }

    /// Without a journal and with it, so many rows are bad for this reason.
    #[track_caller]
    fn is_bad(&self, line: &str, rows: usize, reason: &str) {
        let report = self.elsewhere(line);
        let all = report["left_out"].as_array().expect("a list").iter();
        let bad = all.filter(|it| it["reason"].as_str().is_some_and(|it| it.contains(reason)));
        assert_eq!(bad.count(), rows, "{line}: {report}");
        self.says(line, 1, &[&format!("{rows} bad row"), reason]);
    }

    /// What each merchant has received and refunded.
    #[track_caller]
    fn check(&self, expected: &[(&str, u128, u128)]) {
        let all = self.cluster.run(&["--output", "csv", "merchants", "--settled"]);
        let expected = expected.iter().map(|it| (it.0.to_owned(), (it.1, it.2))).collect();
        assert_eq!(parse_merchants(&all), expected);
    }

    /// All money that was ever created in a currency.
    fn issued(&self, currency: &str) -> Value {
        let books = self.cluster.json(&["books"]);
        let mut assets = books["assets"].as_array().expect("a list").iter();
        assets.find(|it| it.to_string().contains(currency)).expect(currency)["issued"].clone()
    }
}

fn as_notification(text: String) -> String {
    text.replace("BkToCstmrAcctRpt", "BkToCstmrDbtCdtNtfctn").replace("Rpt>", "Ntfctn>")
}

/// A camt.053 that has the report's batch only as its total.
fn as_total(text: String) -> String {
    let (start, end) =
        (text.find("<NtryDtls>").expect("details"), text.find(ENTRY_END).expect("an end"));
    let text = [&text[..start], &text[end..]].concat();
    text.replace("BkToCstmrAcctRpt", "BkToCstmrStmt").replace("Rpt>", "Stmt>")
}

fn export(folder: &Path, name: &str) -> String {
    std::fs::read_to_string(folder.join("../exports").join(name)).expect("readable")
}

#[test]
fn statements_and_workbooks_get_their_right_answers() {
    let Some(folder) = shared("maps") else { return };
    let bank = Bank { cluster: Cluster::up(SMALL), folder, files: scratch() };
    bank.cluster.run(&["assets", "add", "CHF", "--decimals", "2"]);
    for name in ["camt053-abn.xml", "camt053-via_v4.xml"] {
        std::fs::write(bank.files.path().join(name), export(&bank.folder, name)).expect("written");
    }
    for line in [
        "camt-returned-debit.xml --merchant returned",
        "camt-own-transfer-back.xml --merchant own",
        "camt-overlap-1.xml --merchant overlap",
        "camt-shared-ref-files-1.xml --merchant files",
        "camt-shared-bank-ref.xml --merchant shared",
        "camt-date-with-zone.xml --merchant zone",
        "camt-charges-batch.xml --merchant charges",
        "camt-zipped.zip --merchant zipped",
        "camt053-abn.xml --merchant abn",
        "camt053-via_v4.xml --merchant swiss",
        "padded-reference.xlsx",
    ] {
        bank.says(line, 0, &[]);
    }
    assert_eq!(bank.elsewhere("camt-overlap-2.xml --merchant overlap")["submitted"], 1);
    bank.says("camt-shared-ref-files-2.xml --merchant files", 0, &["1 submitted"]);
    for line in [
        "camt-overlap-2.xml --merchant overlap",
        "camt-shared-ref-files-1.xml --merchant files",
        "camt-shared-ref-files-2.xml --merchant files",
        "camt053-abn.xml --merchant abn",
        "padded-reference.csv",
    ] {
        bank.is_paid(line);
    }
    bank.is_bad("camt-date-with-zone.xml --merchant another", 1, "imported before");
    bank.says("workbook-hidden-sheet.xlsx", 1, &["column amount_minor is missing", "--sheet"]);
    bank.says("workbook-hidden-rows.xlsx", 0, &["A hidden row is paid like any other: line 3."]);
    bank.says("paypal-time-cells.xlsx --map paypal --opening-merchants 0", 0, &["from the end"]);
    bank.says("statement.sta", 1, &["this is MT940, which is not read"]);
    forms(&bank);
    bank.check(&[
        ("returned", 4_500, 4_500),
        ("own", 2_000, 0),
        ("overlap", 3_000, 0),
        ("files", 1_800, 0),
        ("shared", 3_000, 0),
        ("zone", 3_600, 0),
        ("charges", 90_000, 0),
        ("zipped", 34_025, 0),
        ("abn", 2_800, 92_200),
        ("swiss", 170_056, 2_153),
        ("xshop", 100, 0),
        ("vshop", 501, 0),
        ("paypal-GBP", 500, 500),
        ("forms", 3 * 34_025 + 100, 0),
    ]);
}

/// One batch in three forms and in both orders, and twice in one file.
fn forms(bank: &Bank) {
    let report = "camt052-report.xml";
    bank.vary((report, "camt054"), as_notification);
    bank.vary((report, "camt-total"), as_total);
    bank.says("camt052-report.xml --merchant forms", 0, &["payments 340.25 EUR"]);
    bank.is_paid("camt054 --merchant forms");
    bank.is_paid("camt-total --merchant forms");

    let later = |it: &str| it.replace(">B1<", ">B2<").replace("03-02", "03-10");
    bank.vary(("camt-total", "camt-first"), |it| later(&it));
    bank.vary(("camt054", "camt-second"), |it| later(&it));
    bank.vary(("camt-total", "camt-both"), |it| {
        let entry = &it[it.find("<Ntry>").expect("an entry")..it.find(ENTRY_END).expect("its end")];
        it.replace(ENTRY_END, &format!("{ENTRY_END}{}{ENTRY_END}", later(entry)))
    });
    bank.says("camt-first --merchant forms", 0, &["1 submitted"]);
    bank.is_paid("camt-second --merchant forms");
    bank.is_paid("camt-both --merchant forms");

    // The way out of a doubt is the file of bad rows.
    bank.vary(("camt-total", "camt-less"), |it| {
        it.replace(
            "340.25</Amt><CdtDbtInd>CRDT</CdtDbtInd><Sts>",
            "1</Amt><CdtDbtInd>CRDT</CdtDbtInd><Sts>",
        )
    });
    bank.is_bad("camt-less --merchant forms", 1, "it cannot be told whether this is the booking");
    let bad = bank.files.path().join("camt-bad");
    bank.says(&format!("camt-less --merchant forms --skip-bad {}", shown(&bad)), 0, &[]);
    bank.vary(("camt-bad", "camt-bad"), |it| it.replace("/B1/1", "/B1/new"));
    bank.says("camt-bad --merchant forms", 0, &["payments 1.00 EUR"]);

    bank.vary((report, "camt-twice"), |it| {
        let it = it.replace("03-02", "03-20");
        let own = &it[it.find("<Rpt>").expect("a report")..it.find("</Rpt>").expect("its end")];
        it.replace("</Rpt>", &format!("</Rpt>{own}</Rpt>"))
    });
    bank.says("camt-twice --merchant forms", 0, &["2 submitted", "earlier statement of the file"]);
}

#[test]
fn what_a_released_program_paid_is_not_paid_again() {
    let (Some(folder), files) = (shared("maps"), scratch()) else { return };
    let Some(old) = Programs::released(SECOND, files.path()) else { return };
    let cluster = Cluster::in_directory(scratch());
    old.start(&cluster, &["--chains", "1", "--replicas", "1", "--relays", "1"]);
    let bank = Bank { cluster, folder, files };
    interrupted(&bank, &old);
    statements(&bank, &old);
    workbooks(&bank, &old);

    // The released program does not pay what today's has paid, with the journal or without it.
    bank.says("camt-zipped.zip --merchant zipped", 0, &["2 submitted"]);
    bank.vary(("camt052-report.xml", "camt-plain"), |it| {
        it.replace("0025<", "0027<")
            .replace("BkToCstmrAcctRpt", "BkToCstmrStmt")
            .replace("Rpt>", "Stmt>")
    });
    assert!(!bank.released(&old, "camt-plain --merchant zipped"));
    let other = OtherMachine::of(&bank.cluster);
    let line = ["import", &bank.path("camt-plain"), "--map", "camt.053", "--merchant", "zipped"];
    assert!(text(&old.run_raw(other.path(), &line).stderr).contains("was imported before"));
    bank.check(&[
        ("xshop", 300, 0),
        ("overlap", 3_000, 0),
        ("stopped", 900, 0),
        ("returned", 4_500, 4_500),
        ("own", 52_000, 0),
        ("files", 900, 0),
        ("shared", 1_000, 0),
        ("total", 34_025, 0),
        ("numbers", 100, 0),
        ("zipped", 34_025, 0),
    ]);
}

/// The chain has room for the key of the opening money, but not for that of the row.
fn interrupted(bank: &Bank, old: &Programs) {
    bank.vary(("padded-reference.csv", "first.csv"), |it| it.replace("000042", "first"));
    bank.vary(("camt-shared-ref-files-1.xml", "camt-stopped"), |it| it.replace("0033<", "0034<"));
    assert!(bank.released(old, "first.csv"));
    for (keys, line) in [("3", "camt-stopped --merchant stopped"), ("4", "padded-reference.xlsx")] {
        old.run(bank.cluster.path(), &["rules", "set", "--keys-max", keys]);
        assert!(!bank.released(old, line));
    }
    old.run(bank.cluster.path(), &["rules", "set", "--keys-max", "1000"]);
    assert_eq!([bank.issued("EUR"), bank.issued("GBP")], ["900", "200"]);
    assert_eq!(bank.elsewhere("camt-stopped --merchant stopped")["submitted"], 1);
    bank.says("padded-reference.xlsx", 0, &["1 submitted"]);
    assert_eq!([bank.issued("EUR"), bank.issued("GBP")], ["900", "200"]);
}

fn statements(bank: &Bank, old: &Programs) {
    let bad = bank.files.path().join("bad.csv");
    bank.vary(("camt052-report.xml", "camt-total"), as_total);
    for line in [
        "camt-overlap-1.xml --merchant overlap",
        "camt-returned-debit.xml --merchant returned",
        "camt-own-transfer-back.xml --merchant own",
        "camt-shared-ref-files-1.xml --merchant files",
        "camt-total --merchant total",
        &format!("camt-shared-bank-ref.xml --merchant shared --skip-bad {}", shown(&bad)),
    ] {
        assert!(bank.released(old, line), "{line}");
    }
    // That program kept nothing of the entry that another statement has too.
    bank.is_bad("camt-overlap-2.xml --merchant overlap", 1, "it cannot be told");
    bank.is_paid("camt-overlap-1.xml --merchant overlap");
    bank.says("camt-overlap-2.xml --merchant overlap", 0, &["1 paid before", "1 submitted"]);

    let report = bank.elsewhere("camt-returned-debit.xml --merchant returned");
    assert_eq!([&report["paid_before"], &report["submitted"]], [1, 1]);
    bank.is_paid("camt-returned-debit.xml --merchant returned");
    bank.is_paid("camt-own-transfer-back.xml --merchant own");
    bank.says("camt-own-transfer-back.xml --merchant own", 0, &["but an earlier import paid it"]);

    bank.is_paid("camt-shared-ref-files-1.xml --merchant files");
    bank.says("camt-shared-ref-files-2.xml --merchant files", 1, &["column id", "fits two rows"]);
    bank.is_bad("camt-shared-bank-ref.xml --merchant shared", 2, "fits two rows");
    bank.says("camt052-report.xml --merchant total", 1, &["2 bad rows"]);
    assert_eq!(bank.elsewhere("camt052-report.xml --merchant total")["bad"], 2);
    bank.vary(("camt052-report.xml", "camt-bare"), |it| {
        it.replace("<AcctSvcrRef>B1</AcctSvcrRef>", "")
    });
    bank.is_bad("camt-bare --merchant total", 2, "it cannot be told");
}

fn workbooks(bank: &Bank, old: &Programs) {
    let write_map = |name: &str, rest: &str| {
        let path = bank.files.path().join(name);
        let map = format!("amount_minor = '{{amount_minor}}'\ncurrency = '{{currency}}'\n{rest}");
        std::fs::write(&path, map).expect("written");
        format!("--map {}", shown(&path))
    };
    let map = write_map(
        "till",
        "reference = 'till/{reference}'\ncustomer = 'xbob'\nmerchant = '{payee}'",
    );
    assert!(bank.released(old, &format!("padded-reference.xlsx {map}")));
    bank.is_bad(&format!("padded-reference.csv {map}"), 1, "was imported as \"till/42\"");
    bank.vary(("padded-reference.csv", "invoice.csv"), |it| it.replace("000042", "INV-0042"));
    bank.is_bad(&format!("invoice.csv {map}"), 1, "was imported as \"till/42\"");
    bank.is_paid(&format!("padded-reference.xlsx {map}"));
    bank.says(&format!("padded-reference.csv {map}"), 0, &["1 paid before"]);

    // Here the customer is the padded number, and the reference stays.
    let map = write_map(
        "numbers",
        "reference = '{kind}'\ncustomer = '{reference}'\nmerchant = 'numbers'",
    );
    let line = format!("padded-reference.xlsx {map} --opening-customers 500");
    assert!(bank.released(old, &line));
    let as_text = bank.elsewhere(&line.replace(".xlsx", ".csv"));
    assert_eq!([&as_text["bad"], &as_text["submitted"]], [1, 0], "{as_text}");
    bank.is_paid(&line);
    bank.says(&line, 0, &["money created 0.00", "000042, which an earlier version read as 42"]);
    bank.cluster.refused(&["account", "000042"]);
}
