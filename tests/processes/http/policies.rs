//! Policies by HTTP and on the pages: limits, levels, fees, approvals and releases.

use nix::sys::signal::Signal;
use serde_json::{Value, json};
use tributary_types::{Hash, SigningKey};

use super::{Api, Reply, market, new_key, payment, with};
use crate::cluster::Cluster;

const RELEASE: &str = "/v1/policies/wallet/release";
const POLICY: &str = r#"
[[rule]]
name = "basic <accounts>"
when = { payer_level = 0, currency = "GBP", paid_today_above = "10.00" }
then = "refuse"

[[rule]]
name = "fee"
when = { currency = "GBP", payer_tags = "charged" }
then.fee = { to = "platform", fixed = "0.10" }

[[rule]]
name = "large"
when = { currency = "GBP", amount_above = "20.00" }
then.approval = { keys = ["KEY"] }

[[rule]]
name = "no deposits"
when = { payee_tags = "full" }
then = "refuse"

[[rule]]
name = "refunds"
tests = "merchant"
when = { currency = "GBP", amount_above = "5.00" }
then.approval = { keys = ["KEY"] }
"#;

fn approver() -> SigningKey {
    SigningKey::from_seed([1; 32])
}

/// The field `signatures`.
pub fn signed(key: &SigningKey, hash: &str) -> Value {
    let hash: Hash = hash.parse().expect("a hash");
    json!([{"key": key.public(), "signature": key.sign(&hash)}])
}

/// The field `approval` that this dry run asks for.
fn approval(dry: &Reply) -> Value {
    let signatures = signed(&approver(), &dry.field("approval_hash"));
    json!({"expires_ms": dry.json["approval_expires_ms"], "signatures": signatures})
}

fn rule(name: &str) -> Value {
    json!({"policy": "wallet", "owner": "institution", "version": 1, "name": name})
}

impl Api {
    fn put(&self, path: &str, body: &Value) -> Reply {
        self.send("PUT", path, &[], &body.to_string())
    }

    fn publish(&self, text: &str) -> Reply {
        let text = text.replace("KEY", &approver().public().to_string());
        self.post("/v1/policies", "", &json!({"name": "wallet", "text": text}))
    }
}

#[test]
fn a_policy_limits_charges_and_demands_approvals() {
    crate::features::policies::wait_if_midnight_is_near();
    let (mut api, cluster) = market();
    api.get("/v1/policies").has_problem(403, "forbidden");
    assert!(!api.browser().page("accounts/ann").contains("Policies"));
    api.key = new_key(&cluster, "--scopes", "pay,refund,read,admin,compliance");
    let before = api.pay("before", &payment(600)).is(201, &json!({"fees": null})).field("id");
    publishing_names_mistakes_and_repeats_safely(&api);
    let refused = a_refusal_names_its_rule(&api);
    let charged = fees_show_once(&api);
    an_approval_is_signed_like_a_joint_signature(&api);
    the_legs_of_a_transaction_count_together(&api);
    let applied = json!([{"policy": "wallet", "owner": "institution", "version": 1}]);
    api.get(&format!("/v1/payments/{before}/policies")).is(200, &json!({"payer": []}));
    api.get(&format!("/v1/payments/{charged}/policies")).is(200, &json!({"payer": applied}));
    the_pages_show_it(&api, &refused, &charged);
    both_sides_of_a_transfer_are_traced(&api, &applied);
    merchants_learn_nothing(&mut api, &cluster, [&before, &refused, &charged]);
    a_canary_and_a_withdrawal_are_listed(&api, &cluster);
    api.get(&format!("/v1/payments/{charged}/policies")).is(200, &json!({"payer": applied}));
}

fn publishing_names_mistakes_and_repeats_safely(api: &Api) {
    let wrong = api.publish(&POLICY.replace("payer_level", "payer_levl").replace("platform", "x"));
    let mistakes = wrong.blames("text", "line 4").json["mistakes"].clone();
    assert_eq!([&mistakes[0]["line"], &mistakes[1]["line"]], [4, 10], "{mistakes}");
    api.put(RELEASE, &json!({"version": 1})).has_problem(404, "not_found");
    let text = api.publish(POLICY).is(201, &json!({"version": 1})).field("text");
    api.publish(&text).is(201, &json!({"version": 1}));
    api.put(RELEASE, &json!({})).blames("version", "`canary` or both");
    api.put(RELEASE, &json!({"version": 2})).blames("version", "versions 1 to 1");
    let released = api.put(RELEASE, &json!({"version": 1}));
    let released = released.is(200, &json!({"release": {"version": 1}}));
    assert!(released.field("warning").contains("relays of release 0.1"));
    api.get("/v1/policies/wallet/versions?owner=cluster").has_problem(404, "not_found");
}

