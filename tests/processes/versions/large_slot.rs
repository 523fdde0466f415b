//! Release 0.2 imports a file in which every third row is from `walk-in`. That customer's slot cannot
//! move under its rules, and moves under today's.
//!
//! The full test has 200,000 rows. The usual one has only the rows of `walk-in` and a few others.

use std::fmt::Write as _;
use std::fs;

use super::release::{Programs, SECOND};
use crate::cluster::{Cluster, scratch, shown};

const SHAPE: [&str; 6] = ["--chains", "2", "--replicas", "1", "--relays", "1"];

/// The file, and its number of rows. Each row pays a penny.
fn sales() -> (String, usize) {
    let is_full = std::env::var_os("TRIBUTARY_TEST_FULL").is_some();
    let (rows, mut text) = (if is_full { 200_000 } else { 51_000 }, String::new());
    text.push_str("reference,payer,payee,amount_minor,currency,kind\n");
    for row in 0..rows {
        let is_walk_in = if is_full { row % 3 == 0 } else { row % 100 > 0 };
        let payer = if is_walk_in { "walk-in".to_owned() } else { format!("c{}", row % 9_001) };
        writeln!(text, "sale-{row},{payer},shop,1,GBP,payment").expect("a string");
    }
    (text, rows)
}

#[test]
fn a_slot_that_the_second_release_has_filled_is_named_and_moves_after_the_upgrade() {
    let files = scratch();
    let Some(old) = Programs::released(SECOND, files.path()) else { return };
    let (cluster, (text, rows)) = (Cluster::in_directory(scratch()), sales());
    let file = files.path().join("sales.csv");
    fs::write(&file, text).expect("written");
    old.start(&cluster, &SHAPE);
    old.run(cluster.path(), &["import", shown(&file)]);
    old.run(cluster.path(), &["pay", "issuer", "walk-in", "10.00"]);
    let back = ["pay", "walk-in", "shop", "10.00"];
    let paid = old.json(cluster.path(), &back)["id"].as_str().expect("an id").to_owned();
    old.run(cluster.path(), &["refund", &paid, "3.00"]);
    cluster.stop();

    cluster.start(&[]);
    let chain_of_walk_in = || cluster.json(&["accounts", "show", "walk-in"])["chain"].clone();
    let giver = chain_of_walk_in();
    let why = ["the account walk-in has more keys", "rules upgrade"];
    cluster.says(&format!("chain drain {giver} --dry-run"), 1, &why);
    let stuck = cluster.refused(&["chain", "drain", &giver.to_string(), "--dry-run"]);
    let slot = stuck.split("Slot ").nth(1).and_then(|it| it.split(' ').next()).expect("a slot");
    let receiver = 3 - giver.as_u64().expect("a chain");
    let order = format!("chain move --slots {slot} --to {receiver}");
    cluster.says(&order, 1, &[why[0], "cannot finish", "operations abort 1"]);
    cluster.says("operations abort 1", 0, &[]);

    cluster.says("rules upgrade", 0, &[]);
    cluster.says(&format!("chain drain {giver} --dry-run"), 0, &[]);
    cluster.says(&format!("chain drain {giver} --rate 1000000"), 0, &["has no accounts"]);
    assert_eq!(chain_of_walk_in(), receiver);
    cluster.says(&format!("refund {paid} 7.01 --refunded-before 300"), 1, &["7.00 GBP is left"]);
    cluster.says(&format!("refund {paid} 7.00 --refunded-before 300"), 0, &["committed 7.00"]);
    // Without its journal, only the chain knows what was paid.
    let paths = fs::read_dir(cluster.path()).expect("listed").map(|it| it.expect("a file").path());
    let journals: Vec<_> = paths.filter(|path| shown(path).ends_with(".import-journal")).collect();
    assert_eq!(journals.len(), 1);
    fs::remove_file(&journals[0]).expect("removed");
    let again = cluster.json(&["import", shown(&file)]);
    assert_eq!(again["outcomes"]["committed"], rows, "{again}");
    cluster.run(&["merchants", "list", "--settled"]);
    let shop = cluster.json(&["merchants", "show", "shop"]);
    assert_eq!(shop["merchant"]["balance"], rows.to_string());
    cluster.run(&["books"]);
}
