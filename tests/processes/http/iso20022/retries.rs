//! Retries and look-alikes of orders, while a gateway of release 0.3 shares the database.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::json;
use tributary_client::{SigningKey, wall_clock};
use tributary_database::Database;
use tributary_reports::times::{DAY_MS, iso};

use super::messages::{Transfer, give_back, transfers};
use super::{ALPHA, BRAVO, Bank, WAIT, all, to_bob, uetrs};
use crate::cluster::{Cluster, scratch, wait_until};
use crate::versions::release::{Programs, THIRD};

pub fn no_version_pays_twice(cluster: &Cluster) {
    let scratch = scratch();
    let Some(released) = Programs::released(THIRD, scratch.path()) else { return };
    let (alpha, bravo) =
        (Bank::start(cluster, "alpha", ALPHA), Bank::start(cluster, "bravo", BRAVO));
    alpha.open("customers", "dan", None, 10_700);
    bravo.open("customers", "cat", Some("Roberta Miller"), 0);
    assert_eq!(alpha.status_of(&transfers(&[to_cat(30, "100")])), "ACSC");
    bravo.take("pacs.008", 30);
    drop(bravo);
    let (database, backup) =
        (cluster.path().join("institutions/bravo/database"), scratch.path().join("backup"));
    copy(&database, &backup);

    let bravo = Bank::start(cluster, "bravo", BRAVO);
    conditions_stop_only_new_orders(&alpha.second_gateway(&released), &alpha);
    each_amount_returns_once(&bravo.second_gateway(&released), &bravo);
    let paid =
        [("f", "60"), ("c", "5"), ("a", "10")].map(|(message, amount)| unnamed(message, amount));
    let payments =
        |bank: &Bank| paid.each_ref().map(|it| all(&bank.answer_to(it), "ClrSysRef")[0].to_owned());
    let first = payments(&bravo);

    // The restored database has the transfer but no return, and the retries come in another order.
    drop(bravo);
    fs::remove_dir_all(&database).unwrap();
    copy(&backup, &database);
    let bravo = Bank::start(cluster, "bravo", BRAVO);
    assert_eq!(payments(&bravo), first);
    alpha.has("dan", 9_000);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let _entered = runtime.enter();
    let database = Database::of_directory(database.parent().unwrap()).unwrap();
    wait_until("no order stays open for its lost message", WAIT, || {
        runtime.block_on(database.open_iso_rows(1)).unwrap()[0] == 0
    });
    drop((alpha, bravo));
    uetrs::neither_an_old_gateway_nor_a_restore_pays_again(cluster, &released);
}

