//! Valid proofs of any topology, without a ledger.

use tributary_chain::certificate::Vote;
use tributary_chain::succession::Succession;
use tributary_chain::topology::LedgerTopology;
use tributary_chain::{Certificate, Header, ValidatorSet};
use tributary_ledger::proof::{RoutesProof, TopologyProof};
use tributary_ledger::roots::StateParts;
use tributary_ledger::{Genesis, ShapeProof};
use tributary_types::{BlockHeight, ChainId, Domain, Hash, InstitutionId, SigningKey, TimeMs};

const HF: ChainId = ChainId::new(2);

fn key(seed: u8) -> SigningKey {
    SigningKey::from_seed([seed; 32])
}

/// Each chain has one validator, whose key has the seed 0.
#[must_use]
pub fn genesis() -> Genesis {
    let bank = crate::institution(InstitutionId::new(1), "bank", key(u8::MAX).public());
    crate::genesis(&[ChainId::new(1)], HF, |_| vec![key(0).public()], vec![bank])
}

/// The HF chain's validator has handed over to each of these seeds in turn, and the last one signs.
#[must_use]
pub fn signed(topology: LedgerTopology, successors: &[u8]) -> TopologyProof {
    let genesis = genesis();
    let (mut signer, mut set, mut successions) =
        (key(0), genesis.validator_set(HF).expect("an HF chain"), Vec::new());
    for seed in successors {
        set = ValidatorSet::new(set.version() + 1, vec![key(*seed).public()]).expect("a set");
        let vote = Vote::sign(0, &signer, &Succession::signing_hash(&genesis.hash(), HF, &set));
        successions.push(Succession { next: set.clone(), votes: vec![vote] });
        signer = key(*seed);
    }
    let hash = Domain::StatePart.hash_value(&topology);
    let rest = Domain::StatePart.hash_value(&(Hash::ZERO, (hash, 0_u64)));
    let empty = Domain::StatePart.hash_value(&Vec::<u64>::new());
    let registry = Domain::StatePart.hash_value(&(rest, (empty, empty)));
    let parts = StateParts { registry, routes: genesis.routes.hash(), ..StateParts::default() };
    let header = Header {
        chain: HF,
        height: BlockHeight::new(1),
        parent: Hash::ZERO,
        time: TimeMs::new(1),
        validator_set: set.hash(),
        body_root: Hash::ZERO,
        receipts_root: Hash::ZERO,
        channels_root: Hash::ZERO,
        state_root: parts.root(),
    };
    let votes = vec![Vote::sign(0, &signer, &header.hash(&genesis.hash()))];
    let (certificate, routes) = (Certificate { votes, successions }, genesis.routes.clone());
    let routes = RoutesProof { header, descendants: Vec::new(), certificate, parts, routes };
    let shape = ShapeProof { routes, added: Vec::new(), rest, placement: Vec::new() };
    let proof = TopologyProof { topology, epoch_ms: 0, rest: Hash::ZERO, shape };
    proof.verify(&genesis).expect("by the genesis alone it is valid");
    proof
}