/// Returns the id of the refused payment.
fn a_refusal_names_its_rule(api: &Api) -> String {
    let basic = rule("basic <accounts>");
    api.pay("within", &payment(700)).is(201, &json!({}));
    let dry = api.post("/v1/dry-runs", "over", &payment(301));
    dry.is(200, &json!({"refusal": "policy_refused", "rule": basic}));
    let refusal = json!({"code": "policy_refused", "rule": basic});
    let [id, again] =
        [(); 2].map(|()| api.pay("over", &payment(301)).is(402, &refusal).field("id"));
    assert_eq!(id, again);
    api.get(&format!("/v1/payments/{id}")).is(200, &refusal);

    let level = json!({"level": 1, "evidence": "ab".repeat(32)});
    let changed = api.put("/v1/customers/ann/level", &level).is(200, &level);
    assert_eq!(changed.json["totals"]["paid_today"], "700");
    api.put("/v1/customers/ann/level", &json!({"level": 256})).blames("level", "0 to 255");
    api.put("/v1/customers/nobody/level", &level).has_problem(404, "not_found");
    api.pay("identified", &payment(301)).is(201, &json!({}));

    let tags = |change: Value| api.post("/v1/customers/ann/tags", "", &change);
    tags(json!({"add": ["a"], "remove": ["a"]})).blames("remove", "also in `add`");
    tags(json!({"add": ["full"]})).is(200, &json!({"level": 1, "tags": ["full"]}));
    let deposit = json!({"kind": "issue", "payee": "ann", "amount": "1", "currency": "GBP"});
    let dry = api.post("/v1/dry-runs", "deposit", &deposit);
    dry.is(200, &json!({"refusal": "credit_account_frozen", "rule": rule("no deposits")}));
    for _ in 0..2 {
        api.pay("deposit", &deposit).is(402, &json!({"rule": rule("no deposits")}));
    }
    tags(json!({"add": ["charged"], "remove": ["full"]})).is(200, &json!({"tags": ["charged"]}));
    id
}

/// Returns the id of a charged payment.
fn fees_show_once(api: &Api) -> String {
    let platform = api.get("/v1/merchants/platform").field("id");
    let legs = json!([{"payee": "shop", "amount": "40"}, {"payee": "platform", "amount": "10"}]);
    let split = json!({"payer": "ann", "currency": "GBP", "legs": legs});
    let hold = with(payment(25), &json!({"seconds": 600}));
    let all =
        [("payments", "", payment(100)), ("splits", "/splits", split), ("holds", "/holds", hold)];
    let [paid, _, held] = all.map(|(path, dry, request)| {
        let with_max = |most: &str| with(request.clone(), &json!({"fee_max": most}));
        let (dry, url) = (format!("/v1/dry-runs{dry}"), format!("/v1/{path}"));
        let due = json!([{"payee": platform, "amount": "10"}]);
        api.post(&dry, path, &with_max("9")).is(200, &json!({"refusal": "fee_above_maximum"}));
        api.post(&dry, path, &with_max("10")).is(200, &json!({"refusal": null, "fees": due}));
        api.post(&url, path, &with_max("9")).blames("fee_max", "0.10 GBP");
        let first = api.post(&url, path, &with_max("10")).is(201, &json!({}));
        let (id, fees) = (first.field("id"), json!({"fees": first.json["fees"]}));
        assert_eq!(first.text.matches("\"fees\"").count(), 1, "{}", first.text);
        api.post(&url, path, &with_max("10")).is(201, &fees);
        api.get(&format!("{url}/{id}")).is(200, &fees);
        let fee = fees["fees"][0]["id"].as_str().expect("a fee");
        let shown = json!({"fee_of": id, "payee": platform, "amount": "10", "fees": null});
        api.get(&format!("/v1/payments/{fee}")).is(200, &shown);
        id
    });
    let capture = json!({"amount": "25", "currency": "GBP"});
    let captured = api.post(&format!("/v1/holds/{held}/captures"), "capture", &capture);
    captured.is(201, &json!({"fees": null}));
    assert_eq!(api.pay("no maximum", &payment(5)).json["fees"][0]["amount"], "10");
    let item = with(payment(5), &json!({"idempotency_key": "batch", "fee_max": "10"}));
    assert_eq!(
        api.pay("", &json!([item])).json["results"][0]["payment"]["fees"][0]["amount"],
        "10"
    );
    api.ann_has(10_000 - 1_601 - 185 - 50);
    for list in ["payments?customer=ann", "events?customer=ann"] {
        assert_eq!(api.get(&format!("/v1/{list}")).text.matches("\"fee_of\"").count(), 5, "{list}");
    }
    let csv = api.get("/v1/payments?customer=ann&format=csv").text;
    assert!(
        csv.contains(",fee_of,seized_by,exchange_of,withdrawal\n")
            && csv.contains(&format!(",{paid},,,\n")),
        "{csv}"
    );
    paid
}

