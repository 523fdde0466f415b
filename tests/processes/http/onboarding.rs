//! Customers and merchants: their names and texts, their lists, and the files of earlier releases.

use std::fs;
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};
use tributary_client::NewUser;

use super::{Api, Reply, market, new_key, payment, with};
use crate::cluster::{Cluster, SMALL, scratch, shown, text, wait_until};

const UUID: &str = "7c9e6679-7425-40de-944b-e07fc1f90ae7";
const SOON: Duration = Duration::from_secs(60);

#[test]
fn accounts_are_opened_listed_changed_and_erased() {
    let (api, cluster) = market();
    any_text_names_an_account(&api, &cluster);
    the_list_has_customers_from_anywhere(&api, &cluster);
    a_merchant_sees_customers_only_if_allowed(&api, &cluster);
    statuses_and_floats_change(&api, &cluster);
    old_files_are_followed(&api, &cluster);
    an_erasure_leaves_nothing(&api, &cluster);
}

#[test]
fn accounts_open_while_the_database_is_down() {
    let cluster = Cluster::up(SMALL);
    let Some(postgres) = cluster.use_postgres() else { return };
    let api = Api::start(&cluster, &[]);
    api.post("/v1/merchants", "", &account("shop")).is(201, &json!({}));
    postgres.kill();
    api.post("/v1/customers", "", &account(UUID)).is(201, &json!({"name_text": UUID}));
    cluster.run(&["accounts", "open", "bob", "--currency", "GBP"]);
    api.post("/v1/customers", "", &with(account("cy"), &json!({"description": "new"})))
        .is(503, &json!({}));
    for path in ["/v1/customers", "/v1/customers/bob", "/v1/merchants/shop"] {
        api.get(path).is(200, &json!({"texts_missing": true}));
    }
    api.get("/v1/customers?search=b").is(503, &json!({}));
    api.post("/v1/customers/bob/freeze", "", &json!({})).is(200, &json!({"status": "frozen"}));
    postgres.start();
    wait_until("the names arrive", SOON, || names(&api, "customers?limit=9") == [UUID, "bob"]);
}

fn account(name: &str) -> Value {
    json!({"name": name, "currency": "GBP"})
}

fn as_key(api: &Api, key: &str, method: &str, path: &str, body: &Value) -> Reply {
    let (bearer, body) =
        (format!("Bearer {key}"), if body.is_null() { String::new() } else { body.to_string() });
    api.send(method, path, &[("authorization", &bearer), ("idempotency-key", "once")], &body)
}

/// Of all pages, sorted.
fn names(api: &Api, list: &str) -> Vec<String> {
    let (mut all, mut next) = (Vec::new(), Some(format!("/v1/{list}")));
    while let Some(path) = next {
        let page = api.get(&path).is(200, &json!({})).json;
        let rows = page["data"].as_array().unwrap().iter();
        all.extend(rows.map(|it| it["name_text"].as_str().unwrap_or("?").to_owned()));
        next = page["next"].as_str().map(str::to_owned);
    }
    all.sort();
    all
}

fn import(cluster: &Cluster) {
    let folder = scratch();
    let file = folder.path().join("rows.csv");
    fs::write(&file, format!("reference,payer,payee,amount_minor,currency,kind\nr1,{UUID},Corner Shop,100,GBP,payment\n")).unwrap();
    cluster.run(&["import", shown(&file)]);
}

fn zoe() -> Value {
    json!({"display_name": "Zoë Müller", "description": "met at the fair", "metadata": {"crm": "crm-4711"}})
}

