//! A member is suspended, or leaves its accounts to a successor.

mod pay_outs;
mod quorums;

use tributary_chain::AccountStatus;
use tributary_chain::membership::Departure;
use tributary_chain::operation::SetStatus;
use tributary_chain::record::{AddDocument, DocumentFingerprint, RecordSubject};

use super::*;
use crate::harness::transactions::{on_credit, set_credit, transaction, write_off};

fn removal(institution: InstitutionId, successor: InstitutionId) -> AdminAction {
    CharterChange::Remove(Departure {
        institution,
        name: keys_of(institution).member.name,
        successor,
    })
    .into()
}

fn resolve_version_9(world: &mut World, chains: &[ChainId]) {
    for &chain in chains {
        let set = AdminAction::SetRules(SetRules { chain, version: 9, limits: None });
        assert_eq!(world.resolve(&set, &[BANK, THIRD]), Committed);
    }
    world.relay();
}

/// Ann and the shop of the first bank, and Bob of the other one, on chain two.
fn customers() -> (World, [AccountId; 3]) {
    let mut world = World::chartered();
    let (shop, ann) = (world.open_merchant("shop", float(0, 0)), world.open("ann", ONE, 100));
    let bob = world.user_of(OTHER, "bob", TWO);
    assert_eq!(world.act_as(TWO, OTHER, opening(bob)), Committed);
    assert_eq!(world.pays(OTHER, TWO, AccountId::issuer(OTHER, GBP, TWO), bob, 100), Committed);
    (world, [ann, shop, bob])
}

fn opening(account: AccountId) -> Action {
    Action::OpenAccount(OpenAccount { account, asset: GBP, owner: None })
}

impl World {
    fn pays(
        &mut self,
        sender: InstitutionId,
        chain: ChainId,
        from: AccountId,
        to: AccountId,
        minor: u128,
    ) -> OutcomeCode {
        let payment = self.payment(PaymentKind::between(from, to), from, to, minor);
        self.send_as(sender, chain, &payment, &None).code
    }
}

#[test]
fn a_suspended_member_neither_pays_nor_is_paid_and_money_under_way_returns() {
    let (mut world, [ann, shop, bob]) = customers();
    let earlier = world.payment(PaymentKind::Payment, ann, shop, 10);
    assert_eq!(world.send(ONE, &earlier, &None).code, Committed);
    let hold = world.payment(PaymentKind::Payment, bob, shop, 30);
    assert_eq!(
        world.send_as(OTHER, TWO, &hold, &terms(Purpose::Hold { duration_ms: DAY_MS })).code,
        Held
    );
    let suspend = CharterChange::Suspend(BANK).into();
    assert_eq!(world.resolve(&suspend, &[OTHER]), Unauthorized);
    assert_eq!(world.resolve(&suspend, &[OTHER, THIRD]), Committed);
    world.carry_each(&[(HF, ONE)]);
    assert!(world.pays(OTHER, TWO, bob, ann, 5).is_pending());
    world.relay();
    world.restart(ONE);
    assert_eq!([world.balance(ONE, ann), world.balance(TWO, bob)], ["90", "100"]);

    assert!(world.send(ONE, &earlier, &None).replay);
    assert_eq!(world.pays(BANK, ONE, ann, bob, 1), Unauthorized);
    assert_eq!(world.pays(BANK, TWO, world.issuer(TWO), bob, 1), Unauthorized);
    assert_eq!(world.act(ONE, opening(world.user("new", ONE))), Unauthorized);
    assert_eq!(world.pays(OTHER, TWO, bob, shop, 1), CreditAccountFrozen);
    let void = Payment { id: world.id(), ..hold };
    assert_eq!(world.send(TWO, &void, &terms(Purpose::Void(hold.id))).code, Voided);
    assert_eq!(world.try_proposing(OTHER, &CharterChange::Suspend(THIRD).into()), Malformed);
    assert_eq!(world.try_proposing(BANK, &slot_to(TWO)), Unauthorized);
    assert_eq!(world.try_proposing(OTHER, &removal(THIRD, BANK)), RegistryConflict);
    assert_eq!(world.resolve(&add_key(BANK, key(50).public()), &[BANK]), Committed);

    assert_eq!(world.resolve(&CharterChange::Reinstate(BANK).into(), &[BANK, THIRD]), Committed);
    world.relay();
    assert_eq!(
        [world.pays(OTHER, TWO, bob, shop, 1), world.pays(BANK, ONE, ann, shop, 1)],
        [Committed; 2]
    );
}

