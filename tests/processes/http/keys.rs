//! API keys in the database and in files, and their narrower rights.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::{Value, json};

use super::{Api, Reply, market, payment, with};
use crate::cluster::{self, Cluster, SMALL, scratch, shown, wait_until};
use crate::versions::{Programs, SECOND};

const WAIT: Duration = Duration::from_secs(60);

fn create(cluster: &Cluster, options: &str) -> String {
    let line = format!("api keys create test {options}");
    cluster.run(&line.split(' ').collect::<Vec<_>>()).trim().to_owned()
}

fn id(key: &str) -> &str {
    &key[4..16]
}

fn file(directory: &Path, key: &str) -> PathBuf {
    directory.join(format!("{}.json", id(key)))
}

fn send(api: &Api, key: &str, method: &str, path: &str, body: &str) -> Reply {
    let (bearer, once) = (format!("Bearer {key}"), rand::random::<u64>().to_string());
    let headers = [("authorization", bearer.as_str()), ("idempotency-key", once.as_str())];
    api.send(
        method,
        &format!("/v1/{path}"),
        &headers[..if body.starts_with('{') { 2 } else { 1 }],
        body,
    )
}

#[track_caller]
fn post(api: &Api, key: &str, path: &str, body: &Value, status: u16) -> Reply {
    send(api, key, "POST", path, &body.to_string()).is(status, &json!({}))
}

fn status(api: &Api, key: &str) -> u16 {
    send(api, key, "GET", "assets", "").status
}

fn pence(amount: u64, more: &Value) -> Value {
    with(json!({"amount": amount.to_string(), "currency": "GBP"}), more)
}

#[test]
fn a_narrow_key_stays_within_its_rights_and_gives_no_others() {
    let (api, cluster) = market();
    let opener = create(&cluster, "--scopes accounts,read");
    post(&api, &opener, "customers", &json!({"name": "bob", "currency": "GBP"}), 201);
    post(&api, &opener, "payments", &pence(1, &json!({"kind": "issue", "payee": "bob"})), 403);
    post(&api, &opener, "merchants/shop/keys", &json!({"name": "a", "refunds": true}), 403);
    post(&api, &opener, "merchants/nobody/keys", &json!({"name": "a"}), 404);
    let reader =
        post(&api, &opener, "merchants/shop/keys", &json!({"name": "a"}), 201).field("key");
    post(
        &api,
        &create(&cluster, "--scopes admin"),
        "merchants/shop/keys",
        &json!({"name": "a"}),
        403,
    );

    let limited = create(&cluster, "--scopes pay,refund,read,admin --limit GBP=5.00");
    no_request_passes_the_limit(&api, &cluster, &limited);
    let refunds = json!({"name": "b", "refunds": true});
    let higher = with(refunds.clone(), &json!({"limits": [pence(501, &json!({}))]}));
    post(&api, &limited, "merchants/shop/keys", &higher, 403);
    let refunder = post(&api, &limited, "merchants/shop/keys", &refunds, 201)
        .is(201, &json!({"limits": [pence(500, &json!({}))], "created_by": id(&limited)}))
        .field("key");
    let [own, other] = ["shop", "platform"]
        .map(|it| json!({"payment": api.pay(it, &with(payment(900), &json!({"payee": it}))).field("id")}));
    post(&api, &reader, "refunds", &pence(1, &own), 403);
    post(&api, &refunder, "refunds", &own, 403).has_problem(403, "amount_over_limit");
    post(&api, &refunder, "refunds", &pence(500, &own), 201);
    post(&api, &refunder, "refunds", &pence(1, &other), 400).has_problem(400, "unknown_payment");
    post(
        &api,
        &refunder,
        "payments",
        &pence(1, &json!({"kind": "payout", "payer": "shop", "payee": "bob"})),
        403,
    );
    post(&api, &refunder, "merchants/shop/keys", &refunds, 403);

    let first = api.get("/v1/merchants/shop/keys?limit=1");
    let both = api.get(&first.field("next")).text + &first.text;
    assert!([&reader, &refunder].iter().all(|it| both.contains(id(it))) && !both.contains("trb_"));
    let revoke = |by, key| send(&api, by, "DELETE", &format!("api-keys/{}", id(key)), "").status;
    assert_eq!([&opener, &limited, &refunder, &api.key].map(|by| revoke(by, &api.key)), [403; 4]);
    assert_eq!(
        [revoke(&opener, &reader), status(&api, &reader), revoke(&opener, &reader)],
        [200, 401, 200]
    );
    drop(api);
    revoking_offers_to_end_webhooks(&cluster);
}

