//! The receiving end of a channel: a cursor that only moves forward.
//!
//! An inbox accepts only what its peer's registered validators have certified. If they certified
//! two headers at one height, or a message that breaks a rule, the inbox stores the evidence and
//! the peer is frozen. Other peers are not affected.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list, encode_list};
use tributary_types::{BlockHeight, ChainId, Hash, SignatureCheck, canonical, canonical_enum};

use super::{Delivery, SEEN_HEADERS_MAX, channels_root, extend_digest, message_hash};
use crate::certificate::{Certificate, CertificateError, ValidatorSet, ValidatorSetError};
use crate::epoch::ShortId;
use crate::header::Header;

/// The receiving end of the channel from one peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inbox {
    /// The peer's registered validators. They change only by what the old set has signed.
    validators: ValidatorSet,
    /// Number of the last applied message.
    sequence: u64,
    /// Digest after that message.
    digest: Hash,
    /// Hashes of the last certified headers.
    seen: BTreeMap<BlockHeight, Hash>,
    /// While this is set, the inbox accepts nothing from the peer. Only [`Inbox::thaw`] clears it.
    evidence: Option<Evidence>,
}

/// The proof that a peer's quorum was dishonest. The peer is frozen because of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Evidence {
    /// The quorum certified two headers at one height.
    Equivocation(Equivocation),
    /// The quorum certified a message that an honest chain never sends.
    BrokenRule(BrokenRule),
}
canonical_enum!(Evidence, "evidence", { 1 => Equivocation(Equivocation), 2 => BrokenRule(BrokenRule) });

/// Two different certified headers at one height.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Equivocation {
    pub height: BlockHeight,
    /// Hash of the header that was accepted first.
    pub first: Hash,
    /// The other header.
    pub second: Header,
    /// The certificate of the other header.
    pub certificate: Certificate,
}
canonical!(Equivocation {
    height: BlockHeight,
    first: Hash,
    second: Header,
    certificate: Certificate
});

/// A certified message that breaks a rule. It was not applied. The whole message is in the block
/// with the delivery.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokenRule {
    /// Number of the message.
    pub sequence: u64,
    /// Hash of the message, as in the channel's digest.
    pub message: Hash,
    /// The header that commits to the message.
    pub header: Header,
    pub certificate: Certificate,
}
canonical!(BrokenRule { sequence: u64, message: Hash, header: Header, certificate: Certificate });

impl Evidence {
    /// The height of the peer's header that is the evidence.
    #[must_use]
    pub const fn height(&self) -> BlockHeight {
        match self {
            Self::Equivocation(evidence) => evidence.height,
            Self::BrokenRule(evidence) => evidence.header.height,
        }
    }
}

/// Why a delivery is refused.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum InboxError {
    #[error("chain {0} has no channel to this chain")]
    UnknownSource(ChainId),
    #[error("source is frozen because its quorum was dishonest at height {0}")]
    Frozen(BlockHeight),
    #[error("delivery is for chain {found}, this is chain {expected}")]
    WrongDestination { expected: ChainId, found: ChainId },
    /// Messages are missing between the cursor and the first message of the delivery.
    #[error("gap: expected message {expected}, delivery begins at {found}")]
    Gap { expected: u64, found: u64 },
    /// Messages and hashes do not end with the last certified message.
    #[error("delivery covers messages {first}..{end}, the last certified message is {certified}")]
    Length {
        /// Number of the first message.
        first: u64,
        /// Number after the last message or hash.
        end: u64,
        /// Number of the last message that the header commits to.
        certified: u64,
    },
    #[error("certificate: {0}")]
    Certificate(#[from] CertificateError),
    #[error("the channel leaf is not in the certified channels tree")]
    WrongPath,
    #[error("messages do not match the certified digest")]
    WrongDigest,
    #[error("source certified another header at height {0}")]
    Equivocation(BlockHeight),
    /// The source's quorum certified a message that an honest chain never sends.
    #[error("message {sequence} breaks a rule: {rule}")]
    BrokenRule { sequence: u64, rule: String },
    /// The delivery can be repeated after the upgrade.
    #[error("the messages need newer rules: an operator must run `tributary rules upgrade`")]
    OldRules,
    #[error("this chain is restored from a backup, and waits for its epoch")]
    NoEpochYet,
    /// A restore has lost the block, or the source has not begun the epoch yet.
    #[error("block {height} of the source is not of epoch {epoch}, which a restore has begun")]
    OtherEpoch { height: BlockHeight, epoch: ShortId },
}

/// Why a validator set cannot replace the registered one.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RotationError {
    #[error("validator set version {found} does not follow version {current}")]
    Version { current: u64, found: u64 },
    #[error(transparent)]
    Keys(#[from] ValidatorSetError),
}

/// The result of checking a delivery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Examined {
    /// Number of messages at the beginning that were applied before. Skip them.
    pub skip: usize,
    /// The digest after each new message, in order.
    digests: Vec<Hash>,
    /// Hash of the certified header.
    header_hash: Hash,
    /// The validator sets that this delivery proves to be replaced, oldest first.
    pub replaced: Vec<ValidatorSet>,
    /// The set that signed the header, if it is later than the registered one.
    successor: Option<ValidatorSet>,
}

