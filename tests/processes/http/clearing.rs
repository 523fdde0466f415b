//! Clearing by HTTP: what members, the agent and merchants see and may order.

use std::fs;
use std::net::SocketAddr;
use std::time::Duration;

use serde_json::{Value, json};
use tributary_testnet::reserve_address;

use super::webhooks::{LOOPBACK, Receiver};
use super::{Api, Reply, new_key, with};
use crate::backup::Vault;
use crate::cluster::{Cluster, SMALL, eventually, metrics, wait_until};

const WAIT: Duration = Duration::from_secs(120);
const EVENTS: &str = "/v1/clearing-events";
const SCOPES: &str = "pay,read,admin,settle";

/// An institution with its gateway.
struct Member<'a> {
    api: Api,
    cluster: &'a Cluster,
    directory: String,
    http: SocketAddr,
}

impl<'a> Member<'a> {
    fn start(cluster: &'a Cluster, name: &str) -> Self {
        let directory = format!("{}/institutions/{name}", cluster.dir());
        let http = reserve_address().unwrap();
        let api = Api::with_settings(cluster, &directory, &format!("http = '{http}'"));
        let mut member = Self { api, cluster, directory, http };
        member.use_key(&format!("--scopes {SCOPES}"));
        member
    }

    fn run(&self, line: &str) -> String {
        let words: Vec<_> =
            ["--cluster", &self.directory].into_iter().chain(line.split(' ')).collect();
        self.cluster.run(&words)
    }

    fn use_key(&mut self, rights: &str) {
        self.api.key = self.run(&format!("api keys create test {rights}")).trim().to_owned();
    }

    fn open(&self, kind: &str, name: &str, currency: &str) -> String {
        let account = json!({"name": name, "currency": currency});
        done(|| self.api.post(&format!("/v1/{kind}"), "", &account)).field("id")
    }

    fn verifies(&self, path: &str) {
        let file = format!("{}/proof.json", self.directory);
        fs::write(&file, self.api.get(path).is(200, &json!({})).text).unwrap();
        self.run(&format!("proofs verify {file}"));
    }

    fn predicts(&self, payment: &Value, refusal: &str) {
        wait_until(refusal, WAIT, || {
            self.api.post("/v1/dry-runs", "", payment).json["refusal"] == refusal
        });
    }
}

/// Repeats as an SDK does.
#[track_caller]
fn done(send: impl Fn() -> Reply) -> Reply {
    eventually("an outcome", WAIT, || Some(send()).filter(|it| it.status < 429)).is(201, &json!({}))
}

fn cover(key: &str, member: &str, amount: &str) -> Value {
    json!({"key": key, "currency": "CHF", "member": member, "purpose": "add_cover", "amount": amount})
}

fn issue(payee: &str, amount: &str, currency: &str) -> Value {
    json!({"kind": "issue", "payee": payee, "amount": amount, "currency": currency})
}

/// One field of each item, with blanks between them.
fn column(list: &Value, pointer: &str) -> String {
    let fields = list.as_array().unwrap().iter().filter_map(|it| it.pointer(pointer)?.as_str());
    fields.collect::<Vec<_>>().join(" ")
}

