//! Four scripted validators that share one real ledger, and their router. The first proposes, and lies.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use tributary_chain::certificate::Vote;
use tributary_chain::epoch::CertifiedBlock;
use tributary_chain::operation::{Action, OpenAccount, Operation};
use tributary_chain::{Batch, Body, Certificate, Header};
use tributary_ledger::{ChainSpec, Genesis, Ledger};
use tributary_router::chain_client::ChainClient;
use tributary_router::{LoadedConfig, ProofSettings, Router, RouterLimits};
use tributary_service::Supervisor;
use tributary_service::topology::{NodeEntry, NodeRole, ReplicaPlace, Topology};
use tributary_transport::authority::CertificateAuthority;
use tributary_transport::{
    Endpoint, Expected, Handler, Identity, Listener, Role, RoleKind, UnixSockets,
};
use tributary_types::{BlockHeight, Hash, SigningKey, TimeMs};
use tributary_wire::node::{NodeError, NodeReply, NodeRequest};
use tributary_wire::query::{Answer, AnswerValue, Query, ReplicaStatus};
use tributary_wire::receipts::{BatchConfirmation, ProvedReceipts};
use tributary_wire::witness::{Committee, EngineStage};
use tributary_wire::{decode, encode};

use crate::setup::{
    CHAIN, FrontEnd, HF_CHAIN, INSTITUTION, eventually, id, issue, loopback, payment, validator_key,
};

/// The proposer's reply to a batch; `None` for silence.
pub type Lie = fn(&mut Chain, Batch) -> Option<NodeReply>;

pub struct Chain {
    pub cluster: Hash,
    pub ledger: Ledger,
    pub committee: Committee,
    /// Each block has one batch.
    pub blocks: BTreeMap<BlockHeight, (Batch, ProvedReceipts)>,
    pub lie: Option<Lie>,
    /// How many batches the proposer has lied about.
    pub lies: usize,
    /// What honest validators find of every batch.
    pub reused: Vec<u32>,
    /// This validator answers questions about a batch with an error.
    pub behind: Option<u16>,
    /// The validator of each such question.
    pub asked_to_confirm: Vec<u16>,
    /// Receipts without a proof wait while a test holds this lock.
    pub gate: Arc<tokio::sync::Mutex<()>>,
}

impl Chain {
    pub fn execute(&mut self, batch: Batch) -> ProvedReceipts {
        let body = Body { batches: vec![batch.clone()], ..Body::default() };
        let result = self.ledger.execute(&body, Hash::ZERO);
        let path = result.outcomes.tree(&body).range_path(0..batch.outcome_count()).unwrap();
        let (block, receipts) = (self.signed(result.header, &[0, 1, 2]), result.outcomes.receipts);
        let proof =
            ProvedReceipts { block, first_index: 0, receipts, path, reused: self.reused.clone() };
        self.blocks.insert(proof.block.header.height, (batch, proof.clone()));
        proof
    }

    pub fn signed(&self, header: Header, signers: &[u8]) -> CertifiedBlock {
        let vote = |it: &u8| {
            Vote::sign((*it).into(), &validator_key(CHAIN, *it), &header.hash(&self.cluster))
        };
        let certificate = Certificate::new(signers.iter().map(vote).collect());
        CertifiedBlock { header, descendants: Vec::new(), certificate }
    }

    fn submit(&mut self, batch: Batch, above: Option<BlockHeight>) -> NodeReply {
        if let Err(error) = self.ledger.admit_batch(&batch) {
            return NodeReply::Error(NodeError::Refused(error.to_string()));
        }
        let recent = above.and_then(|it| self.blocks.range(it.next()..).find(|it| it.1.0 == batch));
        let recent = recent.map(|(_, (_, proof))| proof.clone());
        NodeReply::Proved(Box::new(recent.unwrap_or_else(|| self.execute(batch))))
    }

    fn reply(&mut self, validator: u16, request: NodeRequest) -> Option<NodeReply> {
        let (height, time, leader) = (self.ledger.header().height, TimeMs::new(1), Some(0));
        let answer =
            |chain, value| NodeReply::Answer(Box::new(Answer { chain, height, time, value }));
        let lie = self.lie.filter(|_| validator == 0);
        Some(match request {
            NodeRequest::Query { chain, query: Query::Status } => answer(
                chain,
                AnswerValue::Status(ReplicaStatus {
                    validator,
                    leader,
                    term: 1,
                    certified: height,
                }),
            ),
            NodeRequest::Query { chain, query: Query::Committee } => {
                answer(chain, AnswerValue::Committee(Box::new(self.committee.clone())))
            }
            NodeRequest::Submit(batch) | NodeRequest::SubmitProved { batch, .. }
                if let Some(lie) = lie =>
            {
                self.lies += 1;
                lie(self, batch.0)?
            }
            NodeRequest::SubmitProved { batch, watch_above } => self.submit(batch.0, watch_above),
            NodeRequest::ConfirmBatch { first, .. } if lie.is_none() => {
                self.asked_to_confirm.push(validator);
                let found =
                    self.blocks.get(&first.height()).filter(|_| self.behind != Some(validator));
                let Some((batch, proof)) = found else {
                    return Some(NodeReply::Error(NodeError::Unavailable(
                        "no such block".to_owned(),
                    )));
                };
                let told = BatchConfirmation::of(&self.cluster, &proof.block.header, batch);
                NodeReply::BatchConfirmed(BatchConfirmation { reused: self.reused.clone(), ..told })
            }
            _ => NodeReply::Error(NodeError::Refused("not scripted".to_owned())),
        })
    }
}