impl Inbox {
    /// An empty inbox for a peer with these registered validators.
    #[must_use]
    pub const fn new(validators: ValidatorSet) -> Self {
        Self { validators, sequence: 0, digest: Hash::ZERO, seen: BTreeMap::new(), evidence: None }
    }

    /// Number of the last applied message.
    #[must_use]
    pub const fn sequence(&self) -> u64 {
        self.sequence
    }

    /// Digest after the last applied message.
    #[must_use]
    pub const fn digest(&self) -> &Hash {
        &self.digest
    }

    /// The peer's registered validators.
    #[must_use]
    pub const fn validators(&self) -> &ValidatorSet {
        &self.validators
    }

    /// The evidence, if the peer is frozen.
    #[must_use]
    pub const fn evidence(&self) -> Option<&Evidence> {
        self.evidence.as_ref()
    }

    /// The evidence, if the peer is frozen for equivocation.
    #[must_use]
    pub const fn equivocation(&self) -> Option<&Equivocation> {
        match &self.evidence {
            Some(Evidence::Equivocation(equivocation)) => Some(equivocation),
            _ => None,
        }
    }

    /// Whether a delivery contains no new message. This needs no signature check, so make this
    /// cheap test first.
    #[must_use]
    pub fn is_known(&self, delivery: &Delivery) -> bool {
        delivery.messages.is_empty() || delivery.last_sequence() <= self.sequence
    }

    /// Whether this header was accepted before, with a valid certificate.
    #[must_use]
    pub fn has_seen(&self, height: BlockHeight, header_hash: &Hash) -> bool {
        self.seen.get(&height) == Some(header_hash)
    }

    /// The height of the highest header that was accepted.
    #[must_use]
    pub fn last_seen(&self) -> Option<BlockHeight> {
        self.seen.last_key_value().map(|(height, _)| *height)
    }

    /// Checks a delivery to chain `own` completely, cheap checks first. Changes nothing.
    ///
    /// # Errors
    /// [`InboxError`] with the rule that fails. After [`InboxError::Equivocation`] call
    /// [`Inbox::freeze_for_equivocation`].
    pub fn examine(
        &self,
        cluster: &Hash,
        own: ChainId,
        delivery: &Delivery,
    ) -> Result<Examined, InboxError> {
        self.examine_with(cluster, own, delivery, &SignatureCheck::holds)
    }

    /// As [`Inbox::examine`]. See [`Certificate::verify_with`] for `holds`.
    ///
    /// # Errors
    /// [`InboxError`] with the rule that fails.
    pub fn examine_with(
        &self,
        cluster: &Hash,
        own: ChainId,
        delivery: &Delivery,
        holds: &dyn Fn(&SignatureCheck) -> bool,
    ) -> Result<Examined, InboxError> {
        if let Some(evidence) = &self.evidence {
            return Err(InboxError::Frozen(evidence.height()));
        }
        if delivery.leaf.peer != own {
            return Err(InboxError::WrongDestination { expected: own, found: delivery.leaf.peer });
        }
        let skip = self.check_numbers(delivery)?;
        let leaf_hash = delivery.leaf.hash();
        if channels_root(&delivery.channels) != delivery.header.channels_root
            || !delivery.path.proves(&leaf_hash, &delivery.channels)
        {
            return Err(InboxError::WrongPath);
        }
        let later =
            delivery.certificate.verify_with(cluster, &delivery.header, &self.validators, holds)?;
        let header_hash = delivery.header.hash(cluster);
        let known = self.seen.get(&delivery.header.height);
        if known.is_some_and(|first| *first != header_hash) {
            return Err(InboxError::Equivocation(delivery.header.height));
        }
        let digests = self.check_digest(own, delivery, skip)?;
        let replaced = [&self.validators].into_iter().chain(later.iter().copied());
        let replaced = replaced.take(later.len()).cloned().collect();
        let successor = later.last().copied().cloned();
        Ok(Examined { skip, digests, header_hash, replaced, successor })
    }

    /// Registers the set that signed a checked delivery. Call it before the messages are applied.
    pub fn follow_successions(&mut self, examined: &Examined) {
        if let Some(successor) = &examined.successor {
            self.validators = successor.clone();
        }
    }

    /// Call this when all messages of a checked delivery are applied. Moves the cursor to its last
    /// message and stores the hash of its header.
    pub fn advance(&mut self, delivery: &Delivery, examined: &Examined) {
        self.advance_by(examined.digests.len(), examined);
        self.seen.insert(delivery.header.height, examined.header_hash);
        while self.seen.len() > SEEN_HEADERS_MAX {
            self.seen.pop_first();
        }
    }

