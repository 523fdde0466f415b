//! Step 5 in the router: a batch queue. It joins the parts of many requests into one signed
//! batch for a chain. A chain nearby gets one batch at a time.
//!
//! While no batch is in flight, the queue sends a part at once. Parts that arrive during a batch
//! wait and go together into the next one.
//!
//! A batch costs the chain about the same whatever its size. So after a batch that joined several
//! requests, the queue pauses for as long as that batch took, or until the next batch is full.
//! Batches are then larger, and half as many. After a batch with a single request there is no
//! pause. A part that follows its moved account ends the pause, because it needs several batches.
//!
//! If the chain is far away, the queue does not wait for replies. It sends several batches in the
//! time that one takes, and each names those that must execute before it.
//!
//! A part is never split, and parts keep their order: see [`RequestPart`].

use std::panic::resume_unwind;
use std::sync::Arc;
use std::time::Duration;

use metrics::Gauge;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use tributary_decisions::pacing::{BATCH_TRANSFERS_MAX, transfers_by_peer};
use tributary_decisions::router::request_part::RequestPart;
use tributary_service::keys;
use tributary_types::{Hash, InstitutionId, SigningKey};
use tributary_wire::node::EARLIER_BATCHES_MAX;
use tributary_wire::released;
use tributary_wire::router::RouterError;

use crate::batch_builder::{BatchBuilder, QueuedPart, distribute};
use crate::capacity::{Capacity, OVERLOADED};
use crate::chain_client::ChainClient;
use crate::earlier_batches::EarlierBatches;
use crate::metric;
use crate::part_outcomes::PartOutcomes;
use crate::routes::Routes;

/// How long a front-end should wait before it retries after a queue was full: about the duration of
/// one batch under load.
pub const OVERLOADED_RETRY_MS: u64 = 50;

/// Longest pause after a batch. If a batch took longer, there may have been an election.
const PAUSE_MAX: Duration = Duration::from_millis(20);
/// The shortest interval between pipelined batches that are not full.
const INTERVAL_MIN: Duration = Duration::from_millis(4);
/// Most batches in flight on average.
const DEPTH_MAX: u32 = 8;
/// Slow replies stretch the interval by at most this factor. Slower ones indicate an outage.
const STRETCH_MAX: u32 = 4;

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
    /// A key in an HSM. If present, it signs instead of `key`.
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
    pub(crate) capacity: Arc<Capacity>,
}

/// The task of a batch queue: builds batches of the queued parts and sends them to the chain.
pub struct BatchSender {
    parts: mpsc::Receiver<QueuedPart>,
    capacity: Arc<Capacity>,
    chain: Arc<ChainClient>,
    signer: Arc<Signer>,
    /// Notified when a lookup of idempotency keys shows that the route table is outdated.
    pub(crate) routes: Option<Arc<Routes>>,
    gauge: Gauge,
    /// Whether the chain has executed a batch with terms.
    takes_terms: bool,
    /// The highest protocol version that the terms of an executed batch have needed.
    known_version: u64,
    /// Whether the chain is known to support aliases of idempotency keys.
    takes_key_aliases: bool,
    in_flight: JoinSet<FinishedBatch>,
    earlier: EarlierBatches,
    /// The latency of the last executed batch.
    last_took: Duration,
    last_sent: Instant,
    /// When the pause after the last result ends.
    pause_end: Instant,
}

struct FinishedBatch {
    is_executed: bool,
    has_terms: bool,
    needed_version: u64,
    took: Duration,
    pause_end: Instant,
}

/// Whether a part may wait in the queue's pause.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Urgency {
    MayWait,
    EndsPause,
}

impl BatchQueue {
    /// Creates a queue and the task that serves it. `items_max` limits the payments and operations
    /// that wait or are in flight.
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
        let capacity = Capacity::new(items_max);
        let gauge = metric::queue(chain.id(), number);
        let task = BatchSender {
            parts,
            capacity: Arc::clone(&capacity),
            chain,
            signer,
            routes: None,
            gauge,
            takes_terms: false,
            known_version: 0,
            takes_key_aliases: false,
            in_flight: JoinSet::new(),
            earlier: EarlierBatches::default(),
            last_took: Duration::ZERO,
            last_sent: Instant::now(),
            pause_end: Instant::now(),
        };
        (Self { parts: sender, capacity }, task)
    }

    /// Puts a part into the queue as soon as it fits, in arrival order. The receiver gets its
    /// outcomes, or [`RouterError::Overloaded`] if the queue stays full.
    ///
    /// # Errors
    /// [`RouterError::Overloaded`] at once if the part can neither enter nor wait.
    pub fn enqueue(
        &self,
        part: RequestPart,
        urgency: Urgency,
    ) -> Result<oneshot::Receiver<PartResult>, RouterError> {
        let (result_sender, result) = oneshot::channel();
        let (parts, summary) = (self.parts.clone(), part.summary());
        self.capacity.request(part.item_count(), move |grant| {
            match (grant, parts.try_reserve()) {
                (Ok(permit), Ok(place)) => {
                    place.send(QueuedPart { part, urgency, summary, result_sender, permit });
                }
                // The request may be cancelled by now.
                _ => drop(result_sender.send(Err(OVERLOADED))),
            }
        })?;
        Ok(result)
    }

    /// Payments and operations that wait or are in flight.
    #[must_use]
    pub fn items(&self) -> usize {
        self.capacity.taken()
    }
}

