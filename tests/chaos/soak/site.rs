//! The processes of the soak test: a cluster with an archive and a warehouse, PostgreSQL, two
//! gateways, a continuous backup, and the receiver of a webhook.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::net::SocketAddr;
use std::ops::Deref;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use nix::sys::signal::Signal;
use tributary_testnet::{Postgres, faketime_library, reserve_address, shifted_clock};

use super::receiver::Receiver;
use super::shop::{CUSTOMERS, KEPT_SECONDS, agent};
use crate::background::Background;
use crate::cluster::Cluster;
use crate::commands::wait_until;

/// The limit for a process to start, or to catch up.
pub const WAIT: Duration = Duration::from_secs(300);
/// Beyond every retention below, and the 24 hours of a key.
const LEAP: Duration = Duration::from_hours(4 * 24);
const GATEWAYS: [&str; 2] = ["gateway-1", "gateway-2"];
/// The shortest retentions that a gateway accepts.
const GATEWAY_SETTINGS: &str = "client = 'client.toml'
api_keys = 'api-keys'
acts_retention_days = 1
texts_retention_days = 3
index.retention_days = 1
webhooks.allow = ['127.0.0.1/32']";
/// A pack of the default size would close only at the end of the hour.
const ARCHIVE_SETTINGS: &str =
    "[packs]\nstore = '../packs'\nkey = '../store.key'\nkeep_hours = 0\npack_bytes = 4194304\n";

pub struct Site<'a> {
    cluster: &'a mut Cluster,
    pub postgres: Postgres,
    pub receiver: Receiver,
    pub gateways: [SocketAddr; 2],
    pub backup_http: SocketAddr,
    pub api_key: String,
    /// The processes that the cluster's supervisor does not start.
    services: Mutex<BTreeMap<&'static str, Background>>,
}

impl Deref for Site<'_> {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        self.cluster
    }
}

impl<'a> Site<'a> {
    /// Keys go to disk early, because the limit of keys is only twice the number of `requests`.
    pub fn new(cluster: &'a mut Cluster, requests: u64) -> Result<Self> {
        let postgres = Postgres::create(&std::env::temp_dir(), &[])?;
        cluster.run("cluster up --chains 2 --no-shortcuts --warehouse")?;
        let mut file = OpenOptions::new();
        let file = file.write(true).create_new(true).mode(0o600);
        let mut file = file.open(cluster.directory().join("database.toml"))?;
        writeln!(file, "url = '{}'", postgres.url())?;
        cluster.run("backup new-key store.key")?;
        cluster.run("certificates issue auditor backup --out auditor")?;
        let keys_max = 2 * (requests + u64::from(CUSTOMERS));
        cluster.run(&format!(
            "rules set --keys-max {keys_max} --key-period-max 24h \
             --hold-period-max {KEPT_SECONDS}s --refund-period {KEPT_SECONDS}s"
        ))?;
        let api_key = cluster.run("api keys create shop --scopes pay,refund,read,admin")?;
        let gateways = [reserve_address()?, reserve_address()?];
        for (name, address) in GATEWAYS.into_iter().zip(gateways) {
            let settings = format!("listen = '{address}'\n{GATEWAY_SETTINGS}\n");
            fs::write(cluster.directory().join(format!("{name}.toml")), settings)?;
        }
        let (receiver, api_key) = (Receiver::start()?, api_key.trim().to_owned());
        let (backup_http, services) = (reserve_address()?, Mutex::default());
        let site = Self { cluster, postgres, receiver, gateways, backup_http, api_key, services };
        site.stop()?;
        site.give_archive()?;
        site.start_processes("")?;
        Ok(site)
    }

    /// Adds the archive to the settings of the nodes that lack it, and returns their names.
    fn give_archive(&self) -> Result<Vec<String>> {
        let mut changed = Vec::new();
        for name in self.nodes().into_iter().chain(["observer".to_owned()]) {
            let settings = fs::read_to_string(self.config(&name))?;
            if !settings.contains("[packs]") {
                fs::write(self.config(&name), format!("{settings}\n{ARCHIVE_SETTINGS}"))?;
                changed.push(name);
            }
        }
        Ok(changed)
    }

    fn start_processes(&self, log_suffix: &str) -> Result<()> {
        self.start()?;
        let gateways = GATEWAYS.map(|name| (name, format!("run gateway --config {name}.toml")));
        let follow = backup(&format!("create --follow --http {}", self.backup_http));
        for (name, line) in gateways.into_iter().chain([("backup", follow)]) {
            let mut command = self.command();
            command.args(line.split(' '));
            let log = self.directory().join(format!("logs/{name}{log_suffix}.log"));
            let service = Background::start(command, &log)?;
            self.services().insert(name, service);
        }
        self.wait_for_gateways()
    }

