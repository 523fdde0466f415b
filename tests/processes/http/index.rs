//! The index of payments: lists, the states of holds and their expiries, also across a rebuild, a move
//! and a restore.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Value, json};
use tributary_client::new_payment_id;
use tributary_database::Database;

use super::{Api, Reply, market, new_key, payment, with};
use crate::backup::Vault;
use crate::cluster::{Cluster, SMALL, wait_until};

const WAIT: Duration = Duration::from_secs(90);
const ORDER: &str = "order-2026-12-100000";

/// All pages of a list, with two rows on each. `None` while the index does not answer.
fn rows(api: &Api, list: &str) -> Option<Vec<Value>> {
    let (mut all, mut next) = (Vec::new(), Some(format!("/v1/{list}&limit=2")));
    while let Some(path) = next {
        let page = Some(api.get(&path)).filter(|it| it.status != 503)?.is(200, &json!({})).json;
        assert!(page["index"]["since"].is_string() && page["index"]["until"].is_string(), "{page}");
        all.extend(page["data"].as_array().unwrap().iter().cloned());
        next = page["next"].as_str().map(str::to_owned);
    }
    Some(all)
}

fn amounts(rows: &[Value]) -> Vec<u64> {
    rows.iter().map(|it| it["amount"].as_str().unwrap().parse().unwrap()).collect()
}

fn await_list(api: &Api, list: &str, expected: &[u64]) {
    wait_until(&format!("{expected:?} in {list}"), WAIT, || {
        rows(api, list).is_some_and(|it| amounts(&it) == expected)
    });
}

/// Returns its address.
fn hold(api: &Api, amount: u64, seconds: u64) -> String {
    let held = api.post(
        "/v1/holds",
        &amount.to_string(),
        &with(payment(amount), &json!({"seconds": seconds})),
    );
    format!("/v1/holds/{}", held.is(201, &json!({})).field("id"))
}

/// The platform gets 1 besides.
fn capture(api: &Api, hold: &str, amount: u64) {
    let body = json!({"amount": amount.to_string(), "currency": "GBP", "legs": [{"payee": "platform", "amount": "1"}]});
    api.post(&format!("{hold}/captures"), &amount.to_string(), &body).is(201, &json!({}));
}

fn state(name: &str, captured: u64, released: u64) -> Value {
    json!({"state": name, "captured": captured.to_string(), "released": released.to_string()})
}

#[test]
fn lists_and_expiries_come_from_the_index_and_are_the_same_after_a_rebuild() {
    let (mut api, cluster) = market();
    let without = Api::start(&cluster, &["--no-index"]);
    check_lists(&mut api, &cluster);
    check_holds(&api, &without);
    without.get("/v1/holds").has_problem(400, "invalid_request");
    without.get("/v1/events?types=hold.expired").blames("types", "switched off");
    without.get("/v1/payments?merchant=shop").is(200, &json!({"index": null}));
    for (query, field, said) in [
        ("payments?kind=gift", "kind", "refund"),
        ("payments?metadata=order", "metadata", "KEY:VALUE"),
        ("payments?cursor=n-5", "cursor", "no cursor"),
        ("holds?state=closed", "state", "expired"),
        ("events?types=hold.voided", "types", "hold.expired"),
    ] {
        api.get(&format!("/v1/{query}")).has_problem(400, "invalid_request").blames(field, said);
    }

    let all = || (rows(&api, "payments?status=all").unwrap(), api.events("types=hold.expired").0);
    let (before, next) = (all(), api.get("/v1/payments?limit=1").field("next"));
    assert_eq!(cluster.json(&["index", "rebuild"])["state"], "following");
    assert_eq!(all(), before);
    api.get(&next).blames("cursor", "begin the list again");
    cluster.says("payments list --metadata basket=7", 0, &[ORDER, "ann", "The index covers"]);
    let voided = cluster.json(&["payments", "list", "--hold-state", "voided"]);
    assert_eq!(amounts(voided["payments"].as_array().unwrap()), [800]);
    check_frequent_metadata(&api, &cluster);
}

/// More payments have the pair than one page looks at.
fn check_frequent_metadata(api: &Api, cluster: &Cluster) {
    let one = |number: u32| {
        with(
            payment(1),
            &json!({"idempotency_key": format!("n{number}"), "metadata": {"till": "1"}}),
        )
    };
    api.pay("", &(0..520).map(one).collect::<Value>()).is(207, &json!({}));
    cluster.run(&["index", "update"]);
    for query in ["", "&customer=ann"] {
        let first = api.get(&format!("/v1/payments?metadata=till:1&limit=500{query}"));
        let second = api.get(&first.field("next")).is(200, &json!({"next": null}));
        let rows = [&first, &second].into_iter().flat_map(|it| it.json["data"].as_array().unwrap());
        let ids = Vec::from_iter(rows.map(|it| it["id"].as_str().unwrap()));
        assert_eq!((ids.len(), BTreeSet::from_iter(&ids).len()), (520, 520), "{query}");
    }
}

