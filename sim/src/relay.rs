//! A relay. It has a [`ChannelRelay`] for each channel, whose only state is a cursor that it can
//! read again. Several relays work at once, and some lie.
//!
//! ```text
//!  read cursor ──▶ ask the source ──▶ deliver ──▶ ask the source …
//!       ▲────────────── any failure ─────┘
//! ```

mod watched;

use std::sync::Arc;

use tributary_chain::Delivery;
use tributary_chain::channel::message_hash;
use tributary_decisions::relay::cursor::Cursor;
use tributary_decisions::relay::verify::Verifier;
use tributary_types::{ChainId, Encode};
use tributary_wire::node::NodeError;

use self::watched::Watched;
use crate::context::Context;
use crate::faults::liars;
use crate::runtime::event::{Answer, Ask, Event};
use crate::runtime::prng::Chance;
use crate::runtime::trace::Place;

/// How long a relay waits for an answer.
const TIMEOUT_US: u64 = 900_000;
/// How long a relay waits for new outgoing messages.
const OUTGOING_TIMEOUT_US: u64 = 2_000_000;
/// Longest pause before the next attempt.
const PAUSE_US_MAX: u64 = 200_000;
/// As the real relay does now and then, it then begins its search at another replica. Validators that
/// have left may name each other for ever.
const REDIRECTS_PER_SEARCH: usize = 200;
/// Longest time until a relay learns of an added chain.
const NEW_CHAINS_US_MAX: u64 = 1_000_000;
/// With growth, a delivery has room for only some messages, as with a large hand-over.
const IN_PARTS: Chance = Chance::percent(30);

pub struct Relay {
    number: u16,
    life: u64,
    channel_relays: Vec<ChannelRelay>,
}

/// Carries messages from one chain to another.
struct ChannelRelay {
    from: ChainId,
    to: ChainId,
    cursor: Option<Cursor>,
    verifier: Verifier,
    /// The verifier of a relay that has just started.
    fresh_verifier: Verifier,
    /// The presumed leader of the receiving chain.
    leader: u16,
    /// Answers that a replica of the destination does not lead.
    redirects: usize,
    /// The validator of the sending chain that is asked next.
    turn: u16,
    /// The open call; zero for none.
    call: u64,
    /// The calls that stand in its place, for a delivery to a BFT chain.
    watched: Option<Watched>,
    carried: Option<Arc<Delivery>>,
    /// The last delivery was forged, so its answer says nothing about the true channel.
    was_forged: bool,
    step: u64,
}

impl Relay {
    #[must_use]
    pub fn new(number: u16, context: &mut Context) -> Self {
        let cluster = &context.cluster;
        let channel_relay = |(from, to)| {
            let fresh_verifier = Verifier::new(cluster.hash, from, to, cluster.set(from)?.clone());
            Some(ChannelRelay {
                from,
                to,
                cursor: None,
                verifier: fresh_verifier.clone(),
                fresh_verifier,
                leader: 0,
                redirects: 0,
                turn: number % cluster.replicas(),
                call: 0,
                watched: None,
                carried: None,
                was_forged: false,
                step: 0,
            })
        };
        let channel_relays = cluster.channels().filter_map(channel_relay).collect();
        let mut relay = Self { number, life: 0, channel_relays };
        relay.restart(context);
        relay
    }

    /// The process restarts.
    pub fn restart(&mut self, context: &mut Context) {
        self.life += 1;
        for (channel, channel_relay) in self.channel_relays.iter_mut().enumerate() {
            (channel_relay.cursor, channel_relay.call, channel_relay.carried) = (None, 0, None);
            channel_relay.watched = None;
            channel_relay.verifier = channel_relay.fresh_verifier.clone();
            channel_relay.step += 1;
            let pause_us = context.process_prng.below(PAUSE_US_MAX);
            let (relay, life, step) = (self.number, self.life, channel_relay.step);
            context.after(pause_us, Event::RelayDue { relay, life, channel, step });
        }
    }

