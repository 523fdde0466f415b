//! Scripted routers, and clients that connect to them.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use tributary_chain::certificate::Vote;
use tributary_chain::{Certificate, Header};
use tributary_client::{
    AssetId, ChainId, Client, ClientConfig, Credentials, Genesis, Hash, InstitutionId, Outcome,
    RoutesProof, SigningKey, TimeMs,
};
use tributary_ledger::roots::StateParts;
use tributary_routing::RouteTable;
use tributary_transport::authority::CertificateAuthority;
use tributary_transport::{Handler, Identity, Listener, Role, UnixSockets};
use tributary_types::{Amount, BlockHeight, OutcomeCode, PaymentId, Position, Receipt};
use tributary_wire::query::{Answer, AnswerValue, Query};
use tributary_wire::router::{RouterError, RouterReply, RouterRequest};
use tributary_wire::{decode, encode};

pub const INSTITUTION: InstitutionId = InstitutionId::new(1);
pub const USER_CHAINS: [ChainId; 2] = [ChainId::new(1), ChainId::new(2)];
pub const HF_CHAIN: ChainId = ChainId::new(3);
pub const ASSET: AssetId = AssetId::new(1);
/// Deadline of the clients in these tests. No repetition takes that long.
const DEADLINE: Duration = Duration::from_secs(30);
/// For a call that is to reach its deadline. A test takes the next one if a reply has come too late.
pub const SHORT_DEADLINES: [Duration; 4] = [
    Duration::from_millis(50),
    Duration::from_millis(500),
    Duration::from_secs(2),
    Duration::from_secs(8),
];

/// Returns a router's reply to a request, or `None` for no reply.
type Script = Box<dyn FnMut(&RouterRequest) -> Option<RouterReply> + Send>;

/// Answers requests by a script, except for those of `connect`.
pub struct ScriptedRouter {
    script: Mutex<Script>,
    /// Every request except those of `connect`.
    asked: Mutex<Vec<RouterRequest>>,
    hello: RouterReply,
}

impl ScriptedRouter {
    /// Every request so far except those of `connect`.
    pub fn asked(&self) -> Vec<RouterRequest> {
        self.asked.lock().unwrap().clone()
    }
}

impl Handler for ScriptedRouter {
    fn admit(&self, _: &Identity) -> Result<(), String> {
        Ok(())
    }

    async fn request(self: Arc<Self>, _: Arc<Identity>, payload: Bytes) -> Result<Vec<u8>, String> {
        let request: RouterRequest = decode(&payload).map_err(|error| error.to_string())?;
        let reply = if request == RouterRequest::Hello {
            Some(self.hello.clone())
        } else if let RouterRequest::Query { query: Query::Assets, .. } = request {
            return Err("as in the first release, this request is unknown".to_owned());
        } else {
            self.asked.lock().unwrap().push(request.clone());
            (self.script.lock().unwrap())(&request)
        };
        match reply {
            Some(reply) => Ok(encode(&reply)),
            None => std::future::pending().await,
        }
    }

    fn message(&self, _: &Identity, _: Bytes) -> Result<(), String> {
        Err("a client sends no messages".to_owned())
    }
}

/// A CA and a genesis. Makes routers and clients of their cluster.
pub struct Setup {
    pub authority: CertificateAuthority,
    pub genesis: Genesis,
}

impl Setup {
    pub fn new() -> Self {
        let authority = CertificateAuthority::create("test", 1).unwrap();
        Self { authority, genesis: genesis() }
    }

    /// A router of this cluster, without a proof of its route table.
    pub fn router(
        &self,
        script: impl FnMut(&RouterRequest) -> Option<RouterReply> + Send + 'static,
    ) -> (Listener, Arc<ScriptedRouter>) {
        let cluster = self.genesis.hash();
        self.router_that_says(RouterReply::Hello { cluster, routes: None }, script)
    }

    pub fn router_that_says(
        &self,
        hello: RouterReply,
        script: impl FnMut(&RouterRequest) -> Option<RouterReply> + Send + 'static,
    ) -> (Listener, Arc<ScriptedRouter>) {
        let (script, asked) = (Mutex::new(Box::new(script) as Script), Mutex::default());
        let router = Arc::new(ScriptedRouter { script, asked, hello });
        let credentials = self.issue(Role::Router(INSTITUTION), "router");
        let loopback = SocketAddr::from(([127, 0, 0, 1], 0));
        let listener =
            Listener::bind(loopback, &credentials, UnixSockets::On, Arc::clone(&router)).unwrap();
        (listener, router)
    }

