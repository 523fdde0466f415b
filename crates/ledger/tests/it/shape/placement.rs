//! Placement rules choose the slot of a new account, and a name keeps its one account.

use tributary_chain::AccountStatus;
use tributary_chain::placement::{PlaceAccount, Placement, ReserveName};
use tributary_ledger::ProofError;
use tributary_routing::route_account;
use tributary_types::{AssetId, Detail, InstitutionId};

use super::*;
use crate::harness::EUR;

const ON_TWO: u16 = 6_000;
const ON_THREE: u16 = 12_000;

fn to(ranges: &[(u16, u16)]) -> Placement {
    let slot = |number| Slot::new(number).unwrap();
    let slots = ranges.iter().map(|it| (slot(it.0), slot(it.1))).collect();
    Placement { slots, ..Placement::default() }
}

fn at(slot: u16) -> Placement {
    to(&[(slot, slot)])
}

fn opening(account: AccountId) -> OpenAccount {
    OpenAccount { account, asset: GBP, owner: None }
}

fn step(open: OpenAccount, purpose: &str, is_reserved: bool) -> Action {
    Action::PlaceAccount(PlaceAccount { open, purpose: purpose.parse().ok(), is_reserved })
}

impl World {
    fn add_rule(&mut self, rule: Placement) {
        assert_eq!(self.order(ShapeChange::AddPlacement(Box::new(rule))), Committed);
    }

    /// The code on the account's chain, and the id that the receipt names.
    fn try_opening(&mut self, action: Action) -> (OutcomeCode, Option<AccountId>) {
        let chain = route_account(action.opening().unwrap().account, self.ledger(HF).routes());
        self.advance(1);
        let operation = self.operation(action);
        let receipt = self.submit(chain, &[Item::Do(operation)])[0];
        (receipt.code, AccountId::from_u128(receipt.detail.get()).ok())
    }

    /// Takes both steps. Returns the account's slot.
    fn place(&mut self, open: OpenAccount, purpose: &str) -> u16 {
        let (mut code, placed) = self.try_opening(step(open.clone(), purpose, false));
        if let Some(account) = placed {
            code = self.try_opening(step(OpenAccount { account, ..open }, purpose, true)).0;
        }
        assert_eq!(code, Committed);
        placed.unwrap_or(open.account).slot_field()
    }
}

#[test]
fn the_most_specific_rule_in_force_decides_and_among_equals_the_newest() {
    let (mut world, ..) = scene();
    let [from, until] = [500, 1_000].map(|ms| Some(world.now.plus_ms(ms)));
    for rule in [
        Placement { user: Some(user(1, 77)), ..at(1) },
        Placement { purpose: "payroll".parse().ok(), ..at(2) },
        Placement { institution: Some(BANK), asset: Some(EUR), ..at(3) },
        Placement { institution: Some(OTHER), ..at(4) },
        at(ON_TWO),
        Placement { from, until, ..at(ON_THREE) },
    ] {
        world.add_rule(rule);
    }
    world.relay();
    for (number, asset, purpose, later_ms, expected) in [
        (1, EUR, "payroll", 0, 1),
        (2, EUR, "payroll", 0, 2),
        (3, EUR, "savings", 0, 3),
        (4, GBP, "", 0, ON_TWO),
        (5, GBP, "", 500, ON_THREE),
        (6, GBP, "", 500, ON_TWO),
    ] {
        world.advance(later_ms);
        let open = OpenAccount { asset, ..opening(user(number, 0)) };
        assert_eq!(world.place(open, purpose), expected, "user {number}");
    }
}

#[test]
fn a_chain_opens_only_in_the_slots_of_the_rule_and_uses_them_all() {
    let (mut world, ann, _) = scene();
    world.add_rule(to(&[(5, 6), (ON_TWO, ON_TWO)]));
    world.relay();
    for (account, expected) in [(user(1, 7), WrongChain), (user(2, 6), Committed), (ann, Committed)]
    {
        assert_eq!(world.try_opening(Action::OpenAccount(opening(account))).0, expected);
        assert_eq!(world.try_opening(step(opening(account), "", true)), (expected, None));
        assert_eq!(world.ledger(ONE).placed_id(account), None);
    }
    assert_eq!(world.act_as(ONE, OTHER, step(opening(user(1, 7)), "", false)), Unauthorized);
    let used = (10..30).map(|number| world.place(opening(user(number, 0)), ""));
    assert_eq!(std::collections::BTreeSet::from_iter(used), [5, 6, ON_TWO].into());
}

#[test]
fn a_step_of_an_opening_is_not_executed_again_after_its_slot_has_moved() {
    let (mut world, ..) = scene();
    let repeated = [Item::Do(world.operation(step(opening(user(1, 0)), "", false)))];
    assert_eq!(world.submit(ONE, &repeated)[0].code, Committed);
    assert_eq!(world.order(moving(slots(0, 0, THREE), u32::MAX)), Committed);
    world.relay();
    for next in [THREE, ONE] {
        let detail = world.submit(THREE, &repeated)[0].detail();
        assert!(matches!(detail, Detail::MovedTo(chain, _) if chain == next), "{detail:?}");
        world.relay();
    }
    assert!(world.submit(ONE, &repeated)[0].replay);
}

