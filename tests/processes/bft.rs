//! Chains under the Byzantine-tolerant engine: an operator's whole work, and a validator that lies.

mod switch;

use std::fs;
use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::{Value, json};
use tributary_liar::Liar;

use crate::backup::Vault;
use crate::cluster::{Cluster, program, wait_until};
use crate::http::{Api, payment};

/// Chain 1 has the users, and chain 2 is the HF chain.
const ONE_CHAIN: &[&str] = &["--engine", "bft", "--chains", "1", "--relays", "1"];
const WAIT: Duration = Duration::from_secs(120);

impl Cluster {
    /// A field of each chain in `status`.
    fn of_chains(&self, field: &str) -> Vec<Value> {
        let status = self.json(&["status", "--wait", "120"]);
        status["chains"].as_array().expect("chains").iter().map(|it| it[field].clone()).collect()
    }

    /// The node comes back with an empty disk, and is ready on return.
    fn replace_disk(&self, node: &str) {
        self.signal(node, Signal::SIGSTOP);
        fs::remove_dir_all(self.path().join(node).join("data")).expect("removed");
        let config = format!("{}/{node}/config.toml", self.dir());
        self.says(&format!("run shard-node --config {config} --create-data replacement"), 0, &[]);
        self.signal(node, Signal::SIGKILL);
        self.wait_ready();
    }

    /// Fetches a proof of what a command reads, and verifies it with the genesis alone.
    #[track_caller]
    fn check_proof(&self, read: &str) {
        let proof = format!("{}/proof.json", self.dir());
        self.says(&format!("{read} --proof {proof}"), 0, &[]);
        self.says(&format!("verify {proof} --genesis {}/genesis.json", self.dir()), 0, &[]);
    }
}

#[test]
fn a_shop_is_paid_once_through_a_kill_a_drain_a_lost_disk_growth_and_a_restore() {
    let cluster = Cluster::up(ONE_CHAIN);
    cluster.open_market();
    let (api, vault) = (Api::start(&cluster, &[]), Vault::new(&cluster));
    let stream = api.stream("merchant=shop", "");
    let pay =
        |pence: u64| api.pay(&pence.to_string(), &payment(pence)).is(201, &json!({})).field("id");
    let first = pay(1);
    api.pay("1", &payment(99)).is(422, &json!({"code": "key_reused"}));
    api.pay("dear", &payment(20_000)).is(402, &json!({"code": "insufficient_funds"}));

    // The proposer stays dead until the payment is made.
    cluster.signal("supervisor", Signal::SIGSTOP);
    cluster.kill_leader(1);
    pay(2);
    cluster.signal("supervisor", Signal::SIGCONT);
    assert_eq!(cluster.of_chains("tolerated_liars"), [1; 2]);

    let drained = cluster.elected(1);
    cluster.says(&format!("node drain {drained}"), 0, &["may be stopped"]);
    pay(3);
    cluster.says(&format!("node resume {drained}"), 0, &[]);

    // Without another validator, the vote of the one with the new disk is needed.
    cluster.replace_disk("shard-3");
    cluster.signal("shard-1", Signal::SIGSTOP);
    pay(4);
    cluster.signal("shard-1", Signal::SIGCONT);

    cluster.says("validator remove 0 --chain 1", 1, &[]);
    cluster.says("validator replace 0 --chain 1", 0, &["safe to switch it off"]);
    pay(5);
    cluster.says("chain add --engine bft", 0, &[]);
    cluster.says("chain drain 1 --into 3", 0, &["3 active 16384"]);
    let moved = pay(6);
    assert_eq!(pay(1), first);
    let paid = stream.filter(|event| event["type"] == "payment.committed").take(6);
    let amounts: Vec<_> = paid.map(|event| event["data"]["amount"].clone()).collect();
    assert_eq!(amounts, ["1", "2", "3", "4", "5", "6"]);
    assert_eq!(cluster.json(&["evidence", "list"]), json!([]));

    fs::copy(cluster.path().join("topology.toml"), vault.path("auditor/topology.toml")).unwrap();
    let backup = vault.create(&cluster);
    cluster.says(&vault.line("salvage", "salvaged"), 0, &["chain 3 ", "its books balance"]);
    pay(1_000);
    drop(api);
    cluster.stop();
    vault.restore_over(&cluster, &backup);
    cluster.start(&[]);
    cluster.says(&format!("refund {first}"), 0, &[]);
    cluster.check_proof(&format!("payment {moved}"));
    cluster.says("account ann", 0, &["balance 99.80 GBP"]);
    cluster.says("merchants --settled", 0, &["0.20 GBP"]);
    cluster.says("books", 0, &["3 chains balance"]);
    assert_eq!(cluster.of_chains("engine"), ["bft"; 3]);
}

#[test]
fn a_key_in_two_processes_harms_no_payment_and_leaves_evidence_that_verifies_offline() {
    let cluster = Cluster::up(ONE_CHAIN);
    cluster.open_market();
    let liar = Liar::with_twin(cluster.path(), "shard-2", &program()).unwrap();
    let mut payments = 0;
    wait_until("the twins sign two things", WAIT, || {
        cluster.says("pay ann shop 0.01", 0, &["committed"]);
        payments += 1;
        cluster.json(&["evidence", "list"]) != json!([])
    });
    cluster.says("status --wait 120", 0, &["signed two"]);
    assert_eq!(cluster.json(&["account", "ann"])["balance"], (10_000 - payments).to_string());
    for found in cluster.json(&["evidence", "list"]).as_array().unwrap() {
        assert_eq!((&found["chain"], &found["node"]), (&json!(1), &json!("shard-2")));
    }
    let file = format!("{}/evidence.json", cluster.dir());
    cluster.says(&format!("evidence export --chain 1 --validator 1 {file}"), 0, &[]);
    cluster.says("validator replace 1 --chain 1", 0, &["safe to switch it off"]);
    drop(liar);
    cluster.says("books", 0, &["2 chains balance"]);
    cluster.stop();

    let verify = format!("proofs verify {file} --genesis {}/genesis.json", cluster.dir());
    cluster.says(&verify, 0, &["validator 1 of chain 1 signed two"]);
    let evidence: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    fs::write(&file, evidence.to_string().replace(r#""validator":1"#, r#""validator":2"#)).unwrap();
    cluster.says(&verify, 1, &[]);
}
