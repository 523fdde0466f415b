//! Decides when a group of single payments is sent.
//!
//! Groups take turns, so that each grows while another is in flight. Callers that were just answered
//! usually pay again, so the next turn waits for them. No wait is longer than [`Ticket::wait_max`], and
//! under light load there is none.

use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::limits::{JOIN_ABOVE, JOIN_TIME_BASE, JOIN_TIME_EACH, JOIN_TIME_MAX};

/// Groups in flight at a time, unless one has waited too long.
const TURNS: usize = 1;
/// The share of a group's callers that the next turn waits for.
const AWAITED_PERCENT: usize = 100;

pub struct Groups<K, T> {
    /// Oldest first.
    open: Vec<Group<K, T>>,
    turns_taken: usize,
    /// Payments that wait or were sent.
    in_flight: usize,
    /// How many answered callers the next turn waits for, and until when.
    awaited: (usize, Instant),
}

struct Group<K, T> {
    key: K,
    members: Vec<T>,
    /// `None` once it has its turn.
    turn: Option<oneshot::Sender<()>>,
}

/// Tells the task of a new group when to [take](Groups::take) it.
pub struct Ticket {
    pub turn: oneshot::Receiver<()>,
    /// Bounds the wait for the turn, and the turn itself.
    pub wait_max: Duration,
}

impl<K, T> Default for Groups<K, T> {
    fn default() -> Self {
        Self { open: Vec::new(), turns_taken: 0, in_flight: 0, awaited: (0, Instant::now()) }
    }
}

impl<K: PartialEq, T> Groups<K, T> {
    /// Returns a ticket if the member opens a group.
    pub fn add(&mut self, key: K, member: T) -> Option<Ticket> {
        self.in_flight += 1;
        self.awaited.0 = self.awaited.0.saturating_sub(1);
        if Instant::now() >= self.awaited.1 {
            self.awaited.0 = 0;
        }
        let mut ticket = None;
        if let Some(group) = self.open.iter_mut().find(|it| it.key == key) {
            group.members.push(member);
        } else {
            let (sender, turn) = oneshot::channel();
            self.open.push(Group { key, members: vec![member], turn: Some(sender) });
            ticket = Some(Ticket { turn, wait_max: self.wait_max() });
        }
        self.give_turns();
        ticket
    }

    /// Closes a group. [`Self::end_turn`] and [`Self::answered`] must follow.
    pub fn take(&mut self, key: &K) -> Vec<T> {
        let place = self.open.iter().position(|it| it.key == *key);
        let group = self.open.remove(place.expect("only a ticket's holder takes its group"));
        if group.turn.is_some() {
            self.turns_taken += 1;
            self.awaited.0 = 0;
        }
        group.members
    }

    pub fn end_turn(&mut self, members: usize, is_answered: bool) {
        self.turns_taken -= 1;
        if is_answered {
            let until = Instant::now() + self.wait_max();
            self.awaited = (self.awaited.0 + members * AWAITED_PERCENT / 100, until);
        }
    }

    pub fn answered(&mut self, members: usize) {
        self.in_flight -= members;
        self.give_turns();
    }

    fn give_turns(&mut self) {
        let free = match self.awaited.0 {
            _ if self.callers() <= JOIN_ABOVE => usize::MAX,
            0 => TURNS.saturating_sub(self.turns_taken),
            _ => 0,
        };
        for turn in self.open.iter_mut().filter_map(|it| it.turn.take()).take(free) {
            self.turns_taken += 1;
            // Its wait may just have timed out.
            _ = turn.send(());
        }
    }

    const fn callers(&self) -> usize {
        self.in_flight + self.awaited.0
    }

    fn wait_max(&self) -> Duration {
        let callers = u32::try_from(self.callers()).unwrap_or(u32::MAX);
        (JOIN_TIME_BASE + JOIN_TIME_EACH * callers).min(JOIN_TIME_MAX)
    }
}