    /// The configuration of a front-end with these routers.
    pub fn config(&self, routers: &[&Listener]) -> ClientConfig {
        ClientConfig {
            routers: routers.iter().map(|router| router.local_addr().unwrap()).collect(),
            named_routers: Vec::new(),
            observer: None,
            credentials: self.issue(Role::Institution(INSTITUTION), "front-end"),
            genesis: self.genesis.clone(),
            signing_key: None,
            signing_device: None,
            placement: Vec::new(),
            deadline: DEADLINE,
        }
    }

    /// A client that is connected to these routers.
    pub async fn client(&self, routers: &[&Listener]) -> Client {
        Client::connect(self.config(routers)).await.unwrap()
    }

    pub fn issue(&self, role: Role, name: &str) -> Credentials {
        let issued = self.authority.issue(&Identity { role, name: name.to_owned() }, 1).unwrap();
        let ca = self.authority.certificate_pem();
        Credentials::from_pem(ca, &issued.certificate_pem, &issued.key_pem).unwrap()
    }
}

/// The ids in a payment request.
pub fn ids(request: &RouterRequest) -> Vec<PaymentId> {
    match request {
        RouterRequest::Pay { payments, .. } | RouterRequest::PayWithTerms { payments, .. } => {
            payments.0.iter().map(|record| record.parse().unwrap().id).collect()
        }
        other => panic!("{other:?}"),
    }
}

pub fn committed() -> Result<Outcome, RouterError> {
    let receipt = Receipt::refused(OutcomeCode::Committed, Amount::ZERO);
    let position = Position::new(BlockHeight::new(1), 0).unwrap();
    Ok(Outcome { chain: USER_CHAINS[0], position, receipt })
}

/// A chain's answer at this height. Its block time is the same number.
pub fn answer(chain: ChainId, height: u64, value: AnswerValue) -> Option<RouterReply> {
    let (height, time) = (BlockHeight::new(height), TimeMs::new(height));
    Some(RouterReply::Answer(Box::new(Answer { chain, height, time, value })))
}

/// The chain and the query of a read.
pub fn read(request: &RouterRequest) -> (ChainId, &Query) {
    match request {
        RouterRequest::Query { chain, query } => (*chain, query),
        other => panic!("{other:?}"),
    }
}

/// The key of the only validator of a chain.
pub fn validator_key(chain: ChainId) -> SigningKey {
    SigningKey::from_seed([chain.get().to_le_bytes()[0]; 32])
}

/// Proves a route table like the HF chain, but with the signature of `signer`'s validator.
pub fn prove_routes(genesis: &Genesis, routes: RouteTable, signer: ChainId) -> RoutesProof {
    let parts = StateParts { routes: routes.hash(), ..StateParts::default() };
    let header = Header {
        chain: HF_CHAIN,
        height: BlockHeight::new(1),
        parent: Hash::ZERO,
        time: TimeMs::new(2),
        validator_set: genesis.validator_set(HF_CHAIN).unwrap().hash(),
        body_root: Hash::ZERO,
        receipts_root: Hash::ZERO,
        state_root: parts.root(),
        channels_root: Hash::ZERO,
    };
    let hash = header.hash(&genesis.hash());
    let certificate = Certificate::new(vec![Vote::sign(0, &validator_key(signer), &hash)]);
    RoutesProof { header, descendants: Vec::new(), certificate, parts, routes }
}

fn genesis() -> Genesis {
    let bank_key = SigningKey::from_seed([9; 32]).public();
    let bank = tributary_testing::institution(INSTITUTION, "bank", bank_key);
    let validators = |chain| vec![validator_key(chain).public()];
    Genesis {
        created: TimeMs::new(1),
        routes: RouteTable::even(5, &USER_CHAINS, HF_CHAIN).unwrap(),
        ..tributary_testing::genesis(&USER_CHAINS, HF_CHAIN, validators, vec![bank])
    }
}
