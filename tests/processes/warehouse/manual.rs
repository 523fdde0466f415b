//! The queries of docs/accounting/sql.md over two days of a small market, and the commands around them.

use std::os::unix::fs::PermissionsExt as _;

use super::*;
use crate::data::{code_blocks, write};

/// 2026-03-01T23:20:00Z.
const FIRST_DAY: u64 = 1_772_407_200;
const HOUR: u64 = 3_600;

/// Of the manual's queries, in their order. The import gives the kiosk the money for its refund.
const RESULTS: [&str; 10] = [
    "sushi,JPY,1,500.00 jeweller,GBP,10,109.00 bakery,GBP,22,70.00 kiosk,GBP,9,16.50",
    "2026-03-01,GBP,30,183.00 2026-03-02,GBP,11,14.00 2026-03-02,JPY,1,500.00",
    "23,30 0,12",
    "kiosk,GBP,8.3",
    "deposit,,20.00,20.00 payment,bakery,-4.00,16.00 transfer,,-3.00,13.00",
    "submitted,insufficient_funds,false",
    "2026-03-02,insufficient_funds,1",
    "local-bank,merchant,GBP,3,197.00 local-bank,merchant,JPY,1,500.00 local-bank,user,GBP,2,17.50",
    "bakery,56.00,GBP jeweller,109.00,GBP kiosk,18.00,GBP",
    "bakery,11,10 jeweller,10,0 kiosk,9,0 sushi,1,0",
];

/// The customers from `c1` on pay these amounts to a merchant.
fn purchases(day: u8, merchant: &str, amounts: impl IntoIterator<Item = u32>) -> String {
    let row = |(number, amount)| {
        format!("{day}-{merchant}-{number},t,c{number},{merchant},{amount},GBP,payment\n")
    };
    (1..).zip(amounts).map(row).collect()
}

/// On the first day only the bakery has enough payers, none of which dominates. Returns the ids of a
/// customer and of a refused payment.
fn trade_for_two_days(cluster: &mut Cluster) -> (String, String) {
    let file = cluster.path().with_file_name("payments.csv");
    let import = |cluster: &Cluster, rows: &[String]| {
        write(&file, &rows.concat());
        cluster.run(&["import", shown(&file)]);
    };
    import(
        cluster,
        &[
            purchases(1, "bakery", (1..=10).map(|pounds| pounds * 100)),
            purchases(1, "kiosk", [200; 9]),
            purchases(1, "jeweller", [100; 9].into_iter().chain([10_000])),
            "again,t,c1,bakery,100,GBP,payment\nback,t,kiosk,c2,150,GBP,refund\n".to_owned(),
        ],
    );
    cluster.run(&["merchants", "--settled"]);
    cluster.stop();
    assert!(cluster.set_clock(FIRST_DAY + HOUR));
    cluster.start(&[]);
    cluster.says("assets add JPY --decimals 0", 0, &[]);
    cluster.says("accounts open ann --currency GBP", 0, &[]);
    for line in ["pay issuer ann 20.00", "pay ann bakery 4.00", "pay ann c2 3.00 --require-final"] {
        cluster.says(line, 0, &[]);
    }
    import(
        cluster,
        &[purchases(2, "bakery", [100; 10]), "yen,t,c20,sushi,500,JPY,payment\n".into()],
    );
    let refused = cluster.run_raw(&["--output", "json", "pay", "ann", "bakery", "500.00"]);
    let refused: Value = serde_json::from_slice(&refused.stdout).expect("JSON");
    cluster.run(&["merchants", "--settled"]);
    let ids = [&cluster.json(&["accounts", "show", "ann"])["account"], &refused["id"]];
    ids.map(|id| id.as_str().expect("an id").to_owned()).into()
}

#[test]
fn the_queries_of_the_manual_give_the_right_results() {
    let mut cluster = Cluster::in_directory(scratch());
    if !needs::has_program("duckdb") || !cluster.set_clock(FIRST_DAY) {
        return;
    }
    cluster.start(&options());
    let (account, payment) = trade_for_two_days(&mut cluster);
    wait_for_rows(&cluster);
    wait_until("the first day is closed", WAIT, || {
        cluster.json(&["warehouse", "status"])["closed_day"] == "2026-03-01"
    });
    cluster.stop();

    let rows = |options: &[&str], query: &str| sql(&cluster, options, query).replace('\n', " ");
    let queries = code_blocks("docs/accounting/sql.md", "## Ten queries");
    assert_eq!(queries.len(), RESULTS.len());
    for (query, result) in queries.iter().zip(RESULTS) {
        let query = query.strip_prefix("sql").unwrap();
        let query = query.replace("tacc1…", &account).replace("019ca8bb-…", &payment);
        assert_eq!(rows(&[], &query), result, "{query}");
    }
    let public =
        "select date, merchant, payers, payments, received from public_daily_totals order by all";
    assert_eq!(rows(&[], public), "2026-03-01,bakery,10,11,56.00");
    let with = |macro_: &str| rows(&[], &format!("create or replace macro {macro_}; {public}"));
    assert!(with("public_payers_min() as 9").ends_with("2026-03-01,kiosk,9,9,18.00"));
    assert!(with("public_top_two_percent_max() as 93").ends_with("jeweller,10,10,109.00"));

    let days = "select distinct date from movements";
    let bakery = "select balance from current_balances where merchant = 'bakery'";
    for (option, day) in [("--from", "2026-03-02"), ("--to", "2026-03-01")] {
        assert_eq!([days, bakery].map(|it| rows(&[option, day], it)), [day, "70.00"]);
    }
    assert_eq!(rows(&[], "select count(*), max(closed) from windows"), "0,");
    check_commands(&cluster);
    check_files_that_go(&cluster);
}

