//! Chains change their validators, and peers and proofs follow.

use tributary_chain::certificate::Vote;
use tributary_chain::channel::DELIVERY_BYTES_MAX;
use tributary_chain::operation::{INSTITUTION_KEYS_MAX, InstitutionEntry, RegistryChange};
use tributary_chain::succession::{
    ChangeValidators, NewValidator, SUCCESSIONS_BYTES_MAX, Succession, ValidatorChange,
    ValidatorOrder, ValidatorStep,
};
use tributary_chain::{CertificateError, Delivery, InboxError};
use tributary_ledger::Validators;
use tributary_types::{Encode as _, InstitutionId, PublicKey};

use super::*;

pub(super) fn change(chain: ChainId, add: Option<u16>, remove: Option<u16>) -> ValidatorOrder {
    let add = add.map(|number| NewValidator { number, key: validator_key(chain, number).public() });
    ValidatorOrder::Change(ValidatorChange { add, remove })
}

impl World {
    fn validators(&self, chain: ChainId) -> Validators {
        self.ledger(chain).validators().clone()
    }

    pub(super) fn order_validators(
        &mut self,
        chain: ChainId,
        order: ValidatorOrder,
    ) -> OutcomeCode {
        self.act(chain, Action::ChangeValidators(ChangeValidators { chain, order }))
    }

    pub(super) fn step(&mut self, chain: ChainId, step: ValidatorStep) {
        self.block_with_step(chain, Vec::new(), Vec::new(), Some(step));
        self.restart(chain);
    }

    pub(super) fn decide(&mut self, chain: ChainId) {
        self.step(chain, ValidatorStep::Decide(self.validators(chain).revision));
    }

    /// The next set, signed by the first `count` members.
    fn succession(&self, chain: ChainId, count: usize) -> Succession {
        let now = self.validators(chain);
        let (next, _) = now.next().unwrap();
        let hash = Succession::signing_hash(&self.genesis.hash(), chain, &next);
        let vote =
            |(index, number): (u16, &u16)| Vote::sign(index, &validator_key(chain, *number), &hash);
        Succession { next, votes: (0..).zip(&now.numbers).take(count).map(vote).collect() }
    }

    pub(super) fn carry_out_change(&mut self, chain: ChainId) {
        while self.validators(chain).change.is_some() {
            self.decide(chain);
            let succession = self.succession(chain, self.validators(chain).set.quorum());
            self.step(chain, ValidatorStep::Switch(succession));
        }
    }

    fn replace_oldest(&mut self, chain: ChainId) -> OutcomeCode {
        let now = self.validators(chain);
        let code = self
            .order_validators(chain, change(chain, Some(now.next_number), Some(now.numbers[0])));
        self.carry_out_change(chain);
        code
    }

    /// Returns how many validators were replaced.
    fn replace_until_refused(&mut self, chain: ChainId) -> u16 {
        let mut count = 0;
        while self.order_validators(chain, change(chain, Some(count + 3), Some(count))) == Committed
        {
            for _ in 0..2 {
                let now = self.validators(chain);
                let switch = ValidatorStep::Switch(self.succession(chain, now.set.quorum()));
                for step in [ValidatorStep::Decide(now.revision), switch] {
                    self.block_with_step(chain, Vec::new(), Vec::new(), Some(step));
                }
            }
            count += 1;
        }
        count
    }
}

#[test]
fn money_and_proofs_pass_between_chains_that_have_replaced_all_validators() {
    let (mut world, ann, shop) = scene();
    world.pay(ONE, PaymentKind::Payment, ann, shop, 300);
    let refund = refund_of_last(&world, ONE);
    for chain in [ONE, HF, ONE, HF, ONE, HF] {
        assert_eq!(world.replace_oldest(chain), Committed);
    }
    assert_eq!(world.validators(ONE).numbers, [3, 4, 5]);
    assert_eq!(world.ledger(ONE).validators_view().uninformed, [TWO, THREE, HF]);
    assert_eq!(world.delivery(ONE, HF).certificate.successions.len(), 6);
    world.settle();
    assert_eq!(world.available(shop), 300);
    assert_eq!(world.ledger(ONE).validators_view().uninformed, []);
    assert_eq!(world.delivery(ONE, HF).certificate.successions, []);

    world.pay(ONE, PaymentKind::Payment, ann, shop, 1);
    let mut proof = outcome_proof(&world, ONE, 0).unwrap();
    proof.verify(&world.genesis).unwrap_err();
    proof.certificate.successions = world.validators(ONE).successions;
    let text = proof.to_json().unwrap();
    tributary_ledger::OutcomeProof::from_json(&text).unwrap().verify(&world.genesis).unwrap();
    proof.certificate.successions.remove(2);
    proof.verify(&world.genesis).unwrap_err();

    // The payment's proof is of the first validators, also after its payer has moved.
    for chain in [ONE, TWO] {
        let back = world.payment(PaymentKind::Refund, shop, ann, 100);
        assert!(matches!(world.follow(chain, &back, &refund).1, Committed | AwaitingFunds));
        world.relay();
        world.move_slots(slots(0, 0, TWO));
    }
    assert_eq!(world.balance(TWO, ann), "899");
    world.books();
}