impl BatchSender {
    fn must_go_alone(&self, QueuedPart { part, summary, .. }: &QueuedPart) -> bool {
        // The summary saves a pass over the terms.
        let has_version = summary.terms.needed_version <= self.known_version;
        !has_version || part.must_go_alone(self.takes_terms, has_version)
    }

    /// The most transfers that the part has for one other chain.
    fn transfers_in(&self, part: &RequestPart) -> usize {
        let Some(routes) = &self.routes else { return 0 };
        transfers_by_peer(&part.payments, routes.in_use().table()).into_values().max().unwrap_or(0)
    }

    /// Sends batches until the [`BatchQueue`] is dropped.
    pub async fn run(mut self) {
        let mut left_over = None;
        while let Some(first) = match left_over.take() {
            Some(queued) => Some(queued),
            None => self.parts.recv().await,
        } {
            let pause_end = self.wait_for_turn().await;
            let mut builder = BatchBuilder::default();
            let is_alone = self.must_go_alone(&first);
            builder.add(first);
            if !is_alone {
                left_over = self.fill(&mut builder, pause_end).await;
            }
            metric::set(&self.gauge, self.capacity.taken());
            self.send(builder).await;
            if is_alone {
                // The leader may refuse it, and later batches would wait for it there in vain.
                self.collect_results(0).await;
            }
        }
        self.collect_results(0).await;
    }

    /// Waits until another batch may be in flight. Returns until when it should gather parts.
    async fn wait_for_turn(&mut self) -> Instant {
        self.collect_results(EARLIER_BATCHES_MAX).await;
        match self.chain.network_time().and_then(|network| interval(network, self.last_took)) {
            Some(interval) => self.last_sent + interval,
            None => {
                self.collect_results(0).await;
                self.pause_end
            }
        }
    }

    /// Learns from finished batches, and waits until at most `left` are in flight.
    async fn collect_results(&mut self, left: usize) {
        while let Some(finished) = match self.in_flight.len() > left {
            true => self.in_flight.join_next().await,
            false => self.in_flight.try_join_next(),
        } {
            match finished {
                Ok(batch) => self.learn_from(&batch),
                Err(error) if error.is_panic() => resume_unwind(error.into_panic()),
                // The runtime is stopping.
                Err(_) => {}
            }
        }
    }

    fn learn_from(&mut self, batch: &FinishedBatch) {
        self.pause_end = batch.pause_end;
        if batch.is_executed {
            self.last_took = batch.took;
            self.takes_terms |= batch.has_terms;
            self.known_version = self.known_version.max(batch.needed_version);
        } else {
            // The chain may have been restored from a backup with older rules.
            (self.takes_key_aliases, self.known_version) = (false, 0);
        }
    }

    async fn send(&mut self, mut builder: BatchBuilder) {
        let begin = Instant::now();
        let (sender, routes) = (self.signer.institution, self.routes.as_deref());
        let adapted =
            self.chain.adapt_aliases(&mut builder, sender, routes, &mut self.takes_key_aliases);
        let aliases = match adapted.await {
            Ok(aliases) => aliases,
            Err(error) => {
                builder.fail(released::as_text(error));
                return metric::set(&self.gauge, self.capacity.taken());
            }
        };
        let (has_terms, needed_version) =
            (!builder.joined.terms.is_empty(), builder.needed_version);
        let Some((batch, parts)) = builder.sign(self.chain.id(), &self.signer).await else {
            return metric::set(&self.gauge, self.capacity.taken());
        };
        self.last_sent = begin;
        let (earlier, open) = (self.earlier.clone(), self.earlier.add(batch.signature));
        if !earlier.is_empty() {
            metric::pipelined(self.chain.id());
        }
        let (chain, gauge, capacity) =
            (Arc::clone(&self.chain), self.gauge.clone(), Arc::clone(&self.capacity));
        self.in_flight.spawn(async move {
            let result = chain.submit_after(batch, earlier, aliases).await;
            drop(open);
            let (is_executed, request_count) = (result.is_ok(), parts.len());
            distribute(parts, result);
            metric::set(&gauge, capacity.taken());
            let took = begin.elapsed();
            let pause_end = begin + took + pause_after(request_count, took);
            FinishedBatch { is_executed, has_terms, needed_version, took, pause_end }
        });
    }

