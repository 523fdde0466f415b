//! A hit freezes its account, and a dismissal lifts only that freeze.

use std::time::Duration;

use serde_json::{Value, json};
use tributary_client::{AccountId, AccountStatus, PaymentId, TimeMs, status_change, wall_clock};
use tributary_database::Database;
use tributary_database::names::ProfileKey;
use tributary_database::stops::Freeze;
use tributary_types::SigningKey;

use super::{Api, new_key, payment, with};
use crate::cluster::{Cluster, SMALL, wait_until};

const WAIT: Duration = Duration::from_secs(60);
const LISTED: [&str; 3] = ["KOVALENKO, Boris", "KOWALENKO, Boris", "MANSUR, Karim"];

#[test]
fn a_hit_freezes_until_it_is_dismissed_and_other_freezes_stay() {
    let cluster = Cluster::up(SMALL);
    cluster.open_market();
    let list = format!("{}/sdn.csv", cluster.dir());
    let publish = |count: usize| {
        let rest = ",-0- ".repeat(8);
        let row = |it: usize| format!("{},\"{}\",individual,TEST{rest}\r\n", it + 1, LISTED[it]);
        std::fs::write(&list, (0..count).map(row).collect::<String>() + "\x1a").unwrap();
    };
    publish(2);
    let mut api = Api::start(&cluster, &["--screen", &list]);
    api.key = new_key(&cluster, "--scopes", "pay,read,admin,compliance");
    let open = |path: &str, name: &str| {
        let new = json!({"name": name, "currency": "GBP", "display_name": "Boris Kovalenko"});
        api.post(path, "", &new).is(201, &json!({"status": "frozen"})).field("id")
    };
    let id = open("/v1/customers", "c1").parse().unwrap();
    api.send("POST", "/v1/customers/c1/unfreeze", &[], "").has_problem(422, "wrong_state");
    api.send("DELETE", "/v1/customers/c1/payment-texts", &[], "").has_problem(422, "wrong_state");
    for command in ["accounts close c1", "accounts erase c1", "names erase c1"] {
        cluster.says(command, 1, &["compliance officer"]);
    }
    cluster.says("screening-hits switch-off", 1, &["still has lists"]);
    another_process_reopens_it(&cluster, id);
    becomes(&api, "customers/c1", "frozen");
    assert_eq!(dismiss_all(&api, "customers", "c1"), ["frozen", "open"]);

    open("/v1/merchants", "m1");
    cluster.says("merchants freeze m1", 0, &[]);
    assert_eq!(dismiss_all(&api, "merchants", "m1"), ["frozen", "frozen"]);
    cluster.says("merchants reopen m1", 0, &[]);

    cluster.says("merchants freeze platform", 0, &[]);
    cluster.run(&["names", "set", "platform", "Boris Kovalenko"]);
    wait_until("the rename is screened", WAIT, || hits(&api, "merchants", "platform").len() == 2);
    assert_eq!(dismiss_all(&api, "merchants", "platform"), ["frozen", "frozen"]);

    let keys = [3, 4, 5].map(|it| SigningKey::from_seed([it; 32]).public());
    let terms = json!({"seconds": 600, "escrow": {"threshold": 2, "keys": keys}});
    let escrow = api.post("/v1/holds", "h", &with(payment(800), &terms)).field("id");
    cluster.run(&["names", "set", "ann", "Karim Mansur"]);
    publish(3);
    becomes(&api, "customers/ann", "frozen");
    let hit = hits(&api, "customers", "ann").remove(0);
    let shown = api.get(&format!("/v1/screening-hits/{hit}")).json;
    assert_eq!(shown["effects"]["escrows"][0]["id"], escrow);
    assert!(api.browser().page(&format!("screening/{hit}")).contains("does not stop these"));
    cluster.says(&format!("hits dismiss {hit} --reason passport"), 0, &[&escrow]);
    becomes(&api, "customers/ann", "open");
    assert!(!api.browser().page(&format!("screening/{hit}")).contains("This hit freezes"));
    api.get("/v1/customers/c1").is(200, &json!({"status": "open"}));
}

/// It also leaves an expired operation behind, as a gateway does that crashes before it sends.
fn another_process_reopens_it(cluster: &Cluster, id: AccountId) {
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let client = cluster.client().await;
        let database = Database::of_directory(cluster.path()).unwrap();
        let row = database.freeze_of(ProfileKey::of(id)).await.unwrap().unwrap();
        let age_ms = 2 * client.genesis().parameters.id_window_back_ms;
        let old = PaymentId::new(TimeMs::new(wall_clock().get() - age_ms), Default::default());
        assert!(database.replace_freeze(&Freeze { operation: Some(old), ..row }).await.unwrap());
        client.admin().apply(status_change(id, AccountStatus::Open)).await.unwrap();
    });
}

fn becomes(api: &Api, path: &str, status: &str) {
    wait_until(status, WAIT, || api.get(&format!("/v1/{path}")).json["status"] == status);
}

fn hits(api: &Api, kind: &str, name: &str) -> Vec<String> {
    let all = api.get("/v1/screening-hits?state=open").json;
    let is_own = |it: &&Value| it["customer"] == name && it["source"] == kind.trim_end_matches('s');
    let own = all["data"].as_array().unwrap().iter().filter(is_own);
    own.map(|it| it["id"].as_str().unwrap().to_owned()).collect()
}

/// Returns the account's status after each dismissal.
fn dismiss_all(api: &Api, kind: &str, name: &str) -> Vec<String> {
    let dismiss = |hit: String| {
        let decision = json!({"state": "dismissed", "reason": "passport"});
        api.post(&format!("/v1/screening-hits/{hit}/decisions"), "", &decision).is(201, &json!({}));
        api.get(&format!("/v1/{kind}/{name}")).field("status")
    };
    hits(api, kind, name).into_iter().map(dismiss).collect()
}
