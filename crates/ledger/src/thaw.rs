//! Channels that release 0.2 froze, because it could not decode a message of release 0.3.
//!
//! Under version 7 of the rules, a block with such a message has two results. Only a header tells
//! which one the chain took. From version 9 on, the message is tried once more. Nothing runs twice:
//! the cursor stands before it, and the sender has kept it.

use tributary_chain::channel::{Evidence, message_hash};
use tributary_chain::shape::ShapeBytes;
use tributary_chain::{Body, Delivery, Header};
use tributary_types::{ChainId, Hash};

use crate::execute::owners::SignatureVerifier;
use crate::genesis::ChainKind;
use crate::ledger::{BlockResult, Ledger};
use crate::notices::{ShapeMessage, first_rules, is_notice, tag_of};
use crate::refusal::RuleBroken;
use crate::rules_version::RULES_OF_SECOND_RELEASE;
use crate::state::Core;

const LAST_TAG_OF_SECOND_RELEASE: u8 = 19;
const EXCHANGE_LEG: u8 = 30;
const EPOCHS: u8 = 64;

/// Whether a block has a message that release 0.2 cannot decode.
#[must_use]
pub fn has_later_tags(body: &Body) -> bool {
    let messages = body.deliveries.iter().flat_map(|it| &it.messages);
    messages.filter_map(tag_of).any(|tag| tag > LAST_TAG_OF_SECOND_RELEASE)
}

impl Ledger {
    /// Decodes messages as a program does whose newest version of the rules is this one.
    pub const fn decode_like(&mut self, version: u64) {
        self.core.decoder = version;
    }

    /// As [`Ledger::execute_with`], for a block whose header is known. Of two possible results it
    /// takes the one with that header. The caller must still compare the headers.
    pub fn execute_recorded(
        &mut self,
        header: &Header,
        body: &Body,
        body_root: Hash,
        verifier: &dyn SignatureVerifier,
    ) -> BlockResult {
        let is_old = self.core.rules.state.get().version == RULES_OF_SECOND_RELEASE;
        let before = (is_old && has_later_tags(body)).then(|| self.clone());
        let result = self.execute_with(body, body_root, verifier);
        let Some(before) = before.filter(|_| result.header != *header) else { return result };
        *self = before;
        let own = std::mem::replace(&mut self.core.decoder, RULES_OF_SECOND_RELEASE);
        let result = self.execute_with(body, body_root, verifier);
        self.decode_like(own);
        result
    }

    /// Whether a channel is frozen, and release 0.2 may have done that.
    #[must_use]
    pub fn has_old_freeze(&self) -> bool {
        self.core.channels.peers().any(|peer| self.core.old_freeze(peer).is_some())
    }
}

impl Core {
    /// A tag of later rules is as malformed as it is for the programs that lack it.
    pub(crate) fn decode_shape(&self, bytes: &ShapeBytes) -> Result<ShapeMessage, RuleBroken> {
        let known = self.rules.state.get().version.min(self.decoder);
        let is_later = |tag: &u8| {
            first_rules(*tag).is_none_or(|first| first > known)
                || self.decoder <= RULES_OF_SECOND_RELEASE && *tag > LAST_TAG_OF_SECOND_RELEASE
        };
        if bytes.0.first().is_some_and(is_later) {
            return Err(RuleBroken("malformed message about the shape"));
        }
        ShapeMessage::of(bytes)
    }

    /// Whether a delivery waits for later rules, instead of freezing its source.
    pub(crate) fn awaits_rules(&self, delivery: &Delivery) -> bool {
        let version = self.rules.state.get().version;
        let mut tags = delivery.messages.iter().filter_map(tag_of);
        self.rules.version.has_greetings
            && tags.any(|tag| first_rules(tag).is_none_or(|first| first > version))
    }

    /// Whether a delivery has the message that froze its source, and that gets another try. Only
    /// those do that fail before they change anything. The rows of a move can be half applied.
    pub(crate) fn thaws(&self, delivery: &Delivery) -> bool {
        if !self.rules.version.has_greetings || self.rules.kind != ChainKind::User {
            return false;
        }
        let tag = self.old_freeze(delivery.source()).and_then(|(sequence, hash)| {
            let place = usize::try_from(sequence.checked_sub(delivery.first_sequence)?).ok()?;
            tag_of(delivery.messages.get(place).filter(|it| message_hash(it) == hash)?)
        });
        tag.is_some_and(|tag| is_notice(tag) || matches!(tag, EXCHANGE_LEG | EPOCHS))
    }

    /// Keeps relays from filling blocks with more tries.
    pub(crate) fn forbid_thaw(&mut self, peer: ChainId) {
        if self.rules.version.has_greetings {
            self.peers.change().entry(peer).is_frozen_for_good = true;
        }
    }

    /// The number and the hash of the message that froze a peer before version 9.
    fn old_freeze(&self, peer: ChainId) -> Option<(u64, Hash)> {
        let Evidence::BrokenRule(it) = self.channels.inbox(peer)?.evidence()? else { return None };
        (!self.peers.get().of(peer).is_frozen_for_good).then_some((it.sequence, it.message))
    }
}
