//! Withdrawals, with two gateways and after restores of the database and of the cluster.

use std::time::Duration;

use serde_json::{Value, json};
use tributary_client::{ChainId, SetRules, SigningKey, wall_clock};

use super::{Api, Reply, new_key, payment, with};
use crate::backup::Vault;
use crate::cluster::{Cluster, SMALL, scratch, text, wait_until};
use crate::versions::{Programs, THIRD};

const DAY_SECONDS: u64 = 24 * 3_600;

impl Api {
    fn withdraw(&self, key: &str, amount: u64) -> Reply {
        let body = json!({"customer": "ann", "amount": amount.to_string(), "currency": "GBP",
            "reference": "payout-2026-12-100000", "metadata": {"iban": "GB33"}});
        self.post("/v1/withdrawals", key, &body)
    }

    fn step(&self, id: &str, step: &str) -> Reply {
        self.post(&format!("/v1/withdrawals/{id}/{step}"), "", &json!({}))
    }

    /// The steps of one withdrawal that these events have.
    fn steps(&self, query: &str, id: &str) -> Vec<String> {
        let events = self.events(&format!("types=withdrawal.*&limit=2&{query}")).0;
        let own = events.iter().filter(|it| it["data"]["withdrawal"] == id);
        own.map(|it| it["type"].as_str().unwrap().replace("withdrawal.", "")).collect()
    }

    /// The amounts of all pages.
    fn withdrawn(&self, query: &str) -> Vec<u64> {
        let (mut next, mut all) = (Some(format!("/v1/withdrawals?limit=2&{query}")), Vec::new());
        while let Some(url) = next {
            let page = self.get(&url).is(200, &json!({})).json;
            let amount = |it: &Value| it["amount"].as_str().unwrap().parse::<u64>().unwrap();
            all.extend(page["data"].as_array().unwrap().iter().map(amount));
            next = page["next"].as_str().map(str::to_owned);
        }
        all
    }
}

/// Sends a request three times to each gateway at once. All must name the same payments.
fn race(gateways: &[Api; 2], status: u16, send: impl Fn(&Api) -> Reply + Sync) -> String {
    let replies = std::thread::scope(|scope| {
        let send = &send;
        let threads = [0, 1, 0, 1, 0, 1].map(|it| scope.spawn(move || send(&gateways[it])));
        threads.map(|it| it.join().unwrap().is(status, &json!({})))
    });
    for field in ["id", "payment", "return_payment", "sent_at"] {
        assert!(replies.iter().all(|it| it.json[field] == replies[0].json[field]), "{replies:?}");
    }
    assert!(replies.iter().filter(|it| it.json["replayed"] == false).count() <= 1);
    replies[0].field("id")
}

/// Under version 8 of the rules, a frozen or closed account refuses a return.
fn cluster_without_corrections() -> Cluster {
    let cluster = Cluster::up(&[SMALL, &["--old-rules"]].concat());
    let rules = [1, 2, 3].map(|it| SetRules { chain: ChainId::new(it), version: 8, limits: None });
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        cluster.client().await.admin().order_rules(&rules).await.unwrap();
    });
    cluster
}

