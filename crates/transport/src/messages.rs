//! Passes a message between institutions to one of several routers, and to the next if that fails.
//!
//! A front-end does that with its own routers, and each of these with the routers of the addressee.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout_at};
use tributary_chain::signers::KeySignature;
use tributary_types::millis;
use tributary_wire::messages::{MessageError, MessageReply, MessageRequest, SignedReply};
use tributary_wire::router::{RouterError, RouterReply, RouterRequest};
use tributary_wire::{decode, encode};

use crate::limits::{KEEP_ALIVE_INTERVAL, SILENCE_LOOK_INTERVAL};
use crate::{Backoff, PeerLink, RequestError};

/// A router counts as dead after so long without a datagram. The connection itself would end much later.
const SILENCE_MAX: Duration = KEEP_ALIVE_INTERVAL.saturating_add(Duration::from_secs(1));
/// The next router gets so much less time, or a tenth less, so that its error still arrives.
const RETURN_TIME_MAX: Duration = Duration::from_millis(200);
/// Of a reason that a router has given.
const REASON_CHARACTERS_MAX: usize = 300;

/// The routers of one institution.
#[derive(Debug)]
pub struct RouterLinks {
    links: Vec<PeerLink>,
    /// The one that has brought the last reply.
    first: AtomicUsize,
}

/// Why a request has no [`MessageReply`].
#[derive(Debug)]
pub enum Miss {
    /// The router was not reached.
    NotSent(String),
    /// It may have acted.
    Lost,
    /// It has answered with this error.
    Answered(MessageError),
}

impl RouterLinks {
    #[must_use]
    pub const fn new(links: Vec<PeerLink>) -> Self {
        Self { links, first: AtomicUsize::new(0) }
    }

    #[must_use]
    pub fn all(&self) -> &[PeerLink] {
        &self.links
    }

    /// Returns the signature of the message, and the reply. `request` gets the ms that the router may wait.
    ///
    /// # Errors
    /// [`MessageError`], at the deadline at the latest. It comes sooner if every router that can be reached
    /// has declined the message.
    pub async fn pass_on(
        &self,
        request: impl Fn(u64) -> MessageRequest,
        deadline: Instant,
    ) -> Result<(KeySignature, SignedReply), MessageError> {
        let (mut may_have_arrived, mut backoff) = (false, Backoff::new());
        let mut error = MessageError::Unreachable("there was no time".to_owned());
        loop {
            let mut is_declined = false;
            for place in self.order() {
                let left = deadline.saturating_duration_since(Instant::now());
                if left.is_zero() {
                    return Err(if may_have_arrived { MessageError::Unanswered } else { error });
                }
                let request = request(millis(left - RETURN_TIME_MAX.min(left / 10)));
                let link = &self.links[place];
                let hears_another = || self.links.iter().any(PeerLink::is_heard);
                let reply = tokio::select! {
                    biased;
                    reply = ask(link, request, deadline) => reply,
                    () = link.until_replaceable(hears_another) => Err(Miss::Lost),
                };
                match reply {
                    Ok(MessageReply::Replied(signature, reply)) => {
                        self.first.store(place, Ordering::Relaxed);
                        return Ok((signature, reply));
                    }
                    Ok(_) | Err(Miss::Lost) => may_have_arrived = true,
                    Err(Miss::NotSent(_)) if is_declined => {}
                    Err(Miss::NotSent(reason)) => error = MessageError::Unreachable(reason),
                    Err(Miss::Answered(said)) if said.may_have_arrived() => return Err(said),
                    Err(Miss::Answered(
                        said @ (MessageError::Invalid(_) | MessageError::Overloaded { .. }),
                    )) if !may_have_arrived => return Err(said),
                    Err(Miss::Answered(said)) => (error, is_declined) = (said, true),
                }
            }
            if self.links.is_empty() || is_declined && !may_have_arrived {
                return Err(error);
            }
            backoff.wait(0, deadline).await;
        }
    }

    /// Those that are heard come first.
    fn order(&self) -> Vec<usize> {
        let first = self.first.load(Ordering::Relaxed);
        let (heard, others): (Vec<_>, Vec<_>) = (first..self.links.len())
            .chain(0..first)
            .partition(|place| self.links[*place].is_heard());
        [heard, others].concat()
    }
}

/// Sends one request to one router. The reply is never [`MessageReply::Failed`].
///
/// # Errors
/// [`Miss`].
pub async fn ask(
    link: &PeerLink,
    request: MessageRequest,
    deadline: Instant,
) -> Result<MessageReply, Miss> {
    if !timeout_at(deadline, link.wait_until_connected()).await.unwrap_or(false) {
        let address = link.address();
        return Err(Miss::NotSent(format!("the router at {address} does not take a connection")));
    }
    let request = encode(&RouterRequest::Message(Box::new(request)));
    let reply = tokio::select! {
        reply = timeout_at(deadline, link.request(request)) => reply.map_err(|_| Miss::Lost)?,
        () = falls_silent(link) => return Err(Miss::Lost),
    };
    let error = match reply.map(|bytes| decode(&bytes)) {
        Ok(Ok(RouterReply::Message(reply))) => match *reply {
            MessageReply::Failed(MessageError::Invalid(it)) => {
                MessageError::Invalid(printable(&it))
            }
            MessageReply::Failed(MessageError::Unreachable(it)) => {
                MessageError::Unreachable(printable(&it))
            }
            MessageReply::Failed(error) => error,
            reply => return Ok(reply),
        },
        Ok(Ok(RouterReply::Error(RouterError::Overloaded { retry_after_ms }))) => {
            MessageError::Overloaded { retry_after_ms }
        }
        Ok(Ok(RouterReply::Error(it @ (RouterError::Refused(_) | RouterError::RefusedFor(_))))) => {
            MessageError::Invalid(printable(&it.to_string()))
        }
        Err(RequestError::Refused(_)) => MessageError::Unreachable(
            "the router knows no messages: upgrade the programs first".to_owned(),
        ),
        Err(error) if !error.was_sent() => return Err(Miss::NotSent(error.to_string())),
        Ok(_) | Err(_) => return Err(Miss::Lost),
    };
    Err(Miss::Answered(error))
}

/// A request would not do as a probe, because it can wait behind large messages.
async fn falls_silent(link: &PeerLink) {
    let (mut count, mut heard) = (None, Instant::now());
    while heard.elapsed() < SILENCE_MAX {
        sleep(SILENCE_LOOK_INTERVAL).await;
        let now = link.received_datagrams();
        if std::mem::replace(&mut count, now) != now {
            heard = Instant::now();
        }
    }
}

/// Another institution may have written it.
fn printable(reason: &str) -> String {
    reason.chars().filter(|it| !it.is_control()).take(REASON_CHARACTERS_MAX).collect()
}
