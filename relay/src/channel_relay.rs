//! Carries the messages of one channel: waits until the source chain has something that the
//! destination lacks, verifies it and delivers it.
//!
//! Only one delivery is in flight. The next one contains everything that the source chain has sent
//! meanwhile, so a busy channel needs few, large deliveries.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep};
use tributary_chain::Delivery;
use tributary_decisions::relay::cursor::{Cursor, SlowSource};
use tributary_decisions::relay::verify::{Verdict, Verifier};
use tributary_service::wall_clock;
use tributary_transport::Backoff;
use tributary_wire::node::{ChannelCursor, NodeReply, NodeRequest};

use crate::chain_client::ChainClient;
use crate::chain_client::cursors::{CURSOR_CHECK_INTERVAL, SourceChain};
use crate::destination::{DeliveryResult, PendingDelivery};
use crate::health::ChannelHealth;
use crate::source::{OUTGOING_WAIT_MS, Waiter};

/// How long a busy channel relies on the same leader of the destination before it asks another
/// replica which one leads.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// A relay waits this long for each rank below its own before it delivers, in ms.
pub const RANK_DELAY_MS: u64 = 250;
/// Upper limit of one pause between attempts, in ms. The back-off decides the actual length.
const PAUSE_MS_MAX: u64 = 5_000;

/// Carries the messages from one chain to another.
pub struct ChannelRelay {
    pub source: Arc<ChainClient>,
    /// Whether the source is not in the genesis, and so may still be joining.
    pub is_source_added: bool,
    pub destination: Arc<ChainClient>,
    /// Leads to the task that delivers to the destination chain ([`crate::destination::run`]).
    pub delivery_queue: mpsc::Sender<PendingDelivery>,
    pub verifier: Verifier,
    /// The relay's place in the failover order. Rank 0 delivers at once; higher ranks wait first.
    pub rank: u32,
    pub health: Arc<ChannelHealth>,
}

impl ChannelRelay {
    /// Runs the channel with polls of its own.
    pub async fn run(self) {
        self.run_with(None).await;
    }

    /// `polls` leads to [`crate::source::run`], and needs [`ChainClient::check_cursors`] to run too.
    pub(crate) async fn run_with(mut self, polls: Option<mpsc::Sender<Waiter>>) {
        let mut backoff = Backoff::new();
        // The channels start at different replicas, so that every replica is asked.
        let mut turn = usize::from(self.destination.chain().get());
        loop {
            let Err(reason) =
                self.deliver_until_error(polls.as_ref(), &mut turn, &mut backoff).await;
            self.health.failed(&reason);
            turn = turn.wrapping_add(1);
            pause(&mut backoff).await;
        }
    }

    /// Delivers everything that the source chain sends. `source_turn` selects the replica of the
    /// source that is asked for messages.
    async fn deliver_until_error(
        &mut self,
        polls: Option<&mpsc::Sender<Waiter>>,
        source_turn: &mut usize,
        backoff: &mut Backoff,
    ) -> Result<Infallible, String> {
        let mut destination_turn = *source_turn;
        let mut cursor = self.read_cursor(Some(destination_turn)).await?;
        let mut slow_source = SlowSource::default();
        let mut leader_checked = Instant::now();
        loop {
            let asked = Instant::now();
            let offered = self.next_offer(polls, cursor, source_turn).await?;
            if polls.is_some() && asked.elapsed() > CURSOR_CHECK_INTERVAL * 2 {
                // The shared check has done it meanwhile.
                leader_checked = Instant::now();
            }
            if offered.as_ref().is_none_or(|it| slow_source.handle_delivery(it, wall_clock())) {
                // Another replica of the source may have more.
                *source_turn = source_turn.wrapping_add(1);
            }
            let delivery = match offered {
                Some(delivery) if leader_checked.elapsed() < LEADER_CHECK_INTERVAL => delivery,
                _ => {
                    // Look for the leader of the destination again: a faulty replica may claim to
                    // lead and to accept deliveries. The source offers this delivery again.
                    destination_turn = destination_turn.wrapping_add(1);
                    match self.read_cursor(Some(destination_turn)).await {
                        Ok(current) => cursor = current,
                        Err(reason) => self.health.failed(&reason),
                    }
                    leader_checked = Instant::now();
                    continue;
                }
            };
            let current = self.cursor_for(&delivery, cursor).await;
            if let Ok(current) = current
                && current != cursor
                && !current.is_new(&delivery)
            {
                // Another relay has delivered it.
                cursor = current;
                continue;
            }
            let verdict = self.verifier.verify_with(&delivery, &|it| self.source.votes.holds(it));
            match verdict.map_err(|error| error.to_string())? {
                Verdict::Certified => {}
                Verdict::UnknownValidators => self.health.unverified(),
            }
            // A message also ages while the destination is silent.
            self.health.offered(&delivery, *current.as_ref().unwrap_or(&cursor));
            cursor = current?;
            if !cursor.is_new(&delivery) {
                return Err("the source sent only what the destination already has".to_owned());
            }
            let received = self.deliver(delivery.clone()).await?;
            cursor = cursor.after(&delivery, received);
            self.verifier.accepted(&delivery);
            self.health.delivered(&delivery, cursor);
            backoff.reset();
        }
    }

