//! Scripted nodes. They record the batches that they receive, execute each id once, and fail as
//! planned.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use tokio::sync::Semaphore;
use tributary_chain::Batch;
use tributary_ledger::{KeptKey, KeyScope, RoutesProof, RulesView};
use tributary_transport::{Handler, Identity};
use tributary_types::codec::decode_exact;
use tributary_types::{
    Amount, BlockHeight, ChainId, Encode as _, OutcomeCode, PaymentId, Position, Receipt,
    Signature, TimeMs,
};
use tributary_wire::node::{NodeError, NodeReply, NodeRequest, Submitted};
use tributary_wire::query::{Answer, AnswerValue, Query, ReplicaStatus};
use tributary_wire::{RefusalCause, decode, encode};

/// Index of each batch's first outcome in its block.
pub const FIRST_INDEX: u32 = 5;

/// What a leader does with the next batch for a chain.
#[derive(Debug, Clone)]
pub enum Fault {
    /// Answers with this error and executes nothing.
    Error(NodeError),
    /// Executes, makes this validator the leader, and never answers.
    ExecuteAndFallSilent { next_leader: u16 },
    /// Executes, and answers `OutcomeUnknown`.
    ExecuteAndForget,
    /// Executes once [`World::release`] is called.
    Hold,
    /// Refuses every item as `moved`, with this version of the route table.
    Moved(u64),
    /// Refuses every item with this code.
    Refuse(OutcomeCode),
    /// Gets version 8 of the rules, and answers `Overloaded`.
    Upgrade,
}

/// A batch that a node received.
#[derive(Debug, Clone)]
pub struct Received {
    pub validator: u16,
    pub batch: Batch,
    pub after: Vec<Signature>,
}

impl Received {
    /// The ids of its operations, then those of its payments.
    pub fn ids(&self) -> Vec<PaymentId> {
        let operations = self.batch.operations.iter().map(|operation| operation.id);
        let payments = self.batch.payments.iter().map(|record| record.parse().unwrap().id);
        operations.chain(payments).collect()
    }
}

/// The state of a scripted chain.
#[derive(Debug, Default)]
pub struct ScriptedChain {
    /// The validator that leads.
    pub leader: Option<u16>,
    /// Faults of the next batches.
    pub faults: VecDeque<Fault>,
    /// The reply to the next query of its engine.
    pub engine_error: Option<NodeError>,
    pub is_upgraded: bool,
    /// The hashes of the idempotency keys that it keeps.
    pub keys: Vec<u128>,
    /// The replies to the next query of its rules, and of many keys.
    pub rules_error: Option<NodeError>,
    pub keys_error: Option<NodeError>,
    /// Whether the slots of all keys are on another chain.
    pub have_keys_moved: bool,
    /// All received batches, also those that failed.
    pub received: Vec<Received>,
    /// All executed ids, in order.
    pub executed: Vec<PaymentId>,
    known: BTreeSet<PaymentId>,
    signatures: Vec<Signature>,
    height: u64,
}

/// The state of all chains. All nodes share it.
pub struct World {
    chains: Mutex<BTreeMap<ChainId, ScriptedChain>>,
    held: Semaphore,
    routes: Mutex<ProvedRoutes>,
}

/// The proof that the HF chain returns, and how often it was asked.
#[derive(Debug, Default)]
struct ProvedRoutes {
    proof: Option<RoutesProof>,
    asked: usize,
}

impl World {
    /// Validator 0 leads all chains.
    pub fn new(chains: impl IntoIterator<Item = ChainId>) -> Arc<Self> {
        let chain = |id| (id, ScriptedChain { leader: Some(0), ..ScriptedChain::default() });
        let chains = chains.into_iter().map(chain).collect();
        let (held, routes) = (Semaphore::new(0), Mutex::default());
        Arc::new(Self { chains: Mutex::new(chains), held, routes })
    }

    /// Reads or changes the state of a chain.
    pub fn with<T>(&self, chain: ChainId, act: impl FnOnce(&mut ScriptedChain) -> T) -> T {
        act(self.lock().get_mut(&chain).unwrap())
    }

