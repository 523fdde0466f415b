//! Under load, single payments of different requests go to the router together.
//!
//! A batch costs the cluster a millisecond of CPU, whatever it contains. Joined payments get their
//! results together, so only those of one chain are joined: a stalled chain delays no other.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;
use tributary_client::{
    ChainId, Client, ItemError, ItemFailure, OnNoHeadroom, OutcomeCode, Request, ResultWithCause,
};

use crate::limits::{JOIN_TIME_EACH, JOIN_TIME_MAX};

/// Collects payments into groups. Payments with terms and those without need separate joiners.
#[derive(Default)]
pub struct Joiner(Arc<Mutex<Groups>>);

/// The open groups, by chain and by their callers' timeout.
type Groups = HashMap<(ChainId, Duration), Group>;
type Group = (Vec<Request>, Vec<oneshot::Sender<ResultWithCause>>);

impl Joiner {
    /// Adds a payment to its group. A separate task submits that, because any request can be cancelled.
    pub fn submit(
        &self,
        client: &Client,
        item: Request,
        in_flight: usize,
    ) -> impl Future<Output = ResultWithCause> + use<> {
        let chain = client.chain_for(item.payment());
        let (key, (sender, result)) = ((chain, client.deadline()), oneshot::channel());
        let mut groups = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (items, senders) = groups.entry(key).or_insert_with(|| {
            let (groups, client) = (Arc::clone(&self.0), client.clone());
            tokio::spawn(async move {
                tokio::time::sleep(join_time(in_flight)).await;
                let group = groups.lock().unwrap_or_else(PoisonError::into_inner).remove(&key);
                submit_group(&client, group.unwrap_or_default()).await;
            });
            Group::default()
        });
        items.push(item);
        senders.push(sender);
        async {
            result.await.unwrap_or_else(|_| {
                let last = "the gateway stops".to_owned();
                Err(ItemError::Unanswered { attempts: 1, last, may_have_executed: true }.into())
            })
        }
    }
}

/// Payments that lack clearing headroom are retried separately, so that the others do not wait.
async fn submit_group(client: &Client, (items, senders): Group) {
    let began = Instant::now();
    let results = client.on_no_headroom(OnNoHeadroom::Return).submit_with_causes(&items).await;
    let (mut again, mut waiting) = (Vec::new(), Vec::new());
    for ((item, sender), result) in items.into_iter().zip(senders).zip(results) {
        let code = result.as_ref().map_or_else(ItemFailure::code, |it| Some(it.receipt.code));
        if code == Some(OutcomeCode::NoHeadroom) {
            again.push(item);
            waiting.push((sender, result.err()));
        } else {
            // The caller may have left.
            _ = sender.send(result);
        }
    }
    if again.is_empty() {
        return;
    }
    let client = client.with_deadline(client.deadline().saturating_sub(began.elapsed()));
    for ((sender, doubt), result) in
        waiting.into_iter().zip(client.submit_with_causes(&again).await)
    {
        // If the first attempt may still execute, no error of the second one says otherwise.
        _ = sender.send(result.map_err(|error| doubt.unwrap_or(error)));
    }
}

fn join_time(in_flight: usize) -> Duration {
    JOIN_TIME_EACH.saturating_mul(u32::try_from(in_flight).unwrap_or(u32::MAX)).min(JOIN_TIME_MAX)
}
