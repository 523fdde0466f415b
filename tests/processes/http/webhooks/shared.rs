//! Gateways that share a directory of webhooks: idempotency keys, pauses, and an older gateway.

use serde_json::{Value, json};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::{LOOPBACK, Receiver, WAIT, amounts};
use crate::cluster::{Cluster, SMALL, postgres, scratch, wait_until};
use crate::http::{Api, payment, with};
use crate::versions::{Programs, SECOND};

const WEBHOOKS: &str = "/v1/webhooks";

fn time(value: &Value) -> OffsetDateTime {
    OffsetDateTime::parse(value.as_str().unwrap(), &Rfc3339).unwrap()
}

#[test]
fn one_key_makes_one_webhook_and_its_receiver_gets_the_pause_that_it_asks_for() {
    let (cluster, receiver) = (Cluster::up(SMALL), Receiver::start());
    cluster.open_market();
    let one = Api::start(&cluster, LOOPBACK);
    // As on another machine, the later gateways have their own SQLite.
    std::fs::write(cluster.path().join("database.toml"), "folder = 'other'").unwrap();
    let mut other = Api::start(&cluster, LOOPBACK);
    let (key, stranger) = (one.key.clone(), std::mem::replace(&mut other.key, one.key.clone()));
    let request = json!({"url": receiver.url, "merchant": "shop"});
    let replies = std::thread::scope(|scope| {
        let request = &request;
        [(&one, "k"), (&other, "k"), (&one, "\"k\""), (&other, "\"k\"")]
            .map(|(api, key)| scope.spawn(move || api.post(WEBHOOKS, key, request)))
            .map(|it| it.join().unwrap())
    });
    let (id, secret) = (replies[0].field("id"), replies[0].field("secret"));
    let (first, path) = (json!({"id": id, "secret": secret}), format!("{WEBHOOKS}/{id}"));
    replies.into_iter().for_each(|reply| drop(reply.is(201, &first)));
    for change in [
        json!({"url": receiver.url.clone() + "2"}),
        json!({"merchant": "platform"}),
        json!({"from": "2026-01-01"}),
    ] {
        let reply = other.post(WEBHOOKS, "k", &with(request.clone(), &change));
        assert!(reply.has_problem(422, "key_reused").field("detail").contains(&id));
    }
    other.key = stranger;
    other.post(WEBHOOKS, "k", &request).is(201, &json!({"id": id, "secret": null}));

    let attempts = |api: &Api| api.get(&format!("{path}/deliveries")).json["data"].clone();
    receiver.seen.lock().unwrap().retry_after = Some("4".to_owned());
    receiver.reply_with(&[429, 200, 503]);
    one.pay("1", &payment(1)).is(201, &json!({}));
    wait_until("an attempt", WAIT, || attempts(&one)[0].is_object());
    drop((one, other));
    let mut api = Api::start(&cluster, LOOPBACK);
    api.key = key;
    api.post(WEBHOOKS, "k", &request).is(201, &first);
    assert_eq!(api.get(WEBHOOKS).json["data"].as_array().unwrap().len(), 1);
    wait_until("a delivery", WAIT, || attempts(&api)[0]["status"] == 200);
    let log = attempts(&api);
    assert!((time(&log[0]["time"]) - time(&log[1]["time"])).whole_seconds() >= 4, "{log}");

    receiver.seen.lock().unwrap().retry_after = Some("Fri, 31 Dec 9999 23:59:59 GMT".to_owned());
    api.pay("2", &payment(2)).is(201, &json!({}));
    wait_until("a refusal", WAIT, || attempts(&api)[0]["status"] == 503);
    let pause = time(&api.get(&path).json["paused_until"]) - time(&attempts(&api)[0]["time"]);
    assert_eq!(pause.whole_hours(), 24);
    let replay = |body: Value| api.post(&format!("{path}/replays"), "r", &body);
    replay(json!({"after": log[0]["before"]})).is(201, &json!({"paused_until": null}));
    receiver.taken(3);
    let repeated = replay(json!({"after": log[0]["before"]})).is(201, &json!({}));
    assert_ne!(repeated.json["cursor"], log[0]["before"]);
    replay(json!({"from": "now"})).has_problem(422, "key_reused");
    api.pay("3", &payment(3)).is(201, &json!({}));
    assert_eq!(amounts(&receiver.taken(4)), [1, 1, 2, 3]);

    api.send("DELETE", &path, &[], "").is(204, &json!({}));
    assert_ne!(api.post(WEBHOOKS, "k", &request).is(201, &json!({})).field("id"), id);
}

#[test]
fn a_released_gateway_and_this_one_deliver_each_event_once_and_take_over_from_each_other() {
    let folder = scratch();
    let Some(released) = Programs::released(SECOND, folder.path()) else { return };
    let cluster = Cluster::in_directory(scratch());
    released.start(&cluster, SMALL);
    cluster.open_market();
    let start_old = || {
        let serve = [&["api", "serve", "--listen", "127.0.0.1:0"], LOOPBACK].concat();
        Api::serve(&cluster, released.command("tributary", cluster.path(), &serve))
    };
    let receivers = [Receiver::start(), Receiver::start()];
    let create = |api: &Api, index: usize| {
        let request = json!({"url": receivers[index].url, "merchant": "shop"});
        api.post(WEBHOOKS, &index.to_string(), &request).is(201, &json!({})).field("id")
    };
    let (old, new) = (start_old(), Api::start(&cluster, LOOPBACK));
    let ids = [create(&old, 0), create(&new, 1)];
    let pay = |api: &Api, amount: u64| {
        api.pay(&amount.to_string(), &payment(amount)).is(201, &json!({}));
        for (id, receiver) in ids.iter().zip(&receivers) {
            let taken = receiver.taken(usize::try_from(amount).unwrap());
            assert_eq!(amounts(&taken), Vec::from_iter(1..=amount));
            let path = format!("{WEBHOOKS}/{id}/deliveries");
            let event = &taken.last().unwrap()["id"];
            wait_until("the record", WAIT, || api.get(&path).json["data"][0]["event"] == *event);
        }
    };
    pay(&old, 1);
    drop(old);
    pay(&new, 2);
    let old = start_old();
    pay(&old, 3);
    drop(new);
    pay(&old, 4);
    let new = Api::start(&cluster, LOOPBACK);
    pay(&new, 5);
    assert_eq!(create(&new, 1), ids[1]);

    // The released gateway has both locks. It gives up a webhook that it cannot sign for.
    let rotate = |api: &Api, id| api.post(&format!("{WEBHOOKS}/{id}/rotations"), "", &json!({}));
    let secret = rotate(&new, &ids[0]).is(201, &json!({})).field("secret");
    let batches = json!({"url": receivers[0].url, "merchant": "platform", "batch_size": 2});
    new.post(WEBHOOKS, "", &batches).is(201, &json!({}));
    pay(&new, 6);
    assert!(receivers[0].is_signed_by(&secret));
    let count = |api: &Api| api.get(WEBHOOKS).json["data"].as_array().unwrap().len();
    assert_eq!(count(&old), 1);

    // The other one follows to PostgreSQL only when the released gateway has stopped.
    let Some(postgres) = postgres() else { return };
    drop(new);
    cluster.run(&["database", "move", "--to", &postgres.url()]);
    let new = Api::start(&cluster, LOOPBACK);
    assert_eq!((count(&old), count(&new)), (1, 2));
    drop(old);
    pay(&new, 7);
}
