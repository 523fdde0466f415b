//! Reads what a chain has received. One answer has the cursors of all channels that end at the
//! chain, so they share their reads.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::fmt;
use std::sync::{Arc, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{Instant, MissedTickBehavior, interval};
use tributary_decisions::relay::cursor::Cursor;
use tributary_types::{ChainId, Hash};
use tributary_wire::node::NodeReply;
use tributary_wire::query::{AnswerValue, Query};

use super::ChainClient;
use crate::health::ChannelHealth;

/// How often the cursors of waiting channels are compared with the chain's.
pub(crate) const CURSOR_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// By source.
type Cursors = Result<BTreeMap<ChainId, Cursor>, String>;
/// With the time that it counts for. It is locked during the next read.
type LastRead = Arc<tokio::sync::Mutex<Option<(Instant, Cursors)>>>;

/// The chain at which a channel starts.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SourceChain {
    pub(crate) id: ChainId,
    /// Whether it is not in the genesis, and so may still be joining.
    pub(crate) is_added: bool,
}

#[derive(Default)]
pub(super) struct SharedCursors {
    /// By whether they include joining chains, and by the replica that is asked first.
    reads: BTreeMap<(bool, Option<usize>), LastRead>,
    waiting: BTreeMap<ChainId, Waiting>,
}

impl fmt::Debug for SharedCursors {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("SharedCursors").finish_non_exhaustive()
    }
}

struct Waiting {
    source: SourceChain,
    cursor: Cursor,
    since: Instant,
    health: Arc<ChannelHealth>,
    /// Dropping it wakes the channel.
    wake: oneshot::Sender<Infallible>,
}

impl ChainClient {
    /// The cursor by a read that began at `since` or later. A read with a `turn` (see
    /// [`ChainClient::read`]) need only have ended then, so nobody waits twice for a silent replica.
    pub(crate) async fn cursor(
        &self,
        cluster: Hash,
        source: SourceChain,
        turn: Option<usize>,
        since: Instant,
    ) -> Result<Cursor, String> {
        let kind = (source.is_added, turn.map(|turn| turn % self.replicas()));
        let shared = Arc::clone(self.cursors().reads.entry(kind).or_default());
        let mut last = shared.lock().await;
        if let Some((time, cursors)) = &*last
            && *time >= since
        {
            return self.cursor_in(cursors, source.id);
        }
        let began = Instant::now();
        let cursors = self.read_cursors(cluster, source.is_added, turn).await;
        let cursor = self.cursor_in(&cursors, source.id);
        *last = Some((if turn.is_some() { Instant::now() } else { began }, cursors));
        cursor
    }

    /// Returns once [`ChainClient::check_cursors`] finds another cursor than this one.
    pub(crate) async fn cursor_differs(
        &self,
        source: SourceChain,
        cursor: Cursor,
        health: Arc<ChannelHealth>,
    ) {
        let (wake, woken) = oneshot::channel();
        let waiting = Waiting { source, cursor, since: Instant::now(), health, wake };
        self.cursors().waiting.insert(source.id, waiting);
        _ = woken.await;
    }

    /// Each read begins at another replica: a faulty one may claim to lead and to accept deliveries.
    pub(crate) async fn check_cursors(&self, cluster: Hash) -> Infallible {
        let (mut ticks, mut turn) = (interval(CURSOR_CHECK_INTERVAL), 0_usize);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            ticks.tick().await;
            let has_added = self.cursors().waiting.values().map(|it| it.source.is_added).max();
            let Some(has_added) = has_added else { continue };
            turn = turn.wrapping_add(1);
            let began = Instant::now();
            let cursors = self.read_cursors(cluster, has_added, Some(turn)).await;
            self.cursors().waiting.retain(|source, it| {
                if it.wake.is_closed() || it.since > began {
                    return !it.wake.is_closed();
                }
                let found = self.cursor_in(&cursors, *source);
                match &found {
                    Ok(cursor) => it.health.destination_answered(*cursor),
                    Err(reason) => it.health.failed(reason),
                }
                found.unwrap_or(it.cursor) == it.cursor
            });
        }
    }

    async fn read_cursors(&self, cluster: Hash, has_added: bool, turn: Option<usize>) -> Cursors {
        let query = if has_added { Query::AllChannels } else { Query::Channels };
        let reply = self.read(cluster, query, turn).await;
        if let NodeReply::Answer(answer) = reply.map_err(|error| error.to_string())?
            && let AnswerValue::Channels(channels) = answer.value
        {
            let cursors = channels.into_iter().map(|it| {
                (it.peer, Cursor { received: it.received, acknowledged: it.acknowledged })
            });
            return Ok(cursors.collect());
        }
        Err(format!("chain {} sent a reply of the wrong type", self.chain))
    }

    fn cursor_in(&self, cursors: &Cursors, source: ChainId) -> Result<Cursor, String> {
        let found = cursors.as_ref().map_err(String::clone)?.get(&source).copied();
        found.ok_or_else(|| format!("chain {} has no channel with chain {source}", self.chain))
    }

    fn cursors(&self) -> MutexGuard<'_, SharedCursors> {
        self.cursors.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
