//! Records and the documents of payments: the example of docs/consortium/documents.md, and then its edges.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use tributary_client::{Request, Verdict, new_payment_id};

use super::{Api, new_key, with};
use crate::cluster::{Cluster, scratch, shown};
use crate::holder::Holder;
use crate::tutorial::follow_page;

/// The cluster and the files that the page leaves.
struct Reader<'a> {
    cluster: &'a Cluster,
    folder: &'a Path,
}

impl Reader<'_> {
    /// In `line`, `@` stands for the folder.
    #[track_caller]
    fn says(&self, member: &str, line: &str, code: i32, parts: &[&str]) {
        let line = format!("--cluster @cluster/institutions/{member} {line}");
        self.cluster.says(&line.replace('@', &format!("{}/", shown(self.folder))), code, parts);
    }

    #[track_caller]
    fn verifies(&self, proof: &Value, options: &str, code: i32, part: &str) {
        fs::write(self.folder.join("proof.json"), proof.to_string()).unwrap();
        self.says("charlie", format!("verify @proof.json {options}").trim_end(), code, &[part]);
    }

    fn json(&self, file: &str) -> Value {
        serde_json::from_slice(&fs::read(self.folder.join(file)).unwrap()).unwrap()
    }
}

#[test]
fn the_example_of_records_works_and_no_stranger_or_forgery_passes() {
    let cluster = Cluster::in_directory(scratch());
    let reader = Reader { cluster: &cluster, folder: cluster.path().parent().unwrap() };
    assert!(follow_page("consortium/documents.md", reader.folder) >= 9);
    strangers_and_mistakes(&reader);
    let mut api = Api::start(&cluster, &[]);
    payments_by_http(&reader, &api);
    tokio::runtime::Runtime::new().unwrap().block_on(status_compares_the_document(&reader));
    records_by_http(&reader, &mut api);
    reader.says("bravo", "records withdraw alpha/contract-17 @contract.txt", 0, &["by bravo"]);
    reader.says("bravo", "records confirm alpha/contract-17 @contract.txt", 1, &["has withdrawn"]);
    reader.says("alpha", "records show contract-17 --proof @record.json", 0, &["bravo withdrawn"]);
    drop(api);
    cluster.stop();
    forgeries_fail_offline(&reader);
}

fn strangers_and_mistakes(reader: &Reader<'_>) {
    reader.says("alpha", "--output json records list --limit 1", 0, &["application-5", "older"]);
    reader.says("charlie", "--output json records list", 0, &["[]"]);
    let auditor = Holder::issue(reader.cluster, "auditor anna").with_router();
    auditor.says("records list", 0, &["alpha/application-5", "alpha/contract-17"]);
    auditor.says("records show alpha/contract-17", 0, &["bravo confirmed"]);
    let merchant = Holder::issue(reader.cluster, "merchant printer");
    merchant.says("--output json records list", 0, &["[]"]);
    merchant.says("records show contract-17", 1, &["no record alpha/contract-17"]);
    for (member, line, code, part) in [
        ("charlie", "show alpha/contract-17", 1, "no record alpha/contract-17"),
        ("bravo", "confirm contract-17 @contract.txt", 1, "no record bravo/contract-17"),
        ("bravo", "confirm alpha/contract-17 @invoice.txt", 1, "has no document"),
        ("bravo", "add alpha/contract-17 @invoice.txt", 1, "only its owner"),
        ("alpha", "add contract-17 @contract.txt --needs bravo,alpha,bravo", 0, "is confirmed"),
        ("alpha", "add contract-17 @contract.txt --needs charlie", 1, "other parties"),
        ("alpha", "add x @contract.txt --needs delta", 1, "no institution \"delta\""),
        ("alpha", "add x @absent", 1, "cannot read"),
        ("alpha", "add x @form.txt --salt @form.txt", 1, "holds no salt"),
        ("alpha", "add x --fingerprint 12", 2, "64 hexadecimal digits"),
        ("alpha", "add é @form.txt", 1, "printable ASCII"),
        ("alpha", "new-salt @form.salt", 1, "cannot create"),
    ] {
        reader.says(member, &format!("records {line}"), code, &[part]);
    }
    let other = "pay ann printer 45.00 --key invoice-88 --document @form.txt";
    reader.says("alpha", other, 1, &["key_reused"]);
}

