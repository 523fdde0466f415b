//! Asks all validators of a Byzantine-tolerant chain. So none of them can either withhold a
//! delivery or pretend that it has arrived.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use tributary_chain::engine::BFT_VALIDATORS_MIN;
use tributary_chain::{Delivery, EngineKind};
use tributary_decisions::reads::chain_trust::ChainTrust;
use tributary_decisions::reads::confirmed_read::ConfirmedRead;
use tributary_decisions::relay::delivered::DeliveryReplies;
use tributary_transport::witnesses::{Witnesses, confirm, learn_trust};
use tributary_types::Hash;
use tributary_wire::node::{NodeReply, NodeRequest};
use tributary_wire::query::Query;
use tributary_wire::witness::{Committee, EngineStage};
use tributary_wire::{Canonical, encode};

use super::{ATTEMPT_MS_MAX, AskError, ChainClient, LEADER_TIMEOUT_MS};
use crate::destination::DeliveryResult;

const ENGINE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

impl ChainClient {
    /// Publishes the chain's validators while they run the Byzantine-tolerant engine.
    pub(crate) async fn follow_engine(&self, first_engine: EngineKind) -> Infallible {
        loop {
            let links = self.links.borrow().clone();
            let deadline = Instant::now() + Duration::from_millis(ATTEMPT_MS_MAX);
            let trust = match links.len() < BFT_VALIDATORS_MIN {
                true => ChainTrust::Leader,
                false => learn_trust(&links, self.chain, first_engine, deadline).await,
            };
            match trust {
                ChainTrust::Unknown => {}
                ChainTrust::Proofs(it) if it.engine == EngineStage::Bft => {
                    self.committee.send_replace(Some(it));
                }
                ChainTrust::Proofs(_) | ChainTrust::Leader => _ = self.committee.send_replace(None),
            }
            sleep(ENGINE_CHECK_INTERVAL).await;
        }
    }

    pub(crate) fn committee(&self) -> Option<Arc<Committee>> {
        self.committee.borrow().clone()
    }

    /// Has f + 1 validators confirm the answer, once the chain is known to be Byzantine-tolerant. Until
    /// then it asks the leader, beginning with the replica of `turn`.
    pub async fn read(
        &self,
        cluster: Hash,
        query: Query,
        turn: Option<usize>,
    ) -> Result<NodeReply, AskError> {
        let Some(first) = self.committee() else {
            let request = NodeRequest::Query { chain: self.chain, query };
            return match turn {
                Some(turn) => self.seek_leader(turn, &request).await,
                None => self.ask_leader(&request).await,
            };
        };
        let present = || Witnesses {
            committee: self.committee().unwrap_or_else(|| Arc::clone(&first)),
            leader: None,
            links: self.links.borrow().iter().cloned().collect(),
        };
        let deadline = Instant::now() + Duration::from_millis(LEADER_TIMEOUT_MS);
        let mut read = ConfirmedRead::new(cluster, self.chain, query);
        let answer = confirm(&mut read, present, deadline).await;
        answer.map(NodeReply::Answer).map_err(|error| self.read_error(error))
    }

    /// One result for each delivery.
    pub(crate) async fn deliver_watched(
        self: &Arc<Self>,
        committee: &Committee,
        deliveries: Vec<Canonical<Delivery>>,
    ) -> Vec<DeliveryResult> {
        let (chain, count) = (self.chain, deliveries.len());
        let replies = deliveries.iter().map(|Canonical(it)| {
            let last = if it.messages.is_empty() { 0 } else { it.last_sequence() };
            DeliveryReplies::new(last, committee.numbers.len(), committee.witnesses())
        });
        let mut replies: Vec<_> = replies.collect();
        let request = Bytes::from(encode(&NodeRequest::DeliverWatched { chain, deliveries }));
        let deadline = Instant::now() + Duration::from_millis(ATTEMPT_MS_MAX);
        let mut open = JoinSet::new();
        for turn in committee.numbers.iter().filter_map(|it| self.turn_of(*it)) {
            let (client, request) = (Arc::clone(self), request.clone());
            open.spawn(async move { client.attempt(turn, request, deadline).await });
        }
        let silent = |last| vec![Err(AskError::Silent { chain, last }.to_string()); count];
        while let Some(reply) = open.join_next().await {
            let results = match reply.unwrap_or_else(|error| Err(error.to_string())) {
                Ok(NodeReply::Delivered(results)) if results.len() == count => results,
                Ok(NodeReply::Error(error)) => silent(error.to_string()),
                Ok(_) => silent("the reply does not match the deliveries".to_owned()),
                Err(error) => silent(error),
            };
            replies.iter_mut().zip(results).for_each(|(all, result)| all.handle_reply(result));
            if let Some(results) = replies.iter().map(DeliveryReplies::result).collect() {
                return results;
            }
        }
        silent("the topology lacks some of its validators".to_owned())
    }
}
