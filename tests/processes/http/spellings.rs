//! `Idempotency-Key: k` and `Idempotency-Key: "k"`, at old and new gateways, across the upgrade.

use tributary_chain::shape::{MoveSlots, ShapeChange};
use tributary_client::{Amount, ChainId, ItemError, Key, PaymentDraft, Request, SetRules, Slot};
use tributary_types::SlotRange;

use super::*;
use crate::cluster::scratch;
use crate::versions::{Programs, SECOND};

const AMOUNT: u64 = 100;
const MOVE_WAIT: std::time::Duration = std::time::Duration::from_secs(120);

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
    repeats(&gateways.new, "by old", &by_old);
    drop(gateways);
    cluster.stop();

    cluster.start(&[]);
    let gateways = Gateways::start(&released, &cluster);
    let Gateways { old, new } = &gateways;
    gateways.repeat_in_both_directions("old rules");
    let by_new = pays(new, "by new");
    repeats(new, "\"by new\"", &by_new);
    let both = [pays(new, "both"), pays(old, "\"both\"")];

    cluster.run(&["rules", "upgrade"]);
    repeats(new, "by old", &by_old);
    repeats(new, "\"by new\"", &by_new);
    repeats(new, "both", &both[0]);
    repeats(new, "\"both\"", &both[1]);
    gateways.repeat_in_both_directions("new rules");
    repeats(new, "last", &pays(old, "\"last\""));
    new.ann_has(10_000 - (3 * 4 + 5) * AMOUNT);
}

#[tokio::test(flavor = "multi_thread")]
async fn answers_stay_final_when_the_slot_moves_to_older_rules() {
    let cluster = Cluster::up(&[SMALL, &["--old-rules"]].concat());
    cluster.open_market();
    let client = cluster.client().await;
    let rules =
        |version| [1, 2, 3].map(|it| SetRules { chain: ChainId::new(it), version, limits: None });
    client.admin().order_rules(&rules(7)).await.unwrap();
    for _ in 0..2 {
        cluster.run(&["chain", "add"]);
    }
    client.admin().order_rules(&rules(8)).await.unwrap();

    let ann = client.resolve_user(&"ann".parse().unwrap()).await.unwrap();
    let shop = client.resolve_merchant(&"shop".parse().unwrap()).await.unwrap();
    let [first, second] = [("k", "K"), ("K", "k")].map(|(key, alias)| {
        let draft =
            PaymentDraft::between(ann, shop, Amount::new(100), client.genesis().assets[0].id);
        Request::from(draft).with_key(Key::new(key).unwrap().with_alias(alias))
    });
    client.send(&first).await.unwrap();
    let (api, document) = (Api::start(&cluster, &[]), "11".repeat(32));
    let draft = PaymentDraft::between(ann, shop, Amount::new(100), client.genesis().assets[0].id);
    let needs_version_8 = Request::from(draft).with_document(document.parse().unwrap());
    client.send(&needs_version_8).await.unwrap();
    let body = with(payment(AMOUNT), &json!({"document": document}));
    let id = api.pay("document", &body).is(201, &json!({})).field("id");
    // In the second move, both chains have older rules.
    for chain in [4, 5].map(ChainId::new) {
        assert!(client.send(&second).await.unwrap().outcome.receipt.replay);
        let slot = Slot::new(ann.slot_field()).unwrap();
        let ranges = vec![SlotRange { first: slot, last: slot, chain }];
        let order = ShapeChange::MoveSlots(MoveSlots { ranges, accounts_per_second: 1_000 });
        client.admin().change_shape(order).await.unwrap();
        let repeat_until_moved = async {
            loop {
                let outcome = client.submit(&[&second]).await.remove(0).unwrap();
                assert!(outcome.receipt.replay, "{outcome:?}");
                if outcome.chain == chain
                    && client.admin().shape().await.unwrap().unwrap().value.moves.is_empty()
                {
                    break;
                }
            }
        };
        tokio::time::timeout(MOVE_WAIT, repeat_until_moved).await.unwrap();
        // The new chain refuses the batch, which must not hide that the old one has paid.
        let refusal = client.submit(&[&needs_version_8]).await.remove(0);
        assert!(matches!(refusal, Err(ItemError::Refused(_) | ItemError::Unanswered { .. })));
        assert!(client.send(&needs_version_8).await.unwrap().outcome.receipt.replay);
        api.pay("document", &body).is(201, &json!({"replayed": true, "id": id}));
    }
    assert_eq!(
        client.admin().rules().await.unwrap().iter().filter(|it| it.value.version == 7).count(),
        2
    );
    cluster.says("account ann", 0, &["balance 97.00 GBP"]);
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
