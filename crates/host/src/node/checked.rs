//! A node's configuration with all files that it names, read and checked. No data have been
//! opened or written yet.

use std::sync::Arc;

use tributary_service::data_dir::{self, DataDirError};
use tributary_service::topology::{NodeEntry, NodeRole};
use tributary_transport::{Credentials, Role};

use crate::error::StartError;
use crate::node::cluster::{Cluster, HostedReplica};
use crate::node::config::NodeConfig;
use crate::node::node_keys::NodeKeys;

/// What a node starts from.
#[derive(Debug, Clone)]
pub struct Checked {
    pub config: NodeConfig,
    pub cluster: Arc<Cluster>,
    pub node: NodeEntry,
    pub hosted: Vec<HostedReplica>,
    pub keys: NodeKeys,
    pub credentials: Credentials,
}

impl Checked {
    /// Reads all files and checks them against each other.
    ///
    /// # Errors
    /// [`StartError`], one sentence that names the file or the rule.
    pub fn load(config: NodeConfig, role: NodeRole) -> Result<Self, StartError> {
        let cluster = Cluster::load(&config)?;
        let (node, hosted, keys) = cluster.node_with_keys(&config, role)?;
        let tls = &config.tls;
        let credentials = Credentials::load(&tls.ca, &tls.certificate, &tls.key)?;
        let identity = credentials.identity();
        if identity.role != Role::Node || identity.name != config.name {
            let (expected, found) = (config.name, identity.to_string());
            return Err(StartError::OtherIdentity { expected, found });
        }
        if let Some(packs) = &config.packs {
            packs.open()?;
        }
        credentials.trust().follow(&cluster.genesis);
        Ok(Self { config, cluster: Arc::new(cluster), node, hosted, keys, credentials })
    }

    /// The other nodes that host one of this node's chains.
    #[must_use]
    pub fn peers(&self) -> Vec<&NodeEntry> {
        let is_own = |chain| self.node.replicas.iter().any(|own| own.chain == chain);
        let others = self.cluster.topology.nodes.iter().filter(|it| it.name != self.node.name);
        others.filter(|it| it.replicas.iter().any(|place| is_own(place.chain))).collect()
    }

    /// Whether a replica still recovers from a lost disk.
    ///
    /// # Errors
    /// [`DataDirError::Io`].
    pub fn is_replacement(&self) -> Result<bool, DataDirError> {
        let has_unknown = data_dir::has_unknown_chains(&self.config.data_dir)?;
        self.node.replicas.iter().try_fold(has_unknown, |found, place| {
            Ok(found || data_dir::recovering_lost_disk(&self.config.data_dir, place.chain)?)
        })
    }
}
