//! Signs one request of the load, sends it and notes its times.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tributary_client::{Batch, Client, ItemResult, OutcomeCode, PaymentDraft, SigningKey};

use crate::stats::AnsweredRequest;

pub struct Sender {
    pub client: Client,
    /// Signs each request as a batch; all its payments must be for one chain. `None` if the router
    /// signs.
    pub signer: Option<Arc<SigningKey>>,
    pub begin: Instant,
}

struct Request {
    drafts: Vec<PaymentDraft>,
    /// The same payments, signed. Empty if the router signs.
    batches: Vec<Batch>,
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

impl Sender {
    /// Payers are grouped by chain at the start. Those that have moved since need the router.
    async fn submit(&self, Request { drafts, batches }: &Request) -> Vec<ItemResult> {
        let client = &self.client;
        let mut results = match &batches[..] {
            [batch] => client.submit_batch(batch).await,
            _ => return client.submit(drafts).await,
        };
        let is_moved =
            |it: &ItemResult| it.as_ref().is_ok_and(|it| it.receipt.code == OutcomeCode::Moved);
        let moved = results.iter_mut().zip(drafts).filter(|(result, _)| is_moved(result));
        let (places, again): (Vec<_>, Vec<PaymentDraft>) = moved.unzip();
        if !again.is_empty() {
            for (place, result) in places.into_iter().zip(client.submit(&again).await) {
                *place = result;
            }
        }
        results
    }

    /// Signs and sends a request that has no scheduled time.
    pub async fn send_now(&self, drafts: Vec<PaymentDraft>) -> Result<AnsweredRequest> {
        let sent = self.begin.elapsed();
        Ok(self.send(self.sign(drafts)?, sent, sent).await)
    }

    /// Returns the task that sends a request. It signs the request too if it gets a place among
    /// `signing_threads`. Otherwise this call does.
    pub fn send_scheduled(
        self,
        drafts: Vec<PaymentDraft>,
        due: Duration,
        signing_threads: &SigningThreads,
    ) -> impl Future<Output = Result<AnsweredRequest>> + use<> {
        let begin = self.begin;
        let signed = signing_threads.run(move || (self.sign(drafts), self));
        async move {
            let sent = begin.elapsed();
            let (request, sender) = signed.await;
            Ok(sender.send(request?, due, sent).await)
        }
    }

    fn sign(&self, drafts: Vec<PaymentDraft>) -> Result<Request> {
        let batches = match &self.signer {
            Some(signer) => self.client.sign_batches(signer, &drafts)?,
            None => Vec::new(),
        };
        Ok(Request { drafts, batches })
    }

    async fn send(&self, request: Request, due: Duration, sent: Duration) -> AnsweredRequest {
        let results = self.submit(&request).await;
        let code = |result: ItemResult| result.map(|outcome| outcome.receipt.code);
        let codes = results.into_iter().map(code).collect();
        AnsweredRequest { due, sent, answered: self.begin.elapsed(), codes }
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
