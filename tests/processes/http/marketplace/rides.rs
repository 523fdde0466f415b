//! The flows of docs/integrate/recipes.md while leaders die and slots move, then races and refusals.

use std::slice::from_ref;

use serde_json::{Value, json};
use tributary_client::{AccountId, SigningKey};

use super::WAIT;
use super::ride_books::{ISSUER, LENDER, Platform, id, leg, party, transaction};
use super::shop::{Shop, money};
use crate::cluster::{Cluster, eventually, wait_until};
use crate::http::signers::approval;
use crate::http::webhooks::{LOOPBACK, Receiver};
use crate::http::{Api, new_key, with};

const OPERATOR: &str = "operator";
const PROMOS: &str = "promos";
const RESERVE: &str = "reserve";
const RACERS: usize = 16;

/// The receiver has a webhook for all events.
pub fn run(cluster: &Cluster, mut gateways: Vec<Api>, receiver: &Receiver) {
    gateways.push(Api::start(cluster, LOOPBACK));
    gateways[0].key = new_key(cluster, "--scopes", "pay,refund,read,admin,credit");
    let mut platform = Platform::new(&gateways);
    platform.open(RESERVE, &json!({}));
    for name in [OPERATOR, PROMOS, LENDER] {
        platform.open(name, &json!({}));
        platform.pay("issue", ISSUER, name, 100_000);
        cluster.run(&["merchants", "float", name, "200.00", "--low-mark", "100.00"]);
    }
    for chain in 1..=3 {
        round(&mut platform, cluster, chain);
    }
    racing_loans_stop_at_the_limit(&mut platform, cluster);
    racing_reversals_give_back_once(&mut platform, cluster, &gateways[0]);
    refusals_change_nothing(&mut platform);
    platform.every_request_replays();
    settle(cluster);
    platform.all_agree(receiver);
    wait_until("the commission is told apart from the reversed tip", WAIT, || {
        gateways[0].get("/v1/merchants/driver-1").json["transferred"] == "100"
    });
    cluster.says("merchants show driver-1 --output json", 0, &[r#""transferred": "100""#]);
    refusals_name_their_cause(&mut platform, cluster);
    cluster.says("books", 0, &["balance"]);
}

fn settle(cluster: &Cluster) {
    wait_until("settlement", WAIT, || {
        cluster.run_raw(&["merchants", "--settled"]).status.success()
    });
}

/// Runs `work` while the customer's slot moves to the other user chain.
fn while_moving(cluster: &Cluster, customer: &str, work: impl FnOnce()) {
    let show = || cluster.json(&["accounts", "show", customer]);
    let before = show();
    let slot = before["account"].as_str().unwrap().parse::<AccountId>().unwrap().slot_field();
    let other = 3 - before["chain"].as_u64().unwrap();
    cluster.says(&format!("chain move --slots {slot} --to {other} --no-wait"), 0, &[]);
    work();
    cluster.wait_ready();
    wait_until("the slot has moved", WAIT, || {
        cluster.json(&["operations"]) == json!([]) && show()["chain"] == other
    });
}

fn on_credit(leg: Value) -> Value {
    with(leg, &json!({"credit": true}))
}

fn only(label: &str) -> Value {
    json!({"legs": [{"label": label}]})
}

/// All flows with new accounts, while the leader of this chain dies.
fn round(platform: &mut Platform<'_>, cluster: &Cluster, chain: u64) {
    let names = ["rider", "rider-gift", "driver", "courier"].map(|it| format!("{it}-{chain}"));
    let [rider, gift, driver, courier] = names.each_ref().map(String::as_str);
    platform.open(rider, &json!({}));
    for (name, more) in
        [(gift, json!({"beside": rider})), (driver, json!({})), (courier, json!({}))]
    {
        platform.open(name, &more);
        platform.set_limit(name, "5000");
    }
    platform.pay("issue", ISSUER, rider, 10_000);
    let top_up = platform.pay("issue", ISSUER, gift, 300);
    // The commission of a cash ride. The next fare repays it.
    let commission = platform.transact(driver, &[on_credit(leg("fee", driver, OPERATOR, 150))]);
    assert_eq!(commission.reply["loans"][0]["amount"], "150");

    while_moving(cluster, rider, || {
        std::thread::scope(|scope| {
            scope.spawn(|| cluster.kill_leader(chain));
            let fare = leg("fare", rider, driver, 800);
            let promotion = leg("promotion", PROMOS, driver, 200);
            platform.transact(rider, &[fare.clone(), promotion, leg("fee", driver, OPERATOR, 100)]);
            platform.transact(rider, &[leg("voucher", gift, driver, 300), fare]);
            // The chargeback of money that is spent.
            platform.reverse(&top_up, &json!({"credit": true}));
            platform.write_off(gift, 100);
            pay_from_holds(platform, rider, driver);
            reverse_orders(platform, cluster, [rider, driver, courier]);
        });
    });
}

/// A fare above its hold, a capture without commission, and an escrow.
fn pay_from_holds(platform: &mut Platform<'_>, rider: &str, driver: &str) {
    for excess in [Some(leg("detour", rider, driver, 150)), None] {
        let hold = platform.hold(rider, OPERATOR, 600, &json!({}));
        let fare = with(leg("fare", rider, driver, 600), &json!({"hold": hold}));
        platform.transact(rider, &Vec::from_iter([fare].into_iter().chain(excess)));
    }

    let keys = [1, 2, 3].map(|it| SigningKey::from_seed([it; 32]));
    let escrow = json!({"threshold": 2, "keys": keys.each_ref().map(|it| it.public())});
    let hold = platform.hold(rider, driver, 700, &json!({"escrow": escrow}));
    let (path, key) = (format!("holds/{hold}/captures"), platform.next_key());
    assert_eq!(platform.shop.post(&path, &key, &money(700), 400)["code"], "approval_missing");
    let dry = platform.shop.post(&format!("dry-runs/{path}"), &key, &money(700), 200);
    platform.commit(&path, with(money(700), &approval(&keys[1..], &dry)));
    platform.book(rider, driver, 700);
}

fn reverse_orders(
    platform: &mut Platform<'_>,
    cluster: &Cluster,
    [rider, driver, courier]: [&str; 3],
) {
    let legs = [leg("delivery", rider, courier, 500), leg("fee", courier, OPERATOR, 50)];
    let delivery = platform.transact(rider, &legs);
    let ride =
        platform.transact(rider, &[leg("fare", rider, driver, 900), leg("tip", rider, driver, 90)]);
    settle(cluster);
    platform.commit("withdrawals", with(money(450), &party(courier)));
    platform.book(courier, ISSUER, 450);
    platform.reverse(&delivery, &json!({"credit": true}));

    for (kind, payer, payee) in
        [("issue", ISSUER, rider), ("payout", PROMOS, rider), ("transfer", PROMOS, driver)]
    {
        let mistake = platform.pay(kind, payer, payee, 70);
        platform.reverse(&mistake, &json!({}));
    }
    let legs = [leg("bonus", OPERATOR, driver, 80), leg("reserve", OPERATOR, RESERVE, 20)];
    let bonus = platform.transact(OPERATOR, &legs);
    platform.reverse(&bonus, &only("reserve"));
    platform.reverse(&ride, &only("tip"));
}

/// Each racer sends one of the requests under its own key. Returns the replies of those that commit.
/// The others must get one of `refusals`.
fn race(shop: &Shop, requests: &[(&str, Value)], refusals: &[&str]) -> Vec<Value> {
    let replies = std::thread::scope(|scope| {
        let threads: [_; RACERS] = std::array::from_fn(|number| {
            let (path, body) = &requests[number % requests.len()];
            scope.spawn(move || shop.answer(path, &format!("racer {number}"), body))
        });
        threads.map(|it| it.join().unwrap())
    });
    for (status, reply) in &replies {
        assert!(*status == 201 || refusals.iter().any(|it| reply["code"] == *it), "{reply}");
    }
    replies.into_iter().filter(|it| it.0 == 201).map(|it| it.1).collect()
}

/// Then both debtors repay a part, get two write-offs, and lose their lines.
fn racing_loans_stop_at_the_limit(platform: &mut Platform<'_>, cluster: &Cluster) {
    let debtors = ["rider", "driver"];
    for name in debtors {
        platform.open(name, &json!({}));
        platform.set_limit(name, "500");
    }
    platform.note_balances(debtors);
    while_moving(cluster, "rider", || {
        for name in debtors {
            let legs = [on_credit(leg("pass", name, OPERATOR, 100))];
            let request = ("transactions", transaction(name, &legs));
            let won = race(&platform.shop, &[request], &["insufficient_funds"]);
            assert_eq!(won.len(), 5, "{name}");
            won.iter().for_each(|it| platform.book_legs(it, &legs, 1));
        }
    });
    let steps: [fn(&mut Platform<'_>, &str); 4] = [
        |platform, name| drop(platform.pay("issue", ISSUER, name, 120)),
        |platform, name| platform.write_off(name, 80),
        |platform, name| platform.write_off(name, 300),
        |platform, name| platform.set_limit(name, "0"),
    ];
    platform.note_balances(debtors);
    for step in steps {
        debtors.iter().for_each(|name| step(platform, name));
        platform.note_balances(debtors);
    }
}

fn racing_reversals_give_back_once(platform: &mut Platform<'_>, cluster: &Cluster, api: &Api) {
    platform.pay("issue", ISSUER, "rider", 2_000);
    let [fare, tip] = [leg("fare", "rider", OPERATOR, 500), leg("tip", "rider", PROMOS, 40)];
    let [whole, parts] = [(); 2].map(|()| platform.transact("rider", &[fare.clone(), tip.clone()]));
    while_moving(cluster, "rider", || {
        // A loser that has to retry finds another rest than its key was used for.
        let refusals = ["refund_exceeds_payment", "refunded_total_differs", "key_reused"];
        let won = race(&platform.shop, &[(whole.reversals().as_str(), json!({}))], &refusals);
        assert_eq!(won.len(), 1);
        platform.book_legs(&won[0], &[tip, fare], -1);

        let (path, part) = (parts.reversals(), leg("fare", "rider", OPERATOR, 100));
        let requests = [
            (path.as_str(), json!({"legs": [{"label": "fare", "amount": "100"}]})),
            ("refunds", with(money(100), &json!({"payment": id(&parts.reply)}))),
        ];
        let won = race(&platform.shop, &requests, &refusals[..1]);
        assert_eq!(won.len(), 5);
        for reply in &won {
            match reply.get("legs") {
                Some(_) => platform.book_legs(reply, from_ref(&part), -1),
                None => platform.book(OPERATOR, "rider", 100),
            }
        }
    });
    let order = id(&parts.reply);
    let read = api.get(&format!("/v1/transactions/{order}")).is(200, &json!({})).json;
    assert_eq!([0_usize, 1].map(|it| &read["legs"][it]["amount_refunded"]), ["500", "0"]);
    let listed = eventually("the index has the refunds and reversals", WAIT, || {
        let list = api.get(&format!("/v1/payments/{order}/refunds")).json;
        list["data"].as_array().map(Vec::len).filter(|count| *count >= 5)
    });
    assert_eq!(listed, 5);
}

fn refusals_change_nothing(platform: &mut Platform<'_>) {
    let fare = leg("fare", "rider", OPERATOR, 10);
    let order = platform.transact("rider", &[fare.clone(), leg("tip", "rider", OPERATOR, 5)]);
    let key_of_part = platform.next_key();
    platform.reverse(&order, &only("tip"));
    let shop = &platform.shop;
    assert_eq!(shop.post(&order.reversals(), &key_of_part, &json!({}), 422)["code"], "key_reused");

    // The rider has 19.50, which covers each leg of the second request, but not both.
    let ending =
        |payer, amount| transaction("rider", &[fare.clone(), leg("last", payer, OPERATOR, amount)]);
    let of_leg = format!("transactions/{}/reversals", id(&order.reply["legs"][1]));
    for (path, body, status, field, said) in [
        ("transactions", ending("rider-1", 1), 400, "detail", "beside the first"),
        ("transactions", ending("rider", 1_945), 402, "code", "insufficient_funds"),
        ("transactions", ending(RESERVE, 1), 402, "cause", "insufficient_funds"),
        ("withdrawals", with(money(1), &party("courier-1")), 402, "code", "insufficient_funds"),
        (of_leg.as_str(), json!({}), 400, "detail", "choose the legs"),
    ] {
        let problem = shop.post(path, &format!("refused {field}"), &body, status);
        assert!(problem[field].as_str().is_some_and(|it| it.contains(said)), "{problem}");
    }
}

/// The gift account owes 2.00, after a write-off of 1.00.
fn refusals_name_their_cause(platform: &mut Platform<'_>, cluster: &Cluster) {
    platform.open("gone", &json!({}));
    let create = "transactions create rider --leg";
    for (line, code, said) in [
        ("credit write-off rider-gift-1 1.00", 0, "was not written off again"),
        ("credit write-off rider-gift-1 0.50", 1, "add: --written-off-before 1.00"),
        ("customers close rider-gift-1", 1, "a debt of 2.00"),
        ("credit set promos --lender operator --limit 5", 1, "with a float cannot borrow"),
        ("credit set reserve --lender driver-1 --limit 5", 1, "limit or debt itself"),
        ("merchants close gone", 0, "closed"),
        ("credit set rider --lender gone --limit 5", 1, "the lender is closed"),
        ("credit set gone --lender operator --limit 5", 1, "the account is closed"),
        ("credit set reserve --lender gone --limit 0", 0, "gone"),
    ] {
        cluster.says(line, code, &[said]);
    }
    cluster.says(&format!("{create} fare,rider,operator,90.00,credit"), 1, &["credit limit"]);
    cluster.says(&format!("{create} a,rider,promos,1 --leg b,reserve,promos,1"), 1, &["reserve)"]);
}