#[test]
fn two_gateways_and_an_old_database_move_the_money_once() {
    let cluster = cluster_without_corrections();
    let Some(postgres) = cluster.use_postgres() else { return };
    cluster.open_market();
    let mut gateways = [(); 2].map(|()| Api::start(&cluster, &[]));
    let api = &gateways[0];
    api.withdraw("", 1).has_problem(400, "idempotency_missing");
    api.withdraw("much", 10_001).has_problem(402, "insufficient_funds");
    let id = race(&gateways, 201, |api| api.withdraw("1", 700));
    assert!(id.ends_with("_599c62f1a4a40335"), "with another id, an upgrade would pay again");
    api.withdraw("1", 701).has_problem(422, "key_reused");
    assert_eq!(api.withdrawn("state=requested"), [700]);
    postgres.query("CREATE TABLE backup AS SELECT * FROM withdrawals");
    race(&gateways, 200, |api| api.step(&id, "sent"));
    cluster.says(&format!("withdrawals sent {id} --bank-reference x"), 1, &["sent already"]);
    cluster.says(&format!("withdrawals sent {id}"), 1, &["ask the bank"]);
    cluster.says(&format!("withdrawals return {id} --unsent"), 1, &["bank may have"]);
    api.step(&id, "return?unsent=true").has_problem(422, "wrong_state");

    cluster.run(&["accounts", "freeze", "ann"]);
    for _ in 0..5 {
        api.step(&id, "return").has_problem(402, "credit_account_frozen");
    }
    let owed = json!({"state": "sent", "is_owed": true, "return_refusal": "credit_account_frozen"});
    api.get(&format!("/v1/withdrawals/{id}")).is(200, &owed);
    cluster.says("withdrawals list --owed", 0, &["owed 7.00 GBP ann"]);
    cluster.run(&["accounts", "unfreeze", "ann"]);
    api.step(&id, "sent").has_problem(422, "wrong_state");
    api.ann_has(9_300);
    race(&gateways, 200, |api| api.step(&id, "return"));
    // As after a crash between the booking and its entry in the database.
    let returned = api.get(&format!("/v1/withdrawals/{id}")).is(200, &json!({"is_owed": false}));
    postgres.query("UPDATE withdrawals SET return_payment = NULL, state = 'sent'");
    bookings_and_events_name_it(api, &returned);
    let later = api.withdraw("2", 30).field("id");
    cluster.run(&["accounts", "freeze", "ann"]);
    api.step(&later, "return").has_problem(402, "credit_account_frozen");
    api.step(&later, "sent").has_problem(422, "wrong_state");
    cluster.run(&["accounts", "unfreeze", "ann"]);
    assert_eq!(api.withdrawn("state=requested"), [30]);
    api.step(&later, "return?unsent=true").is(200, &json!({"state": "returned"}));

    postgres.query("DELETE FROM withdrawals; INSERT INTO withdrawals SELECT * FROM backup");
    api.step(&id, "sent").has_problem(422, "wrong_state");
    for id in [&id, &later] {
        api.step(id, "return").is(200, &json!({"state": "returned", "replayed": true}));
    }
    api.withdraw("2", 30).is(201, &json!({"id": later, "replayed": true}));

    let wrong = api.withdraw("3", 5).field("id");
    postgres.query("DELETE FROM withdrawals WHERE amount = '5'");
    api.withdraw("3", 5).is(201, &json!({"state": "requested", "is_recovered": true}));
    assert!(api.withdrawn("state=requested").is_empty());
    api.step(&wrong, "sent").is(200, &json!({"state": "sent", "replayed": true}));

    // Neither a row's amount nor its state counts.
    postgres.query("UPDATE withdrawals SET amount = '999', state = 'returned'");
    api.step(&wrong, "return").is(200, &json!({"amount": "5"}));
    let refused = postgres.query("SELECT id FROM withdrawals WHERE payment IS NULL");
    for step in ["sent", "return", "rebook"] {
        api.step(refused.trim(), step).has_problem(404, "not_found");
    }
    assert_eq!(api.withdrawn("state=returned"), [5, 30, 700]);
    api.ann_has(10_000);
    an_owner_signs(api);
    a_refused_cancellation_can_still_be_sent(api);
    the_upgrade_lets_an_owed_return_reopen_its_account(&gateways, &cluster);
    a_merchant_reads_only_its_own(&mut gateways[1], &cluster, &id);
}

#[test]
fn a_frozen_account_gets_a_lost_mark_again_and_a_failed_check_spares_other_payments() {
    let cluster = Cluster::up(SMALL);
    let Some(postgres) = cluster.use_postgres() else { return };
    cluster.open_market();
    let api = Api::start(&cluster, &[]);
    api.pay("order", &payment(4)).is(201, &json!({}));
    let [one, other] = [1_u64, 2].map(|it| api.withdraw(&it.to_string(), it).field("id"));
    cluster.run(&["accounts", "freeze", "ann"]);
    api.step(&one, "sent").has_problem(422, "wrong_state");
    api.post(&format!("/v1/withdrawals/{one}/sent"), "", &json!({"already_sent": true}))
        .is(200, &json!({"state": "sent", "replayed": true}));
    cluster.says(&format!("withdrawals sent {other} --already-sent"), 0, &["sent 0.02 GBP"]);

    // The check of this row fails, although the database answers.
    postgres.query("UPDATE withdrawals SET id = 'damaged', payment = NULL WHERE amount = '1'");
    let events = api.events("customer=ann").0;
    let is_missing = ["1", "2", "4"].map(|amount| {
        let event = events.iter().find(|it| it["data"]["amount"] == amount).unwrap();
        event["data"]["texts_missing"] == true
    });
    assert_eq!(is_missing, [true, false, false]);
}

