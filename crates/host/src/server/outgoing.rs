//! Outgoing messages of a chain: the relays' long poll.
//!
//! Any replica of the sending chain answers, from a recent certified header. The messages come
//! from the current outbox. The header says which of them it commits to.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use tributary_chain::Delivery;
use tributary_chain::channel::{DELIVERY_BYTES_MAX, DELIVERY_MESSAGES_MAX, OutboxSlice};
use tributary_ledger::limits::CHAINS_MAX;
use tributary_transport::Identity;
use tributary_types::{ChainId, Encode as _};
use tributary_wire::node::{ChannelCursor, NodeError, NodeReply, OUTGOING_WAIT_MS_MAX};
use tributary_wire::{Canonical, MESSAGE_BYTES_MAX};

use super::Server;
use crate::chain::{CertifiedView, ChainHandle, MessageRange};

/// A reply of more bytes takes no further delivery.
const REPLY_BYTES_MAX: usize = MESSAGE_BYTES_MAX / 4;
const _: () = assert!(REPLY_BYTES_MAX + DELIVERY_BYTES_MAX < MESSAGE_BYTES_MAX);

/// Lets a relay end its open polls of a chain, which hold permits.
#[derive(Default)]
pub(super) struct OpenPolls(Mutex<HashMap<Poller, watch::Sender<()>>>);

type Poller = (Arc<Identity>, ChainId);

impl OpenPolls {
    /// The result changes when a later poll replaces this one. A new poller drops the idle ones.
    fn add(&self, poller: Poller, replaces: bool) -> watch::Receiver<()> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if !all.contains_key(&poller) {
            all.retain(|_, polls| !polls.is_closed());
        }
        let polls = all.entry(poller).or_insert_with(|| watch::Sender::new(()));
        if replaces {
            polls.send_replace(());
        }
        polls.subscribe()
    }
}

impl Server {
    pub(super) async fn outgoing(
        &self,
        caller: &Arc<Identity>,
        chain: ChainId,
        known: ChannelCursor,
        wait_ms: u64,
    ) -> Result<NodeReply, NodeError> {
        let handle = self.chain(chain)?;
        let _permit = self.waiter(caller, chain)?;
        let mut found = wait_for_news(&handle, &[known], wait_ms).await?;
        Ok(NodeReply::Outgoing(found.pop().map(Box::new)))
    }

    pub(super) async fn outgoing_to_peers(
        &self,
        caller: &Arc<Identity>,
        chain: ChainId,
        known: &[ChannelCursor],
        wait_ms: u64,
        replaces: bool,
    ) -> Result<NodeReply, NodeError> {
        if known.len() > CHAINS_MAX || !known.is_sorted_by(|one, next| one.peer < next.peer) {
            let rule = format!("a poll names at most {CHAINS_MAX} peers, in ascending order");
            return Err(NodeError::Refused(rule));
        }
        let handle = self.chain(chain)?;
        let mut replaced = self.polls.add((Arc::clone(caller), chain), replaces);
        let _permit = self.waiter(caller, chain)?;
        tokio::select! {
            found = wait_for_news(&handle, known, wait_ms) => found.map(NodeReply::OutgoingToPeers),
            _ = replaced.changed() => Ok(NodeReply::OutgoingToPeers(Vec::new())),
        }
    }
}

/// Waits for something newer than the caller has, at most `wait_ms`; empty if nothing came.
async fn wait_for_news(
    chain: &ChainHandle,
    known: &[ChannelCursor],
    wait_ms: u64,
) -> Result<Vec<Canonical<Delivery>>, NodeError> {
    let deadline = Instant::now() + Duration::from_millis(wait_ms.min(OUTGOING_WAIT_MS_MAX));
    let mut certified = chain.certified.clone();
    loop {
        let view = certified.borrow_and_update().clone();
        if let Some(view) = view {
            let found = deliveries(chain, &view, known).await?;
            if !found.is_empty() {
                return Ok(found);
            }
        }
        // It gets no more blocks, so a wait here would only delay the channels.
        if chain.published.get().is_some_and(|it| it.has_left) {
            let reason = "a validator that has left does not answer polls";
            return Err(NodeError::Unavailable(reason.to_owned()));
        }
        // It may be cut off, or have been removed without learning of it.
        if wait_ms > 0 && chain.published.get().is_some_and(|it| it.status.leader.is_none()) {
            return Err(NodeError::Unavailable("this replica knows no leader".to_owned()));
        }
        match timeout_at(deadline, certified.changed()).await {
            Ok(Ok(())) => {}
            Ok(Err(_)) => return Err(NodeError::Unavailable("the node is stopping".to_owned())),
            Err(_) => return Ok(Vec::new()),
        }
    }
}

async fn deliveries(
    chain: &ChainHandle,
    view: &CertifiedView,
    known: &[ChannelCursor],
) -> Result<Vec<Canonical<Delivery>>, NodeError> {
    let (mut found, mut bytes) = (Vec::<Canonical<Delivery>>::new(), 0);
    for &known in known {
        if !is_newer(view, known) {
            continue;
        }
        bytes += found.last().map_or(0, |last| last.0.to_bytes().len());
        if bytes > REPLY_BYTES_MAX {
            break;
        }
        found.extend(delivery(chain, view, known).await?.map(Canonical));
    }
    Ok(found)
}

fn is_newer(view: &CertifiedView, known: ChannelCursor) -> bool {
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
    // A delivery has a hash for each further message of its header, so a backlog takes an older one.
    let last = known.after.saturating_add(DELIVERY_MESSAGES_MAX as u64);
    let older = chain.published.recent_views.oldest_with(known.peer, last);
    let view = older.as_deref().unwrap_or(view);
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
