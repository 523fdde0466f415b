//! Delivers to one chain: joins the deliveries of all source chains into few requests.
//!
//! Only one request is in flight. Deliveries that arrive meanwhile go together into the next
//! request, so one block executes the messages of many chains.

use std::sync::Arc;

use tokio::sync::{mpsc, oneshot};
use tributary_chain::{Delivery, EngineKind};
use tributary_types::Encode as _;
use tributary_wire::node::{DELIVERIES_PER_REQUEST_MAX, NodeReply, NodeRequest};
use tributary_wire::{Canonical, MESSAGE_BYTES_MAX};

use crate::chain_client::ChainClient;

/// Most deliveries that wait for one chain. Each channel has at most one.
pub const DELIVERY_QUEUE_MAX: usize = 1_024;
/// Most bytes of deliveries in one request. The other half of a message is ample for the rest of
/// the request.
const REQUEST_BYTES_MAX: usize = MESSAGE_BYTES_MAX / 2;

/// Number of the last message that the destination has after the delivery, or why the delivery
/// failed.
pub type DeliveryResult = Result<u64, String>;

/// A delivery that waits to be sent.
#[derive(Debug)]
pub struct PendingDelivery {
    pub delivery: Delivery,
    pub result_sender: oneshot::Sender<DeliveryResult>,
}

/// Sends deliveries to a chain that began with Raft, until all senders are dropped.
pub async fn run(chain: Arc<ChainClient>, delivery_queue: mpsc::Receiver<PendingDelivery>) {
    run_from(EngineKind::Raft, chain, delivery_queue).await;
}

/// As [`run`], for a chain that began with any engine.
pub async fn run_from(
    first_engine: EngineKind,
    chain: Arc<ChainClient>,
    delivery_queue: mpsc::Receiver<PendingDelivery>,
) {
    tokio::select! {
        never = chain.follow_engine(first_engine) => match never {},
        () = join_and_send(&chain, delivery_queue) => {}
    }
}

async fn join_and_send(
    chain: &Arc<ChainClient>,
    mut delivery_queue: mpsc::Receiver<PendingDelivery>,
) {
    let mut left_over = None;
    while let Some(first) = match left_over.take() {
        Some(pending) => Some(pending),
        None => delivery_queue.recv().await,
    } {
        let mut bytes = first.delivery.to_bytes().len();
        let mut joined = vec![first];
        while joined.len() < DELIVERIES_PER_REQUEST_MAX
            && let Ok(next) = delivery_queue.try_recv()
        {
            bytes += next.delivery.to_bytes().len();
            if bytes > REQUEST_BYTES_MAX {
                left_over = Some(next);
                break;
            }
            joined.push(next);
        }
        send(chain, joined).await;
    }
}

async fn send(chain: &Arc<ChainClient>, joined: Vec<PendingDelivery>) {
    let (deliveries, result_senders): (Vec<_>, Vec<_>) = joined
        .into_iter()
        .map(|pending| (Canonical(pending.delivery), pending.result_sender))
        .unzip();
    let results = match chain.committee() {
        Some(committee) => chain.deliver_watched(&committee, deliveries).await,
        None => deliver_to_leader(chain, deliveries).await,
    };
    for (result_sender, result) in result_senders.into_iter().zip(results) {
        if result_sender.send(result).is_err() {
            tracing::debug!("the channel's task ended before the reply to its delivery");
        }
    }
}

async fn deliver_to_leader(
    chain: &ChainClient,
    deliveries: Vec<Canonical<Delivery>>,
) -> Vec<DeliveryResult> {
    let count = deliveries.len();
    match chain.ask_leader(&NodeRequest::Deliver { chain: chain.chain(), deliveries }).await {
        Ok(NodeReply::Delivered(results)) if results.len() == count => results,
        Ok(_) => vec![Err("the reply does not match the deliveries".to_owned()); count],
        Err(error) => vec![Err(error.to_string()); count],
    }
}
