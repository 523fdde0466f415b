//! The warehouse has every penny once, after kills, moves and a restore, and in a bucket that fails.

mod manual;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::Value;
use tributary_client::{AccountClass, AccountId, ChainId};
use tributary_testing::needs;

use crate::backup::Vault;
use crate::cluster::{Cluster, SMALL, s3_server, scratch, shown, text, wait_until};
use crate::data::{Totals, payments, sample_rows, slice};
use crate::import::check_totals;

const WAIT: Duration = Duration::from_secs(300);
const TOTALS: &str = "
    select name, coalesce(sum(amount) filter (kind = 'payment'), 0),
        coalesce(-sum(amount) filter (kind in ('refund', 'payout')), 0)
    from movements join merchants using (account) group by name";

fn options() -> Vec<&'static str> {
    [SMALL, &["--warehouse"]].concat()
}

/// Waits until the warehouse has all blocks that the chains have now.
pub fn wait_for_rows(cluster: &Cluster) {
    let heights = |status: &Value| -> BTreeMap<_, _> {
        let chains = status["chains"].as_array().into_iter().flatten();
        chains.map(|it| (it["chain"].as_u64(), it["height"].as_u64().expect("a height"))).collect()
    };
    let wanted = heights(&cluster.json(&["status", "--wait", "120"]));
    wait_until("the warehouse has all blocks", WAIT, || {
        let output = cluster.run_raw(&["warehouse", "status", "--output", "json"]);
        let reached = heights(&serde_json::from_slice(&output.stdout).unwrap_or_default());
        wanted.iter().all(|(chain, height)| reached.get(chain).unwrap_or(&0) >= height)
    });
}

/// The result of `warehouse sql` as CSV, without its header.
#[track_caller]
pub fn sql(cluster: &Cluster, options: &[&str], query: &str) -> String {
    let result = cluster.run(&[&["--output", "csv", "warehouse", "sql", query], options].concat());
    Vec::from_iter(result.lines().skip(1)).join("\n")
}

/// DuckDB alone, over plain patterns in a folder.
fn from_files(folder: &Path, query: &str) -> String {
    let view = |table| format!("create view {table} as from '{table}/**/*.parquet';");
    let script = [view("movements"), view("merchants"), query.to_owned()].concat();
    let mut duckdb = Command::new("duckdb");
    duckdb.current_dir(folder).args(["-bail", "-csv", "-noheader", "-c", &script]);
    let output = duckdb.output().expect("DuckDB runs");
    assert!(output.status.success(), "{query}: {}", text(&output.stderr));
    text(&output.stdout)
}

fn parse_totals(rows: &str) -> Totals {
    let row = |line: &str| {
        let cells: Vec<_> = line.split(',').collect();
        let [received, refunded] = [cells[1], cells[2]].map(|it| it.parse().expect("a total"));
        (cells[0].to_owned(), (received, refunded))
    };
    rows.lines().map(row).collect()
}

