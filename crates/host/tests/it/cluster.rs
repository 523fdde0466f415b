//! A small cluster in this process: real nodes, storage and connections. Ports are reserved
//! across test processes. Another IP address would not do: a node's UNIX socket is named after the
//! node and its port alone.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use tempfile::TempDir;
use tokio::runtime::Runtime;
use tributary_chain::Batch;
use tributary_host::config::{Limits, NodeConfig, PackSettings, ReplicaConfig};
use tributary_host::{Checked, Host, StartError};
use tributary_ledger::{Genesis, Parameters};
use tributary_service::data_dir::{self, Origin};
use tributary_service::keys;
use tributary_service::tls::TlsPaths;
use tributary_service::topology::{NodeEntry, NodeRole, RelayEntry, ReplicaPlace, Topology};
use tributary_testnet::reserve_address;
use tributary_transport::authority::CertificateAuthority;
use tributary_transport::{Credentials, Endpoint, Expected, Identity, PeerLink, Role, RoleKind};
use tributary_types::{AssetId, ChainId, InstitutionId, SigningKey, TimeMs};
use tributary_wire::Canonical;
use tributary_wire::node::{NodeError, NodeReply, NodeRequest, Submitted};
use tributary_wire::query::{Answer, Query};

pub const CHAIN: ChainId = ChainId::new(1);
pub const HF_CHAIN: ChainId = ChainId::new(2);
pub const BANK: InstitutionId = InstitutionId::new(7);
pub const POUND: AssetId = AssetId::new(1);

/// Longest wait for anything here.
const PATIENCE: Duration = Duration::from_secs(30);
const CERTIFICATE_DAYS: u32 = 1;

/// Files, keys and the running nodes of a cluster.
pub struct Cluster {
    pub genesis: Genesis,
    pub topology: Topology,
    pub authority: CertificateAuthority,
    /// By number; `None` for a stopped node. Nodes of the user chain come first, that of the HF
    /// chain last.
    pub nodes: Vec<Option<Host>>,
    pub runtime: Runtime,
    pub limits: Limits,
    /// By node.
    pub packs: BTreeMap<usize, PackSettings>,
    /// It is dropped last, because running nodes would write into it again.
    pub dir: TempDir,
}

pub fn bank_key() -> SigningKey {
    SigningKey::from_seed([2; 32])
}

/// The wall clock; ids carry it.
pub fn now() -> TimeMs {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    TimeMs::new(u64::try_from(since_epoch.as_millis()).unwrap())
}

impl Cluster {
    /// Writes the files of a cluster. Its user chain has so many replicas, each on its own node;
    /// its HF chain has one. Nothing runs yet.
    pub fn new(replicas: u16) -> Self {
        Self::with(replicas, Parameters::default())
    }

    /// The same with other parameters.
    pub fn with(replicas: u16, parameters: Parameters) -> Self {
        wait_for_turn();
        let dir = tempfile::tempdir().unwrap();
        let genesis = Genesis { parameters, ..genesis(replicas) };
        let topology = topology(replicas);
        topology.validate().unwrap();
        let json = serde_json::to_vec(&genesis).unwrap();
        std::fs::write(dir.path().join("genesis.json"), json).unwrap();
        let map = toml::to_string(&topology).unwrap();
        std::fs::write(dir.path().join("topology.toml"), map).unwrap();
        let authority = CertificateAuthority::create("test", CERTIFICATE_DAYS).unwrap();
        std::fs::write(dir.path().join("ca.pem"), authority.certificate_pem()).unwrap();
        for validator in 0..replicas {
            keys::write_seed(&seed_path(&dir, CHAIN, validator), &seed(validator)).unwrap();
        }
        keys::write_seed(&seed_path(&dir, HF_CHAIN, 0), &seed(0)).unwrap();
        let nodes = (0..=replicas).map(|_| None).collect();
        let runtime = Runtime::new().unwrap();
        let (limits, packs) = (Limits::default(), BTreeMap::new());
        let cluster = Self { dir, genesis, topology, authority, nodes, runtime, limits, packs };
        for (number, node) in cluster.topology.nodes.iter().enumerate() {
            cluster.issue(Role::Node, &node.name);
            data_dir::create(&cluster.config(number).data_dir, Origin::New, []).unwrap();
        }
        for relay in &cluster.topology.relays {
            cluster.issue(Role::Relay, &relay.name);
        }
        cluster
    }

    fn issue(&self, role: Role, name: &str) {
        let identity = Identity { role, name: name.to_owned() };
        let issued = self.authority.issue(&identity, CERTIFICATE_DAYS).unwrap();
        let tls = self.tls(name);
        std::fs::write(tls.certificate, issued.certificate_pem).unwrap();
        std::fs::write(tls.key, issued.key_pem).unwrap();
    }