    /// Adds the waiting parts to the batch, and those that arrive before `pause_end`. Returns the
    /// first part that does not fit.
    async fn fill(&mut self, builder: &mut BatchBuilder, pause_end: Instant) -> Option<QueuedPart> {
        let mut transfers = self.transfers_in(&builder.joined);
        while builder.has_room() {
            let queued = match self.parts.try_recv() {
                Ok(queued) => queued,
                // Tokio's timer rounds up to the next millisecond, even if the deadline has passed.
                Err(_) if builder.is_urgent || Instant::now() >= pause_end => return None,
                Err(_) => timeout_at(pause_end, self.parts.recv()).await.ok()??,
            };
            transfers += self.transfers_in(&queued.part);
            if transfers > BATCH_TRANSFERS_MAX
                || !builder.has_room_for(&queued.part, queued.summary)
                || self.must_go_alone(&queued)
            {
                return Some(queued);
            }
            builder.add(queued);
        }
        None
    }
}

/// The interval between pipelined batches, from the last one's latency and the network's share of
/// it. Returns `None` for a nearby chain, which gets one batch at a time.
fn interval(network: Duration, took: Duration) -> Option<Duration> {
    let depth = (2..=DEPTH_MAX).rfind(|depth| INTERVAL_MIN * *depth <= network)?;
    Some(took.clamp(network, network * STRETCH_MAX) / depth)
}

/// How long the queue pauses after a batch that joined `request_count` requests and took `took`.
fn pause_after(request_count: usize, took: Duration) -> Duration {
    if request_count > 1 { took.min(PAUSE_MAX) } else { Duration::ZERO }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};
    use tributary_chain::Operation;
    use tributary_chain::batch::{BATCH_PAYMENTS_MAX, OwnerSignature};
    use tributary_chain::operation::{Action, InstitutionEntry, RegistryChange};
    use tributary_chain::terms;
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

    fn account(name: &str) -> AccountId {
        let name: AccountName = name.parse().unwrap();
        AccountId::named(AccountClass::User, InstitutionId::new(1), &name, Slot::new(0).unwrap())
    }

    fn part(payments: usize) -> RequestPart {
        RequestPart { payments: vec![paid_by("a"); payments], ..RequestPart::default() }
    }

    fn paid_by(payer: &str) -> PaymentRecord {
        PaymentRecord::from(&Payment {
            id: PaymentId::new(TimeMs::new(1), [1; 10]),
            kind: PaymentKind::Transfer,
            asset: AssetId::new(1),
            debit: account(payer),
            credit: account("b"),
            amount: Amount::new(1),
            reference: Reference::default(),
        })
    }

    #[tokio::test]
    async fn a_moved_payer_fails_only_its_parts_and_those_that_would_overtake_them() {
        let signed = |payers: &[&str]| {
            let mut part = RequestPart::default();
            for (payment, payer) in (0..).zip(payers) {
                let signature = SigningKey::from_seed([payer.as_bytes()[0]; 32]).sign(&Hash::ZERO);
                let terms = terms::Terms::new(None, terms::Purpose::Plain);
                part.payments.push(paid_by(payer));
                part.owner_signatures.push(OwnerSignature { payment, signature });
                part.terms.push(terms::PaymentTerms { payment, terms });
            }
            part
        };
        let (batch_queue, mut task) = batch_queue();
        let results = [["a", "x"], ["moved", "a"], ["a", "c"], ["x", "y"], ["c", "c"]]
            .map(|payers| batch_queue.enqueue(signed(&payers), Urgency::MayWait).unwrap());
        let mut builder = BatchBuilder::default();
        task.takes_terms = true;
        task.fill(&mut builder, Instant::now()).await;
        builder.fail_accounts(
            [account("moved")].into(),
            &RouterError::Overloaded { retry_after_ms: 0 },
        );
        assert_eq!(results.map(|mut it| it.try_recv().is_ok()), [false, true, true, false, true]);
        assert_eq!(builder.joined, signed(&["a", "x", "x", "y"]));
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
        assert!(builder.has_room_for(&small, small.summary()));
        builder.bytes += small.summary().bytes;
        assert!(!builder.has_room_for(&large, large.summary()), "{:?}", large.summary());
    }

    #[test]
    fn only_distance_puts_several_batches_in_flight_and_load_spaces_them() {
        let ms = Duration::from_millis;
        assert_eq!(interval(ms(7), ms(100)), None);
        assert_eq!(interval(ms(20), ms(0)), Some(ms(4)));
        assert_eq!(interval(ms(40), ms(40)), Some(ms(5)));
        assert_eq!(interval(ms(40), ms(80)), Some(ms(10)));
        assert_eq!(interval(ms(40), LONG), Some(ms(20)));
    }

    #[test]
    fn only_a_batch_of_several_requests_is_followed_by_a_pause() {
        let took = Duration::from_millis(3);
        assert_eq!(pause_after(1, took), Duration::ZERO);
        assert_eq!(pause_after(2, took), took);
        assert_eq!(pause_after(2, LONG), PAUSE_MAX);
    }
}
