//! Step 5 of a payment's path: a batch queue. It joins the parts of many requests into one signed
//! batch for a chain, and has one batch under way at a time.
//!
//! While no batch is under way, the queue sends a part at once. Parts that arrive during a batch
//! wait and go together into the next one.
//!
//! A batch costs the chain about the same whatever its size. So after a batch that joined several
//! requests, the queue pauses for as long as that batch took, or until the next batch is full.
//! Batches are then larger, and half as many. After a batch with a single request there is no
//! pause. A part that follows its moved account ends the pause, because it needs several batches.
//!
//! A part is never split, and parts keep their order: see [`RequestPart`].

use std::sync::Arc;
use std::time::Duration;

use metrics::Gauge;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::{Instant, timeout_at};
use tributary_chain::Batch;
use tributary_chain::batch::{
    BATCH_OPERATIONS_MAX, BATCH_PAYMENTS_MAX, BATCH_TERMS_BYTES_MAX, OwnerSignature,
};
use tributary_chain::terms::{self, PaymentTerms};
use tributary_decisions::router::request_part::{RequestPart, payment_index};
use tributary_ledger::rules_version::RULES_WITH_KEY_ALIASES;
use tributary_service::keys;
use tributary_types::{Hash, InstitutionId, SigningKey};
use tributary_wire::BatchOutcomes;
use tributary_wire::router::RouterError;

use crate::chain_client::ChainClient;
use crate::metric;
use crate::part_outcomes::PartOutcomes;

/// How long a front-end should wait before it retries after a queue was full: about the duration of
/// one batch under load.
pub const OVERLOADED_RETRY_MS: u64 = 50;

/// Most canonical bytes of a batch that joins several requests. This is less than a node accepts: a
/// node refuses a batch as a whole, so one large request would fail all others in it. A single
/// request above this limit gets a batch of its own, and the node decides.
const BATCH_BYTES_MAX: usize = 3 << 20;

/// Longest pause after a batch. If a batch took longer, there may have been an election.
const PAUSE_MAX: Duration = Duration::from_millis(20);

/// The outcomes of a part, or the reason why there are none.
pub type PartResult = Result<PartOutcomes, RouterError>;

/// Signs the batches of all queues.
#[derive(Debug)]
pub struct Signer {
    /// Hash of the genesis.
    pub cluster: Hash,
    pub institution: InstitutionId,
    /// A key that is registered for the institution.
    pub key: SigningKey,
    /// Signs in the place of `key`.
    pub device: Option<Arc<keys::DeviceKey>>,
}

impl Signer {
    pub(crate) fn key_in_use(&self) -> keys::Signer {
        keys::Signer::from_fields(&self.key, self.device.as_ref())
    }
}

/// A batch queue, to put parts into. [`BatchSender`] takes them out.
#[derive(Debug)]
pub struct BatchQueue {
    parts: mpsc::Sender<QueuedPart>,
    capacity: Capacity,
}

/// The task of a batch queue: builds batches of the queued parts and sends them to the chain.
pub struct BatchSender {
    parts: mpsc::Receiver<QueuedPart>,
    capacity: Capacity,
    chain: Arc<ChainClient>,
    signer: Arc<Signer>,
    gauge: Gauge,
    /// Whether the chain has executed a batch with terms.
    takes_terms: bool,
    /// The same for fingerprints of documents, or joint signatures.
    has_version_8: bool,
    /// Whether the chain is known to have rules with aliases of keys.
    takes_key_aliases: bool,
}

/// Limits the payments and operations that wait or are under way.
#[derive(Debug, Clone)]
struct Capacity {
    free: Arc<Semaphore>,
    items_max: usize,
}

impl Capacity {
    fn taken(&self) -> usize {
        self.items_max.saturating_sub(self.free.available_permits())
    }
}

/// Whether a part may wait in the queue's pause.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Urgency {
    MayWait,
    EndsPause,
}

/// A part that waits for its batch.
struct QueuedPart {
    part: RequestPart,
    urgency: Urgency,
    /// Canonical bytes of the part in a batch.
    bytes: usize,
    result_sender: oneshot::Sender<PartResult>,
    /// Held until the part has its outcomes.
    permit: OwnedSemaphorePermit,
}

impl BatchQueue {
    /// Creates a queue and the task that serves it. `items_max` limits the payments and operations
    /// that wait or are under way.
    #[must_use]
    pub fn new(
        chain: Arc<ChainClient>,
        number: u8,
        signer: Arc<Signer>,
        items_max: u32,
    ) -> (Self, BatchSender) {
        let items_max = items_max as usize;
        // Every part has at least one item, so `items_max` bounds the length of the channel too.
        let (sender, parts) = mpsc::channel(items_max);
        let capacity = Capacity { free: Arc::new(Semaphore::new(items_max)), items_max };
        let gauge = metric::queue(chain.id(), number);
        let task = BatchSender {
            parts,
            capacity: capacity.clone(),
            chain,
            signer,
            gauge,
            takes_terms: false,
            has_version_8: false,
            takes_key_aliases: false,
        };
        (Self { parts: sender, capacity }, task)
    }

