//! An account with two of three signers pays, moves, and has its keys changed and reset.

use tributary_chain::AccountStatus;
use tributary_chain::record::DocumentFingerprint;
use tributary_chain::signers::SignersChange::{self, *};
use tributary_chain::signers::{
    JointSignature, KeyReset, KeySignature, SEVERAL_SIGNERS, Signers, SignersOrder, joint_message,
};
use tributary_types::{Hash, PublicKey, TimeMs};

use super::*;
use crate::harness::owner_key;

const DELAY_MS: u64 = 20_000;
/// Longer than a chain keeps any key beyond the id window.
const VALID_MS: u64 = 120_000;

fn signers(keys: &[u8], threshold: u16, reset_delay_ms: Option<u64>) -> Signers {
    Signers {
        keys: keys.iter().map(|it| owner_key(*it).public()).collect(),
        threshold,
        reset_delay_ms,
    }
}

fn signatures(keys: &[u8], message: Hash) -> Vec<KeySignature> {
    keys.iter().map(|it| KeySignature::new(&owner_key(*it), &message)).collect()
}

fn request() -> SignersChange {
    RequestReset(KeyReset {
        signers: signers(&[9], 1, None),
        document: DocumentFingerprint::from_bytes([7; 32]),
    })
}

struct Scene {
    world: World,
    acme: AccountId,
    shop: AccountId,
    chain: ChainId,
}

impl Scene {
    /// Only the account's chain has version 8.
    fn new() -> Self {
        let (mut world, acme, shop) = scene();
        world.upgrade(ONE, 8);
        let mut scene = Self { world, acme, shop, chain: ONE };
        assert_eq!(scene.change(BANK, Set(signers(&[1, 2, 3], 2, Some(DELAY_MS))), &[]), Committed);
        scene
    }

    fn version(&self) -> u64 {
        self.world.ledger(self.chain).signers(self.acme).map_or(0, |it| it.version)
    }

    fn order(&self, change: SignersChange, keys: &[u8]) -> Action {
        let version = self.version();
        let order = SignersOrder { account: self.acme, version, change, signatures: Vec::new() };
        let signatures = signatures(keys, order.signing_hash(&self.world.genesis.hash()));
        Action::ChangeSigners(Box::new(SignersOrder { signatures, ..order }))
    }

    fn change(&mut self, sender: InstitutionId, change: SignersChange, keys: &[u8]) -> OutcomeCode {
        self.world.restart(self.chain);
        self.world.advance(1);
        self.world.act_as(self.chain, sender, self.order(change, keys))
    }

    fn request_reset(&mut self) -> TimeMs {
        assert_eq!(self.change(BANK, request(), &[]), Committed);
        self.world.ledger(self.chain).signers(self.acme).unwrap().reset.unwrap().allowed_from
    }

    fn signed(&mut self, mut terms: Terms, keys: &[u8]) -> (Payment, Terms) {
        let payment = self.world.payment(PaymentKind::Payment, self.acme, self.shop, 10);
        let expires = self.world.now.plus_ms(VALID_MS);
        let message = joint_message(
            &self.world.genesis.hash(),
            BANK,
            &(&payment).into(),
            &terms,
            (self.version(), expires),
        );
        terms.joint_signature =
            Some(Box::new(JointSignature { expires, signatures: signatures(keys, message) }));
        (payment, terms)
    }

    /// Under a new id. Returns the code, and whether it is a replay.
    fn send(&mut self, (payment, terms): (Payment, Terms)) -> (OutcomeCode, bool) {
        let payment = Payment { id: self.world.id(), ..payment };
        let (_, code, is_replay) = self.world.follow(self.chain, &payment, &Some(terms));
        (code, is_replay)
    }

    fn pay(&mut self, key: &str, keys: &[u8]) -> OutcomeCode {
        let signed = self.signed(keyed(key).unwrap(), keys);
        self.send(signed).0
    }
}

