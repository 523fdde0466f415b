//! Starts and stops a router, and connects its parts.
//!
//! ```text
//!  front-ends ─▶ FrontEndHandler ─▶ BatchQueue ─▶ BatchSender ─▶ ChainClient ─▶ leader
//!                                                      (task)            ▲
//!                                                                leader::follow (task)
//! ```
//!
//! Each chain has one task for each batch queue, and one that finds its leader. One more task
//! follows the route table (`routes::follow`), and one the signing key's entry in the registry. All tasks run as long as the router.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;

use thiserror::Error;
use tokio::sync::watch;
use tributary_ledger::genesis::Genesis;
use tributary_service::topology_file::TopologyFile;
use tributary_service::{Supervisor, Topology, keys};
use tributary_transport::{
    BindError, Credentials, Endpoint, Listener, NodeLinks, Renewal, Role, UnixSockets,
};
use tributary_types::{ChainId, InstitutionId, SigningKey};

use crate::admission::AdmissionControl;
use crate::batch_queue::Signer;
use crate::chain_client::ChainClient;
use crate::chains::{ChainStarter, Chains, follow_cancelled};
use crate::features::messages::Messages;
use crate::frontend::FrontEndHandler;
use crate::metric::RequestMetrics;
use crate::routes::{self, Routes};
use crate::settings::{ProofSettings, RouterLimits};
use crate::signing_key::KeyWatch;
use crate::status::StatusSources;

/// Everything that a router needs to start.
#[derive(Debug)]
pub struct LoadedConfig<Key = SigningKey> {
    /// The institution whose front-ends the router serves, and a registered key that signs its
    /// batches. `None` for an auditor's router, which only reads.
    pub institution: Option<(InstitutionId, Key)>,
    pub credentials: Credentials,
    pub genesis: Genesis,
    pub topology: Topology,
    /// Where later topologies come from.
    pub topology_file: Option<TopologyFile>,
    /// Address for front-ends.
    pub listen: SocketAddr,
    /// Whether front-ends on the same machine may connect by UNIX sockets.
    pub shortcuts: UnixSockets,
    pub limits: RouterLimits,
    pub proofs: ProofSettings,
}

impl<Key: Into<keys::Signer>> LoadedConfig<Key> {
    fn with_signer(self) -> LoadedConfig<keys::Signer> {
        LoadedConfig {
            institution: self.institution.map(|(institution, key)| (institution, key.into())),
            credentials: self.credentials,
            genesis: self.genesis,
            topology: self.topology,
            topology_file: self.topology_file,
            listen: self.listen,
            shortcuts: self.shortcuts,
            limits: self.limits,
            proofs: self.proofs,
        }
    }
}

/// Why a router does not start.
#[derive(Debug, Error)]
pub enum StartError {
    #[error("the certificate is of {found}, expected a router of institution {expected}")]
    OtherRole { expected: InstitutionId, found: String },
    #[error("the certificate is of {0}, but a router without `institution` needs an auditor's")]
    NoAuditor(String),
    #[error("the genesis has no HF chain")]
    NoHfChain,
    #[error("the topology has no replica of chain {0}")]
    NoReplica(ChainId),
    #[error(transparent)]
    Bind(#[from] BindError),
    /// The operating system does not report the address of the open socket.
    #[error("listening address: {0}")]
    Address(std::io::Error),
}

/// A running router.
#[derive(Debug)]
pub struct Router {
    listener: Listener,
    handler: Arc<FrontEndHandler>,
    address: SocketAddr,
    /// Opens the connections to nodes.
    endpoint: Endpoint,
    key: Option<Arc<KeyWatch>>,
}

impl Router {
    /// Starts all tasks under `supervisor` and listens for front-ends.
    ///
    /// # Errors
    /// [`StartError`]. No task keeps running then.
    pub fn start(config: LoadedConfig, supervisor: &Supervisor) -> Result<Self, StartError> {
        Self::start_with(config, supervisor)
    }

    /// Like [`Router::start`], also for a key in a device.
    ///
    /// # Errors
    /// [`StartError`].
    pub fn start_with(
        config: LoadedConfig<impl Into<keys::Signer>>,
        supervisor: &Supervisor,
    ) -> Result<Self, StartError> {
        Self::start_with_signer(config.with_signer(), supervisor)
    }

