//! Finds validators that have signed two headers of one height.
//!
//! A vote names only a hash, which proves no height. So evidence needs the other header itself, which
//! comes with a certificate. That certificate need not be valid.

use tributary_chain::certificate::Vote;
use tributary_chain::consensus::Signed;
use tributary_chain::evidence::{DoubleSignature, SignedPair};
use tributary_ledger::Ledger;
use tributary_types::Signature;

use super::{HeightVotes, Votes};
use crate::peer::CertifiedHeader;

impl Votes {
    /// The verified evidence against those signers of `other` that have also signed the executed header.
    pub fn double_signatures(
        &self,
        ledger: &Ledger,
        other: &CertifiedHeader,
    ) -> Vec<DoubleSignature> {
        let Some(height) = self.heights.get(&other.header.height) else { return Vec::new() };
        let executed = height.executed.as_ref().filter(|(header, _)| *header != other.header);
        let Some((executed, _)) = executed else { return Vec::new() };
        let against = |(index, (validator, key))| {
            let signature = self.signature_of(height, index, validator)?;
            let first = Signed { content: executed.clone(), validator, signature };
            let signature = signature_at(&other.certificate.votes, index)?;
            let second = Signed { content: other.header.clone(), validator, signature };
            let pair = SignedPair::Headers(Box::new((first, second)));
            Some(DoubleSignature { scope: ledger.vote_scope(), key, pair })
        };
        let found = (0..).zip(self.validators.members()).filter_map(against);
        found.filter(|it| ledger.check_evidence(it).is_ok()).collect()
    }

    /// A member's signature over the executed header, from its vote or from the certificate.
    fn signature_of(&self, height: &HeightVotes, index: u16, number: u16) -> Option<Signature> {
        let (header, hash) = height.executed.as_ref()?;
        let voted = height.votes.get(&number).filter(|it| it.0 == *hash).map(|it| it.1.signature);
        let certified = self.last_certified.as_ref().filter(|it| it.0 == *header);
        voted.or_else(|| signature_at(&certified?.1.votes, index))
    }
}

fn signature_at(votes: &[Vote], index: u16) -> Option<Signature> {
    votes.iter().find(|vote| vote.validator == index).map(|vote| vote.signature)
}