#[test]
fn a_name_keeps_its_account_while_rules_differ_end_and_slots_move() {
    let (mut world, ann, _) = scene();
    let (usual, placed) = (user(1, 0), user(1, ON_TWO));
    world.add_rule(at(ON_TWO));
    world.carry_each(&[(HF, ONE)]);
    assert_eq!(world.try_opening(step(opening(usual), "", false)), (WrongChain, Some(placed)));
    assert_eq!(world.try_opening(step(opening(placed), "", true)), (WrongChain, None));
    for change in [
        ShapeChange::EndPlacement(1),
        ShapeChange::AddPlacement(Box::new(at(ON_THREE))),
        moving(slots(0, 0, THREE), u32::MAX),
        moving(slots(0, ON_TWO, ONE), u32::MAX),
        ShapeChange::EndPlacement(2),
    ] {
        assert_eq!(world.order(change), Committed);
        world.relay();
        world.chains().into_iter().for_each(|chain| world.restart(chain));
        assert_eq!([usual, ann].map(|id| world.place(opening(id), "")), [ON_TWO, 0]);
        assert_eq!(world.try_opening(Action::OpenAccount(opening(usual))).1, Some(placed));
        let in_euros = OpenAccount { asset: EUR, ..opening(usual) };
        assert_eq!(world.try_opening(step(in_euros, "", false)), (AccountExists, None));
        world.books();
    }
    assert_eq!(world.place(opening(user(2, 0)), ""), 0);
}

#[test]
fn the_usual_id_of_a_placed_name_is_no_account() {
    let (mut world, ann, shop) = scene();
    world.add_rule(at(ON_TWO));
    world.relay();
    let (usual, books) = (user(1, 0), world.ledger(ONE).books().assets);
    world.place(opening(usual), "");
    assert_eq!(world.pay(ONE, PaymentKind::Payment, usual, shop, 1).code, UnknownDebitAccount);
    assert_eq!(world.pay(ONE, PaymentKind::Transfer, ann, usual, 1).code, UnknownCreditAccount);
    assert_eq!(world.set_account(ONE, usual, AccountStatus::Closed), UnknownDebitAccount);
    world.tick(ONE);
    let ledger = world.ledger(ONE);
    assert_eq!((ledger.account(&usual), ledger.prove_account(&usual)), (None, None));
    assert_eq!((ledger.placed_id(usual), ledger.books().assets), (Some(user(1, ON_TWO)), books));
}

#[test]
fn rules_reach_a_later_chain_and_are_proved_with_the_route_table() {
    let (mut world, ..) = scene();
    world.add_rule(at(ON_TWO));
    world.order(adding(NEW));
    world.start(NEW);
    world.relay();
    world.move_slots(slots(0, 0, NEW));
    assert_eq!(world.place(opening(user(1, 0)), ""), ON_TWO);
    world.tick(HF);
    let mut proof = ShapeProof::from_json(&world.shape_proof().to_json().unwrap()).unwrap();
    proof.verify(&world.genesis).unwrap();
    proof.placement[0].is_ended = true;
    assert!(matches!(proof.verify(&world.genesis), Err(ProofError::AddedChains)));
    proof.placement.clear();
    assert!(matches!(proof.verify(&world.genesis), Err(ProofError::AddedChains)));
}

#[test]
fn wrong_and_repeated_rules_change_nothing() {
    assert_eq!(World::new(1).act(ONE, step(opening(user(1, 0)), "", false)), Malformed);
    let (mut world, ann, shop) = scene();
    world.add_rule(at(1));
    for (rule, expected) in [
        (at(1), Committed),
        (to(&[]), Malformed),
        (to(&[(2, 1)]), Malformed),
        (to(&[(1, 5), (5, 9)]), Malformed),
        (Placement { from: Some(world.now), until: Some(world.now), ..at(1) }, Malformed),
        (Placement { user: Some(shop), ..at(1) }, Malformed),
        (Placement { user: Some(ann), institution: Some(OTHER), ..at(1) }, Malformed),
        (Placement { asset: Some(AssetId::new(99)), ..at(1) }, UnknownAsset),
        (Placement { institution: Some(InstitutionId::new(99)), ..at(1) }, RegistryConflict),
    ] {
        let change = ShapeChange::AddPlacement(Box::new(rule));
        assert_eq!(world.act_as(HF, OTHER, Action::ChangeShape(change.clone())), Unauthorized);
        assert_eq!(world.order(change.clone()), expected, "{change:?}");
    }
    assert_eq!(world.order(ShapeChange::EndPlacement(2)), RegistryConflict);
}

#[test]
fn a_new_name_is_reserved_once_in_a_slot_that_the_rules_allow() {
    let (mut world, ann, _) = scene();
    let reserve = |account, slot| {
        Action::ReserveName(ReserveName { open: opening(account), slot: Slot::new(slot).unwrap() })
    };
    let (usual, placed) = (user(1, 0), user(1, ON_TWO));
    world.upgrade(ONE, 8);
    assert_eq!(world.act(ONE, reserve(usual, ON_TWO)), Malformed);
    world.chains().into_iter().for_each(|chain| world.upgrade(chain, 9));
    assert_eq!(world.act_as(ONE, OTHER, reserve(usual, ON_TWO)), Unauthorized);
    for (action, expected) in [
        (reserve(usual, ON_TWO), (WrongChain, Some(placed))),
        (reserve(usual, ON_THREE), (WrongChain, Some(placed))),
        (step(opening(placed), "", true), (Committed, None)),
        (reserve(ann, ON_TWO), (Committed, None)),
        (reserve(user(2, 0), 0), (Committed, None)),
    ] {
        assert_eq!(world.try_opening(action), expected);
    }
    let opened = [(TWO, placed), (ONE, user(2, 0)), (ONE, ann)];
    assert_eq!(opened.map(|(chain, id)| world.balance(chain, id)), ["0", "0", "1000"]);
    world.add_rule(at(ON_THREE));
    world.relay();
    let codes = [ON_TWO, ON_THREE].map(|slot| world.act(ONE, reserve(user(3, 0), slot)));
    assert_eq!(codes, [RegistryConflict, WrongChain]);
}
