//! The systems of two banks speak ISO 20022 with their gateways. Every message is checked against its schema.

mod merchants;
mod messages;
mod retries;
mod samples;
mod stops;
mod uetrs;

use std::fs;
use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::{Value, json};
use tokio::runtime::Runtime;
use tributary_client::{
    Amount, InstitutionId, PaymentDraft, Request, SigningKey, fingerprint, wall_clock,
};
use tributary_reports::iso20022::Uetr;
use tributary_reports::times::{DAY_MS, iso};

use self::messages::{Transfer, answer, check, give_back, recall, transfers, uetr};
use super::Reply;
use super::bank::{Bank, TWO_BANKS};
use crate::cluster::{Cluster, eventually, scratch, wait_until};
use crate::packs::shorten_id_window;
use crate::statements::check_schema;

const WAIT: Duration = Duration::from_secs(120);
const ALPHA: &str = "[iso20022.agents]\nBRAVGB2L = 'bravo'";
const BRAVO: &str = "[payee_checks]\n[iso20022]";
const BOB: &str = "GB33BUKB20201555555555";

fn valid(xml: &str) -> &str {
    let (folder, name) = (scratch(), &xml.split_once("tech:xsd:").unwrap().1[..15]);
    let file = folder.path().join("message.xml");
    fs::write(&file, xml).unwrap();
    check_schema(&file, &format!("consortium/iso20022/{name}.xsd"));
    xml
}

/// The texts of all elements with this name.
fn all<'a>(xml: &'a str, name: &str) -> Vec<&'a str> {
    xml.split(&format!("<{name}>")).skip(1).map(|it| it.split_once('<').unwrap().0).collect()
}

impl Bank<'_> {
    fn post_xml(&self, xml: &str, wait: &str) -> Reply {
        self.api.send(
            "POST",
            "/v1/iso20022",
            &[("content-type", "application/xml"), ("prefer", wait)],
            xml,
        )
    }

    #[track_caller]
    fn answer_to(&self, xml: &str) -> String {
        valid(&self.post_xml(valid(xml), "wait=60").is(200, &json!({})).text).to_owned()
    }

    /// Such as `ACSC` or `RJCT AM04`.
    #[track_caller]
    fn status_of(&self, xml: &str) -> String {
        let report = self.answer_to(xml);
        [all(&report, "TxSts"), all(&report, "Cd")].concat().join(" ")
    }

    /// Waits for one, and takes it. `kind` is such as `pacs.008`.
    fn take(&self, kind: &str, number: u32) -> Value {
        let is_it = |it: &&Value| {
            it["uetr"] == uetr(number) && it["type"].as_str().unwrap().starts_with(kind)
        };
        let message = eventually(kind, WAIT, || self.inbox().iter().find(is_it).cloned());
        valid(message["document"].as_str().unwrap());
        let path = format!("/v1/iso20022/inbox/{}", message["id"].as_str().unwrap());
        assert_eq!(self.api.send("DELETE", &path, &[], "").status, 204);
        message
    }

    fn inbox(&self) -> Vec<Value> {
        self.api.get("/v1/iso20022/inbox").is(200, &json!({})).json["data"]
            .as_array()
            .unwrap()
            .clone()
    }
}

fn to_bob(number: u32, amount: &'static str) -> Transfer {
    Transfer {
        number,
        amount,
        debtor: "ann",
        agent: "BRAVGB2LXXX",
        creditor: BOB,
        name: "Roberta Miller",
    }
}

fn two_banks(cluster: &Cluster) -> (Bank<'_>, Bank<'_>) {
    let (alpha, bravo) =
        (Bank::start(cluster, "alpha", ALPHA), Bank::start(cluster, "bravo", BRAVO));
    alpha.open("customers", "ann", None, 10_000);
    bravo.open("customers", BOB, Some("Roberta Miller"), 0);
    (alpha, bravo)
}

