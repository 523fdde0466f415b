//! Transfers without a UETR, as in SEPA: their retries, recalls and returns.

use std::fs;

use super::messages::{Transfer, answer, give_back, recall, transfers, uetr};
use super::{ALPHA, BRAVO, Bank, all, to_bob};
use crate::cluster::Cluster;
use crate::versions::release::Programs;

fn deriving(cluster: &Cluster) -> Bank<'_> {
    Bank::start(cluster, "alpha", &format!("[iso20022]\nderive_uetr = true\n{ALPHA}"))
}

/// A transaction with this `TxId` for each number of a UETR. Number 0 has no UETR.
fn order(id: &str, numbers: &[u32]) -> String {
    let mut xml = transfers(&vec![Transfer { debtor: "sam", ..to_bob(0, "1") }; numbers.len()]);
    let field = |number| format!("<UETR>{}</UETR>", uetr(number));
    for &number in numbers {
        let given = if number == 0 { String::new() } else { field(number) };
        xml = xml.replacen(&field(0), &format!("<TxId>{id}</TxId>{given}"), 1);
    }
    xml
}

#[track_caller]
fn payment(bank: &Bank, id: &str, number: u32) -> String {
    let report = bank.answer_to(&order(id, &[number]));
    assert_eq!(all(&report, "TxSts"), ["ACSC"], "{report}");
    assert!(number == 0 || report.contains(&uetr(number)), "{report}");
    all(&report, "ClrSysRef").concat()
}

pub fn a_txid_pays_once_and_names_its_transfer(cluster: &Cluster, bravo: &Bank) {
    let alpha = &deriving(cluster);
    alpha.open("customers", "sam", None, 1_000);
    for (id, numbers) in [("t1", [0, 0, 50]), ("t2", [51, 0, 51])] {
        let payments = numbers.map(|it| payment(alpha, id, it));
        assert!(payments.iter().all(|it| *it == payments[0]), "{id}");
    }
    std::thread::scope(|scope| {
        let racing = [0, 52].map(|it| scope.spawn(move || payment(alpha, "t3", it)));
        let [one, other] = racing.map(|it| it.join().unwrap());
        assert_eq!(one, other);
    });
    for (xml, status) in [
        (order("t1", &[0]).replace("'GBP'>1", "'GBP'>2"), "RJCT AM05"),
        (order("t1", &[53]).replace("rent", "gift"), "RJCT AM05"),
        (order("t4", &[0, 54]), "ACSC RJCT AM05"),
        (order("t5", &[55, 56, 0]), "ACSC ACSC RJCT AM05"),
    ] {
        assert_eq!(alpha.status_of(&xml), status, "{xml}");
    }
    alpha.has("sam", 400);

    let field = format!("<OrgnlUETR>{}</OrgnlUETR>", uetr(0));
    let by = |xml: String, id: &str| xml.replace(&field, &format!("<OrgnlTxId>{id}</OrgnlTxId>"));
    for xml in [by(recall(0), "t1"), recall(50)] {
        assert_eq!(all(&alpha.answer_to(&xml.replace(">r<", ">r1<")), "Conf"), ["PDCR"]);
    }
    let by_case =
        answer(0).replace(&field, "<RslvdCase><Id>r1</Id><Cretr><Pty/></Cretr></RslvdCase>");
    assert_eq!(bravo.post_xml(&by_case, "wait=60").status, 204);
    let back = |id| by(give_back(0, "a", "1"), id).replace("004.001.10", "004.001.09");
    assert_eq!(all(&bravo.post_xml(&back("t1"), "wait=60").text, "TxSts"), ["ACSC"]);
    for (bank, xml) in [(alpha, by(recall(0), "t5")), (bravo, back("t5")), (bravo, back("t0"))] {
        let said = bank.post_xml(&xml, "wait=60").has_problem(400, "unknown_payment").text;
        assert_eq!(said.contains("several transfers"), xml.contains(">t5<"), "{said}");
    }
    alpha.has("sam", 500);
}

/// It deletes alpha's database.
pub fn neither_an_old_gateway_nor_a_restore_pays_again(cluster: &Cluster, released: &Programs) {
    let [old, _peer] = [("alpha", ALPHA), ("bravo", BRAVO)]
        .map(|(name, settings)| Bank::start(cluster, name, settings).second_gateway(released));
    let new = deriving(cluster);
    let first = payment(&new, "t6", 0);
    old.post_xml(&order("t6", &[57]), "wait=60").has_problem(503, "unavailable");
    assert_eq!(payment(&old, "t7", 58), payment(&new, "t7", 0));
    assert_eq!(new.status_of(&order("t8", &[59]).replace(">sam<", ">works<")), "RJCT AG03");

    drop((old, new));
    fs::remove_dir_all(cluster.path().join("institutions/alpha/database")).unwrap();
    let new = deriving(cluster);
    assert_eq!(payment(&new, "t6", 0), first);
    // A new order would get `DT01`, and a merchant's `AG03` without that.
    let early =
        |xml: String| xml.replace("<ChrgBr>", "<IntrBkSttlmDt>2099-01-01</IntrBkSttlmDt><ChrgBr>");
    let payout = transfers(&[Transfer { debtor: "works", creditor: "kim", ..to_bob(40, "3") }]);
    for xml in [order("t1", &[50]), early(order("t4", &[54])), early(payout)] {
        assert_eq!([(); 2].map(|()| new.status_of(&xml)), ["ACSC"; 2], "{xml}");
    }
    new.has("sam", 300);
}
