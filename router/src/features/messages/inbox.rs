//! Hands each message to one subscriber of its topic, and to another one if that falls silent.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout, timeout_at};
use tributary_types::{Hash, millis};
use tributary_wire::MESSAGE_BYTES_MAX;
use tributary_wire::messages::{MessageError, RECEIVE_WAIT, Reply, SignedMessage, Topic};

/// A subscriber that has not asked for this long is gone.
const SILENCE_MAX: Duration = RECEIVE_WAIT.saturating_mul(3);
/// How often a waiting message looks whether its subscriber is gone.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);
const SUBSCRIBERS_MAX: usize = 1_024;
/// A subscriber gets no further message in one reply once their bodies have this size.
const RECEIVED_BYTES_MAX: usize = MESSAGE_BYTES_MAX / 2;
const RECEIVED_MAX: usize = 1_024;
/// Copies of one message that wait at once. Each gets the whole reply.
const COPIES_MAX: usize = 4;

type Answer = Result<Reply, MessageError>;

#[derive(Debug, Default)]
pub(super) struct Inbox(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    subscribers: BTreeMap<u64, Subscriber>,
    /// By the signing hash. Copies of one message share their entry.
    open: HashMap<Hash, OpenMessage>,
    /// Subscribers take turns.
    turn: usize,
}

#[derive(Debug)]
struct Subscriber {
    topics: Vec<Topic>,
    seen: Instant,
    /// An entry is dead once its sender has stopped to wait.
    queue: VecDeque<Weak<Waiting>>,
    /// It ends with the subscriber, which tells its messages that it is gone.
    arrival: Arc<Notify>,
}

#[derive(Debug)]
struct Waiting {
    signed: SignedMessage,
    deadline: Instant,
}

#[derive(Debug)]
struct OpenMessage {
    waiting: Arc<Waiting>,
    answer: watch::Sender<Option<Answer>>,
    /// The [`Subscriber::arrival`] of the one that has it.
    holder: Weak<Notify>,
    /// How many subscribers have had it.
    holders: u32,
}

/// Takes the entry out of [`State::open`] when the last copy of a message stops to wait.
struct Expectation<'a> {
    inbox: &'a Inbox,
    hash: Hash,
    answer: Option<watch::Receiver<Option<Answer>>>,
}

impl Inbox {
    pub(super) async fn deliver(
        &self,
        signed: SignedMessage,
        hash: Hash,
        deadline: Instant,
    ) -> Answer {
        let mut expectation = Expectation { inbox: self, hash, answer: None };
        let answer = self.lock_live().expect(hash, Waiting { signed, deadline });
        let answer = expectation.answer.insert(answer?);
        while Instant::now() < deadline {
            let next_look = deadline.min(Instant::now() + LOOK_INTERVAL);
            if let Ok(Ok(given)) = timeout_at(next_look, answer.wait_for(Option::is_some)).await {
                return given.clone().unwrap_or(Err(MessageError::Failed));
            }
            self.lock_live().hand_over(&hash);
        }
        Err(MessageError::Unanswered)
    }

    /// Each message comes with the ms that are left for its reply.
    pub(super) async fn receive(
        &self,
        number: u64,
        topics: Vec<Topic>,
        waits: bool,
    ) -> Result<Vec<(SignedMessage, u64)>, MessageError> {
        let arrival = self.lock_live().renew(number, topics)?;
        let mut messages = self.lock().take(number);
        if messages.is_empty() && waits && timeout(RECEIVE_WAIT, arrival.notified()).await.is_ok() {
            messages = self.lock().take(number);
        }
        let left_ms = |it: &Waiting| millis(it.deadline.saturating_duration_since(Instant::now()));
        Ok(messages.iter().map(|it| (it.signed.clone(), left_ms(it))).collect())
    }

