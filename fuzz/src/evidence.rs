//! Evidence of double signatures, as bytes and as a file. It is valid only against the one validator
//! of the samples that has signed twice.

use tributary_chain::Header;
use tributary_chain::consensus::{RoundProposal, RoundVote, Signable, Signed, VoteKind};
use tributary_chain::epoch::Epochs;
use tributary_chain::evidence::{DoubleSignature, Pair, SignedPair};
use tributary_ledger::EvidenceProof;
use tributary_types::{Encode as _, Hash};

use crate::canonical::one_encoding;
use crate::samples::{ONE, WORLD, validator_key};

const LIAR: u16 = 1;

pub(crate) fn check(bytes: &[u8]) {
    let of_file = || EvidenceProof::from_json(std::str::from_utf8(bytes).ok()?).ok();
    let Some(proof) = one_encoding(bytes).map(proof_of).or_else(of_file) else { return };
    if proof.verify(&WORLD.genesis, &Epochs::default()).is_ok() {
        assert!(pairs().contains(&proof.evidence.pair), "forged evidence");
    }
}

pub(crate) fn samples() -> Vec<Vec<u8>> {
    let (scope, key) = (WORLD.ledgers[&ONE].vote_scope(), validator_key(ONE, LIAR).public());
    let forms = |pair| {
        let proof = proof_of(DoubleSignature { scope, key, pair });
        proof.verify(&WORLD.genesis, &Epochs::default()).expect("the samples are evidence");
        [proof.evidence.to_bytes(), proof.to_json().expect("evidence has a text").into_bytes()]
    };
    pairs().into_iter().flat_map(forms).collect()
}

fn proof_of(evidence: DoubleSignature) -> EvidenceProof {
    EvidenceProof { evidence, successions: Vec::new(), shape: None }
}

/// Each kind in both orders.
fn pairs() -> Vec<SignedPair> {
    let header = WORLD.ledgers[&ONE].header();
    let (height, round, kind) = (header.height, 1, VoteKind::Prevote);
    let of = |both: [Hash; 2]| {
        let votes = both.map(|body| RoundVote { height, round, kind, body: Some(body) });
        let proposals = both.map(|body| RoundProposal { height, round, valid_round: None, body });
        let headers = both.map(|body_root| Header { body_root, ..*header });
        [
            SignedPair::Votes(signed(votes)),
            SignedPair::Proposals(signed(proposals)),
            SignedPair::Headers(signed(headers)),
        ]
    };
    [of([Hash::ZERO, header.body_root]), of([header.body_root, Hash::ZERO])].concat()
}

fn signed<T: Signable>(both: [T; 2]) -> Pair<T> {
    let (scope, key) = (WORLD.ledgers[&ONE].vote_scope(), validator_key(ONE, LIAR));
    Box::new(both.map(|content| Signed::sign(content, &scope, LIAR, &key)).into())
}