    /// The destination's cursor, once the relays of lower ranks have had their time to deliver.
    async fn cursor_for(&self, delivery: &Delivery, known: Cursor) -> Result<Cursor, String> {
        if self.rank > 0 {
            let delay = Duration::from_millis(RANK_DELAY_MS * u64::from(self.rank));
            let halfway = Instant::now() + delay / 2;
            sleep(delay).await;
            // Another channel's read may show already that the delivery has arrived.
            let waited = Instant::now();
            let cursor = self.cursor_since(None, halfway).await?;
            return match cursor.is_new(delivery) {
                true => self.cursor_since(None, waited).await,
                false => Ok(cursor),
            };
        }
        if known.is_behind(delivery) { self.read_cursor(None).await } else { Ok(known) }
    }

    /// Asks the destination chain which messages it has. See [`ChainClient::read`] for `turn`.
    async fn read_cursor(&self, turn: Option<usize>) -> Result<Cursor, String> {
        self.cursor_since(turn, Instant::now()).await
    }

    async fn cursor_since(&self, turn: Option<usize>, since: Instant) -> Result<Cursor, String> {
        let (cluster, source) = (self.verifier.cluster, self.source_chain());
        let cursor = self.destination.cursor(cluster, source, turn, since).await?;
        self.health.destination_answered(cursor);
        Ok(cursor)
    }

    fn source_chain(&self) -> SourceChain {
        SourceChain { id: self.source.chain(), is_added: self.is_source_added }
    }

    /// Waits for something after `cursor`, and sets `turn` to the replica that has it. `None` if
    /// the cursor must be read again.
    async fn next_offer(
        &self,
        polls: Option<&mpsc::Sender<Waiter>>,
        cursor: Cursor,
        turn: &mut usize,
    ) -> Result<Option<Delivery>, String> {
        if let Some(polls) = polls {
            let Cursor { received: after, acknowledged } = cursor;
            let known = ChannelCursor { peer: self.destination.chain(), after, acknowledged };
            let (waiter, offered) = Waiter::new(known, *turn, Arc::clone(&self.health));
            let ended = || "the task that polls the source has ended".to_owned();
            polls.send(waiter).await.map_err(|_| ended())?;
            let (source, health) = (self.source_chain(), Arc::clone(&self.health));
            let (replica, delivery) = tokio::select! {
                offer = offered => offer.map_err(|_| ended())?,
                () = self.destination.cursor_differs(source, cursor, health) => return Ok(None),
            };
            *turn = replica;
            if delivery.is_some() {
                return Ok(delivery);
            }
        }
        self.outgoing(cursor, *turn).await
    }

    /// Asks a replica of the source chain for everything after `cursor`. `None` if nothing was sent
    /// within [`OUTGOING_WAIT_MS`].
    async fn outgoing(&self, cursor: Cursor, turn: usize) -> Result<Option<Delivery>, String> {
        // The relay is not ready before the first reply, so an idle chain must not delay that one.
        let wait_ms = if self.health.has_source_answered() { OUTGOING_WAIT_MS } else { 0 };
        let request = NodeRequest::Outgoing {
            chain: self.source.chain(),
            peer: self.destination.chain(),
            after: cursor.received,
            acknowledged: cursor.acknowledged,
            wait_ms,
        };
        let reply = self.source.ask_one(turn, &request, wait_ms).await;
        match reply.map_err(|error| error.to_string())? {
            NodeReply::Outgoing(found) => {
                self.health.source_answered();
                Ok(found.map(|delivery| delivery.0))
            }
            _ => Err(format!("chain {} sent a reply of the wrong type", self.source.chain())),
        }
    }

    async fn deliver(&self, delivery: Delivery) -> DeliveryResult {
        let (result_sender, result) = oneshot::channel();
        let ended = || "the task that delivers to the destination has ended".to_owned();
        let pending = PendingDelivery { delivery, result_sender };
        self.delivery_queue.send(pending).await.map_err(|_| ended())?;
        result.await.map_err(|_| ended())?
    }
}

async fn pause(backoff: &mut Backoff) {
    backoff.wait(0, Instant::now() + Duration::from_millis(PAUSE_MS_MAX)).await;
}