fn bookings_and_events_name_it(api: &Api, returned: &Reply) {
    let id = returned.field("id");
    for booking in ["return_payment", "payment"].map(|it| returned.field(it)) {
        api.get(&format!("/v1/payments/{booking}")).is(200, &json!({"withdrawal": id}));
        let page = api.browser().page(&format!("payments/{booking}"));
        assert!(page.contains("Returned") && page.contains(&id), "{page}");
    }
    for path in ["events", "customers/ann/statement", "customers/ann/statement?format=csv"] {
        assert_eq!(api.get(&format!("/v1/{path}")).text.matches(&id).count(), 2, "{path}");
    }
    assert_eq!(api.steps("customer=ann", &id), ["requested", "sent", "owed", "returned"]);
    assert!(api.steps("merchant=shop", &id).is_empty());
    assert!(api.withdrawn("owed=true").is_empty());
}

/// Bob has withdrawn all that he had.
fn a_refused_cancellation_can_still_be_sent(api: &Api) {
    let listed = api.get("/v1/withdrawals?customer=bob").json;
    let id = listed["data"][0]["id"].as_str().unwrap();
    api.post("/v1/customers/bob/close", "", &json!({})).is(200, &json!({}));
    api.step(id, "return?unsent=true").has_problem(402, "credit_account_closed");
    let before = api.get("/v1/events?types=withdrawal.*&from=now").field("cursor");
    api.step(id, "sent").is(200, &json!({"is_owed": false, "replayed": false}));
    api.step(id, "return").has_problem(402, "credit_account_closed");
    assert_eq!(api.steps(&format!("after={before}"), id), ["sent", "owed"]);
    assert_eq!(api.withdrawn("owed=true"), [8]);
}

fn the_upgrade_lets_an_owed_return_reopen_its_account(gateways: &[Api; 2], cluster: &Cluster) {
    cluster.run(&["rules", "upgrade"]);
    let owed = gateways[0].get("/v1/withdrawals?owed=true").json;
    let id = race(gateways, 200, |api| api.step(owed["data"][0]["id"].as_str().unwrap(), "return"));
    cluster.says(&format!("withdrawals return {id}"), 0, &["account is frozen", "not done again"]);
    gateways[0].get("/v1/customers/bob").is(200, &json!({"status": "frozen", "balance": "8"}));
}

fn an_owner_signs(api: &Api) {
    let owner = SigningKey::from_seed([9; 32]);
    let bob = json!({"name": "bob", "currency": "GBP", "owner": owner.public()});
    api.post("/v1/customers", "", &bob).is(201, &json!({}));
    let pence = json!({"amount": "8", "currency": "GBP"});
    api.pay("bob", &with(json!({"kind": "issue", "payee": "bob"}), &pence)).is(201, &json!({}));
    let new = with(json!({"customer": "bob"}), &pence);
    api.post("/v1/withdrawals", "w", &new).has_problem(400, "owner_signature_missing");
    assert!(api.withdrawn("customer=bob").is_empty());
    let dry = api.post("/v1/dry-runs/withdrawals", "w", &new);
    let signature = owner.sign(&dry.field("signing_hash").parse().unwrap());
    let signed = with(new, &json!({"id": dry.field("id"), "owner_signature": signature}));
    api.post("/v1/withdrawals", "w", &signed).is(201, &json!({"payment": dry.field("id")}));
}

