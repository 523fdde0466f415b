//! A webhook goes from its directory by SQLite's copy into PostgreSQL, and keeps its progress.

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::json;
use tributary_database::Database;

use super::{LOOPBACK, Receiver, WAIT, amounts, options};
use crate::cluster::{Cluster, SMALL, postgres, shown, wait_until};
use crate::http::{Api, payment, start_gateway};

fn stop(mut api: Api) {
    kill(Pid::from_raw(api.gateway.id().cast_signed()), Signal::SIGTERM).unwrap();
    assert!(api.gateway.wait().unwrap().success());
}

fn wait_for_copy(cluster: &Cluster, cursor: &str) {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let _entered = runtime.enter();
    let database = Database::of_directory(cluster.path()).unwrap();
    wait_until("the copy", WAIT, || {
        let copies = runtime.block_on(database.webhook_copies()).unwrap();
        matches!(&copies[..], [only] if only.row.progress.contains(cursor))
    });
}

#[test]
fn a_webhook_outlasts_its_directory_and_moves_to_postgres_and_options_work_on_both() {
    let (cluster, receiver) = (Cluster::up(SMALL), Receiver::start());
    cluster.open_market();
    let mut api = Api::start(&cluster, LOOPBACK);
    options::check(&mut api, &cluster);
    let request = json!({"url": receiver.url, "merchant": "shop"});
    let created = api.post("/v1/webhooks", "k", &request).is(201, &json!({}));
    let path = format!("/v1/webhooks/{}", created.field("id"));
    let pay = |api: &Api, amount: u64| {
        api.pay(&amount.to_string(), &payment(amount)).is(201, &json!({}));
    };
    let delivered = |count: u64| {
        let taken = receiver.taken(count.try_into().unwrap());
        assert_eq!(amounts(&taken), Vec::from_iter(1..=count));
        assert!(receiver.is_signed_by(&created.field("secret")));
        taken.last().unwrap()["cursor"].as_str().unwrap().to_owned()
    };
    pay(&api, 1);
    wait_for_copy(&cluster, &delivered(1));
    drop(api);
    std::fs::remove_dir_all(cluster.path().join("webhooks")).unwrap();
    let api = Api::start(&cluster, LOOPBACK);
    pay(&api, 2);
    delivered(2);

    let Some(postgres) = postgres() else { return };
    stop(api);
    cluster.run(&["database", "move", "--to", &postgres.url()]);
    assert!(!cluster.path().join("webhooks").join(created.field("id")).exists());
    let first = Api::start(&cluster, LOOPBACK);
    assert_eq!(first.get(&format!("{path}/deliveries")).json["data"][0]["cursor"], delivered(2));
    first.post("/v1/webhooks", "k", &request).is(201, &json!({"id": created.json["id"]}));
    pay(&first, 3);
    delivered(3);
    postgres.kill();
    pay(&first, 4);
    first.get(&path).is(503, &json!({}));
    postgres.start();
    let fourth = delivered(4);
    let mut second = Api::start(&cluster, LOOPBACK);
    pay(&second, 5);
    delivered(5);
    stop(first);
    options::check(&mut second, &cluster);
    pay(&second, 6);
    delivered(6);
    second.post(&format!("{path}/replays"), "", &json!({"after": fourth})).is(201, &json!({}));
    assert_eq!(amounts(&receiver.taken(8))[6..], [5, 6]);

    stop(second);
    let backup = cluster.path().join("backup.sqlite");
    cluster.run(&["database", "backup", shown(&backup)]);
    std::fs::rename(backup, cluster.path().join("database/tributary.sqlite")).unwrap();
    std::fs::remove_file(cluster.path().join("database.toml")).unwrap();
    let restored = Api::start(&cluster, LOOPBACK);
    pay(&restored, 7);
    assert_eq!(amounts(&receiver.taken(9))[8..], [7]);
    stop(restored);
    check_damaged_sqlite(&cluster, &receiver);
}

/// Deliveries go on without texts, and a key's webhooks can still be ended.
fn check_damaged_sqlite(cluster: &Cluster, receiver: &Receiver) {
    let mut serve = cluster.command(&["api", "serve", "--listen", "127.0.0.1:0"]);
    serve.args(LOOPBACK);
    let mut api = Api::start(cluster, LOOPBACK);
    let request = json!({"url": receiver.url, "merchant": "platform"});
    let created = api.post("/v1/webhooks", "", &request).is(201, &json!({}));
    api.gateway.kill().and_then(|()| api.gateway.wait()).unwrap();
    let folder = cluster.path().join("database");
    std::fs::remove_dir_all(&folder).and_then(|()| std::fs::write(&folder, "")).unwrap();
    (api.gateway, api.url) = start_gateway(serve);
    api.pay("8", &payment(8)).is(201, &json!({}));
    assert_eq!(receiver.taken(10)[9]["data"]["texts_missing"], true);
    let maker = created.json["created_by"]["id"].as_str().unwrap();
    cluster.refused(&["api", "keys", "revoke", maker, "--end-webhooks"]);
    assert!(!cluster.path().join("webhooks").join(created.field("id")).exists());
}
