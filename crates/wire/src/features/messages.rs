//! Messages between institutions. They pass only routers and front-ends, and move no money.
//!
//! ```text
//! front-end ─Send─▶ own router ─Deliver─▶ addressee's router ◀─Receive, Answer─ subscriber
//! ```

use std::time::Duration;

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_chain::signers::KeySignature;
use tributary_types::{AccountName, Domain, Encode as _, Hash, InstitutionId};

/// Most bytes of a message's body, and of a reply's.
pub const BODY_BYTES_MAX: usize = 1 << 20;
/// The longest that a message waits for its reply.
pub const WAIT_MAX: Duration = Duration::from_secs(60);
/// Most topics of one subscriber.
pub const TOPICS_MAX: usize = 64;
/// How long [`MessageRequest::Receive`] waits for a message.
pub const RECEIVE_WAIT: Duration = Duration::from_secs(1);

/// What subscribers choose messages by: 1 to 32 printable ASCII characters without blanks.
pub type Topic = AccountName;
/// It has the form of a [`Topic`].
pub type MessageId = AccountName;

/// A message from one institution to another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// The sender chooses it. A message that arrives again has the same one.
    pub id: MessageId,
    pub from: InstitutionId,
    pub to: InstitutionId,
    pub topic: Topic,
    #[serde(with = "serde_bytes")]
    pub body: Vec<u8>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedMessage {
    pub message: Message,
    /// By a registered key of the sender, over [`Message::signing_hash`].
    pub signature: KeySignature,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reply {
    /// Whether the addressee has declined the message. The body then says why.
    pub is_refusal: bool,
    #[serde(with = "serde_bytes")]
    pub body: Vec<u8>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedReply {
    pub reply: Reply,
    /// By a registered key of the addressee, over [`Reply::signing_hash`].
    pub signature: KeySignature,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum MessageRequest {
    /// From a front-end to its router, which signs the message.
    Send { message: Message, wait_ms: u64 },
    /// From that router to one of the addressee.
    Deliver { message: SignedMessage, wait_ms: u64 },
    /// A subscriber stays one for as long as it repeats this. After a lost reply it takes a new number, and
    /// the router hands out the messages of the old one again.
    Receive { subscriber: u64, topics: Vec<Topic>, waits: bool },
    /// To the message with this signing hash.
    Answer { message: Hash, answer: Result<Reply, MessageError> },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum MessageReply {
    /// To `Send` and `Deliver`, with the signature of the message.
    Replied(KeySignature, SignedReply),
    /// Each with the time that is left for its reply, in ms.
    Received(Vec<(SignedMessage, u64)>),
    /// To `Answer`.
    Taken,
    Failed(MessageError),
}

/// Why a message has no reply.
#[derive(Debug, Clone, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum MessageError {
    /// A repetition does not help.
    #[error("not delivered: {0}")]
    Invalid(String),
    /// No router of the sender or of the addressee could take it.
    #[error("not delivered: {0}")]
    Unreachable(String),
    #[error("not delivered: no program of that institution subscribes to the topic")]
    NoSubscriber,
    /// The sender has exceeded its rate, or the subscriber is behind.
    #[error("not delivered: too many messages, retry after {retry_after_ms} ms")]
    Overloaded { retry_after_ms: u64 },
    #[error("the receiving program got the message, and failed to reply")]
    Failed,
    #[error("no reply came in time, although the message may have arrived")]
    Unanswered,
}

impl Message {
    /// It covers everything, so it also tells a repetition from another message with the same id.
    #[must_use]
    pub fn signing_hash(&self, cluster: &Hash) -> Hash {
        let head = ((*cluster, self.id), (self.from, (self.to, self.topic))).to_bytes();
        Domain::InstitutionMessage.hash_parts(&[&head, &self.body])
    }
}

impl Reply {
    /// `message` is the signing hash of the message that it answers.
    #[must_use]
    pub fn signing_hash(&self, message: &Hash) -> Hash {
        let kind = [u8::from(self.is_refusal)];
        Domain::InstitutionReply.hash_parts(&[message.as_bytes(), &kind, &self.body])
    }
}

impl MessageError {
    /// Whether the addressee's program may have acted on this attempt.
    #[must_use]
    pub const fn may_have_arrived(&self) -> bool {
        matches!(self, Self::Failed | Self::Unanswered)
    }
}

/// # Errors
/// [`MessageError::Invalid`] above [`BODY_BYTES_MAX`].
pub fn check_body(body: &[u8]) -> Result<(), MessageError> {
    match body.len() {
        ..=BODY_BYTES_MAX => Ok(()),
        found => Err(MessageError::Invalid(format!(
            "the body has {found} bytes, and at most {BODY_BYTES_MAX} are allowed"
        ))),
    }
}

/// # Errors
/// [`MessageError::Invalid`] for none, and above [`TOPICS_MAX`].
pub fn check_topics(topics: &[Topic]) -> Result<(), MessageError> {
    match topics.len() {
        1..=TOPICS_MAX => Ok(()),
        found => Err(MessageError::Invalid(format!(
            "a subscriber has 1 to {TOPICS_MAX} topics, not {found}"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_covers_every_field() {
        let (name, number) = (|it: &str| it.parse().unwrap(), InstitutionId::new);
        let message = Message {
            id: name("1"),
            from: number(1),
            to: number(2),
            topic: name("a"),
            body: b"bc".into(),
        };
        let clusters = [b"one", b"two"].map(|it| Domain::Genesis.hash(it));
        let mut hashes = [
            Message { id: name("2"), ..message.clone() },
            Message { from: number(3), ..message.clone() },
            Message { to: number(3), ..message.clone() },
            Message { topic: name("ab"), body: b"c".into(), ..message.clone() },
            Message { body: b"bd".into(), ..message.clone() },
            message.clone(),
        ]
        .map(|it| it.signing_hash(&clusters[0]))
        .to_vec();
        hashes.push(message.signing_hash(&clusters[1]));
        for (is_refusal, body, of) in
            [(false, "", 0), (true, "", 0), (false, "x", 0), (false, "", 1)]
        {
            hashes.push(Reply { is_refusal, body: body.into() }.signing_hash(&hashes[of]));
        }
        assert_eq!(hashes.iter().collect::<std::collections::BTreeSet<_>>().len(), 11);
    }
}