#[test]
fn a_transfer_is_checked_paid_once_recalled_and_returned() {
    let cluster = Cluster::up(TWO_BANKS);
    let (mut alpha, bravo) = two_banks(&cluster);
    let report = alpha.answer_to(&check(&[
        (BOB, "Roberta Miller"),
        (BOB, "Robert Miller"),
        ("GB00X", "Jo Smith"),
    ]));
    assert_eq!(all(&report, "Vrfctn"), ["true", "false", "false"]);
    assert_eq!(
        (all(&report, "Prtry"), all(&report, "Nm")),
        (vec!["close_match", "no_match"], vec!["Roberta Miller"])
    );

    let order = transfers(&[to_bob(1, "20")]);
    std::thread::scope(|scope| {
        let racing = [(); 4].map(|()| scope.spawn(|| alpha.status_of(&order)));
        assert_eq!(racing.map(|it| it.join().unwrap()), ["ACSC"; 4]);
    });
    let arrived = bravo.take("pacs.008", 1);
    let (document, id) =
        (arrived["document"].as_str().unwrap(), arrived["payment"].as_str().unwrap());
    assert_eq!(all(document, "Ustrd"), ["rent &amp; &lt;more&gt;"]);
    assert_eq!(alpha.api.get(&format!("/v1/iso20022/transfers/{}", uetr(1))).text, document);
    let proved = bravo.api.get(&format!("/v1/payments/{id}/document")).text;
    assert!(
        proved.contains(&fingerprint(document.as_bytes(), None).unwrap().to_string()),
        "{proved}"
    );
    assert_eq!(all(&alpha.answer_to(&order), "ClrSysRef"), [id.replace('-', "")]);
    bravo.has(BOB, 2_000);
    each_mistake_is_rejected_for_good(&alpha, &bravo);
    a_liar_gets_nothing_into_the_inbox(&alpha, &bravo, &arrived);

    recalls_and_returns_reach_the_other_bank(&alpha, &bravo, id);
    one_uetr_of_two_banks_is_returned_to_each(&alpha, &bravo);
    merchants::a_merchant_pays_and_gets_returns(&alpha, &bravo);

    assert_eq!(alpha.api.send("DELETE", "/v1/customers/ann/payment-texts", &[], "").status, 204);
    assert_eq!(alpha.status_of(&order), "ACSC");
    alpha.api.get(&format!("/v1/iso20022/transfers/{}", uetr(1))).has_problem(404, "not_found");
    for rights in ["--scopes pay,read", "--scopes messages,read"] {
        alpha.use_key(rights);
        alpha.post_xml(&transfers(&[to_bob(3, "1")]), "wait=60").has_problem(403, "forbidden");
    }
    alpha.use_key("--scopes messages,pay");
    assert_eq!(
        alpha.status_of(&transfers(&[Transfer { debtor: "works", ..to_bob(42, "1") }])),
        "RJCT AC02"
    );
    drop(alpha);
    uetrs::a_txid_pays_once_and_names_its_transfer(&cluster, &bravo);
    drop(bravo);
    retries::no_version_pays_twice(&cluster);
    stops::a_hit_stops_a_transfer_until_it_is_decided(&cluster);
    cluster.says("books", 0, &[]);
}

