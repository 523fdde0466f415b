//! `Idempotency-Key: k` and `Idempotency-Key: "k"`, at old and new gateways, across the upgrade.

use super::*;
use crate::cluster::scratch;
use crate::versions::{Programs, SECOND};

const AMOUNT: u64 = 100;

/// A gateway of the last release and one of today, on the same cluster.
struct Gateways {
    old: Api,
    new: Api,
}

impl Gateways {
    fn start(released: &Programs, cluster: &Cluster) -> Self {
        let serve = ["api", "serve", "--listen", "127.0.0.1:0"];
        let old = Api::serve(cluster, released.command("tributary", cluster.path(), &serve));
        Self { old, new: Api::start(cluster, &[]) }
    }

    /// Four payments, each repeated at the other gateway with the spelling that it had.
    fn repeat_in_both_directions(&self, name: &str) {
        let directions = [("a", &self.old, &self.new), ("b", &self.new, &self.old)];
        for (direction, first, second) in directions {
            for key in [format!("{name} {direction}"), format!("\"{name} {direction} quoted\"")] {
                let id = pays(first, &key);
                repeats(second, &key, &id);
                repeats(first, &key, &id);
            }
        }
    }
}

#[track_caller]
fn pays(api: &Api, key: &str) -> String {
    api.pay(key, &payment(AMOUNT)).is(201, &json!({"replayed": false})).field("id")
}

#[track_caller]
fn repeats(api: &Api, key: &str, id: &str) {
    api.pay(key, &payment(AMOUNT)).is(201, &json!({"replayed": true, "id": id}));
}

#[test]
fn no_repetition_pays_twice_before_during_or_after_the_upgrade() {
    let files = scratch();
    let Some(released) = Programs::released(SECOND, files.path()) else { return };
    let cluster = Cluster::in_directory(scratch());
    released.start(&cluster, SMALL);
    cluster.open_market();

    // The router and the nodes are old.
    let gateways = Gateways::start(&released, &cluster);
    gateways.repeat_in_both_directions("old router");
    let by_old = pays(&gateways.old, "\"by old\"");
    drop(gateways);
    cluster.stop();

    cluster.start(&[]);
    let gateways = Gateways::start(&released, &cluster);
    let Gateways { old, new } = &gateways;
    gateways.repeat_in_both_directions("old rules");
    let by_new = pays(new, "by new");
    let both = [pays(new, "both"), pays(new, "\"both\"")];

    cluster.run(&["rules", "upgrade"]);
    repeats(new, "by old", &by_old);
    repeats(new, "\"by new\"", &by_new);
    repeats(new, "both", &both[0]);
    repeats(new, "\"both\"", &both[1]);
    gateways.repeat_in_both_directions("new rules");
    repeats(new, "last", &pays(old, "\"last\""));
    new.ann_has(10_000 - (3 * 4 + 5) * AMOUNT);
}

#[test]
fn the_two_spellings_are_one_key_in_every_request() {
    let (api, _cluster) = market();
    let id = pays(&api, r#""a\"b""#);
    repeats(&api, r#"a"b"#, &id);
    api.pay(r#"a"b"#, &payment(AMOUNT + 1)).has_problem(422, "key_reused");
    let in_body = with(payment(AMOUNT), &json!({"idempotency_key": r#"a"b"#}));
    let first = api.pay(r#""a\"b""#, &in_body).is(201, &json!({"id": id}));
    let batch = api.pay("", &json!([in_body]));
    assert!(batch.status == 207 && batch.text.contains(&id), "{}", batch.text);
    let (payer, payee) = (first.field("payer"), first.field("payee"));
    api.get(&format!("/v1/idempotency-keys?key=a%22b&payer={payer}&payee={payee}"))
        .is(200, &json!({"id": id}));

    let refund = json!({"payment": id, "amount": "30", "currency": "GBP"});
    let refunded = api.post("/v1/refunds", "back", &refund).is(201, &json!({})).field("id");
    api.post("/v1/refunds", "\"back\"", &refund).is(201, &json!({"id": refunded}));

    // Each pair races at one gateway, which answers 409 while the other spelling is under way.
    std::thread::scope(|scope| {
        for key in
            (0..8).flat_map(|number| [format!("race {number}"), format!("\"race {number}\"")])
        {
            let api = &api;
            scope.spawn(move || {
                let reply = api.pay(&key, &payment(AMOUNT));
                assert!([201, 409].contains(&reply.status), "{}", reply.text);
            });
        }
    });
    api.ann_has(10_000 - 9 * AMOUNT + 30);
}
