//! The switch to BFT, proposers, evidence, and bodies that only a lying proposer makes.

use std::collections::BTreeSet;

use tributary_chain::EngineKind::{self, Bft, Raft};
use tributary_chain::consensus::{RoundVote, Signable, Signed, VoteKind};
use tributary_chain::engine::{ProposerTerm, TERM_STEP_MAX};
use tributary_chain::epoch::Epochs;
use tributary_chain::evidence::{DoubleSignature, EvidenceError, Pair, SignedPair};
use tributary_chain::succession::{ValidatorOrder, ValidatorStep};
use tributary_chain::{Body, Header};
use tributary_ledger::{
    EngineState, EvidenceProof, Genesis, GenesisError, check_body_limits, check_books,
};
use tributary_types::codec::decode_exact;
use tributary_types::{Encode as _, Hash};

use super::validators::change;
use super::*;

const START: ValidatorStep = ValidatorStep::StartBft(ProposerTerm { proposer: 3, term: 5 });

impl World {
    fn order_engine(&mut self, engine: EngineKind) -> OutcomeCode {
        self.order_validators(ONE, ValidatorOrder::Engine(engine))
    }

    fn change_members(&mut self, add: Option<u16>, remove: Option<u16>) -> OutcomeCode {
        let code = self.order_validators(ONE, change(ONE, add, remove));
        self.carry_out_change(ONE);
        code
    }

    fn proposer_after(&mut self, proposer: u16, term: u64) -> Option<(u16, u64)> {
        self.step(ONE, ValidatorStep::Proposer(ProposerTerm { proposer, term }));
        self.ledger(ONE).bft().map(|bft| (bft.proposer, bft.term))
    }

    fn signed_twice<T: Signable>(
        &self,
        (validator, key): (u16, u16),
        both: [T; 2],
        kind: fn(Pair<T>) -> SignedPair,
    ) -> DoubleSignature {
        let (scope, key) = (self.ledger(ONE).vote_scope(), validator_key(ONE, key));
        let pair = kind(Box::new(both.map(|it| Signed::sign(it, &scope, validator, &key)).into()));
        DoubleSignature { scope, key: key.public(), pair }
    }

    /// Under the number of one validator, with the key of possibly another.
    fn double_vote(&self, validator: u16, key: u16) -> DoubleSignature {
        let height = self.ledger(ONE).header().height;
        let vote = |body| RoundVote { height, round: 0, kind: VoteKind::Precommit, body };
        self.signed_twice((validator, key), [None, Some(Hash::ZERO)].map(vote), SignedPair::Votes)
    }
}

/// As [`scene`], with BFT ordered for chain one.
fn ordered() -> (World, AccountId, AccountId) {
    let (mut world, ann, shop) = scene();
    world.chains().into_iter().for_each(|chain| world.upgrade(chain, 8));
    world.change_members(Some(3), None);
    assert_eq!(world.order_engine(Bft), Committed);
    (world, ann, shop)
}

fn switched() -> World {
    let (mut world, ..) = ordered();
    world.step(ONE, START);
    world
}

#[test]
fn a_genesis_begins_with_bft_only_with_four_validators_and_rules_8() {
    let mut raft = crate::harness::genesis(1, Parameters { rules: 8, ..Parameters::default() });
    raft.chains[0].validators.push(validator_key(ONE, 3).public());
    assert!(!serde_json::to_string(&raft).unwrap().contains("engine"));
    let mut genesis = raft.clone();
    genesis.chains[0].engine = Bft;
    assert_ne!(genesis.hash(), raft.hash());
    assert_eq!(Genesis::from_json(&serde_json::to_vec(&genesis).unwrap()).unwrap(), genesis);
    assert_eq!(decode_exact(&genesis.chains.to_bytes()).as_ref(), Ok(&genesis.chains));
    let first = |chain| Ledger::genesis(&genesis, chain).unwrap().bft().map(|it| it.proposer);
    assert_eq!([ONE, HF].map(first), [Some(1), None]);
    for (validators, rules) in [(4, 7), (3, 8)] {
        genesis.parameters.rules = rules;
        genesis.chains[0].validators.truncate(validators);
        assert_eq!(genesis.validate(), Err(GenesisError::Engine { chain: ONE, validators, rules }));
    }
}