/// Imports the file while the processes die and, with an order, slots move.
fn import_with_faults(cluster: &Cluster, file: &Path, order: Option<&str>, victims: &[&str]) {
    let height = || cluster.status()["chains"][0]["height"].as_u64().unwrap_or_default();
    let (before, mut import) = (height(), cluster.spawn(&["import", shown(file)]));
    wait_until("the import is under way", WAIT, || {
        height() >= before + 3 || import.try_wait().expect("a child").is_some()
    });
    if let Some(order) = order {
        cluster.says(&format!("chain {order} --no-wait"), 0, &[]);
    }
    for victim in victims {
        cluster.signal(victim, Signal::SIGKILL);
    }
    let output = import.wait_with_output().expect("the import ends");
    assert!(output.status.success(), "{}", text(&output.stderr));
    wait_until("the slots have moved", WAIT, || {
        cluster.json(&["operations"]).as_array().expect("a list").is_empty()
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn duckdb_finds_the_retail_totals_in_the_files_after_kills_moves_and_a_restore() {
    if !needs::has_program("duckdb") {
        return;
    }
    let (cluster, files, parts) = (Cluster::up(&options()), scratch(), scratch());
    let (data, vault) = (payments(files.path()), Vault::new(&cluster));
    let quarters = |count| slice(parts.path(), data.rows * count / 4);
    let (order, victims) = (Some("move --slots 0-4095 --to 2"), ["observer", "shard-1"]);
    import_with_faults(&cluster, &quarters(2).path, order, &victims);
    let backup = vault.create(&cluster);
    let lost = quarters(3);
    import_with_faults(&cluster, &lost.path, None, &["observer"]);
    cluster.says("accounts open ann --currency GBP", 0, &[]);
    cluster.says("pay issuer ann 77.00", 0, &[]);
    cluster.run(&["merchants", "--settled"]);
    wait_for_rows(&cluster);
    assert_eq!(parse_totals(&sql(&cluster, &[], TOTALS)), lost.totals);

    cluster.stop();
    vault.restore_over(&cluster, &backup);
    cluster.start(&[]);
    let (order, victims) = (Some("move --slots 12288-16383 --to 1"), ["hf-1", "observer"]);
    import_with_faults(&cluster, &data.path, order, &victims);
    check_totals(&cluster, &data.totals);
    let folder = cluster.path().join("warehouse");
    // Until then, the heights of the lost blocks could pass for those of the new ones.
    wait_until("the lost rows are set aside", WAIT, || folder.join("lost").is_dir());
    wait_for_rows(&cluster);

    cluster.stop();
    assert_eq!(parse_totals(&from_files(&folder, TOTALS)), data.totals);
    assert_eq!(from_files(&folder, "select sum(amount) from movements").trim(), "0");
    let sums = [("account", "<>"), ("chain", "=")].map(|(key, is)| {
        let rows = format!("movements where class {is} 'issuer'");
        from_files(&folder, &format!("select {key}, sum(amount) from {rows} group by {key}"))
    });
    let report = cluster.json(&["warehouse", "verify"]);
    assert!(report["intact"] == true && report["lost_files"] != 0, "{report}");
    cluster.start(&[]);
    check_balances(&cluster, &sums).await;
}

/// An issuer has a part of its balance on each chain to which its customers have moved. Only the books
/// of that chain show it.
async fn check_balances(cluster: &Cluster, [sums, of_issuers]: &[String; 2]) {
    let client = cluster.client().await;
    for (chain, sum) in of_issuers.lines().map(|line| line.split_once(',').expect("two cells")) {
        let chain = ChainId::new(chain.parse().expect("a chain"));
        let books = client.admin().books_of(chain).await.expect("read");
        // The data are in pounds, which are the first asset.
        assert_eq!(books.assets[0].issuers.to_string(), sum, "the issuers of chain {chain}");
    }
    for (account, sum) in sums.lines().map(|line| line.split_once(',').expect("two cells")) {
        let id: AccountId = account.parse().expect("an account");
        let balance = if id.class() == AccountClass::Hf {
            client.settled_merchant(id).await.expect("read").map(|it| it.value.balance)
        } else {
            client.account(id).await.expect("read").map(|it| it.value.balance)
        };
        assert_eq!(balance.expect(account).to_string(), sum, "{account}");
    }
}

#[test]
fn a_warehouse_in_a_bucket_catches_up_after_its_store_was_killed() {
    let Some(server) = s3_server().filter(|_| needs::has_program("duckdb")) else { return };
    let (mut cluster, files) = (Cluster::up(&options()), scratch());
    let (store, cache) = (server.location("warehouse"), files.path().join("cache"));
    cluster.environment.push(("TRIBUTARY_WAREHOUSE", store.clone()));
    let config = cluster.path().join("observer/config.toml");
    let settings = fs::read_to_string(&config).unwrap();
    let local = settings.lines().find(|line| line.starts_with("warehouse =")).unwrap();
    fs::write(&config, settings.replace(local, &format!("warehouse = {store:?}"))).unwrap();
    cluster.signal("observer", Signal::SIGKILL);
    let import = |rows| {
        let data = sample_rows(files.path(), rows);
        cluster.run(&["import", shown(&data.path)]);
        data.totals
    };
    let totals = || parse_totals(&sql(&cluster, &["--cache", shown(&cache)], TOTALS));
    let first = import(200);
    cluster.run(&["merchants", "--settled"]);
    wait_for_rows(&cluster);
    assert_eq!(totals(), first);

    server.kill();
    let all = import(400);
    cluster.says("warehouse verify", 3, &["the warehouse is not checked"]);
    server.start();
    cluster.run(&["merchants", "--settled"]);
    wait_for_rows(&cluster);
    assert_eq!(totals(), all);
    check_transactions_and_debts(&cluster, &["--cache", shown(&cache)]);
    cluster.stop();
    cluster.says("warehouse verify", 0, &["The warehouse is intact"]);
}

/// Ann borrows 10.00. The reversed tip repays 2.00, and 3.00 are written off.
fn check_transactions_and_debts(cluster: &Cluster, options: &[&str]) {
    cluster.open_market();
    cluster.says("pay issuer platform 50.00", 0, &[]);
    cluster.says("credit set ann --lender platform --limit 20.00", 0, &[]);
    let order = cluster
        .id_of("transactions create ann --leg tip,ann,shop,2.00 --leg fare,ann,shop,108.00,credit");
    let reversal = cluster.id_of(&format!("transactions reverse {order} --leg tip"));
    cluster.says("credit write-off ann 3.00", 0, &[]);
    cluster.says("accounts show ann", 0, &["owes 5.00 GBP"]);
    wait_for_rows(cluster);
    let legs = r#"select role, sum(amount), "transaction" from transaction_legs group by all order by all"#;
    let sums = format!(
        "leg,110.00,{order}\nloan,10.00,{order}\nrepayment,2.00,\nreversal,2.00,{reversal}"
    );
    assert_eq!(sql(cluster, options, legs), sums);
    let debts = "select lender_name, borrowed, repaid, written_off, debt from debts";
    assert_eq!(sql(cluster, options, debts), "platform,10.00,2.00,3.00,5.00");
}
