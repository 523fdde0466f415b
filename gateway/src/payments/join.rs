//! Under load, single payments of different requests go to the router together.
//!
//! A block costs the cluster a millisecond of CPU, whatever it contains. Joined payments get their
//! results together, so only those of one chain form a group. [`Groups`] decides when each goes.

mod groups;

use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};
use tributary_client::{
    ChainId, Client, ItemError, ItemFailure, OnNoHeadroom, OutcomeCode, Request, ResultWithCause,
};

pub use self::groups::Arrival;
use self::groups::{Groups, Ticket};

/// Collects payments into groups, and submits those.
#[derive(Clone, Default)]
pub struct Joiner(Arc<Mutex<Groups<GroupKey, Member>>>);

/// What a group's payments share: their chain, their callers' timeout, and whether they have terms.
type GroupKey = (ChainId, Duration, bool);
type Member = (Request, oneshot::Sender<ResultWithCause>);

impl Joiner {
    /// Adds a payment to its group. A separate task submits that, because any request can be cancelled.
    pub fn submit(
        &self,
        client: &Client,
        item: Request,
        arrival: Arrival,
    ) -> impl Future<Output = ResultWithCause> + use<> {
        let key = (client.chain_for(item.payment()), client.deadline(), item.has_terms());
        let (sender, result) = oneshot::channel();
        let ticket = self.groups().add(key, (item, sender), arrival, Instant::now());
        if let Some(ticket) = ticket {
            tokio::spawn(self.clone().send(client.clone(), key, ticket));
        }
        async {
            result.await.unwrap_or_else(|_| {
                let last = "the gateway stops".to_owned();
                Err(ItemError::Unanswered { attempts: 1, last, may_have_executed: true }.into())
            })
        }
    }

    async fn send(self, client: Client, key: GroupKey, Ticket { released, wait_max }: Ticket) {
        // The group goes in either case.
        _ = timeout(wait_max, released).await;
        let (items, senders): (Vec<_>, Vec<_>) = self.groups().take(&key).into_iter().unzip();
        let (began, impatient) = (Instant::now(), client.on_no_headroom(OnNoHeadroom::Return));
        let results = {
            let mut results = pin!(impatient.submit_with_causes(&items));
            // A stalled or distant chain must not hold up the next round.
            let in_time = timeout(wait_max, &mut results).await;
            self.groups().leave_round();
            match in_time {
                Ok(results) => results,
                Err(_) => results.await,
            }
        };
        self.groups().answered(items.len(), began, Instant::now());
        answer(&client, began, items.into_iter().zip(senders).zip(results)).await;
    }

    fn groups(&self) -> MutexGuard<'_, Groups<GroupKey, Member>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Payments that lack clearing headroom are retried separately, so that the others do not wait.
async fn answer(
    client: &Client,
    began: Instant,
    results: impl Iterator<Item = (Member, ResultWithCause)>,
) {
    let (mut again, mut waiting) = (Vec::new(), Vec::new());
    for ((item, sender), result) in results {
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
        waiting.into_iter().zip(Box::pin(client.submit_with_causes(&again)).await)
    {
        // If the first attempt may still execute, no error of the second one says otherwise.
        _ = sender.send(result.map_err(|error| doubt.unwrap_or(error)));
    }
}