fn any_text_names_an_account(api: &Api, cluster: &Cluster) {
    let key = new_key(cluster, "--scopes", "accounts");
    let id = as_key(api, &key, "POST", "/v1/customers", &with(account(UUID), &zoe()))
        .is(201, &zoe())
        .field("id");
    let issue = json!({"kind": "issue", "payee": UUID, "amount": "500", "currency": "GBP"});
    as_key(api, &key, "POST", "/v1/payments", &issue).has_problem(403, "forbidden");
    as_key(api, &key, "GET", "/v1/customers", &Value::Null).has_problem(403, "forbidden");
    assert_eq!(
        as_key(api, &key, "POST", &format!("/v1/customers/{id}"), &json!({})).json,
        json!({})
    );
    api.pay("top-up", &issue).is(201, &json!({"payee": id}));
    api.post("/v1/customers", "", &with(account(UUID), &json!({"description": "again"})))
        .is(201, &zoe());
    import(cluster);
    let paid = api.get("/v1/payments?merchant=Corner+Shop").is(200, &json!({}));
    assert_eq!(paid.json["data"][0]["payer"], id);
    api.get(&format!("/v1/customers/{UUID}")).is(200, &with(zoe(), &json!({"name_text": UUID})));
    assert_eq!(cluster.json(&["accounts", "open", UUID, "--currency", "GBP"])["account"], id);
    assert_eq!(cluster.json(&["accounts", "show", UUID])["metadata"], zoe()["metadata"]);
    for (name, said) in [
        (&id[..id.len() - 1], "is an id"),
        ("a\u{7} b", "control"),
        ("", "1 to 200"),
        ("ann ", "without blanks"),
    ] {
        api.post("/v1/customers", "", &account(name)).blames("name", said);
    }
}

fn the_list_has_customers_from_anywhere(api: &Api, cluster: &Cluster) {
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let client = cluster.client().await;
        let asset = client.asset("GBP".parse().unwrap()).unwrap().id;
        let users = ["far", "old@example.com"].map(|it| NewUser::new(it.parse().unwrap(), asset));
        assert!(client.admin().open_users(&users).await.iter().all(Result::is_ok));
    });
    assert_eq!(names(api, "customers?limit=1"), [UUID, "?", "?", "ann"]);
    assert_eq!(names(api, "customers?search=far"), ["?"]);
    assert_eq!(names(api, "customers?search=ann&limit=1"), ["ann"]);
    for query in ["search=M%C3%9CLLER", "search=7425", "metadata=crm:crm-4711"] {
        assert_eq!(names(api, &format!("customers?{query}")), [UUID], "{query}");
    }
    let far = format!("/v1/customers/{}", api.get("/v1/customers/far").field("id"));
    api.post(&far, "", &json!({"metadata": {"a": "b"}, "description": "x"}))
        .is(200, &json!({"description": "x"}));
    api.post(&far, "", &json!({"description": ""})).is(200, &json!({"description": null}));
    assert_eq!(names(api, "customers?metadata=a:b"), ["?"]);
    api.get("/v1/customers?cursor=search.").blames("cursor", "another list");
    api.get("/v1/customers?metadata=crm").blames("metadata", "KEY:VALUE");
    cluster.says("accounts list --metadata crm=crm-4711", 0, &[UUID, "Zoë Müller"]);
    cluster.says("accounts list --limit 1", 0, &["--cursor"]);
    cluster.says("merchants update platform --metadata role=fees", 0, &["fees"]);
    assert_eq!(names(api, "merchants?metadata=role:fees"), ["platform"]);
    assert_eq!(names(api, "merchants?search=shop&limit=1"), ["Corner Shop", "shop"]);
}

fn a_merchant_sees_customers_only_if_allowed(api: &Api, cluster: &Cluster) {
    api.pay("first", &with(payment(1), &json!({"payer": UUID}))).is(201, &json!({}));
    let key = new_key(cluster, "--merchant", "shop");
    let sees = || {
        let list = as_key(api, &key, "GET", "/v1/payments?merchant=shop", &Value::Null)
            .is(200, &json!({}));
        list.text.contains(UUID) || list.text.contains("Müller")
    };
    assert!(!sees());
    for is_allowed in [true, false] {
        let switch = json!({"sees_customers": is_allowed});
        as_key(api, &key, "POST", "/v1/merchants/shop", &switch).has_problem(403, "forbidden");
        api.post("/v1/merchants/shop", "", &switch).is(200, &switch);
        assert_eq!(sees(), is_allowed);
    }
}