#[test]
fn a_payment_needs_two_different_signers_and_pays_once() {
    let mut scene = Scene::new();
    assert!(!SEVERAL_SIGNERS.is_point());
    assert_eq!(
        scene.world.pay(ONE, PaymentKind::Payment, scene.acme, scene.shop, 1).code,
        OwnerSignatureMissing
    );
    assert_eq!(scene.pay("a", &[1]), OwnerSignatureMissing);
    assert_eq!([scene.pay("a", &[1, 1]), scene.pay("a", &[1, 9])], [OwnerSignatureInvalid; 2]);
    let (payment, terms) = scene.signed(keyed("a").unwrap(), &[3, 1]);
    let mut extended = terms.clone();
    extended.joint_signature.as_mut().unwrap().expires = scene.world.now.plus_ms(VALID_MS + 1);
    let window_ms = Parameters::default().id_window_back_ms;
    let kept_for = |text, keep_ms| {
        (payment, Terms { key: Some(CallerKey::new(text, keep_ms)), ..terms.clone() })
    };
    for altered in [
        (Payment { amount: amount(11), ..payment }, terms.clone()),
        (payment, Terms { purpose: Purpose::Hold { duration_ms: 1 }, ..terms.clone() }),
        (payment, extended),
        kept_for("b", DAY_MS),
        kept_for("a", window_ms + VALID_MS - 1),
        scene.signed(Terms::default(), &[1, 2]),
    ] {
        assert_eq!(scene.send(altered), (OwnerSignatureInvalid, false));
    }
    let shortest = kept_for("a", window_ms + VALID_MS);
    assert_eq!(
        [(); 2].map(|()| scene.send(shortest.clone())),
        [(Committed, false), (Committed, true)]
    );
    scene.world.advance(window_ms + 2 * VALID_MS);
    while scene.world.tick(ONE).header.time < scene.world.now {}
    assert_eq!(scene.send(shortest), (OwnerSignatureInvalid, false));
    assert_eq!(scene.world.balance(ONE, scene.acme), "990");
}

#[test]
fn only_the_signers_change_themselves_and_no_old_order_comes_back() {
    let mut scene = Scene::new();
    let other = Set(signers(&[1, 2], 2, None));
    assert_eq!(scene.change(BANK, other.clone(), &[1]), OwnerSignatureMissing);
    for impossible in [
        Signers::single(SEVERAL_SIGNERS),
        signers(&[], 0, None),
        signers(&[1], 0, None),
        signers(&[1], 2, None),
        signers(&[1, 1], 2, None),
        signers(&[1], 1, Some(0)),
    ] {
        assert_eq!(scene.change(BANK, Set(impossible), &[1, 2]), Malformed);
    }
    assert_eq!(
        scene.change(BANK, Set(Signers::single(PublicKey::from_bytes([0; 32]))), &[1, 2]),
        WeakKey
    );
    let held_back = scene.order(Set(signers(&[3], 1, None)), &[1, 2]);
    let from = scene.request_reset();
    let (payment, terms) = scene.signed(keyed("old").unwrap(), &[1, 2]);
    assert_eq!(scene.change(BANK, other, &[1, 2]), Committed);
    assert_eq!(scene.world.send_as(OTHER, ONE, &payment, &Some(terms.clone())).code, Unauthorized);
    assert_eq!(scene.send((payment, terms)), (OwnerSignatureInvalid, false));
    scene.world.advance(DELAY_MS);
    assert_eq!(
        [scene.world.act(ONE, held_back), scene.change(BANK, CompleteReset(from), &[])],
        [StatusConflict; 2]
    );
    assert_eq!(scene.change(BANK, request(), &[]), Unauthorized);
    assert_eq!(
        [scene.pay("a", &[1, 3]), scene.pay("a", &[1, 2])],
        [OwnerSignatureInvalid, Committed]
    );
}

#[test]
fn a_reset_waits_and_ends_by_one_objection_through_any_institution_or_by_a_restore() {
    let mut scene = Scene::new();
    [HF, TWO, THREE].into_iter().for_each(|chain| scene.world.upgrade(chain, 8));
    assert_eq!(scene.change(OTHER, request(), &[]), Unauthorized);
    let first = scene.request_reset();
    assert_eq!(scene.change(BANK, request(), &[]), StatusConflict);
    assert_eq!(scene.change(BANK, CompleteReset(first), &[]), Unauthorized);
    assert_eq!(scene.change(OTHER, WithdrawReset(first), &[]), Unauthorized);
    assert_eq!(scene.change(OTHER, ObjectToReset(first), &[9]), OwnerSignatureInvalid);
    let backup = scene.world.ledgers.clone();
    assert_eq!(scene.change(OTHER, ObjectToReset(first), &[3]), Committed);
    scene.world.advance(DELAY_MS);
    assert_eq!(scene.change(BANK, CompleteReset(first), &[]), StatusConflict);
    scene.world.restore_and_begin(&backup, 1);
    assert_eq!(scene.change(BANK, CompleteReset(first), &[]), Unauthorized);
    assert_eq!(scene.change(BANK, WithdrawReset(first), &[]), Committed);

    let second = scene.request_reset();
    assert_eq!(scene.change(OTHER, ObjectToReset(first), &[3]), StatusConflict);
    scene.world.advance(DELAY_MS);
    assert_eq!(scene.change(BANK, CompleteReset(second), &[]), Committed);
    assert_eq!([scene.pay("a", &[1, 2]), scene.pay("a", &[9])], [OwnerSignatureInvalid, Committed]);
    assert_eq!(
        scene.world.ledger(ONE).account(&scene.acme).unwrap().owner,
        Some(owner_key(9).public())
    );
}

