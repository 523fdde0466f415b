//! Reads the events of all chains at once, and merges them by block time. Unlike the pages of the SDK,
//! it keeps what it has read ahead, so that no event is fetched twice.
//!
//! Refunds wait while the HF chain is down, and lists must show them then. So the reader can go on
//! without that chain, whose events neither decide nor change those of the others.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use tokio::time::sleep;
use tributary_client::{AskError, ChainId, Client, Epochs, EventCursor, HistoryEntry, TimeMs};
use tributary_database::index::APPEND_EVENTS_MAX;

/// The most that a node sends.
pub(super) const PAGE_EVENTS: usize = 1_000;
/// Of one chain in one call, and in memory.
const PAGES_MAX: usize = APPEND_EVENTS_MAX / PAGE_EVENTS;
/// A slow read of the HF chain is probed at this interval, and the probe has this long to answer.
const PROBE_WAIT: Duration = Duration::from_secs(1);

pub(super) struct Reader {
    /// After the events that were returned.
    pub(super) cursor: EventCursor,
    chains: BTreeMap<ChainId, ReadAhead>,
    /// The restores under which `chains` was read.
    epochs: Arc<Epochs>,
    hf_silent_since: Option<Instant>,
}

pub(super) struct Events {
    pub(super) entries: Vec<(ChainId, HistoryEntry)>,
    /// No unread event is before this block time. `None` if all that existed at the call are read.
    pub(super) more_from: Option<TimeMs>,
}

#[derive(Default)]
struct ReadAhead {
    /// Each with the cursor after it.
    pages: VecDeque<(VecDeque<HistoryEntry>, EventCursor)>,
    has_more: bool,
}

impl Reader {
    pub(super) const fn new(cursor: EventCursor, epochs: Arc<Epochs>) -> Self {
        Self { cursor, chains: BTreeMap::new(), epochs, hf_silent_since: None }
    }

    /// With `may_skip_hf`, a silent HF chain is an error only after the client's deadline.
    pub(super) async fn read(
        &mut self,
        client: &Client,
        may_skip_hf: bool,
    ) -> Result<Events, AskError> {
        let hf_chain = client.genesis().hf_chain();
        let (chains, mut reads) = (client.chain_ids(), Vec::new());
        self.chains.retain(|chain, _| chains.contains(chain));
        for chain in &chains {
            self.chains.entry(*chain).or_default();
        }
        for (chain, ahead) in &mut self.chains {
            let (chain, start, epochs) = (*chain, self.cursor.only(*chain), &self.epochs);
            reads.push(async move {
                tokio::select! {
                    filled = ahead.fill(client, epochs, chain, start) => filled.map(|()| None),
                    error = silence(client, chain), if may_skip_hf && chain == hf_chain => Ok(Some(error)),
                }
            });
        }
        let filled = match try_join_all(reads).await {
            Err(error @ (AskError::Unreachable { .. } | AskError::Moved(_))) => return Err(error),
            filled => filled,
        };
        // A restore covers all chains, so one of them can tell. It can also be the cause of a refusal.
        let asked = chains.iter().copied().find(|it| *it != hf_chain).unwrap_or(hf_chain);
        let epochs = client.epochs(asked).await?;
        if epochs != self.epochs {
            *self = Self::new(self.cursor.clone(), epochs);
            return Ok(Events { entries: Vec::new(), more_from: Some(TimeMs::default()) });
        }
        let hf_error = filled?.into_iter().flatten().next();
        if client.chain_ids() != chains {
            // An added chain can have earlier events.
            return Ok(Events { entries: Vec::new(), more_from: Some(TimeMs::default()) });
        }
        let Some(error) = hf_error else {
            self.hf_silent_since = None;
            return Ok(self.merge());
        };
        if self.hf_silent_since.get_or_insert_with(Instant::now).elapsed() >= client.deadline() {
            return Err(error);
        }
        self.chains.entry(hf_chain).or_default().has_more = false;
        // The coverage stays where it is, because the silent chain can have earlier events.
        Ok(Events { more_from: Some(TimeMs::default()), ..self.merge() })
    }

    fn merge(&mut self) -> Events {
        let (mut entries, mut time) = (Vec::new(), TimeMs::default());
        loop {
            self.chains.values_mut().for_each(|ahead| ahead.pass_empty_pages(&mut self.cursor));
            let lacks_events = self.chains.values().any(|it| it.has_more && it.pages.is_empty());
            if lacks_events || entries.len() == APPEND_EVENTS_MAX {
                return Events { entries, more_from: Some(time) };
            }
            let pages = self
                .chains
                .iter_mut()
                .filter_map(|(chain, it)| Some((*chain, &mut it.pages.front_mut()?.0)));
            let earliest = pages.min_by_key(|(_, page)| page.front().map(|it| it.time));
            let Some((chain, event)) =
                earliest.and_then(|(chain, page)| Some((chain, page.pop_front()?)))
            else {
                return Events { entries, more_from: None };
            };
            self.cursor.pass(chain, &event);
            time = event.time;
            entries.push((chain, event));
        }
    }
}

/// Ends once the chain does not answer a read that takes it no work.
async fn silence(client: &Client, chain: ChainId) -> AskError {
    let client = client.with_deadline(PROBE_WAIT);
    loop {
        sleep(PROBE_WAIT).await;
        if let Err(error) = Box::pin(client.event_cursor(Some(chain), None)).await {
            return error;
        }
    }
}

impl ReadAhead {
    async fn fill(
        &mut self,
        client: &Client,
        epochs: &Arc<Epochs>,
        chain: ChainId,
        start: EventCursor,
    ) -> Result<(), AskError> {
        self.has_more = true;
        while self.has_more && self.pages.len() < PAGES_MAX {
            let after = self.pages.back().map_or(&start, |(_, next)| next);
            let page = Box::pin(client.events_assuming(epochs, chain, after, PAGE_EVENTS)).await?;
            self.has_more = page.has_more;
            match self.pages.back_mut() {
                Some((_, next)) if page.entries.is_empty() && !page.has_more => *next = page.next,
                _ => self
                    .pages
                    .push_back((page.entries.into_iter().map(|it| it.1).collect(), page.next)),
            }
        }
        Ok(())
    }

    fn pass_empty_pages(&mut self, cursor: &mut EventCursor) {
        while let Some((_, next)) = self.pages.front().filter(|(events, _)| events.is_empty()) {
            cursor.update(next);
            self.pages.pop_front();
        }
    }
}
