//! Keys, their scopes, and HTTPS.

use std::io::{Read as _, Write as _};
use std::sync::Arc;

use serde_json::{Value, json};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use tributary_transport::authority::SERVER_NAME;

use super::{Api, market, new_key, payment, with};
use crate::cluster::{Cluster, SMALL, shown};

#[test]
fn each_scope_allows_its_requests_and_no_others() {
    let (mut api, cluster) = market();
    let paid = api.pay("0", &payment(900)).field("id");
    let [ann, shop, platform] = ["customers/ann", "merchants/shop", "merchants/platform"]
        .map(|it| api.get(&format!("/v1/{it}")).field("id"));
    let pence = |more: Value| with(json!({"amount": "1", "currency": "GBP"}), &more);
    let writes = [
        ("pay", "payments", payment(1)),
        ("pay", "holds", with(payment(1), &json!({"seconds": 9}))),
        ("refund", "refunds", pence(json!({"payment": paid}))),
        ("refund", "payments", pence(json!({"kind": "payout", "payer": shop, "payee": ann}))),
        (
            "refund",
            "payments",
            pence(json!({"kind": "transfer", "payer": shop, "payee": platform})),
        ),
        ("admin withdraw", "withdrawals", pence(json!({"customer": "ann"}))),
        ("admin deposit", "payments", pence(json!({"kind": "issue", "payee": "ann"}))),
        ("admin", "payments", pence(json!({"kind": "redeem", "payer": "ann"}))),
        ("admin", "customers", json!({"name": "bob", "currency": "GBP"})),
    ];
    cluster.run(&["merchants", "--settled"]);
    let reads = ["customers/ann", "merchants", "merchants/shop", "payments?customer=ann"];
    for scope in ["pay", "refund", "admin", "deposit", "withdraw", "credit", "read"] {
        api.key = new_key(&cluster, "--scopes", scope);
        for (index, (allowed, path, body)) in writes.iter().enumerate() {
            let reply = api.post(&format!("/v1/{path}"), &format!("key {index}"), body);
            match allowed.split(' ').position(|it| it == scope) {
                None => reply.is(403, &json!({})),
                Some(0) => reply.is(201, &json!({})),
                Some(_) => reply.is(201, &json!({"replayed": true})),
            };
        }
        for path in reads {
            api.get(&format!("/v1/{path}")).is(if scope == "read" { 200 } else { 403 }, &json!({}));
        }
    }

    top_ups_and_the_bank_job_need_no_admin(&mut api, &cluster);
    a_transaction_needs_the_scopes_of_all_its_legs(&mut api, &cluster);

    api.key = new_key(&cluster, "--scopes", "pay");
    let too_much = with(payment(1_000_000), &json!({"payee": "platform"}));
    let refused = api.pay("too much", &too_much).is(402, &json!({})).field("id");
    api.key = new_key(&cluster, "--merchant", "platform");
    api.get(&format!("/v1/payments/{refused}")).is(200, &json!({"status": "refused"}));
    api.get(&format!("/v1/payments/{refused}/proof")).has_problem(403, "forbidden");
    for path in ["merchants/platform", "payments?merchant=platform", "assets"] {
        api.get(&format!("/v1/{path}")).is(200, &json!({}));
    }
    for path in reads.into_iter().chain(["merchants/nobody", "payments?merchant=shop"]) {
        api.get(&format!("/v1/{path}")).has_problem(403, "forbidden");
    }
    for path in ["", "/proof"] {
        api.get(&format!("/v1/payments/{paid}{path}")).has_problem(404, "not_found");
    }
    api.pay("9", &payment(1)).has_problem(403, "forbidden");

    let listed = cluster.run(&["api", "keys"]);
    assert!(listed.contains(&platform) && !listed.contains(&api.key[20..]), "{listed}");
    cluster.run(&["api", "keys", "revoke", &api.key]);
    let refused = api.get("/v1/merchants/platform").has_problem(401, "unauthenticated");
    assert_eq!(refused.headers["www-authenticate"], "Bearer");
    api.get("/v1/problems/unauthenticated").is(200, &json!({"status": 401}));
}

/// A key for at most 1.00.
fn limited_key(cluster: &Cluster, scopes: &str) -> String {
    let create = ["api", "keys", "create", "test", "--scopes", scopes, "--limit", "GBP=1.00"];
    cluster.run(&create).trim().to_owned()
}