    /// Starts everything again, with all clocks [`LEAP`] ahead.
    pub fn leap(&mut self) -> Result<()> {
        let library = faketime_library().context("libfaketime is not installed")?;
        let environment = shifted_clock(&library, LEAP.as_secs().into());
        self.services().clear();
        self.stop()?;
        self.postgres.kill();
        self.postgres.environment.clone_from(&environment);
        self.cluster.environment = environment;
        self.postgres.start();
        self.start_processes("-after-leap")
    }

    fn nodes(&self) -> Vec<String> {
        self.topology().nodes.into_iter().map(|node| node.name).collect()
    }

    fn services(&self) -> MutexGuard<'_, BTreeMap<&'static str, Background>> {
        self.services.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The name and the id of every process of Tributary. Fails if a service has ended by itself.
    pub fn pids(&self) -> Result<Vec<(String, u32)>> {
        let supervised = |name: String| Some((name.clone(), self.pid(&name)?.cast_unsigned()));
        let mut pids: Vec<_> = self.processes().into_iter().filter_map(supervised).collect();
        for (name, service) in self.services().iter_mut() {
            service.check()?;
            pids.push(((*name).to_owned(), service.id()));
        }
        Ok(pids)
    }

    /// Ends a process, and waits until its successor is ready. A service is always killed.
    pub fn restart(&self, name: &str, signal: Signal) -> Result<()> {
        let restarted = self.services().get_mut(name).map(Background::restart);
        if let Some(restarted) = restarted {
            return restarted.and_then(|()| self.wait_for_gateways());
        }
        let before = self.pid(name);
        ensure!(self.signal(name, signal), "{name} does not run");
        wait_until(&format!("{name} starts again"), WAIT, || {
            self.pid(name).filter(|pid| Some(*pid) != before).map(drop).context("it has not")
        })?;
        self.wait_until_ready()
    }

    /// On a busy machine, a node can take longer to catch up than `cluster up` waits.
    pub fn wait_until_ready(&self) -> Result<()> {
        wait_until("all processes are ready", WAIT, || self.start())
    }

    /// Restarts a node as docs/operate/upgrading.md says.
    fn restart_drained(&self, name: &str) -> Result<()> {
        let drain = || self.run(&format!("node drain {name}")).map(drop);
        wait_until("the cluster can spare the node", WAIT, drain)?;
        self.restart(name, Signal::SIGTERM)?;
        self.run(&format!("node resume {name}")).map(drop)
    }

    /// Installs another program, as a package does, and restarts one process after the other.
    pub fn upgrade(&self, program: &Path) -> Result<()> {
        fs::rename(program, self.program())?;
        let nodes = self.nodes();
        for (name, _) in self.pids()? {
            if nodes.contains(&name) {
                self.restart_drained(&name)?;
            } else {
                self.restart(&name, Signal::SIGTERM)?;
            }
        }
        self.run("rules upgrade").map(drop)
    }

    /// A local cluster's new nodes have the default settings, and its auditors learn no topology.
    pub fn add_shard(&self) -> Result<()> {
        self.run("chains add --take-share")?;
        let root = self.directory();
        fs::copy(root.join("topology.toml"), root.join("auditor/topology.new"))?;
        fs::rename(root.join("auditor/topology.new"), root.join("auditor/topology.toml"))?;
        self.give_archive()?.iter().try_for_each(|node| self.restart_drained(node))
    }

    fn wait_for_gateways(&self) -> Result<()> {
        self.gateways.iter().try_for_each(|address| {
            wait_until("a gateway listens", WAIT, || {
                Ok(agent().get(format!("http://{address}/v1/openapi.json")).call().map(drop)?)
            })
        })
    }
}

pub fn backup(verb: &str) -> String {
    format!("--cluster auditor backup {verb} backup --key store.key")
}

/// The values of a process's metric whose labels contain this text.
pub fn metric(http: SocketAddr, name: &str, label: &str) -> Result<Vec<f64>> {
    let text = agent().get(format!("http://{http}/metrics")).call()?.body_mut().read_to_string()?;
    let lines = text.lines().filter(|line| line.starts_with(name) && line.contains(label));
    lines.map(|line| Ok(line.rsplit(' ').next().unwrap_or(line).parse()?)).collect()
}