fn statuses_and_floats_change(api: &Api, cluster: &Cluster) {
    let act = |path: &str| api.send("POST", &format!("/v1/{path}"), &[], "");
    for party in ["customers/ann", "merchants/shop"] {
        act(&format!("{party}/freeze")).is(200, &json!({"status": "frozen"}));
        api.pay(party, &payment(1)).is(402, &json!({}));
        act(&format!("{party}/unfreeze")).is(200, &json!({"status": "open"}));
    }
    api.pay("open again", &payment(1)).is(201, &json!({}));
    act("customers/ann/close").has_problem(402, "account_not_empty");
    act("customers/nobody/close").has_problem(404, "not_found");
    for party in ["customers/far", "merchants/platform"] {
        act(&format!("{party}/close")).is(200, &json!({"status": "closed"}));
        act(&format!("{party}/unfreeze")).has_problem(402, "status_conflict");
    }
    cluster.says("accounts list --search far", 0, &["closed"]);
    let float = json!({"float_target": "50", "float_low_mark": "10"});
    api.post("/v1/merchants/shop/float", "", &float).is(200, &float);
    api.post("/v1/merchants", "", &account("shop")).is(201, &json!({}));
    api.get("/v1/merchants/shop").is(200, &float);
    api.post("/v1/merchants/shop/float", "", &with(float, &json!({"float_target": "9"})))
        .blames("float_low_mark", "above");
}

fn old_files_are_followed(api: &Api, cluster: &Cluster) {
    let [customers, display] =
        ["customer-names.txt", "display-names.tsv"].map(|it| cluster.path().join(it));
    assert!(!customers.exists() && !display.exists());
    fs::write(&customers, "ann\nold@example.com\n").unwrap();
    for name in ["Olga", "Olga Oldfield"] {
        fs::write(&display, format!("a damaged line\nold@example.com\t{name}\n")).unwrap();
        wait_until("the file is taken over", SOON, || {
            api.get("/v1/customers/old@example.com").json["display_name"] == name
        });
    }
    fs::write(&display, "old@example.com\tOlga Oldfield\n").unwrap();
    cluster.says("accounts open bob --currency GBP", 0, &[]);
    cluster.says("names set bob Robert", 0, &[]);
    cluster.says("names show bob", 0, &["bob Robert"]);
    import(cluster);
    assert!(fs::read_to_string(&customers).unwrap().contains("\nbob\n"));
    let backup = fs::read_to_string(&display).unwrap();
    assert!(backup.contains("bob\tRobert\n") && backup.contains("Müller"), "{backup}");
    cluster.says("names erase bob", 0, &[]);
    fs::write(&display, backup).unwrap();
    assert_eq!(cluster.json(&["accounts", "show", "bob"])["display_name"], Value::Null);
    cluster.says("names erase bob", 0, &[]);
    cluster.says("names erase bob", 1, &["has no display name"]);
    cluster.says("names show bob", 1, &["has no display name"]);
}

fn an_erasure_leaves_nothing(api: &Api, cluster: &Cluster) {
    for party in [format!("customers/{UUID}"), "merchants/Corner%20Shop".to_owned()] {
        api.send("DELETE", &format!("/v1/{party}/texts"), &[], "").is(204, &json!({}));
    }
    cluster.says("accounts erase old@example.com", 0, &["erased"]);
    cluster.says("accounts open old@example.com --currency GBP", 0, &[]);
    api.post("/v1/customers", "", &with(account(UUID), &zoe())).is(201, &json!({"metadata": null}));
    import(cluster);
    api.pay("still pays", &with(payment(1), &json!({"payer": UUID}))).is(201, &json!({}));
    for erased in
        [UUID, "Müller", "crm-4711", "the fair", "Corner Shop", "old@example", "Oldfield", "Robert"]
    {
        let search = Command::new("grep").args(["-rliF", erased, cluster.dir()]).output().unwrap();
        assert_eq!(text(&search.stdout), "", "these files have {erased}");
    }
}