    /// Puts a part into the queue. The receiver gets its outcomes.
    ///
    /// # Errors
    /// [`RouterError::Overloaded`] at once if the queue is full.
    pub fn enqueue(
        &self,
        part: RequestPart,
        urgency: Urgency,
    ) -> Result<oneshot::Receiver<PartResult>, RouterError> {
        let overloaded = || RouterError::Overloaded { retry_after_ms: OVERLOADED_RETRY_MS };
        let items = u32::try_from(part.item_count()).map_err(|_| overloaded())?;
        let permit = Arc::clone(&self.capacity.free)
            .try_acquire_many_owned(items)
            .map_err(|_| overloaded())?;
        let (result_sender, result) = oneshot::channel();
        let queued = QueuedPart { bytes: part.bytes(), part, urgency, result_sender, permit };
        self.parts.try_send(queued).map_err(|_| overloaded())?;
        Ok(result)
    }

    /// Payments and operations that wait or are under way.
    #[must_use]
    pub fn items(&self) -> usize {
        self.capacity.taken()
    }
}

impl BatchSender {
    /// Sends batches until the [`BatchQueue`] is dropped.
    pub async fn run(mut self) {
        let mut left_over = None;
        let mut pause_end = Instant::now();
        while let Some(first) = match left_over.take() {
            Some(queued) => Some(queued),
            None => self.parts.recv().await,
        } {
            let mut builder = BatchBuilder::default();
            let is_alone = first.part.must_go_alone(self.takes_terms, self.has_version_8);
            builder.add(first);
            if !is_alone {
                left_over = self.fill(&mut builder, pause_end).await;
            }
            let (begin, request_count) = (Instant::now(), builder.parts.len());
            metric::set(&self.gauge, self.capacity.taken());
            self.send(builder).await;
            metric::set(&self.gauge, self.capacity.taken());
            pause_end = Instant::now() + pause_after(request_count, begin.elapsed());
        }
    }

    async fn send(&mut self, mut builder: BatchBuilder) {
        // Older rules are asked about before each batch, so that aliases count from the first
        // payment after an upgrade.
        if !self.takes_key_aliases && builder.joined.has_key_aliases() {
            match self.chain.rules_version().await {
                Ok(RULES_WITH_KEY_ALIASES..) => self.takes_key_aliases = true,
                Ok(_) => builder.joined.remove_key_aliases(),
                Err(error) => return builder.fail(error),
            }
        }
        let has_terms = !builder.joined.terms.is_empty();
        self.has_version_8 |= terms::need_version_8(&builder.joined.terms);
        let is_executed = builder.send(&self.chain, &self.signer).await;
        self.takes_terms |= has_terms && is_executed;
        // The chain may have been restored from a backup with older rules.
        self.takes_key_aliases &= is_executed;
        self.has_version_8 &= is_executed;
    }

    /// Adds the waiting parts to the batch, and those that arrive before `pause_end`. Returns the
    /// first part that does not fit.
    async fn fill(&mut self, builder: &mut BatchBuilder, pause_end: Instant) -> Option<QueuedPart> {
        while builder.has_room() {
            let queued = match self.parts.try_recv() {
                Ok(queued) => queued,
                // Tokio's timer rounds up to the next millisecond, even if the deadline has passed.
                Err(_) if builder.is_urgent || Instant::now() >= pause_end => return None,
                Err(_) => timeout_at(pause_end, self.parts.recv()).await.ok()??,
            };
            if !builder.has_room_for(&queued.part, queued.bytes)
                || queued.part.must_go_alone(self.takes_terms, self.has_version_8)
            {
                return Some(queued);
            }
            builder.add(queued);
        }
        None
    }
}

/// How long the queue pauses after a batch that joined `request_count` requests and took `took`.
fn pause_after(request_count: usize, took: Duration) -> Duration {
    if request_count > 1 { took.min(PAUSE_MAX) } else { Duration::ZERO }
}

/// The next batch.
#[derive(Default)]
struct BatchBuilder {
    /// The items of all parts.
    joined: RequestPart,
    parts: Vec<BatchedPart>,
    /// Of `joined`.
    payments_and_legs: usize,
    terms_bytes: usize,
    /// Canonical bytes of `joined`.
    bytes: usize,
    is_urgent: bool,
}

