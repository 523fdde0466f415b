//! The fixture `sql-N`: the SQLite databases of two institutions after migration N, with names, texts,
//! an API key, a person, a webhook, the index, a withdrawal, a hit of screening, an alert, and both
//! ends of an ISO 20022 transfer. [`later`] has the rows of the migrations from 12 on.

mod later;

use serde_json::json;
use tributary_database::Database;
use tributary_testnet::reserve_address;

use super::fixture::{Fixture, WAIT};
use crate::cluster::wait_until;
use crate::kept::check_json;
use crate::versions::gateway::{Gateway, SERVE};

/// The cluster's own directory acts as its first institution.
const ALPHA: &str = "cluster";
const BRAVO: &str = "cluster/institutions/bravo";
const UETR: &str = "8a562c67-ca16-48ba-b074-000000000001";
const SANCTIONED: &str =
    "7,\"KOVALENKO, Boris\",individual,TEST,-0-,-0-,-0-,-0-,-0-,-0-,-0-,-0-\r\n\x1a";
const SCREEN: &str = "screen --customers --list sdn.csv";
/// From this migration on, a fixture has the rows of [`later`].
const MIGRATION_WITH_LATER_ROWS: u64 = 15;

#[test]
fn databases_with_migrations_1_to_11_keep_their_rows_and_take_new_ones() {
    let fixture = Fixture::unpack("sql-11");
    check_rows(&fixture);
    use_rows(&fixture, "");
}

fn check_rows(fixture: &Fixture) {
    fixture.start();
    // A gateway removes old rows, so these are compared before one starts.
    fixture.check_answers();
    check_transfer(fixture);
    // The person's state is not compared, because the invitation expires.
    let eve = json!([{"name": "eve", "role": "viewer", "limits": {"GBP": "5000"}}]);
    check_json(&eve, &fixture.json("people list"), &[], "people");
}

/// Returns alpha's gateway, which has these further options.
fn use_rows(fixture: &Fixture, options: &str) -> Gateway {
    for (noun, verb) in [("hits", "dismiss"), ("alerts", "close")] {
        for row in fixture.json(&format!("{noun} list")).as_array().expect("a list") {
            let id = row["id"].as_str().expect("an id");
            fixture.run(&format!("{noun} {verb} {id} --reason checked"));
        }
    }
    fixture.run_all(&[SCREEN, "people role eve --role support"]);
    let (gateway, key) = (serve(fixture, ALPHA, options), fixture.read("api-key"));
    let webhooks = gateway.get(&key, "/v1/webhooks").1;
    check_json(&fixture.read_json("webhooks.json"), &webhooks, &[], "webhooks");
    let payment = json!({
        "payer": "ann", "payee": "shop", "amount": "100", "currency": "GBP", "metadata": {"till": "2"}
    });
    let (status, paid) = gateway.pay(&key, "order 2", &payment);
    assert_eq!(status, 201, "{paid}");
    wait_until("the index has the new payment", WAIT, || {
        gateway.get(&key, "/v1/payments?metadata=till:2").1["data"][0]["id"] == paid["id"]
    });
    fixture.check_shop("1100");
    gateway
}

fn check_transfer(fixture: &Fixture) {
    tokio::runtime::Runtime::new().expect("a runtime").block_on(async {
        let [alpha, bravo] =
            [ALPHA, BRAVO].map(|it| Database::of_directory(&fixture.path(it)).expect("a database"));
        let order = alpha.iso_order(UETR).await.expect("read").expect("the order");
        assert!(order.payee.is_some() && order.rejection.is_none(), "{order:?}");
        let message = bravo.iso_inbox(1).await.expect("read").pop().expect("the message");
        assert_eq!((&*message.uetr, Some(message.account)), (UETR, order.payee));
        let inbox = fixture.read_json("inbox.json");
        assert_eq!(json!(message.document), inbox["data"][0]["document"]);
        assert!(bravo.take_from_iso_inbox(&message.id).await.expect("written"));
    });
}

