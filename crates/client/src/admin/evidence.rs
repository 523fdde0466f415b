//! The double signatures that replicas have kept. They are verified here, so that a lying node cannot
//! frame another validator.

use tributary_chain::epoch::Epochs;
use tributary_chain::evidence::{DoubleSignature, SignedPair};
use tributary_ledger::proof::{EvidenceProof, ShapeProof};
use tributary_ledger::{Genesis, Validators};
use tributary_types::ChainId;

use super::engines::ChainEngine;
use crate::Admin;

/// Most pairs of one replica that are looked at. It bounds the work that a liar can cause.
const PAIRS_MAX: usize = 256;

/// The evidence on one chain.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ChainEvidence {
    /// One for each validator and kind of signature, ascending by validator.
    pub offences: Vec<Offence>,
    /// The replicas that have shown a pair that could not be verified.
    pub unproved_from: Vec<u16>,
}

/// A verified double signature.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Offence {
    /// It verifies offline.
    pub proof: EvidenceProof,
    /// Whether the signer is still a validator. True if the chain does not answer.
    pub is_member: bool,
    /// The replicas that have such a pair, perhaps of another height.
    pub kept_by: Vec<u16>,
}

/// What pairs are checked against. A part is `None` if no chain has told it.
struct Verifier<'a> {
    genesis: &'a Genesis,
    validators: Option<Validators>,
    epochs: Option<&'a Epochs>,
    shape: Option<Box<ShapeProof>>,
}

impl Admin<'_> {
    /// Verifies the double signatures in an answer of [`Admin::engines`]. If there are none, it asks
    /// nothing. While the chain does not answer, only those of its first validators can be verified.
    pub async fn evidence(self, engine: &ChainEngine) -> ChainEvidence {
        let shown = engine.replicas.iter().flat_map(|(keeper, status)| {
            status
                .iter()
                .flat_map(|it| &it.evidence)
                .take(PAIRS_MAX)
                .map(|it| (*keeper, it.clone()))
        });
        let (shown, chain) = (shown.collect::<Vec<_>>(), engine.chain);
        if shown.is_empty() {
            return ChainEvidence::default();
        }
        let genesis = self.client.genesis();
        // A restore explains two headers, so the leader of one Raft chain must not be able to hide it.
        let other = genesis.chains.iter().rfind(|it| it.id != chain).map_or(chain, |it| it.id);
        let is_added = genesis.chain(chain).is_none();
        let (validators, own_epochs, other_epochs, shape) = tokio::join!(
            self.validators(chain),
            self.client.epochs(chain),
            self.client.epochs(other),
            async { if is_added { self.prove_shape().await } else { Ok(None) } }
        );
        // A pair that needs a missing answer counts as unproved.
        let epochs = [own_epochs, other_epochs].into_iter().flatten();
        let epochs = epochs.max_by_key(|it| it.begun.len());
        let validators = validators.ok().map(|it| it.value.validators);
        let shape = shape.ok().flatten();
        Verifier { genesis, validators, epochs: epochs.as_deref(), shape }.sort(chain, shown)
    }
}

impl Verifier<'_> {
    /// The pairs of one keeper come in a row.
    fn sort(&self, chain: ChainId, shown: Vec<(u16, DoubleSignature)>) -> ChainEvidence {
        let ChainEvidence { mut offences, mut unproved_from } = ChainEvidence::default();
        let subject = |it: &EvidenceProof| (it.evidence.key, it.evidence.kind());
        for (keeper, pair) in shown {
            let is_member =
                self.validators.as_ref().is_none_or(|it| it.is_member(pair.validator()));
            let Some(proof) = self.prove(chain, pair) else {
                unproved_from.push(keeper);
                continue;
            };
            match offences.iter_mut().find(|it| subject(&it.proof) == subject(&proof)) {
                Some(known) if known.kept_by.contains(&keeper) => {}
                Some(known) => known.kept_by.push(keeper),
                None => offences.push(Offence { proof, is_member, kept_by: vec![keeper] }),
            }
        }
        unproved_from.dedup();
        offences.sort_by_key(|it| it.proof.evidence.validator());
        ChainEvidence { offences, unproved_from }
    }

    fn prove(&self, chain: ChainId, evidence: DoubleSignature) -> Option<EvidenceProof> {
        // The number is not signed: a liar could sign twice itself, under the number of another.
        let fits_number =
            self.validators.as_ref().is_none_or(|now| match now.key_of(evidence.validator()) {
                Some(key) => key == evidence.key,
                None => {
                    now.has_left(evidence.validator()) && !now.set.keys().contains(&evidence.key)
                }
            });
        let lacks_epochs = self.epochs.is_none() && matches!(evidence.pair, SignedPair::Headers(_));
        if evidence.scope.chain != chain || !fits_number || lacks_epochs {
            return None;
        }
        let successions = self.validators.iter().flat_map(|it| it.successions.clone()).collect();
        let proof = EvidenceProof { evidence, successions, shape: self.shape.clone() };
        proof
            .verify(self.genesis, self.epochs.unwrap_or(&Epochs::default()))
            .is_ok()
            .then_some(proof)
    }
}
