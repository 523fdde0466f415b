//! Sends the parts of a request to their chains, and after slots that have moved.

use std::time::{Duration, Instant};

use tokio::sync::oneshot;
use tributary_wire::router::RouterError;

use super::FrontEndHandler;
use crate::batch_queue::PartResult;
use crate::metric;
use crate::split_request::{Redirects, SplitRequest};

/// How many times a request is routed again because a chain refused items as `moved`. One time is
/// enough unless a slot moves again meanwhile.
pub const REROUTES_MAX: u32 = 3;
/// How long items follow a moving slot before their outcome is reported as unknown.
const REDIRECTS_TIME_MAX: Duration = Duration::from_secs(5);
/// The pause before an item follows again is this share of the time that it has followed so far.
const REDIRECT_PAUSE_DIVISOR: u32 = 4;

/// For each part in a queue: the indexes of its items in the request, and the receiver of their
/// outcomes.
type PendingParts = Vec<(Vec<usize>, oneshot::Receiver<PartResult>)>;

impl FrontEndHandler {
    /// Executes a request. If a chain refuses items as `moved` because it uses a later route table,
    /// the router fetches that table and sends the items to their new chain, at most
    /// [`REROUTES_MAX`] times.
    pub(super) async fn execute(&self, request: &mut SplitRequest) {
        self.send(request).await;
        for _ in 0..REROUTES_MAX {
            if request.has_redirects() {
                Box::pin(self.follow_redirects(request)).await;
            }
            let Some(newer_version) = request.newer_version() else { return };
            let in_use = Box::pin(self.routes.wait_for(newer_version)).await;
            let rerouted = request.reroute_moved(in_use.table());
            if rerouted == 0 {
                return;
            }
            metric::items_rerouted(rerouted);
            Box::pin(self.send(request)).await;
        }
    }

    /// Sends items to the chains that their receipts name, until none does.
    async fn follow_redirects(&self, request: &mut SplitRequest) {
        let (begin, mut redirects) = (Instant::now(), Redirects::default());
        loop {
            metric::items_rerouted(request.redirect(&mut redirects, self.routes.in_use().table()));
            self.routes.report_version(redirects.newest_version());
            self.send(request).await;
            if !request.has_redirects() || begin.elapsed() > REDIRECTS_TIME_MAX {
                break;
            }
            tokio::time::sleep(begin.elapsed() / REDIRECT_PAUSE_DIVISOR).await;
        }
        metric::redirected(begin.elapsed());
        request.end_redirects(&redirects);
    }

    /// Puts all parts into their queues, then waits for the outcomes.
    async fn send(&self, request: &mut SplitRequest) {
        for (items, result) in self.enqueue(request) {
            let stopped = |_| Err(RouterError::OutcomeUnknown("the router is stopping".to_owned()));
            match result.await.unwrap_or_else(stopped) {
                Ok(part) => request.set_outcomes(&items, part.outcomes()),
                Err(error) => request.set_error(&items, &error),
            }
        }
    }

    /// Puts every part into its queue. The items of a part that the queue refuses get the error as
    /// their result.
    fn enqueue(&self, request: &mut SplitRequest) -> PendingParts {
        let (parts, queues) = (request.take_parts(), self.queues.borrow());
        let mut pending = Vec::with_capacity(parts.len());
        for (queue_id, routed) in parts {
            let queue = queues.get(&queue_id.chain).and_then(|it| it.batch_queue(queue_id.number));
            let enqueued = match queue {
                Some(queue) => queue.enqueue(routed.part),
                None => Err(self.unknown_chain(queue_id.chain)),
            };
            match enqueued {
                Ok(result) => pending.push((routed.items, result)),
                Err(error) => request.set_error(&routed.items, &error),
            }
        }
        pending
    }
}
