//! A cluster of scripted nodes with one router and its front-ends.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinHandle;
use tributary_ledger::{ChainSpec, Genesis};
use tributary_router::{LoadedConfig, Router, RouterLimits};
use tributary_routing::RouteTable;
use tributary_service::Supervisor;
use tributary_service::topology::{NodeEntry, NodeRole, ReplicaPlace, Topology};
use tributary_testnet::Network;
use tributary_transport::authority::CertificateAuthority;
use tributary_transport::{
    Credentials, Endpoint, Expected, Identity, Listener, PeerLink, Role, RoleKind, UnixSockets,
};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, AccountName, Amount, AssetId, ChainId, InstitutionId, PaymentId,
    PaymentKind, PaymentRecord, Reference, SigningKey, Slot, TimeMs,
};
use tributary_wire::router::{Outcome, RouterError, RouterReply, RouterRequest};
use tributary_wire::{Canonical, decode, encode};

use crate::node::{Node, World};

pub const INSTITUTION: InstitutionId = InstitutionId::new(1);
pub const CHAIN: ChainId = ChainId::new(1);
pub const OTHER_CHAIN: ChainId = ChainId::new(2);
pub const HF_CHAIN: ChainId = ChainId::new(3);
/// Replicas of each chain.
pub const VALIDATORS: u8 = 2;
/// How long [`eventually`] waits.
const CONDITION_WAIT: Duration = Duration::from_secs(20);
const CONDITION_INTERVAL: Duration = Duration::from_millis(1);

/// Everything that runs in a test.
pub struct Cluster {
    pub world: Arc<World>,
    pub genesis: Genesis,
    /// Ascending by validator.
    pub nodes: Vec<Listener>,
    pub router: Router,
    /// The router's signing key.
    pub key: SigningKey,
    authority: CertificateAuthority,
}

impl Cluster {
    /// Starts the cluster and waits until the router knows all leaders.
    pub async fn start(limits: RouterLimits) -> Self {
        Self::start_behind(None, limits).await
    }

    /// The router is on the network's first machine, and the nodes are on its second.
    pub async fn start_behind(network: Option<&Network>, limits: RouterLimits) -> Self {
        let authority = CertificateAuthority::create("test", 1).unwrap();
        let key = SigningKey::from_seed([7; 32]);
        let genesis = genesis(&key);
        let world = World::new(genesis.chains.iter().map(|spec| spec.id));
        let (mut nodes, mut topology) = (Vec::new(), Topology::default());
        for validator in 0..u16::from(VALIDATORS) {
            let name = format!("node-{validator}");
            let credentials = issue(&authority, Role::Node, &name);
            let node = Arc::new(Node { validator, world: Arc::clone(&world) });
            let sockets = if network.is_some() { UnixSockets::Off } else { UnixSockets::On };
            let listener = Listener::bind(loopback(), &credentials, sockets, node).unwrap();
            let address = listener.local_addr().unwrap();
            let address = network.map_or(address, |it| it.proxy(0, 1, address).unwrap());
            let place = |spec: &ChainSpec| ReplicaPlace { chain: spec.id, validator };
            let replicas = genesis.chains.iter().map(place).collect();
            let role = NodeRole::ShardNode;
            topology.nodes.push(NodeEntry { name, role, address, http: loopback(), replicas });
            nodes.push(listener);
        }
        let config = LoadedConfig {
            topology_file: None,
            institution: Some((INSTITUTION, key.clone())),
            credentials: issue(&authority, Role::Router(INSTITUTION), "router-1"),
            genesis: genesis.clone(),
            topology,
            listen: loopback(),
            shortcuts: UnixSockets::On,
            limits,
            proofs: Default::default(),
        };
        let (supervisor, _) = Supervisor::new();
        let router = Router::start(config, &supervisor).unwrap();
        eventually(|| router.handler().missing().is_empty()).await;
        Self { world, genesis, nodes, router, key, authority }
    }

    /// A front-end of the router's institution.
    pub fn front_end(&self, name: &str) -> FrontEnd {
        self.peer(Role::Institution(INSTITUTION), name)
    }

    /// A front-end that decodes typed errors, as today's SDK does. The others are as released ones.
    pub fn typed_front_end(&self) -> FrontEnd {
        let credentials = issue(&self.authority, Role::Institution(INSTITUTION), "typed");
        let endpoint = Endpoint::client(&credentials).unwrap().with_typed_errors();
        FrontEnd { link: endpoint.connect(self.router.address(), Expected::any(RoleKind::Router)) }
    }

