//! The rows of migrations 12 to 15: a withdrawal's events and proof, an account and a transfer that
//! screening has stopped, a merchant's transfer without a UETR, and its remittance. With them come the
//! index entries of a transaction, a webhook for withdrawals, and an API key with the later scopes.
//!
//! Most of these expire after 400 days, so the test runs at the fixture's time.

use serde_json::{Value, json};
use tributary_chain::terms::ProvedPayment;
use tributary_client::{TimeMs, wall_clock};
use tributary_database::Database;
use tributary_reports::times::iso;
use tributary_testnet::reserve_address;
use tributary_types::codec::decode_exact;

use super::{ALPHA, BRAVO, check_rows, serve, transfer, use_rows};
use crate::cluster::{eventually, wait_until};
use crate::kept::check_json;
use crate::upgrade::fixture::{Fixture, WAIT};

const OPTIONS: &str = "--derive-uetr --screen sdn.csv";
const EVENTS: &str = "/v1/events?types=withdrawal.*";
const XML: &str = "application/xml";

#[test]
fn databases_with_migrations_1_to_15_keep_their_rows_and_finish_what_was_open() {
    let mut fixture = Fixture::unpack("sql-15");
    let time_ms: u64 = fixture.read("time-ms").parse().expect("a time");
    if !fixture.cluster.set_clock(time_ms / 1_000 + 60) {
        return;
    }
    let fixture = &fixture;
    check_rows(fixture);
    let statement =
        fixture.run(&format!("customers statement carl --output camt.053 --cluster {BRAVO}"));
    assert!(statement.contains("<Ustrd>Invoice 7<"), "{statement}");
    let withdrawal = fixture.json("withdrawals list")[0]["id"].as_str().expect("an id").to_owned();
    check_proof(fixture, &withdrawal);

    let bravo = serve(fixture, BRAVO, "");
    let (alpha, key) = (use_rows(fixture, OPTIONS), fixture.read("api-key"));
    wait_until("screening lifts its freeze", WAIT, || status_of_bob(fixture) == "open");
    let carl =
        || fixture.json(&format!("customers show carl --cluster {BRAVO}"))["balance"].clone();
    wait_until("the stopped transfer is paid", WAIT, || carl() == "900");
    // The retry pays nothing, and the return finds its transfer by the `TxId` alone.
    alpha.post(&key, "/v1/iso20022", XML, &fixture.read("merchant-transfer.xml"));
    bravo.post(
        &fixture.read("bravo-api-key"),
        "/v1/iso20022",
        XML,
        &give_back(TimeMs::new(time_ms)),
    );
    wait_until("the return is paid", WAIT, || carl() == "800");
    assert_eq!(fixture.json("merchants show works --settled")["merchant"]["balance"], "800");

    let events = fixture.read_json("events.json");
    check_json(&events["data"], &alpha.get(&key, EVENTS).1["data"], &[], "events");
    let path = format!("/v1/withdrawals/{withdrawal}/return");
    alpha.post(&fixture.read("job-api-key"), &path, "application/json", "");
    let after =
        format!("{EVENTS}&after={}", events["data"][1]["cursor"].as_str().expect("a cursor"));
    wait_until("the return has its event", WAIT, || {
        alpha.get(&key, &after).1["data"][0]["type"] == "withdrawal.returned"
    });
    // The first leg has the id of the transaction, and is listed last.
    let legs = || alpha.get(&key, "/v1/payments?merchant=driver").1["data"].clone();
    fixture.run(&format!("transactions reverse {}", legs()[1]["id"].as_str().expect("an id")));
    wait_until("the index has the reversal", WAIT, || legs()[3].is_object());
    fixture.run_all(&["pay bob works 4.90"; 3]);
    wait_until("the observer goes on with alerts", WAIT, || {
        fixture.json("alerts list") != json!([])
    });
    fixture.run("books");
}

/// A return reads the stored proof only if the chain has lost the block.
fn check_proof(fixture: &Fixture, withdrawal: &str) {
    let stored = tokio::runtime::Runtime::new().expect("a runtime").block_on(async {
        let database = Database::of_directory(&fixture.path(ALPHA)).expect("a database");
        database.withdrawal_proof(withdrawal).await.expect("read").expect("a proof")
    });
    let proof: ProvedPayment = decode_exact(&stored).expect("a proof");
    assert_eq!(proof.record.parse().expect("a payment").amount.get(), 200);
}

pub fn write(fixture: &Fixture) {
    fixture.run_all(&[
        "merchants open works --currency GBP",
        "merchants open driver --currency GBP",
        "pay issuer works 10.00",
        "transactions create ann --leg fare,ann,driver,1.00 --leg tip,ann,driver,0.20 --metadata ride=7",
    ]);
    let job = fixture.run("api-keys create job --scopes deposit,withdraw,credit");
    fixture.write("job-api-key", job.trim());
    let (alpha, bravo) = (serve(fixture, ALPHA, OPTIONS), serve(fixture, BRAVO, ""));
    let key = fixture.read("api-key");
    wait_until("screening freezes the account", WAIT, || status_of_bob(fixture) == "frozen");

    let paid = transfer("works", "<TxId>t2</TxId>", "<RmtInf><Ustrd>Invoice 7</Ustrd></RmtInf>");
    let stopped =
        transfer("ann", "<TxId>t3</TxId>", "<UltmtCdtr><Nm>Boris Kovalenko</Nm></UltmtCdtr>");
    for xml in [&paid, &stopped] {
        alpha.post(&key, "/v1/iso20022", XML, xml);
    }
    fixture.write("merchant-transfer.xml", &paid);
    wait_until("the merchant's transfer arrives", WAIT, || {
        bravo.get(&fixture.read("bravo-api-key"), "/v1/iso20022/inbox").1["data"][1].is_object()
    });
    wait_until("the other has a hit", WAIT, || fixture.json("hits list")[1].is_object());

    let events = eventually("the withdrawal has its events", WAIT, || {
        Some(alpha.get(&key, EVENTS).1).filter(|it| it["data"][1].is_object())
    });
    fixture.write("events.json", &events.to_string());
    // No return is refused, so nothing is ever sent to this address.
    let url = format!("http://{}/hook", reserve_address().expect("a port"));
    let webhook = json!({"url": url, "types": ["withdrawal.owed"]});
    alpha.post(&key, "/v1/webhooks", "application/json", &webhook.to_string());
    fixture.write("webhooks.json", &alpha.get(&key, "/v1/webhooks").1.to_string());
    drop(alpha);
    // This name waits in the queue of screening.
    fixture.run("names set ann Ann");
    fixture.write("time-ms", &wall_clock().get().to_string());
}

fn status_of_bob(fixture: &Fixture) -> Value {
    fixture.json("customers show bob")["status"].clone()
}

fn give_back(now: TimeMs) -> String {
    format!(
        "<Document xmlns='urn:iso:std:iso:20022:tech:xsd:pacs.004.001.10'><PmtRtr>
         <GrpHdr><MsgId>m2</MsgId><CreDtTm>{}</CreDtTm><NbOfTxs>1</NbOfTxs>
         <SttlmInf><SttlmMtd>CLRG</SttlmMtd></SttlmInf></GrpHdr>
         <TxInf><RtrId>r1</RtrId><OrgnlTxId>t2</OrgnlTxId>
         <RtrdIntrBkSttlmAmt Ccy='GBP'>1.00</RtrdIntrBkSttlmAmt></TxInf></PmtRtr></Document>",
        iso(now)
    )
}
