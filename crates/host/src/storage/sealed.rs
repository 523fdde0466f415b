//! Does a replica's jobs on sealed pages, which hold the keys and refunded sums that have left its
//! memory. It also reads them for queries, and for other replicas.
//!
//! ```text
//! chain ── SealedJobs ──▶ one task for reads, one for loads ──▶ blocking threads ──▶ disk
//!   ▲                                │    └─ a missing or damaged page ──▶ peers ([`fetch`])
//!   └────────── Completion ──────────┘
//! ```
//!
//! A read ends with the right records, or does not end: it asks the peers until one has the page. A
//! query gives up after [`QUERY_WAIT`], and is answered `unavailable`. The chain's thread never waits
//! for any of this.

mod fetch;
mod jobs;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crossbeam_channel::Sender;
use futures_util::future::join_all;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tributary_ledger::sealed::{Found, HashedPage, Read, SealedInfo, SealedPage};
use tributary_replica::store::StorageFault;
use tributary_storage::{SealedFault, SealedPages};
use tributary_types::ChainId;
use tributary_wire::node::{NodeError, SEALED_PAGES_PER_REPLY_MAX};

pub use self::jobs::SealedJobs;

use self::fetch::{Fetcher, PAGES_IN_FLIGHT_MAX};
use crate::chain::Completion;
use crate::history::archive::backfill::blocking;
use crate::node::measure::SealedMetrics;
use crate::node::network::PeerArchive;
use crate::server::refusals::Refusals;

/// Most threads that read for one block, or load pages before the first. A disk answers several reads
/// faster than one after another.
const BLOCK_THREADS: usize = 4;
/// Fewest reads that are worth a thread of their own.
const THREAD_READS_MIN: usize = 64;
/// Most threads that read for one chain's queries and peers.
const QUERY_THREADS: usize = 2;
/// Most blocking threads of one chain: those above, and one each for loading, checking and pruning.
pub const SEALED_THREADS: usize = BLOCK_THREADS + QUERY_THREADS + 3;
/// Time limit of a query's reads. Shorter than routers wait for a reply.
const QUERY_WAIT: Duration = Duration::from_millis(2_000);
/// A check waits this long for a page, and then takes the others first.
const CHECK_TURN: Duration = Duration::from_secs(15);

/// One of the [`QUERY_THREADS`]. The blocking work holds it, because that goes on after its caller has
/// given up. The chain's own jobs need none.
type ThreadPermit = Option<Arc<OwnedSemaphorePermit>>;

/// The sealed pages of one chain, on this disk and at its peers.
pub struct ChainPages {
    chain: ChainId,
    store: SealedPages,
    fetcher: Fetcher,
    query_threads: Arc<Semaphore>,
    metrics: SealedMetrics,
}

impl ChainPages {
    /// `peers` lists the other replicas.
    pub fn new(
        chain: ChainId,
        store: SealedPages,
        peers: Box<dyn Fn() -> Vec<PeerArchive> + Send + Sync>,
        refusals: Arc<Refusals>,
        done: Sender<Completion>,
    ) -> Self {
        Self {
            chain,
            store,
            fetcher: Fetcher::new(chain, peers, refusals, done),
            query_threads: Arc::new(Semaphore::new(QUERY_THREADS)),
            metrics: SealedMetrics::new(chain),
        }
    }

    /// Reads for a query.
    ///
    /// # Errors
    /// [`NodeError::Unavailable`] if that fails or takes too long.
    pub async fn read_for_query(&self, reads: Vec<Read>) -> Result<Vec<Found>, NodeError> {
        if reads.is_empty() {
            return Ok(Vec::new());
        }
        let read = async { self.read(reads, self.query_thread().await).await };
        let reason = match timeout(QUERY_WAIT, read).await {
            Ok(Ok(found)) => return Ok(found),
            Ok(Err(fault)) => fault.to_string(),
            Err(_) => "the disk is slow, or a damaged page is being fetched".to_owned(),
        };
        tracing::warn!(chain = %self.chain, "a query cannot read sealed pages: {reason}");
        Err(NodeError::Unavailable(format!("keys and refunded sums cannot be read now: {reason}")))
    }

    /// The first of these pages, up to one that is missing or damaged here.
    ///
    /// # Errors
    /// [`NodeError::Refused`] for too many pages; [`NodeError::Unavailable`] if the disk fails.
    pub async fn serve(&self, pages: Vec<SealedInfo>) -> Result<Vec<SealedPage>, NodeError> {
        if pages.len() > SEALED_PAGES_PER_REPLY_MAX {
            let reason = format!("a request has at most {SEALED_PAGES_PER_REPLY_MAX} sealed pages");
            return Err(NodeError::Refused(reason));
        }
        let (chain, store, thread) = (self.chain, self.store.clone(), self.query_thread().await);
        let served = blocking(move || {
            let _thread = thread;
            let mut served = Vec::new();
            for page in &pages {
                match store.page(chain, page) {
                    Ok(page) => served.push(page),
                    Err(SealedFault::Lacks { .. }) => break,
                    Err(SealedFault::Storage(fault)) => return Err(fault),
                }
            }
            Ok(served)
        });
        served.await.map_err(|fault| NodeError::Unavailable(fault.to_string()))
    }

