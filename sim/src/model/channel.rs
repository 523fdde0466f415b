//! Channels: what a chain sent to another one, and how much it received.

use std::collections::VecDeque;

use tributary_chain::certificate::Vote;
use tributary_chain::channel::{channels_root, message_hash};
use tributary_chain::shape::ShapeBytes;
use tributary_chain::{Certificate, Delivery, Header, Message, ValidatorSet};
use tributary_types::Hash;

use super::chain::Chain;
use super::growth::Note;
use super::rules::{OUTBOX_MAX, UNANSWERED_MAX};
use super::validators::follows;

/// One chain's end of the channels to and from another chain.
#[derive(Debug, Clone)]
pub struct Channel {
    pub sent: u64,
    /// Sent messages without an acknowledgement, oldest first.
    pub(super) kept: VecDeque<Sent>,
    pub received: u64,
    /// The other chain's sets as far as this one knows them, the registered one last.
    pub(crate) sets: Vec<ValidatorSet>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Sent {
    /// One about the shape gets the ledger's bytes at the end of its block.
    pub(crate) message: Message,
    /// The meaning of a message about the shape, if it has any for outcomes.
    pub(crate) note: Option<Note>,
}

impl From<Message> for Sent {
    fn from(message: Message) -> Self {
        Self { message, note: None }
    }
}

impl From<Note> for Sent {
    fn from(note: Note) -> Self {
        Self { message: Message::Shape(ShapeBytes(Vec::new())), note: Some(note) }
    }
}

/// What a delivery brings.
pub(super) struct Accepted {
    pub(super) messages: Vec<Sent>,
    /// The source's sets after the registered one.
    pub(crate) sets: Vec<ValidatorSet>,
}

impl Channel {
    pub(crate) fn new(validators: ValidatorSet) -> Self {
        Self { sent: 0, kept: VecDeque::new(), received: 0, sets: vec![validators] }
    }

    /// Number of the last message that was acknowledged.
    #[must_use]
    pub fn acknowledged(&self) -> u64 {
        self.sent - self.kept.len() as u64
    }

    pub(crate) fn send(&mut self, message: impl Into<Sent>) {
        self.sent += 1;
        self.kept.push_back(message.into());
    }

    /// Takes back the messages after this number.
    pub(super) fn take_after(&mut self, number: u64) -> VecDeque<Sent> {
        let staying = (self.acknowledged()..number).count();
        self.sent = number;
        self.kept.split_off(staying)
    }

    /// Whether the outbox has room for a new request. The rest of it is reserved for answers.
    pub(super) fn has_room_for_request(&self) -> bool {
        self.kept.len() < OUTBOX_MAX - UNANSWERED_MAX
    }

    pub(super) fn acknowledge(&mut self, received: u64) {
        while received <= self.sent && self.acknowledged() < received {
            self.kept.pop_front();
        }
    }

    fn message(&self, number: u64) -> Option<&Sent> {
        let index = number.checked_sub(self.acknowledged() + 1)?;
        self.kept.get(usize::try_from(index).ok()?)
    }
}

impl Chain {
    /// The new messages of a delivery from `source`; `None` if the delivery is refused. It is
    /// accepted if the registered validators of the source certified it and it contains exactly
    /// what the source sent after the last message received.
    pub(super) fn accepted(&self, source: &Self, delivery: &Delivery) -> Option<Accepted> {
        let sent = source.channels.get(&self.id)?;
        let own = self.channels.get(&source.id)?;
        let leaf = &delivery.leaf;
        let (first, count) = (delivery.first_sequence, delivery.messages.len() as u64);
        let has_shape = |message: &Message| matches!(message, Message::Shape(_));
        let needs_shape =
            delivery.messages.iter().any(has_shape) || !delivery.certificate.successions.is_empty();
        let sets = self.later_sets(own.sets.last()?, delivery)?;
        let signers = sets.last().or(own.sets.last())?;
        let genuine = leaf.peer == self.id
            && self.epoch.is_none_or(|it| it.is_in(&delivery.header))
            && !self.governance.cancelled.contains(&source.id)
            && !self.plan.given_up.contains(&source.id)
            && (self.version().has_shape || !needs_shape)
            && is_certified(&self.rules.cluster, &delivery.header, &delivery.certificate, signers)
            && channels_root(&delivery.channels) == delivery.header.channels_root
            && delivery.path.proves(&leaf.hash(), &delivery.channels);
        if !genuine {
            return None;
        }
        if count == 0 && delivery.tail.is_empty() {
            return Some(Accepted { messages: Vec::new(), sets });
        }
        let end = first.checked_add(count)?.checked_add(delivery.tail.len() as u64)?;
        let next = own.received + 1;
        if count == 0 || first == 0 || first > next || end != leaf.sent_sequence + 1 {
            return None;
        }
        let mut new = Vec::new();
        for number in next..end {
            let message = sent.message(number)?;
            let index = usize::try_from(number - first).ok()?;
            match delivery.messages.get(index) {
                Some(carried) if *carried == message.message => new.push(message.clone()),
                Some(_) => return None,
                None if delivery.tail.get(index - delivery.messages.len())
                    == Some(&message_hash(&message.message)) => {}
                None => return None,
            }
        }
        Some(Accepted { messages: new, sets })
    }

    /// The sets from the one after `registered` to that of the delivery's header. `None` if one of
    /// them was not named by the set before it.
    fn later_sets(
        &self,
        registered: &ValidatorSet,
        delivery: &Delivery,
    ) -> Option<Vec<ValidatorSet>> {
        let (header, mut later) = (&delivery.header, Vec::new());
        for succession in &delivery.certificate.successions {
            let last = later.last().unwrap_or(registered);
            if succession.next.version() > registered.version()
                && last.hash() != header.validator_set
            {
                follows(&self.rules.cluster, header.chain, last, succession).then_some(())?;
                later.push(succession.next.clone());
            }
        }
        Some(later)
    }
}

/// Whether more than half of the registered validators signed the header.
pub(super) fn is_certified(
    cluster: &Hash,
    header: &Header,
    certificate: &Certificate,
    registered: &ValidatorSet,
) -> bool {
    header.validator_set == registered.hash()
        && is_signed_by_quorum(&header.hash(cluster), &certificate.votes, registered)
}

pub(super) fn is_signed_by_quorum(hash: &Hash, votes: &[Vote], registered: &ValidatorSet) -> bool {
    let ascending = votes.iter().zip(votes.iter().skip(1)).all(|(a, b)| a.validator < b.validator);
    let signed = votes.iter().all(|vote| {
        let key = registered.keys().get(usize::from(vote.validator));
        key.is_some_and(|key| key.verifies(hash, &vote.signature))
    });
    ascending && signed && 2 * votes.len() > registered.keys().len()
}
