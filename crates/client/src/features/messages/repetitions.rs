//! Remembers the recent messages of a subscription, so that a repetition gets the first reply.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;
use tributary_wire::messages::{Reply, WAIT_MAX};

use crate::Hash;

/// A message, and one repetition by its sender.
const KEPT_FOR: Duration = WAIT_MAX.saturating_mul(2);
const KEPT_MAX: usize = 131_072;
const KEPT_BYTES_MAX: usize = 64 << 20;

/// It closes without a value if the program drops the message.
pub(super) type FirstReply = watch::Receiver<Option<Reply>>;

#[derive(Debug, Default)]
pub(super) struct Repetitions {
    /// By the signing hash, with the bytes that the reply counts for.
    replies: HashMap<Hash, (FirstReply, usize)>,
    /// Oldest first.
    arrivals: VecDeque<(Instant, Hash)>,
    bytes: usize,
}

pub(super) enum Arrival {
    /// The program must reply, and send its reply here too.
    First(watch::Sender<Option<Reply>>),
    Repeated(FirstReply),
}

impl Repetitions {
    /// A message that the program has dropped without a reply counts as new.
    pub(super) fn arrive(&mut self, hash: Hash, now: Instant) -> Arrival {
        self.forget_oldest(now);
        let is_dropped = |it: &FirstReply| it.has_changed().is_err() && it.borrow().is_none();
        if let Some((reply, _)) = self.replies.get(&hash).filter(|it| !is_dropped(&it.0)) {
            return Arrival::Repeated(reply.clone());
        }
        let (sender, reply) = watch::channel(None);
        if self.replies.insert(hash, (reply, 0)).is_none() {
            self.arrivals.push_back((now, hash));
        }
        Arrival::First(sender)
    }

    pub(super) fn count_reply(&mut self, hash: &Hash, bytes: usize, now: Instant) {
        if let Some((_, counted)) = self.replies.get_mut(hash) {
            *counted += bytes;
            self.bytes += bytes;
        }
        self.forget_oldest(now);
    }

    fn forget_oldest(&mut self, now: Instant) {
        while let Some(&(time, hash)) = self.arrivals.front()
            && (now - time > KEPT_FOR
                || self.arrivals.len() > KEPT_MAX
                || self.bytes > KEPT_BYTES_MAX)
        {
            self.arrivals.pop_front();
            self.bytes -= self.replies.remove(&hash).map_or(0, |it| it.1);
        }
    }
}

#[cfg(test)]
mod tests {
    use tributary_types::Domain;

    use super::*;

    #[test]
    fn a_reply_is_kept_within_the_limits_of_time_and_size() {
        let (mut all, now) = (Repetitions::default(), Instant::now());
        let [one, two] = [b"1", b"2"].map(|it| Domain::InstitutionMessage.hash(it));
        let answer = |all: &mut Repetitions, hash, time, bytes| match all.arrive(hash, time) {
            Arrival::First(sender) => {
                sender.send_replace(Some(Reply { is_refusal: false, body: Vec::new() }));
                all.count_reply(&hash, bytes, time);
                true
            }
            Arrival::Repeated(_) => false,
        };
        let dropped = all.arrive(one, now);
        assert!(!answer(&mut all, one, now, 1));
        drop(dropped);
        assert!(answer(&mut all, one, now, 1));
        assert!(!answer(&mut all, one, now + KEPT_FOR, 1));
        assert!(answer(&mut all, two, now + KEPT_FOR, KEPT_BYTES_MAX));
        assert!(!answer(&mut all, two, now + KEPT_FOR, 1));
        assert!(answer(&mut all, one, now + KEPT_FOR, 0));
        assert!(answer(&mut all, two, now + 3 * KEPT_FOR, 0));
    }
}
