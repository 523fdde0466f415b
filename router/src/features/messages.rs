//! Carries [messages](tributary_wire::messages) between the institution's front-ends and other institutions.
//!
//! The router signs what leaves, verifies what arrives, and stores nothing. Messages have limits of their
//! own, and take no room that payments need.

mod inbox;
mod limits;
mod peers;
mod registered_keys;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, timeout_at};
use tributary_chain::signers::KeySignature;
use tributary_service::Topology;
use tributary_service::keys::Signer;
use tributary_service::limits::LimitUse;
use tributary_transport::{Endpoint, Identity, Role};
use tributary_types::{Hash, InstitutionId};
use tributary_wire::decode;
use tributary_wire::messages::{
    Message, MessageError, MessageReply, MessageRequest, SignedMessage, SignedReply, WAIT_MAX,
    check_body, check_topics,
};
use tributary_wire::router::{RouterError, RouterReply, RouterRequest};

use self::inbox::Inbox;
use self::limits::SenderLimits;
use self::peers::Peers;
use self::registered_keys::RegisteredKeys;
use crate::chain_client::ChainClient;
use crate::settings::{MESSAGES_PER_SECOND_DEFAULT, RouterLimits};
use crate::{batch_queue, metric};

/// The messages of one institution's router.
#[derive(Debug)]
pub struct Messages {
    cluster: Hash,
    institution: InstitutionId,
    key: Signer,
    /// A device signs in turn. So a batch waits for at most one signature of a message.
    device_turn: Semaphore,
    peers: Peers,
    inbox: Inbox,
    keys: RegisteredKeys,
    /// Of the front-ends.
    outgoing: SenderLimits,
    /// Of the institutions.
    incoming: SenderLimits,
    is_stopping: watch::Sender<bool>,
}

impl Messages {
    /// `None` if the limits allow no messages.
    pub(crate) fn new(
        signer: &batch_queue::Signer,
        endpoint: &Endpoint,
        limits: &RouterLimits,
    ) -> Option<Self> {
        let per_second_max = limits.messages_per_second_max.unwrap_or(MESSAGES_PER_SECOND_DEFAULT);
        (per_second_max > 0).then(|| Self {
            cluster: signer.cluster,
            institution: signer.institution,
            key: signer.key_in_use(),
            device_turn: Semaphore::new(1),
            peers: Peers::new(endpoint.clone()),
            inbox: Inbox::default(),
            keys: RegisteredKeys::default(),
            outgoing: SenderLimits::new(per_second_max),
            incoming: SenderLimits::new(per_second_max),
            is_stopping: watch::Sender::new(false),
        })
    }

    pub(crate) fn follow(&self, topology: &Topology) {
        self.peers.follow(topology);
    }

    /// Ends the requests that wait, so that their callers turn to another router.
    pub(crate) fn stop(&self) {
        self.is_stopping.send_replace(true);
    }

    /// Of the direction that is nearer to its limit.
    pub(crate) fn limit(&self) -> LimitUse {
        std::cmp::max_by_key(self.outgoing.waiting(), self.incoming.waiting(), |it| it.used)
    }

    /// `front_end` is of this router's institution.
    pub(crate) async fn serve_front_end(
        &self,
        front_end: &Arc<Identity>,
        request: MessageRequest,
        hf_chain: &ChainClient,
    ) -> RouterReply {
        self.unless_stopping(async {
            match request {
                MessageRequest::Send { message, wait_ms } => {
                    let sent = self.send(front_end, message, deadline_in(wait_ms), hf_chain).await;
                    metric::message("sent", sent.as_ref().err());
                    sent
                }
                MessageRequest::Receive { subscriber, topics, waits } => {
                    check_topics(&topics)?;
                    self.inbox.receive(subscriber, topics, waits).await.map(MessageReply::Received)
                }
                MessageRequest::Answer { message, answer } => {
                    answer.as_ref().map_or(Ok(()), |reply| check_body(&reply.body))?;
                    self.inbox.answer(&message, answer);
                    Ok(MessageReply::Taken)
                }
                MessageRequest::Deliver { .. } => Err(invalid("only a router delivers messages")),
            }
        })
        .await
    }

