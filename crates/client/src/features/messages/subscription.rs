//! Fetches messages from every router of the institution, and returns each reply to the router that waits for it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use tributary_transport::messages::{Miss, ask};
use tributary_transport::{Backoff, FairLimit, FairPermit, Identity, PeerLink, Role};
use tributary_wire::messages::{
    Message, MessageError, MessageReply, MessageRequest, Reply, SignedMessage, Topic, WAIT_MAX,
    check_body, check_topics,
};

use super::repetitions::{Arrival, Repetitions};
use crate::{Client, Hash};

/// Messages that wait for [`Subscription::next`]. One institution gets at most half, and then `Overloaded`.
const QUEUED_MAX: usize = 512;
const FULL_RETRY_MS: u64 = 100;

/// The messages of some topics. Dropping it ends the subscription within three seconds.
#[derive(Debug)]
pub struct Subscription {
    queue: mpsc::UnboundedReceiver<(Incoming, FairPermit)>,
    /// One for each router. They end when this is dropped.
    _fetchers: JoinSet<()>,
}

/// A message that waits for its reply. If it is dropped without one, its sender gets [`MessageError::Failed`].
#[derive(Debug)]
#[must_use = "reply to it, or refuse it"]
pub struct Incoming {
    signed: SignedMessage,
    /// `None` once it is answered.
    way_back: Option<WayBack>,
    for_repetitions: watch::Sender<Option<Reply>>,
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    /// It keeps the connections open.
    client: Client,
    repetitions: Mutex<Repetitions>,
    /// Bounds the queue.
    places: Arc<FairLimit>,
}

#[derive(Debug)]
struct WayBack {
    router: PeerLink,
    message: Hash,
    deadline: Instant,
}

struct Fetcher {
    router: PeerLink,
    subscriber: u64,
    topics: Vec<Topic>,
    queue: mpsc::UnboundedSender<(Incoming, FairPermit)>,
    shared: Arc<Shared>,
}

impl Subscription {
    pub(super) async fn open(client: &Client, topics: &[Topic]) -> Result<Self, MessageError> {
        check_topics(topics)?;
        let shared = Arc::new(Shared {
            client: client.clone(),
            repetitions: Mutex::default(),
            places: FairLimit::new(QUEUED_MAX),
        });
        let (sender, queue) = mpsc::unbounded_channel();
        let topics = topics.to_vec();
        let fetcher = move |router: &PeerLink| Fetcher {
            router: router.clone(),
            subscriber: rand::random(),
            topics: topics.clone(),
            queue: sender.clone(),
            shared: Arc::clone(&shared),
        };
        // Each goes on at once. A router forgets a subscriber that waits for a silent one meanwhile.
        let (mut fetchers, mut first) = (BTreeMap::new(), Vec::new());
        let mut routers = client.routers().watch();
        let known = Arc::clone(&routers.borrow_and_update());
        for (address, link) in known.links() {
            let (fetcher, (tell, told)) = (fetcher(link), oneshot::channel());
            first.push(async { told.await.unwrap_or(Err(Miss::Lost)) });
            fetchers.entry(address.to_owned()).or_insert_with(JoinSet::new).spawn(async move {
                // If the caller has left, this task is about to be ended.
                drop(tell.send(fetcher.fetch(false).await));
                fetcher.run().await;
            });
        }
        let mut following = JoinSet::new();
        following.spawn(async move {
            while routers.changed().await.is_ok() {
                let known = Arc::clone(&routers.borrow_and_update());
                fetchers.retain(|address, _| known.links().any(|(it, _)| it == address));
                for (address, link) in known.links() {
                    fetchers
                        .entry(address.to_owned())
                        .or_insert_with(|| JoinSet::from_iter([fetcher(link).run()]));
                }
            }
        });
        let first = join_all(first).await.into_iter().reduce(Result::or);
        first.unwrap_or(Err(Miss::Lost)).map_err(not_taken)?;
        Ok(Self { queue, _fetchers: following })
    }

    /// Waits for the next message whose sender still waits. It is safe to cancel.
    ///
    /// The subscription answers a message that comes again within two minutes by itself, with the first reply.
    /// After a failure, another subscriber can still get the same message. So recognize its sender and id.
    pub async fn next(&mut self) -> Incoming {
        loop {
            let (incoming, _place) =
                self.queue.recv().await.expect("the fetchers last as long as the subscription");
            if !incoming.time_left().is_zero() {
                return incoming;
            }
        }
    }
}

impl Incoming {
    /// Its router has verified the sender.
    #[must_use]
    pub const fn message(&self) -> &Message {
        &self.signed.message
    }

    /// The same with the sender's signature, to keep as evidence.
    #[must_use]
    pub const fn signed(&self) -> &SignedMessage {
        &self.signed
    }

    /// How long the sender still waits.
    #[must_use]
    pub fn time_left(&self) -> Duration {
        let left = |it: &WayBack| it.deadline.saturating_duration_since(Instant::now());
        self.way_back.as_ref().map_or(Duration::ZERO, left)
    }