fn check_commands(cluster: &Cluster) {
    for (line, code, part) in [
        ("status", 0, "Days are closed up to 2026-03-01"),
        ("verify", 0, "The warehouse is intact"),
        (&format!("verify --known-entry {}", "1".repeat(64)), 1, "the warehouse is damaged"),
        ("verify --store /nowhere", 3, "is no warehouse"),
        ("sql summarize(nothing)", 1, "DuckDB: "),
        ("sql --duckdb /nowhere/duckdb", 1, "pipx install duckdb-cli"),
        ("sql --from 2026-03-02 --to 2026-03-01", 2, "the period is empty"),
        ("sql --from 2026-03-02T10:00:00Z", 2, "write a day as"),
    ] {
        cluster.says(&format!("warehouse {line}"), code, &[part]);
    }
    let count = "select count(*) as merchants from merchants;";
    assert_eq!(cluster.json(&["warehouse", "sql", count]), serde_json::json!([{ "merchants": 4 }]));
    let script = cluster.path().with_file_name("script.sql");
    fs::write(&script, count).expect("written");
    let mut shell = cluster.command(&["--output", "csv", "warehouse", "sql"]);
    let output = shell.stdin(fs::File::open(&script).expect("a file")).output().expect("it runs");
    assert_eq!(text(&output.stdout), "merchants\n4\n", "{}", text(&output.stderr));
}

/// In a folder whose name is a trap for SQL, for patterns and for hive's columns.
fn check_files_that_go(cluster: &Cluster) {
    let folder = cluster.path().with_file_name("it's [a]*?").join("amount=1");
    fs::create_dir(folder.parent().expect("a parent")).expect("created");
    fs::rename(cluster.path().join("warehouse"), &folder).expect("renamed");
    let store = ["--store", shown(&folder)];
    let received = "select sum(amount) from movements where class = 'merchant'";
    let views = cluster.run(&[&["warehouse", "views"], &store[..]].concat());
    let script = cluster.path().with_file_name("views.sql");
    fs::write(&script, format!("{views}\n{received};")).expect("written");
    let duckdb = || {
        let script = fs::File::open(&script).expect("a file");
        Command::new("duckdb").args(["-bail", "-csv"]).stdin(script).output().expect("it runs")
    };
    assert_eq!(text(&duckdb().stdout).lines().last(), Some("20200"));

    // This DuckDB finds a file gone, as after a merge.
    let days = fs::read_dir(folder.join("movements/date=2026-03-02")).expect("a day");
    let file = days.flatten().last().expect("a file").path();
    let wrapper = cluster.path().with_file_name("merging");
    let removal = "rm \"$(dirname \"$(readlink /proc/$$/fd/0)\")\"/movements-*[13579].parquet";
    let once =
        format!("[ \"$1\" = -version ] || [ -e \"$0.ran\" ] || {{ touch \"$0.ran\"; {removal}; }}");
    fs::write(&wrapper, format!("#!/bin/sh\n{once}\nexec duckdb \"$@\"\n")).expect("written");
    fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o700)).expect("changed");
    let options = [&store[..], &["--duckdb", shown(&wrapper)]].concat();
    assert_eq!(sql(cluster, &options, received), "20200");
    assert!(wrapper.with_extension("ran").exists());

    let planted = file.with_file_name("0000000001-99.parquet");
    fs::copy(&file, &planted).expect("copied");
    assert_eq!(sql(cluster, &store, received), "20200");
    fs::remove_file(&file).expect("removed");
    assert!(!duckdb().status.success(), "the views give no sum without the file");
    let name = shown(file.strip_prefix(&folder).expect("within"));
    for command in [&["warehouse", "sql", received][..], &["warehouse", "verify"]] {
        let said = cluster.refused(&[command, &store].concat());
        assert!(said.contains(name), "{said}");
    }
}
