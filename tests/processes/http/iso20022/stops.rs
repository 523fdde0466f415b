//! Transfers that name a listed party, first at the debtor's bank and then at the creditor's.

use std::fs;

use serde_json::json;

use super::messages::{Transfer, give_back, recall, transfers};
use super::{ALPHA, BRAVO, Bank, WAIT, all, to_bob};
use crate::cluster::{Cluster, eventually, scratch, wait_until};
use crate::versions::release::{Programs, THIRD};

const LISTED: [&str; 4] = ["Boris Kovalenko", "Karim Mansur", "Ximena Quiroga", "Tadeusz Wozniak"];

fn screening<'a>(cluster: &'a Cluster, name: &str, settings: &str) -> Bank<'a> {
    let row = |(number, listed): (u32, &str)| {
        format!("{number},\"{listed}\",\"individual\",\"TEST\"{}\r\n", ",-0- ".repeat(8))
    };
    let list = cluster.path().join(format!("{name}-sdn.csv"));
    fs::write(&list, String::from_iter((1..).zip(LISTED).map(row)) + "\x1a").unwrap();
    let settings = format!("{settings}\n[screening]\nlists = ['{}']", list.display());
    let mut bank = Bank::start(cluster, name, &settings);
    bank.use_key("--scopes pay,refund,read,admin,messages,compliance");
    bank
}

/// Its ultimate creditor is this one of [`LISTED`].
fn order(number: u32, listed: usize) -> String {
    transfers(&[Transfer { debtor: "uma", creditor: "liv", ..to_bob(number, "1") }])
        .replace("<RmtInf>", &format!("<UltmtCdtr><Nm>{}</Nm></UltmtCdtr><RmtInf>", LISTED[listed]))
}

/// The only open hit.
fn decide(bank: &Bank, state: &str) {
    let id = eventually("a hit", WAIT, || {
        bank.api.get("/v1/screening-hits?state=open").json["data"][0]["id"]
            .as_str()
            .map(str::to_owned)
    });
    let decision = json!({"state": state, "reason": "passport"});
    bank.api.post(&format!("/v1/screening-hits/{id}/decisions"), "", &decision).is(201, &json!({}));
}

fn reported(bank: &Bank, number: u32) -> String {
    let report = bank.take("pacs.002", number)["document"].as_str().unwrap().to_owned();
    [all(&report, "TxSts"), all(&report, "Cd")].concat().join(" ")
}

pub fn a_hit_stops_a_transfer_until_it_is_decided(cluster: &Cluster) {
    // Release 0.3 starts before the settings have `[screening]`.
    let folder = scratch();
    let old = Programs::released(THIRD, folder.path())
        .map(|it| Bank::start(cluster, "alpha", ALPHA).second_gateway(&it));
    let (alpha, bravo) = (screening(cluster, "alpha", ALPHA), Bank::start(cluster, "bravo", BRAVO));
    alpha.open("customers", "uma", None, 1_000);
    bravo.open("customers", "liv", Some("Roberta Miller"), 0);
    let first = order(900, 0);
    assert_eq!([(); 2].map(|()| alpha.status_of(&first)), ["PDNG NARR"; 2]);
    if let Some(old) = old {
        assert_eq!(old.status_of(&first), "PDNG NARR");
    }
    assert_eq!(alpha.status_of(&order(901, 0)), "PDNG NARR");
    assert_eq!(all(&alpha.answer_to(&recall(901)), "Conf"), ["CNCL"]);
    alpha.has("uma", 1_000);
    decide(&alpha, "dismissed");
    assert_eq!([900, 901].map(|it| reported(&alpha, it)), ["ACSC", "RJCT DS02"]);
    for number in [900, 902] {
        assert_eq!(alpha.status_of(&order(number, 0)), "ACSC");
        bravo.take("pacs.008", number);
    }
    assert_eq!(alpha.status_of(&order(903, 1)), "PDNG NARR");
    decide(&alpha, "confirmed");
    assert_eq!(reported(&alpha, 903), "RJCT RR04");
    assert_eq!(alpha.status_of(&order(904, 1)), "RJCT RR04");
    alpha.has("uma", 800);

    assert_eq!(alpha.status_of(&order(905, 2)), "PDNG NARR");
    decide(&alpha, "dismissed");
    bravo.take("pacs.008", 905);
    a_return_with_a_listed_name_freezes(&alpha, &bravo);
    drop(bravo);
    let bravo = screening(cluster, "bravo", BRAVO);
    for (xml, state, status) in
        [(order(906, 2), "confirmed", "RJCT MS03"), (order(907, 0), "dismissed", "ACSC")]
    {
        assert_eq!(alpha.status_of(&xml), "PDNG NARR");
        wait_until("the review", WAIT, || alpha.answer_to(&xml).contains("not approved it yet"));
        bravo.has("liv", 200);
        decide(&bravo, state);
        wait_until(status, WAIT, || alpha.status_of(&xml) == status);
    }
    bravo.take("pacs.008", 907);
    bravo.api.get("/v1/customers/liv").is(200, &json!({"status": "open", "balance": "300"}));
}

fn a_return_with_a_listed_name_freezes(alpha: &Bank, bravo: &Bank) {
    let party = format!(
        "<OrgnlTxRef><UltmtCdtr><Pty><Nm>{}</Nm></Pty></UltmtCdtr></OrgnlTxRef></TxInf>",
        LISTED[3]
    );
    assert_eq!(bravo.status_of(&give_back(900, "a", "1").replace("</TxInf>", &party)), "ACSC");
    alpha.take("pacs.004", 900);
    let becomes = |status: &str| {
        wait_until(status, WAIT, || alpha.api.get("/v1/customers/uma").field("status") == status);
    };
    becomes("frozen");
    decide(alpha, "dismissed");
    becomes("open");
}
