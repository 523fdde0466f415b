//! Asks a chain's other validators whether they can decode an order or a ballot for later rules.
//! No answer is kept, because a node can be rolled back.

use std::time::Duration;

use futures_util::future::join_all;
use tributary_chain::{Action, Batch, EngineKind, Operation};
use tributary_decisions::known_rules::{check, must_ask};
use tributary_types::ChainId;
use tributary_wire::node::{NodeError, NodeReply, NodeRequest};
use tributary_wire::query::{AnswerValue, Query};
use tributary_wire::witness::EngineStage;

use crate::chain::ChainHandle;
use crate::node::network::PeerArchive;

const KNOWN_RULES_WAIT: Duration = Duration::from_secs(1);

pub(super) async fn ask_validators(chain: &ChainHandle, batch: &Batch) -> Result<(), NodeError> {
    if !batch.operations.iter().any(may_name_later_rules) {
        return Ok(());
    }
    let Some((status, committee)) = chain.published.get().zip(chain.published.committee()) else {
        return Err(NodeError::Unavailable("the replica is starting".to_owned()));
    };
    let needed = batch.rules_to_decode();
    if !must_ask(needed, status.rules) {
        return Ok(());
    }
    let (peers, mut others) = ((chain.others)(), committee.numbers.clone());
    others.extend(committee.joining);
    others.retain(|it| *it != chain.validator);
    let asked = join_all(others.into_iter().map(|it| ask(chain.chain, &peers, it)));
    let mut answers = asked.await;
    answers.retain(|(validator, known)| known.is_some() || committee.numbers.contains(validator));
    let engine = match committee.engine {
        EngineStage::Raft => EngineKind::Raft,
        EngineStage::BftOrdered | EngineStage::Bft => EngineKind::Bft,
    };
    let members = committee.numbers.len();
    check(chain.chain, needed, &answers, members.saturating_sub(engine.ordering_quorum(members)))
}

/// The ledger admits no other operation of later rules.
const fn may_name_later_rules(operation: &Operation) -> bool {
    matches!(operation.action, Action::SetRules(_) | Action::Vote(_))
}

async fn ask(chain: ChainId, peers: &[PeerArchive], validator: u16) -> (u16, Option<u64>) {
    let request = NodeRequest::Query { chain, query: Query::KnownRules };
    let Some(peer) = peers.iter().find(|it| it.validator == validator) else {
        return (validator, None);
    };
    let reply = tokio::time::timeout(KNOWN_RULES_WAIT, peer.request(&request)).await;
    if let Ok(Ok(NodeReply::Answer(answer))) = reply
        && let AnswerValue::KnownRules(version) = answer.value
    {
        return (validator, Some(version));
    }
    (validator, None)
}
