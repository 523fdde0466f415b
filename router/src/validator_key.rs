//! Asks a node for the key of a validator that it is to host. Operators cannot reach nodes themselves.

use std::time::Duration;

use tributary_transport::PeerLink;
use tributary_types::ChainId;
use tributary_wire::node::{NodeError, NodeReply, NodeRequest};
use tributary_wire::router::{RouterError, RouterReply};
use tributary_wire::{decode, encode};

const REPLY_WAIT: Duration = Duration::from_secs(3);

/// `link` is `None` if the router's topology lacks the node. The front-end repeats an unknown outcome.
pub(crate) async fn ask(
    node: &str,
    link: Option<PeerLink>,
    chain: ChainId,
    validator: u16,
) -> Result<RouterReply, RouterError> {
    let silent = |reason: String| RouterError::OutcomeUnknown(format!("{node}: {reason}"));
    let link = link.ok_or_else(|| silent("it is not in the router's topology".to_owned()))?;
    let request = link.request(encode(&NodeRequest::ValidatorKey { chain, validator }));
    let reply = tokio::time::timeout(REPLY_WAIT, request).await;
    let reply = reply.map_err(|_| silent("no answer in time".to_owned()))?;
    let reply = reply.map_err(|error| silent(error.to_string()))?;
    match decode(&reply).map_err(|error| silent(error.to_string()))? {
        NodeReply::ValidatorKey(key) => Ok(RouterReply::ValidatorKey(key)),
        NodeReply::Error(NodeError::Refused(reason)) => Err(RouterError::Refused(reason)),
        NodeReply::Error(error) => Err(silent(error.to_string())),
        _ => Err(silent("its answer is of another kind".to_owned())),
    }
}
