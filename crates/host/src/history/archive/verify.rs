//! Checks that blocks served by a peer belong to the chain. Nothing is taken on trust:
//! - A header must have the hash that the header above it names as its parent.
//! - Body and outcomes must have the roots that the header names.
//! - A certificate must be signed by the validators that its header names.
//!
//! So one correct header is enough to check all blocks below it.

use std::sync::{Arc, Mutex, PoisonError};

use thiserror::Error;
use tributary_chain::{Body, Certificate, CertificateError, Header, ValidatorSet};
use tributary_ledger::outcome::receipts_root;
use tributary_replica::store::{StorageFault, StoredBlock};
use tributary_types::{BlockHeight, ChainId, Hash};
use tributary_wire::node::ArchivedBlock;

use crate::history::archive::block::Block;

/// What is known of a chain without its archive.
#[derive(Debug, Clone)]
pub struct ChainRules {
    pub chain: ChainId,
    /// Hash of the genesis.
    pub cluster: Hash,
    pub validators: ValidatorSets,
}

/// Every validator set of a chain up to the replica's state, the newest first. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct ValidatorSets(Arc<Mutex<Vec<ValidatorSet>>>);

impl ValidatorSets {
    pub fn update<'a>(&self, sets: impl Iterator<Item = &'a ValidatorSet>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = sets.cloned().collect();
    }

    fn of(&self, header: &Header) -> Result<ValidatorSet, CertificateError> {
        let (sets, found) =
            (self.0.lock().unwrap_or_else(PoisonError::into_inner), header.validator_set);
        sets.iter().find(|set| set.hash() == found).cloned().ok_or_else(|| {
            let expected = sets.first().map_or(Hash::ZERO, ValidatorSet::hash);
            CertificateError::WrongSet { expected, found }
        })
    }
}

impl From<ValidatorSet> for ValidatorSets {
    fn from(set: ValidatorSet) -> Self {
        Self(Arc::new(Mutex::new(vec![set])))
    }
}

/// Why a block does not belong to the chain. The peer that served it is faulty or lies.
#[derive(Debug, Error)]
pub enum ForgedBlock {
    #[error("{found} blocks, {asked} were asked for")]
    TooMany { asked: u64, found: usize },
    #[error("block {height}: header {found}, the one above follows {expected}")]
    Header {
        height: BlockHeight,
        /// What the header above names, or the hash of the header executed here.
        expected: Hash,
        found: Hash,
    },
    #[error("block {height}: body {found}, the header names {expected}")]
    Body { height: BlockHeight, expected: Hash, found: Hash },
    #[error("block {height}: outcomes {found}, the header names {expected}")]
    Outcomes { height: BlockHeight, expected: Hash, found: Hash },
    /// Body and outcomes do not decode, or do not fit together.
    #[error("{0}")]
    Malformed(StorageFault),
    #[error("block {height}: certificate: {error}")]
    Certificate { height: BlockHeight, error: CertificateError },
}

impl ChainRules {
    #[must_use]
    pub fn hash(&self, header: &Header) -> Hash {
        header.hash(&self.cluster)
    }

    /// Checks blocks that descend from the header with hash `top`; there may be at most `asked` of
    /// them.
    ///
    /// # Errors
    /// [`ForgedBlock`] for the first block that does not belong to the chain.
    pub fn check(
        &self,
        blocks: &[ArchivedBlock],
        top: Hash,
        asked: u64,
    ) -> Result<(), ForgedBlock> {
        let found = blocks.len();
        if found as u64 > asked {
            return Err(ForgedBlock::TooMany { asked, found });
        }
        let mut expected = top;
        for block in blocks {
            self.check_one(block, expected)?;
            expected = block.header.parent;
        }
        Ok(())
    }

    /// # Errors
    /// [`CertificateError`] unless a quorum of one of the chain's sets has signed the header.
    pub fn check_certificate(
        &self,
        header: &Header,
        certificate: &Certificate,
    ) -> Result<(), CertificateError> {
        certificate.verify(&self.cluster, header, &self.validators.of(header)?)
    }

    fn check_one(&self, served: &ArchivedBlock, expected: Hash) -> Result<(), ForgedBlock> {
        let header = &served.header;
        let (height, found) = (header.height, self.hash(header));
        if found != expected {
            return Err(ForgedBlock::Header { height, expected, found });
        }
        if !header.has_body(&served.body) {
            let (expected, found) = (header.body_root, Body::root_of_bytes(&served.body));
            return Err(ForgedBlock::Body { height, expected, found });
        }
        let block = Block::decode(&stored(served)).map_err(ForgedBlock::Malformed)?;
        let receipts = block.outcomes.commitment(&block.body);
        let (expected, found) = (header.receipts_root, receipts_root(&receipts));
        if found != expected {
            return Err(ForgedBlock::Outcomes { height, expected, found });
        }
        match &served.certificate {
            Some(certificate) => (self.check_certificate(header, certificate))
                .map_err(|error| ForgedBlock::Certificate { height, error }),
            None => Ok(()),
        }
    }
}