/// `id` is the payment of the first transfer.
fn recalls_and_returns_reach_the_other_bank(alpha: &Bank, bravo: &Bank, id: &str) {
    assert_eq!(all(&alpha.answer_to(&recall(99)), "Conf"), ["RJCR"]);
    let group = "<OrgnlGrpInfAndCxl><GrpCxl>true</GrpCxl></OrgnlGrpInfAndCxl><TxInf>";
    alpha
        .post_xml(&recall(1).replace("<TxInf>", group), "wait=60")
        .has_problem(400, "invalid_request");
    assert_eq!(all(&alpha.answer_to(&recall(1)), "Conf"), ["PDCR"]);
    bravo.take("camt.056", 1);
    assert_eq!(bravo.post_xml(valid(&answer(1)), "wait=60").status, 204);
    alpha.take("camt.029", 1);
    alpha.post_xml(&give_back(1, "a", "1"), "wait=60").has_problem(400, "unknown_payment");
    for (id, amount, status) in [
        ("a", "5", "ACSC"),
        ("a", "5.00", "ACSC"),
        ("a", "6", "RJCT AM05"),
        ("b", "15.01", "RJCT AM09"),
    ] {
        assert_eq!(bravo.status_of(&give_back(1, id, amount)), status, "{id} {amount}");
    }
    let back = alpha.take("pacs.004", 1);
    alpha
        .api
        .get(&format!("/v1/payments/{}", back["payment"].as_str().unwrap()))
        .is(200, &json!({"amount": "500"}));
    bravo.api.get(&format!("/v1/payments/{id}")).is(200, &json!({"amount_refunded": "500"}));

    bravo.open("merchants", "shop", Some("Corner Shop"), 0);
    assert_eq!(
        alpha.status_of(&transfers(&[Transfer {
            creditor: "shop",
            name: "Corner Shop",
            ..to_bob(2, "1")
        }])),
        "ACSC"
    );
    bravo.take("pacs.008", 2);
    assert_eq!(bravo.status_of(&give_back(2, "a", "1")), "ACSC");
    alpha.take("pacs.004", 2);
    alpha.has("ann", 8_400);
}

fn one_uetr_of_two_banks_is_returned_to_each(alpha: &Bank, bravo: &Bank) {
    bravo.open("customers", "eve", None, 300);
    let order = transfers(&[Transfer { debtor: "eve", ..to_bob(4, "3") }]);
    for (bank, name) in [(alpha, "alpha"), (bravo, "bravo")] {
        let member = |name| format!("<ClrSysMmbId><MmbId>{name}</MmbId></ClrSysMmbId>");
        let order =
            order.replace("alpha", name).replace("<BICFI>BRAVGB2LXXX</BICFI>", &member("bravo"));
        assert_eq!(bank.status_of(&order), "ACSC");
        bravo.take("pacs.008", 4);
        let agent =
            format!("<InstdAgt><FinInstnId>{}</FinInstnId></InstdAgt></GrpHdr>", member(name));
        for amount in ["1", "2"] {
            let back = give_back(4, "", amount).replace("<RtrId></RtrId>", "");
            assert_eq!(bravo.status_of(&back.replace("</GrpHdr>", &agent)), "ACSC", "{name}");
        }
    }
    bravo.has("eve", 300);
}

fn each_mistake_is_rejected_for_good(alpha: &Bank, bravo: &Bank) {
    alpha.open("customers", "eve", None, 10_000);
    let wrong = [
        (Transfer { debtor: "eve", ..to_bob(1, "20") }, "AM05"),
        (to_bob(1, "21"), "AM05"),
        (to_bob(10, "80.01"), "AM04"),
        (to_bob(11, "0.001"), "AM12"),
        (Transfer { debtor: "late", ..to_bob(12, "1") }, "AC02"),
        (Transfer { agent: "ZULUGB2L", ..to_bob(13, "1") }, "RC04"),
        (Transfer { creditor: "late", ..to_bob(14, "1") }, "AC03"),
        (Transfer { name: "Robert Miller", ..to_bob(15, "1") }, "BE01"),
    ];
    let (file, codes) = (transfers(&wrong.map(|it| it.0)), wrong.map(|it| it.1));
    assert_eq!(all(&alpha.answer_to(&file), "Cd"), codes);
    alpha.open("customers", "late", None, 10_000);
    bravo.open("customers", "late", Some("Roberta Miller"), 0);
    assert_eq!(all(&alpha.answer_to(&file), "Cd"), codes);

    let (good, now) = (transfers(&[to_bob(20, "1"), to_bob(21, "1")]), wall_clock());
    let dated = |time| good.replace(all(&good, "CreDtTm")[0], &iso(time));
    for (xml, said) in [
        (
            good.replace(&format!("<UETR>{}</UETR>", uetr(21)), ""),
            "CdtTrfTxInf 2: CdtTrfTxInf lacks PmtId/UETR",
        ),
        (dated(now.minus_ms(399 * DAY_MS)), "at most 398 days old"),
        (dated(now.plus_ms(2 * DAY_MS)), "one day ahead"),
        (good.replace("<NbOfTxs>2", "<NbOfTxs>3"), "NbOfTxs"),
        (good.replace("001.08", "001.15"), "pacs.008.001.15 is none of"),
        (good.replace("</Cdtr>", "<Nm>Eve</Nm></Cdtr>"), "more than once"),
        (good[..good.len() / 2].to_owned(), "line"),
    ] {
        let detail =
            alpha.post_xml(&xml, "wait=60").has_problem(400, "invalid_request").field("detail");
        assert!(detail.contains(said), "{detail}");
    }
    alpha.has("ann", 8_000);
}

