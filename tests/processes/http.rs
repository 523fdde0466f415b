//! The HTTP API, as a shop in any language uses it.

#![cfg(test)]

mod access;
mod alerts;
mod bank;
mod bft;
mod clearing;
mod database;
mod events;
mod exchange;
mod faults;
mod http2;
mod index;
mod input;
mod iso20022;
mod keys;
mod legs;
mod live_screening;
mod marketplace;
mod money;
mod observer;
mod onboarding;
mod orders;
mod outage;
mod payees;
mod people;
mod policies;
mod records;
mod refusals;
mod replies;
mod screening;
mod service;
mod signers;
mod spellings;
mod statements;
mod texts;
mod webhooks;
mod withdrawals;

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};

use crate::cluster::{Cluster, SMALL};

/// A running gateway, and a key for it.
pub struct Api {
    gateway: Child,
    url: String,
    key: String,
    agent: ureq::Agent,
}

#[derive(Debug)]
pub struct Reply {
    status: u16,
    headers: ureq::http::HeaderMap,
    text: String,
    json: Value,
}

/// A small cluster with `shop`, `platform`, and `ann` who has 100.00.
fn market() -> (Api, Cluster) {
    let cluster = Cluster::up(SMALL);
    cluster.open_market();
    (Api::start(&cluster, &[]), cluster)
}

/// From `ann` to `shop`.
pub fn payment(amount: u64) -> Value {
    json!({"payer": "ann", "payee": "shop", "amount": amount.to_string(), "currency": "GBP"})
}

fn with(mut value: Value, more: &Value) -> Value {
    value.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    value
}

fn new_key(cluster: &Cluster, option: &str, value: &str) -> String {
    cluster.run(&["api", "keys", "create", "test", option, value]).trim().to_owned()
}

/// Starts `tributary api serve`, and returns it with the address that it logs.
pub fn start_gateway(mut serve: Command) -> (Child, String) {
    let mut gateway = serve.stderr(Stdio::piped()).spawn().expect("the gateway starts");
    let log = BufReader::new(gateway.stderr.take().expect("piped")).lines();
    let mut log = log.map_while(Result::ok).inspect(|line| eprintln!("{line}"));
    let url = log.find_map(|line| Some(line.split_once("listening at ")?.1.to_owned()));
    std::thread::spawn(|| log.count());
    (gateway, url.expect("the gateway listens"))
}

impl Api {
    pub fn start(cluster: &Cluster, options: &[&str]) -> Self {
        let mut command = cluster.command(&["api", "serve", "--listen", "127.0.0.1:0"]);
        command.args(options);
        Self::serve(cluster, command)
    }

    /// Runs the gateway of a directory from a file that has these further settings.
    fn with_settings(cluster: &Cluster, directory: &str, settings: &str) -> Self {
        let file = format!("{directory}/gateway.toml");
        let usual = "client = 'client.toml'\napi_keys = 'api-keys'\nlisten = '127.0.0.1:0'";
        std::fs::write(&file, format!("{usual}\n{settings}\n")).unwrap();
        Self::serve(cluster, cluster.command(&["run", "gateway", "--config", &file]))
    }

    fn serve(cluster: &Cluster, command: Command) -> Self {
        let key = new_key(cluster, "--scopes", "pay,refund,read,admin");
        let (gateway, url) = start_gateway(command);
        let agent = ureq::Agent::config_builder().http_status_as_error(false).proxy(None).build();
        Self { gateway, url, key, agent: agent.into() }
    }

    fn address(&self) -> &str {
        self.url.split_once("://").unwrap().1
    }

    /// Headers of the same name replace the key and the media type.
    fn send(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> Reply {
        let bearer = format!("Bearer {}", self.key);
        let usual = [("authorization", bearer.as_str()), ("content-type", "application/json")];
        let usual = usual.iter().filter(|it| headers.iter().all(|given| given.0 != it.0));
        let mut request =
            ureq::http::Request::builder().method(method).uri(self.url.clone() + path);
        for (name, value) in usual.chain(headers) {
            request = request.header(*name, *value);
        }
        let (head, mut body) = self.agent.run(request.body(body).unwrap()).unwrap().into_parts();
        let text = String::from_utf8_lossy(&body.read_to_vec().unwrap()).into_owned();
        let json = serde_json::from_str(&text).unwrap_or_default();
        Reply { status: head.status.as_u16(), headers: head.headers, text, json }
    }

    fn get(&self, path: &str) -> Reply {
        self.send("GET", path, &[], "")
    }

    /// An empty `key` sends no idempotency key.
    fn post(&self, path: &str, key: &str, body: &Value) -> Reply {
        let header = [("idempotency-key", key)];
        self.send("POST", path, if key.is_empty() { &[] } else { &header }, &body.to_string())
    }

    pub fn pay(&self, key: &str, body: &Value) -> Reply {
        self.post("/v1/payments", key, body)
    }

    #[track_caller]
    fn ann_has(&self, balance: u64) {
        self.get("/v1/customers/ann").is(200, &json!({"balance": balance.to_string()}));
    }
}

impl Drop for Api {
    fn drop(&mut self) {
        if let Err(error) = self.gateway.kill().and_then(|()| self.gateway.wait()) {
            eprintln!("cannot stop the gateway: {error}");
        }
    }
}

impl Reply {
    /// Checks the status, and that the body has these fields.
    #[track_caller]
    pub fn is(self, status: u16, fields: &Value) -> Self {
        assert_eq!(self.status, status, "{}", self.text);
        for (name, value) in fields.as_object().unwrap() {
            assert_eq!(&self.json[name], value, "{name} in {}", self.text);
        }
        self
    }

    #[track_caller]
    fn has_problem(self, status: u16, code: &str) -> Self {
        assert_eq!(self.headers["content-type"], "application/problem+json", "{}", self.text);
        self.is(
            status,
            &json!({"status": status, "code": code, "type": format!("/v1/problems/{code}")}),
        )
    }

    /// Checks a problem's `field`, and a part of its `detail`.
    #[track_caller]
    fn blames(self, field: &str, said: &str) -> Self {
        assert!(
            self.field("field") == field && self.field("detail").contains(said),
            "{}",
            self.text
        );
        self
    }

    #[track_caller]
    pub fn field(&self, name: &str) -> String {
        self.json[name].as_str().unwrap_or_else(|| panic!("{name} in {}", self.text)).to_owned()
    }
}