    /// An answer for which no message waits any more is dropped.
    pub(super) fn answer(&self, message: &Hash, answer: Answer) {
        if let Some(open) = self.lock().open.get(message) {
            // An earlier subscriber may have acted on it.
            let arrived = |error| if open.holders > 1 { MessageError::Failed } else { error };
            open.answer.send_replace(Some(answer.map_err(arrived)));
        }
    }

    fn lock_live(&self) -> MutexGuard<'_, State> {
        let (mut state, now) = (self.lock(), Instant::now());
        state.subscribers.retain(|_, it| now - it.seen < SILENCE_MAX);
        state
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn expect(
        &mut self,
        hash: Hash,
        waiting: Waiting,
    ) -> Result<watch::Receiver<Option<Answer>>, MessageError> {
        let (waiting, (answer, holder, holders)) = (Arc::new(waiting), Default::default());
        self.open.entry(hash).or_insert(OpenMessage { waiting, answer, holder, holders });
        self.hand_over(&hash);
        match &self.open[&hash] {
            OpenMessage { holders: 0, .. } => Err(MessageError::NoSubscriber),
            open if open.answer.receiver_count() >= COPIES_MAX => Err(MessageError::Unanswered),
            open => Ok(open.answer.subscribe()),
        }
    }

    /// Does nothing while a subscriber has the message, or while its topic has none.
    fn hand_over(&mut self, hash: &Hash) {
        let Some(open) = self.open.get_mut(hash).filter(|it| it.holder.strong_count() == 0) else {
            return;
        };
        let takes = |it: &&mut Subscriber| it.topics.contains(&open.waiting.signed.message.topic);
        let mut all: Vec<_> = self.subscribers.values_mut().filter(takes).collect();
        self.turn = self.turn.wrapping_add(1);
        if let Some(subscriber) = self.turn.checked_rem(all.len()).map(|it| all.swap_remove(it)) {
            subscriber.queue.push_back(Arc::downgrade(&open.waiting));
            subscriber.arrival.notify_one();
            (open.holder, open.holders) = (Arc::downgrade(&subscriber.arrival), open.holders + 1);
        }
    }

    fn renew(&mut self, number: u64, topics: Vec<Topic>) -> Result<Arc<Notify>, MessageError> {
        if self.subscribers.len() >= SUBSCRIBERS_MAX && !self.subscribers.contains_key(&number) {
            return Err(MessageError::Unreachable(format!(
                "the router has its limit of {SUBSCRIBERS_MAX} subscribers"
            )));
        }
        let earlier = self.subscribers.remove(&number);
        let (queue, arrival) = earlier.map(|it| (it.queue, it.arrival)).unwrap_or_default();
        let subscriber =
            Subscriber { topics, seen: Instant::now(), queue, arrival: Arc::clone(&arrival) };
        self.subscribers.insert(number, subscriber);
        Ok(arrival)
    }

    fn take(&mut self, number: u64) -> Vec<Arc<Waiting>> {
        let (mut taken, mut bytes) = (Vec::new(), 0);
        while bytes < RECEIVED_BYTES_MAX
            && taken.len() < RECEIVED_MAX
            && let Some(next) =
                self.subscribers.get_mut(&number).and_then(|it| it.queue.pop_front())
        {
            taken.extend(next.upgrade().inspect(|it| bytes += it.signed.message.body.len()));
        }
        taken
    }
}

impl Drop for Expectation<'_> {
    fn drop(&mut self) {
        let mut state = self.inbox.lock();
        self.answer = None;
        if state.open.get(&self.hash).is_some_and(|it| it.answer.is_closed()) {
            state.open.remove(&self.hash);
        }
    }
}

#[cfg(test)]
mod tests {
    use tributary_chain::signers::KeySignature;
    use tributary_types::{InstitutionId, SigningKey};
    use tributary_wire::messages::{BODY_BYTES_MAX, Message};

    use super::*;

    const WAIT: Duration = Duration::from_secs(60);

    fn topics(name: &str) -> Vec<Topic> {
        vec![name.parse().unwrap()]
    }