fn an_approval_is_signed_like_a_joint_signature(api: &Api) {
    let large = payment(2_001);
    let needed = json!([{"keys": [approver().public()], "threshold": 1, "rule": rule("large")}]);
    let dry = api.post("/v1/dry-runs", "large", &large);
    let dry = dry.is(200, &json!({"refusal": "approval_missing", "approvals": needed}));
    let missing = json!({"code": "approval_missing", "field": "approval", "rule": rule("large")});
    api.pay("large", &large).is(400, &missing);
    let approved = with(large, &json!({"approval": approval(&dry)}));
    api.pay("another key", &approved).is(400, &missing);
    api.post("/v1/dry-runs", "large", &approved).is(200, &json!({"refusal": null}));
    for replayed in [false, true] {
        api.pay("large", &approved).is(201, &json!({"replayed": replayed}));
    }
}

fn the_legs_of_a_transaction_count_together(api: &Api) {
    let ann = json!({"customer": "ann"});
    let legs = ["goods", "tip"].map(
        |it| json!({"label": it, "payer": ann, "payee": {"merchant": "shop"}, "amount": "1001"}),
    );
    let order = json!({"account": ann, "currency": "GBP", "legs": legs, "fee_max": "10"});
    let before: u64 = api.get("/v1/customers/ann").field("balance").parse().unwrap();
    let dry = api.post("/v1/dry-runs/transactions", "order", &order);
    let dry = dry.is(200, &json!({"refusal": "approval_missing"}));
    api.post("/v1/transactions", "order", &order).has_problem(400, "approval_missing");
    let approved = with(order, &json!({"approval": approval(&dry)}));
    for replayed in [false, true] {
        let paid = api.post("/v1/transactions", "order", &approved);
        assert_eq!(paid.is(201, &json!({"replayed": replayed})).json["fees"][0]["amount"], "10");
    }
    api.ann_has(before - 2_012);
}

/// The two payees are on different chains.
fn both_sides_of_a_transfer_are_traced(api: &Api, applied: &Value) {
    for name in ["t1", "t2"] {
        api.post("/v1/customers", "", &json!({"name": name, "currency": "GBP"}))
            .is(201, &json!({}));
        let transfer = with(payment(1), &json!({"kind": "transfer", "payee": name}));
        let path =
            format!("/v1/payments/{}", api.pay(name, &transfer).is(201, &json!({})).field("id"));
        assert_eq!(api.get(&path).json["fees"][0]["amount"], "10");
        api.get(&format!("{path}/policies")).is(200, &json!({"payer": applied, "payee": applied}));
    }
    a_refusal_costs_no_fee(api);
}

fn a_refusal_costs_no_fee(api: &Api) {
    let balance = || api.get("/v1/customers/ann").field("balance").parse::<u64>().unwrap();
    let costs = ["t1", "t2"].map(|name| {
        api.post(&format!("/v1/customers/{name}/freeze"), "", &json!({})).is(200, &json!({}));
        let (key, before) = (format!("frozen {name}"), balance());
        let transfer = json!({"kind": "transfer", "payee": name, "idempotency_key": key});
        let transfer = with(payment(1), &transfer);
        let first = api.pay("", &transfer).has_problem(402, "credit_account_frozen").json;
        let cost = before - balance();
        assert_eq!(first["fees"][0]["amount"].as_str().unwrap_or("0"), cost.to_string());
        let retry = api.pay("", &json!([transfer])).json;
        assert_eq!(retry["results"][0]["problem"]["fees"], first["fees"]);
        cost
    });
    assert_eq!(costs, [0, 0]);
}

