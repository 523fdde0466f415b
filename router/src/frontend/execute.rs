//! Sends the parts of a request to their chains, and resends items whose account has migrated.

use std::time::Instant;

use tokio::sync::oneshot;
use tributary_chain::SealedBatch;
use tributary_decisions::router::proved_batch::result_of;
use tributary_decisions::router::redirects::{Next, Redirects, moved_version};
use tributary_decisions::router::split_request::SplitRequest;
use tributary_transport::Identity;
use tributary_wire::router::{RouterError, RouterReply};

use super::FrontEndHandler;
use crate::batch_queue::{PartResult, Urgency};
use crate::metric;

/// For each part in a queue: the indexes of its items in the request, and the receiver of their
/// outcomes.
type PendingParts = Vec<(Vec<usize>, oneshot::Receiver<PartResult>)>;

impl FrontEndHandler {
    pub(super) async fn execute(&self, request: &mut SplitRequest) {
        let mut redirects = Redirects::default();
        self.send(request, &mut redirects, Urgency::MayWait).await;
        if Redirects::are_needed(request) {
            Box::pin(self.follow_moved(request, redirects)).await;
        }
    }

    pub(super) async fn forward(
        &self,
        peer: &Identity,
        batch: SealedBatch,
    ) -> Result<RouterReply, RouterError> {
        let chain = batch.chain();
        let chain_queues = self.chain_queues(chain)?;
        self.admission.take_quota(peer, batch.items_and_legs())?;
        let outcomes = chain_queues.forward(batch).await?;
        let results = || outcomes.all().map(result_of);
        let has_errors = outcomes.may_run_again && results().any(|it| it.is_err());
        let results = has_errors.then(|| results().collect());
        let submitted = outcomes.into_submitted();
        for version in submitted.receipts.iter().filter_map(moved_version) {
            metric::moved(chain);
            self.routes.report_version(version);
        }
        Ok(results.map_or(RouterReply::Submitted(submitted), RouterReply::Outcomes))
    }

    async fn follow_moved(&self, request: &mut SplitRequest, mut redirects: Redirects) {
        let begin = Instant::now();
        loop {
            let next = redirects.poll(request, self.routes.in_use().table(), begin.elapsed());
            self.routes.report_version(redirects.newest_version());
            match next {
                Next::Send(items) => {
                    metric::items_rerouted(items);
                    self.send(request, &mut redirects, Urgency::EndsPause).await;
                }
                Next::Wait(pause) => tokio::time::sleep(pause).await,
                Next::Finish => return metric::redirected(begin.elapsed()),
            }
        }
    }

    /// Puts all parts into their queues, then waits for the outcomes.
    async fn send(&self, request: &mut SplitRequest, redirects: &mut Redirects, urgency: Urgency) {
        for (items, result) in self.enqueue(request, urgency) {
            let stopped = |_| Err(RouterError::OutcomeUnknown("the router is stopping".to_owned()));
            match result.await.unwrap_or_else(stopped) {
                Ok(part) if part.batch.may_run_again => {
                    redirects.note_kept_batch();
                    request.handle_results(&items, part.outcomes().map(result_of))
                }
                Ok(part) => request.handle_outcomes(&items, part.outcomes()),
                Err(error) => request.handle_error(&items, &error),
            }
        }
    }

    /// Puts every part into its queue. The items of a part that the queue refuses get the error as
    /// their result.
    fn enqueue(&self, request: &mut SplitRequest, urgency: Urgency) -> PendingParts {
        let (parts, queues) = (request.poll_parts(), self.queues.borrow());
        let mut pending = Vec::with_capacity(parts.len());
        for (queue_id, routed) in parts {
            let of_chain = queues.get(&queue_id.chain);
            let queue = of_chain.and_then(|it| it.queue_for(queue_id.number, &routed.part));
            let enqueued = match queue {
                Some(queue) => queue.enqueue(routed.part, urgency),
                None => Err(self.unknown_chain(queue_id.chain)),
            };
            match enqueued {
                Ok(result) => pending.push((routed.items, result)),
                Err(error) => request.handle_error(&routed.items, &error),
            }
        }
        pending
    }
}