    /// # Errors
    /// As [`Incoming::answer`].
    pub async fn reply(self, body: impl Into<Vec<u8>>) -> Result<(), MessageError> {
        self.answer(Reply { is_refusal: false, body: body.into() }).await
    }

    /// # Errors
    /// As [`Incoming::answer`].
    pub async fn refuse(self, reason: impl Into<Vec<u8>>) -> Result<(), MessageError> {
        self.answer(Reply { is_refusal: true, body: reason.into() }).await
    }

    /// # Errors
    /// [`MessageError::Invalid`] if the reply is too large. [`MessageError::Unreachable`] if the message's router has
    /// not taken it. The sender then gets it all the same if it repeats the message through another router.
    pub async fn answer(mut self, reply: Reply) -> Result<(), MessageError> {
        check_body(&reply.body)?;
        let Some(way_back) = self.way_back.take() else { return Ok(()) };
        self.for_repetitions.send_replace(Some(reply.clone()));
        self.shared.repetitions().count_reply(&way_back.message, reply.body.len(), Instant::now());
        way_back.answer(Ok(reply)).await.map_err(not_taken)
    }
}

impl Drop for Incoming {
    fn drop(&mut self) {
        if let Some(way_back) = self.way_back.take() {
            way_back.answer_later(async { Err(MessageError::Failed) });
        }
    }
}

impl Shared {
    fn repetitions(&self) -> MutexGuard<'_, Repetitions> {
        self.repetitions.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl WayBack {
    async fn answer(&self, answer: Result<Reply, MessageError>) -> Result<(), Miss> {
        let mut backoff = Backoff::new();
        loop {
            let request = MessageRequest::Answer { message: self.message, answer: answer.clone() };
            match ask(&self.router, request, self.deadline).await {
                Err(Miss::Answered(MessageError::Overloaded { retry_after_ms }))
                    if Instant::now() < self.deadline =>
                {
                    backoff.wait(retry_after_ms, self.deadline).await;
                }
                // The link is full of payments.
                Err(Miss::NotSent(_))
                    if self.router.is_connected() && Instant::now() < self.deadline =>
                {
                    backoff.wait(0, self.deadline).await;
                }
                other => return other.map(drop),
            }
        }
    }

    /// If this fails or the runtime has ended, the sender learns at its deadline that no reply has come.
    fn answer_later(
        self,
        answer: impl Future<Output = Result<Reply, MessageError>> + Send + 'static,
    ) {
        if let Ok(runtime) = Handle::try_current() {
            runtime
                .spawn(timeout_at(self.deadline, async move { self.answer(answer.await).await }));
        }
    }
}

impl Fetcher {
    async fn run(mut self) {
        let mut backoff = Backoff::new();
        loop {
            match self.fetch(true).await {
                Ok(()) => backoff.reset(),
                Err(miss) => {
                    if matches!(miss, Miss::Lost) {
                        self.subscriber = rand::random();
                    }
                    backoff.wait(0, Instant::now() + WAIT_MAX).await;
                }
            }
        }
    }

    async fn fetch(&self, waits: bool) -> Result<(), Miss> {
        let (subscriber, topics) = (self.subscriber, self.topics.clone());
        let request = MessageRequest::Receive { subscriber, topics, waits };
        let MessageReply::Received(all) =
            ask(&self.router, request, Instant::now() + WAIT_MAX).await?
        else {
            return Err(Miss::Lost);
        };
        for (signed, left_ms) in all {
            self.take(signed, Instant::now() + Duration::from_millis(left_ms).min(WAIT_MAX));
        }
        Ok(())
    }

    fn take(&self, signed: SignedMessage, deadline: Instant) {
        let message = signed.message.signing_hash(self.shared.client.cluster());
        let way_back = WayBack { router: self.router.clone(), message, deadline };
        let arrival = self.shared.repetitions().arrive(message, Instant::now());
        let sender =
            Arc::new(Identity { role: Role::Router(signed.message.from), name: String::new() });
        match (arrival, self.shared.places.acquire(&sender, 1)) {
            (Arrival::Repeated(mut first), _) => way_back.answer_later(async move {
                let reply = first.wait_for(Option::is_some).await.ok().and_then(|it| it.clone());
                reply.ok_or(MessageError::Failed)
            }),
            (Arrival::First(for_repetitions), Some(place)) => {
                let (way_back, shared) = (Some(way_back), Arc::clone(&self.shared));
                // If the subscription has just ended, the dropped message answers by itself.
                drop(
                    self.queue
                        .send((Incoming { signed, way_back, for_repetitions, shared }, place)),
                );
            }
            (Arrival::First(_), None) => {
                way_back.answer_later(async {
                    Err(MessageError::Overloaded { retry_after_ms: FULL_RETRY_MS })
                });
            }
        }
    }
}

fn not_taken(miss: Miss) -> MessageError {
    match miss {
        Miss::NotSent(reason) => MessageError::Unreachable(reason),
        Miss::Lost => MessageError::Unreachable("the router does not answer".to_owned()),
        Miss::Answered(error) => error,
    }
}