#[test]
fn signers_and_their_reset_move_only_to_a_chain_that_knows_them() {
    let mut scene = Scene::new();
    let paid = scene.signed(keyed("a").unwrap(), &[1, 2]);
    assert_eq!(scene.send(paid.clone()), (Committed, false));
    let from = scene.request_reset();
    assert_eq!(scene.world.order(moving(slots(0, 0, TWO), u32::MAX)), Committed);
    for is_upgraded in [false, true] {
        for _ in 0..12 {
            scene.world.advance(2_000);
            scene.world.chains().into_iter().for_each(|chain| drop(scene.world.tick(chain)));
            scene.world.relay();
        }
        let has_them = [ONE, TWO].map(|it| scene.world.ledger(it).signers(scene.acme).is_some());
        assert_eq!(has_them, [!is_upgraded, is_upgraded]);
        scene.world.upgrade(TWO, 8);
    }
    scene.chain = TWO;
    assert_eq!(scene.send(paid), (Committed, true));
    assert_eq!([scene.pay("b", &[1]), scene.pay("b", &[2, 3])], [OwnerSignatureMissing, Committed]);
    assert_eq!(scene.change(OTHER, ObjectToReset(from), &[1]), Committed);
}

#[test]
fn the_largest_rows_move_in_several_messages_and_go_with_their_accounts() {
    let mut scene = Scene::new();
    scene.world.upgrade(TWO, 8);
    let accounts: Vec<_> = (0..320).map(|number| user(number, 0)).collect();
    scene.world.open_all(ONE, &accounts);
    let most = signers(&(1..=32).collect::<Vec<_>>(), 32, None);
    let set = |&account: &AccountId| {
        let order =
            SignersOrder { account, version: 0, change: Set(most.clone()), signatures: Vec::new() };
        Item::Do(scene.world.operation(Action::ChangeSigners(Box::new(order))))
    };
    let orders: Vec<_> = accounts.iter().map(set).collect();
    orders.chunks(64).for_each(|part| drop(scene.world.submit(ONE, part)));
    scene.world.move_slots(slots(0, 0, TWO));
    scene.world.advance(2_000);
    assert_eq!(scene.world.set_account(TWO, accounts[0], AccountStatus::Closed), Committed);
    let rows =
        |chain| scene.world.ledger(chain).capacity(scene.world.now).signers.unwrap().all.used;
    assert_eq!([ONE, TWO].map(rows), [0, 320]);
}

#[test]
fn an_account_that_a_return_reopens_still_needs_signatures() {
    for keeps_signers in [true, false] {
        let (mut world, acme, shop) = scene();
        let redeem = world.payment(PaymentKind::Redeem, acme, world.issuer(ONE), 1_000);
        assert_eq!(world.send(ONE, &redeem, &None).code, Committed);
        let proof = refund_of_last(&world, ONE);
        [HF, TWO, THREE].into_iter().for_each(|chain| world.upgrade(chain, 9));
        world.upgrade(ONE, if keeps_signers { 9 } else { 8 });
        let mut scene = Scene { world, acme, shop, chain: ONE };
        let set = || Set(signers(&[1, 2, 3], 2, Some(DELAY_MS)));
        assert_eq!(scene.change(BANK, set(), &[]), Committed);
        scene.request_reset();
        assert_eq!(scene.world.set_account(ONE, acme, AccountStatus::Closed), Committed);
        scene.world.move_slots(slots(0, 0, TWO));
        scene.chain = TWO;
        // Later ids need no question to the former owner.
        scene.world.advance(Parameters::default().id_window_ahead_ms + 1_000);

        let issue = return_of(&mut scene.world, &redeem);
        assert_eq!(scene.world.follow(TWO, &issue, &proof).1, Committed);
        assert_eq!(scene.world.set_account(TWO, acme, AccountStatus::Open), Committed);
        if !keeps_signers {
            assert_eq!(scene.pay("a", &[1, 2]), OwnerSignatureMissing);
            assert_eq!(scene.change(BANK, set(), &[]), Committed);
        }
        assert_eq!(scene.change(BANK, set(), &[]), OwnerSignatureMissing);
        assert_eq!(scene.world.ledger(TWO).signers(acme).unwrap().reset, None);
        assert_eq!(scene.pay("b", &[1, 2]), Committed);
    }
}

#[test]
fn a_rebooking_needs_the_signatures_of_its_account() {
    let (mut world, acme, shop) = scene();
    world.upgrade(ONE, 9);
    let backup = world.ledgers.clone();
    let redeem = world.payment(PaymentKind::Redeem, acme, world.issuer(ONE), 10);
    assert_eq!(world.send(ONE, &redeem, &None).code, Committed);
    let proof = refund_of_last(&world, ONE).unwrap();
    world.restore_and_begin(&backup, 1);
    let mut scene = Scene { world, acme, shop, chain: ONE };
    assert_eq!(scene.change(BANK, Set(signers(&[1], 1, None)), &[]), Committed);
    assert_eq!(scene.send((redeem, proof)).0, OwnerSignatureMissing);
}
