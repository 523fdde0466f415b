//! Starts a relay: one [`ChannelRelay`] for each ordered pair of chains, one task that delivers to
//! each chain, and one link to each node.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use thiserror::Error;
use tokio::sync::mpsc;
use tributary_ledger::Genesis;
use tributary_service::topology::{RelayEntry, TopologyError};
use tributary_service::{Supervisor, Topology};
use tributary_transport::{
    BindError, Credentials, CredentialsError, Endpoint, Expected, PeerLink, Renewal, Revocations,
    Role, RoleKind,
};
use tributary_types::ChainId;

use crate::chain_client::ChainClient;
use crate::channel_relay::ChannelRelay;
use crate::config::RelayConfig;
use crate::destination::{self, DELIVERY_QUEUE_MAX};
use crate::health::{self, ChannelHealth};
use crate::verify::Verifier;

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
        let topology = Topology::load(&config.topology)?;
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
    channels: Vec<Arc<ChannelHealth>>,
    endpoint: Endpoint,
}

impl Relay {
    /// Starts all tasks on the current runtime.
    ///
    /// # Errors
    /// [`StartError::Bind`] if no local port can be opened.
    pub fn start(loaded: &LoadedConfig, supervisor: &Supervisor) -> Result<Self, StartError> {
        let LoadedConfig { config, genesis, topology, credentials, .. } = loaded;
        let endpoint = Endpoint::client(credentials)?;
        let chains = connect_chains(&endpoint, genesis, topology);
        let cluster = genesis.hash();
        let mut channels = Vec::new();
        for destination in &chains {
            let (sender, delivery_queue) = mpsc::channel(DELIVERY_QUEUE_MAX);
            let name = format!("delivery to chain {}", destination.chain());
            let delivering = destination::run(Arc::clone(destination), delivery_queue);
            run_forever(supervisor, &name, delivering);
            for source in chains.iter().filter(|source| source.chain() != destination.chain()) {
                let (from, to) = (source.chain(), destination.chain());
                let Some(validators) = genesis.validator_set(from) else { continue };
                let health = Arc::new(ChannelHealth::new(from, to));
                channels.push(Arc::clone(&health));
                let channel_relay = ChannelRelay {
                    source: Arc::clone(source),
                    destination: Arc::clone(destination),
                    delivery_queue: sender.clone(),
                    verifier: Verifier::new(cluster, from, to, validators),
                    rank: config.rank,
                    health,
                };
                run_forever(supervisor, &format!("channel {from} to {to}"), channel_relay.run());
            }
        }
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
    pub const fn revocations(&self) -> &Revocations {
        self.endpoint.revocations()
    }

    /// The state of all channels, for the readiness check.
    #[must_use]
    pub fn channels(&self) -> &[Arc<ChannelHealth>] {
        &self.channels
    }
}

/// Starts a task that must run as long as the process.
fn run_forever(
    supervisor: &Supervisor,
    name: &str,
    task: impl Future<Output = ()> + Send + 'static,
) {
    supervisor.task(name, async move {
        task.await;
        Err::<(), _>("ended before the process")
    });
}

/// Connects to the replicas of every chain. Chains on the same node share one link.
fn connect_chains(
    endpoint: &Endpoint,
    genesis: &Genesis,
    topology: &Topology,
) -> Vec<Arc<ChainClient>> {
    let mut links: BTreeMap<&str, PeerLink> = BTreeMap::new();
    for node in &topology.nodes {
        let expected = Expected::named(RoleKind::Node, &node.name);
        links.insert(&node.name, endpoint.connect(node.address, expected));
    }
    let replicas_of = |chain: ChainId| {
        let nodes = topology.nodes_of(chain).into_iter();
        let links = nodes.filter_map(|(validator, node)| {
            Some((validator, links.get(node.name.as_str())?.clone()))
        });
        Arc::new(ChainClient::new(chain, links.collect()))
    };
    genesis.chains.iter().map(|chain| replicas_of(chain.id)).collect()
}

fn load_genesis(path: &Path) -> Result<Genesis, StartError> {
    let failed = |reason: String| StartError::Genesis { path: path.display().to_string(), reason };
    let text = std::fs::read(path).map_err(|error| failed(error.to_string()))?;
    let genesis: Genesis =
        serde_json::from_slice(&text).map_err(|error| failed(error.to_string()))?;
    genesis.validate().map_err(|error| failed(error.to_string()))?;
    Ok(genesis)
}