#[test]
fn a_chain_that_is_added_later_learns_the_present_validators_of_all() {
    let (mut world, ann, shop) = scene();
    [ONE, HF].into_iter().for_each(|chain| assert_eq!(world.replace_oldest(chain), Committed));
    world.relay();
    assert_eq!(world.order(adding(NEW)), Committed);
    world.start(NEW);
    world.relay();
    world.move_slots(slots(0, 0, NEW));
    let payment = world.payment(PaymentKind::Payment, ann, shop, 5);
    assert_eq!(world.follow(NEW, &payment, &None), (NEW, Committed, false));
    world.settle();
    assert_eq!(world.available(shop), 5);
}

#[test]
fn a_peer_believes_only_what_the_set_before_has_signed_and_never_goes_back() {
    let (mut world, ..) = scene();
    let old = world.delivery(ONE, HF);
    world.replace_oldest(ONE);
    let real = world.delivery(ONE, HF);
    let mut refused = |spoil: &dyn Fn(&mut Vec<Succession>)| {
        let mut forged = real.clone();
        spoil(&mut forged.certificate.successions);
        let result = world.deliver(HF, forged);
        assert!(matches!(result, Err(InboxError::Certificate(_))), "{result:?}");
    };
    refused(&Vec::clear);
    refused(&|all| drop(all.remove(0)));
    refused(&|all| all[0].votes.truncate(1));
    refused(&|all| all[0].votes[1] = all[0].votes[0]);
    refused(&|all| all[1].votes[0].signature = all[0].votes[0].signature);
    world.deliver(HF, real).unwrap();
    let result = world.deliver(HF, old);
    assert!(matches!(result, Err(InboxError::Certificate(CertificateError::WrongSet { .. }))));
}

#[test]
fn a_succession_holds_for_one_chain_only() {
    let (mut world, ..) = scene();
    world.order_validators(ONE, change(ONE, Some(3), None));
    let (succession, before) = (world.succession(ONE, 2), world.validators(ONE).set);
    succession.verify(&world.genesis.hash(), ONE, &before).unwrap();
    succession.verify(&world.genesis.hash(), TWO, &before).unwrap_err();
    succession.verify(&before.hash(), ONE, &before).unwrap_err();
}

#[test]
fn a_peer_with_older_rules_waits_for_its_upgrade() {
    let mut world = World::new(1);
    world.upgrade(ONE, 7);
    world.replace_oldest(ONE);
    assert_eq!(world.carry(ONE, HF), Err(InboxError::OldRules));
    assert_eq!(world.order_validators(HF, change(HF, Some(3), None)), Malformed);
    world.upgrade(HF, 7);
    world.carry(ONE, HF).unwrap();
}

#[test]
fn a_step_that_does_not_fit_changes_nothing() {
    let (mut world, ..) = scene();
    world.order_validators(ONE, change(ONE, Some(3), None));
    let check = |world: &mut World, step| {
        let before = world.validators(ONE);
        world.step(ONE, step);
        assert_eq!(world.validators(ONE), before);
    };
    let (aborted, revision) = (world.succession(ONE, 2), world.validators(ONE).revision);
    check(&mut world, ValidatorStep::Switch(aborted.clone()));
    assert_eq!(world.order_validators(ONE, ValidatorOrder::Abort(3)), Committed);
    world.order_validators(ONE, change(ONE, Some(4), None));
    check(&mut world, ValidatorStep::Decide(revision));
    world.decide(ONE);
    assert_eq!(world.order_validators(ONE, ValidatorOrder::Abort(4)), RegistryConflict);
    check(&mut world, ValidatorStep::Switch(aborted));
    let without_quorum = world.succession(ONE, 1);
    check(&mut world, ValidatorStep::Switch(without_quorum));
    world.carry_out_change(ONE);
    assert_eq!(world.validators(ONE).numbers, [0, 1, 2, 4]);
}