    /// Adds a fault for the next batch that has none yet.
    pub fn plan(&self, chain: ChainId, fault: Fault) {
        self.with(chain, |state| state.faults.push_back(fault));
    }

    /// Lets one held batch execute.
    pub fn release(&self) {
        self.held.add_permits(1);
    }

    /// Sets the proof that the HF chain returns.
    pub fn show_routes(&self, proof: RoutesProof) {
        self.routes.lock().unwrap().proof = Some(proof);
    }

    /// How often the router asked for the route table.
    pub fn routes_asked(&self) -> usize {
        self.routes.lock().unwrap().asked
    }

    fn routes(&self) -> Option<RoutesProof> {
        let mut routes = self.routes.lock().unwrap();
        routes.asked += 1;
        routes.proof.clone()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<ChainId, ScriptedChain>> {
        self.chains.lock().unwrap()
    }
}

/// A node with one replica of each chain.
pub struct Node {
    pub validator: u16,
    pub world: Arc<World>,
}

impl Node {
    async fn submit(&self, batch: Batch, after: Vec<Signature>) -> NodeReply {
        let chain = batch.chain;
        let received = Received { validator: self.validator, batch, after };
        let fault = self.world.with(chain, |state| {
            state.received.push(received.clone());
            if !received.after.iter().all(|it| state.signatures.contains(it)) {
                Err(NodeError::Overloaded { retry_after_ms: 0 })
            } else if state.leader == Some(self.validator) {
                Ok(state.faults.pop_front())
            } else {
                Err(NodeError::NotLeader { chain, leader: state.leader })
            }
        });
        match fault {
            Err(error) | Ok(Some(Fault::Error(error))) => NodeReply::Error(error),
            Ok(None) => self.execute(&received),
            Ok(Some(Fault::Moved(version))) => Self::refuse(&received, OutcomeCode::Moved, version),
            Ok(Some(Fault::Refuse(code))) => Self::refuse(&received, code, 0),
            Ok(Some(Fault::Upgrade)) => {
                self.world.with(chain, |state| state.is_upgraded = true);
                NodeReply::Error(NodeError::Overloaded { retry_after_ms: 0 })
            }
            Ok(Some(Fault::ExecuteAndForget)) => {
                self.execute(&received);
                NodeReply::Error(NodeError::OutcomeUnknown)
            }
            Ok(Some(Fault::ExecuteAndFallSilent { next_leader })) => {
                self.execute(&received);
                self.world.with(chain, |state| state.leader = Some(next_leader));
                std::future::pending().await
            }
            Ok(Some(Fault::Hold)) => {
                self.world.held.acquire().await.unwrap().forget();
                self.execute(&received)
            }
        }
    }

    fn execute(&self, received: &Received) -> NodeReply {
        let chain = received.batch.chain;
        self.world.with(chain, |state| {
            state.height += 1;
            state.signatures.push(received.batch.signature);
            let mut receipts = Vec::new();
            for id in received.ids() {
                let replay = !state.known.insert(id);
                if !replay {
                    state.executed.push(id);
                }
                let receipt = Receipt::refused(OutcomeCode::Committed, Amount::ZERO);
                receipts.push(Receipt { replay, ..receipt });
            }
            let (height, first_index) = (BlockHeight::new(state.height), FIRST_INDEX);
            NodeReply::Submitted(Submitted { chain, height, first_index, receipts })
        })
    }

    fn refuse(received: &Received, code: OutcomeCode, detail: u64) -> NodeReply {
        let receipt = Receipt::refused(code, Amount::new(u128::from(detail)));
        NodeReply::Submitted(Submitted {
            chain: received.batch.chain,
            height: BlockHeight::new(1),
            first_index: FIRST_INDEX,
            receipts: vec![receipt; received.ids().len()],
        })
    }

    fn kept(&self, chain: ChainId, key: &KeyScope) -> Option<KeptKey> {
        let outcome = ((OutcomeCode::Committed, Position::NONE), TimeMs::new(u64::MAX));
        let bytes =
            (((0_u128, 0_u128), (key.institution, crate::setup::id(1))), outcome).to_bytes();
        self.world
            .with(chain, |state| state.keys.contains(&key.hash))
            .then(|| decode_exact(&bytes).unwrap())
    }

