//! Takes samples for as long as it runs: more often while a page shows them.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep_until, timeout};
use tributary_client::{ChainId, Client, TimeMs, wall_clock};
use tributary_service::Topology;

use super::history::History;
use super::sample::{Sample, Sampler};

const INTERVAL_MIN: Duration = Duration::from_secs(1);
const INTERVAL_MAX: Duration = Duration::from_secs(4);
/// A page waits this long for a new sample, if the last one is old.
const FRESH_WAIT: Duration = Duration::from_millis(100);
const OLD_MS: u64 = 2_000;

pub struct Watch {
    client: Client,
    topology: Option<PathBuf>,
    newest: watch::Sender<Option<Arc<Sample>>>,
    history: Mutex<History>,
    is_wanted: Notify,
}

impl Watch {
    pub fn new(client: &Client, topology: Option<PathBuf>) -> Arc<Self> {
        let (newest, history, is_wanted) = Default::default();
        Arc::new(Self { client: client.clone(), topology, newest, history, is_wanted })
    }

    pub async fn run(self: Arc<Self>) {
        let mut sampler = Sampler::new(&self.client, self.topology.clone());
        loop {
            let (begin, sample) = (Instant::now(), sampler.take().await);
            self.history().add(&sample);
            self.newest.send_replace(Some(Arc::new(sample)));
            sleep_until(begin + INTERVAL_MIN).await;
            tokio::select! { () = self.is_wanted.notified() => {}, () = sleep_until(begin + INTERVAL_MAX) => {} }
        }
    }

    /// Only the first sample is really waited for.
    pub async fn sample(&self) -> Arc<Sample> {
        let known = self.known().filter(|it| wall_clock().since_ms(it.time) < OLD_MS);
        match known {
            Some(sample) => sample,
            None => match (timeout(FRESH_WAIT, self.next()).await, self.known()) {
                (Ok(sample), _) | (_, Some(sample)) => sample,
                _ => self.next().await,
            },
        }
    }

    pub async fn next(&self) -> Arc<Sample> {
        let mut newest = self.newest.subscribe();
        self.is_wanted.notify_one();
        newest.changed().await.expect("the sender is here");
        self.newest.borrow().clone().expect("only samples are sent")
    }

    pub fn history(&self) -> MutexGuard<'_, History> {
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn topology(&self) -> Arc<Topology> {
        self.newest.borrow().as_ref().map(|it| Arc::clone(&it.topology)).unwrap_or_default()
    }

    pub fn obstacle(&self, from: ChainId, to: ChainId) -> Option<String> {
        self.known()?.obstacle(from, to)
    }

    /// When the oldest message that waits between two chains was first seen.
    pub fn waiting_since(&self, from: ChainId, to: ChainId) -> Option<TimeMs> {
        self.known()?.channels.iter().find(|it| (it.from, it.to) == (from, to))?.since
    }

    fn known(&self) -> Option<Arc<Sample>> {
        self.is_wanted.notify_one();
        self.newest.borrow().clone()
    }
}