fn a_merchant_reads_only_its_own(api: &mut Api, cluster: &Cluster, other: &str) {
    api.pay("order", &payment(400)).is(201, &json!({}));
    cluster.run(&["merchants", "--settled"]);
    let create = "withdrawals create --merchant shop 4.00 --key day-1 --metadata iban=GB44";
    cluster.says(create, 0, &["requested 4.00 GBP shop"]);
    cluster.says(create, 0, &["not done again"]);
    let listed = cluster.json(&["withdrawals", "list", "--merchant", "shop"]);
    assert_eq!(listed[0]["metadata"], json!({"iban": "GB44"}));
    let id = listed[0]["id"].as_str().unwrap();
    api.key = new_key(cluster, "--merchant", "shop");
    assert_eq!(api.withdrawn(""), [400]);
    api.get(&format!("/v1/withdrawals/{other}")).has_problem(403, "forbidden");
    api.step(id, "return").has_problem(403, "forbidden");
    for _ in 0..2 {
        cluster.says(&format!("withdrawals return {id}"), 0, &["returned 4.00 GBP"]);
    }
    api.get("/v1/merchants/shop").is(200, &json!({"balance": "400"}));
}

#[test]
fn what_a_restore_has_lost_is_booked_again_and_nothing_returns_after_400_days() {
    let mut cluster = Cluster::up(&["--chains", "1", "--replicas", "1", "--relays", "1"]);
    cluster.open_market();
    let api = Api::start(&cluster, &[]);
    let sent = |amount: u64| {
        let id = api.withdraw(&amount.to_string(), amount).field("id");
        api.step(&id, "sent").is(200, &json!({"state": "sent"})).field("id")
    };
    let (vault, [kept, return_lost]) = (Vault::new(&cluster), [1, 2].map(sent));
    let backup = vault.create(&cluster);
    cluster.run(&["pay", "issuer", "ann", "200.00"]);
    let [repeated, both_lost, uncovered] = [4, 8, 20_000].map(sent);
    let unsent = api.withdraw("16", 16).field("id");
    for id in [&return_lost, &both_lost] {
        api.step(id, "return").is(200, &json!({}));
    }
    assert!(api.withdrawn("lost=true").is_empty());
    drop(api);
    cluster.stop();
    vault.restore_over(&cluster, &backup);
    cluster.start(&[]);

    let api = Api::start(&cluster, &[]);
    assert_eq!(api.withdrawn("lost=true&state=sent"), [20_000, 4, 2]);
    cluster.says("status --wait 60", 0, &["recovery done withdrawals"]);
    cluster.says("recovery done withdrawals", 1, &[&format!("withdrawals rebook {uncovered}")]);
    assert!(api.withdrawn("state=requested").is_empty());
    api.step(&unsent, "sent").has_problem(422, "wrong_state");
    api.step(&uncovered, "return").has_problem(422, "wrong_state");
    api.step(&uncovered, "rebook").has_problem(402, "insufficient_funds");
    api.get(&format!("/v1/withdrawals/{uncovered}"))
        .is(200, &json!({"is_owed": false, "rebooking_refusal": "insufficient_funds"}));
    api.ann_has(9_997);
    cluster.run(&["pay", "issuer", "ann", "200.00"]);
    let again =
        api.withdraw("4", 4).is(201, &json!({"id": repeated, "state": "sent", "is_lost": false}));
    api.get(&format!("/v1/payments/{}", again.field("payment")))
        .is(200, &json!({"metadata": null}));
    cluster.run(&["accounts", "freeze", "ann"]);
    cluster.says(&format!("withdrawals rebook {uncovered}"), 0, &["sent 200.00 GBP"]);
    let texts = json!({"reference_text": "payout-2026-12-100000", "metadata": {"iban": "GB33"}});
    for id in [&kept, &return_lost, &repeated, &both_lost, &uncovered] {
        api.step(id, "rebook").is(200, &json!({"is_lost": false})).is(200, &texts);
    }
    cluster.run(&["accounts", "unfreeze", "ann"]);
    the_third_release_replays(&api, &cluster, [("return", &return_lost), ("rebook", &uncovered)]);
    api.step(&both_lost, "return").is(200, &json!({"replayed": true}));
    assert_eq!(api.withdrawn("lost=true"), [16]);
    cluster.says("recovery done withdrawals", 0, &["never sent: 1"]);
    api.ann_has(9_995);
    let paid = api.pay("old", &payment(5)).field("id");
    drop(api);

    let Some(api) = after_days(&mut cluster, 399) else { return };
    cluster.run(&["accounts", "freeze", "ann"]);
    api.step(&repeated, "return").is(200, &json!({"state": "returned"}));
    cluster.run(&["accounts", "unfreeze", "ann"]);
    api.get(&format!("/v1/payments/{paid}")).is(200, &json!({"amount_refunded": null}));
    drop(api);
    let Some(api) = after_days(&mut cluster, 401) else { return };
    api.step(&kept, "return").has_problem(402, "return_period_over");
    api.step(&unsent, "rebook").has_problem(402, "return_period_over");
    api.step(&return_lost, "return").is(200, &json!({"state": "returned", "replayed": true}));
    api.withdraw("1", 1).is(201, &json!({"state": "sent", "is_lost": false, "replayed": true}));
    api.ann_has(9_992);
}