    fn query(&self, chain: ChainId, query: &Query) -> NodeReply {
        let (leader, height) = self.world.with(chain, |state| (state.leader, state.height));
        let height = BlockHeight::new(height);
        let error = self.world.with(chain, |state| match query {
            Query::Engine => state.engine_error.take(),
            Query::Rules => state.rules_error.take(),
            Query::Key(_) | Query::Keys(_) if state.have_keys_moved => {
                Some(NodeError::RefusedFor(RefusalCause::Outdated("elsewhere".to_owned())))
            }
            Query::Keys(_) => state.keys_error.take(),
            _ => None,
        });
        if let Some(error) = error {
            return NodeReply::Error(error);
        }
        let value = match query {
            Query::Status => AnswerValue::Status(ReplicaStatus {
                validator: self.validator,
                leader,
                term: 1,
                certified: height,
            }),
            _ if leader != Some(self.validator) => {
                return NodeReply::Error(NodeError::NotLeader { chain, leader });
            }
            Query::Rules => AnswerValue::Rules(RulesView {
                version: 7 + u64::from(self.world.with(chain, |state| state.is_upgraded)),
                since: height,
                limits: None,
                keys: 0,
                holds: 0,
                refunded: 0,
            }),
            Query::Key(key) => AnswerValue::Key(self.kept(chain, key)),
            Query::Keys(keys) => {
                AnswerValue::Keys(keys.iter().map(|it| self.kept(chain, it)).collect())
            }
            Query::Payment(_) => AnswerValue::Payment(None),
            Query::ProveRoutes => AnswerValue::RoutesProof(self.world.routes().map(Box::new)),
            // The same denial, as today's nodes and as released ones send it.
            Query::Proxy(_) => {
                let denied = RefusalCause::Denied("no right".to_owned());
                return NodeReply::Error(NodeError::RefusedFor(denied));
            }
            Query::Merchant(_) => {
                return NodeReply::Error(NodeError::Refused("denied: no right".to_owned()));
            }
            other => return NodeReply::Error(NodeError::Refused(format!("{other:?}"))),
        };
        NodeReply::Answer(Box::new(Answer { chain, height, time: TimeMs::new(1), value }))
    }
}

impl Handler for Node {
    fn admit(&self, _: &Identity) -> Result<(), String> {
        Ok(())
    }

    async fn request(self: Arc<Self>, _: Arc<Identity>, payload: Bytes) -> Result<Vec<u8>, String> {
        let reply = match decode(&payload).map_err(|error| error.to_string())? {
            NodeRequest::Submit(batch) => self.submit(batch.0, Vec::new()).await,
            NodeRequest::SubmitAfter { batch, after } => self.submit(batch.0, after).await,
            NodeRequest::Query { chain, query }
            | NodeRequest::QueryOfChains { chain, query, .. }
            | NodeRequest::Witness { chain, query, .. }
            | NodeRequest::MerchantQuery { chain, query, .. } => self.query(chain, &query),
            NodeRequest::SubmitProved { .. } | NodeRequest::ConfirmBatch { .. } => {
                return Err("these nodes prove nothing".to_owned());
            }
            NodeRequest::Deliver { .. }
            | NodeRequest::DeliverWatched { .. }
            | NodeRequest::BackedUp { .. }
            | NodeRequest::ForgetBackup
            | NodeRequest::Topology { .. }
            | NodeRequest::ValidatorKey { .. }
            | NodeRequest::Outgoing { .. }
            | NodeRequest::OutgoingToPeers { .. }
            | NodeRequest::SnapshotPart { .. }
            | NodeRequest::Cluster
            | NodeRequest::Epochs(_)
            | NodeRequest::SealedPages { .. }
            | NodeRequest::Generation(_)
            | NodeRequest::Blocks { .. } => {
                return Err("a router delivers nothing".to_owned());
            }
        };
        Ok(encode(&reply))
    }

    fn message(&self, _: &Identity, _: Bytes) -> Result<(), String> {
        Err("a router sends no messages".to_owned())
    }
}
