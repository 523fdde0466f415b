//! Quorums of the engines, signed votes, and what counts as a double signature.

use tributary_chain::EngineKind::{Bft, Raft};
use tributary_chain::certificate::VALIDATORS_MAX;
use tributary_chain::consensus::{RoundProposal, RoundVote, Signable, Signed, VoteKind, VoteScope};
use tributary_chain::epoch::Epochs;
use tributary_chain::evidence::{DoubleSignature, EvidenceError, Pair, SignedPair};
use tributary_types::codec::decode_exact;
use tributary_types::{BlockHeight, ChainId, Encode as _, Hash};

use crate::{signing_key, validator_set};

const HASH: Hash = Hash::from_bytes([1; 32]);
const HEIGHT: BlockHeight = BlockHeight::new(7);
const SCOPE: VoteScope = VoteScope { cluster: HASH, chain: ChainId::new(1), instance: HASH };
const VOTE: RoundVote =
    RoundVote { height: HEIGHT, round: 0, kind: VoteKind::Prevote, body: Some(HASH) };
const NIL: RoundVote = RoundVote { body: None, ..VOTE };
const PROPOSAL: RoundProposal =
    RoundProposal { height: HEIGHT, round: 1, valid_round: None, body: HASH };

fn pair<T: Signable>(first: T, second: T) -> Pair<T> {
    Box::new([first, second].map(|it| Signed::sign(it, &SCOPE, 2, &signing_key(2))).into())
}

fn verify(pair: SignedPair) -> Result<String, EvidenceError> {
    let evidence = DoubleSignature { scope: SCOPE, key: signing_key(2).public(), pair };
    assert_eq!(decode_exact(&evidence.to_bytes()).as_ref(), Ok(&evidence));
    evidence.verify(&Epochs::default()).map(|()| evidence.to_string())
}

#[test]
fn two_ordering_quorums_share_an_honest_validator_and_the_honest_ones_are_a_quorum() {
    for size in 1..=VALIDATORS_MAX {
        let (quorum, liars) = (Bft.ordering_quorum(size), Bft.tolerated_liars(size));
        assert_eq!((liars, Raft.tolerated_liars(size)), ((size - 1) / 3, 0));
        assert!(2 * quorum > size + liars && quorum + liars <= size, "{size}");
    }
    let seven = validator_set(0, &[1, 2, 3, 4, 5, 6, 7]);
    assert_eq!((seven.ordering_quorum(), seven.quorum(), seven.witnesses()), (5, 4, 3));
}

#[test]
fn a_signature_counts_for_one_vote_in_one_scope() {
    let (signed, key) = (pair(VOTE, NIL).0, signing_key(2).public());
    assert!(signed.is_signed_by(&SCOPE, &key));
    for scope in [
        VoteScope { cluster: Hash::ZERO, ..SCOPE },
        VoteScope { chain: ChainId::new(2), ..SCOPE },
        VoteScope { instance: Hash::ZERO, ..SCOPE },
    ] {
        assert!(!signed.is_signed_by(&scope, &key), "{scope:?}");
        assert_ne!(PROPOSAL.signing_hash(&scope), PROPOSAL.signing_hash(&SCOPE));
    }
    for content in [
        RoundVote { height: HEIGHT.next(), ..VOTE },
        RoundVote { round: 1, ..VOTE },
        RoundVote { kind: VoteKind::Precommit, ..VOTE },
    ] {
        assert!(!Signed { content, ..signed }.is_signed_by(&SCOPE, &key), "{content:?}");
        assert_eq!(verify(SignedPair::Votes(pair(NIL, content))), Err(EvidenceError::NoConflict));
    }
}

#[test]
fn only_two_genuine_signatures_that_exclude_each_other_are_evidence() {
    let sentence = verify(SignedPair::Votes(pair(VOTE, NIL))).unwrap();
    assert_eq!(sentence, "validator 2 of chain 1 signed two prevotes at height 7 in round 0");
    let with = |second| verify(SignedPair::Proposals(pair(PROPOSAL, second)));
    with(RoundProposal { body: Hash::ZERO, ..PROPOSAL }).unwrap();
    with(RoundProposal { valid_round: Some(0), ..PROPOSAL }).unwrap();
    assert_eq!(with(PROPOSAL), Err(EvidenceError::NoConflict));
    assert_eq!(with(RoundProposal { round: 2, ..PROPOSAL }), Err(EvidenceError::NoConflict));
    let genuine = pair(VOTE, NIL).0;
    let forged = Signed { content: NIL, ..genuine };
    for both in [(genuine, forged), (forged, genuine)] {
        let error = verify(SignedPair::Votes(Box::new(both))).unwrap_err();
        assert_eq!(error, EvidenceError::WrongSignature(signing_key(2).public()));
    }
}
