//! The formats that BFT adds: its genesis, its part of the state, and files with evidence.

use tributary_chain::certificate::Vote;
use tributary_chain::consensus::{RoundProposal, RoundVote, Signable, Signed, VoteKind, VoteScope};
use tributary_chain::epoch::Epochs;
use tributary_chain::evidence::{DoubleSignature, Pair, SignedPair};
use tributary_chain::succession::Succession;
use tributary_chain::{EngineKind, Header, ValidatorSet};
use tributary_ledger::{BftState, EngineState, EvidenceProof, Genesis, Ledger, Parameters};
use tributary_types::codec::decode_exact;
use tributary_types::{BlockHeight, Domain, Encode as _, Hash};

use crate::harness::{ONE, validator_key};

const HEIGHT: BlockHeight = BlockHeight::new(7);
const HASH: Hash = Hash::from_bytes([0xaa; 32]);
/// The validator that joins, and signs twice.
const LIAR: u16 = 4;

fn genesis() -> Genesis {
    let mut genesis = crate::harness::genesis(1, Parameters { rules: 8, ..Parameters::default() });
    genesis.chains[0].validators.push(validator_key(ONE, 3).public());
    genesis.chains[0].engine = EngineKind::Bft;
    genesis
}

#[test]
fn a_genesis_with_bft_and_its_first_header_never_change() {
    let genesis = genesis();
    assert_eq!(serde_json::to_value(&genesis).unwrap()["chains"][0]["engine"], "bft");
    let header = Ledger::genesis(&genesis, ONE).unwrap().header().hash(&genesis.hash());
    assert_eq!(
        [genesis.hash(), header].map(|hash| hash.to_string()),
        [
            "d299c8be84a4deefc6358ba0dd2648cb6a9d7fbfb0808ee5ace2a2d987ffd5cd",
            "cd6ad23cc128df989f9ddb5cb485de1b966ee8efacbc53c48a4aafa38ef06b9d"
        ]
    );
}

#[test]
fn the_bytes_of_the_state_of_an_engine_never_change() {
    let bft = EngineState::Bft(BftState { since: HEIGHT, proposer: 2, term: 9, instance: HASH });
    let fields = [3, 7, 0, 0, 0, 0, 0, 0, 0, 2, 0, 9, 0, 0, 0, 0, 0, 0, 0];
    for (state, bytes) in [
        (EngineState::Raft, vec![1]),
        (EngineState::BftOrdered, vec![2]),
        (bft, [&fields[..], &[0xaa; 32]].concat()),
    ] {
        assert_eq!(state.to_bytes(), bytes);
        assert_eq!(decode_exact(&bytes), Ok(state));
    }
}

/// A node's own file is a list of what these have under `evidence`.
#[test]
fn the_text_of_a_file_with_evidence_never_changes() {
    fn pair<T: Signable>(both: [T; 2], scope: &VoteScope) -> Pair<T> {
        Box::new(both.map(|it| Signed::sign(it, scope, LIAR, &validator_key(ONE, LIAR))).into())
    }
    let genesis = genesis();
    let ledger = Ledger::genesis(&genesis, ONE).unwrap();
    let scope = ledger.vote_scope();
    let votes =
        |kind| [None, Some(HASH)].map(|body| RoundVote { height: HEIGHT, round: 5, kind, body });
    let proposal =
        |valid_round| RoundProposal { height: HEIGHT, round: 5, valid_round, body: HASH };
    let header = |state_root| Header { height: HEIGHT, state_root, ..ledger.header().clone() };
    let pairs = [
        SignedPair::Votes(pair(votes(VoteKind::Prevote), &scope)),
        SignedPair::Votes(pair(votes(VoteKind::Precommit), &scope)),
        SignedPair::Proposals(pair([None, Some(4)].map(proposal), &scope)),
        SignedPair::Headers(pair([Hash::ZERO, HASH].map(header), &scope)),
    ];
    let texts = pairs.map(|pair| {
        let evidence = DoubleSignature { scope, key: validator_key(ONE, LIAR).public(), pair };
        let proof = EvidenceProof { evidence, successions: vec![joining(&genesis)], shape: None };
        let text = proof.to_json().unwrap();
        EvidenceProof::from_json(&text).unwrap().verify(&genesis, &Epochs::default()).unwrap();
        text
    });
    let all = texts.concat();
    assert_eq!(
        Domain::Content.hash(all.as_bytes()).to_string(),
        "34c2e4270982a95e05509e95f7f4c37e17ed4412900c2f9fa9e56a41e6720fb6",
        "{all}"
    );
}

fn joining(genesis: &Genesis) -> Succession {
    let keys = (0..=LIAR).map(|number| validator_key(ONE, number).public());
    let next = ValidatorSet::new(1, keys.collect()).unwrap();
    let hash = Succession::signing_hash(&genesis.hash(), ONE, &next);
    let votes = (0..3).map(|number| Vote::sign(number, &validator_key(ONE, number), &hash));
    Succession { next, votes: votes.collect() }
}