    /// The timer of a channel fires.
    pub fn due(&mut self, life: u64, channel: usize, step: u64, context: &mut Context) {
        let is_stale = life != self.life
            || self
                .channel_relays
                .get(channel)
                .is_none_or(|channel_relay| channel_relay.step != step);
        if is_stale {
            return;
        }
        let channel_relay = &mut self.channel_relays[channel];
        channel_relay.watched = None;
        let ChannelRelay { from, to, leader, turn, .. } = *channel_relay;
        if !context.is_relayed(from) || !context.is_relayed(to) {
            return self.pause(channel, NEW_CHAINS_US_MAX, context);
        }
        if channel_relay.call != 0 {
            // There was no answer: try another replica.
            channel_relay.turn = context.cluster.placed_after(from, turn);
            if channel_relay.carried.is_some() || channel_relay.cursor.is_none() {
                channel_relay.leader = context.cluster.placed_after(to, leader);
                channel_relay.cursor = None;
            }
            channel_relay.carried = None;
        }
        match channel_relay.cursor {
            None => self.read_cursor(channel, context),
            Some(cursor) => self.ask_source(channel, cursor, context),
        }
    }

    pub fn answer(&mut self, call: u64, answer: &Answer, context: &mut Context) {
        for channel_relay in &mut self.channel_relays {
            if let Some(watched) =
                channel_relay.watched.as_mut().filter(|it| it.calls.contains(&call))
            {
                let Some(joint) = watched.answer(call, answer, context) else { return };
                channel_relay.watched = None;
                let call = channel_relay.call;
                return self.take_answer(call, &joint, context);
            }
        }
        self.take_answer(call, answer, context);
    }

    fn take_answer(&mut self, call: u64, answer: &Answer, context: &mut Context) {
        let Some(channel) =
            self.channel_relays.iter().position(|channel_relay| channel_relay.call == call)
        else {
            return;
        };
        let channel_relay = &mut self.channel_relays[channel];
        channel_relay.call = 0;
        match answer {
            Answer::Cursor(cursor) => {
                channel_relay.cursor = Some(*cursor);
                self.ask_source(channel, *cursor, context);
            }
            Answer::Outgoing(delivery) => self.deliver(channel, Arc::clone(delivery), context),
            Answer::Delivered(Ok(received)) if !channel_relay.was_forged => {
                let carried = channel_relay.carried.take();
                if let (Some(cursor), Some(delivery)) = (channel_relay.cursor.as_mut(), carried) {
                    *cursor = cursor.after(&delivery, *received);
                    channel_relay.verifier.accepted(&delivery);
                }
                self.pause(channel, 0, context);
            }
            Answer::Error(NodeError::NotLeader { leader: hint, .. }) => {
                let next = context.cluster.placed_after(channel_relay.to, channel_relay.leader);
                channel_relay.leader = hint.unwrap_or(next);
                channel_relay.redirects += 1;
                if channel_relay.redirects.is_multiple_of(REDIRECTS_PER_SEARCH) {
                    let placed = context.cluster.placed(channel_relay.to);
                    let search = channel_relay.redirects / REDIRECTS_PER_SEARCH;
                    channel_relay.leader =
                        placed.iter().copied().cycle().nth(search).unwrap_or(next);
                }
                channel_relay.carried = None;
                self.pause(channel, 20_000, context);
            }
            _ => {
                // As the real relay does: this replica of the source may have left its chain.
                let ChannelRelay { from, turn, .. } = *channel_relay;
                channel_relay.turn = context.cluster.placed_after(from, turn);
                let is_poll_declined = channel_relay.carried.take().is_none()
                    && matches!(answer, Answer::Error(NodeError::Unavailable(_)));
                channel_relay.cursor = channel_relay.cursor.filter(|_| is_poll_declined);
                self.pause(channel, 20_000, context);
            }
        }
    }

