//! A small cluster, its gateway and a dealer, for the tasks that need real ones.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::command::{self, program};

/// Under callgrind on a slow machine, a start can take more than a minute.
const GATEWAY_WAIT: Duration = Duration::from_secs(300);
const POLL: Duration = Duration::from_millis(50);
const SERVE: &str = "api serve --listen 127.0.0.1:0 --allow-webhooks 127.0.0.0/8";

/// It is stopped, with its gateway and dealer, when it is dropped.
pub struct Cluster {
    tributary: PathBuf,
    folder: PathBuf,
    services: Vec<Child>,
}

pub struct Gateway {
    pub url: String,
    /// It has all scopes.
    pub key: String,
    pub pid: u32,
}

impl Cluster {
    pub fn up(tributary: &Path, folder: &Path) -> Result<Self> {
        Self::up_with(tributary, folder, "--chains 2")
    }

    pub fn up_with(tributary: &Path, folder: &Path, options: &str) -> Result<Self> {
        let cluster =
            Self { tributary: tributary.into(), folder: folder.into(), services: Vec::new() };
        let mut up =
            cluster.command(&[], &format!("cluster up {options} --replicas 1 --relays 1 --dir"));
        command::read(up.arg(folder))?;
        Ok(cluster)
    }

    /// `under` is a program that runs the gateway, with its arguments, or empty.
    pub fn start_gateway(&mut self, under: &[&str], options: &[&str]) -> Result<Gateway> {
        let mut create = self.command(
            &[],
            "api keys create tests --scopes pay,refund,read,admin,credit,settle,compliance,alerts,messages",
        );
        let key = command::read(&mut create)?.trim().to_owned();
        let log = self.folder.join("gateway.log");
        let started =
            self.command(under, SERVE).args(options).stderr(File::create(&log)?).spawn()?;
        self.services.push(started);
        let gateway = self.services.last_mut().expect("one was just added");
        let mut text = String::new();
        let url = command::poll(POLL, GATEWAY_WAIT, || {
            let ended = gateway.try_wait()?;
            text = fs::read_to_string(&log)?;
            ensure!(ended.is_none(), "it has ended");
            let rest = text.split_once("listening at ").map_or("", |(_, rest)| rest);
            Ok(rest.split_once('\n').map(|(url, _)| url.to_owned()))
        });
        let url = url.with_context(|| format!("the gateway does not start:\n{text}"))?;
        Ok(Gateway { url, key, pid: gateway.id() })
    }

    /// It changes pounds and euros at 0.80 GBP for a euro, less 0.4 %. It has prices a moment later.
    pub fn start_dealer(&mut self) -> Result<()> {
        for words in [
            "merchants open fx-gbp --currency GBP --float 100.00",
            "merchants open fx-eur --currency EUR --float 100.00",
            "pay issuer fx-gbp 1000.00",
            "pay issuer fx-eur 1000.00",
            "dealer allow",
            "dealer register fx-gbp fx-eur",
        ] {
            command::read(&mut self.command(&[], words))?;
        }
        let (rates, log) = (self.folder.join("rates.csv"), self.folder.join("dealer.log"));
        fs::write(&rates, "Date,GBP\n2026-01-02,0.80\n")?;
        let mut serve =
            self.command(&[], "dealer serve --spread 0.4% --quote-time 30m --any-age --rates");
        self.services.push(serve.arg(rates).stderr(File::create(log)?).spawn()?);
        Ok(())
    }

    /// Starts a process of the stopped cluster without its supervisor, and returns its id.
    pub fn start_process(&mut self, under: &[&str], role: &str, name: &str) -> Result<u32> {
        let log = File::create(self.folder.join(format!("{name}.log")))?;
        let mut run = self.command(under, &format!("run {role} --config"));
        let process = run.arg(self.folder.join(name).join("config.toml")).stderr(log).spawn()?;
        let pid = process.id();
        self.services.push(process);
        Ok(pid)
    }

    /// Kills all processes that were started without the supervisor.
    pub fn kill_services(&mut self) {
        for mut service in self.services.drain(..) {
            if let Err(error) = service.kill().and_then(|()| service.wait()) {
                eprintln!("cannot stop the process {}: {error}", service.id());
            }
        }
    }

    pub fn command(&self, under: &[&str], words: &str) -> Command {
        let mut command = match under.split_first() {
            Some((runner, arguments)) => {
                let mut command = program(runner);
                command.args(arguments).arg(&self.tributary);
                command
            }
            None => program(&self.tributary),
        };
        command.env("TRIBUTARY_CLUSTER", &self.folder).args(words.split(' '));
        command
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.kill_services();
        if let Err(error) = command::read(&mut self.command(&[], "cluster down")) {
            eprintln!("cannot stop the cluster: {error:#}");
        }
    }
}