fn top_ups_and_the_bank_job_need_no_admin(api: &mut Api, cluster: &Cluster) {
    let [deposit, withdraw, other] =
        ["deposit", "withdraw", "pay,refund"].map(|it| limited_key(cluster, it));
    api.key.clone_from(&deposit);
    let top_up = |amount: &str| json!({"kind": "issue", "payee": "ann", "amount": amount, "currency": "GBP"});
    api.pay("top-up", &top_up("101")).has_problem(403, "amount_over_limit");
    let paid = api.pay("top-up", &top_up("100")).is(201, &json!({})).field("id");
    api.key.clone_from(&withdraw);
    let request = json!({"customer": "ann", "amount": "5", "currency": "GBP"});
    let id = api.post("/v1/withdrawals", "bank", &request).is(201, &json!({})).field("id");
    for (path, refused, allowed, status) in [
        (format!("/v1/withdrawals/{id}/sent"), &deposit, &withdraw, 200),
        (format!("/v1/withdrawals/{id}/return"), &deposit, &withdraw, 200),
        (format!("/v1/transactions/{paid}/reversals"), &other, &deposit, 201),
    ] {
        for (key, status) in [(refused, 403), (allowed, status)] {
            api.key.clone_from(key);
            api.post(&path, "back", &json!({})).is(status, &json!({}));
        }
    }
}

fn a_transaction_needs_the_scopes_of_all_its_legs(api: &mut Api, cluster: &Cluster) {
    let (ann, shop) = (json!({"customer": "ann"}), json!({"merchant": "shop"}));
    let order = |fee: &str| {
        let goods =
            json!({"label": "goods", "payer": ann, "payee": shop, "amount": "90", "credit": true});
        let fee = json!({"label": "fee", "payer": shop, "payee": {"merchant": "platform"}, "amount": fee});
        json!({"account": ann, "currency": "GBP", "legs": [goods, fee]})
    };
    let line = json!({"account": ann, "lender": "shop", "limit": "50", "currency": "GBP"});
    for (scopes, of_line) in
        [("pay,refund,admin", 403), ("pay,credit", 403), ("refund,credit,accounts", 200)]
    {
        api.key = limited_key(cluster, scopes);
        api.post("/v1/transactions", "order", &order("10")).has_problem(403, "forbidden");
        api.post("/v1/credit-lines", "", &line).is(of_line, &json!({}));
    }
    api.key = limited_key(cluster, "pay,refund,credit");
    api.post("/v1/transactions", "order", &order("11")).has_problem(403, "amount_over_limit");
    let id = api.post("/v1/transactions", "order", &order("10")).is(201, &json!({})).field("id");
    let path = format!("/v1/transactions/{id}");
    api.get(&path).has_problem(403, "forbidden");

    api.key = new_key(cluster, "--merchant", "platform");
    let own = api.get(&path).is(200, &json!({"account": null, "is_complete": false})).json;
    assert!(own["legs"][0]["label"] == "fee" && own["legs"][1].is_null(), "{own}");
    api.post(&format!("{path}/reversals"), "own", &json!({})).has_problem(403, "forbidden");
}

#[test]
fn other_addresses_than_loopback_need_https() {
    let cluster = Cluster::up(SMALL);
    let refusal = cluster.refused(&["api", "serve", "--listen", "0.0.0.0:0"]);
    assert!(refusal.contains("needs a certificate"), "{refusal}");

    let [certificate, key, ca] = ["router-1/certificate.pem", "router-1/key.pem", "ca/ca.pem"]
        .map(|it| std::path::Path::new(cluster.dir()).join(it));
    let api = Api::start(&cluster, &["--certificate", shown(&certificate), "--key", shown(&key)]);
    assert!(api.url.starts_with("https://"));
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(ca).unwrap()).unwrap();
    let config = ClientConfig::builder().with_root_certificates(roots).with_no_client_auth();
    let tls = ClientConnection::new(Arc::new(config), SERVER_NAME.try_into().unwrap()).unwrap();
    let mut stream = StreamOwned::new(tls, std::net::TcpStream::connect(api.address()).unwrap());
    write!(stream, "GET /v1/assets HTTP/1.0\r\nAuthorization: Bearer {}\r\n\r\n", api.key).unwrap();
    let mut reply = String::new();
    stream.read_to_string(&mut reply).unwrap();
    assert!(
        reply.contains(" 200 OK") && reply.contains(r#"{"currency":"GBP","decimals":2}"#),
        "{reply}"
    );
}
