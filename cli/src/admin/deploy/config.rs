//! The configuration files that `deploy join` writes.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use clap::Args;
use tributary_client::ProcessKind;
use tributary_service::{Address, Topology};
use tributary_transport::Role;

use super::bundle::Bundle;
use super::files::{BIRTH, CA, Holder, INSTITUTION_SEED, Request, VALIDATOR_SEED, seed_file};
use crate::admin::owner::Owner;
use crate::cluster::files::{PRIVATE_MODE, PUBLIC_MODE, read, replace};
use crate::exit::tell;

pub const GATEWAY: &str = "gateway.toml";
const HTTPS_FILES: [&str; 2] = ["fullchain.pem", "privkey.pem"];

#[derive(Debug, Args)]
pub struct GatewayArguments {
    /// For a gateway: its certificate for HTTPS. Without one it listens only on loopback.
    #[arg(long, value_name = "FILE", requires = "https_key")]
    https_certificate: Option<PathBuf>,
    /// The key of that certificate.
    #[arg(long, value_name = "FILE", requires = "https_certificate")]
    https_key: Option<PathBuf>,
    /// For a gateway: the address of its API. By default 0.0.0.0:8443, or 127.0.0.1:8080 without HTTPS.
    #[arg(long, value_name = "ADDRESS")]
    listen: Option<SocketAddr>,
    /// A file with the URL of the institution's PostgreSQL. Without it, this machine has an SQLite of its own.
    #[arg(long, value_name = "FILE")]
    database_url: Option<PathBuf>,
}

/// Writes the configuration of one machine.
pub struct Writer<'a> {
    pub request: &'a Request,
    pub bundle: &'a Bundle,
    /// With that of the ledger.
    pub topology: &'a Topology<Address>,
    pub data: &'a Path,
}

impl Writer<'_> {
    /// The text of a configuration, and the secret files that it names.
    pub fn config(&self, holder: Holder) -> Result<(String, Vec<String>)> {
        let (name, topology) = (self.request.name_of(holder), self.topology);
        let (mut secrets, mut replicas) = (vec![holder.key()], String::new());
        let process = format!("name = \"{name}\"\ntopology = \"topology.toml\"\n");
        let data = self.data.join(holder.stem());
        let data_dir = format!(
            "data_dir = {}\n",
            toml::Value::from(data.to_str().context("--data is not UTF-8")?)
        );
        let own = match holder {
            // It gets its replicas from the ledger.
            Holder::ShardNode | Holder::HfAggregator
                if self.bundle.topology.node(&name).is_none() =>
            {
                secrets.push(VALIDATOR_SEED.to_owned());
                format!("{process}{data_dir}validator_seed = \"{VALIDATOR_SEED}\"\n")
            }
            Holder::ShardNode | Holder::HfAggregator => {
                for place in topology.node(&name).iter().flat_map(|node| &node.replicas) {
                    let (chain, validator) = (place.chain, place.validator);
                    let key = seed_file(chain);
                    replicas += &format!(
                        "\n[[replica]]\nchain = {chain}\nvalidator = {validator}\nkey = \"{key}\"\n"
                    );
                    secrets.push(key);
                }
                let birth = self.bundle.birth.as_ref().map(|_| format!("birth = \"{BIRTH}\"\n"));
                format!("{process}{data_dir}{}", birth.unwrap_or_default())
            }
            Holder::Router => {
                secrets.push(INSTITUTION_SEED.to_owned());
                let router =
                    topology.router(&name).context("the topology lacks this machine's router")?;
                format!(
                    "{process}institution = {}\nsigning_key = \"{INSTITUTION_SEED}\"\n",
                    router.institution
                )
            }
            Holder::Relay => {
                let rank = topology.relays.iter().position(|relay| relay.name == name);
                format!("{process}rank = {}\n", rank.context("the topology lacks the relay")?)
            }
            Holder::Observer => format!(
                "{process}{data_dir}warehouse = {}\n",
                toml::Value::from(self.data.join("warehouse").to_string_lossy().as_ref())
            ),
            Holder::FrontEnd => {
                secrets.clear();
                self.client()?
            }
        };
        let (certificate, key) = (holder.certificate(), holder.key());
        let tls = format!("ca = \"{CA}\"\ncertificate = \"{certificate}\"\nkey = \"{key}\"");
        Ok((format!("{own}genesis = \"genesis.json\"\n\n[tls]\n{tls}\n{replicas}"), secrets))
    }

    /// It names this machine's router first, and then those of the topology file. Commands and gateways learn the
    /// others from the ledger.
    fn client(&self) -> Result<String> {
        let Some(Role::Institution(number)) = self.bundle.role_of(self.request, Holder::FrontEnd)
        else {
            anyhow::bail!("the topology has neither a router nor a gateway of this machine");
        };
        let own = self.topology.router(&self.request.name_of(Holder::Router));
        let first = own.or(self.topology.routers.iter().find(|it| it.institution == number));
        let first = first.with_context(|| format!("institution {number} has no router"))?;
        let others = self
            .bundle
            .topology
            .routers
            .iter()
            .filter(|it| it.institution == number && *it != first);
        let routers: Vec<_> =
            [first].into_iter().chain(others).map(|it| it.address.to_string()).collect();
        Ok(format!("institution = {number}\nrouters = {routers:?}\n"))
    }
}

impl GatewayArguments {
    /// Reads the named files, so that a wrong one is found before anything is written.
    pub fn check(&self) -> Result<()> {
        let files = [&self.https_certificate, &self.https_key, &self.database_url];
        files.into_iter().flatten().try_for_each(|file| read(file).map(drop))?;
        let is_local = self.listen.is_none_or(|address| address.ip().is_loopback());
        anyhow::ensure!(
            is_local || self.https_key.is_some(),
            "a gateway that listens beyond loopback needs --https-certificate"
        );
        Ok(())
    }

    /// Writes the files of a gateway, unless it has a configuration already.
    pub fn install(&self, root: &Path, request: &Request, data: &Path) -> Result<()> {
        if root.join(GATEWAY).exists() {
            return Ok(());
        }
        let give = |path: &Path| Owner::of(data).map_or(Ok(()), |owner| owner.give(path));
        let (mut https, mut listen) = (String::new(), SocketAddr::from(([127, 0, 0, 1], 8080)));
        if let Some((certificate, key)) =
            self.https_certificate.as_ref().zip(self.https_key.as_ref())
        {
            let [certificate_file, key_file] = HTTPS_FILES;
            replace(&root.join(certificate_file), &read(certificate)?, PUBLIC_MODE)?;
            replace(&root.join(key_file), &read(key)?, PRIVATE_MODE)?;
            give(&root.join(key_file))?;
            https =
                format!("\n[https]\ncertificate = \"{certificate_file}\"\nkey = \"{key_file}\"\n");
            listen = ([0, 0, 0, 0], 8443).into();
        }
        match &self.database_url {
            Some(file) => {
                tributary_database::Location::new(root, Some(read(file)?.trim()))?.save()?
            }
            None => tell(
                "The gateway has an SQLite of its own. To share names, keys and texts, use `database move`.",
            ),
        }
        give(&root.join(Holder::FrontEnd.key()))?;
        let (listen, (_, (_, http))) =
            (self.listen.unwrap_or(listen), request.process(ProcessKind::Gateway));
        let text = format!(
            "client = \"client.toml\"\ntopology = \"topology.toml\"\napi_keys = \"api-keys\"\n\
             listen = \"{listen}\"\nhttp = \"0.0.0.0:{}\"\n{https}",
            http.port()
        );
        replace(&root.join(GATEWAY), &text, PUBLIC_MODE)
    }
}
