//! Answers the reads of front-ends in the protocol of routers, with the rights that nodes give their
//! certificates. It refuses every write.

use std::sync::Arc;

use bytes::Bytes;
use tributary_decisions::rights::Reader;
use tributary_ledger::RoutesProof;
use tributary_service::wall_clock;
use tributary_transport::{FairLimit, Handler, Identity, Role, Trust};
use tributary_types::ChainId;
use tributary_wire::node::{NodeError, NodeReply, NodeRequest};
use tributary_wire::query::{Answer, AnswerValue, Query};
use tributary_wire::router::{RouterError, RouterReply, RouterRequest};
use tributary_wire::{RefusalCause, decode, encode, released};

use super::{Observed, lock};
use crate::chain::OVERLOADED_RETRY_MS;
use crate::server::blocks::blocks;

const ONLY_READS: &str = "an observer only answers reads: send this to a router";

pub struct Server {
    observed: Observed,
    trust: Trust,
    /// Bounds the requests that are worked on.
    requests: Arc<FairLimit>,
    bytes: Arc<FairLimit>,
}

impl Server {
    pub fn new(observed: Observed, trust: Trust) -> Self {
        let limits = &observed.0.limits;
        let [requests, bytes] = [limits.waiters_max, limits.request_bytes_max].map(FairLimit::new);
        Self { observed, trust, requests, bytes }
    }

    async fn answer(
        &self,
        reader: Reader,
        asked: RouterRequest,
    ) -> Result<RouterReply, RouterError> {
        Ok(match asked {
            RouterRequest::Hello => {
                self.observed.history().map_err(unavailable)?;
                RouterReply::Hello { cluster: self.observed.0.cluster, routes: self.routes().await }
            }
            RouterRequest::Query { chain, query } => {
                RouterReply::Answer(Box::new(self.read(chain, reader, 0, query).await?))
            }
            RouterRequest::QueryOfChains { chain, chains, query } => {
                RouterReply::Answer(Box::new(self.read(chain, reader, chains, query).await?))
            }
            RouterRequest::Cluster => {
                // The observer stands for the only replica of each chain.
                let mut all = Vec::new();
                for chain in self.observed.chains() {
                    all.push((chain, 0, self.read(chain, reader, 0, Query::Status).await.ok()));
                }
                RouterReply::Cluster(all)
            }
            RouterRequest::Salvage(request) => RouterReply::Salvage(Box::new(
                self.salvage(reader, *request).await.unwrap_or_else(NodeReply::Error),
            )),
            RouterRequest::Clock => RouterReply::Clock(wall_clock()),
            RouterRequest::SentBatch { .. } => RouterReply::SentBatch(None),
            RouterRequest::KnownRules
            | RouterRequest::Engines
            | RouterRequest::ValidatorKey { .. } => {
                let reason = "an observer does not speak for validators: ask a router";
                return Err(RouterError::Refused(reason.to_owned()));
            }
            RouterRequest::Pay { .. }
            | RouterRequest::PayWithTerms { .. }
            | RouterRequest::Operate(_)
            | RouterRequest::Message(_)
            | RouterRequest::GatewayRuns { .. }
            | RouterRequest::ForgetGateways
            | RouterRequest::Forward(_) => {
                return Err(RouterError::RefusedFor(RefusalCause::Denied(ONLY_READS.to_owned())));
            }
        })
    }

