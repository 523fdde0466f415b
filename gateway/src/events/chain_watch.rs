//! Reads each chain again and again: whether it answers, and where its newest event is.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::Notify;
use tokio::time::timeout;
use tributary_client::{AskError, ChainId, Client, EventCursor};

use crate::limits::{
    CHAIN_ANSWER_TIME_MAX, CHAIN_READ_INTERVAL, CHAIN_READ_INTERVAL_EACH, CHAIN_READ_INTERVAL_MAX,
    OLD_CHAIN_READ_INTERVAL,
};

/// Longer than the index's interval, so that the watch does not read between two of its steps.
const PAUSE_AFTER_INDEX_MIN: Duration = Duration::from_millis(400);

#[derive(Default)]
pub struct ChainWatch {
    seen: Mutex<BTreeMap<ChainId, Seen>>,
    read_by_index: Notify,
}

#[derive(Default)]
struct Seen {
    /// After the newest event at the last answer.
    newest: Option<EventCursor>,
    /// Why the last read has failed.
    failure: Option<String>,
}

impl ChainWatch {
    pub async fn run(&self, client: &Client) -> Infallible {
        loop {
            let has_events = self.read_all(client).await;
            let chains = u32::try_from(client.chain_ids().len()).unwrap_or(u32::MAX);
            let mut pause = if has_events {
                (CHAIN_READ_INTERVAL_EACH * chains)
                    .clamp(CHAIN_READ_INTERVAL, CHAIN_READ_INTERVAL_MAX)
            } else {
                OLD_CHAIN_READ_INTERVAL
            };
            while timeout(pause, self.read_by_index.notified()).await.is_ok() {
                pause = pause.clamp(PAUSE_AFTER_INDEX_MIN, CHAIN_READ_INTERVAL_MAX);
            }
        }
    }

    /// The index has read all chains to their ends, which saves the next round of reads. Only the
    /// watch's own read declares a new or failed chain reachable.
    pub fn note_newest(&self, cursor: &EventCursor, active: &[ChainId]) {
        let mut all = self.lock();
        all.retain(|chain, _| active.contains(chain));
        for chain in cursor.positions().into_keys().filter(|it| active.contains(it)) {
            let Some(seen) = all.get_mut(&chain).filter(|it| it.failure.is_none()) else { return };
            seen.newest = Some(cursor.only(chain));
        }
        self.read_by_index.notify_one();
    }

    /// `false` if routers or nodes are too old to have events.
    pub async fn read_all(&self, client: &Client) -> bool {
        let client = client.with_deadline(CHAIN_ANSWER_TIME_MAX);
        let reads = client.chain_ids().into_iter().map(|chain| self.read(&client, chain));
        let (results, active) = (join_all(reads).await, client.chain_ids());
        self.lock().retain(|chain, _| active.contains(chain));
        results.into_iter().all(|has_events| has_events)
    }

    async fn read(&self, client: &Client, chain: ChainId) -> bool {
        let read = Box::pin(client.event_cursor(Some(chain), None)).await;
        let is_old = matches!(read, Err(AskError::Refused(_)));
        let failure = match &read {
            Err(_) if is_old => without_leader(client, chain).await,
            read => read.as_ref().err().map(AskError::to_string),
        };
        let mut all = self.lock();
        let seen = all.entry(chain).or_default();
        match (&seen.failure, &failure) {
            (None, Some(failure)) => tracing::warn!("{}", reason(chain, failure)),
            (Some(_), None) => tracing::info!("the gateway reaches chain {chain} again"),
            _ => {}
        }
        *seen = Seen { newest: read.ok().or(seen.newest.take()), failure };
        !is_old
    }

    /// The cursor after a chain's newest event. If the chain does not answer, it is that of its last
    /// answer, so no later event is before it. `None` if the chain has never answered.
    pub async fn newest(&self, client: &Client, chain: ChainId) -> Option<EventCursor> {
        let last = self.last_seen(chain);
        Box::pin(client.event_cursor(Some(chain), None)).await.ok().or(last)
    }

    pub fn last_seen(&self, chain: ChainId) -> Option<EventCursor> {
        self.lock().get(&chain)?.newest.clone()
    }

    /// Whether each chain has answered its last read.
    pub fn reached(&self) -> BTreeMap<ChainId, bool> {
        self.lock().iter().map(|(chain, seen)| (*chain, seen.failure.is_none())).collect()
    }

    /// One sentence for each chain that has not.
    pub fn missing(&self) -> Vec<String> {
        let all = self.lock();
        all.iter().filter_map(|(chain, it)| Some(reason(*chain, it.failure.as_ref()?))).collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<ChainId, Seen>> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn reason(chain: ChainId, failure: &str) -> String {
    format!("the gateway cannot reach chain {chain}: {failure}")
}

/// Routers of every version answer this.
async fn without_leader(client: &Client, chain: ChainId) -> Option<String> {
    match client.admin().chains().await {
        Ok(all) if all.iter().any(|it| it.chain == chain && it.leader.is_some()) => None,
        Ok(_) => Some("it has no known leader".to_owned()),
        Err(error) => Some(error.to_string()),
    }
}
