//! Signs one request of the load, sends it and notes its times.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::Result;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tributary_client::{Batch, Client, ItemResult, PaymentDraft, SigningKey, Submittable};

use crate::drive::lock;
use crate::mixed::{Item, MixedLoad, Part};
use crate::pending::PendingPayments;
use crate::stats::{AnsweredRequest, LoadStats};

pub struct Sender {
    pub client: Client,
    /// Signs each request as a batch; all its payments must be for one chain. `None` if the router
    /// signs.
    pub signer: Option<Arc<SigningKey>>,
    pub begin: Instant,
    pub pending: Arc<Mutex<PendingPayments>>,
}

/// The payments of one request, before it is signed.
pub enum Payments {
    Plain(Vec<PaymentDraft>),
    Mixed(Vec<Item>, Arc<MixedLoad>),
}

enum Request {
    /// With the same payments as signed batches. There are none if the router signs.
    Plain(Vec<PaymentDraft>, Vec<Batch>),
    Mixed(Vec<Part>, Arc<MixedLoad>),
}

pub enum Answered {
    Whole(AnsweredRequest),
    InParts(Vec<AnsweredRequest>),
}

/// Lets all network threads but one sign scheduled requests.
///
/// A thread with tasks to run does not look at its sockets. If all of them signed, a generator that
/// is late would sign every due request before it sends one. Meanwhile the cluster would be idle, and
/// the memory for these requests would make the generator later still.
pub struct SigningThreads(Arc<Semaphore>);

enum Signing<T, W> {
    Done(T),
    Later(W, OwnedSemaphorePermit),
}

impl Payments {
    pub const fn count(&self) -> usize {
        match self {
            Self::Plain(drafts) => drafts.len(),
            Self::Mixed(items, _) => items.len(),
        }
    }
}

impl Answered {
    pub fn add_to(&self, stats: &mut LoadStats) {
        match self {
            Self::Whole(request) => stats.add(request),
            Self::InParts(parts) => parts.iter().for_each(|part| stats.add(part)),
        }
    }
}

impl Sender {
    /// Payers are grouped by chain at the start. Those that have moved since need the router.
    pub async fn submit(
        &self,
        requests: &[impl Submittable],
        batches: &[Batch],
    ) -> Vec<ItemResult> {
        let [batch] = batches else { return self.client.submit(requests).await };
        let results = self.client.submit_batch_with_fallback(batch).await;
        results.into_iter().map(|result| result.map_err(|it| it.error)).collect()
    }

    /// There are none if the router signs.
    pub fn batches(&self, requests: &[impl Submittable]) -> Result<Vec<Batch>> {
        let Some(signer) = &self.signer else { return Ok(Vec::new()) };
        Ok(self.client.sign_requests(signer, requests)?)
    }

    /// Signs and sends a request that has no scheduled time.
    pub async fn send_now(&self, payments: Payments) -> Result<Answered> {
        let sent = self.begin.elapsed();
        self.send(self.sign(payments)?, sent, sent).await
    }

    /// Returns the task that sends a request. It signs the request too if it gets a place among
    /// `signing_threads`. Otherwise this call does.
    pub fn send_scheduled(
        self,
        payments: Payments,
        due: Duration,
        signing_threads: &SigningThreads,
    ) -> impl Future<Output = Result<Answered>> + use<> {
        let begin = self.begin;
        let signed = signing_threads.run(move || (self.sign(payments), self));
        async move {
            let sent = begin.elapsed();
            let (request, sender) = signed.await;
            sender.send(request?, due, sent).await
        }
    }

    fn sign(&self, payments: Payments) -> Result<Request> {
        let drafts = match payments {
            Payments::Plain(drafts) => drafts,
            Payments::Mixed(items, load) => {
                return Ok(Request::Mixed(load.prepare(self, items)?, load));
            }
        };
        let batches = self.batches(&drafts)?;
        Ok(Request::Plain(drafts, batches))
    }

    async fn send(&self, request: Request, due: Duration, sent: Duration) -> Result<Answered> {
        let (results, drafts) = match request {
            Request::Plain(drafts, batches) => (self.submit(&drafts, &batches).await, drafts),
            Request::Mixed(parts, load) => {
                // Boxed, so that the task of a plain request does not grow.
                let answered = Box::pin(load.send(self, parts, [due, sent]));
                return answered.await.map(Answered::InParts);
            }
        };
        lock(&self.pending).note(results.iter().zip(&drafts).filter_map(|(result, draft)| {
            let outcome = result.as_ref().ok().filter(|it| it.receipt.code.is_pending())?;
            Some((draft.payment().id, outcome.chain))
        }));
        let code = |result: ItemResult| result.map(|outcome| outcome.receipt.code);
        let codes = results.into_iter().map(code).collect();
        let answered = self.begin.elapsed();
        Ok(Answered::Whole(AnsweredRequest { due, sent, answered, codes, types: [].into() }))
    }
}

impl SigningThreads {
    /// For the current runtime.
    pub fn new() -> Self {
        let network_threads = Handle::current().metrics().num_workers();
        Self(Arc::new(Semaphore::new(network_threads - 1)))
    }

    /// Leaves `work` to the returned future if a thread is free. Otherwise does it at once.
    fn run<T, W: FnOnce() -> T>(&self, work: W) -> impl Future<Output = T> + use<T, W> {
        let signing = match Arc::clone(&self.0).try_acquire_owned() {
            Ok(place) => Signing::Later(work, place),
            Err(_) => Signing::Done(work()),
        };
        async move {
            match signing {
                Signing::Later(work, _place) => work(),
                Signing::Done(signed) => signed,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::thread;
    use tokio::runtime::Builder;

    #[test]
    fn one_network_thread_never_signs() {
        for (network_threads, expected) in [(1, [false; 4]), (3, [true, true, false, false])] {
            let runtime = Builder::new_multi_thread().worker_threads(network_threads).build();
            runtime.unwrap().block_on(async {
                let (threads, scheduler) = (SigningThreads::new(), thread::current().id());
                // The second round shows that the places are free again.
                for _ in 0..2 {
                    let is_elsewhere = move || thread::current().id() != scheduler;
                    let tasks = [is_elsewhere; 4].map(|work| threads.run(work));
                    for (task, expected) in tasks.into_iter().zip(expected) {
                        assert_eq!(tokio::spawn(task).await.unwrap(), expected);
                    }
                }
            });
        }
    }
}
