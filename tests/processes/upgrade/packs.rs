//! The fixture `packs-N`: a node has removed its old blocks, which gave its database format 4. They are
//! only in the packs in `store`. It also has idempotency keys and refunded sums in sealed pages.

use std::fs;
use std::time::Duration;

use tributary_service::Topology;

use super::fixture::{CENTURY, Fixture, SINGLE, WAIT};
use crate::cluster::{metrics, wait_until};

const DATABASE: &str = "cluster/shard-1/data/database";
const SETTINGS: &str = "[limits]\ncheckpoint_after_blocks = 5\n\
    [packs]\nstore = '../../store'\nkey = '../../key'\nkeep_hours = 0\npack_bytes = 8192";
/// Blocks stay on the node for two such windows, for which the writer waits.
const ID_WINDOW: [(&str, u64); 2] = [("id_window_back_ms", 60_000), ("id_window_ahead_ms", 10_000)];
/// Block time advances only with blocks. The writer makes few, to keep the fixture small.
const BLOCK_INTERVAL: Duration = Duration::from_secs(5);
/// Enough payments with a key and a refund to seal pages of both.
const ORDERS: usize = 24;
const BACKUP: &str = "backup --key key --cluster auditor";

#[test]
fn packs_of_format_1_and_a_database_of_format_4_serve_old_blocks_and_take_new_ones() {
    let fixture = Fixture::unpack("packs-1");
    assert_eq!(fixture.read(&format!("{DATABASE}/format")), "4\n");
    assert!(!fixture.path(&format!("{DATABASE}/bodies/1/0")).exists());
    fixture.start();
    fixture.check_answers();
    let ids = fixture.read("ids");
    for (number, id) in ids.lines().enumerate() {
        assert_eq!(pay_order(&fixture, number), id);
        fixture.run(&format!("refund {id} 0.20 --refunded-before 0.10"));
    }
    let first = ids.lines().next().expect("a payment");
    fixture.run_all(&[&format!("payments show {first} --proof proof"), "proofs verify proof"]);
    fixture.check_shop("1680");

    let new = add_block(&fixture);
    wait_until("new blocks are packed", WAIT, || {
        add_block(&fixture);
        height(&fixture, "packed") >= new
    });
    // A new backup reads every pack, and its check executes all blocks from the genesis.
    back_up(&fixture);
    fixture.run(&format!("backup verify {BACKUP}"));
}

pub fn write(fixture: &Fixture) {
    fixture.create(SINGLE, &ID_WINDOW);
    fixture.run_all(&["cluster down", "backup new-key key"]);
    fixture.configure("shard-1", SETTINGS);
    fixture.run("cluster up");
    fixture.open_accounts();
    // Small limits give small pages.
    fixture.run("rules set --keys-max 100 --refunded-max 100");
    let ids = Vec::from_iter((0..ORDERS).map(|number| pay_order(fixture, number)));
    for id in &ids {
        fixture.run(&format!("refund {id} 0.10 --require-final"));
    }
    fixture.write("ids", &ids.join("\n"));
    fixture.check_shop("2160");
    let payment = format!("payments show {}", ids[0]);
    fixture.record_answers(&[
        &payment,
        "accounts show ann --history 100",
        "merchants statement shop",
    ]);

    let old = add_block(fixture);
    wait_until("the orders are packed", WAIT, || {
        add_block(fixture);
        height(fixture, "packed") >= old
    });
    back_up(fixture);
    wait_until("their blocks are removed", WAIT, || {
        std::thread::park_timeout(BLOCK_INTERVAL);
        add_block(fixture);
        height(fixture, "removed") >= old
    });
    fixture.run("cluster down");
    for folder in ["backup", "auditor"] {
        fs::remove_dir_all(fixture.path(folder)).expect("removed");
    }
}

fn pay_order(fixture: &Fixture, number: usize) -> String {
    fixture.id_of(&format!("pay ann shop 1.00 --key order-{number} --keep-key {CENTURY}"))
}

/// Returns the block's height.
fn add_block(fixture: &Fixture) -> u64 {
    fixture.json("pay issuer bob 1")["height"].as_u64().expect("a height")
}

fn back_up(fixture: &Fixture) {
    fixture.run("certificates issue auditor backup --out auditor");
    fixture.run(&format!("backup create {BACKUP}"));
}

/// The last block that is `packed` or `removed`.
fn height(fixture: &Fixture, stage: &str) -> u64 {
    let topology = Topology::load(&fixture.path("cluster/topology.toml")).expect("a topology");
    let all = metrics(topology.node("shard-1").expect("a node").http);
    let line =
        all.lines().find(|it| it.starts_with("tributary_packs_height") && it.contains(stage));
    line.and_then(|it| it.rsplit(' ').next()).map_or(0, |it| it.parse().expect("a height"))
}