    /// Not generic, so the router is compiled in this crate and not in the unoptimized command line.
    fn start_with_signer(
        config: LoadedConfig<keys::Signer>,
        supervisor: &Supervisor,
    ) -> Result<Self, StartError> {
        let LoadedConfig { institution, credentials, genesis, topology, .. } = config;
        let LoadedConfig { listen, shortcuts, limits, topology_file, .. } = config;
        let identity = credentials.identity();
        let (role, found) = (identity.role, identity.to_string());
        let cluster = genesis.hash();
        let signer = match institution {
            Some((institution, key)) if role == Role::Router(institution) => {
                let (key, device) = key.into_fields();
                Some(Arc::new(Signer { cluster, institution, key, device }))
            }
            Some((expected, _)) => return Err(StartError::OtherRole { expected, found }),
            None if role == Role::Auditor => None,
            None => return Err(StartError::NoAuditor(found)),
        };
        credentials.trust().follow(&genesis);
        let endpoint = Endpoint::client(&credentials)?.with_typed_errors();
        if let Some(spec) = genesis.chains.iter().find(|it| topology.nodes_of(it.id).is_empty()) {
            return Err(StartError::NoReplica(spec.id));
        }
        let hf_chain = genesis.chain(genesis.hf_chain()).ok_or(StartError::NoHfChain)?.id;
        let (routes, (chains, queues)) =
            (Arc::new(Routes::new(genesis)), watch::channel(Chains::new()));
        let handler = Arc::new(FrontEndHandler {
            cluster,
            routes,
            hf_chain,
            queues_per_chain: limits.queues_per_chain,
            admission: AdmissionControl::new(role, &limits, topology.chains().len()),
            queues,
            nodes: watch::Sender::default(),
            messages: signer.as_deref().and_then(|it| Messages::new(it, &endpoint, &limits)),
            metrics: RequestMetrics::new(),
            gateways: Default::default(),
        });
        let listener = Listener::bind(listen, &credentials, shortcuts, Arc::clone(&handler))?;
        let address = listener.local_addr().map_err(StartError::Address)?;
        // Nothing can fail from here on, so a failed start leaves no task behind.
        let key =
            signer.as_ref().map(|it| Arc::new(KeyWatch::new(it.institution, &it.key_in_use())));
        let links = NodeLinks::new(endpoint.clone());
        let mut starter = ChainStarter {
            links,
            signer,
            limits,
            proofs: config.proofs,
            chains,
            handler: Arc::clone(&handler),
            supervisor: supervisor.clone(),
        };
        starter.apply(&topology);
        let hf_client = Arc::clone(handler.queues.borrow()[&hf_chain].chain());
        if let Some(key) = &key {
            watch_key(key, &hf_client, supervisor);
        }
        let cancelled = follow_cancelled(Arc::clone(&handler), Arc::clone(&hf_client));
        supervisor.task("cancelled chains", async { Err::<(), Infallible>(cancelled.await) });
        let follow_routes = routes::follow(Arc::clone(&handler.routes), hf_client);
        if let Some(file) = topology_file {
            supervisor
                .task("topology", async { Err::<(), _>(starter.follow(file, topology).await) });
        }
        supervisor.task("certificates", Renewal::new(&endpoint, Some(&listener)).run());
        supervisor.task("route table", async { Err::<(), Infallible>(follow_routes.await) });
        Ok(Self { listener, handler, address, endpoint, key })
    }

    /// Address for front-ends. It has the actual port if the settings asked for port 0.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// [`FrontEndHandler::missing`] tells whether the router knows every leader.
    #[must_use]
    pub const fn handler(&self) -> &Arc<FrontEndHandler> {
        &self.handler
    }

    pub(crate) fn status_sources(&self) -> StatusSources {
        StatusSources {
            handler: Arc::clone(&self.handler),
            endpoint: self.endpoint.clone(),
            connections: Arc::clone(self.listener.connections()),
            key: self.key.clone(),
        }
    }

    /// Admits no further requests, waits for those under way, and closes all connections. The retry
    /// limits bound the wait.
    pub async fn stop(self) {
        self.handler.messages.iter().for_each(Messages::stop);
        self.handler.admission.close().await;
        tokio::join!(self.listener.shutdown(), self.endpoint.close());
    }
}

fn watch_key(key: &Arc<KeyWatch>, hf_client: &Arc<ChainClient>, supervisor: &Supervisor) {
    if let Some(device) = key.device.clone() {
        supervisor.task("key device", async move { Err::<(), _>(device.watch().await) });
    }
    let follow_key = Arc::clone(key).follow(Arc::clone(hf_client));
    supervisor.task("signing key", async { Err::<(), Infallible>(follow_key.await) });
}