#[test]
fn bft_is_ordered_only_under_rules_8_for_exactly_four_validators_that_stay() {
    let (mut world, ..) = scene();
    assert_eq!(world.order_engine(Bft), Malformed);
    world.upgrade(ONE, 8);
    assert_eq!(world.order_engine(Bft), RegistryConflict, "three");
    world.change_members(Some(3), None);
    world.order_validators(ONE, change(ONE, Some(4), None));
    assert_eq!(world.order_engine(Bft), RegistryConflict, "an open change");
    world.carry_out_change(ONE);
    assert_eq!(world.order_engine(Bft), RegistryConflict, "five");
    world.change_members(None, Some(0));
    assert_eq!([Bft, Bft].map(|it| world.order_engine(it)), [Committed; 2]);
    assert_eq!(world.change_members(Some(5), None), RegistryConflict);
    assert_eq!(world.proposer_after(1, 1), None);
    assert_eq!(world.order_engine(Raft), Committed);
    world.step(ONE, START);
    assert_eq!(world.ledger(ONE).engine(), EngineState::Raft, "the order was withdrawn");
    assert_eq!(world.change_members(Some(5), None), Committed);
}

#[test]
fn the_switch_has_a_state_root_and_is_final() {
    let (mut world, ann, shop) = ordered();
    world.step(ONE, ValidatorStep::StartBft(ProposerTerm { proposer: 4, term: 5 }));
    assert_eq!(world.ledger(ONE).engine(), EngineState::BftOrdered, "no such member");
    let payment = world.payment(PaymentKind::Payment, ann, shop, 100);
    let batch = world.batch(ONE, BANK, &[Item::Pay((&payment).into())]);
    let header = world.block_with_step(ONE, vec![batch], vec![], Some(START)).header;
    let bft = world.ledger(ONE).bft().unwrap();
    assert!(header.has_state_root() && bft.since == header.height);
    assert_eq!([Raft, Bft].map(|it| world.order_engine(it)), [RegistryConflict, Committed]);
    world.step(ONE, START);
    assert_eq!(world.ledger(ONE).bft(), Some(bft));
    world.settle();
    assert_eq!(world.available(shop), 100);
}

/// If this hash changes, version 8 of the rules has changed.
#[test]
fn the_header_after_a_switch_and_a_new_proposer_never_changes() {
    let mut world = switched();
    world.proposer_after(1, 7);
    assert_eq!(
        world.tick(ONE).header.hash(&world.genesis.hash()).to_string(),
        "389ec07189b47e211dbad124f474fb0075841ddd4ab9ebfac24080a5c33a7b84"
    );
}

#[test]
fn the_proposer_is_one_of_at_least_four_members_and_its_term_grows_in_bounded_steps() {
    let mut world = switched();
    assert_eq!(world.proposer_after(1, 7), Some((1, 7)));
    assert_eq!(world.proposer_after(2, 0), Some((2, 8)));
    assert_eq!(world.change_members(None, Some(2)), RegistryConflict);
    assert_eq!(world.change_members(Some(4), Some(2)), Committed);
    assert_eq!(world.proposer_after(2, 20), Some((3, 9)), "the next one has taken over");
    assert_eq!(world.proposer_after(4, u64::MAX), Some((4, 9 + TERM_STEP_MAX)));
    let of_round = |round| world.ledger(ONE).validators().after(1, round);
    assert_eq!([0, 1, 2, 3, 4, u32::MAX].map(of_round), [1, 3, 4, 0, 1, 0]);
}

#[test]
fn after_a_restore_old_votes_do_not_count_and_repeated_heights_are_no_evidence() {
    let mut world = switched();
    let backup = world.ledgers.clone();
    let mut instances = BTreeSet::from([world.ledger(ONE).vote_scope().instance]);
    world.tick(ONE);
    let lost = world.tick(ONE).header;
    let of_headers = |world: &World, both: [Header; 2]| {
        world.ledger(ONE).check_evidence(&world.signed_twice((0, 0), both, SignedPair::Headers))
    };
    let awaiting = [1, 2].map(|proposer| {
        world.restore_from(&backup);
        assert_eq!(world.proposer_after(proposer, 6), Some((proposer, 6)));
        world.ledger(ONE).header().clone()
    });
    assert!(instances.insert(world.ledger(ONE).vote_scope().instance));
    assert_eq!(
        world.double_vote(0, 0).verify(&Epochs::default()),
        Err(EvidenceError::AwaitedEpoch)
    );
    for nonce in [1, 2] {
        world.restore_and_begin(&backup, nonce);
        assert!(instances.insert(world.ledger(ONE).vote_scope().instance));
        world.ledger(ONE).check_evidence(&world.double_vote(0, 0)).unwrap();
    }
    assert_eq!(of_headers(&world, awaiting), Err(EvidenceError::AwaitedEpoch));
    let kept = world.ledger(ONE).header().clone();
    assert_eq!(kept.height, lost.height);
    assert!(matches!(of_headers(&world, [kept.clone(), lost]), Err(EvidenceError::Lost(_))));
    let other_chain = Header { chain: TWO, ..kept };
    assert_eq!(of_headers(&world, [kept.clone(), other_chain]), Err(EvidenceError::OtherChain));
    of_headers(&world, [Header { state_root: Hash::ZERO, ..kept }, kept]).unwrap();
}

