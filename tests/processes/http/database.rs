//! The database as its operator sees it: a move from two machines, an outage, backup and restore.

mod tls;

use std::fs;
use std::time::Duration;

use serde_json::json;
use tributary_testnet::{Postgres, reserve_address};

use super::{Api, market, new_key, payment, with};
use crate::cluster::{Cluster, metrics, postgres, scratch, shown, text, wait_until};
use crate::data::tests_folder;

const WAIT: Duration = Duration::from_secs(60);
const SQLITE: &str = "database/tributary.sqlite";

fn described(api: &Api, text: &str) -> String {
    let reference = format!("a reference that is {text}");
    let texts = json!({"description": text, "metadata": {"note": text}, "reference": reference});
    let paid = api.pay(text, &with(payment(1), &texts)).is(201, &json!({"description": text}));
    format!("/v1/payments/{}", paid.field("id"))
}

#[test]
fn the_database_is_moved_watched_and_restored() {
    let Some(postgres) = postgres() else { return };
    let ((api, cluster), backups) = (market(), scratch());
    let backup = |name: &str| {
        let file = backups.path().join(name);
        cluster.run(&["database", "backup", shown(&file)]);
        file
    };
    let move_there = format!("database move --to {}", postgres.url());
    let (kept, erased) = (described(&api, "kept"), described(&api, "Zarina"));
    let (key, revoked) = (api.key.clone(), new_key(&cluster, "--scopes", "read"));
    let names = json!({"name": "bob", "currency": "GBP", "display_name": "Zarina"});
    assert_eq!(api.post("/v1/customers", "", &names).status, 201);
    let early = backup("early");
    cluster.run(&["api", "keys", "revoke", &revoked]);
    for path in [erased.as_str(), "/v1/customers/bob"] {
        api.send("DELETE", &format!("{path}/texts"), &[], "").is(204, &json!({}));
    }
    cluster.says("database compact", 0, &["now has"]);
    assert!(!text(&fs::read(cluster.path().join(SQLITE)).unwrap()).contains("Zarina"));
    let late = backup("late");
    cluster.says(&format!("database backup {}", shown(&late)), 1, &["exists already"]);
    cluster.says(&move_there, 1, &["stop it first"]);
    cluster.says("database move --to sqlite:x", 1, &["postgres://"]);
    for (tls, error) in [
        ("require&sslrootcert=/no/ca.pem", "needs sslmode=verify-full"),
        ("verify-full&sslrootcert=ca.pem", "absolute path"),
    ] {
        cluster.says(&format!("{move_there}?sslmode={tls}"), 1, &[error]);
    }
    cluster.says("database status", 0, &["SQLite", " up "]);
    drop(api);
    let missing_ca = format!("{move_there}?sslmode=verify-full&sslrootcert=/no/ca.pem");
    cluster.says(&missing_ca, 1, &["/no/ca.pem: No such file"]);

    // The backups stand for two machines, of which one knows of no revocation or erasure.
    fs::remove_dir_all(cluster.path().join("database")).unwrap();
    fs::create_dir(cluster.path().join("database")).unwrap();
    let move_in = |file: &std::path::Path| {
        fs::copy(file, cluster.path().join(SQLITE)).unwrap();
        cluster.says(&move_there, 0, &["now PostgreSQL"]);
        assert!(!cluster.path().join(SQLITE).exists());
    };
    [&early, &late, &early].into_iter().for_each(|it| move_in(it));
    cluster.says(&move_there, 0, &[]);
    cluster.says("database compact", 0, &["now has"]);
    let merged = backup("merged");
    assert!(text(&fs::read(early).unwrap()).contains("Zarina"));
    assert!(!text(&fs::read(&merged).unwrap()).to_lowercase().contains("zarina"));
    postgres.query("DROP SCHEMA public CASCADE; CREATE SCHEMA public");
    move_in(&merged);
    assert_eq!(postgres.query("SELECT count(*) FROM payment_metadata"), "1");
    tls::only_the_named_ca_counts(&cluster, &postgres);

    let mut api = watched_gateway(&cluster);
    api.key = revoked;
    api.get(&kept).has_problem(401, "unauthenticated");
    api.key = key;
    api.get(&kept).is(200, &json!({"description": "kept", "metadata": {"note": "kept"}}));
    api.get(&erased).is(200, &json!({"description": null, "texts_erased": true}));

    outage(&cluster, &postgres, &api, &kept);

    // A customer's erasure reaches payments that only the other machine knows.
    api.send("DELETE", "/v1/customers/ann/payment-texts", &[], "").is(204, &json!({}));
    postgres.query("DELETE FROM payment_texts; DELETE FROM reference_texts");
    move_in(&late);
    api.get(&kept)
        .is(200, &json!({"description": null, "reference_text": null, "texts_erased": true}));
}

fn outage(cluster: &Cluster, postgres: &Postgres, api: &Api, kept: &str) {
    let warns = || text(&cluster.run_raw(&["status"]).stdout).contains("cannot use its database");
    postgres.kill();
    wait_until("status warns", WAIT, warns);
    cluster.says("database status", 1, &["PostgreSQL at 127.0.0.1"]);
    api.pay("plain", &payment(1)).is(201, &json!({}));
    postgres.start();
    wait_until("texts are back", WAIT, || api.get(kept).json["description"] == "kept");
    wait_until("status is calm", WAIT, || !warns());
}

/// It has every metric of gateways that an alert rule names.
fn watched_gateway(cluster: &Cluster) -> Api {
    let http = reserve_address().unwrap();
    let api = Api::with_settings(cluster, cluster.dir(), &format!("http = '{http}'"));
    let rules = fs::read_to_string(tests_folder().join("../deploy/monitoring/alerts.yml")).unwrap();
    let words = rules.split(|it: char| !it.is_ascii_alphanumeric() && it != '_');
    for metric in words.filter(|it| it.starts_with("tributary_gateway_")) {
        wait_until(metric, WAIT, || metrics(http).contains(&format!("\n{metric}")));
    }
    api
}