/// What is left of a part once its items are in `joined`.
struct BatchedPart {
    /// Number of its operations.
    operations: usize,
    /// Number of its payments.
    payments: usize,
    result_sender: oneshot::Sender<PartResult>,
    permit: OwnedSemaphorePermit,
}

impl BatchBuilder {
    /// Whether one more payment fits.
    fn has_room(&self) -> bool {
        self.payments_and_legs < BATCH_PAYMENTS_MAX && self.bytes < BATCH_BYTES_MAX
    }

    fn has_room_for(&self, part: &RequestPart, bytes: usize) -> bool {
        self.joined.operations.len() + part.operations.len() <= BATCH_OPERATIONS_MAX
            && self.payments_and_legs + part.payments_and_legs() <= BATCH_PAYMENTS_MAX
            && self.terms_bytes + terms::bytes_max(&part.terms) <= BATCH_TERMS_BYTES_MAX
            && self.bytes + bytes <= BATCH_BYTES_MAX
    }

    fn add(&mut self, queued: QueuedPart) {
        let QueuedPart { part, urgency, bytes, result_sender, permit } = queued;
        if result_sender.is_closed() {
            // The request was cancelled, and its part was not sent yet.
            return;
        }
        let (operations, payments) = (part.operations.len(), part.payments.len());
        self.is_urgent |= urgency == Urgency::EndsPause;
        self.bytes += bytes;
        self.terms_bytes += terms::bytes_max(&part.terms);
        self.payments_and_legs += part.payments_and_legs();
        if self.parts.is_empty() {
            self.joined = part;
        } else {
            let before = payment_index(self.joined.payments.len());
            let shifted =
                |it: OwnerSignature| OwnerSignature { payment: before + it.payment, ..it };
            self.joined.owner_signatures.extend(part.owner_signatures.into_iter().map(shifted));
            let shifted = |it: PaymentTerms| PaymentTerms { payment: before + it.payment, ..it };
            self.joined.terms.extend(part.terms.into_iter().map(shifted));
            self.joined.operations.extend(part.operations);
            self.joined.payments.extend(part.payments);
        }
        self.parts.push(BatchedPart { operations, payments, result_sender, permit });
    }

    /// Gives every part this error, and sends nothing.
    fn fail(self, error: RouterError) {
        distribute(self.parts, self.joined.operations.len(), Err(error));
    }

    /// Returns whether the chain executed the batch.
    async fn send(self, chain: &ChainClient, signer: &Signer) -> bool {
        let Self { joined, parts, .. } = self;
        if parts.is_empty() {
            return false;
        }
        let RequestPart { operations, payments, owner_signatures, terms } = joined;
        let (operation_count, empty) =
            (operations.len(), Batch::empty(chain.id(), signer.institution));
        let in_use = signer.key_in_use();
        let key = in_use.public();
        let batch = Batch { key, operations, payments, owner_signatures, terms, ..empty };
        let result = match in_use.sign(&batch.signing_hash(&signer.cluster)).await {
            Ok(signature) => chain.submit(Batch { signature, ..batch }).await,
            Err(error) => Err(RouterError::unsigned(&error)),
        };
        let is_executed = result.is_ok();
        distribute(parts, operation_count, result);
        is_executed
    }
}

