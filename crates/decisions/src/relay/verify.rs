//! Checks a delivery before the relay sends it.
//!
//! The certificate in a delivery proves a header of the source chain. The header proves the
//! channel's leaf: the number of the last message and a running digest of all messages. The digest
//! proves the messages. Messages that do not fit into a delivery follow as hashes only: its tail.
//!
//! This is not needed for safety: the destination chain verifies everything again during execution.
//! It keeps useless deliveries from a faulty replica away from the destination.
//!
//! The relay knows the validators of the genesis, and learns later ones from what it
//! delivers. A relay that starts after such a change does not know the current
//! validators. It then leaves the check of the signatures to the destination.

use thiserror::Error;
use tributary_chain::channel::{channels_root, extend_digest, message_hash};
use tributary_chain::{CertificateError, Delivery, Message, ValidatorSet};
use tributary_types::{ChainId, Hash, SignatureCheck};

/// Checks the deliveries of one channel.
#[derive(Debug, Clone)]
pub struct Verifier {
    pub cluster: Hash,
    source: ChainId,
    destination: ChainId,
    /// The latest validators of the source chain that this relay knows.
    validators: ValidatorSet,
    /// Number of an accepted message, and the digest of the channel up to it. Later messages are
    /// checked against it. `None` until the relay has delivered up to the end of the channel once.
    last_accepted: Option<(u64, Hash)>,
}

/// Whether the relay could check the signatures.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The validators that the relay knows signed it.
    Certified,
    /// Signed by a validator set that the relay does not know.
    UnknownValidators,
}

/// Why the relay does not send a delivery.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum VerifyError {
    #[error(
        "delivery belongs to channel {found_source} to {found_destination}, expected {source_chain} to {destination}"
    )]
    OtherChannel {
        source_chain: ChainId,
        destination: ChainId,
        /// From the delivery's header.
        found_source: ChainId,
        /// From the delivery's leaf.
        found_destination: ChainId,
    },
    /// The message numbers do not end at the certified last one.
    #[error(
        "delivery has {found} messages up to number {end}, the certified last number is {certified}"
    )]
    Length {
        /// Number of messages and message hashes.
        found: u64,
        /// Number of the last message.
        end: u64,
        /// Number of the last message by the leaf.
        certified: u64,
    },
    #[error("the channel leaf is not in the certified channels tree")]
    WrongPath,
    #[error("certificate: {0}")]
    Certificate(#[from] CertificateError),
    #[error("messages do not match the certified digest")]
    WrongDigest,
}

impl Verifier {
    /// `validators` are those of `source` by the genesis.
    #[must_use]
    pub const fn new(
        cluster: Hash,
        source: ChainId,
        destination: ChainId,
        validators: ValidatorSet,
    ) -> Self {
        Self { cluster, source, destination, validators, last_accepted: None }
    }

    /// Checks a delivery.
    ///
    /// # Errors
    /// [`VerifyError`] with the rule that it breaks.
    pub fn verify(&self, delivery: &Delivery) -> Result<Verdict, VerifyError> {
        self.verify_with(delivery, &SignatureCheck::holds)
    }

    /// As [`Verifier::verify`]. `holds` must equal [`SignatureCheck::holds`], but may use a cache.
    ///
    /// # Errors
    /// [`VerifyError`] with the rule that it breaks.
    pub fn verify_with(
        &self,
        delivery: &Delivery,
        holds: &dyn Fn(&SignatureCheck) -> bool,
    ) -> Result<Verdict, VerifyError> {
        let (found_source, found_destination) = (delivery.source(), delivery.leaf.peer);
        if (found_source, found_destination) != (self.source, self.destination) {
            return Err(VerifyError::OtherChannel {
                source_chain: self.source,
                destination: self.destination,
                found_source,
                found_destination,
            });
        }
        check_length(delivery)?;
        let leaf_is_proved = channels_root(&delivery.channels) == delivery.header.channels_root
            && delivery.path.proves(&delivery.leaf.hash(), &delivery.channels);
        if !leaf_is_proved {
            return Err(VerifyError::WrongPath);
        }
        self.check_digest(delivery)?;
        let Delivery { certificate, header, .. } = delivery;
        match certificate.verify_with(&self.cluster, header, &self.validators, holds) {
            Ok(_) => Ok(Verdict::Certified),
            Err(CertificateError::WrongSet { .. }) => Ok(Verdict::UnknownValidators),
            Err(error) => Err(error.into()),
        }
    }