#[test]
fn evidence_is_verified_from_the_genesis_also_after_its_validator_is_removed() {
    let mut world = switched();
    world.change_members(Some(4), Some(3));
    let successions = &world.ledger(ONE).validators().successions;
    let holds = |(validator, key), successions: &[_], genesis: &Genesis| {
        let (evidence, successions) = (world.double_vote(validator, key), successions.to_vec());
        let text = EvidenceProof { evidence, successions, shape: None }.to_json().unwrap();
        EvidenceProof::from_json(&text).unwrap().verify(genesis, &Epochs::default()).is_ok()
    };
    for signer in [(0, 0), (3, 3), (4, 4)] {
        assert!(holds(signer, successions, &world.genesis), "{signer:?}");
    }
    for signer @ (validator, key) in [(1, 0), (0, 4), (4, 0), (5, 5)] {
        assert!(!holds(signer, successions, &world.genesis), "{signer:?}");
        world.ledger(ONE).check_evidence(&world.double_vote(validator, key)).unwrap_err();
    }
    assert!(!holds((4, 4), &successions[1..], &world.genesis));
    assert!(!holds((0, 0), &[], &World::new(1).genesis));
}

#[test]
fn a_body_beyond_the_limits_of_an_honest_proposer_is_found() {
    let (mut world, ann, shop) = scene();
    let record = (&world.payment(PaymentKind::Payment, ann, shop, 1)).into();
    let fits = |counts: &[usize], bytes| {
        let batch =
            |count: &usize| Batch { payments: vec![record; *count], ..Batch::empty(ONE, BANK) };
        let body = Body { batches: counts.iter().map(batch).collect(), ..Body::default() };
        check_body_limits(&body, bytes).is_ok()
    };
    assert!(fits(&[], 12) && fits(&[8_191, 1], 1 << 20) && fits(&[8_192], 2 << 20));
    assert!(!fits(&[0], 200) && !fits(&[8_192, 1], 1 << 20) && !fits(&[1, 1], 2 << 20));
}

#[test]
fn a_proposer_with_an_institutions_key_breaks_nothing_by_changing_any_byte_of_a_body() {
    let (mut world, ann, shop) = ordered();
    world.step(ONE, START);
    world.pay(ONE, PaymentKind::Payment, ann, shop, 100);
    let (before, refund) = (world.ledgers.clone(), refund_of_last(&world, ONE));
    let first = world.bodies[&ONE].len();
    for (kind, debit, credit, terms) in [
        (PaymentKind::Payment, ann, shop, keyed("order")),
        (PaymentKind::Payment, ann, shop, terms(Purpose::Hold { duration_ms: 1_000 })),
        (PaymentKind::Refund, shop, ann, refund),
    ] {
        let payment = world.payment(kind, debit, credit, 10);
        world.send(ONE, &payment, &terms);
    }
    world.order_validators(ONE, change(ONE, Some(4), Some(3)));
    world.proposer_after(1, 6);
    let mut books: Vec<_> = before.values().map(Ledger::books).collect();
    let (cluster, key, mut committed) = (world.genesis.hash(), institution_key(BANK), 0);
    let bodies = world.bodies[&ONE][first..].iter();
    for (mut bytes, at) in bodies.flat_map(|it| (0..it.len()).map(|at| (it.clone(), at))) {
        bytes[at] ^= [0x01, 0x02, 0xff][at % 3];
        let Ok(mut body) = decode_exact::<Body>(&bytes) else { continue };
        let signed: Vec<_> = body.batches.drain(..).map(|it| it.signed(&cluster, &key)).collect();
        body.batches = [&signed[..], &[Batch::empty(ONE, BANK)], &signed].concat();
        let mut ledger = before[&ONE].clone();
        let receipts = ledger.execute(&body, Hash::ZERO).outcomes.receipts;
        let executed = receipts.iter().filter(|it| it.code.is_committed() && !it.replay).count();
        assert!(executed <= 1 && ledger.validators().is_member(ledger.bft().unwrap().proposer));
        committed += executed;
        ledger.validate().unwrap();
        books[0] = ledger.books();
        check_books(&books).unwrap();
    }
    assert!(committed > 100, "{committed}");
}
