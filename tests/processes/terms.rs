//! Keys, refunds, holds and splits, as people type them and as programs race for them.

use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tributary_client::{
    Amount, FloatPolicy, Key, Leg, OutcomeCode, PayError, PaymentDraft, PaymentId, Request,
    Verdict, wall_clock,
};

use crate::cluster::{Cluster, SMALL, wait_until};
use crate::shops::Shop;

const WAIT: Duration = Duration::from_secs(60);

impl Cluster {
    /// These fields of the JSON that a command prints, whatever its outcome.
    #[track_caller]
    pub fn fields_of(&self, line: &str, names: &[&str]) -> Value {
        let output = self.run_raw(&format!("--output json {line}").split(' ').collect::<Vec<_>>());
        let Ok(said) = serde_json::from_slice::<Value>(&output.stdout) else {
            panic!("{line}: {output:?}")
        };
        names.iter().map(|name| said[name].clone()).collect()
    }

    #[track_caller]
    pub fn id_of(&self, line: &str) -> String {
        self.fields_of(line, &["id"])[0].as_str().expect(line).to_owned()
    }

    /// Opens `shop`, `platform`, and `ann` with 100.00.
    pub fn open_market(&self) {
        for line in ["merchants open shop", "merchants open platform", "accounts open ann"] {
            self.says(&format!("{line} --asset GBP"), 0, &[]);
        }
        self.says("pay issuer ann 100.00", 0, &[]);
    }
}

fn market() -> Cluster {
    let cluster = Cluster::up(SMALL);
    cluster.open_market();
    cluster
}