#[test]
fn a_removal_needs_the_successor_and_waits_unless_the_leaver_agrees() {
    let (mut world, remove) = (World::chartered(), removal(THIRD, OTHER));
    assert_eq!(world.try_proposing(BANK, &removal(THIRD, THIRD)), RegistryConflict);
    assert_eq!(world.resolve(&remove, &[BANK, THIRD]), Unauthorized);
    world.advance(RECOVERY_MS);
    assert_eq!(world.resolve(&remove, &[BANK, OTHER]), Unauthorized);
    world.advance(RECOVERY_MS);
    assert_eq!(world.enact(&remove), Committed);
    assert_eq!(world.try_proposing(BANK, &removal(OTHER, BANK)), Malformed);
    assert_eq!(
        world.try_proposing(BANK, &CharterChange::Recover(keys_of(THIRD)).into()),
        RegistryConflict
    );

    let mut world = World::chartered();
    let unanimous = CharterChange::Amend(requirements(ActionClass::Members, 3, 0)).into();
    assert_eq!([world.resolve(&unanimous, &ALL), world.resolve(&remove, &ALL)], [Committed; 2]);
    assert_eq!(
        world.ledger(HF).charter().unwrap().requirements.of(ActionClass::Members).threshold,
        2
    );
}

#[test]
fn only_the_successor_empties_and_closes_the_accounts_and_it_begins_nothing_new() {
    let (mut world, [ann, shop, bob]) = customers();
    let (hold, holding) = (
        world.payment(PaymentKind::Payment, ann, shop, 30),
        terms(Purpose::Hold { duration_ms: DAY_MS }),
    );
    assert_eq!(world.send(ONE, &hold, &holding).code, Held);
    assert_eq!(world.pays(OTHER, TWO, bob, shop, 7), Committed);
    assert_eq!(world.resolve(&removal(BANK, THIRD), &[BANK, THIRD]), Committed);
    world.settle();
    world.restart(ONE);
    let first = world.ledger(ONE).inventory(BANK, 0, 1);
    let second = world.ledger(ONE).inventory(BANK, first.next.unwrap(), 9);
    assert_eq!((first.holds[0].id, second.accounts[0].account, second.next), (hold.id, ann, None));

    let issuer = |chain| AccountId::issuer(THIRD, GBP, chain);
    assert!(world.ledger(ONE).registry().institution(BANK).unwrap().keys.is_empty());
    assert_eq!(world.pays(OTHER, ONE, ann, bob, 1), Unauthorized);
    assert_eq!(world.pays(OTHER, TWO, bob, shop, 1), CreditAccountClosed);
    assert_eq!(world.pays(THIRD, TWO, world.issuer(TWO), bob, 1), Unauthorized);
    assert_eq!(world.act_as(ONE, THIRD, opening(world.user("new", ONE))), Unauthorized);
    for (terms, expected) in [
        (holding, Unauthorized),
        (terms(Purpose::Capture(hold.id)), CreditAccountClosed),
        (terms(Purpose::Void(hold.id)), Voided),
    ] {
        let payment = Payment { id: world.id(), ..hold };
        assert_eq!(world.send_as(THIRD, ONE, &payment, &terms).code, expected);
    }
    assert_eq!(world.pays(THIRD, ONE, ann, issuer(ONE), 100), Committed);
    assert_eq!(world.pays(THIRD, HF, shop, issuer(HF), 7), Committed);
    let close = Action::SetAccountStatus(SetStatus { account: ann, status: AccountStatus::Closed });
    assert_eq!(
        [OTHER, THIRD].map(|it| world.act_as(ONE, it, close.clone())),
        [Unauthorized, Committed]
    );
    assert_eq!(world.ledger(ONE).inventory(BANK, 0, 9), Default::default());
    world.books();
}

#[test]
fn no_new_document_waits_for_an_institution_that_has_left() {
    let mut world = World::chartered();
    let add = |byte| {
        Action::AddDocument(AddDocument {
            subject: RecordSubject { owner: BANK, name: "deal".parse().unwrap() },
            document: DocumentFingerprint::from_bytes([byte; 32]),
            needs: vec![THIRD],
        })
    };
    assert_eq!(world.act(HF, add(1)), Committed);
    assert_eq!(world.resolve(&removal(THIRD, OTHER), &[OTHER, THIRD]), Committed);
    assert_eq!([1, 2].map(|it| world.act(HF, add(it))), [Committed, Malformed]);
}

#[test]
fn the_successor_ends_a_debt_and_gives_no_credit() {
    let (mut world, [ann, shop, _]) = customers();
    resolve_version_9(&mut world, &[ONE, TWO, HF]);
    assert_eq!(world.pay(ONE, PaymentKind::Payment, ann, shop, 100).code, Committed);
    assert_eq!(world.act(ONE, set_credit(ann, shop, 30)), Committed);
    let ride = transaction(ann, &[on_credit(ann, shop, 30)]);
    assert_eq!(world.transact_all(ONE, &[ride]), [Committed]);
    assert_eq!(world.resolve(&removal(BANK, THIRD), &[BANK, THIRD]), Committed);
    world.settle();
    let close = Action::SetAccountStatus(SetStatus { account: ann, status: AccountStatus::Closed });
    for (action, code) in [
        (set_credit(ann, shop, 1), Unauthorized),
        (set_credit(ann, shop, 0), Committed),
        (close.clone(), AccountNotEmpty),
        (write_off(ann, 30, 0), Committed),
        (close, Committed),
    ] {
        let codes = [OTHER, THIRD].map(|it| world.act_as(ONE, it, action.clone()));
        assert_eq!(codes, [Unauthorized, code], "{action:?}");
    }
}