    fn message(id: usize, bytes: usize) -> (SignedMessage, Hash) {
        let (id, bank) = (id.to_string().parse().unwrap(), InstitutionId::new(1));
        let message =
            Message { id, from: bank, to: bank, topic: topics("a")[0], body: vec![0; bytes] };
        let (key, hash) = (SigningKey::from_seed([1; 32]), message.signing_hash(&Hash::ZERO));
        let signature = KeySignature { key: key.public(), signature: key.sign(&hash) };
        (SignedMessage { message, signature }, hash)
    }

    async fn deliver(inbox: &Inbox, (signed, hash): (SignedMessage, Hash)) -> Answer {
        inbox.deliver(signed, hash, Instant::now() + WAIT).await
    }

    #[tokio::test]
    async fn the_message_of_a_silent_subscriber_goes_to_another_and_counts_as_arrived() {
        let inbox = Inbox::default();
        inbox.receive(1, topics("b"), false).await.unwrap();
        assert_eq!(deliver(&inbox, message(1, 0)).await, Err(MessageError::NoSubscriber));
        inbox.receive(1, topics("a"), false).await.unwrap();
        let (begin, subscribers) = (Instant::now(), async {
            assert_eq!(inbox.receive(1, topics("a"), true).await.unwrap().len(), 1);
            while inbox.receive(2, topics("a"), true).await.unwrap().is_empty() {}
            inbox.answer(&message(1, 0).1, Err(MessageError::Overloaded { retry_after_ms: 1 }));
        });
        assert_eq!(
            tokio::join!(deliver(&inbox, message(1, 0)), subscribers).0,
            Err(MessageError::Failed)
        );
        assert!(begin.elapsed() >= SILENCE_MAX);
        assert!(inbox.lock().open.is_empty());
    }

    #[tokio::test]
    async fn a_slow_subscriber_keeps_its_message_until_the_deadline() {
        let inbox = Inbox::default();
        inbox.receive(1, topics("a"), false).await.unwrap();
        let ((signed, hash), deadline) =
            (message(1, 0), Instant::now() + SILENCE_MAX + RECEIVE_WAIT);
        let mut received = 0;
        let subscriber = async {
            while Instant::now() < deadline {
                received += inbox.receive(1, topics("a"), true).await.unwrap().len();
            }
        };
        let (answer, ()) = tokio::join!(inbox.deliver(signed, hash, deadline), subscriber);
        assert_eq!((answer, received), (Err(MessageError::Unanswered), 1));
    }

    #[tokio::test]
    async fn copies_of_a_message_reach_one_subscriber_and_share_its_reply() {
        let (inbox, reply) = (Inbox::default(), Ok(Reply { is_refusal: false, body: vec![1] }));
        let take = async |number| inbox.receive(number, topics("a"), false).await.unwrap().len();
        assert_eq!(take(1).await + take(2).await, 0);
        let subscribers = async {
            assert_eq!(take(1).await + take(2).await, 1);
            inbox.answer(&message(1, 0).1, reply.clone());
        };
        let copy = || deliver(&inbox, message(1, 0));
        let (first, second, ()) = tokio::join!(biased; copy(), copy(), subscribers);
        assert_eq!([&first, &second], [&reply; 2]);
    }

    #[tokio::test]
    async fn large_messages_come_in_replies_that_fit_a_frame() {
        let inbox = Arc::new(Inbox::default());
        inbox.receive(1, topics("a"), false).await.unwrap();
        let mut senders = tokio::task::JoinSet::new();
        for id in 0..9 {
            let inbox = Arc::clone(&inbox);
            senders.spawn(async move { deliver(&inbox, message(id, BODY_BYTES_MAX - 1)).await });
        }
        while inbox.lock().open.len() < senders.len() {
            tokio::task::yield_now().await;
        }
        for expected in [5, 4, 0] {
            assert_eq!(inbox.receive(1, topics("a"), false).await.unwrap().len(), expected);
        }
    }
}
