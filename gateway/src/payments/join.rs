//! Under load, single payments of different requests go to the router together.
//!
//! A block costs the cluster a millisecond of CPU, whatever it contains. Joined payments get their
//! results together, so only those of one chain form a group. [`Groups`] decides when each goes.

mod groups;

use std::pin::pin;
use std::slice::{from_mut, from_ref};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};
use tributary_client::{
    ChainId, Client, ItemError, ItemFailure, OnNoHeadroom, OutcomeCode, Request, ResultWithCause,
};
use tributary_database::texts::Commit;

pub use self::groups::Arrival;
use self::groups::{CHAINS_PER_LIMIT, Groups, ROUND_LATENCY_MAX, Ticket};

const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// After one quick read, a cluster counts as nearby for this long.
const NEARBY_TIME: Duration = Duration::from_secs(600);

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

    /// Times reads, because the latency of payments cannot tell many busy chains from distant ones.
    pub async fn probe_distance(&self, client: &Client) {
        let mut nearby_until = None;
        for turn in 0_usize.. {
            let (chains, began) = (client.chain_ids(), Instant::now());
            let user_chains = u32::try_from(chains.len() - 1).unwrap_or(u32::MAX);
            if user_chains > CHAINS_PER_LIMIT && nearby_until < Some(began + NEARBY_TIME / 2) {
                let read = client.epochs(chains[turn % chains.len()]);
                // `ChainWatch` reports a chain that does not answer.
                if Box::pin(read).await.is_ok() && began.elapsed() <= ROUND_LATENCY_MAX {
                    nearby_until = Some(began + NEARBY_TIME);
                }
            }
            self.groups().nearby_chains = if nearby_until > Some(began) { user_chains } else { 0 };
            sleep(PROBE_INTERVAL).await;
        }
    }

    /// Every caller of a commit calls this, and the last one sends the groups of its payments.
    pub fn leave_burst(&self, commit: Option<Commit>) {
        if commit.is_some_and(Commit::leave) {
            self.groups().release(Arrival::InBurst);
        }
    }

    async fn send(self, client: Client, key: GroupKey, Ticket { released, wait_max }: Ticket) {
        // The group goes in either case.
        _ = timeout(wait_max, released).await;
        let (items, mut senders): (Vec<_>, Vec<_>) = self.groups().take(&key).into_iter().unzip();
        // Only a lone payment may wait for clearing headroom here.
        let impatient = (items.len() > 1).then(|| client.on_no_headroom(OnNoHeadroom::Return));
        let began = Instant::now();
        let results = {
            let sender = impatient.as_ref().unwrap_or(&client);
            let mut results = pin!(submit_while_awaited(sender, &items, &mut senders));
            // A stalled or distant chain must not hold up the next round.
            let in_time = timeout(wait_max, &mut results).await;
            self.groups().leave_round();
            match in_time {
                Ok(results) => results,
                Err(_) => results.await,
            }
        };
        if results.is_empty() {
            return self.groups().abandoned(items.len());
        }
        self.groups().answered(items.len(), began, Instant::now());
        for ((item, sender), result) in items.into_iter().zip(senders).zip(results) {
            let code = result.as_ref().map_or_else(ItemFailure::code, |it| Some(it.receipt.code));
            if code == Some(OutcomeCode::NoHeadroom) && impatient.is_some() {
                let left = client.deadline().saturating_sub(began.elapsed());
                tokio::spawn(wait_for_headroom(client.with_deadline(left), (item, sender), result));
            } else {
                // The caller may have left.
                _ = sender.send(result);
            }
        }
    }

    fn groups(&self) -> MutexGuard<'_, Groups<GroupKey, Member>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Stops, with no results, once all callers have left. Their retries would pile up otherwise.
async fn submit_while_awaited(
    client: &Client,
    items: &[Request],
    senders: &mut [oneshot::Sender<ResultWithCause>],
) -> Vec<ResultWithCause> {
    let abandoned = async {
        for sender in senders {
            sender.closed().await;
        }
    };
    tokio::select! {
        biased;
        () = abandoned => Vec::new(),
        results = Box::pin(client.submit_with_causes(items)) => results,
    }
}

async fn wait_for_headroom(client: Client, (item, mut sender): Member, first: ResultWithCause) {
    let results = submit_while_awaited(&client, from_ref(&item), from_mut(&mut sender)).await;
    let is_unsent =
        |it: &ItemError| matches!(it, ItemError::Unanswered { may_have_executed: false, .. });
    _ = sender.send(match results.into_iter().next() {
        Some(Ok(outcome)) => Ok(outcome),
        Some(Err(failure)) if first.is_ok() && !is_unsent(&failure.error) => Err(failure),
        // A refusal stands. And if the first attempt may still execute, no later error says otherwise.
        _ => first,
    });
}
