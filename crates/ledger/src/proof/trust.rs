//! The charter's trust list, certified by the HF chain. Processes hand it to each other.

use tributary_chain::epoch::CertifiedBlock;
use tributary_chain::merkle::TreeCommitment;
use tributary_chain::succession::Succession;
use tributary_chain::trust::TrustList;
use tributary_chain::{Certificate, Header};
use tributary_types::{Domain, Hash, canonical};

use super::{ProofError, ProofVersion, verify_descent, verify_state};
use crate::genesis::{ChainKind, Genesis};
use crate::ledger::Ledger;
use crate::state::roots::StateParts;

/// The part of a [`TrustProof`] that the ledger has. Headers and certificate are missing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrustProofParts {
    list: TrustList,
    epoch_ms: u64,
    parts: StateParts,
    successions: Vec<Succession>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrustProof {
    pub list: TrustList,
    pub epoch_ms: u64,
    pub parts: StateParts,
    pub block: CertifiedBlock,
}
canonical!(TrustProof { list: TrustList, epoch_ms: u64, parts: StateParts, block: CertifiedBlock });

impl Ledger {
    /// `None` without a charter. Only that of the HF chain can be compared with a proof's.
    #[must_use]
    pub fn trust_version(&self) -> Option<ProofVersion> {
        Some(self.proof_version(self.charter()?.trust.serial))
    }

    /// `None` on a user chain, and without a charter.
    #[must_use]
    pub fn prove_trust(&self) -> Option<TrustProofParts> {
        Some(TrustProofParts {
            list: self.charter().filter(|_| self.kind() == ChainKind::Hf)?.trust.clone(),
            epoch_ms: self.epoch_ms(),
            parts: self.parts,
            successions: self.validators().successions.clone(),
        })
    }

    pub(crate) fn trust_commitment(&self) -> Option<TreeCommitment> {
        let list = self.core.governance.get().trust_hash.filter(|_| self.kind() == ChainKind::Hf);
        Some(commitment(list?, self.epoch_ms()))
    }
}

impl TrustProofParts {
    /// Adds headers and certificate. `header` must be that of the ledger's last block.
    #[must_use]
    pub fn certified(
        self,
        header: Header,
        descendants: Vec<Header>,
        certificate: Certificate,
    ) -> TrustProof {
        let Self { list, epoch_ms, parts, successions } = self;
        let certificate = Certificate { successions, ..certificate };
        TrustProof {
            list,
            epoch_ms,
            parts,
            block: CertifiedBlock { header, descendants, certificate },
        }
    }
}

impl TrustProof {
    /// Returns the hashes of the validator sets after the first, up to the one that has signed.
    /// Validators that have left can still sign, so a later proof must continue these.
    ///
    /// # Errors
    /// [`ProofError`] for the first invalid part.
    pub fn verify(&self, genesis: &Genesis) -> Result<Vec<Hash>, ProofError> {
        let CertifiedBlock { header, descendants, certificate } = &self.block;
        let (expected, found) = (genesis.hf_chain(), header.chain);
        if expected != found {
            return Err(ProofError::WrongChain { expected, found });
        }
        let proxies = commitment(self.list.hash(), self.epoch_ms);
        verify_state(header, &StateParts { proxies, ..self.parts })?;
        verify_descent(genesis, None, header, descendants, certificate)?;
        let first = genesis.validator_set(found).ok_or(ProofError::UnknownChain(found))?;
        let signed = descendants.last().unwrap_or(header);
        let later = certificate.verify_from(&genesis.hash(), signed, &first);
        Ok(later.map_err(ProofError::Certificate)?.iter().map(|set| set.hash()).collect())
    }
}

fn commitment(list: Hash, epoch_ms: u64) -> TreeCommitment {
    TreeCommitment { root: Domain::StatePart.hash_value(&(list, epoch_ms)), count: 0 }
}