    /// The files of one identity.
    pub fn tls(&self, name: &str) -> TlsPaths {
        let path = |file: &str| self.dir.path().join(file);
        TlsPaths {
            ca: path("ca.pem"),
            certificate: path(&format!("{name}.pem")),
            key: path(&format!("{name}.key")),
        }
    }

    /// A cluster whose user chain runs.
    pub fn running(replicas: u16) -> Self {
        let mut cluster = Self::new(replicas);
        for node in 0..usize::from(replicas) {
            cluster.start(node);
        }
        cluster
    }

    pub fn config(&self, node: usize) -> NodeConfig {
        let entry = &self.topology.nodes[node];
        let path = |name: &str| self.dir.path().join(name);
        let replica = |place: &ReplicaPlace| ReplicaConfig {
            chain: place.chain,
            validator: place.validator,
            key: seed_path(&self.dir, place.chain, place.validator),
        };
        NodeConfig {
            birth: None,
            validator_seed: None,
            old_blocks: None,
            packs: self.packs.get(&node).cloned(),
            name: entry.name.clone(),
            genesis: path("genesis.json"),
            topology: path("topology.toml"),
            data_dir: path(&format!("data-{}", entry.name)),
            shortcuts: true,
            spread_leaders: true,
            accept_unproved_snapshots: false,
            tls: self.tls(&entry.name),
            replicas: entry.replicas.iter().map(replica).collect(),
            limits: self.limits.clone(),
        }
    }

    pub fn try_start(&mut self, node: usize) -> Result<(), StartError> {
        let role = self.topology.nodes[node].role;
        let host = Host::start(Checked::load(self.config(node), role)?, None)?;
        self.nodes[node] = Some(host);
        Ok(())
    }

    pub fn start(&mut self, node: usize) {
        self.try_start(node).unwrap();
    }

    /// Ends the node as a power cut would.
    pub fn kill(&mut self, node: usize) {
        drop(self.nodes[node].take());
    }

    /// Stops in order.
    pub fn stop(&mut self, node: usize) {
        self.nodes[node].take().unwrap().shutdown();
    }

    /// A peer with that role, linked to a node.
    pub fn link(&self, role: Role, node: usize) -> PeerLink {
        self.link_as(role, "test", node)
    }

    /// A peer with that role and name, linked to a node.
    pub fn link_as(&self, role: Role, name: &str, node: usize) -> PeerLink {
        self.connect(role, name, node, |endpoint| endpoint)
    }

    /// Waits for the connection if the node runs and admits the peer. On a busy machine a handshake
    /// can take longer than a request waits for it.
    fn connect(
        &self,
        role: Role,
        name: &str,
        node: usize,
        adapt: fn(Endpoint) -> Endpoint,
    ) -> PeerLink {
        let link = self.begin_link(role, name, node, adapt);
        let is_admitted = match role {
            Role::Node => self.topology.nodes.iter().any(|it| it.name == name),
            role => matches!(role, Role::Router(_) | Role::Relay | Role::Auditor),
        };
        if is_admitted && self.nodes[node].is_some() {
            eventually("the peer is connected", || link.is_connected().then_some(()));
        }
        link
    }

    fn begin_link(
        &self,
        role: Role,
        name: &str,
        node: usize,
        adapt: fn(Endpoint) -> Endpoint,
    ) -> PeerLink {
        let credentials = self.credentials(role, name);
        let _entered = self.runtime.enter();
        let endpoint = adapt(Endpoint::client(&credentials).unwrap());
        endpoint.connect(self.topology.nodes[node].address, Expected::any(RoleKind::Node))
    }

