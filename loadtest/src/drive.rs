//! Sends the payments of the load.
//!
//! - With a rate, payment number `k` is due at `k / rate`, and a request is sent when its first
//!   payment is due. Latency counts from that time, even if the request is sent later or never. So
//!   a cluster that stalls does not hide its latency by stopping the generator (coordinated
//!   omission).
//! - Without a rate, a fixed number of requests is always under way. Latency counts from sending.
//!
//! The generator creates payments while it sends, or before the clock starts (`--ready-made`).

use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::Result;
use futures_util::future::LocalBoxFuture;
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use tokio::time::{sleep_until, timeout_at};
use tributary_client::{Client, PaymentDraft, SigningKey};

use crate::arguments::{Load, Signed};
use crate::limits::{IN_FLIGHT_PAYMENTS_MAX, IN_FLIGHT_REQUESTS_MAX};
use crate::measurement::Generator;
use crate::mixed::MixedLoad;
use crate::pending::PendingPayments;
use crate::schedule::{LATE_TOLERANCE, Schedule};
use crate::sender::{Answered, Payments, Sender, SigningThreads};
use crate::stats::LoadStats;
use crate::workload::{Mix, Parties, Workload};

/// Creates the requests of the load.
pub struct RequestSource {
    workload: Workload,
    mixed: Option<Arc<MixedLoad>>,
    /// Groups of payers. All payments of a request are from one group, and the groups take turns.
    payers: Vec<Range<usize>>,
    turn: usize,
    /// The payments that are left of `--ready-made`.
    ready_made: Option<Vec<PaymentDraft>>,
    /// Payments in one request.
    batch: usize,
    /// Payments that are left of the schedule.
    left: u64,
}

/// Runs the load that begins at `begin`.
///
/// # Errors
/// If a task of the generator fails.
pub fn drive<'a>(
    requests: RequestSource,
    clients: &'a [Client],
    signer: Option<Arc<SigningKey>>,
    load: &'a Load,
    begin: Instant,
) -> LocalBoxFuture<'a, Result<(LoadStats, Generator, PendingPayments)>> {
    Box::pin(async move {
        let pending = Arc::default();
        let sender = |client: Client| {
            let client = if load.once { client.without_retries() } else { client };
            Sender { client, signer: signer.clone(), begin, pending: Arc::clone(&pending) }
        };
        let senders = clients.iter().cycle().cloned().map(sender);
        let busy_before = busy_seconds();
        let (stats, blocked) = match load.schedule() {
            Some(schedule) => send_on_schedule(requests, senders, load, schedule, begin).await?,
            None => (send_in_parallel(requests, senders, load).await?, Duration::ZERO),
        };
        let busy_share = (busy_seconds() - busy_before) / begin.elapsed().as_secs_f64();
        let generator = Generator::of(&stats, blocked, busy_share.min(1.0));
        Ok((stats, generator, std::mem::take(&mut *lock(&pending))))
    })
}

/// How long the average network thread has been busy.
fn busy_seconds() -> f64 {
    let metrics = Handle::current().metrics();
    let threads = (0..metrics.num_workers()).map(|index| metrics.worker_total_busy_duration(index));
    threads.sum::<Duration>().as_secs_f64() / metrics.num_workers() as f64
}

/// Sends each request when it is due. Also returns how long it was blocked by too many requests
/// without an answer.
async fn send_on_schedule(
    mut requests: RequestSource,
    senders: impl Iterator<Item = Sender>,
    load: &Load,
    schedule: Schedule,
    begin: Instant,
) -> Result<(LoadStats, Duration)> {
    // A late generator goes on for as long as a payment can still meet the limit.
    let limit = Duration::try_from_secs_f64(load.run.p99_below_ms.unwrap_or(0.0) / 1_000.0)?;
    let deadline = begin + Duration::from_secs(load.duration_seconds) + limit.max(LATE_TOLERANCE);
    let in_flight_max = IN_FLIGHT_REQUESTS_MAX.min(IN_FLIGHT_PAYMENTS_MAX / requests.batch);
    let mut stats = LoadStats::new(load.duration_seconds);
    let mut in_flight = JoinSet::<Result<Answered>>::new();
    let signing_threads = SigningThreads::new();
    let (mut sent, mut blocked) = (0, Duration::ZERO);
    for sender in senders {
        let Some(payments) = requests.next(None) else { break };
        let due = schedule.due(sent);
        sleep_until((begin + due).into()).await;
        if in_flight.len() >= in_flight_max {
            let since = Instant::now();
            let joined = timeout_at(deadline.into(), in_flight.join_next()).await;
            blocked += since.elapsed();
            let Ok(Some(answered)) = joined else { break };
            answered??.add_to(&mut stats);
        }
        if Instant::now() >= deadline {
            break;
        }
        sent += payments.count() as u64;
        in_flight.spawn(sender.send_scheduled(payments, due, &signing_threads));
        while let Some(answered) = in_flight.try_join_next() {
            answered??.add_to(&mut stats);
        }
    }
    let stopped = begin.elapsed();
    while let Some(answered) = in_flight.join_next().await {
        answered??.add_to(&mut stats);
    }
    // The last request is sent before the schedule ends. Ending with it would overstate the rate.
    sleep_until((begin + schedule.end()).into()).await;
    stats.add_unsent(schedule, stopped, begin.elapsed());
    Ok((stats, blocked))
}

