//! Turns on the features that plain payments do not need, and uses them during the faults.
//!
//! The cluster gets a charter, clearing, a policy, quotas, a regulator, a
//! dealer and an account with signers. Beside it run an observer with a warehouse and alerts, a
//! continuous backup, a store for old blocks, and a gateway with its index. The [`rounds`] use them.

mod rounds;
mod services;

use std::fs;
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tributary_client::{ChainId, Client};
use tributary_testnet::reserve_address;

use self::services::Services;
use crate::cluster::Cluster;
use crate::commands::{Commands, wait_until};
use crate::holders::{AUDITOR, AUDITOR_FOLDER, INSTITUTION};

/// How many names are tried to find one on a certain chain.
const NAMES_TRIED: u32 = 256;

/// The daily limit never applies, but every customer's payments count towards it. Only the customers of
/// the rounds have levels.
const POLICY: &str = r#"
[[rule]]
name = "daily limit"
when = { currency = "GBP", paid_today_above = "900000000.00" }
then = "refuse"

[[rule]]
name = "fee"
when = { kind = "payment", currency = "CHF" }
then.fee = { to = "fees", fixed = "0.10" }

[[rule]]
name = "largest payment"
when = { payer_level = "1", currency = "GBP", amount_above = "50.00" }
then = "refuse"

[[rule]]
name = "monthly limit"
when = { payer_level = "2", currency = "GBP", paid_this_month_above = "2.50" }
then = "refuse"

[[rule]]
name = "transfer fee"
when = { payer_level = "1..2", kind = "transfer", currency = "GBP" }
then.fee = { to = "supplier", fixed = "0.10" }
"#;

/// `{second}` is the directory of the second institution, and `{frozen}` a name on the chain of dora.
const SET_UP: &str = "\
assets add CHF --agent 1
assets add SEK
merchants open fees --currency CHF
merchants open cafe --currency CHF
merchants open bistro --currency SEK
merchants open supplier --currency GBP
merchants open web --currency GBP
merchants open fx-eur --currency EUR --float 1000.00
merchants open fx-sek --currency SEK --float 1000.00
pay issuer fx-eur 1000000.00
pay issuer fx-sek 1000000.00
dealer allow
dealer register fx-eur fx-sek
accounts open acme --currency GBP
accounts open dora --currency GBP
accounts open {frozen} --currency GBP
pay issuer acme 1000000.00
pay issuer dora 1000000.00
accounts freeze {frozen}
accounts open bea --currency CHF --cluster {second}
accounts open erin --currency EUR --cluster {second}
pay issuer bea 1000000.00 --cluster {second}
pay issuer erin 1000000.00 --cluster {second}
policy publish scheme.toml
policy release scheme@1
accounts level dora 1
quotas set --default --per-second 100000";

/// The processes beside the cluster, and what the rounds need to know.
pub struct Features<'a> {
    cluster: &'a Cluster,
    client: &'a Client,
    /// The name of the first institution.
    first: String,
    /// The name of a frozen customer.
    frozen: String,
    gateway: SocketAddr,
    api_key: String,
    services: Mutex<Services>,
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
    pub fn start(cluster: &'a Cluster, client: &'a Client) -> Result<Self> {
        let first = client.genesis().institutions[0].name.to_string();
        let home = chain_of(client, "dora")?;
        let frozen = name_on(client, "frozen", |chain| chain == home)?;
        let write = |name: &str, text: &str| fs::write(cluster.directory().join(name), text);
        write("scheme.toml", POLICY)?;
        write("warrant.txt", "a warrant")?;
        write("rates.csv", "Date,SEK\n2026-01-02,10\n")?;
        for line in SET_UP.replace("{second}", INSTITUTION).replace("{frozen}", &frozen).lines() {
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
        let services = Mutex::new(Services::start(cluster, gateway)?);
        Ok(Self { cluster, client, first, frozen, gateway, api_key, services })
    }

    /// Makes rounds and kills the [`services`] meanwhile. Returns the number of rounds.
    pub fn run(&self, mut commands: Commands<'_>, faults_last: Duration) -> Result<u64> {
        let using = commands.fork();
        std::thread::scope(|scope| {
            let rounds = scope.spawn(|| self.make_rounds(using, faults_last));
            self.services().disturb(commands, faults_last, || rounds.is_finished())?;
            rounds.join().expect("a round panicked")
        })
    }

    fn services(&self) -> MutexGuard<'_, Services> {
        self.services.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Goes on until the clients stop, and finishes its last round.
    fn make_rounds(&self, mut commands: Commands<'_>, faults_last: Duration) -> Result<u64> {
        let mut count = 0;
        while count == 0 || !commands.log.is_over() {
            count += 1;
            self.round(&mut commands, count, faults_last)
                .with_context(|| format!("round {count}"))?;
        }
        Ok(count)
    }

    /// After the faults: the balances are those of so many rounds, and the observer, the warehouse and
    /// the backup agree with the chains. Returns how often a service was killed.
    pub fn check(self, rounds: u64) -> Result<usize> {
        self.services().check()?;
        self.check_balances(rounds)?;
        self.check_index(rounds)?;
        let kills = self.services.into_inner().unwrap_or_else(PoisonError::into_inner).finish()?;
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
        cluster.run("warehouse verify --store warehouse --genesis genesis.json")?;
        Ok(kills)
    }
}

fn chain_of(client: &Client, customer: &str) -> Result<ChainId> {
    Ok(client.chain_of(client.place_user(&customer.parse()?, client.genesis().assets[0].id)))
}

/// A customer's name on a wanted chain, or on any if the operator has drained the wanted ones.
fn name_on(client: &Client, prefix: &str, is_wanted: impl Fn(ChainId) -> bool) -> Result<String> {
    for name in (0..NAMES_TRIED).map(|number| format!("{prefix}-{number}")) {
        if is_wanted(chain_of(client, &name)?) {
            return Ok(name);
        }
    }
    Ok(prefix.to_owned())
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