    /// The destination accepted a delivery. So its digest and its validator sets are valid, and
    /// later deliveries are checked against them.
    pub fn accepted(&mut self, delivery: &Delivery) {
        if delivery.tail.is_empty() {
            self.last_accepted = Some((delivery.leaf.sent_sequence, delivery.leaf.sent_digest));
        } else if let Some(digest) = self.digest_after(delivery) {
            self.last_accepted = Some((delivery.last_sequence(), digest));
        }
        let Delivery { certificate, header, .. } = delivery;
        if !certificate.successions.is_empty()
            && let Ok(later) = certificate.verify_from(&self.cluster, header, &self.validators)
            && let Some(last) = later.last()
        {
            self.validators = (*last).clone();
        }
        for message in &delivery.messages {
            if let Message::ValidatorSet(next) = message
                && next.version() > self.validators.version()
            {
                self.validators = next.clone();
            }
        }
    }

    /// Digest of the channel after the messages of this delivery; `None` if the relay lacks an
    /// earlier digest.
    fn digest_after(&self, delivery: &Delivery) -> Option<Hash> {
        let (sequence, digest) = self.last_accepted?;
        let skip = (sequence + 1).checked_sub(delivery.first_sequence)?;
        let skip = usize::try_from(skip).ok()?;
        let new = delivery.messages.get(skip..)?;
        Some(self.extend(sequence, digest, new.iter().map(message_hash)).1)
    }

    /// Continues the digest from the last accepted message to the end of the channel, and compares
    /// it with the leaf's. Passes if the relay lacks an earlier digest.
    fn check_digest(&self, delivery: &Delivery) -> Result<(), VerifyError> {
        let Some((sequence, digest)) = self.last_accepted else { return Ok(()) };
        let Some(skip) = (sequence + 1).checked_sub(delivery.first_sequence) else {
            return Ok(());
        };
        let hashes = delivery.messages.iter().map(message_hash);
        let hashes = hashes.chain(delivery.tail.iter().copied());
        let skip = usize::try_from(skip).unwrap_or(usize::MAX);
        let (end, digest) = self.extend(sequence, digest, hashes.skip(skip));
        if end == delivery.leaf.sent_sequence && digest != delivery.leaf.sent_digest {
            return Err(VerifyError::WrongDigest);
        }
        Ok(())
    }

    /// Continues the digest after message `sequence`. Returns the number of the last message and
    /// the digest after it.
    fn extend(
        &self,
        sequence: u64,
        digest: Hash,
        hashes: impl Iterator<Item = Hash>,
    ) -> (u64, Hash) {
        hashes.fold((sequence, digest), |(sequence, digest), hash| {
            let next = sequence + 1;
            (next, extend_digest(&digest, self.source, self.destination, next, &hash))
        })
    }
}

fn check_length(delivery: &Delivery) -> Result<(), VerifyError> {
    let found = delivery.messages.len() as u64 + delivery.tail.len() as u64;
    let end = delivery.first_sequence.saturating_add(found).saturating_sub(1);
    let certified = delivery.leaf.sent_sequence;
    if found == 0 || (delivery.first_sequence > 0 && end == certified) {
        Ok(())
    } else {
        Err(VerifyError::Length { found, end, certified })
    }
}

#[cfg(test)]
pub(crate) mod samples {
    //! Builds deliveries as a source chain does.

    use super::*;
    use tributary_chain::certificate::Vote;
    use tributary_chain::merkle::DenseTree;
    use tributary_chain::message::FundRequest;
    use tributary_chain::{Certificate, ChannelLeaf, Header, Outbox};
    use tributary_types::{
        AccountClass, AccountId, Amount, AssetId, BlockHeight, InstitutionId, SigningKey, Slot,
        TimeMs,
    };

    pub const SOURCE: ChainId = ChainId::new(1);
    pub const DESTINATION: ChainId = ChainId::new(9);
    pub const CLUSTER: Hash = Hash::ZERO;

    pub fn keys(first: u8) -> Vec<SigningKey> {
        (first..first + 3).map(|seed| SigningKey::from_seed([seed; 32])).collect()
    }

    pub fn set(version: u64, keys: &[SigningKey]) -> ValidatorSet {
        ValidatorSet::new(version, keys.iter().map(SigningKey::public).collect()).unwrap()
    }

    pub fn message(amount: u128) -> Message {
        let name = "shop".parse().unwrap();
        let slot = Slot::new(1).unwrap();
        let account = AccountId::named(AccountClass::Hf, InstitutionId::new(1), &name, slot);
        let (asset, amount) = (AssetId::new(1), Amount::new(amount));
        Message::FundRequest(FundRequest { account, asset, amount })
    }