fn a_liar_gets_nothing_into_the_inbox(alpha: &Bank, bravo: &Bank, arrived: &Value) {
    let runtime = Runtime::new().unwrap();
    let (client, document) = (alpha.client(&runtime), arrived["document"].as_str().unwrap());
    let to: InstitutionId = bravo.client(&runtime).institution();
    let ann = alpha.api.get("/v1/customers/ann").field("id");
    let paid = json!({"id": arrived["payment"], "payer": ann, "payee": arrived["account"]});
    let unpaid = super::with(paid.clone(), &json!({"id": tributary_client::new_payment_id()}));
    for (document, payment, is_taken) in [
        (document.to_owned(), &paid, true),
        (document.to_owned(), &unpaid, false),
        (document.to_owned(), &Value::Null, false),
        (document.replace("rent", "gift"), &paid, false),
        (recall(77), &Value::Null, false),
        (answer(1), &Value::Null, false),
    ] {
        let body = json!({"document": document, "payment": payment}).to_string();
        let message = client.messages().draft(to, "iso20022".parse().unwrap(), body);
        let replied = runtime.block_on(client.messages().send(message));
        assert_eq!(replied.is_ok_and(|it| !it.reply.reply.is_refusal), is_taken, "{document}");
    }

    // A second payment under the UETR would take the place of the first in a return.
    let second = document.replace(">20<", ">1<");
    let [payer, payee] =
        [&paid["payer"], &paid["payee"]].map(|it| it.as_str().unwrap().parse().unwrap());
    let asset = client.asset("GBP".parse().unwrap()).unwrap().id;
    let request = Request::from(PaymentDraft::between(payer, payee, Amount::new(100), asset))
        .with_reference(uetr(1).parse::<Uetr>().unwrap().reference())
        .with_document(fingerprint(second.as_bytes(), None).unwrap());
    let id = runtime.block_on(client.send(request)).unwrap().id;
    let body =
        json!({"document": second, "payment": super::with(paid, &json!({"id": id}))}).to_string();
    let message = client.messages().draft(to, "iso20022".parse().unwrap(), body);
    let reply = runtime.block_on(client.messages().send(message)).unwrap().reply.reply;
    assert!(String::from_utf8(reply.body).unwrap().contains("another transfer of the sender"));
    assert_eq!(bravo.inbox(), [] as [Value; 0]);
}