struct Validator(u16, Arc<Mutex<Chain>>);

impl Handler for Validator {
    fn admit(&self, _: &Identity) -> Result<(), String> {
        Ok(())
    }

    async fn request(self: Arc<Self>, _: Arc<Identity>, payload: Bytes) -> Result<Vec<u8>, String> {
        let reply = self.1.lock().unwrap().reply(self.0, decode(&payload).unwrap());
        if matches!(reply, Some(NodeReply::Submitted(_))) {
            let gate = Arc::clone(&self.1.lock().unwrap().gate);
            drop(gate.lock().await);
        }
        match reply {
            Some(reply) => Ok(encode(&reply)),
            None => std::future::pending().await,
        }
    }

    fn message(&self, _: &Identity, _: Bytes) -> Result<(), String> {
        Err("a router sends no messages".to_owned())
    }
}

pub struct Cluster {
    chain: Arc<Mutex<Chain>>,
    pub client: Arc<ChainClient>,
    pub shop: FrontEnd,
    pub released_shop: FrontEnd,
    _running: (Router, Vec<Listener>),
}

impl Cluster {
    /// The payer of [`payment`] has an account.
    pub async fn start(engine: EngineStage, proofs: ProofSettings) -> Self {
        let validators = |chain| (0..4).map(|it| validator_key(chain, it).public()).collect();
        let bank = tributary_testing::institution(INSTITUTION, "bank", bank_key().public());
        let genesis = tributary_testing::genesis(&[CHAIN], HF_CHAIN, validators, vec![bank]);
        let genesis = Genesis { created: TimeMs::new(1), ..genesis };
        let chain = Arc::new(Mutex::new(first_state(&genesis, engine)));
        let authority = CertificateAuthority::create("test", 1).unwrap();
        let (mut nodes, mut topology) = (Vec::new(), Topology::default());
        for validator in 0..4 {
            let (name, role) = (format!("node-{validator}"), NodeRole::ShardNode);
            let credentials = issue(&authority, Role::Node, &name);
            let node = Arc::new(Validator(validator, Arc::clone(&chain)));
            let node = Listener::bind(loopback(), &credentials, UnixSockets::On, node).unwrap();
            let place = |spec: &ChainSpec| ReplicaPlace { chain: spec.id, validator };
            let (address, replicas) =
                (node.local_addr().unwrap(), genesis.chains.iter().map(place).collect());
            topology.nodes.push(NodeEntry { name, role, address, http: loopback(), replicas });
            nodes.push(node);
        }
        let config = LoadedConfig {
            topology_file: None,
            institution: Some((INSTITUTION, bank_key())),
            credentials: issue(&authority, Role::Router(INSTITUTION), "router"),
            genesis,
            topology,
            listen: loopback(),
            shortcuts: UnixSockets::On,
            limits: RouterLimits::default(),
            proofs,
        };
        let router = Router::start(config, &Supervisor::new().0).unwrap();
        let client = Arc::clone(router.handler().queues.borrow()[&CHAIN].chain());
        eventually(|| client.leader().is_some() && (0..4).all(|it| client.is_connected(it))).await;
        let endpoint = || {
            Endpoint::client(&issue(&authority, Role::Institution(INSTITUTION), "shop")).unwrap()
        };
        let [shop, released_shop] = [endpoint().with_typed_errors(), endpoint()].map(|it| {
            FrontEnd { link: it.connect(router.address(), Expected::any(RoleKind::Router)) }
        });
        Self { chain, client, shop, released_shop, _running: (router, nodes) }
    }

    pub fn chain(&self) -> MutexGuard<'_, Chain> {
        self.chain.lock().unwrap()
    }
}

pub fn bank_key() -> SigningKey {
    SigningKey::from_seed([7; 32])
}

fn first_state(genesis: &Genesis, engine: EngineStage) -> Chain {
    let (cluster, ledger) = (genesis.hash(), Ledger::genesis(genesis, CHAIN).unwrap());
    let committee = Committee { engine, ..Committee::of(&ledger) };
    let (blocks, lie, lies, reused, behind, asked_to_confirm, gate) = Default::default();
    let mut chain = Chain {
        cluster,
        ledger,
        committee,
        blocks,
        lie,
        lies,
        reused,
        behind,
        asked_to_confirm,
        gate,
    };
    let paid = payment(0).parse().unwrap();
    let action =
        Action::OpenAccount(OpenAccount { account: paid.debit, asset: paid.asset, owner: None });
    let operations = vec![Operation { id: id(0), action }];
    chain.execute(
        Batch { operations, ..Batch::empty(CHAIN, INSTITUTION) }.signed(&cluster, &bank_key()),
    );
    chain
}
