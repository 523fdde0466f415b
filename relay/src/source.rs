//! Polls one chain for all channels that start at it.
//!
//! A channel waits at the replica of its choice. If that has nothing in time, the channel is idle.
//! The idle channels move from replica to replica together, in one poll, and their tasks sleep. So
//! a busy channel stays with a replica that serves it, and no replica can withhold a channel.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use tributary_chain::Delivery;
use tributary_types::ChainId;
use tributary_wire::node::{ChannelCursor, NodeReply, NodeRequest};

use crate::chain_client::{AskError, ChainClient};
use crate::health::ChannelHealth;

/// How long a channel waits at one replica, in ms.
pub(crate) const OUTGOING_WAIT_MS: u64 = 2_000;
const WAIT: Duration = Duration::from_millis(OUTGOING_WAIT_MS);
/// Most open polls at one replica. The next one replaces them all.
const OPEN_POLLS_MAX: usize = 4;
/// The pause after a failed poll doubles between these limits.
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(500);

/// The turn of a replica, and its delivery. `None` if its program is of release 0.3 or older: then
/// the channel must poll it alone.
type Offer = (usize, Option<Delivery>);
/// `None` as in [`Offer`].
type PollResult = Result<Option<BTreeMap<ChainId, Delivery>>, String>;

/// A channel that waits for a delivery.
pub(crate) struct Waiter {
    known: ChannelCursor,
    health: Arc<ChannelHealth>,
    offer: oneshot::Sender<Offer>,
    stay: Stay,
    pause: Duration,
    /// The number of the open poll that asks for it.
    poll: Option<u64>,
}

impl Waiter {
    pub(crate) fn new(
        known: ChannelCursor,
        turn: usize,
        health: Arc<ChannelHealth>,
    ) -> (Self, oneshot::Receiver<Offer>) {
        let (offer, offered) = oneshot::channel();
        let stay = Stay { turn, until: Instant::now() + WAIT, is_ahead: false };
        (Self { known, health, offer, stay, pause: PAUSE_MIN, poll: None }, offered)
    }
}

/// At which replica a channel waits, and how long.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Stay {
    turn: usize,
    until: Instant,
    /// It is one replica ahead of the idle channels, and may wait there for them.
    is_ahead: bool,
}

impl Stay {
    /// Joins the idle channels, but stays at one replica at most twice in a row.
    fn next(self, idle: &mut Self, replicas: usize, now: Instant) -> Self {
        let turn = self.turn.wrapping_add(1);
        if idle.until <= now {
            *idle = Self { turn, until: now + WAIT, is_ahead: false };
        }
        let is_same = idle.turn % replicas == self.turn % replicas;
        if is_same && !self.is_ahead { Self { turn, is_ahead: true, ..*idle } } else { *idle }
    }
}

struct OpenPoll {
    turn: usize,
    wait_ms: u64,
}

struct Source {
    client: Arc<ChainClient>,
    /// By destination.
    waiters: BTreeMap<ChainId, Waiter>,
    idle: Stay,
    open: BTreeMap<u64, OpenPoll>,
    last_poll: u64,
    results: JoinSet<(u64, PollResult)>,
}

/// Serves the waiters until all senders are dropped.
pub(crate) async fn run(
    client: Arc<ChainClient>,
    mut queue: mpsc::Receiver<Waiter>,
) -> Result<(), String> {
    let idle = Stay { turn: 0, until: Instant::now(), is_ahead: false };
    let (waiters, open, results) = Default::default();
    let mut source = Source { client, waiters, idle, open, last_poll: 0, results };
    loop {
        tokio::select! {
            waiter = queue.recv() => {
                let Some(waiter) = waiter else { return Ok(()) };
                source.waiters.insert(waiter.known.peer, waiter);
            }
            Some(ended) = source.results.join_next() => {
                let (poll, result) = ended.map_err(|error| error.to_string())?;
                source.handle_result(poll, result);
            }
        }
        while let Ok(waiter) = queue.try_recv() {
            source.waiters.insert(waiter.known.peer, waiter);
        }
        source.start_polls();
    }
}

impl Source {
    fn handle_result(&mut self, poll: u64, mut result: PollResult) {
        self.open.remove(&poll);
        let (now, mut offers) = (Instant::now(), Vec::new());
        for (peer, waiter) in self.waiters.iter_mut().filter(|(_, it)| it.poll == Some(poll)) {
            waiter.poll = None;
            match &mut result {
                Ok(Some(deliveries)) => {
                    waiter.health.source_answered();
                    waiter.pause = PAUSE_MIN;
                    offers.extend(deliveries.remove(peer).map(|it| (*peer, Some(it))));
                }
                Ok(None) => offers.push((*peer, None)),
                Err(reason) => {
                    waiter.health.failed(reason);
                    waiter.pause = PAUSE_MAX.min(waiter.pause * 2);
                    waiter.stay.turn = waiter.stay.turn.wrapping_add(1);
                    waiter.stay.until = now + WAIT;
                }
            }
        }
        for (peer, delivery) in offers {
            if let Some(waiter) = self.waiters.remove(&peer) {
                // A channel that no longer waits asks again.
                _ = waiter.offer.send((waiter.stay.turn, delivery));
            }
        }
        self.waiters.retain(|_, it| !it.offer.is_closed());
    }

