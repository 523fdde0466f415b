//! Answers the messages of a topic that the gateway serves itself.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use futures_util::{FutureExt as _, StreamExt as _, stream};
use tokio::time::{sleep, timeout};
use tributary_client::messages::{
    APPROVAL_TOPIC, Incoming, Message, PAYEE_TOPIC, Reply, Subscription, Topic,
};

use crate::api::Api;
use crate::features::iso20022::{self, approvals, arrivals};
use crate::features::messages::payees;
use crate::problem::Problem;

const AT_ONCE_MAX: usize = 32;
const SUBSCRIBE_PAUSE: Duration = Duration::from_secs(1);
/// A gateway begins to listen after this time, also if no router has taken its subscriptions.
const FIRST_SUBSCRIPTION_WAIT: Duration = Duration::from_secs(5);

/// After a problem, the sender learns only that the receiver has failed, and can repeat its message.
type Answer = for<'a> fn(&'a Api, &'a Message) -> BoxFuture<'a, Result<Reply, Problem>>;

pub struct Responder {
    subscription: Option<Subscription>,
    topic: Topic,
    answer: Answer,
}

impl Responder {
    /// Those that the settings ask for.
    pub fn all(api: &Api) -> BoxFuture<'_, Vec<Self>> {
        // An institution that asks for approvals, or answers checks itself, has its own subscriber.
        let approves = api.screens()
            && api.iso20022.is_some()
            && api.payee_checks.is_some_and(|it| !it.needs_approval);
        let topics: [(bool, &str, Answer); 3] = [
            (approves, APPROVAL_TOPIC, |api, it| Box::pin(approvals::answer(api, it))),
            (api.payee_checks.is_some(), PAYEE_TOPIC, |api, it| Box::pin(payees::answer(api, it))),
            (api.iso20022.is_some(), iso20022::TOPIC, |api, it| {
                Box::pin(arrivals::answer(api, it))
            }),
        ];
        let subscribed = topics.into_iter().filter(|it| it.0).map(|(_, topic, answer)| {
            let topic = topic.parse().expect("a topic");
            timeout(FIRST_SUBSCRIPTION_WAIT, subscribe(api, topic)).map(move |it| Self {
                subscription: it.ok(),
                topic,
                answer,
            })
        });
        Box::pin(join_all(Vec::from_iter(subscribed)))
    }

    /// It never returns.
    pub async fn run(self, api: Arc<Api>) {
        let subscription = match self.subscription {
            Some(subscription) => subscription,
            None => subscribe(&api, self.topic).await,
        };
        let all = stream::unfold(subscription, |mut it| async move { Some((it.next().await, it)) });
        all.for_each_concurrent(AT_ONCE_MAX, |incoming| answer(&api, incoming, self.answer)).await;
    }
}

async fn subscribe(api: &Api, topic: Topic) -> Subscription {
    let (topics, mut last_error) = ([topic], None);
    loop {
        match api.client.messages().subscribe(&topics).await {
            Ok(subscription) => return subscription,
            Err(error) if last_error.as_ref() == Some(&error) => {}
            Err(error) => tracing::warn!(
                "no router takes a subscription of {topic}: {}",
                last_error.insert(error)
            ),
        }
        sleep(SUBSCRIBE_PAUSE).await;
    }
}

async fn answer(api: &Api, incoming: Incoming, responder: Answer) {
    let Message { from, topic, .. } = *incoming.message();
    let answered = timeout(incoming.time_left(), responder(api, incoming.message())).await;
    let error = match answered {
        Ok(Ok(reply)) => incoming.answer(reply).await.err().map(|it| it.to_string()),
        Ok(Err(problem)) => Some(problem.0.detail),
        Err(late) => Some(late.to_string()),
    };
    // Its sender learns of it, and decides how many there are.
    if let Some(error) = error {
        tracing::debug!(%from, %topic, "a message has got no reply: {error}");
    }
}