    /// A delivery of the messages after `after`, of at most `bytes_max` bytes. The rest appear as
    /// hashes.
    pub fn delivery(
        outbox: &Outbox,
        after: u64,
        bytes_max: usize,
        validators: &ValidatorSet,
        signers: &[SigningKey],
    ) -> Delivery {
        let leaf = ChannelLeaf {
            peer: DESTINATION,
            sent_sequence: outbox.sent_sequence(),
            sent_digest: *outbox.sent_digest(),
            received_sequence: 4,
        };
        let mut tree = DenseTree::from_leaves(vec![leaf.hash()]);
        let channels = tree.commit();
        let header = Header {
            chain: SOURCE,
            height: BlockHeight::new(7),
            parent: Hash::ZERO,
            time: TimeMs::new(5_000),
            validator_set: validators.hash(),
            body_root: Hash::ZERO,
            receipts_root: Hash::ZERO,
            state_root: Hash::ZERO,
            channels_root: channels_root(&channels),
        };
        let hash = header.hash(&CLUSTER);
        let votes = (0..).zip(signers).map(|(index, key)| Vote::sign(index, key, &hash)).collect();
        let slice = outbox.slice(after, bytes_max).unwrap();
        Delivery {
            first_sequence: slice.first_sequence,
            messages: slice.messages,
            tail: slice.tail,
            leaf,
            path: tree.path(0).unwrap(),
            channels,
            header,
            certificate: Certificate::new(votes),
        }
    }

    pub fn outbox(messages: impl IntoIterator<Item = Message>) -> Outbox {
        let mut outbox = Outbox::default();
        for message in messages {
            outbox.send(SOURCE, DESTINATION, message);
        }
        outbox
    }
}

#[cfg(test)]
mod tests {
    use super::samples::*;
    use super::*;

    fn verifier() -> Verifier {
        Verifier::new(CLUSTER, SOURCE, DESTINATION, set(0, &keys(1)))
    }

    fn sample(after: u64, bytes_max: usize) -> Delivery {
        let outbox = outbox((1..=5).map(message));
        delivery(&outbox, after, bytes_max, &set(0, &keys(1)), &keys(1)[..2])
    }

    #[test]
    fn certified_deliveries_pass_whole_or_in_parts() {
        let mut verifier = verifier();
        assert_eq!(verifier.verify(&sample(0, usize::MAX)), Ok(Verdict::Certified));
        for after in 0..5 {
            let part = sample(after, 1);
            assert_eq!((part.messages.len(), part.tail.len() as u64), (1, 4 - after));
            assert_eq!(verifier.verify(&part), Ok(Verdict::Certified));
            verifier.accepted(&part);
        }
        assert_eq!(verifier.last_accepted, Some((5, sample(0, 1).leaf.sent_digest)));
    }

    #[test]
    fn every_forgery_has_its_own_error() {
        let check = |forge: fn(&mut Delivery)| {
            let mut delivery = sample(2, usize::MAX);
            forge(&mut delivery);
            verifier().verify(&delivery).unwrap_err()
        };
        let error = check(|delivery| delivery.leaf.peer = ChainId::new(3));
        assert!(matches!(error, VerifyError::OtherChannel { .. }));
        let error = check(|delivery| delivery.messages.truncate(1));
        assert_eq!(error, VerifyError::Length { found: 1, end: 3, certified: 5 });
        assert_eq!(check(|d| d.leaf.received_sequence = 5), VerifyError::WrongPath);
        assert_eq!(check(|d| d.header.channels_root = Hash::ZERO), VerifyError::WrongPath);
        let error = check(|delivery| delivery.header.height = delivery.header.height.next());
        assert!(matches!(error, VerifyError::Certificate(_)));
        let error = check(|delivery| delivery.certificate.votes.truncate(1));
        assert!(matches!(error, VerifyError::Certificate(_)));
    }

    #[test]
    fn once_the_channel_is_known_its_messages_cannot_be_changed() {
        let mut verifier = verifier();
        let seen = outbox((1..=2).map(message));
        verifier.accepted(&delivery(&seen, 0, usize::MAX, &set(0, &keys(1)), &keys(1)));
        let mut next = sample(2, usize::MAX);
        assert_eq!(verifier.verify(&next), Ok(Verdict::Certified));
        next.messages[1] = message(99);
        assert_eq!(verifier.verify(&next), Err(VerifyError::WrongDigest));
    }

    #[test]
    fn validator_sets_change_with_delivered_messages() {
        let next = set(1, &keys(10));
        let mut verifier = verifier();
        let announced = outbox([Message::ValidatorSet(next.clone())]);
        let old = delivery(&announced, 0, usize::MAX, &set(0, &keys(1)), &keys(1));
        let new = delivery(&announced, 0, usize::MAX, &next, &keys(10));
        assert_eq!(verifier.verify(&new), Ok(Verdict::UnknownValidators));
        assert_eq!(verifier.verify(&old), Ok(Verdict::Certified));
        verifier.accepted(&old);
        assert_eq!(verifier.verify(&new), Ok(Verdict::Certified));
    }
}