#[test]
fn wrong_orders_are_refused_and_repeated_ones_change_nothing() {
    let (mut world, ..) = scene();
    let with_key = |key| {
        ValidatorOrder::Change(ValidatorChange {
            add: Some(NewValidator { number: 3, key }),
            remove: None,
        })
    };
    let order = ChangeValidators { chain: ONE, order: change(ONE, Some(3), Some(0)) };
    assert_eq!(world.act_as(ONE, OTHER, Action::ChangeValidators(order)), Unauthorized);
    assert_eq!(world.act(TWO, Action::ChangeValidators(order)), WrongChain);
    for (order, code) in [
        (with_key(PublicKey::from_bytes([0; 32])), WeakKey),
        (with_key(validator_key(ONE, 1).public()), RegistryConflict),
        (change(ONE, Some(4), None), RegistryConflict),
        (change(ONE, None, Some(3)), RegistryConflict),
        (order.order, Committed),
        (order.order, Committed),
        (change(ONE, None, Some(1)), RegistryConflict),
        (ValidatorOrder::Abort(2), Committed),
    ] {
        assert_eq!(world.order_validators(ONE, order), code, "{order:?}");
    }
    assert_eq!(world.validators(ONE).revision, 1);
    world.carry_out_change(ONE);
    for repeated in [order.order, change(ONE, None, Some(1)), change(ONE, None, Some(2))] {
        assert_eq!(world.order_validators(ONE, repeated), Committed);
        world.carry_out_change(ONE);
    }
    assert_eq!(world.order_validators(ONE, change(ONE, None, Some(3))), RegistryConflict);
    assert_eq!(world.order_validators(ONE, change(ONE, Some(0), None)), RegistryConflict);
    assert_eq!(world.validators(ONE).numbers, [3]);
}

#[test]
fn more_than_a_hundred_replacements_fit_a_delivery() {
    let mut world = World::upgraded(1, Parameters::default());
    let count = world.replace_until_refused(ONE);
    assert!(count > 100, "{count}");
    let Certificate { successions, .. } = world.delivery(ONE, HF).certificate;
    assert!(successions.to_bytes().len() <= SUCCESSIONS_BYTES_MAX);
    world.carry(ONE, HF).unwrap();
}

#[test]
fn a_full_delivery_has_room_for_the_most_successions() {
    let mut world = World::upgraded(1, Parameters::default());
    world.replace_until_refused(HF);
    // Each is a message of 2 KiB.
    let register = |number: u32| {
        let key = |index| institution_key(InstitutionId::new(number << 8 | index)).public();
        Action::Register(RegistryChange::Institution(InstitutionEntry {
            id: InstitutionId::new(number),
            name: format!("bank-{number}").parse().unwrap(),
            keys: (0..).take(INSTITUTION_KEYS_MAX).map(key).collect(),
            operator: false,
        }))
    };
    let items: Vec<_> = (100..600).map(|it| Item::Do(world.operation(register(it)))).collect();
    for part in items.chunks(100) {
        assert!(world.submit(HF, part).iter().all(|receipt| receipt.code == Committed));
    }

    let of_ledger = world.delivery(HF, ONE);
    let (after, through) = (world.received(ONE, HF), of_ledger.leaf.sent_sequence);
    let slice = world.ledger(HF).messages_through(ONE, after, through).unwrap();
    let of_node = Delivery { messages: slice.messages, tail: slice.tail, ..of_ledger.clone() };
    for delivery in [&of_ledger, &of_node] {
        let bytes = delivery.to_bytes().len();
        assert!(!delivery.tail.is_empty(), "all messages fit");
        assert!((DELIVERY_BYTES_MAX - (16 << 10)..=DELIVERY_BYTES_MAX).contains(&bytes), "{bytes}");
    }
    world.deliver(ONE, of_node).unwrap();
    world.carry(HF, ONE).unwrap();
    assert_eq!(world.received(ONE, HF), through);
}

#[test]
fn a_faulty_quorum_that_changes_its_set_without_end_does_not_fill_its_peer() {
    let mut world = World::upgraded(1, Parameters::default());
    let (cluster, keys) = (world.genesis.hash(), world.validators(ONE).set.keys().to_vec());
    let sign =
        |hash| [0, 1].map(|index| Vote::sign(index, &validator_key(ONE, index), &hash)).to_vec();
    let succession = |version| {
        let next = ValidatorSet::new(version, keys.clone()).unwrap();
        Succession { votes: sign(Succession::signing_hash(&cluster, ONE, &next)), next }
    };
    let sizes = [0, 1, 2, 3].map(|round| {
        let successions: Vec<_> = (1..=250).map(|it| succession(250 * round + it)).collect();
        let mut delivery = world.delivery(ONE, HF);
        delivery.header.height = tributary_types::BlockHeight::new(100 + round);
        delivery.header.validator_set = successions[249].next.hash();
        delivery.certificate =
            Certificate { votes: sign(delivery.header.hash(&cluster)), successions };
        world.deliver(HF, delivery).unwrap();
        world.all_pages(HF).to_bytes().len()
    });
    assert!(sizes[1] - sizes[0] > 20_000 && sizes[3] - sizes[2] < 100, "{sizes:?}");
}