fn check_lists(api: &mut Api, cluster: &Cluster) {
    let basket = |amount, name: &str| with(payment(amount), &json!({"metadata": {"basket": name}}));
    let first =
        api.pay("a", &with(basket(100, "7"), &json!({"reference": ORDER}))).is(201, &json!({}));
    api.pay("b", &with(basket(200, "7"), &json!({"payee": "platform"}))).is(201, &json!({}));
    api.pay("c", &basket(20_000, "7")).has_problem(402, "insufficient_funds");
    api.pay("d", &basket(300, "8")).is(201, &json!({}));
    cluster.run(&["refund", &first.field("id"), "30", "--require-final"]);
    await_list(api, "payments?status=committed", &[30, 300, 200, 100, 10_000]);
    for (query, expected) in [
        ("kind=refund", &[30][..]),
        ("status=pending", &[]),
        ("merchant=shop&status=refused", &[20_000]),
        ("merchant=platform&customer=ann", &[200]),
        (&format!("kind=payment&reference={ORDER}"), &[100]),
        (&format!("kind=payment&reference={}", first.field("reference")), &[100]),
        ("metadata=basket:7&status=all", &[20_000, 200, 100]),
        ("metadata=basket:8&customer=ann", &[300]),
        ("metadata=basket:8&before=9999-01-01T00:00:00Z", &[300]),
        ("before=2020-01-01T00:00:00Z", &[]),
    ] {
        assert_eq!(amounts(&rows(api, &format!("payments?{query}")).unwrap()), expected, "{query}");
    }
    let oldest = api.get("/v1/payments?customer=ann&merchant=shop&metadata=basket:7&limit=1");
    assert_eq!(oldest.json["data"][0]["id"], first.json["id"]);
    let csv = api.get("/v1/payments?format=csv");
    assert!(csv.text.contains(ORDER) && csv.headers.contains_key("index-until"), "{csv:?}");

    let own = std::mem::replace(&mut api.key, new_key(cluster, "--merchant", "shop"));
    assert_eq!(amounts(&rows(api, "payments?status=all").unwrap()), [30, 300, 100]);
    for query in ["payments?metadata=basket:7", "holds?customer=ann", "holds?merchant=platform"] {
        api.get(&format!("/v1/{query}")).has_problem(403, "forbidden");
    }
    api.key = own;
}

fn check_holds(api: &Api, without_index: &Api) {
    let mut stream = api.stream("types=hold.expired&merchant=shop", "");
    let [expiring, captured, voided] =
        [(600, 1), (700, 3_600), (800, 3_600)].map(|it| hold(api, it.0, it.1));
    let check = |hold: &str, expected: Value| {
        api.get(hold).is(200, &expected);
        without_index.get(hold).is(200, &expected);
    };
    capture(api, &voided, 499);
    check(&voided, state("open", 500, 0));
    assert_eq!(api.get(&voided).json["payer_details"]["name"], "ann");
    await_list(api, "holds?state=open", &[800, 700]);
    capture(api, &captured, 699);
    check(&captured, state("captured", 700, 0));
    api.post(&format!("{voided}/void"), "void", &json!({})).is(201, &json!({}));
    check(&voided, state("voided", 500, 300));
    check(&expiring, state("expired", 0, 600));
    for (state, amount) in [("voided", 800), ("captured", 700), ("expired", 600)] {
        await_list(api, &format!("holds?merchant=shop&state={state}"), &[amount]);
    }

    let expiry = stream.next().unwrap();
    assert_eq!(with(expiry["data"].clone(), &state("expired", 0, 600)), expiry["data"]);
    let (mut all, _) = api.events("types=payment.*,hold.expired&limit=1");
    let place = all.iter().position(|it| it["id"] == expiry["id"]).unwrap();
    assert!(all[..place].iter().any(|it| it["data"]["id"] == expiry["data"]["id"]));
    assert_eq!(all.remove(place)["type"], "hold.expired");
    let ids = |events: &[Value]| Vec::from_iter(events.iter().map(|it| it["id"].clone()));
    assert_eq!(ids(&all), ids(&api.events("").0));
    for query in
        ["from=now", "merchant=platform", &format!("after={}", expiry["cursor"].as_str().unwrap())]
    {
        assert!(api.events(&format!("types=hold.expired&{query}")).0.is_empty(), "{query}");
    }
}