/// Gives every request its outcomes. `operations` is the number of operations in the batch: their
/// outcomes come first.
fn distribute(
    parts: Vec<BatchedPart>,
    operations: usize,
    result: Result<BatchOutcomes, RouterError>,
) {
    let result = result.map(Arc::new);
    let (mut next_operation, mut next_payment) = (0, operations);
    for BatchedPart { operations, payments, result_sender, permit } in parts {
        let operations = next_operation..next_operation + operations;
        let payments = next_payment..next_payment + payments;
        (next_operation, next_payment) = (operations.end, payments.end);
        let part_result = match &result {
            Ok(batch) => Ok(PartOutcomes { batch: Arc::clone(batch), operations, payments }),
            Err(error) => Err(error.clone()),
        };
        drop(permit);
        // The request may be cancelled by now. The outcome is in the block all the same.
        drop(result_sender.send(part_result));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};
    use tributary_chain::Operation;
    use tributary_chain::operation::{Action, InstitutionEntry, RegistryChange};
    use tributary_types::payment::Payment;
    use tributary_types::{
        AccountClass, AccountId, AccountName, Amount, AssetId, ChainId, PaymentId, PaymentKind,
        PaymentRecord, Reference, Slot, TimeMs,
    };

    const ITEMS_MAX: u32 = 100_000;
    const LONG: Duration = Duration::from_secs(3_600);

    fn batch_queue() -> (BatchQueue, BatchSender) {
        let chain = Arc::new(ChainClient::new(ChainId::new(1), Default::default()));
        let institution = InstitutionId::new(1);
        let key = SigningKey::from_seed([7; 32]);
        let signer = Arc::new(Signer { cluster: Hash::ZERO, institution, key, device: None });
        BatchQueue::new(chain, 0, signer, ITEMS_MAX)
    }

    fn part(payments: usize) -> RequestPart {
        let account = |name: &str| {
            let name: AccountName = name.parse().unwrap();
            let slot = Slot::new(0).unwrap();
            AccountId::named(AccountClass::User, InstitutionId::new(1), &name, slot)
        };
        let record = PaymentRecord::from(&Payment {
            id: PaymentId::new(TimeMs::new(1), [1; 10]),
            kind: PaymentKind::Transfer,
            asset: AssetId::new(1),
            debit: account("a"),
            credit: account("b"),
            amount: Amount::new(1),
            reference: Reference::default(),
        });
        RequestPart { payments: vec![record; payments], ..RequestPart::default() }
    }

    #[tokio::test]
    async fn without_a_pause_only_waiting_parts_are_joined() {
        let (batch_queue, mut task) = batch_queue();
        let results =
            [2, 3].map(|payments| batch_queue.enqueue(part(payments), Urgency::MayWait).unwrap());
        let mut builder = BatchBuilder::default();
        {
            let filling = pin!(task.fill(&mut builder, Instant::now()));
            let polled = filling.poll(&mut Context::from_waker(Waker::noop()));
            assert!(matches!(polled, Poll::Ready(None)));
        }
        assert_eq!((builder.parts.len(), builder.joined.payments.len()), (2, 5));
        drop(results);
    }

    #[tokio::test]
    async fn a_pause_ends_when_the_batch_is_full() {
        let (batch_queue, mut task) = batch_queue();
        let filling = tokio::spawn(async move {
            let mut builder = BatchBuilder::default();
            let left_over = task.fill(&mut builder, Instant::now() + LONG).await;
            (builder.joined.payments.len(), left_over.map(|queued| queued.part.item_count()))
        });
        let mut results =
            vec![batch_queue.enqueue(part(BATCH_PAYMENTS_MAX - 10), Urgency::MayWait).unwrap()];
        tokio::task::yield_now().await;
        results.push(batch_queue.enqueue(part(9), Urgency::MayWait).unwrap());
        tokio::task::yield_now().await;
        assert!(!filling.is_finished(), "it pauses: one more payment would fit");
        results.push(batch_queue.enqueue(part(2), Urgency::MayWait).unwrap());
        assert_eq!(filling.await.unwrap(), (BATCH_PAYMENTS_MAX - 1, Some(2)));
    }

    #[tokio::test]
    async fn an_urgent_part_ends_a_pause() {
        let (batch_queue, mut task) = batch_queue();
        let mut builder = BatchBuilder::default();
        let mut context = Context::from_waker(Waker::noop());
        let mut results = vec![batch_queue.enqueue(part(2), Urgency::MayWait).unwrap()];
        {
            let mut filling = pin!(task.fill(&mut builder, Instant::now() + LONG));
            assert!(filling.as_mut().poll(&mut context).is_pending());
            results.push(batch_queue.enqueue(part(3), Urgency::EndsPause).unwrap());
            assert!(matches!(filling.poll(&mut context), Poll::Ready(None)));
        }
        assert_eq!(builder.joined.payments.len(), 5);
    }

    #[test]
    fn a_part_that_exceeds_the_batch_size_goes_into_the_next_batch() {
        let keys = (0..64).map(|seed| SigningKey::from_seed([seed; 32]).public()).collect();
        let id = InstitutionId::new(9);
        let entry = InstitutionEntry { id, name: "x".parse().unwrap(), keys, operator: false };
        let action = Action::Register(RegistryChange::Institution(entry));
        let operation = Operation { id: PaymentId::new(TimeMs::new(1), [1; 10]), action };
        let large = RequestPart { operations: vec![operation; 2_000], ..RequestPart::default() };
        let mut builder = BatchBuilder::default();
        let small = part(1);
        assert!(builder.has_room_for(&small, small.bytes()));
        builder.bytes += small.bytes();
        assert!(!builder.has_room_for(&large, large.bytes()), "{} bytes", large.bytes());
    }

    #[test]
    fn only_a_batch_of_several_requests_is_followed_by_a_pause() {
        let took = Duration::from_millis(3);
        assert_eq!(pause_after(1, took), Duration::ZERO);
        assert_eq!(pause_after(2, took), took);
        assert_eq!(pause_after(2, LONG), PAUSE_MAX);
    }
}
