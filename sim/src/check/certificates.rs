//! A certificate is valid: it is for one header and has votes of a quorum of distinct validators of
//! the header's set. This code is independent of the production code that verifies certificates.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::certificate::Vote;
use tributary_chain::{Certificate, Header, ValidatorSet};
use tributary_replica::CertifiedHeader;
use tributary_types::{BlockHeight, ChainId, Hash};

#[derive(Debug, Default)]
pub struct Certificates {
    /// Verified votes with the hash that they sign. Every replica reports its own certificate of
    /// the same few votes, so most are known already.
    verified: BTreeSet<(Hash, u16, [u8; 64])>,
    first: BTreeMap<(ChainId, BlockHeight), CertifiedHeader>,
    pub conflict: Option<[CertifiedHeader; 2]>,
}

impl Certificates {
    /// Keeps two certificates for different headers of one height, as the proof of a fork.
    pub fn compare(&mut self, header: &Header, certificate: &Certificate) {
        let found = || CertifiedHeader { header: header.clone(), certificate: certificate.clone() };
        let first = self.first.entry((header.chain, header.height)).or_insert_with(found);
        if first.header != *header {
            self.conflict = Some([first.clone(), found()]);
        }
    }

    /// Checks a certificate that a replica reports. `hash` and `set` are those of its header.
    pub fn certified(
        &mut self,
        header: &Header,
        hash: &Hash,
        certificate: &Certificate,
        set: Option<&ValidatorSet>,
    ) -> Result<(), String> {
        let place = || format!("chain {} height {}", header.chain, header.height);
        let set = set.ok_or_else(|| format!("{}: no succession leads to its set", place()))?;
        let mut signers = BTreeSet::new();
        for vote in &certificate.votes {
            if !self.signs(vote, hash, set) || !signers.insert(vote.validator) {
                let validator = vote.validator;
                return Err(format!("{}: the vote of {validator} does not count", place()));
            }
        }
        if signers.len() * 2 <= set.keys().len() {
            let (signed, of) = (signers.len(), set.keys().len());
            return Err(format!("{}: {signed} of {of} signed", place()));
        }
        Ok(())
    }

    fn signs(&mut self, vote: &Vote, hash: &Hash, set: &ValidatorSet) -> bool {
        let entry = (*hash, vote.validator, *vote.signature.as_bytes());
        if self.verified.contains(&entry) {
            return true;
        }
        let key = set.keys().get(usize::from(vote.validator));
        let signs = key.is_some_and(|key| key.verifies(hash, &vote.signature));
        if signs {
            self.verified.insert(entry);
        }
        signs
    }
}