    /// A router at each node of a chain, for callers that repeat their requests. It waits for none.
    fn routers_of(&self, chain: ChainId) -> Vec<Peer<'_>> {
        let link = |node| self.begin_link(Role::Router(BANK), "test", node, |endpoint| endpoint);
        self.nodes_of(chain).map(|node| Peer { cluster: self, link: link(node) }).collect()
    }

    pub fn credentials(&self, role: Role, name: &str) -> Credentials {
        let identity = Identity { role, name: name.to_owned() };
        let issued = self.authority.issue(&identity, CERTIFICATE_DAYS).unwrap();
        let ca = self.authority.certificate_pem();
        Credentials::from_pem(ca, &issued.certificate_pem, &issued.key_pem).unwrap()
    }

    /// A router of the bank, linked to a node.
    pub fn router(&self, node: usize) -> Peer<'_> {
        self.peer(Role::Router(BANK), node)
    }

    /// The same router, which decodes typed errors. All other peers are as released programs.
    pub fn typed_router(&self, node: usize) -> Peer<'_> {
        let link = self.connect(Role::Router(BANK), "typed", node, Endpoint::with_typed_errors);
        Peer { cluster: self, link }
    }

    pub fn peer(&self, role: Role, node: usize) -> Peer<'_> {
        Peer { cluster: self, link: self.link(role, node) }
    }

    /// Submits to the leader, as a router does.
    pub fn submit(&self, batch: &Batch) -> Submitted {
        let peers = self.routers_of(batch.chain);
        let request = NodeRequest::Submit(Canonical(batch.clone()));
        eventually("the batch has receipts", || {
            peers.iter().find_map(|peer| match peer.ask(&request) {
                Ok(NodeReply::Submitted(submitted)) => Some(submitted),
                Ok(NodeReply::Error(NodeError::Refused(reason))) => panic!("refused: {reason}"),
                _ => None,
            })
        })
    }

    /// Queries the leader of the user chain.
    pub fn query(&self, query: &Query) -> Answer {
        self.query_chain(CHAIN, query)
    }

    /// Queries the leader of a chain.
    pub fn query_chain(&self, chain: ChainId, query: &Query) -> Answer {
        let peers = self.routers_of(chain);
        let request = NodeRequest::Query { chain, query: query.clone() };
        eventually("the leader answers", || {
            peers.iter().find_map(|peer| match peer.ask(&request) {
                Ok(NodeReply::Answer(answer)) => Some(*answer),
                _ => None,
            })
        })
    }

    /// Every node that runs a replica of a chain.
    pub fn nodes_of(&self, chain: ChainId) -> impl Iterator<Item = usize> {
        let hosts = move |node: &NodeEntry| node.replicas.iter().any(|place| place.chain == chain);
        (0..self.nodes.len())
            .filter(move |node| self.nodes[*node].is_some() && hosts(&self.topology.nodes[*node]))
    }

    pub fn wait_until_ready(&self) {
        eventually("all nodes are ready", || {
            let hosts = self.nodes.iter().flatten();
            hosts.flat_map(Host::missing).next().is_none().then_some(())
        });
    }
}

/// A connection under one identity.
pub struct Peer<'a> {
    pub cluster: &'a Cluster,
    pub link: PeerLink,
}

impl Peer<'_> {
    pub fn ask(&self, request: &NodeRequest) -> Result<NodeReply, String> {
        self.ask_bytes(tributary_wire::encode(request))
    }

    pub fn ask_bytes(&self, payload: Vec<u8>) -> Result<NodeReply, String> {
        let reply = self
            .cluster
            .runtime
            .block_on(async { tokio::time::timeout(PATIENCE, self.link.request(payload)).await });
        let bytes = reply.map_err(|_| "no answer".to_owned())?.map_err(|e| e.to_string())?;
        tributary_wire::decode(&bytes).map_err(|error| error.to_string())
    }
}

/// Repeats `ask` until it gives a result.
pub fn eventually<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + PATIENCE;
    while Instant::now() < deadline {
        if let Some(found) = attempt() {
            return found;
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    panic!("waited {PATIENCE:?} and still not: {what}");
}

pub fn seed(validator: u16) -> [u8; 32] {
    let mut seed = [1; 32];
    seed[..2].copy_from_slice(&validator.to_le_bytes());
    seed
}

fn seed_path(dir: &TempDir, chain: ChainId, validator: u16) -> PathBuf {
    dir.path().join(format!("chain-{chain}-validator-{validator}.seed"))
}

fn genesis(replicas: u16) -> Genesis {
    let validators = |chain: ChainId| {
        let count = if chain == HF_CHAIN { 1 } else { replicas };
        (0..count).map(|validator| SigningKey::from_seed(seed(validator)).public()).collect()
    };
    let bank = tributary_testing::institution(BANK, "bank", bank_key().public());
    Genesis {
        created: now(),
        ..tributary_testing::genesis(&[CHAIN], HF_CHAIN, validators, vec![bank])
    }
}

fn topology(replicas: u16) -> Topology {
    let node = |number: u16, role, place| NodeEntry {
        name: format!("node-{number}"),
        role,
        address: reserve_address().unwrap(),
        http: reserve_address().unwrap(),
        replicas: vec![place],
    };
    let user = (0..replicas).map(|validator| {
        node(validator, NodeRole::ShardNode, ReplicaPlace { chain: CHAIN, validator })
    });
    let hf = ReplicaPlace { chain: HF_CHAIN, validator: 0 };
    let nodes = user.chain([node(replicas, NodeRole::HfAggregator, hf)]).collect();
    let relay = |number: u16| RelayEntry {
        name: format!("relay-{number}"),
        http: reserve_address().unwrap(),
    };
    Topology { nodes, relays: (0..2).map(relay).collect(), ..Topology::default() }
}

/// Plain `cargo test` runs tests as threads of one process, where they would share metrics. A
/// test keeps its turn until its thread ends.
fn wait_for_turn() {
    static TURN: Mutex<()> = Mutex::new(());
    thread_local! {
        static HELD: MutexGuard<'static, ()> = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    }
    HELD.with(|_| ());
}
