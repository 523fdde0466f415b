//! Private messages between institutions, each with a signed reply. They move no money.
//!
//! ```no_run
//! # use tributary_client::{Client, messages::MessageError};
//! # async fn example(alpha: Client, bravo: Client) -> Result<(), Box<dyn std::error::Error>> {
//! let topic = "invoices".parse()?;
//! let mut invoices = bravo.messages().subscribe(&[topic]).await?;
//! tokio::spawn(async move {
//!     loop {
//!         if let Err(error) = invoices.next().await.reply(b"booked").await {
//!             eprintln!("{error}");
//!         }
//!     }
//! });
//!
//! let message = alpha.messages().draft(bravo.institution(), topic, b"number 17");
//! assert_eq!(alpha.messages().send(message).await?.reply.reply.body, b"booked");
//! # Ok(())
//! # }
//! ```

mod payees;
mod repetitions;
mod subscription;

use tokio::time::Instant;
pub use tributary_wire::messages::{
    BODY_BYTES_MAX, Message, MessageError, MessageId, Reply, SignedMessage, SignedReply,
    TOPICS_MAX, Topic, WAIT_MAX,
};
use tributary_wire::messages::{MessageRequest, check_body};

pub(crate) use self::payees::shown;
pub use self::payees::{
    APPROVAL_TOPIC, ApprovalQuestion, NotApproved, PAYEE_TOPIC, PayeeCheck, PayeeQuestion,
};
pub use self::subscription::{Incoming, Subscription};
use crate::{Client, Hash, InstitutionId};

/// The calls about messages.
#[derive(Debug, Clone, Copy)]
pub struct Messages<'a> {
    client: &'a Client,
}

/// A message with its reply. Each side can show it as evidence of what the other has said.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RepliedMessage {
    /// With the sender's signature.
    pub message: SignedMessage,
    /// With the addressee's signature. It can be a refusal.
    pub reply: SignedReply,
}

impl Client {
    /// Sends and receives messages between institutions.
    #[must_use]
    pub const fn messages(&self) -> Messages<'_> {
        Messages { client: self }
    }
}

impl Messages<'_> {
    /// A message from the own institution, with a new id.
    #[must_use]
    pub fn draft(&self, to: InstitutionId, topic: Topic, body: impl Into<Vec<u8>>) -> Message {
        let id = format!("{:032x}", rand::random::<u128>()).parse().expect("32 digits are an id");
        Message { id, from: self.client.institution(), to, topic, body: body.into() }
    }

    /// Waits for the reply until the client's deadline, and at most for [`WAIT_MAX`]. If a router of either side
    /// fails, the next one takes over.
    ///
    /// # Errors
    /// [`MessageError`]. If it [may have arrived](MessageError::may_have_arrived), send the same message again,
    /// so that the addressee can recognize its id.
    pub async fn send(&self, message: Message) -> Result<RepliedMessage, MessageError> {
        check_body(&message.body)?;
        let deadline = Instant::now() + self.client.deadline().min(WAIT_MAX);
        let request = |wait_ms| MessageRequest::Send { message: message.clone(), wait_ms };
        let routers = self.client.routers().known();
        let (signature, reply) = routers.for_messages.pass_on(request, deadline).await?;
        Ok(RepliedMessage { message: SignedMessage { message, signature }, reply })
    }

    /// Receives the messages with these topics from all routers of the institution, until the subscription is
    /// dropped. Several subscribers of a topic take turns.
    ///
    /// # Errors
    /// [`MessageError`] if no router takes the subscription. Later failures of routers need no action.
    pub async fn subscribe(&self, topics: &[Topic]) -> Result<Subscription, MessageError> {
        Subscription::open(self.client, topics).await
    }
}

impl RepliedMessage {
    /// Whether both signatures fit their keys and contents. The routers have checked that, and that the registry
    /// has these keys for the two institutions.
    #[must_use]
    pub fn is_signed(&self, cluster: &Hash) -> bool {
        let of_message = self.message.message.signing_hash(cluster);
        let of_reply = self.reply.reply.signing_hash(&of_message);
        [(self.message.signature, of_message), (self.reply.signature, of_reply)]
            .iter()
            .all(|(it, hash)| it.key.verifies(hash, &it.signature))
    }
}
