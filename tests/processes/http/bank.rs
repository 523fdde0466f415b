//! An institution of a local cluster, with a gateway that has further settings.

use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use tokio::runtime::Runtime;
use tributary_client::messages::Reply;
use tributary_client::{Client, ClientConfig};

use super::Api;
use crate::cluster::Cluster;
use crate::versions::Programs;

pub const TWO_BANKS: &[&str] = &["--chains", "2", "--relays", "1", "--institutions", "alpha,bravo"];

pub struct Bank<'a> {
    pub api: Api,
    cluster: &'a Cluster,
    directory: String,
}

impl<'a> Bank<'a> {
    pub fn start(cluster: &'a Cluster, name: &str, settings: &str) -> Self {
        Self::in_directory(cluster, format!("{}/institutions/{name}", cluster.dir()), settings)
    }

    pub fn in_directory(cluster: &'a Cluster, directory: String, settings: &str) -> Self {
        let api = Api::with_settings(cluster, &directory, settings);
        let mut bank = Self { api, cluster, directory };
        bank.use_key("--scopes pay,refund,read,admin,messages");
        bank
    }

    /// Starts the gateway of these programs with the same settings, database and API key.
    pub fn second_gateway(&self, programs: &Programs) -> Self {
        let arguments = ["run", "gateway", "--config", &format!("{}/gateway.toml", self.directory)];
        let mut api = Api::serve(
            self.cluster,
            programs.command("tributary", self.cluster.path(), &arguments),
        );
        api.key.clone_from(&self.api.key);
        Self { api, cluster: self.cluster, directory: self.directory.clone() }
    }

    pub fn use_key(&mut self, rights: &str) {
        let line = format!("api keys create test {rights} --cluster {}", self.directory);
        self.api.key = self.cluster.run(&Vec::from_iter(line.split(' '))).trim().to_owned();
    }

    /// As [`Cluster::says`]. The names in `line` have `_` for a blank, which a check takes alike.
    #[track_caller]
    pub fn says(&self, line: &str, code: i32, parts: &[&str]) {
        self.cluster.says(&format!("{line} --cluster {}", self.directory), code, parts);
    }

    /// Returns the account's id. `kind` is `customers` or `merchants`.
    pub fn open(&self, kind: &str, name: &str, display_name: Option<&str>, minor: u64) -> String {
        let account = json!({"name": name, "currency": "GBP", "display_name": display_name});
        let id =
            self.api.post(&format!("/v1/{kind}"), "", &account).is(201, &json!({})).field("id");
        if minor > 0 {
            let deposit = json!({"kind": "issue", "payee": id, "amount": minor.to_string(), "currency": "GBP"});
            self.api.pay("deposit", &deposit).is(201, &json!({}));
        }
        id
    }

    #[track_caller]
    pub fn has(&self, customer: &str, minor: u64) {
        self.api
            .get(&format!("/v1/customers/{customer}"))
            .is(200, &json!({"balance": minor.to_string()}));
    }

    pub fn client(&self, runtime: &Runtime) -> Client {
        let config =
            ClientConfig::load(format!("{}/client.toml", self.directory).as_ref()).unwrap();
        runtime.block_on(Client::connect(config)).unwrap()
    }

    /// Approves payments of up to 50.00. Returns the questions that it gets.
    pub fn approve(&self, runtime: &Runtime) -> Arc<Mutex<Vec<Value>>> {
        let (client, topics) = (self.client(runtime), ["payment.approve".parse().unwrap()]);
        let mut subscription = runtime.block_on(client.messages().subscribe(&topics)).unwrap();
        let questions = Arc::<Mutex<Vec<Value>>>::default();
        let asked = Arc::clone(&questions);
        runtime.spawn(async move {
            loop {
                let incoming = subscription.next().await;
                let question: Value = serde_json::from_slice(&incoming.message().body).unwrap();
                let is_refusal =
                    question["amount"].as_str().unwrap().parse::<u64>().unwrap() > 5_000;
                asked.lock().unwrap().push(question);
                if let Err(error) =
                    incoming.answer(Reply { is_refusal, body: "too much".into() }).await
                {
                    eprintln!("the payer no longer waits: {error}");
                }
            }
        });
        questions
    }
}
