//! What a front-end's certificate allows at the router.
//!
//! Only an institution's front-end writes. A merchant's query goes to the node with the merchant of
//! its certificate, and the node narrows the answer to that merchant.

use std::sync::Arc;

use tokio::task::JoinSet;
use tributary_decisions::rights::Reader;
use tributary_transport::{Identity, Role};
use tributary_types::{AccountId, PaymentId};
use tributary_wire::RefusalCause;
use tributary_wire::query::{Answer, AnswerValue, Query};
use tributary_wire::router::{RouterError, RouterRequest};

use crate::chain_client::ChainClient;

use crate::metric;

/// Denies the writes of merchants and auditors.
///
/// # Errors
/// [`RefusalCause::Denied`].
pub fn check(peer: &Identity, request: &RouterRequest) -> Result<(), RouterError> {
    let front_end = match peer.role {
        Role::Institution(institution) => Reader::Institution(institution),
        Role::Merchant(account) => Reader::Merchant(account),
        Role::Auditor => Reader::Unrestricted,
        Role::Node | Role::Relay | Role::Router(_) => Reader::Public,
    };
    if front_end.may_request(request) {
        return Ok(());
    }
    metric::denied("write");
    Err(RouterError::RefusedFor(RefusalCause::Denied(format!("{peer} may only read"))))
}

/// Reads from `chain` with the rights of `peer`.
///
/// # Errors
/// As [`ChainClient::read_for`].
pub async fn read(
    peer: &Identity,
    chain: &ChainClient,
    chains: Option<u64>,
    query: Query,
    all: impl FnOnce() -> Vec<Arc<ChainClient>>,
) -> Result<Box<Answer>, RouterError> {
    let merchant = if let Role::Merchant(account) = peer.role { Some(account) } else { None };
    let payment = if let Query::Payment(id) = query { Some(id) } else { None };
    let result = chain.read_for(merchant, chains, query).await;
    if !is_denied(&result) {
        return result;
    }
    metric::denied("read");
    // The first release asks every chain about an id, and gives up at the first error. A stranger's
    // payment under the same id must not keep it from its own.
    if let Some(id) = payment
        && chains.is_none()
        && has_readable_outcome(merchant, id, all()).await?
    {
        // As of time zero, so that no client concludes "never executed" from this answer.
        let (height, time) = Default::default();
        let value = AnswerValue::Payment(None);
        return Ok(Box::new(Answer { chain: chain.id(), height, time, value }));
    }
    result
}

fn is_denied(result: &Result<Box<Answer>, RouterError>) -> bool {
    match result {
        Ok(answer) => matches!(answer.value, AnswerValue::Withheld),
        Err(error) => matches!(error, RouterError::RefusedFor(RefusalCause::Denied(_))),
    }
}

async fn has_readable_outcome(
    merchant: Option<AccountId>,
    id: PaymentId,
    all: Vec<Arc<ChainClient>>,
) -> Result<bool, RouterError> {
    let mut reads = JoinSet::new();
    for chain in all {
        reads.spawn(async move { chain.read_for(merchant, None, Query::Payment(id)).await });
    }
    for result in reads.join_all().await {
        if !is_denied(&result) && matches!(result?.value, AnswerValue::Payment(Some(_))) {
            return Ok(true);
        }
    }
    Ok(false)
}