#[test]
fn an_unknown_outcome_is_pending_and_another_gateway_finishes_it() {
    let cluster = Cluster::up(TWO_BANKS);
    let (alpha, bravo) = two_banks(&cluster);
    let pending = |bank: &Bank, transfer| {
        // A busy gateway may not find the debtor within a second.
        let (order, mut last) = (transfers(&[transfer]), None);
        wait_until("it is taken", WAIT, || {
            last.insert(bank.post_xml(&order, "wait=1")).status == 200
        });
        assert_eq!(all(valid(&last.unwrap().text), "TxSts"), ["PDNG"]);
    };
    let last_status = |bank: &Bank, number| {
        let report = bank.take("pacs.002", number)["document"].as_str().unwrap().to_owned();
        [all(&report, "TxSts"), all(&report, "Cd")].concat().join(" ")
    };
    assert_eq!(alpha.status_of(&transfers(&[to_bob(1, "1")])), "ACSC");

    // No chain answers, so even the paid one is unknown.
    let nodes = ["alpha-shard-1", "bravo-shard-2"];
    let signal = |signal| nodes.iter().for_each(|it| cluster.signal(it, signal));
    signal(Signal::SIGSTOP);
    pending(&alpha, to_bob(1, "1"));
    pending(&alpha, to_bob(2, "2"));
    drop((alpha, bravo));
    signal(Signal::SIGKILL);
    cluster.wait_ready();

    let alpha = Bank::start(&cluster, "alpha", ALPHA);
    pending(&alpha, to_bob(3, "3"));
    assert_eq!(all(&alpha.answer_to(&recall(3)), "Conf"), ["CNCL"]);
    drop(alpha);
    let alpha =
        Bank::start(&cluster, "alpha", &format!("[iso20022]\ntimeout_seconds = 1\n{ALPHA}"));
    wait_until("it times out", WAIT, || {
        all(&alpha.post_xml(&transfers(&[to_bob(4, "4")]), "wait=1").text, "Cd") == ["AB05"]
    });
    drop(alpha);

    let alpha = Bank::start(&cluster, "alpha", ALPHA);
    let bravo = Bank::start(&cluster, "bravo", "[payee_checks]\nneeds_approval = true\n[iso20022]");
    pending(&alpha, to_bob(5, "50.01"));
    let runtime = Runtime::new().unwrap();
    let questions = bravo.approve(&runtime);
    assert_eq!([2, 3, 5].map(|it| last_status(&alpha, it)), ["ACSC", "RJCT DS02", "RJCT MS03"]);
    assert!(
        questions
            .lock()
            .unwrap()
            .iter()
            .all(|it| it["document"].as_str().unwrap().contains("Dream Road"))
    );
    bravo.take("pacs.008", 2);
    let again = transfers(&[to_bob(2, "2"), to_bob(3, "3"), to_bob(4, "4")]);
    assert_eq!(alpha.status_of(&again), "ACSC RJCT RJCT DS02 AB05");
    bravo.has(BOB, 300);

    // The ledger's key outlasts the database.
    drop(alpha);
    fs::remove_dir_all(cluster.path().join("institutions/alpha/database")).unwrap();
    let alpha = Bank::start(&cluster, "alpha", ALPHA);
    assert_eq!(alpha.status_of(&transfers(&[to_bob(1, "1"), to_bob(2, "9")])), "ACSC RJCT AM05");
    assert_eq!(alpha.status_of(&transfers(&[to_bob(2, "9")])), "RJCT AM05");
    alpha.post_xml(&recall(2), "wait=60").has_problem(422, "wrong_state");
    alpha.has("ann", 9_700);
}

/// The debtor's owner does not sign, so the ledger accepts no attempt.
#[test]
fn a_submitted_order_is_rejected_only_when_its_last_id_has_expired() {
    const WINDOW_MS: u64 = 10_000;
    let cluster = Cluster::up(&["--chains", "1", "--replicas", "1", "--relays", "1"]);
    shorten_id_window(&cluster, WINDOW_MS);
    cluster.start(&[]);
    cluster.says("rules upgrade", 0, &[]);
    let settings = "[payee_checks]\n[iso20022]\ntimeout_seconds = 8\nagents = { BRAVGB2L = '1' }";
    let bank = Bank::in_directory(&cluster, cluster.dir().to_owned(), settings);
    bank.open("customers", BOB, Some("Roberta Miller"), 0);
    let ann =
        json!({"name": "ann", "currency": "GBP", "owner": SigningKey::from_seed([1; 32]).public()});
    bank.api.post("/v1/customers", "", &ann).is(201, &json!({}));
    let (order, begin) = (transfers(&[to_bob(1, "1")]), wall_clock());
    let report = bank.answer_to(&order);
    assert!(
        all(&report, "TxSts") == ["PDNG"] && report.contains("owner_signature_missing"),
        "{report}"
    );
    wait_until("it is rejected", WAIT, || bank.status_of(&order) == "RJCT AB06");
    assert!(wall_clock() > begin.plus_ms(8_000 + WINDOW_MS));
}
