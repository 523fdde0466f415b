//! Turns on the features that plain payments do not need, and uses them during the faults.
//!
//! The cluster gets a charter, clearing, a policy, quotas, a regulator, a
//! dealer and an account with signers. Beside it run an observer with a warehouse and alerts, a
//! continuous backup, a store for old blocks, and a gateway with its index. The [`rounds`] use them.

mod rounds;

use std::fs;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tributary_testnet::reserve_address;

use crate::background::Background;
use crate::cluster::Cluster;
use crate::commands::{Commands, wait_until};
use crate::holders::{AUDITOR, AUDITOR_FOLDER, INSTITUTION};

/// The daily limit never applies, but every customer's payments count towards it.
const POLICY: &str = r#"
[[rule]]
name = "daily limit"
when = { currency = "GBP", paid_today_above = "900000000.00" }
then = "refuse"

[[rule]]
name = "fee"
when = { kind = "payment", currency = "CHF" }
then.fee = { to = "fees", fixed = "0.10" }
"#;

/// `{second}` is the directory of the second institution.
const SET_UP: &str = "\
assets add CHF --agent 1
assets add SEK
merchants open fees --currency CHF
merchants open cafe --currency CHF
merchants open bistro --currency SEK
merchants open supplier --currency GBP
merchants open seized --currency GBP
merchants open web --currency GBP
merchants open fx-eur --currency EUR --float 1000.00
merchants open fx-sek --currency SEK --float 1000.00
pay issuer fx-eur 1000000.00
pay issuer fx-sek 1000000.00
dealer allow
dealer register fx-eur fx-sek
accounts open acme --currency GBP
accounts open carl --currency GBP
accounts open wendy --currency GBP
pay issuer acme 1000000.00
pay issuer carl 1000000.00
pay issuer wendy 1000000.00
accounts open bea --currency CHF --cluster {second}
accounts open erin --currency EUR --cluster {second}
pay issuer bea 1000000.00 --cluster {second}
pay issuer erin 1000000.00 --cluster {second}
policy publish scheme.toml
policy release scheme@1
quotas set --default --per-second 100000";

/// The processes beside the cluster, and what the rounds need to know.
pub struct Features<'a> {
    cluster: &'a Cluster,
    /// The name of the first institution.
    first: String,
    gateway: SocketAddr,
    api_key: String,
    processes: Vec<Background>,
}

/// Gives the nodes of a stopped cluster a store for old blocks, and starts it with an observer.
pub fn start_cluster(cluster: &Cluster) -> Result<()> {
    cluster.run("backup new-key store.key")?;
    let [store, key] = ["packs", "store.key"].map(|name| cluster.directory().join(name));
    let section = format!(
        "\n[packs]\nstore = {store:?}\nkey = {key:?}\nkeep_hours = 0\npack_bytes = 65536\n\
         backup = '{AUDITOR}'\n"
    );
    for node in cluster.topology().nodes {
        let path = cluster.config(&node.name);
        fs::write(&path, fs::read_to_string(&path)? + &section)?;
    }
    cluster.run("cluster up --alerts").map(drop)
}

impl<'a> Features<'a> {
    /// The second institution and the auditor must be there.
    pub fn start(cluster: &'a Cluster, first: &str) -> Result<Self> {
        let write = |name: &str, text: &str| fs::write(cluster.directory().join(name), text);
        write("scheme.toml", POLICY)?;
        write("warrant.txt", "a warrant")?;
        write("rates.csv", "Date,SEK\n2026-01-02,10\n")?;
        for line in SET_UP.replace("{second}", INSTITUTION).lines() {
            cluster.run(line)?;
        }
        let key = |name: &str| cluster.run(&format!("keys new {name}.key"));
        let [one, two, judge] = [key("one")?, key("two")?, key("judge")?];
        cluster.run(&format!(
            "accounts set-signers acme --threshold 2 {} {}",
            one.trim(),
            two.trim()
        ))?;
        cluster
            .run(&format!("regulators appoint court {} --institutions {first}", judge.trim()))?;
        adopt_charter(cluster)?;

        let api_key = cluster.json("api keys create rounds --scopes pay,read")?;
        let api_key = api_key["key"].as_str().context("no API key")?.to_owned();
        let gateway = reserve_address()?;
        let lines = [
            ("gateway", format!("api serve --listen {gateway} --alerts alerts")),
            (
                "dealer",
                "dealer serve --rates rates.csv --any-age --spread 0% --quote-time 10m".into(),
            ),
            ("backup", format!("{} --follow", backup("create"))),
        ];
        let start = |(name, line): &(&str, String)| {
            let log = cluster.directory().join(format!("logs/{name}.log"));
            Background::start(cluster.command().args(line.split(' ')), &log)
        };
        let processes = lines.iter().map(start).collect::<Result<_>>()?;
        Ok(Self { cluster, first: first.to_owned(), gateway, api_key, processes })
    }

    /// Makes rounds until the clients stop, and finishes its last one. Returns how many there were.
    pub fn run(&self, mut commands: Commands<'_>, faults_last: Duration) -> Result<u64> {
        let mut count = 0;
        while count == 0 || !commands.log.is_over() {
            count += 1;
            self.round(&mut commands, count, faults_last)
                .with_context(|| format!("round {count}"))?;
        }
        Ok(count)
    }

    /// After the faults: the balances are those of so many rounds, and the observer, the warehouse and
    /// the backup agree with the chains.
    pub fn check(mut self, rounds: u64) -> Result<()> {
        self.processes.iter_mut().try_for_each(Background::check)?;
        self.check_balances(rounds)?;
        self.check_index(rounds)?;
        self.processes.clear();
        let cluster = self.cluster;
        cluster.run(&backup("create"))?;
        cluster.run(&backup("verify"))?;
        wait_until("the observer has the balances", rounds::STEP_WITHIN, || {
            let [observed, read] = ["--observer ", ""]
                .map(|it| cluster.run(&format!("{it}--output csv merchants list")));
            let (observed, read) = (observed?, read?);
            ensure!(observed == read, "it says\n{observed}\nbut the validators say\n{read}");
            Ok(())
        })?;
        cluster.run("warehouse verify --store warehouse --genesis genesis.json").map(drop)
    }
}

/// One member changes validators alone, so that the operator's commands stay the same.
fn adopt_charter(cluster: &Cluster) -> Result<()> {
    let keys = cluster.json(&format!("institutions keys {INSTITUTION}"))?;
    let batch_key = keys[0]["key"].as_str().context("the second institution has no key")?;
    cluster.run("charter init --out first.json")?;
    cluster.run(&format!(
        "charter init --out second.json --batch-key {batch_key} --cluster {INSTITUTION}"
    ))?;
    let proposal = cluster.json(&format!(
        "charter adopt first.json second.json --threshold 2 --require validators=1 \
         --auditor {AUDITOR_FOLDER}/certificate.pem --auditor observer/certificate.pem"
    ))?;
    let id = proposal["id"].as_str().context("the proposal has no id")?;
    cluster.run(&format!("approve {id} --cluster {INSTITUTION}")).map(drop)
}

fn backup(verb: &str) -> String {
    format!("--cluster {AUDITOR_FOLDER} backup {verb} backup --key store.key")
}
