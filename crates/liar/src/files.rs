//! The files of a node in a local cluster, and those that let it listen at another address.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use toml::Table;
use tributary_service::Topology;
use tributary_service::topology::NodeEntry;
use tributary_transport::Credentials;

pub const CONFIG: &str = "config.toml";
pub const TLS_FILES: [&str; 2] = ["certificate.pem", "key.pem"];
const TOPOLOGY: &str = "topology.toml";

#[derive(Clone)]
pub struct NodeFiles {
    pub cluster: PathBuf,
    pub name: String,
}

impl NodeFiles {
    pub fn new(cluster: &Path, name: &str) -> Self {
        Self { cluster: cluster.to_owned(), name: name.to_owned() }
    }

    pub fn folder(&self) -> PathBuf {
        self.cluster.join(&self.name)
    }

    pub fn entry(&self) -> Result<NodeEntry> {
        let topology = Topology::load(&self.cluster.join(TOPOLOGY))?;
        topology
            .node(&self.name)
            .cloned()
            .with_context(|| format!("there is no node {}", self.name))
    }

    pub fn credentials(&self, process: &str) -> Result<Credentials> {
        let [certificate, key] = TLS_FILES.map(|file| self.cluster.join(process).join(file));
        Ok(Credentials::load(&self.cluster.join("ca/ca.pem"), &certificate, &key)?)
    }

    /// Writes the cluster's present topology into `folder`, with these addresses for the node.
    pub fn write_view(&self, folder: &Path, address: SocketAddr, http: SocketAddr) -> Result<()> {
        let mut topology = Topology::load(&self.cluster.join(TOPOLOGY))?;
        if let Some(node) = topology.nodes.iter_mut().find(|it| it.name == self.name) {
            (node.address, node.http) = (address, http);
        }
        update(&folder.join(TOPOLOGY), &toml::to_string(&topology)?)
    }

    /// Writes the node's settings into `folder`, so that they name the topology there.
    pub fn write_config(&self, folder: &Path) -> Result<()> {
        let mut config: Table = fs::read_to_string(self.folder().join(CONFIG))?.parse()?;
        config.insert("topology".to_owned(), TOPOLOGY.into());
        update(&folder.join(CONFIG), &config.to_string())
    }
}

fn update(path: &Path, content: &str) -> Result<()> {
    if fs::read_to_string(path).is_ok_and(|present| present == content) {
        return Ok(());
    }
    tributary_files::replace(path, content, 0o644).with_context(|| path.display().to_string())
}