/// Keeps `--in-flight` requests under way: each sender sends its next request when the last one is
/// answered. With `--in-flight-per-chain`, each sender keeps to one chain.
async fn send_in_parallel(
    requests: RequestSource,
    senders: impl Iterator<Item = Sender>,
    load: &Load,
) -> Result<LoadStats> {
    let duration = Duration::from_secs(load.duration_seconds);
    let (groups, per_chain) = (requests.payers.len(), load.terms.in_flight_per_chain);
    let in_flight = per_chain.map_or(load.in_flight, |count| count * groups);
    let requests = Arc::new(Mutex::new(requests));
    let stats = Arc::new(Mutex::new(LoadStats::new(load.duration_seconds)));
    let mut tasks = JoinSet::new();
    for (number, sender) in senders.take(in_flight).enumerate() {
        let group = per_chain.map(|_| number % groups);
        let (requests, stats) = (Arc::clone(&requests), Arc::clone(&stats));
        tasks.spawn(async move {
            while sender.begin.elapsed() < duration {
                let Some(payments) = lock(&requests).next(group) else { break };
                let answered = sender.send_now(payments).await?;
                answered.add_to(&mut lock(&stats));
            }
            anyhow::Ok(())
        });
    }
    while let Some(ended) = tasks.join_next().await {
        ended??;
    }
    Ok(std::mem::take(&mut *lock(&stats)))
}

pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl RequestSource {
    /// Creates the workload, and the payments of `--ready-made`.
    pub fn new(parties: &Arc<Parties>, mixed: Option<Arc<MixedLoad>>, load: &Load) -> Self {
        // Parts draw different payments, and begin with different chains.
        let part_index = load.run.part.map_or(0, |part| part.number - 1);
        let turn = usize::try_from(part_index).unwrap_or(0);
        let mut workload =
            Workload::new(Arc::clone(parties), Mix::of(load), load.seed.wrapping_add(part_index));
        let ready_made = load.ready_made.map(|count| workload.next(&parties.all_payers(), count));
        let by_chain = load.signed == Signed::FrontEnd || load.terms.in_flight_per_chain.is_some();
        let payers = if by_chain { parties.payers_by_chain() } else { vec![parties.all_payers()] };
        let left = load.schedule().map_or(u64::MAX, |schedule| schedule.payments);
        Self { workload, mixed, payers, turn, ready_made, batch: load.batch(), left }
    }

    /// The payments of the next request. `None` if those of the schedule or of `--ready-made` are
    /// used up. Without a `group` of payers, the groups take turns.
    fn next(&mut self, group: Option<usize>) -> Option<Payments> {
        let count = self.batch.min(usize::try_from(self.left).unwrap_or(usize::MAX));
        self.left -= count as u64;
        self.turn = (self.turn + 1) % self.payers.len();
        let payers = &self.payers[group.unwrap_or(self.turn)];
        let payments = match (&mut self.ready_made, &self.mixed) {
            (Some(all), _) => Payments::Plain(all.split_off(all.len().saturating_sub(count))),
            (None, None) => Payments::Plain(self.workload.next(payers, count)),
            (None, Some(load)) => {
                Payments::Mixed(self.workload.items(payers, count), Arc::clone(load))
            }
        };
        (payments.count() > 0).then_some(payments)
    }
}