#[test]
fn a_member_is_warned_refused_and_settled_and_sees_only_its_own_figures() {
    let cluster =
        Cluster::up(&["--chains", "2", "--relays", "1", "--institutions", "alpha,bravo,charlie"]);
    let [mut alpha, bravo] = ["alpha", "bravo"].map(|name| Member::start(&cluster, name));
    bravo.api.get("/v1/positions").is(200, &json!({"data": []}));
    bravo.api.get("/v1/windows?currency=GBP").has_problem(404, "not_found");
    alpha.run("assets add CHF --agent alpha");
    let stream = bravo.api.stream_at(EVENTS, "");
    let wire = |body: &Value| alpha.api.post("/v1/wires", "", body);
    for (key, member) in [("a", "alpha"), ("b", "bravo"), ("b", "bravo")] {
        done(|| wire(&cover(key, member, "900")));
    }
    wire(&cover("b", "bravo", "901")).has_problem(422, "key_reused");
    wire(&cover("c", "delta", "1")).blames("member", "no institution");
    wire(&cover(" c", "bravo", "1")).blames("key", "blanks");
    wire(&with(cover("c", "bravo", "1"), &json!({"window": 1}))).blames("purpose", "no `window`");
    bravo.api.post("/v1/wires", "", &cover("c", "bravo", "1")).has_problem(403, "forbidden");

    let shop = alpha.open("merchants", "shop", "CHF");
    bravo.open("customers", "ann", "CHF");
    done(|| bravo.api.pay("top-up", &issue("ann", "5000", "CHF")));
    let order = json!({"payer": "ann", "payee": shop, "amount": "700", "currency": "CHF"});
    done(|| bravo.api.pay("1", &order));
    check_warnings(&alpha, &bravo);
    bravo.predicts(&order, "no_headroom");
    let refused = bravo.api.pay("2", &order).has_problem(429, "no_headroom");
    assert!(
        refused.headers.contains_key("retry-after") && refused.json["outcome"] == "not_accepted"
    );
    done(|| wire(&cover("c", "bravo", "600")));
    done(|| bravo.api.pay("2", &order));
    bravo.api.ann_has(3_600);
    let positions =
        |member: &Member<'_>| column(&member.api.get("/v1/positions").json["data"], "/position");
    assert_eq!([&alpha, &bravo].map(positions), ["1400 -1400 0", "-1400"]);

    settle_a_window(&alpha, &bravo);
    assert_eq!(positions(&alpha), "0 0 0");
    let events = bravo.api.get(EVENTS).json["data"].clone();
    let types =
        "wire.confirmed headroom.low wire.confirmed window.closed window.line wire.confirmed";
    assert_eq!(column(&events, "/type"), types);
    assert_eq!(json!(stream.take(6).collect::<Vec<_>>()), events);
    let after = |query: &str| bravo.api.get(&format!("{EVENTS}?limit=1&{query}"));
    let text = |place: usize, field| events[place][field].as_str().unwrap();
    after(&format!("after={}", text(2, "cursor")))
        .is(200, &json!({"data": [events[3]], "has_more": true}));
    assert_eq!(
        after(&format!("from={}", text(3, "timestamp"))).json["data"][0]["timestamp"],
        text(3, "timestamp")
    );
    after("from=now").is(200, &json!({"data": []}));
    after("after=c999").has_problem(400, "cluster_refused");
    assert_eq!(column(&json!(bravo.api.events("").0), "/type"), ["payment.committed"; 3].join(" "));
    a_transaction_needs_headroom_for_all_its_legs(&bravo, &shop);
    assert_eq!(positions(&alpha), "200 -200 0");
    check_supply_and_rights(&mut alpha, &bravo);
}

/// Bravo's cover is 15.00.
fn a_transaction_needs_headroom_for_all_its_legs(bravo: &Member<'_>, shop: &str) {
    let send = |amount: &str| {
        let ann = json!({"customer": "ann"});
        let legs = ["goods", "tip"].map(
            |it| json!({"label": it, "payer": ann, "payee": {"merchant": shop}, "amount": amount}),
        );
        let order = json!({"account": ann, "currency": "CHF", "legs": legs});
        bravo.api.post("/v1/transactions", amount, &order)
    };
    done(|| send("100"));
    send("700").has_problem(429, "no_headroom");
    bravo.api.ann_has(3_400);
}