    async fn query_thread(&self) -> ThreadPermit {
        Arc::clone(&self.query_threads).acquire_owned().await.ok().map(Arc::new)
    }

    async fn read_for_block(self: Arc<Self>, reads: Vec<Read>) -> Result<Vec<Found>, StorageFault> {
        let (started, mut parts) = (Instant::now(), JoinSet::new());
        let share = reads.len().div_ceil(BLOCK_THREADS).max(THREAD_READS_MIN);
        for (place, reads) in reads.chunks(share).map(<[Read]>::to_vec).enumerate() {
            let pages = Arc::clone(&self);
            parts.spawn(async move { (place, pages.read(reads, None).await) });
        }
        let mut parts = parts.join_all().await;
        parts.sort_unstable_by_key(|(place, _)| *place);
        let parts = parts.into_iter().map(|(_, found)| found).collect::<Result<Vec<_>, _>>()?;
        self.metrics.block_waited(started.elapsed());
        Ok(parts.into_iter().flatten().collect())
    }

    async fn read(
        &self,
        reads: Vec<Read>,
        thread: ThreadPermit,
    ) -> Result<Vec<Found>, StorageFault> {
        self.metrics.read(reads.len());
        self.each(reads, SealedPages::read, |_| Vec::new(), thread).await
    }

    /// Returns the pages that the ledger has to index.
    async fn load(&self, mut pages: Vec<SealedInfo>) -> Result<Vec<HashedPage>, StorageFault> {
        // Long logs enter their index in order. The others can be read side by side.
        let short = &pages[..pages.iter().take_while(|page| !page.id.log.is_long()).count()];
        let parts = short.chunks(short.len().div_ceil(BLOCK_THREADS).max(1)).map(|part| {
            let (chain, store, part) = (self.chain, self.store.clone(), part.to_vec());
            blocking(move || {
                Ok(Vec::from_iter(part.iter().map(|it| store.page_in_order(chain, it))))
            })
        });
        let parts = join_all(parts).await.into_iter().collect::<Result<Vec<_>, _>>()?;
        // A page that failed is read again with the rest, and then repaired or reported.
        let mut loaded: Vec<_> = parts.into_iter().flatten().map_while(Result::ok).collect();
        let rest = pages.split_off(loaded.len());
        if rest.is_empty() {
            return Ok(loaded);
        }
        // After a lost disk, the pages that follow a missing one are missing too.
        let following = |rest: &[SealedInfo]| {
            rest.iter().skip(1).take(PAGES_IN_FLIGHT_MAX - 1).copied().collect()
        };
        let load = |store: &SealedPages, chain, page: &SealedInfo| {
            Ok(store.load(chain, page)?.map(HashedPage::from))
        };
        loaded.extend(self.each(rest, load, following, None).await?.into_iter().flatten());
        Ok(loaded)
    }

    /// Replaces those of the pages that are damaged.
    pub async fn check(&self, pages: Vec<SealedInfo>) -> Result<(), StorageFault> {
        let read = |store: &SealedPages, chain, it: &SealedInfo| store.page(chain, it).map(drop);
        let mut pages = VecDeque::from(pages);
        while let Some(page) = pages.pop_front() {
            match timeout(CHECK_TURN, self.each(vec![page], read, |_| Vec::new(), None)).await {
                Ok(checked) => drop(checked?),
                Err(_) => pages.push_back(page),
            }
        }
        Ok(())
    }

    /// Does `work` for each item in order, on a blocking thread. If that lacks a page, the page is
    /// fetched together with those that `further` names for the remaining items.
    async fn each<I: Send + Sync + 'static, T: Send + 'static>(
        &self,
        items: Vec<I>,
        work: fn(&SealedPages, ChainId, &I) -> Result<T, SealedFault>,
        further: fn(&[I]) -> Vec<SealedInfo>,
        thread: ThreadPermit,
    ) -> Result<Vec<T>, StorageFault> {
        let (chain, items) = (self.chain, Arc::new(items));
        let (mut results, mut fetched_for) = (Vec::with_capacity(items.len()), None);
        loop {
            let (store, shared, first) = (self.store.clone(), Arc::clone(&items), results.len());
            let held = thread.clone();
            let (done, ended) = blocking(move || {
                let _thread = held;
                let mut done = Vec::new();
                let mut rest = shared[first..].iter();
                let ended = rest.try_for_each(|it| work(&store, chain, it).map(|it| done.push(it)));
                Ok((done, ended))
            })
            .await?;
            results.extend(done);
            let (page, reason) = match ended {
                Ok(()) => return Ok(results),
                Err(SealedFault::Storage(fault)) => return Err(fault),
                // The disk does not keep what is written to it.
                Err(fault) if fetched_for == Some(results.len()) => return Err(fault.into()),
                Err(SealedFault::Lacks { page, reason }) => (page, reason),
            };
            fetched_for = Some(results.len());
            let wanted = [vec![page], further(&items[results.len()..])].concat();
            let (store, pages) = (self.store.clone(), self.fetcher.fetch(&wanted, &reason).await);
            self.metrics.fetched(pages.len());
            let held = thread.clone();
            blocking(move || store.put(chain, &pages).map(|()| drop(held))).await?;
        }
    }
}