    /// `payload` comes from a router of `sender`. It is decoded only within that institution's limits.
    pub(crate) async fn serve_router(
        &self,
        sender: InstitutionId,
        payload: &[u8],
        hf_chain: &ChainClient,
    ) -> RouterReply {
        let take = async {
            // All routers of an institution share one limit, however many certificates it issues.
            let all = Arc::new(Identity { role: Role::Router(sender), name: String::new() });
            let _permit = self.incoming.admit(&all, payload.len())?;
            let Ok(RouterRequest::Message(request)) = decode(payload) else {
                return Err(invalid("a router takes only messages from another router"));
            };
            match *request {
                MessageRequest::Deliver { message, wait_ms } if message.message.from == sender => {
                    let (signature, reply) =
                        self.take(message, deadline_in(wait_ms), hf_chain).await?;
                    self.incoming.count_reply(&all, reply.reply.body.len());
                    Ok(MessageReply::Replied(signature, reply))
                }
                _ => Err(invalid("a router delivers only the messages of its own institution")),
            }
        };
        self.unless_stopping(async {
            let taken = take.await;
            metric::message("received", taken.as_ref().err());
            taken
        })
        .await
    }

    async fn unless_stopping(
        &self,
        work: impl Future<Output = Result<MessageReply, MessageError>>,
    ) -> RouterReply {
        let mut is_stopping = self.is_stopping.subscribe();
        tokio::select! {
            biased;
            _ = is_stopping.wait_for(|it| *it) => {
                RouterReply::Error(RouterError::OutcomeUnknown("the router is stopping".to_owned()))
            }
            reply = work => RouterReply::Message(Box::new(reply.unwrap_or_else(MessageReply::Failed))),
        }
    }

    async fn send(
        &self,
        front_end: &Arc<Identity>,
        message: Message,
        deadline: Instant,
        hf_chain: &ChainClient,
    ) -> Result<MessageReply, MessageError> {
        check_body(&message.body)?;
        if message.from != self.institution {
            return Err(invalid("a front-end sends only in the name of its own institution"));
        }
        let _permit = self.outgoing.admit(front_end, message.body.len())?;
        let (to, hash) = (message.to, message.signing_hash(&self.cluster));
        let routers = self.peers.routers_of(to)?;
        // Without the keys, the reply could not be accepted.
        self.keys.learn(to, hf_chain).await?;
        let signature = self.sign(&hash, deadline).await?;
        let message = SignedMessage { message, signature };
        let deliver = |wait_ms| MessageRequest::Deliver { message: message.clone(), wait_ms };
        let (_, reply) = routers.pass_on(deliver, deadline).await?;
        let signed = reply.reply.signing_hash(&hash);
        let checked = self.keys.check(to, &reply.signature, &signed, hf_chain).await;
        if let Err(error) = checked.and(check_body(&reply.reply.body)) {
            tracing::debug!(%to, %error, "a reply is not passed on");
            return Err(MessageError::Failed);
        }
        Ok(MessageReply::Replied(signature, reply))
    }

    async fn take(
        &self,
        signed: SignedMessage,
        deadline: Instant,
        hf_chain: &ChainClient,
    ) -> Result<(KeySignature, SignedReply), MessageError> {
        let SignedMessage { message, signature } = &signed;
        check_body(&message.body)?;
        if message.to != self.institution {
            return Err(invalid("the router serves another institution than the addressee"));
        }
        let (hash, signature) = (message.signing_hash(&self.cluster), *signature);
        self.keys.check(message.from, &signature, &hash, hf_chain).await?;
        let reply = self.inbox.deliver(signed, hash, deadline).await?;
        let of_reply = self
            .sign(&reply.signing_hash(&hash), deadline)
            .await
            .map_err(|_| MessageError::Failed)?;
        Ok((signature, SignedReply { reply, signature: of_reply }))
    }

    async fn sign(&self, hash: &Hash, deadline: Instant) -> Result<KeySignature, MessageError> {
        let unsigned =
            |reason: String| MessageError::Unreachable(format!("the router cannot sign: {reason}"));
        let _turn = match self.key.device() {
            Some(_) => Some(
                timeout_at(deadline, self.device_turn.acquire())
                    .await
                    .map_err(|_| unsigned("its key device is busy".to_owned()))?,
            ),
            None => None,
        };
        let signature = self.key.sign(hash).await.map_err(|error| unsigned(error.to_string()))?;
        Ok(KeySignature { key: self.key.public(), signature })
    }
}

fn deadline_in(wait_ms: u64) -> Instant {
    Instant::now() + Duration::from_millis(wait_ms).min(WAIT_MAX)
}

fn invalid(rule: &str) -> MessageError {
    MessageError::Invalid(rule.to_owned())
}
