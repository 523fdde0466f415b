//! Sends the requests of a [`ConfirmedRead`] to a chain's validators. Routers, relays and backups
//! share it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};
use tributary_chain::EngineKind;
use tributary_decisions::reads::chain_trust::{ChainTrust, Reports};
use tributary_decisions::reads::confirmed_read::{ConfirmedRead, Step};
use tributary_ledger::Genesis;
use tributary_types::ChainId;
use tributary_wire::node::{NodeError, NodeReply, NodeRequest};
use tributary_wire::query::{Answer, AnswerValue, Query};
use tributary_wire::witness::{Committee, EngineStage};
use tributary_wire::{decode, encode, released};

use crate::link::{PeerLink, RequestError};

/// How long one validator may take for a reply.
const REPLY_WAIT: Duration = Duration::from_secs(4);
/// Between two questions to a validator for its committee, while too few agree.
const COMMITTEE_PAUSE: Duration = Duration::from_millis(50);

/// Why a reader has [`ChainTrust::Unknown`].
pub const UNKNOWN_COMMITTEE: &str = "too few validators agree on the chain's engine and members";

/// Whom one round of a read asks.
#[derive(Debug, Clone)]
pub struct Witnesses {
    pub committee: Arc<Committee>,
    pub leader: Option<u16>,
    pub links: BTreeMap<u16, PeerLink>,
}

/// Asks until an answer is confirmed. `witnesses` is called for each round.
///
/// # Errors
/// A refusal that is confirmed, or at the deadline [`ConfirmedRead::timeout_error`].
pub async fn confirm(
    read: &mut ConfirmedRead,
    witnesses: impl Fn() -> Witnesses,
    deadline: Instant,
) -> Result<Box<Answer>, NodeError> {
    let mut replies = JoinSet::new();
    while Instant::now() < deadline {
        let Witnesses { committee, leader, mut links } = witnesses();
        for (ticket, at) in read.begin_round(committee, leader) {
            let (link, request) = (links.remove(&ticket.validator), read.request(at));
            replies.spawn(async move {
                match link {
                    Some(link) => (ticket, ask(&link, &request).await),
                    None => (ticket, Err(unavailable("it has no node in the topology"))),
                }
            });
        }
        let mut round_end = deadline;
        while let Ok(Some(joined)) = timeout_at(round_end, replies.join_next()).await {
            let (ticket, reply) = joined.map_err(unavailable)?;
            match read.handle_reply(ticket, reply) {
                Step::Wait => {}
                Step::NextRound { pause_ms } => {
                    round_end = deadline.min(Instant::now() + Duration::from_millis(pause_ms));
                }
                Step::Done(result) => return result,
            }
        }
        sleep_until(round_end).await;
    }
    Err(read.timeout_error())
}

/// For callers that seldom read: learns the chain's engine, and has the answer confirmed. `None` if the
/// chain runs Raft, so that its leader is to be asked.
///
/// # Errors
/// As [`confirm`].
pub async fn confirm_unless_raft(
    links: Vec<(u16, PeerLink)>,
    genesis: &Genesis,
    chain: ChainId,
    query: Query,
    deadline: Instant,
) -> Result<Option<Box<Answer>>, NodeError> {
    match learn_trust(&links, chain, genesis.first_engine(chain), deadline).await {
        ChainTrust::Unknown => Err(unavailable(UNKNOWN_COMMITTEE)),
        ChainTrust::Proofs(committee) if committee.engine == EngineStage::Bft => {
            let witnesses =
                Witnesses { committee, leader: None, links: links.into_iter().collect() };
            let mut read = ConfirmedRead::new(genesis.hash(), chain, query);
            confirm(&mut read, || witnesses.clone(), deadline).await.map(Some)
        }
        ChainTrust::Proofs(_) | ChainTrust::Leader => Ok(None),
    }
}

/// One validator's report. `None` if its program does not know the question.
///
/// # Errors
/// [`NodeError`] if it has no report.
pub async fn committee_of(link: &PeerLink, chain: ChainId) -> Result<Option<Committee>, NodeError> {
    match ask(link, &NodeRequest::Query { chain, query: Query::Committee }).await {
        Ok(Answer { value: AnswerValue::Committee(committee), .. }) => Ok(Some(*committee)),
        Ok(_) => Err(unavailable("its answer is of another kind")),
        Err(NodeError::Refused(_)) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Asks the validators until enough agree. [`ChainTrust::Unknown`] only at the deadline.
pub async fn learn_trust(
    links: &[(u16, PeerLink)],
    chain: ChainId,
    first_engine: EngineKind,
    deadline: Instant,
) -> ChainTrust {
    let mut reports = Reports::new(first_engine, false, links.iter().map(|it| it.0).collect());
    let ask = |validator: u16, link: PeerLink, pause| async move {
        sleep(pause).await;
        (validator, committee_of(&link, chain).await, link)
    };
    let (mut unasked, mut replies) = (links.to_vec(), JoinSet::new());
    while reports.trust() == ChainTrust::Unknown {
        while let Some((validator, link)) = unasked.pop() {
            replies.spawn(ask(validator, link, Duration::ZERO));
        }
        let Ok(Some(Ok((validator, report, link)))) =
            timeout_at(deadline, replies.join_next()).await
        else {
            break;
        };
        match report {
            Ok(committee) => reports.handle_committee(validator, committee),
            Err(_) => reports.handle_silence(validator),
        }
        replies.spawn(ask(validator, link, COMMITTEE_PAUSE));
    }
    reports.trust()
}

async fn ask(link: &PeerLink, request: &NodeRequest) -> Result<Answer, NodeError> {
    let bytes = match timeout(REPLY_WAIT, link.request(encode(request))).await {
        Ok(Err(RequestError::Refused(reason))) => return Err(NodeError::Refused(reason)),
        reply => reply.map_err(unavailable)?.map_err(unavailable)?,
    };
    match decode(&bytes).map_err(unavailable)? {
        NodeReply::Answer(answer) => Ok(*answer),
        NodeReply::Error(error) => Err(released::node_error(error)),
        _ => Err(unavailable("its reply is of another kind")),
    }
}

fn unavailable(reason: impl ToString) -> NodeError {
    NodeError::Unavailable(reason.to_string())
}
