//! Starts and stops a relay.

use std::path::Path;

use thiserror::Error;
use tributary_ledger::Genesis;
use tributary_service::topology::{RelayEntry, TopologyError};
use tributary_service::topology_file::TopologyFile;
use tributary_service::{Supervisor, Topology};
use tributary_transport::{
    BindError, Credentials, CredentialsError, Endpoint, NodeLinks, Renewal, RevocationFile,
    RevocationFileError, Role, Trust,
};
use tributary_types::ChainId;

use crate::channels::Channels;
use crate::config::RelayConfig;
use crate::health::{self, WatchedChannels};

/// Why a relay does not start. Each message is one sentence.
#[derive(Debug, Error)]
pub enum StartError {
    #[error("genesis {path}: {reason}")]
    Genesis { path: String, reason: String },
    #[error(transparent)]
    Topology(#[from] TopologyError),
    #[error("topology: there is no relay named {0}")]
    UnknownRelay(String),
    #[error("topology: no node hosts chain {0}")]
    ChainWithoutNode(ChainId),
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    #[error("the certificate is of {found}, this is relay {expected}")]
    OtherIdentity { expected: String, found: String },
    #[error(transparent)]
    Bind(#[from] BindError),
    #[error(transparent)]
    Trust(#[from] RevocationFileError),
}

/// A configuration, and the content of all files that it names.
#[derive(Debug)]
pub struct LoadedConfig {
    pub config: RelayConfig,
    genesis: Genesis,
    topology: Topology,
    credentials: Credentials,
    /// The entry of this relay in the topology.
    pub entry: RelayEntry,
}

impl LoadedConfig {
    /// Reads all files and checks that they fit together.
    ///
    /// # Errors
    /// [`StartError`] with the file or the rule.
    pub fn load(config: RelayConfig) -> Result<Self, StartError> {
        let genesis = load_genesis(&config.genesis)?;
        let topology = Topology::load_as(&config.topology, &config.name)?;
        let unknown = || StartError::UnknownRelay(config.name.clone());
        let entry = topology.relay(&config.name).cloned().ok_or_else(unknown)?;
        let without_node =
            genesis.chains.iter().find(|chain| topology.nodes_of(chain.id).is_empty());
        if let Some(chain) = without_node {
            return Err(StartError::ChainWithoutNode(chain.id));
        }
        let tls = &config.tls;
        let credentials = Credentials::load(&tls.ca, &tls.certificate, &tls.key)?;
        let identity = credentials.identity();
        if identity.role != Role::Relay || identity.name != config.name {
            let (expected, found) = (config.name, identity.to_string());
            return Err(StartError::OtherIdentity { expected, found });
        }
        Ok(Self { config, genesis, topology, credentials, entry })
    }
}

/// A running relay. Its tasks end with the runtime.
pub struct Relay {
    channels: WatchedChannels,
    pub(crate) endpoint: Endpoint,
}

impl Relay {
    /// Starts all tasks on the current runtime.
    ///
    /// # Errors
    /// [`StartError`] if no local port can be opened, or the stored trust list cannot be read.
    pub fn start(loaded: &LoadedConfig, supervisor: &Supervisor) -> Result<Self, StartError> {
        let LoadedConfig { config, genesis, topology, credentials, .. } = loaded;
        credentials.trust().follow(genesis);
        let stored = config.tls.trust_file(&config.name);
        let stored = RevocationFile::open_for_charter(stored, credentials.trust())?;
        let endpoint = Endpoint::client(credentials)?.with_typed_errors();
        supervisor.task("trust list", async { Err::<(), _>(stored.run().await) });
        let links = NodeLinks::new(endpoint.clone());
        let started =
            Channels::start(genesis, topology.clone(), config.rank, links, supervisor.clone());
        let channels = started.watched.subscribe();
        let file = TopologyFile::new(config.topology.clone());
        run_forever(supervisor, "topology", started.follow(file));
        supervisor.task("certificates", Renewal::new(&endpoint, None).run());
        run_forever(
            supervisor,
            "channel ages",
            health::watch(channels.clone(), config.age_alarm_ms),
        );
        Ok(Self { channels, endpoint })
    }

    /// Closes the connections, so that the nodes need not wait for a timeout. Another relay, or
    /// this one after a restart, repeats the deliveries under way.
    pub async fn stop(self) {
        self.endpoint.close().await;
    }

    /// The certificates that the relay refuses.
    #[must_use]
    pub const fn revocations(&self) -> &Trust {
        self.endpoint.trust()
    }

    /// The state of all channels, for the readiness check.
    #[must_use]
    pub fn channels(&self) -> &WatchedChannels {
        &self.channels
    }
}

/// Starts a task that must run as long as the process.
pub(crate) fn run_forever(
    supervisor: &Supervisor,
    name: &str,
    task: impl Future<Output = ()> + Send + 'static,
) -> tokio::task::JoinHandle<()> {
    supervisor.task(name, async move {
        task.await;
        Err::<(), _>("ended before the process")
    })
}

fn load_genesis(path: &Path) -> Result<Genesis, StartError> {
    let failed = |reason: String| StartError::Genesis { path: path.display().to_string(), reason };
    let text = std::fs::read(path).map_err(|error| failed(error.to_string()))?;
    Genesis::from_json(&text).map_err(|error| failed(error.to_string()))
}