fn conditions_stop_only_new_orders(old: &Bank, new: &Bank) {
    let order = |number| transfers(&[to_cat(number, "1")]);
    let date = format!(
        "<IntrBkSttlmDt>{}</IntrBkSttlmDt><ChrgBr>",
        &iso(wall_clock().plus_ms(20 * DAY_MS))[..10]
    );
    let early = |number| order(number).replace("<ChrgBr>", &date);
    let miscounted = |number| order(number).replace("</NbOfTxs>", "</NbOfTxs><CtrlSum>9</CtrlSum>");
    let copied =
        |number| format!("<e><AppHdr><CpyDplct>COPY</CpyDplct></AppHdr>{}</e>", order(number));
    let covered = |number| order(number).replace("CLRG", "COVE");
    let urgent = |number, left_ms| {
        let (xml, end) = (order(number), iso(wall_clock().plus_ms(left_ms)));
        let time = format!("<SttlmTmReq><RjctTm>{}</RjctTm></SttlmTmReq><ChrgBr>", &end[11..]);
        // The time belongs to the day of `CreDtTm`, and the test can run at midnight.
        xml.replace(all(&xml, "CreDtTm")[0], &end).replace("<ChrgBr>", &time)
    };
    let pays_once = |banks: [&Bank; 2], xml: &str| {
        let replies = banks.map(|it| it.post_xml(xml, "wait=60").text);
        assert_eq!(all(&replies[1], "ClrSysRef"), [all(&replies[0], "ClrSysRef")[0]]);
    };
    for xml in [early(31), miscounted(32), copied(33), covered(36), urgent(37, 120_000)] {
        pays_once([old, new], &xml);
    }
    pays_once([new, old], &urgent(38, 120_000));
    // The owner does not sign, so the ledger accepts no attempt. `AB06` proves that all their ids have expired.
    let fay =
        json!({"name": "fay", "currency": "GBP", "owner": SigningKey::from_seed([1; 32]).public()});
    new.api.post("/v1/customers", "", &fay).is(201, &json!({}));
    let unsigned = urgent(39, 8_000).replace(">dan<", ">fay<");
    wait_until("its ids expire at RjctTm", WAIT, || new.status_of(&unsigned) == "RJCT AB06");
    assert_eq!([new, old].map(|it| it.status_of(&early(34))), ["RJCT DT01"; 2]);
    for xml in [miscounted(35), copied(35), covered(35)] {
        new.post_xml(&xml, "wait=60").has_problem(400, "invalid_request");
    }
    assert_eq!(new.status_of(&transfers(&[to_cat(35, "1"); 2])), "ACSC RJCT AM05");
    for (from, to, status) in
        [(">e31<", ">other<", "RJCT AM05"), ("rent", "gift", "RJCT AM05"), (">m1<", ">m2<", "ACSC")]
    {
        assert_eq!(new.status_of(&order(31).replace(from, to)), status, "{to}");
    }
    new.has("dan", 0);
}

fn each_amount_returns_once(old: &Bank, new: &Bank) {
    let check = |rows: &[(&Bank, &str, &str, &str)]| {
        for (bank, message, amount, status) in rows {
            assert_eq!(bank.status_of(&unnamed(message, amount)), *status, "{message}");
        }
    };
    let transfer = |payer: &str, payee: &str| {
        let body = json!({"kind": "transfer", "payer": payer, "payee": payee, "amount": "5000", "currency": "GBP"});
        new.api.pay("savings", &body).is(201, &json!({}));
    };
    new.open("customers", "savings", None, 0);
    transfer("cat", "savings");
    check(&[
        (old, "a", "10", "ACSC"),
        (new, "a", "10", "ACSC"),
        (new, "b", "10", "RJCT AM05"),
        (new, "c", "5", "ACSC"),
        (old, "c", "5", "RJCT AM05"),
        (new, "e", "60", "RJCT AM04"),
    ]);
    transfer("savings", "cat");
    check(&[
        (new, "e", "60", "RJCT AM04"),
        (new, "f", "60", "ACSC"),
        (new, "g", "60", "RJCT AM05"),
    ]);
    let mut statuses = std::thread::scope(|scope| {
        let racing =
            ["h", "i", "j"].map(|it| scope.spawn(move || new.status_of(&unnamed(it, "2"))));
        racing.map(|it| it.join().unwrap())
    });
    statuses.sort();
    assert_eq!(statuses, ["ACSC", "RJCT AM05", "RJCT AM05"]);
    assert_eq!(new.status_of(&give_back(30, "named", "10")), "ACSC");
    check(&[(old, "k", "3", "RJCT AM05")]);
    assert_eq!(old.status_of(&give_back(30, "resent", "3")), "ACSC");
    check(&[(new, "k", "3", "RJCT AM05")]);
}

fn to_cat(number: u32, amount: &'static str) -> Transfer {
    Transfer { debtor: "dan", creditor: "cat", ..to_bob(number, amount) }
}

/// A return without a `RtrId`, in a message with this `MsgId`.
fn unnamed(message: &str, amount: &str) -> String {
    give_back(30, "", amount)
        .replace("<RtrId></RtrId>", "")
        .replace(">m1<", &format!(">{message}<"))
}

fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}