fn check_warnings(alpha: &Member<'_>, bravo: &Member<'_>) {
    let has_gauge = |member: &Member<'_>, name: &str, value| {
        let line = format!("tributary_clearing_{name}{{currency=\"CHF\"}} {value}\n");
        wait_until(&line, WAIT, || metrics(member.http).contains(&line));
    };
    for (name, own, agents) in
        [("headroom", 2, 16), ("position", -7, 7), ("cover", 9, 9), ("headroom_low", 1, 0)]
    {
        has_gauge(bravo, name, own);
        has_gauge(alpha, name, agents);
    }
    let rules = include_str!("../../../deploy/monitoring/alerts.yml").split_whitespace();
    for metric in rules.filter(|it| it.starts_with("tributary_clearing_")) {
        assert!(metrics(bravo.http).contains(&format!("{metric}{{")), "{metric}");
    }
    wait_until("the finding", WAIT, || {
        bravo.run("status --wait 60").contains("headroom of bravo is down to 2.00 CHF")
    });
    let low = json!({"member": "bravo", "headroom": "200", "is_low": true});
    let day = bravo.api.get("/v1/headroom?currency=CHF").is(200, &low).json["day"].clone();
    assert_eq!(day.as_array().unwrap().last().unwrap()["lowest"], "200");
    alpha.api.get("/v1/headroom?currency=CHF&member=bravo").is(200, &low);
    alpha.api.get("/v1/headroom?currency=CHF&member=charlie").is(200, &json!({"cover": "0"}));
    bravo.api.get("/v1/headroom?currency=CHF&member=alpha").has_problem(403, "forbidden");
}