    /// Asks for all waiters that no open poll asks for.
    fn start_polls(&mut self) {
        let (now, replicas) = (Instant::now(), self.client.replicas());
        let mut is_wanted = vec![false; replicas];
        for waiter in self.waiters.values_mut().filter(|it| it.poll.is_none()) {
            if waiter.stay.until <= now {
                waiter.stay = waiter.stay.next(&mut self.idle, replicas, now);
            }
            waiter.stay.turn %= replicas;
            is_wanted[waiter.stay.turn] = true;
        }
        (0..replicas).filter(|turn| is_wanted[*turn]).for_each(|turn| self.start_poll(turn, now));
    }

    fn start_poll(&mut self, turn: usize, now: Instant) {
        let open = self.open.values().filter(|it| it.turn == turn);
        // Its reply comes at once. So the many channels of a starting relay need few polls.
        if open.clone().any(|it| it.wait_ms == 0) {
            return;
        }
        let replaces = open.count() >= OPEN_POLLS_MAX;
        self.open.retain(|_, it| !replaces || it.turn != turn);
        self.last_poll += 1;
        let (poll, mut known, mut wait, mut pause) = (self.last_poll, Vec::new(), WAIT, PAUSE_MAX);
        let here = self.waiters.values_mut().filter(|it| it.stay.turn == turn);
        for waiter in here.filter(|it| replaces || it.poll.is_none()) {
            waiter.poll = Some(poll);
            known.push(waiter.known);
            pause = pause.min(waiter.pause);
            // The relay is not ready before the first reply, so an idle chain must not delay that.
            let until = if waiter.health.has_source_answered() { waiter.stay.until } else { now };
            wait = wait.min(until.saturating_duration_since(now));
        }
        let wait_ms = u64::try_from(wait.as_micros().div_ceil(1_000)).unwrap_or(OUTGOING_WAIT_MS);
        self.open.insert(poll, OpenPoll { turn, wait_ms });
        let client = Arc::clone(&self.client);
        self.results.spawn(async move {
            let result = ask(&client, turn, known, wait_ms, replaces).await;
            if result.is_err() {
                sleep(pause).await;
            }
            (poll, result)
        });
    }
}

async fn ask(
    client: &ChainClient,
    turn: usize,
    known: Vec<ChannelCursor>,
    wait_ms: u64,
    replaces: bool,
) -> PollResult {
    if !client.takes_shared_polls(turn).await.map_err(|error| error.to_string())? {
        return Ok(None);
    }
    let (chain, asked) = (client.chain(), Instant::now());
    let request = NodeRequest::OutgoingToPeers { chain, known: known.clone(), wait_ms, replaces };
    let reply = client.ask_one(turn, &request, wait_ms).await;
    let NodeReply::OutgoingToPeers(found) = reply.map_err(|error| error.to_string())? else {
        return Err(format!("chain {chain} sent a reply of the wrong type"));
    };
    let found: BTreeMap<_, _> = found.into_iter().map(|it| (it.0.leaf.peer, it.0)).collect();
    // Otherwise a faulty replica could make the relay poll without a pause.
    let is_early = asked.elapsed() < Duration::from_millis(wait_ms / 2);
    if is_early && !known.iter().any(|it| found.contains_key(&it.peer)) {
        return Err(AskError::Silent { chain, last: "the poll ended early".to_owned() }.to_string());
    }
    Ok(Some(found))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_channels_come_together_and_visit_every_replica() {
        let start = Instant::now();
        let mut idle = Stay { turn: 0, until: start, is_ahead: false };
        let mut stays = [0, 1, 2].map(|turn| Stay { turn, until: start, is_ahead: false });
        let turns = [0, 1, 2, 3].map(|round: u32| {
            stays = stays.map(|it| it.next(&mut idle, 3, start + WAIT * round));
            stays.map(|it| it.turn % 3)
        });
        assert_eq!(turns, [[1, 2, 1], [2; 3], [0; 3], [1; 3]]);
    }

    #[test]
    fn a_late_reply_keeps_no_channel_at_its_replica() {
        let now = Instant::now();
        let mut idle = Stay { turn: 0, until: now, is_ahead: false };
        let held = idle.next(&mut idle, 3, now);
        // The other idle channels have come round to the same replica.
        idle.until = now + WAIT * 4;
        assert_ne!(held.next(&mut idle, 3, now + WAIT * 3).turn, held.turn);
    }
}