fn payments_by_http(reader: &Reader<'_>, api: &Api) {
    let document = reader.json("payment.json")["payment"]["document"]["fingerprint"].clone();
    let chain_of = |name: &str| reader.cluster.json(&["accounts", "show", name])["chain"].clone();
    let remote = (0..).map(|number| format!("c{number}")).find(|name| {
        api.post("/v1/customers", "", &json!({"name": name, "currency": "GBP"}));
        chain_of(name) != chain_of("ann")
    });
    api.post("/v1/merchants", "", &json!({"name": "fee", "currency": "GBP"})).is(201, &json!({}));
    let send = |path: &str, body: Value| {
        let body = with(body, &json!({"currency": "GBP", "document": document})).to_string();
        let headers = [("idempotency-key", path), ("prefer", "wait=60")];
        api.send("POST", &format!("/v1/{path}"), &headers, &body).is(201, &json!({}))
    };
    let transfer = json!({"kind": "transfer", "payer": "ann", "payee": remote, "amount": "5"});
    let legs = json!([{"payee": "printer", "amount": "5"}, {"payee": "fee", "amount": "1"}]);
    let split = send("splits", json!({"payer": "ann", "legs": legs}));
    let hold = json!({"payer": "ann", "payee": "printer", "amount": "5", "seconds": 3600});
    let hold = send("holds", hold).field("id");
    for id in [
        send("payments", transfer).field("id"),
        split.json["legs"][1]["id"].as_str().unwrap().to_owned(),
        send(&format!("holds/{hold}/captures"), json!({"amount": "5"})).field("id"),
        send("refunds", json!({"payment": split.field("id"), "amount": "5"})).field("id"),
        hold,
    ] {
        api.get(&format!("/v1/payments/{id}/document")).is(200, &json!({"document": document}));
        reader.says("alpha", &format!("payments show {id}"), 0, &[document.as_str().unwrap()]);
        let proof = api.get(&format!("/v1/payments/{id}/document/proof")).json;
        reader.verifies(&proof, "--document @invoice.txt", 0, "The document matches.");
    }
    let usual = api.get(&format!("/v1/payments/{}/proof", split.field("id"))).json;
    reader.verifies(&usual, "--document @invoice.txt", 1, "has no fingerprint");
    let plain = json!({"payer": "ann", "payee": "fee", "amount": "1", "currency": "GBP"});
    let mixed = [Value::Null, document].map(|document| {
        with(plain.clone(), &json!({"id": new_payment_id(), "document": document}))
    });
    api.pay("", &json!(mixed)).blames("[1].document", "either all");
    let plain = api.pay("plain", &plain).field("id");
    api.get(&format!("/v1/payments/{plain}/document")).has_problem(404, "not_found");
}

async fn status_compares_the_document(reader: &Reader<'_>) {
    let proof = reader.json("payment.json")["payment"]["document"].take();
    let proof: tributary_client::DocumentProof = serde_json::from_value(proof).unwrap();
    let client = reader.cluster.client().await;
    for (document, is_it) in [(proof.fingerprint, true), ("00".repeat(32).parse().unwrap(), false)]
    {
        let report = client.status(Request::from(proof.payment).with_document(document)).await;
        assert_eq!(matches!(report.unwrap().verdict, Verdict::Committed(_)), is_it);
    }
    let settings = reader.cluster.path().join("institutions/charlie/client.toml");
    let settings = tributary_client::ClientConfig::load(&settings).unwrap();
    let stranger = tributary_client::Client::connect(settings).await.unwrap();
    assert_eq!(stranger.prove_document(&proof.payment).await, Ok(None));
}

fn records_by_http(reader: &Reader<'_>, api: &mut Api) {
    let (document, path) = ("ab".repeat(32), "/v1/records/bravo%2F2027%2F1");
    let (answer, option) = (json!({"document": document}), format!("--fingerprint {document}"));
    api.get(path).has_problem(404, "not_found");
    api.post(&format!("{path}/confirmations"), "", &answer).has_problem(403, "unauthorized");
    reader.says("bravo", &format!("records add bravo/2027/1 {option} --needs alpha"), 0, &[]);
    reader.verifies(&api.get(&format!("{path}/proof")).json, &option, 1, "waiting for alpha");
    let confirmed = api.post(&format!("{path}/confirmations"), "", &answer).is(201, &json!({}));
    assert_eq!(confirmed.json["documents"][0]["confirmed_by"], json!(["bravo", "alpha"]));
    let first = api.get("/v1/records?limit=2");
    assert_eq!(first.json["data"][0], confirmed.json);
    let second = api.get(&first.field("next")).is(200, &json!({"next": null}));
    assert_eq!(second.json["data"][0]["subject"], "alpha/contract-17");

    let new = json!({"subject": "offer", "document": document, "needs": ["charlie"]});
    let add = |more: Value| api.post("/v1/records", "", &with(new.clone(), &more));
    assert_eq!(add(json!({})).json["documents"][0]["waiting_for"], json!(["charlie"]));
    add(json!({"needs": ["delta"]})).blames("needs", "no institution");
    add(json!({"document": "ab"})).blames("document", "64 hexadecimal digits");
    add(json!({"subject": "bravo/offer"})).blames("subject", "only its owner");
    api.get("/v1/records?limit=0").blames("limit", "from 1 to");
    for (option, rights, status) in [
        ("--scopes", "pay,refund,read", 200),
        ("--scopes", "admin", 403),
        ("--merchant", "fee", 403),
    ] {
        api.key = new_key(reader.cluster, option, rights);
        api.post("/v1/records", "", &new).has_problem(403, "forbidden");
        for verb in ["confirmations", "withdrawals"] {
            api.post(&format!("{path}/{verb}"), "", &answer).has_problem(403, "forbidden");
        }
        for read in ["/v1/records", path, &format!("{path}/proof")] {
            api.get(read).is(status, &json!({}));
        }
    }
}

fn forgeries_fail_offline(reader: &Reader<'_>) {
    let record = reader.json("record.json");
    reader.verifies(&record, "", 0, "withdrawn by bravo");
    reader.verifies(&record, "--document @contract.txt", 1, "it is withdrawn by bravo");
    let changes: [fn(&mut Vec<Value>); 4] = [
        |entries| entries.truncate(2),
        |entries| drop(entries.remove(1)),
        |entries| entries.swap(1, 2),
        |entries| entries[2]["kind"] = json!("confirmed"),
    ];
    for change in changes {
        let mut forged = record.clone();
        change(forged["record"]["record"]["entries"].as_array_mut().unwrap());
        reader.verifies(&forged, "--document @contract.txt", 1, "not the certified record");
    }
    for file in ["record.json", "form.json", "payment.json"] {
        reader.verifies(&reader.json(file), "--document @form.txt", 1, "not of this document");
    }
}