fn the_pages_show_it(api: &Api, refused: &str, charged: &str) {
    let officer = api.browser();
    for (path, part) in [
        ("policies", "version 1"),
        ("policies/1/wallet", "basic &lt;accounts&gt;"),
        (&format!("payments/{refused}"), "basic &lt;accounts&gt;"),
        (&format!("payments/{charged}"), "Charged besides"),
        (&format!("payments/{charged}"), "wallet@1"),
        ("accounts/ann", "Paid today"),
        ("accounts/ann/level?once=1&level=300", "from 0 to 255."),
    ] {
        assert!(officer.page(path).contains(part), "{part} in {path}");
    }
    assert!(officer.act("accounts/ann/level?once=1&level=2&add=%3Cb%3E").contains("&lt;b&gt;"));
    let changed = json!({"level": 2, "tags": ["<b>", "charged"], "evidence": "ab".repeat(32)});
    api.get("/v1/customers/ann/compliance").is(200, &changed);
}

fn merchants_learn_nothing(api: &mut Api, cluster: &Cluster, ids: [&str; 3]) {
    let key = cluster.run(&["api", "keys", "create", "test", "--merchant", "shop", "--refunds"]);
    let own = std::mem::replace(&mut api.key, key.trim().to_owned());
    let refund = api.post("/v1/refunds", "refund", &json!({"payment": ids[0]}));
    let refund = refund.is(400, &json!({"code": "approval_missing", "rule": null}));
    assert!(!refund.text.contains("wallet"), "{}", refund.text);
    let mut refund = json!({"payment": ids[0]});
    let dry = api.post("/v1/dry-runs/refunds", "refund", &refund).is(200, &json!({"rule": null}));
    refund["approval"] = approval(&dry);
    for replayed in [false, true] {
        let refunded = json!({"amount": "600", "replayed": replayed});
        api.post("/v1/refunds", "refund", &refund).is(201, &refunded);
    }
    let merchant = api.browser();
    for id in ids {
        api.get(&format!("/v1/payments/{id}")).is(200, &json!({"rule": null, "fees": null}));
        api.get(&format!("/v1/payments/{id}/policies")).has_problem(403, "forbidden");
        let page = merchant.page(&format!("payments/{id}"));
        assert!(!page.contains("wallet") && !page.contains("Charged"), "{page}");
    }
    for path in ["policies", "policies/wallet/versions", "customers/ann/compliance", "orders"] {
        api.get(&format!("/v1/{path}")).has_problem(403, "forbidden");
    }
    for path in ["policies", "policies/1/wallet", "orders", "accounts/ann/level"] {
        assert!(merchant.page(path).contains("Not allowed"), "{path}");
    }
    api.key = own;
}

fn a_canary_and_a_withdrawal_are_listed(api: &Api, cluster: &Cluster) {
    api.publish(&POLICY.replace("10.00", "15.00")).is(201, &json!({"version": 2}));
    let canary =
        |share: u16| json!({"version": 1, "canary": {"version": 2, "basis_points": share}});
    api.put(RELEASE, &canary(10_000)).blames("canary.basis_points", "1 to 9999");
    api.put(RELEASE, &canary(500)).is(200, &json!({"release": canary(500), "warning": null}));
    assert_eq!(api.get("/v1/policies").json["data"][0]["release"], canary(500));
    // Without the relay the user chain still applies the policy, so a retry must not report success.
    cluster.signal("relay-1", Signal::SIGSTOP);
    for _ in 0..2 {
        let reply = api.send("DELETE", RELEASE, &[("prefer", "wait=5")], "");
        assert!(reply.status == 504 && reply.text.contains("is executed"), "{}", reply.text);
    }
    cluster.signal("relay-1", Signal::SIGCONT);
    for _ in 0..2 {
        api.send("DELETE", RELEASE, &[("prefer", "wait=60")], "")
            .is(200, &json!({"release": null}));
    }
    api.pay("after", &payment(2_001)).is(201, &json!({"fees": null}));
    let versions = |list: &str| -> Vec<_> {
        let listed = api.get(&format!("/v1/policies/wallet/{list}")).json["data"].take();
        listed.as_array().expect("a list").iter().map(|it| it["version"].as_u64()).collect()
    };
    assert_eq!(versions("versions"), [Some(2), Some(1)]);
    assert_eq!(versions("releases"), [None, Some(1), Some(1)]);
}