    /// A client with any role and name.
    pub fn peer(&self, role: Role, name: &str) -> FrontEnd {
        let endpoint = Endpoint::client(&issue(&self.authority, role, name)).unwrap();
        let expected = Expected::any(RoleKind::Router);
        FrontEnd { link: endpoint.connect(self.router.address(), expected) }
    }

    /// Payments and operations that wait in the router or are under way to a chain.
    pub fn items(&self, chain: ChainId) -> usize {
        self.router.handler().queues.borrow()[&chain].items()
    }

    /// Starts a payment, and returns once it is in the router's queue.
    pub async fn begin_payment(
        &self,
        front_end: &FrontEnd,
        payment: PaymentRecord,
    ) -> JoinHandle<Result<Outcome, RouterError>> {
        let before = self.items(CHAIN);
        let front_end = front_end.clone();
        let asked = tokio::spawn(async move { front_end.pay_one(payment).await });
        eventually(|| self.items(CHAIN) > before).await;
        asked
    }
}

/// A front-end's connection to the router.
#[derive(Clone)]
pub struct FrontEnd {
    pub link: PeerLink,
}

impl FrontEnd {
    /// On a busy machine a handshake can take longer than a request waits for it.
    pub async fn wait_until_connected(&self) {
        eventually(|| self.link.is_connected()).await;
    }

    pub async fn ask(&self, request: &RouterRequest) -> RouterReply {
        self.wait_until_connected().await;
        decode(&self.link.request(encode(request)).await.unwrap()).unwrap()
    }

    pub async fn pay(&self, payments: &[PaymentRecord]) -> Vec<Result<Outcome, RouterError>> {
        match self.ask(&pay_request(payments)).await {
            RouterReply::Outcomes(outcomes) => outcomes,
            other => panic!("{other:?}"),
        }
    }

    pub async fn pay_one(&self, payment: PaymentRecord) -> Result<Outcome, RouterError> {
        self.pay(&[payment]).await.remove(0)
    }
}

/// A request without owner signatures.
pub fn pay_request(payments: &[PaymentRecord]) -> RouterRequest {
    let payments = Canonical(payments.to_vec());
    RouterRequest::Pay { payments, owner_signatures: Canonical(Vec::new()) }
}

/// A payment on [`CHAIN`], always of the same payer. `number` makes the id.
pub fn payment(number: u16) -> PaymentRecord {
    PaymentRecord::from(&Payment {
        id: id(number),
        kind: PaymentKind::Payment,
        debit: account(AccountClass::User, "payer", 0),
        credit: account(AccountClass::Hf, "shop", 0),
        amount: Amount::new(1),
        asset: AssetId::new(1),
        reference: Reference::default(),
    })
}

pub fn id(number: u16) -> PaymentId {
    PaymentId::new(TimeMs::new(u64::from(number)), [1; 10])
}

pub fn account(class: AccountClass, name: &str, slot: u16) -> AccountId {
    let name: AccountName = name.parse().unwrap();
    AccountId::named(class, INSTITUTION, &name, Slot::new(slot).unwrap())
}

/// A key that signs the headers of a chain.
pub fn validator_key(chain: ChainId, validator: u8) -> SigningKey {
    SigningKey::from_seed([16 * chain.get().to_le_bytes()[0] + validator; 32])
}

pub async fn eventually(condition: impl Fn() -> bool) {
    let poll = async {
        while !condition() {
            tokio::time::sleep(CONDITION_INTERVAL).await;
        }
    };
    tokio::time::timeout(CONDITION_WAIT, poll)
        .await
        .expect("the condition did not become true in time");
}

fn genesis(key: &SigningKey) -> Genesis {
    let validators = |chain: ChainId| {
        let key = |validator| validator_key(chain, validator).public();
        (0..VALIDATORS).map(key).collect()
    };
    let user_chains = [CHAIN, OTHER_CHAIN];
    let bank = tributary_testing::institution(INSTITUTION, "bank", key.public());
    Genesis {
        created: TimeMs::new(1),
        routes: RouteTable::even(1, &user_chains, HF_CHAIN).unwrap(),
        ..tributary_testing::genesis(&user_chains, HF_CHAIN, validators, vec![bank])
    }
}

pub fn issue(authority: &CertificateAuthority, role: Role, name: &str) -> Credentials {
    let issued = authority.issue(&Identity { role, name: name.to_owned() }, 1).unwrap();
    let ca = authority.certificate_pem();
    Credentials::from_pem(ca, &issued.certificate_pem, &issued.key_pem).unwrap()
}

pub fn loopback() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], 0))
}