    /// It answers also while reads are refused: a lost quorum causes just that, and the caller verifies all blocks.
    async fn salvage(&self, reader: Reader, request: NodeRequest) -> Result<NodeReply, NodeError> {
        let shared = &self.observed.0;
        let followed = |chain: ChainId| {
            let history = lock(&shared.history).clone();
            let history = history.ok_or_else(NodeError::starting)?;
            let followed = history.chain(chain).ok_or(NodeError::UnknownChain(chain))?;
            match followed.has_alarm() {
                true => Err(NodeError::Refused(format!("chain {chain} is stopped by an alarm"))),
                false => Ok(followed),
            }
        };
        match (reader, request) {
            (Reader::Unrestricted, NodeRequest::Blocks { chain, from, to }) => {
                let followed = followed(chain)?;
                blocks(&shared.queries.archive, &followed.handle, from, to)
                    .await
                    .map(NodeReply::Blocks)
            }
            (
                Reader::Unrestricted,
                NodeRequest::Witness {
                    chain,
                    query:
                        query @ (Query::Status | Query::Validators | Query::Epochs | Query::Shape),
                    ..
                },
            ) => {
                let followed = followed(chain)?;
                let answer = shared.queries.answer(&followed.handle, reader, 0, query).await?;
                Ok(NodeReply::Answer(Box::new(answer)))
            }
            _ => Err(NodeError::Refused("only an auditor may salvage, and only blocks".to_owned())),
        }
    }

    async fn read(
        &self,
        chain: ChainId,
        reader: Reader,
        chains: u64,
        query: Query,
    ) -> Result<Answer, RouterError> {
        let followed = self.observed.followed(chain).map_err(unavailable)?;
        followed.check_caught_up().map_err(unavailable)?;
        self.observed.answer(&followed, reader, chains, query).await.map_err(|error| match error {
            NodeError::Overloaded { retry_after_ms } => RouterError::Overloaded { retry_after_ms },
            NodeError::Refused(reason) => RouterError::Refused(reason),
            NodeError::RefusedFor(cause) => RouterError::RefusedFor(cause),
            NodeError::Unavailable(reason) => unavailable(reason),
            other => unavailable(other.to_string()),
        })
    }

    /// This reply cannot carry successions. Without a proof, a front-end begins with the table of the
    /// genesis, and asks for a newer one when a chain says that it is outdated.
    async fn routes(&self) -> Option<Box<RoutesProof>> {
        let genesis = &self.observed.0.genesis;
        let answer = self.read(genesis.hf_chain(), Reader::Public, 0, Query::ProveRoutes).await;
        let AnswerValue::RoutesProof(proof) = answer.ok()?.value else { return None };
        proof.filter(|proof| proof.verify(genesis).is_ok())
    }
}

impl Handler for Server {
    fn admit(&self, peer: &Identity) -> Result<(), String> {
        reader(peer).map(drop)
    }

    async fn request(
        self: Arc<Self>,
        peer: Arc<Identity>,
        bytes: Bytes,
    ) -> Result<Vec<u8>, String> {
        let share = self.trust.share_of(&peer);
        let permits = self.requests.acquire(&share, 1).zip(self.bytes.acquire(&share, bytes.len()));
        let reply = match permits {
            Some(_permits) => {
                let request = decode(&bytes).map_err(|error| error.to_string())?;
                self.answer(reader(&peer)?, request).await
            }
            None => Err(RouterError::Overloaded { retry_after_ms: OVERLOADED_RETRY_MS }),
        };
        Ok(encode(&reply.unwrap_or_else(RouterReply::Error)))
    }

    fn reword_for_third_release(reply: Vec<u8>) -> Vec<u8> {
        released::router_reply_for_third_release(reply)
    }

    fn reword_for_released(reply: Vec<u8>) -> Vec<u8> {
        released::router_reply(reply)
    }

    fn message(&self, _: &Identity, _: Bytes) -> Result<(), String> {
        Err("an observer accepts requests only, no messages".to_owned())
    }
}

/// Not a refusal: the SDK takes that for the answer of an older program.
fn unavailable(reason: String) -> RouterError {
    RouterError::OutcomeUnknown(format!("observer: {reason}"))
}

fn reader(peer: &Identity) -> Result<Reader, String> {
    match peer.role {
        Role::Institution(institution) => Ok(Reader::Institution(institution)),
        Role::Merchant(account) => Ok(Reader::Merchant(account)),
        Role::Auditor => Ok(Reader::Unrestricted),
        Role::Node | Role::Relay | Role::Router(_) => Err(format!("{peer} is not a front-end")),
    }
}