    fn read_cursor(&mut self, channel: usize, context: &mut Context) {
        let ChannelRelay { from, to, leader, .. } = self.channel_relays[channel];
        self.ask(channel, to, leader, Ask::Cursor { peer: from }, TIMEOUT_US, context);
    }

    fn ask_source(&mut self, channel: usize, cursor: Cursor, context: &mut Context) {
        let ChannelRelay { from, to, turn, .. } = self.channel_relays[channel];
        let Cursor { received: after, acknowledged } = cursor;
        let ask = Ask::Outgoing { peer: to, after, acknowledged };
        self.ask(channel, from, turn, ask, OUTGOING_TIMEOUT_US, context);
    }

    fn deliver(&mut self, channel: usize, mut delivery: Arc<Delivery>, context: &mut Context) {
        let count = delivery.messages.len();
        if context.scenario.growth && count > 1 && context.process_prng.happens(IN_PARTS) {
            context.trace.count("growth: delivery in parts");
            keep_messages(Arc::make_mut(&mut delivery), 1 + context.process_prng.index(count - 1));
        }
        let ChannelRelay { to, leader, cursor, .. } = self.channel_relays[channel];
        if let Err(error) = self.channel_relays[channel].verifier.verify(&delivery) {
            let text = format!("a relay refuses a true delivery to chain {to}: {error}");
            return context.checks.violate("channels", text);
        }
        if !cursor.is_some_and(|cursor| cursor.is_new(&delivery)) {
            // The source repeats itself, so the cursor must be wrong.
            self.channel_relays[channel].cursor = None;
            return self.pause(channel, PAUSE_US_MAX, context);
        }
        let brought = liars::relays::delivery(&delivery, context);
        let mut bytes = brought.to_bytes();
        let is_garbled = liars::garble(&mut bytes, context);
        self.channel_relays[channel].was_forged = is_garbled || brought != *delivery;
        if context.checks.runs_bft(to) {
            self.open_call(channel, TIMEOUT_US, context);
            let watched =
                Watched::send(Place::Relay(self.number), &delivery, &bytes.into(), context);
            self.channel_relays[channel].watched = Some(watched);
        } else {
            self.ask(channel, to, leader, Ask::Deliver(bytes.into()), TIMEOUT_US, context);
        }
        self.channel_relays[channel].carried = Some(delivery);
    }

    fn ask(
        &mut self,
        channel: usize,
        chain: ChainId,
        validator: u16,
        ask: Ask,
        timeout_us: u64,
        context: &mut Context,
    ) {
        let call = self.open_call(channel, timeout_us, context);
        let node = context.cluster.home(chain, context.cluster.placed_from(chain, validator));
        let from = Place::Relay(self.number);
        context.send(from, Place::Node(node), Event::Call { node, from, call, chain, ask });
    }

    fn open_call(&mut self, channel: usize, timeout_us: u64, context: &mut Context) -> u64 {
        let call = context.next_call();
        let channel_relay = &mut self.channel_relays[channel];
        channel_relay.call = call;
        channel_relay.step += 1;
        let (relay, life, step) = (self.number, self.life, channel_relay.step);
        context.after(timeout_us, Event::RelayDue { relay, life, channel, step });
        call
    }

    fn pause(&mut self, channel: usize, longest_us: u64, context: &mut Context) {
        let channel_relay = &mut self.channel_relays[channel];
        channel_relay.step += 1;
        let (relay, life, step) = (self.number, self.life, channel_relay.step);
        let pause_us = context.process_prng.between(longest_us / 4, longest_us);
        context.after(pause_us, Event::RelayDue { relay, life, channel, step });
    }
}

/// Replaces the messages after the first `count` by their hashes.
fn keep_messages(delivery: &mut Delivery, count: usize) {
    let later = delivery.messages.split_off(count);
    delivery.tail.splice(..0, later.iter().map(message_hash));
}