fn no_request_passes_the_limit(api: &Api, cluster: &Cluster, key: &str) {
    let legs = ["shop", "platform"].map(|it| json!({"payee": it, "amount": "300"}));
    let split = json!({"payer": "ann", "currency": "GBP", "legs": legs});
    let hold = with(payment(600), &json!({"seconds": 600}));
    let [paid, held] = [("splits", &split), ("holds", &hold)]
        .map(|(path, it)| post(api, &api.key, path, it, 201).field("id"));
    for (path, body) in [
        ("payments", payment(501)),
        ("dry-runs", payment(501)),
        ("payments", pence(501, &json!({"kind": "issue", "payee": "ann"}))),
        ("withdrawals", pence(501, &json!({"customer": "ann"}))),
        ("holds", hold),
        ("splits", split),
        (&format!("splits/{paid}/refunds"), json!({})),
        (&format!("holds/{held}/captures"), pence(300, &json!({"legs": [legs[1]]}))),
    ] {
        post(api, key, path, &body, 403).has_problem(403, "amount_over_limit");
    }
    post(api, key, &format!("holds/{held}/void"), &json!({}), 201);
    let batch = [501, 500].map(|it| with(payment(it), &json!({"idempotency_key": it.to_string()})));
    assert!(post(api, key, "payments", &json!(batch), 207).text.contains("amount_over_limit"));
    cluster.run(&["assets", "add", "NOK"]);
    post(api, &create(cluster, "--scopes pay --limit NOK=5.00"), "payments", &payment(1), 403)
        .blames("currency", "no amount in GBP");
    api.ann_has(10_000 - 600 - 500);
}

fn revoking_offers_to_end_webhooks(cluster: &Cluster) {
    let api = Api::start(cluster, &["--allow-webhooks", "127.0.0.1/32"]);
    let [(first, first_hook), (second, second_hook)] = [(); 2].map(|()| {
        let key = create(cluster, "--scopes admin,read");
        let webhook = post(&api, &key, "webhooks", &json!({"url": api.url}), 201).field("id");
        (id(&key).to_owned(), webhook)
    });
    cluster.says(&format!("api keys revoke {first}"), 0, &[&first_hook, "--end-webhooks"]);
    cluster.says(&format!("api keys revoke {first} --end-webhooks"), 0, &[&first_hook, "is ended"]);
    let revoke = |query| api.send("DELETE", &format!("/v1/api-keys/{second}{query}"), &[], "");
    revoke("").is(200, &json!({"webhooks": [second_hook], "ended_webhooks": []}));
    revoke("?end_webhooks=true").is(200, &json!({"webhooks": [], "ended_webhooks": [second_hook]}));
    api.get("/v1/webhooks").is(200, &json!({"data": []}));
}

