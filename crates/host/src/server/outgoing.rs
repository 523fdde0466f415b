//! Outgoing messages of a chain: the relays' long poll.
//!
//! Any replica of the sending chain answers, from its newest certified header. The messages come
//! from the current outbox. The header says which of them it commits to.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, timeout_at};
use tributary_chain::Delivery;
use tributary_chain::channel::OutboxSlice;
use tributary_types::ChainId;
use tributary_wire::node::{NodeError, OUTGOING_WAIT_MS_MAX};

use crate::chain::{CertifiedView, ChainHandle, MessageRange};

/// How much of a channel the caller has already.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChannelCursor {
    /// The receiving chain.
    pub peer: ChainId,
    /// The last message that the caller has.
    pub after: u64,
    /// The last acknowledgement of the receiving chain's own messages that the caller has.
    pub acknowledged: u64,
}

/// Waits for something newer than the caller has, at most `wait_ms`; `None` if nothing came.
pub async fn outgoing(
    chain: &ChainHandle,
    known: ChannelCursor,
    wait_ms: u64,
) -> Result<Option<Delivery>, NodeError> {
    let deadline = Instant::now() + Duration::from_millis(wait_ms.min(OUTGOING_WAIT_MS_MAX));
    let mut certified = chain.certified.clone();
    loop {
        let view = certified.borrow_and_update().clone();
        if let Some(view) = view.filter(|view| is_newer(view, known))
            && let Some(delivery) = delivery(chain, &view, known).await?
        {
            return Ok(Some(delivery));
        }
        match timeout_at(deadline, certified.changed()).await {
            Ok(Ok(())) => {}
            Ok(Err(_)) => return Err(NodeError::Unavailable("the node is stopping".to_owned())),
            Err(_) => return Ok(None),
        }
    }
}

fn is_newer(view: &Arc<CertifiedView>, known: ChannelCursor) -> bool {
    view.leaves.leaf(known.peer).is_some_and(|leaf| {
        leaf.sent_sequence > known.after || leaf.received_sequence > known.acknowledged
    })
}

/// The delivery that a certified header proves; `None` if there is no such channel.
///
/// This chain may know that the receiver has more messages than the caller says. Then the delivery
/// begins after those, and its first sequence number tells the caller so.
async fn delivery(
    chain: &ChainHandle,
    view: &CertifiedView,
    known: ChannelCursor,
) -> Result<Option<Delivery>, NodeError> {
    let Some(leaf) = view.leaves.leaf(known.peer) else { return Ok(None) };
    let through = leaf.sent_sequence;
    let slice = if through > known.after {
        chain.messages(MessageRange { peer: known.peer, after: known.after, through }).await?
    } else {
        let first_sequence = known.after + 1;
        Some(OutboxSlice { first_sequence, messages: Vec::new(), tail: Vec::new() })
    };
    let proved = slice.and_then(|slice| view.leaves.prove(known.peer, slice));
    Ok(proved.map(|it| it.certified(view.header.clone(), view.certificate.clone())))
}