    /// Freezes the peer because a new message of a checked delivery breaks a rule. The first
    /// `applied` new messages were applied, and the cursor moves past them. The next one is stored
    /// as evidence.
    pub fn freeze_for_broken_rule(
        &mut self,
        delivery: &Delivery,
        examined: &Examined,
        applied: usize,
    ) {
        self.advance_by(applied, examined);
        if let (None, Some(message)) =
            (&self.evidence, delivery.messages.get(examined.skip + applied))
        {
            self.evidence = Some(Evidence::BrokenRule(BrokenRule {
                sequence: self.sequence + 1,
                message: message_hash(message),
                header: delivery.header.clone(),
                certificate: delivery.certificate.clone(),
            }));
        }
    }

    /// Forgets a broken rule, so that its message can be delivered again. Equivocation stays.
    pub fn thaw(&mut self) {
        self.evidence.take_if(|it| matches!(it, Evidence::BrokenRule(_)));
    }

    /// Freezes the peer because it certified a second header at one height. That header is stored
    /// as evidence.
    pub fn freeze_for_equivocation(&mut self, delivery: &Delivery) {
        let height = delivery.header.height;
        if let (None, Some(first)) = (&self.evidence, self.seen.get(&height)) {
            self.evidence = Some(Evidence::Equivocation(Equivocation {
                height,
                first: *first,
                second: delivery.header.clone(),
                certificate: delivery.certificate.clone(),
            }));
        }
    }

    /// Registers the peer's next validator set, which the peer announced in this channel.
    ///
    /// # Errors
    /// [`RotationError`] if the set cannot replace the registered one, which then stays registered.
    pub fn rotate(&mut self, validators: ValidatorSet) -> Result<(), RotationError> {
        let (current, found) = (self.validators.version(), validators.version());
        if current.checked_add(1) != Some(found) {
            return Err(RotationError::Version { current, found });
        }
        validators.check_keys()?;
        self.validators = validators;
        Ok(())
    }

    fn advance_by(&mut self, applied: usize, examined: &Examined) {
        if let Some(last) = examined.digests.iter().take(applied).next_back() {
            self.sequence += applied.min(examined.digests.len()) as u64;
            self.digest = *last;
        }
    }

    /// Checks the message numbers. Returns how many messages at the beginning were applied before.
    fn check_numbers(&self, delivery: &Delivery) -> Result<usize, InboxError> {
        let (first, count) = (delivery.first_sequence, delivery.messages.len() as u64);
        let certified = delivery.leaf.sent_sequence;
        let end = first.saturating_add(count).saturating_add(delivery.tail.len() as u64);
        if count == 0 && delivery.tail.is_empty() {
            return Ok(0);
        }
        if count == 0 || first == 0 || end.checked_sub(1) != Some(certified) {
            return Err(InboxError::Length { first, end, certified });
        }
        let expected = self.sequence + 1;
        if first > expected {
            return Err(InboxError::Gap { expected, found: first });
        }
        let known = (expected - first).min(count);
        Ok(usize::try_from(known).unwrap_or(delivery.messages.len()))
    }

    /// Recomputes the digest after each new message from the cursor. With the hashes of the later
    /// messages, the result must be the certified digest.
    fn check_digest(
        &self,
        own: ChainId,
        delivery: &Delivery,
        skip: usize,
    ) -> Result<Vec<Hash>, InboxError> {
        let mut digest = self.digest;
        let mut sequence = self.sequence;
        let mut extend = |hash: &Hash| {
            sequence += 1;
            digest = extend_digest(&digest, delivery.source(), own, sequence, hash);
            digest
        };
        let new = &delivery.messages[skip..];
        let digests = new.iter().map(|message| extend(&message_hash(message))).collect();
        let messages_end = delivery.first_sequence.saturating_add(delivery.messages.len() as u64);
        let known_tail = (self.sequence + 1).saturating_sub(messages_end);
        let known_tail = usize::try_from(known_tail).unwrap_or(usize::MAX);
        for hash in delivery.tail.iter().skip(known_tail) {
            extend(hash);
        }
        if sequence == delivery.leaf.sent_sequence && digest != delivery.leaf.sent_digest {
            return Err(InboxError::WrongDigest);
        }
        Ok(digests)
    }
}

impl Encode for Inbox {
    fn encode(&self, out: &mut Vec<u8>) {
        self.validators.encode(out);
        self.sequence.encode(out);
        self.digest.encode(out);
        let seen: Vec<_> = self.seen.iter().map(|(height, hash)| (*height, *hash)).collect();
        encode_list(&seen, out);
        self.evidence.encode(out);
    }
}

impl Decode for Inbox {
    const BYTES_MIN: usize = 12 + 8 + 32 + 4 + 1;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let validators = ValidatorSet::decode(reader)?;
        let sequence = u64::decode(reader)?;
        let digest = Hash::decode(reader)?;
        let seen: Vec<(BlockHeight, Hash)> = decode_list(reader, "headers", SEEN_HEADERS_MAX)?;
        if !seen.windows(2).all(|pair| pair[0].0 < pair[1].0) {
            return Err(DecodeError::Invalid { what: "seen header order", value: sequence });
        }
        let evidence = Option::<Evidence>::decode(reader)?;
        Ok(Self { validators, sequence, digest, seen: seen.into_iter().collect(), evidence })
    }
}