#[test]
fn revocations_last_through_files_a_move_and_an_outage() {
    let cluster = Cluster::up(SMALL);
    let [directory, away] = ["api-keys", "away"].map(|it| cluster.path().join(it));
    let api = Api::start(&cluster, &[]);
    an_older_gateway_shares_the_directory(&api, &cluster);
    let [deleted, kept, later, unused] = [(); 4].map(|()| create(&cluster, "--scopes read"));
    let content = fs::read(file(&directory, &deleted)).unwrap();
    assert_eq!(status(&api, &deleted), 200);
    fs::remove_file(file(&directory, &deleted)).unwrap();
    assert_eq!(status(&api, &deleted), 401);
    wait_until("the revocation", WAIT, || {
        !api.get("/v1/api-keys").is(200, &json!({})).text.contains(id(&deleted))
    });
    fs::write(file(&directory, &deleted), content).unwrap();
    wait_until("a file that has come back is refused", WAIT, || status(&api, &deleted) == 401);
    drop(api);

    // An unmounted directory is another, empty one.
    fs::rename(&directory, &away).unwrap();
    fs::create_dir(&directory).unwrap();
    cluster.says("api keys list", 0, &[id(&kept)]);
    let Some(postgres) = cluster::postgres() else { return };
    let moving = format!("database move --to {}", postgres.url());
    cluster.says(&moving, 1, &["lacks the files", id(&kept)]);
    fs::rename(&away, &directory).unwrap();
    cluster.says(&moving, 0, &[]);

    let (near, far) = (Api::start(&cluster, &[]), without_directory(&cluster, 5));
    let new = create(&cluster, "--scopes read");
    assert!(!file(&directory, &new).exists());
    for api in [&near, &far] {
        assert_eq!([&new, &kept, &later, &deleted].map(|it| status(api, it)), [200, 200, 200, 401]);
    }
    fs::remove_file(file(&directory, &later)).unwrap();
    cluster.run(&["api", "keys", "revoke", &new]);
    for (api, key) in [(&near, &new), (&far, &new), (&near, &later), (&far, &later)] {
        wait_until("the revocation", WAIT, || status(api, key) == 401);
    }

    postgres.kill();
    wait_until("the end of the grace", WAIT, || status(&far, &kept) == 503);
    for api in [&near, &without_directory(&cluster, 3_600)] {
        assert_eq!([&kept, &unused, &deleted].map(|it| status(api, it)), [200, 200, 401]);
        assert_eq!(status(api, &new), 503);
    }
    postgres.start();
    wait_until("the database", WAIT, || status(&far, &kept) == 200);
}

fn without_directory(cluster: &Cluster, grace: u32) -> Api {
    let file = cluster.path().join("far.toml");
    let settings = "client = 'client.toml'\napi_keys = 'nowhere'\nlisten = '127.0.0.1:0'";
    fs::write(&file, format!("{settings}\napi_key_grace_seconds = {grace}")).unwrap();
    let (gateway, url) =
        super::start_gateway(cluster.command(&["run", "gateway", "--config", shown(&file)]));
    let agent = ureq::Agent::config_builder().http_status_as_error(false).proxy(None).build();
    Api { gateway, url, key: String::new(), agent: agent.into() }
}

fn an_older_gateway_shares_the_directory(new: &Api, cluster: &Cluster) {
    let folder = scratch();
    let Some(programs) = Programs::released(SECOND, folder.path()) else { return };
    let old = Api::serve(
        cluster,
        programs.command("tributary", cluster.path(), &["api", "serve", "--listen", "127.0.0.1:0"]),
    );
    let keys = |words: &[&str]| programs.run(cluster.path(), &[&["api", "keys"], words].concat());
    let at_both = |key: &str| [status(&old, key), status(new, key)];
    let by_old = keys(&["create", "old", "--scopes", "read"]).trim().to_owned();
    assert_eq!([at_both(&by_old), at_both(&old.key)], [[200; 2]; 2]);
    assert_eq!(at_both(&create(cluster, "--scopes pay --limit GBP=1.00")), [401, 200]);
    assert!(keys(&[]).contains(id(&by_old)));
    keys(&["revoke", &old.key]);
    new.send("DELETE", &format!("/v1/api-keys/{}", id(&by_old)), &[], "").is(200, &json!({}));
    assert_eq!([at_both(&by_old), at_both(&old.key)], [[401; 2]; 2]);
}