/// It knows no proofs, but finds these steps under the same keys.
fn the_third_release_replays(api: &Api, cluster: &Cluster, steps: [(&str, &String); 2]) {
    let scratch = scratch();
    let Some(released) = Programs::released(THIRD, scratch.path()) else { return };
    for (step, id) in steps {
        let done = released.json(cluster.path(), &["withdrawals", step, id.as_str()]);
        assert_eq!(done["replayed"], true, "{done}");
    }
    it_sees_legs_as_payments(&released, cluster);

    let key = cluster.run(&["api", "keys", "create", "bank-job", "--scopes", "withdraw,read"]);
    assert!(released.run(cluster.path(), &["api", "keys"]).contains("bank-job"));
    let (bearer, (step, id)) = (format!("Bearer {}", key.trim()), steps[0]);
    api.send(
        "POST",
        &format!("/v1/withdrawals/{id}/{step}"),
        &[("authorization", bearer.as_str())],
        "{}",
    )
    .is(200, &json!({"replayed": true}));
}

fn it_sees_legs_as_payments(released: &Programs, cluster: &Cluster) {
    cluster.says("accounts open eve --currency GBP", 0, &[]);
    cluster.says("pay issuer eve 9.00", 0, &[]);
    let legs = "--leg tip,eve,shop,2.00 --leg fare,eve,shop,7.00 --leg fee,shop,platform,1.00";
    let id = cluster.id_of(&format!("transactions create eve {legs}"));
    cluster.says(&format!("transactions reverse {id} --leg tip"), 0, &[]);
    cluster.says(&format!("transactions show {id}"), 0, &["tip eve shop 2.00 GBP 2.00 GBP"]);
    assert!(released.run(cluster.path(), &["payment", &id]).contains("committed"));
    let statement = released.json(cluster.path(), &["statement", "shop"]);
    let amounts = statement["movements"].as_array().unwrap().iter().map(|it| &it["amount"]);
    assert_eq!(Vec::from_iter(amounts), ["200", "700", "-100", "-200"]);
    assert_eq!(statement["summary"]["closing_balance"], "600");
    let refund =
        released.run_raw(cluster.path(), &["refund", &id, "0.01", "--refunded-before", "2.00"]);
    let said = text(&refund.stdout) + &text(&refund.stderr);
    assert!(refund.status.code() == Some(1) && said.contains("refund_exceeds_payment"), "{said}");
}

/// A payment of one penny brings the chain's time forward, by an hour with each block.
fn after_days(cluster: &mut Cluster, days: u64) -> Option<Api> {
    cluster.stop();
    cluster.set_clock(wall_clock().get() / 1_000 + days * DAY_SECONDS).then(|| {
        cluster.run(&["cluster", "renew"]);
        cluster.start(&[]);
        wait_until("the chain has caught up", Duration::from_secs(600), || {
            cluster
                .run_raw(&["pay", "ann", "shop", "0.01", "--key", &days.to_string()])
                .status
                .success()
        });
        Api::start(cluster, &[])
    })
}