/// The block in the form in which it is stored.
#[must_use]
pub fn stored(served: &ArchivedBlock) -> StoredBlock {
    StoredBlock {
        header: served.header.clone(),
        body: served.body.clone().into(),
        outcomes: served.outcomes.clone().into(),
    }
}

#[cfg(test)]
pub(crate) mod samples {
    //! A chain of blocks that fit together, made by hand.

    use super::*;
    use crate::history::archive::block::samples::{committed, stored_block};
    use tributary_chain::certificate::Vote;
    use tributary_types::codec::decode_exact;
    use tributary_types::{OutcomeCode as Code, PaymentId, SigningKey, TimeMs};

    pub fn keys() -> Vec<SigningKey> {
        (1..=3).map(|seed| SigningKey::from_seed([seed; 32])).collect()
    }

    pub fn validators() -> ValidatorSet {
        rules().validators.0.lock().unwrap()[0].clone()
    }

    pub fn rules() -> ChainRules {
        let keys = keys().iter().map(SigningKey::public).collect();
        ChainRules {
            chain: ChainId::new(1),
            cluster: Hash::ZERO,
            validators: ValidatorSet::new(0, keys).unwrap().into(),
        }
    }

    pub fn id(height: u64) -> PaymentId {
        PaymentId::new(TimeMs::new(1_000 * height), [7; 10])
    }

    /// Blocks 1 to `last`, ascending, with one payment each; every second one
    /// has a certificate.
    pub fn chain(last: u64) -> Vec<ArchivedBlock> {
        let rules = rules();
        let mut parent = Hash::ZERO;
        let block = |height: u64| {
            let StoredBlock { mut header, body, outcomes } =
                stored_block(height, 1_000 * height, vec![committed(id(height))], vec![]);
            let tree = decode_exact::<tributary_ledger::BlockOutcomes>(&outcomes)
                .unwrap()
                .tree(&decode_exact(&body).unwrap());
            header.parent = parent;
            header.validator_set = validators().hash();
            header.body_root = Body::root_of_bytes(&body);
            header.receipts_root = receipts_root(&tree.commitment());
            parent = rules.hash(&header);
            let vote = |(number, key)| Vote::sign(number, key, &parent);
            let votes = (0..).zip(&keys()[..2]).map(vote).collect();
            let certificate = height.is_multiple_of(2).then_some(Certificate::new(votes));
            let (body, outcomes) = (body.into(), outcomes.into());
            ArchivedBlock { header, body, outcomes, certificate }
        };
        (1..=last).map(block).collect()
    }

    /// Variants of a block, each forged in one way, with a word of the expected error.
    pub fn forgeries(block: &ArchivedBlock) -> Vec<(&'static str, ArchivedBlock)> {
        let forge = |change: &dyn Fn(&mut ArchivedBlock)| {
            let mut forged = block.clone();
            change(&mut forged);
            forged
        };
        let height = block.header.height.get();
        let other = stored_block(height, 5, vec![committed(id(77))], vec![]);
        let refused = stored_block(height, 5, vec![(id(height), Code::Unauthorized)], vec![]);
        let stranger = SigningKey::from_seed([9; 32]);
        let hash = rules().hash(&block.header);
        let votes = (0..2).map(|number| Vote::sign(number, &stranger, &hash)).collect();
        let certificate = Certificate::new(votes);
        vec![
            ("header", forge(&|block| block.header.time = TimeMs::new(1))),
            ("body", forge(&|block| block.body = other.body.to_vec())),
            ("outcomes", forge(&|block| block.outcomes = refused.outcomes.to_vec())),
            ("corrupt", forge(&|block| block.outcomes.truncate(1))),
            ("certificate", forge(&|block| block.certificate = Some(certificate.clone()))),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::samples::*;
    use super::*;

    fn check(blocks: &[ArchivedBlock], asked: u64) -> Result<(), ForgedBlock> {
        let whole = chain(6);
        rules().check(blocks, rules().hash(&whole[5].header), asked)
    }

    #[test]
    fn blocks_that_descend_from_a_known_header_are_the_chains() {
        let descending: Vec<_> = chain(6).into_iter().rev().collect();
        for count in 0..=6 {
            check(&descending[..count], 6).unwrap();
        }
        let too_many = check(&descending, 5);
        assert!(matches!(too_many, Err(ForgedBlock::TooMany { asked: 5, found: 6 })));
        let below = check(&descending[1..], 6);
        assert!(matches!(below, Err(ForgedBlock::Header { .. })), "another block than asked for");
    }

    #[test]
    fn a_forged_block_at_any_place_is_told_by_what_is_wrong_with_it() {
        let descending: Vec<_> = chain(6).into_iter().rev().collect();
        for place in 0..6 {
            for (wrong, forged) in forgeries(&descending[place]) {
                let mut served = descending.clone();
                served[place] = forged;
                let error = check(&served, 6).unwrap_err().to_string();
                assert!(error.contains(wrong), "{wrong} at {place}: {error}");
            }
        }
    }
}