fn settle_a_window(alpha: &Member<'_>, bravo: &Member<'_>) {
    let franc = json!({"currency": "CHF"});
    wait_until("the report", WAIT, || {
        bravo.api.get("/v1/headroom?currency=CHF").json["position"] == "-1400"
    });
    for _ in 0..2 {
        let closed =
            done(|| alpha.api.post("/v1/windows", "", &json!({"currency": "CHF", "number": 1})));
        assert_eq!(column(&closed.json["lines"], "/net"), "1400 -1400 0");
    }
    wait_until("the release", WAIT, || {
        alpha.api.post("/v1/windows/1/releases", "", &franc).json["lines"][0]["transfer"]
            == "released"
    });
    alpha.api.post("/v1/windows/2/releases", "", &franc).has_problem(404, "not_found");
    let file = |format| bravo.api.get(&format!("/v1/windows/1?currency=CHF&format={format}"));
    assert_eq!(column(&file("json").json["lines"], "/member"), "bravo");
    bravo
        .api
        .get("/v1/windows?currency=CHF")
        .is(200, &json!({"data": [file("json").json], "next": null}));
    assert!(file("csv").text.ends_with(",bravo,1400,0,0,-1400,2,0,due,\n"));
    assert!(file("pacs.009").text.contains(r#"Ccy="CHF">14.00<"#));
    check_agents_export(alpha);
    bravo.verifies("/v1/windows/1/proof?currency=CHF");
    for member in ["bravo", "alpha"] {
        let wire = json!({"key": member, "currency": "CHF", "member": member, "purpose": "settle", "window": 1});
        done(|| alpha.api.post("/v1/wires", "", &wire));
    }
    file("pacs.009").has_problem(404, "not_found");
}

fn check_agents_export(alpha: &Member<'_>) {
    let export = |banks: &str| {
        fs::write(format!("{}/settlement.toml", alpha.directory), banks).unwrap();
        alpha.api.get("/v1/windows/1?currency=CHF&format=pacs.009")
    };
    let own = "alpha = { bic = 'ALPHCHZZ', accounts.CHF = '1' }";
    export("alpha = 1").has_problem(503, "unavailable");
    assert!(export(own).text.contains("no CHF account of bravo"));
    let xml = export(&format!("{own}\nbravo = {{ bic = 'BRAVCHZZ', accounts.CHF = '2' }}")).text;
    assert!(xml.contains("<NbOfTxs>1<") && xml.contains("<BICFI>BRAVCHZZ<"), "{xml}");
}

fn check_supply_and_rights(alpha: &mut Member<'_>, bravo: &Member<'_>) {
    alpha.run("assets add SEK --issuer bravo --supply 10.00");
    for member in [&*alpha, bravo] {
        member.open("customers", "bob", "SEK");
    }
    done(|| bravo.api.pay("3", &issue("bob", "600", "SEK")));
    bravo.predicts(&issue("bob", "401", "SEK"), "no_headroom");
    bravo
        .api
        .post("/v1/dry-runs", "", &issue("bob", "400", "SEK"))
        .is(200, &json!({"refusal": null}));
    alpha.predicts(&issue("bob", "1", "SEK"), "unauthorized");

    alpha.use_key("--scopes pay,refund,read,admin,govern");
    alpha.api.post("/v1/wires", "", &cover("d", "bravo", "1")).has_problem(403, "forbidden");
    alpha.use_key("--merchant shop");
    for path in ["positions", "headroom", "windows", "windows/1", "windows/1/proof"] {
        alpha.api.get(&format!("/v1/{path}?currency=CHF")).has_problem(403, "forbidden");
    }
    for path in ["/v1/schemes", EVENTS] {
        alpha.api.get(path).has_problem(403, "forbidden");
    }
    alpha.api.get("/v1/assets/SEK/supply").is(200, &json!({"supply": "600", "supply_max": "1000"}));
    alpha.verifies("/v1/assets/SEK/supply/proof");
    alpha.api.get("/v1/assets/CHF/supply/proof").has_problem(404, "not_found");
}

#[test]
fn a_restore_ends_the_cursors_of_clearing_and_no_id_names_two_events() {
    let cluster = Cluster::up(SMALL);
    cluster.says("assets add CHF --agent 1", 0, &[]);
    let (mut api, vault, receiver) =
        (Api::start(&cluster, LOOPBACK), Vault::new(&cluster), Receiver::start());
    api.key = new_key(&cluster, "--scopes", SCOPES);
    let webhook = |more| api.post("/v1/webhooks", "", &with(json!({"url": receiver.url}), &more));
    webhook(json!({"after": "c0"})).blames("after", "own cursors");
    webhook(json!({"clearing": true, "chain": 1})).blames("clearing", "no `customer`");
    webhook(json!({"clearing": true})).is(201, &json!({"clearing": true}));
    let wire = |key| done(|| api.post("/v1/wires", "", &cover(key, "1", "5")));
    let taken_up_to = |key: &str| {
        wait_until(key, WAIT, || {
            column(&json!(receiver.taken(1)), "/data/wire/key").ends_with(key)
        });
        receiver.taken(1)
    };
    wire("kept");
    let backup = vault.create(&cluster);
    wire("lost");
    let mut taken = taken_up_to("lost");
    for key in ["second", "third"] {
        let (lost, count) = (taken.last().unwrap().clone(), taken.len());
        let cursor = lost["cursor"].as_str().unwrap();
        let mut stream = api.stream_at(EVENTS, cursor);
        cluster.stop();
        vault.restore_over(&cluster, &backup);
        cluster.start(&[]);
        wire(key);
        taken = taken_up_to(key);
        assert_eq!((stream.next(), &taken[count]["type"]), (None, &json!("cluster.restored")));
        assert_ne!(taken.last().unwrap()["id"], lost["id"]);
        let refused = api
            .get(&format!("{EVENTS}?after={cursor}"))
            .is(400, &json!({"restore": taken[count]["restore"]}));
        api.get(&format!("{EVENTS}?after={}", refused.field("resume")))
            .is(200, &json!({"data": taken[count + 1..]}));
        assert_eq!(
            column(&api.get(EVENTS).json["data"], "/id"),
            column(&json!([taken[0], taken.last()]), "/id")
        );
    }
    assert_eq!(api.get("/v1/schemes").json["data"][0]["awaits_wires"], true);
    wait_until("the finding", WAIT, || {
        cluster.run(&["status", "--wait", "60"]).contains("must enter the wires")
    });
    cluster.says("clearing resume", 1, &["--since TIME --paid-in AMOUNT"]);
    let totals = "--since 2020-01-01T00:00:00Z --paid-in 0.10 --paid-out 0.00 --last-window 0";
    cluster.says(&format!("clearing resume {totals}"), 0, &["Windows can close"]);
}