#[test]
fn a_merchants_reference_is_found_before_within_and_after_what_the_index_covers() {
    let cluster = Cluster::up(SMALL);
    cluster.open_market();
    cluster.says("pay issuer ann 600.00", 0, &[]);
    // No gateway gets the lease, so only commands write the index.
    let database = Database::of_directory(cluster.path()).unwrap();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    assert!(runtime.block_on(database.lease("index", "test", 10 * WAIT)).unwrap());
    let (api, without) = (Api::start(&cluster, &[]), Api::start(&cluster, &["--no-index"]));
    let pay_others = |count: usize| {
        let all = (0..count).map(|_| with(payment(1), &json!({"id": new_payment_id()})));
        api.pay("", &all.collect::<Value>()).is(207, &json!({}));
    };
    let pay_order = |amount: u64| {
        let body = with(payment(amount), &json!({"reference": ORDER}));
        api.pay(&amount.to_string(), &body).is(201, &json!({}));
        pay_others(120);
    };
    pay_order(2);
    pay_order(3);
    let list = format!("/v1/payments?merchant=shop&reference={ORDER}");
    let since = api.get(&list).json["data"][0]["time"].as_str().unwrap().to_owned();
    // The ledger searches fewer entries for one page.
    (0..10).for_each(|_| pay_others(5_000));
    pay_order(4);
    // The payout waits for settled money, and enters the history in a later block.
    cluster.run(&["merchants", "--settled"]);
    let back = json!({"kind": "payout", "payer": "shop", "payee": "ann", "reference": ORDER});
    wait_until("the payout", WAIT, || api.pay("back", &with(payment(1), &back)).status == 201);
    pay_others(1_200);
    cluster.run(&["index", "rebuild", "--from", &since]);
    pay_order(5);

    let data = |page: &Reply| page.json["data"].as_array().unwrap().clone();
    let all = data(&api.get(&list).is(200, &json!({"next": null, "index": null})));
    assert_eq!(amounts(&all), [5, 1, 4, 3, 2]);
    let scanned = without.get(&list);
    assert_eq!(amounts(&data(&scanned)), [5, 1, 4]);
    assert_eq!(data(&api.get(&scanned.field("next"))), all[3..]);
    let mut next = format!("{list}&limit=1");
    for (gateway, amount) in [(&api, 5), (&without, 1), (&api, 4), (&api, 3)] {
        let page = gateway.get(&next);
        assert_eq!(amounts(&data(&page)), [amount]);
        next = page.field("next");
    }
    assert_eq!(amounts(&data(&without.get(&next))), [2]);
}

#[test]
fn on_sqlite_the_index_follows_a_restore_and_a_move_and_another_gateway_takes_it_over() {
    check_restore_and_move(&Cluster::up(SMALL));
}

#[test]
fn on_postgres_the_index_follows_a_restore_and_a_move_and_another_gateway_takes_it_over() {
    let cluster = Cluster::up(SMALL);
    let Some(_postgres) = cluster.use_postgres() else { return };
    check_restore_and_move(&cluster);
}

fn check_restore_and_move(cluster: &Cluster) {
    cluster.open_market();
    let (first, vault) = (Api::start(cluster, &[]), Vault::new(cluster));
    let held = hold(&first, 700, 3_600);
    let backup = vault.create(cluster);
    capture(&first, &held, 699);
    await_list(&first, "holds?state=captured", &[700]);
    let api = Api::start(cluster, &[]);
    drop(first);

    cluster.stop();
    vault.restore_over(cluster, &backup);
    cluster.start(&[]);
    await_list(&api, "holds?state=open", &[700]);
    await_list(&api, "payments?status=all", &[700, 10_000]);

    hold(&api, 600, 5);
    let ann: tributary_client::AccountId =
        api.get("/v1/customers/ann").field("id").parse().unwrap();
    cluster.run(&["chain", "add", "--id", "9"]);
    cluster.run(&["chain", "move", "--slots", &ann.slot_field().to_string(), "--to", "9"]);
    capture(&api, &held, 499);
    api.post(&format!("{held}/void"), "void", &json!({})).is(201, &json!({}));
    api.get(&held).is(200, &state("voided", 500, 200));
    await_list(&api, "payments?status=all", &[700, 1, 499, 600, 700, 10_000]);
    await_list(&api, "holds?state=expired", &[600]);
    assert_eq!(api.events("types=payment.voided").0[0]["chain"], 9);
}