pub fn write(fixture: &Fixture, migration: u64) {
    fixture.create("--chains 1 --relays 1 --institutions alpha,bravo", &[]);
    fixture.run_all(&["cluster up --alerts", "cluster down"]);
    fixture.configure("observer", "limits = ['GBP=5.00']");
    fixture.run("cluster up");
    fixture.open_accounts();
    fixture.run_all(&[
        "names set bob Boris-Kovalenko",
        "pay ann shop 10.00 --reference order-2026-12-100000 --description Roses --metadata till=1",
        "people invite eve --role viewer --limit GBP=50.00",
    ]);
    let withdrawal = fixture.id_of("withdrawals create --customer ann 2.00 --key week-52");
    fixture.run(&format!("withdrawals sent {withdrawal} --bank-reference E2E-1"));
    fixture.write("sdn.csv", SANCTIONED);
    fixture.output("tributary", SCREEN, 1);
    fixture.run_all(&["pay ann bob 4.90"; 3]);
    wait_until("an alert", WAIT, || fixture.json("alerts list") != json!([]));
    use_gateways(fixture);
    if migration >= MIGRATION_WITH_LATER_ROWS {
        later::write(fixture);
    }
    fixture.run("index update");
    fixture.record_answers(&[
        "accounts show ann",
        "alerts list",
        "api keys list",
        "hits list",
        "names list",
        "payments list",
        "payments list --metadata till=1",
        "people log",
        "withdrawals list",
    ]);
    fixture.run("cluster down");
}

/// Creates the webhook, and pays from `ann` to a customer of bravo by ISO 20022.
fn use_gateways(fixture: &Fixture) {
    for line in ["accounts open carl --currency GBP", "names set carl Carl"] {
        fixture.run(&format!("{line} --cluster {BRAVO}"));
    }
    let [(alpha, key), (bravo, bravo_key)] = [ALPHA, BRAVO].map(|it| {
        let create =
            format!("api keys create bank --scopes pay,refund,read,admin,messages --cluster {it}");
        let key = fixture.run(&create).trim().to_owned();
        (serve(fixture, it, ""), key)
    });
    alpha.post(
        &key,
        "/v1/iso20022",
        "application/xml",
        &transfer("ann", &format!("<UETR>{UETR}</UETR>"), ""),
    );
    let inbox = || bravo.get(&bravo_key, "/v1/iso20022/inbox").1;
    wait_until("the transfer arrives", WAIT, || inbox()["data"][0]["uetr"] == UETR);
    // No hold expires, so nothing is ever sent to this address.
    let url = format!("http://{}/hook", reserve_address().expect("a port"));
    let webhook = json!({"url": url, "types": ["hold.expired"]});
    alpha.post(&key, "/v1/webhooks", "application/json", &webhook.to_string());
    fixture.write("webhooks.json", &alpha.get(&key, "/v1/webhooks").1.to_string());
    fixture.write("inbox.json", &inbox().to_string());
    fixture.write("api-key", &key);
    fixture.write("bravo-api-key", &bravo_key);
}

fn serve(fixture: &Fixture, institution: &str, options: &str) -> Gateway {
    let line =
        format!("{} --iso20022 --payee-checks --cluster {institution} {options}", SERVE.join(" "));
    Gateway::start(fixture.command("tributary", line.trim_end()))
}

/// Pays 3.00 to `carl`. `id` follows the `EndToEndId`, and `rest` the creditor's account.
fn transfer(debtor: &str, id: &str, rest: &str) -> String {
    let now = tributary_reports::times::iso(tributary_client::wall_clock());
    let [alpha, bravo] = ["alpha", "bravo"].map(|it| {
        format!("<FinInstnId><ClrSysMmbId><MmbId>{it}</MmbId></ClrSysMmbId></FinInstnId>")
    });
    format!(
        "<Document xmlns='urn:iso:std:iso:20022:tech:xsd:pacs.008.001.08'><FIToFICstmrCdtTrf>
         <GrpHdr><MsgId>m1</MsgId><CreDtTm>{now}</CreDtTm><NbOfTxs>1</NbOfTxs>
         <SttlmInf><SttlmMtd>CLRG</SttlmMtd></SttlmInf></GrpHdr>
         <CdtTrfTxInf><PmtId><EndToEndId>e1</EndToEndId>{id}</PmtId>
         <IntrBkSttlmAmt Ccy='GBP'>3.00</IntrBkSttlmAmt><ChrgBr>SLEV</ChrgBr>
         <Dbtr><Nm>Ann</Nm></Dbtr><DbtrAcct><Id><Othr><Id>{debtor}</Id></Othr></Id></DbtrAcct>
         <DbtrAgt>{alpha}</DbtrAgt><CdtrAgt>{bravo}</CdtrAgt>
         <Cdtr><Nm>Carl</Nm></Cdtr><CdtrAcct><Id><Othr><Id>carl</Id></Othr></Id></CdtrAcct>
         {rest}</CdtTrfTxInf></FIToFICstmrCdtTrf></Document>"
    )
}
