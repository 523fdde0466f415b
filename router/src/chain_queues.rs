//! All batch queues of one chain, and the limit for batches that front-ends signed themselves.

use std::sync::Arc;

use tributary_chain::SealedBatch;
use tributary_decisions::quotas::are_reserved;
use tributary_decisions::router::request_part::RequestPart;
use tributary_service::limits::{Limit, LimitUse};
use tributary_wire::BatchOutcomes;
use tributary_wire::router::RouterError;

use crate::batch_queue::{BatchQueue, BatchSender, Signer};
use crate::capacity::Capacity;
use crate::chain_client::ChainClient;
use crate::settings::RouterLimits;

#[derive(Debug)]
pub struct ChainQueues {
    chain: Arc<ChainClient>,
    queues: Vec<BatchQueue>,
    /// The queue for ballots, legal orders and quota changes, which must not wait behind payments.
    reserved: Option<BatchQueue>,
    /// Limits the items of forwarded batches in flight.
    forward_capacity: Arc<Capacity>,
}

impl ChainQueues {
    /// Creates the queues of a chain and the tasks that serve them; none without a `signer`.
    /// [`RouterLimits::queue_payments_max`] limits each queue, and all forwarded batches together.
    #[must_use]
    pub fn new(
        chain: Arc<ChainClient>,
        signer: Option<&Arc<Signer>>,
        limits: &RouterLimits,
    ) -> (Self, Vec<BatchSender>) {
        let items_max = limits.queue_payments_max;
        let batch_queue = |number| {
            Some(BatchQueue::new(Arc::clone(&chain), number, Arc::clone(signer?), items_max))
        };
        let (mut queues, tasks): (Vec<_>, _) =
            (0..=limits.queues_per_chain.get()).filter_map(batch_queue).unzip();
        let reserved = queues.pop();
        let forward_capacity = Capacity::new(items_max as usize);
        (Self { chain, queues, reserved, forward_capacity }, tasks)
    }

    #[must_use]
    pub const fn chain(&self) -> &Arc<ChainClient> {
        &self.chain
    }

    #[must_use]
    pub fn batch_queue(&self, number: u8) -> Option<&BatchQueue> {
        self.queues.get(usize::from(number))
    }

    /// The queue with this number, unless the part has only reserved operations.
    pub(crate) fn queue_for(&self, number: u8, part: &RequestPart) -> Option<&BatchQueue> {
        match are_reserved(&part.operations) {
            true => self.reserved.as_ref(),
            false => self.batch_queue(number),
        }
    }

    /// Payments and operations that wait in the queues or are in flight.
    #[must_use]
    pub fn items(&self) -> usize {
        self.all_queues().map(BatchQueue::items).sum()
    }

    /// Reports the usage of the fullest queue, and of the capacity for forwarded batches.
    #[must_use]
    pub fn limits(&self) -> [LimitUse; 2] {
        let forwarded = self.forward_capacity.usage();
        let queues = self.all_queues().map(|it| it.capacity.usage());
        let fullest = queues.min_by_key(|(taken, max)| max.saturating_sub(*taken));
        [
            Limit::ROUTER_QUEUE.of(fullest.unwrap_or((0, forwarded.1))),
            Limit::ROUTER_FORWARDED.of(forwarded),
        ]
    }

    /// Sends a batch that its front-end signed. It waits only for capacity, not for earlier batches.
    ///
    /// # Errors
    /// [`RouterError::Overloaded`] if too many forwarded items stay in flight; otherwise as
    /// [`ChainClient::forward`].
    pub async fn forward(&self, batch: SealedBatch) -> Result<BatchOutcomes, RouterError> {
        let permit = self.forward_capacity.acquire(batch.outcome_count()).await?;
        let outcomes = self.chain.forward(batch).await;
        drop(permit);
        outcomes
    }

    fn all_queues(&self) -> impl Iterator<Item = &BatchQueue> {
        self.queues.iter().chain(&self.reserved)
    }
}