#[test]
fn a_payment_is_refunded_in_parts_and_never_beyond_its_amount() {
    let cluster = market();
    let [paid, refused] = ["pay ann shop 10.00", "pay ann shop 500.00"].map(|it| cluster.id_of(it));
    cluster.says("pay ann shop 50.00", 0, &[]);
    cluster.says(&format!("refund {refused}"), 1, &["was not paid (insufficient_funds)"]);
    let refund = |rest: &str| format!("refund {paid}{rest}");
    let first = cluster.id_of(&refund(" 3.00"));
    cluster.says(&refund(" 3.00"), 1, &["3.00 GBP of the payment", "--refunded-before 3.00"]);
    cluster.says(&refund(" 8.99 --refunded-before 3.00"), 1, &["7.00 GBP is left"]);
    cluster.says(&refund(" 2.00 --key stale --refunded-before 0"), 1, &[]);
    cluster.says(&refund(" --key rest"), 0, &["committed 7.00 GBP shop ann"]);
    cluster.says(&refund(" --key rest"), 0, &["7.00 GBP", "not paid again"]);
    let log = cluster.run_raw(&["refund", &paid, "--key", "rest"]).stderr;
    assert!(!String::from_utf8_lossy(&log).contains("payment "), "it logs an unused id");
    cluster.says(&refund(" --key stale"), 1, &["key_reused 0.00 GBP"]);
    let late = cluster.id_of(&refund(""));
    cluster.says(&format!("payment {late}"), 0, &["refused refund_exceeds_payment"]);
    cluster.says(&format!("payment {paid}"), 0, &["10.00 GBP of it is refunded"]);
    cluster.says(&format!("refund {first}"), 1, &["no payment or hold from a customer"]);
    let proof = format!("{}/proof.json", cluster.dir());
    cluster.says(&format!("payment {first} --proof {proof}"), 0, &[&paid]);
    cluster.says(&format!("verify {proof}"), 0, &["refund_of", &paid]);
    cluster.says("pay shop ann 0.01", 0, &[]);
    cluster.says("account ann", 0, &["50.01 GBP", "payout shop ann 0.01", "refund shop ann 7.00"]);

    cluster.says("accounts open bob --asset GBP", 0, &[]);
    for (paid, by) in [
        ("pay ann shop=3.00,platform=1.00", ""),
        ("pay ann bob 3.00 --require-final", " --returned-by bob"),
    ] {
        let refund = format!("refund {}{by} --require-final", cluster.id_of(paid));
        for (more, code, said) in [
            ("1.00 --key a", 0, "committed"),
            ("1.00 --key b", 0, "committed"),
            ("--key c", 0, "committed 1.00"),
            ("--key c", 0, "paid before"),
            ("--key a", 1, "key_reused"),
            ("--key b", 1, "key_reused"),
        ] {
            cluster.says(&format!("{refund} {more}"), code, &[said]);
        }
    }
    cluster.says("books", 0, &[]);
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_waiting_refunds_only_the_last_was_for_the_rest() {
    let cluster = market();
    let (client, paid) = (cluster.client().await, cluster.id_of("pay ann shop 10.00"));
    let found = client.refundable(paid.parse().unwrap(), None).await.unwrap();
    cluster.run(&["merchants", "--settled"]);
    let _paused = cluster.pause(&["hf-1"]);
    for (key, amount) in [("part", "3.00"), ("rest", "7.00")] {
        let line = format!("refund {paid} {amount} --key {key} --timeout 5");
        cluster.says_in_time(&line, &["unknown"], 0, &["awaiting_funds"]);
    }
    for (key, expected) in [("part", 1_000), ("rest", 700)] {
        let amount = client.rest_to_refund(&found, Some(Key::new(key).unwrap()), None).await;
        assert_eq!(amount.unwrap().get(), expected);
    }
}

#[test]
fn a_hold_is_captured_voided_or_ends_on_an_idle_chain() {
    let cluster = market();
    let again = "hold ann shop 80.00 --key room";
    let (hold, state) =
        (cluster.id_of(again), |line: &str| cluster.fields_of(line, &["is_open", "remaining"]));
    cluster.says("pay ann shop 30.00", 1, &["has 20.00 GBP and needs 30.00 GBP"]);
    cluster.says(&format!("refund {hold}"), 1, &["was not paid (held)"]);
    cluster.says(&format!("capture {hold} 25.00 --key part"), 0, &["committed 25.00 GBP ann shop"]);
    cluster.says(&format!("capture {hold} --key part"), 1, &["key_reused"]);
    cluster.says(&format!("capture {hold} 55.01"), 1, &["55.00 GBP is left"]);
    cluster.says(
        "account ann",
        0,
        &["balance 75.00", "held 55.00 GBP, available 20.00", "capture"],
    );
    cluster.says("holds ann", 0, &["shop 80.00 GBP 55.00 GBP", &hold]);
    cluster.says(&format!("payment {hold}"), 0, &["not a payment: 55.00 GBP is held until"]);
    cluster.says(again, 0, &["made before", "55.00 GBP of it can still be captured"]);
    assert_eq!(state(again), json!([true, "5500"]));
    let void = format!("void {hold} --key left");
    cluster.says(
        &void,
        0,
        &["voided 55.00 GBP", &format!("55.00 GBP is released from the hold {hold}")],
    );
    cluster.says(&void, 0, &["voided before", "55.00 GBP was released"]);
    for line in [&void, &format!("payment {}", cluster.id_of(&void))] {
        assert_eq!(cluster.fields_of(line, &["void_of", "released"]), json!([hold, "5500"]));
    }
    cluster.says(&format!("void {hold}"), 1, &["Not voided: the hold was voided", "hold_not_open"]);
    cluster.says(again, 0, &["it has ended"]);
    cluster.says(&format!("capture {hold} --key part"), 1, &["key_reused"]);
    assert_eq!(
        [again, &format!("payment {hold}")].map(state),
        [json!([false, "0"]), json!([false, "0"])]
    );
    cluster.says(&format!("capture {hold}"), 1, &["hold_not_open"]);
    cluster.says("hold ann shop 1.00 --for 32d", 1, &["the limit is 31 days"]);
    cluster.says("hold ann shop 1.00 --for soon", 2, &["write a period as"]);
    let short = "hold ann shop 75.00 --for 2s --key short";
    cluster.says(short, 0, &["can be captured until"]);
    wait_until("the hold ends", WAIT, || cluster.json(&["account", "ann"])["held"] == "0");
    assert_eq!(state(short), json!([false, "0"]));
    cluster.says("statement shop", 0, &["capture 25.00"]);

    let emptied = cluster.id_of("hold ann shop 9.00");
    let capture = |rest: &str| format!("holds capture {emptied} {rest}");
    cluster.says(&capture("2.00 --legs platform=1.00 --key first"), 0, &[]);
    cluster.says(&capture("1.00 --key second"), 0, &[]);
    cluster.says(&capture("--key last"), 0, &["committed 5.00 GBP"]);
    cluster.says(&capture("--key last"), 0, &["paid before"]);
    cluster.says(&capture("--key second"), 1, &["key_reused"]);
    assert_eq!(cluster.fields_of(&capture("--key late"), &["amount"]), json!(["0"]));
    cluster.says("books", 0, &[]);
}

#[test]
fn a_split_with_a_key_is_paid_once_across_a_crash() {
    let cluster = market();
    let split = ["pay", "ann", "shop=900,platform=1.00", "--key", "Bestellung № 17"];
    let first = cluster.json(&split);
    cluster.signal("shard-1", Signal::SIGKILL);
    let second = cluster.json(&split);
    assert_eq!((&second["legs"], &second["replay"]), (&first["legs"], &true.into()));
    let (id, said) = (
        first["id"].as_str().expect("an id"),
        cluster.refused(&["pay", "ann", "shop", "900", "--key", split[4]]),
    );
    assert!(said.contains("key_reused") && said.contains(id), "{said}");
    let fee = first["legs"][1]["id"].as_str().expect("an id");
    cluster.says(&format!("refund {fee} 1.01"), 1, &["1.00 GBP is left"]);
    cluster.says(&format!("refund {fee} 0.40"), 0, &["platform ann"]);
    cluster.says("pay ann shop=90.00,platform=1.00", 1, &["has 90.40 GBP and needs 91.00 GBP"]);
    cluster.says("pay ann shop=1,platform", 2, &["\"platform\" lacks its amount"]);
    cluster.says("account ann", 0, &["split ann platform 1.00", "split ann shop 9.00"]);
    cluster.says("statement platform", 0, &["split 1.00", "refund -0.40"]);
    let other = format!("tributary refund {fee} # 1.00 GBP was paid to platform");
    cluster.says(&format!("refund {id} --key all"), 0, &["committed 9.00 GBP", &other]);
    let legs = cluster.fields_of(&format!("refund {id} --key all"), &["other_legs"]);
    assert_eq!(legs[0], json!([first["legs"][1]]));
    cluster.says("pay ann shop 1 --key b --keep-key 1h", 2, &["at least 24h"]);
    cluster.says("rules set --settlement-interval 150ms", 0, &["changed after block", "150ms"]);
    cluster.says("chains add", 0, &["now settles every 150ms"]);
    let rules = cluster.json(&["rules", "show"]);
    assert!(
        rules.as_array().unwrap().iter().all(|it| it["settlement_interval_ms"] == 150),
        "{rules}"
    );
    cluster.says("rules set --settlement-interval 31s", 2, &["between 1ms and 30s"]);
    cluster.says("rules set --keys-max 1", 0, &["changed after block"]);
    cluster.says("pay ann shop 1 --key b", 1, &["too_many_keys"]);
    cluster.says("books", 0, &[]);
}

#[tokio::test(flavor = "multi_thread")]
async fn racing_refunds_of_two_front_ends_stop_at_the_payment() {
    let cluster = Cluster::up(SMALL);
    let Shop { client, customer, merchant, asset } = Shop::open(&cluster, 5_000).await;
    let pay = |minor| PaymentDraft::between(customer, merchant, Amount::new(minor), asset);
    client.send(pay(4_000)).await.unwrap();
    let paid = client.send(pay(1_000)).await.unwrap().id;
    // The refunds must wait for the merchant's money.
    client.wait_until_settled().await.unwrap();
    let mut refunds = JoinSet::new();
    for client in [client.clone(), cluster.client().await].into_iter().cycle().take(20) {
        refunds.spawn(async move {
            let refund =
                client.refundable(paid, None).await.unwrap().refund(Amount::new(300), None);
            client.send(&refund).await
        });
    }
    assert_eq!(refunds.join_all().await.iter().flatten().count(), 3);
    assert_eq!(client.account(customer).await.unwrap().unwrap().value.balance.to_string(), "900");
}

#[tokio::test(flavor = "multi_thread")]
async fn splits_fill_several_requests_and_are_found_after_their_window() {
    let cluster = Cluster::up(SMALL);
    let Shop { client, customer, merchant, asset } = Shop::open(&cluster, 20_000).await;
    let name = "fee".parse().unwrap();
    client
        .admin()
        .apply(client.admin().merchant_opening(&name, asset, FloatPolicy::default()))
        .await
        .unwrap();
    let split = |fee| {
        let leg = Leg { merchant: client.place_merchant(&name, asset), amount: Amount::new(fee) };
        Request::split(&PaymentDraft::between(customer, merchant, Amount::new(1), asset), vec![leg])
    };
    let end = wall_clock().plus_ms(8_000);
    let old = PaymentId::of_bits(end.minus_ms(client.genesis().parameters.id_window_back_ms), 1);
    client.send(split(5).with_id(old)).await.unwrap();
    let results = client.submit(&(0..5_000).map(|_| split(1)).collect::<Vec<_>>()).await;
    assert!(results.into_iter().all(|it| it.unwrap().receipt.code == OutcomeCode::Committed));
    let history = client.history(client.chain_of(customer), customer).take(usize::MAX).await;
    assert_eq!(history.unwrap().len(), 10_003);

    // Ids leave the ledger with their bucket, some seconds after their window.
    wait_until("the window has closed", WAIT, || wall_clock() > end.plus_ms(3_000));
    assert!(client.send(split(5).with_id(old)).await.unwrap().outcome.receipt.replay);
    let changed = client.send(split(6).with_id(old)).await;
    assert!(matches!(changed, Err(PayError::NotAccepted { .. })), "{changed:?}");
    let shorter = Request::split(&(*split(5).payment()).into(), Vec::new()).with_id(old);
    assert!(matches!(client.send(&shorter).await, Err(PayError::NotAccepted { .. })));
    let fee = client.refundable(old.leg(1), None).await.unwrap();
    client.send(fee.refund(fee.rest(), None)).await.unwrap();
    assert_eq!(client.account(customer).await.unwrap().unwrap().value.balance.to_string(), "9999");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_of_a_repeated_hold_is_that_of_the_first() {
    let cluster = Cluster::up(SMALL);
    let Shop { client, customer, merchant, asset } = Shop::open(&cluster, 100).await;
    let hold = |minor| {
        let draft = PaymentDraft::between(customer, merchant, Amount::new(minor), asset);
        Request::hold(&draft, WAIT).with_key(Key::new("order").unwrap())
    };
    let status = async |minor| client.status(hold(minor)).await.unwrap();
    assert!(matches!(status(5).await.verdict, Verdict::NotSeen { .. }));
    let first = client.send(hold(5)).await.unwrap();
    let (same, other) = (status(5).await, status(6).await);
    assert!(same.id == first.id && matches!(same.verdict, Verdict::Committed(_)), "{same:?}");
    assert_eq!((other.verdict.outcome(), other.others.len()), (None, 1));
}

#[test]
fn an_id_that_two_customers_used_is_refunded_only_with_the_customer() {
    let cluster = market();
    let chain = |name: &str| cluster.json(&["account", name])["chain"].clone();
    let far = (0..64).map(|number| format!("c{number}")).find(|name| {
        cluster.run(&["accounts", "open", name, "--currency", "GBP"]);
        chain(name) != chain("ann")
    });
    let (far, id) =
        (far.expect("a customer of the other chain"), cluster.id_of("pay ann shop 9.00"));
    cluster.run(&["pay", "issuer", &far, "1"]);
    cluster.run(&["pay", &far, "shop", "1", "--id", &id]);
    cluster.says(&format!("refund {id}"), 1, &["name the customer"]);
    cluster.says(&format!("refund {id} --customer ann"), 0, &["9.00 GBP shop ann"]);

    let own = cluster.id_of("pay ann shop 1.00");
    cluster.says(&format!("refund {own} --customer {far}"), 1, &["is of another customer"]);

    // A transfer to the other chain has one row, with what has become of it.
    cluster.run(&["pay", "ann", &far, "0.11", "--require-final"]);
    cluster.run(&["accounts", "freeze", &far]);
    cluster.says(&format!("pay ann {far} 0.22"), 1, &["frozen"]);
    let csv = cluster.run(&["account", "ann", "--output", "csv"]);
    let rows = csv::Reader::from_reader(csv.as_bytes()).into_records().map(Result::unwrap);
    let transfers =
        rows.filter(|row| &row[2] == "transfer").map(|row| [&row[5], &row[6]].join(" "));
    assert_eq!(transfers.collect::<Vec<_>>(), ["22 credit_account_frozen", "11 committed"]);
}
