//! The holders of further certificates: a second institution and an auditor, each with a router of
//! its own, and merchants. The nemesis does not kill these routers.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use tributary_client::{Client, ClientConfig, InstitutionId};
use tributary_testnet::reserve_address;
use tributary_transport::authority::CertificateAuthority;
use tributary_transport::{Identity, Role};

use crate::background::Background;
use crate::cluster::Cluster;

/// The name of the second institution, and of its folder.
pub const INSTITUTION: &str = "bravo";
pub const AUDITOR: &str = "anna";
pub const AUDITOR_FOLDER: &str = "auditor";
const NUMBER: u32 = 2;
const VALIDITY_DAYS: u32 = 365;

/// A router that is not in the cluster's topology. It is killed when dropped.
pub struct OwnRouter {
    /// It has `router.toml` and `client.toml`.
    pub folder: PathBuf,
    _process: Background,
}

/// A router's own copy of the cluster's topology.
pub struct TopologyCopy {
    folder: PathBuf,
    /// The router's own entry.
    entry: String,
}

impl TopologyCopy {
    /// Copies the cluster's file if that has changed.
    pub fn refresh(&self) -> Result<()> {
        let text = fs::read_to_string(self.folder.join("../topology.toml"))? + &self.entry;
        let (path, draft) = (self.folder.join("topology.toml"), self.folder.join("topology.new"));
        if fs::read_to_string(&path).ok().as_ref() != Some(&text) {
            fs::write(&draft, text)?;
            fs::rename(draft, path)?;
        }
        Ok(())
    }
}

impl OwnRouter {
    pub fn of_auditor(cluster: &Cluster) -> Result<(Self, TopologyCopy)> {
        let folder = issue(cluster, &format!("auditor {AUDITOR}"), AUDITOR_FOLDER)?;
        Self::start(cluster, TopologyCopy { folder, entry: String::new() })
    }

    /// Also registers the institution.
    pub fn of_institution(cluster: &Cluster) -> Result<(Self, TopologyCopy)> {
        let (root, folder) = (cluster.directory(), cluster.directory().join(INSTITUTION));
        fs::create_dir(&folder)?;
        let key = cluster.run(&format!("institutions new-key {INSTITUTION}/seed"))?;
        cluster.run(&format!("institutions add {INSTITUTION} --key {}", key.trim()))?;
        let read = |file: &str| fs::read_to_string(root.join(file));
        let authority = CertificateAuthority::load(&read("ca/ca.pem")?, &read("ca/ca.key.pem")?)?;
        let configure = |file: &str, role, settings: String| {
            let identity = Identity { role, name: INSTITUTION.to_owned() };
            let issued = authority.issue(&identity, VALIDITY_DAYS)?;
            let config = format!(
                "{settings}\ninstitution = {NUMBER}\ngenesis = '../genesis.json'\n\
                 [tls]\nca = '../ca/ca.pem'\ncertificate = '{file}.pem'\nkey = '{file}.key'\n"
            );
            [("pem", issued.certificate_pem), ("key", issued.key_pem), ("toml", config)]
                .iter()
                .try_for_each(|(end, text)| fs::write(folder.join(format!("{file}.{end}")), text))
                .context("cannot write a configuration")
        };
        let address = reserve_address()?;
        let http = reserve_address()?;
        let (id, name) = (InstitutionId::new(NUMBER), format!("name = '{INSTITUTION}'"));
        let settings = format!("{name}\nsigning_key = 'seed'\ntopology = 'topology.toml'");
        configure("router", Role::Router(id), settings)?;
        configure("client", Role::Institution(id), format!("routers = ['{address}']"))?;
        let entry = format!(
            "\n[[router]]\n{name}\ninstitution = {NUMBER}\naddress = '{address}'\nhttp = '{http}'\n"
        );
        Self::start(cluster, TopologyCopy { folder, entry })
    }

    fn start(cluster: &Cluster, copy: TopologyCopy) -> Result<(Self, TopologyCopy)> {
        copy.refresh()?;
        let (folder, mut command) = (copy.folder.clone(), cluster.command());
        command.args(["run", "router", "--config"]).arg(folder.join("router.toml"));
        let process = Background::start(command, &folder.join("router.log"))?;
        Ok((Self { folder, _process: process }, copy))
    }
}

/// `holder` follows `certificates issue`. Returns the new folder, which is in the cluster's.
pub fn issue(cluster: &Cluster, holder: &str, folder: &str) -> Result<PathBuf> {
    cluster.run(&format!("certificates issue {holder} --out {folder}"))?;
    Ok(cluster.directory().join(folder))
}

pub fn config(folder: &Path) -> Result<ClientConfig> {
    Ok(ClientConfig::load(&folder.join("client.toml"))?)
}

pub async fn connect(folder: &Path) -> Result<Client> {
    Client::connect(config(folder)?).await.with_context(|| folder.display().to_string())
}
