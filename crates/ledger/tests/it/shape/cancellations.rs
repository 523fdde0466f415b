//! Whichever of a payment and its cancellation comes first decides both, also across a move.

use tributary_chain::terms::Leg;
use tributary_ledger::AdmissionError;

use super::*;

fn scene_under(version: u64) -> (World, AccountId, AccountId) {
    let (mut world, ann, shop) = scene();
    world.chains().into_iter().for_each(|chain| world.upgrade(chain, version));
    (world, ann, shop)
}

fn cancel(terms: &Option<Terms>) -> Option<Terms> {
    Some(Terms { cancellation: Some(NoHeadroom as u16), ..terms.clone().unwrap_or_default() })
}

fn aliased() -> Option<Terms> {
    Some(Terms::new(Some(CallerKey::new("k", DAY_MS).with_alias("K")), Purpose::Plain))
}

#[test]
fn the_first_of_a_payment_and_its_cancellation_decides_both() {
    for is_cancelled in [true, false] {
        let (mut world, ann, shop) = scene_under(9);
        let (bob, fee) = (world.open("bob", TWO, 1), world.open_merchant("fee", float(0, 0)));
        world.fund_merchant(shop, 10);
        let hold = terms(Purpose::Hold { duration_ms: DAY_MS });
        let split = terms(Purpose::Split(vec![Leg { merchant: fee, amount: amount(1) }]));
        let held = world.payment(PaymentKind::Payment, ann, shop, 10);
        assert_eq!(world.send(ONE, &held, &hold).code, Held);
        let purchase = (ONE, PaymentKind::Payment, ann, shop);
        for ((chain, kind, payer, payee), terms, done) in [
            (purchase, None, Committed),
            (purchase, aliased(), Committed),
            (purchase, hold, Held),
            (purchase, terms(Purpose::Capture(held.id)), Committed),
            (purchase, split, Committed),
            ((ONE, PaymentKind::Transfer, ann, bob), None, InTransit),
            ((HF, PaymentKind::Transfer, shop, fee), None, Committed),
        ] {
            let payment = world.payment(kind, payer, payee, 10);
            let (both, code) = match is_cancelled {
                true => ([cancel(&terms), terms], RegistryConflict),
                false => ([terms.clone(), cancel(&terms)], done),
            };
            let [first, second] = both.map(|it| world.send(chain, &payment, &it));
            assert_eq!(
                [first, second].map(|it| (it.code, it.replay)),
                [(code, false), (code, true)]
            );
            assert_eq!(first.cancelled_for(), is_cancelled.then_some(NoHeadroom));
        }
        assert_eq!(world.balance(ONE, ann) == "1000", is_cancelled);
        assert_eq!(world.ledger(ONE).rules().holds, 1);
        world.books();
    }
}

#[test]
fn a_cancellation_holds_for_id_key_and_alias_after_a_move() {
    let (mut world, ann, shop) = scene_under(9);
    let [plain, first, retry, other] =
        [5, 5, 5, 6].map(|minor| world.payment(PaymentKind::Payment, ann, shop, minor));
    world.send(ONE, &plain, &cancel(&None));
    world.send(ONE, &first, &cancel(&aliased()));
    world.move_slots(slots(0, 0, TWO));
    for (payment, terms) in [(plain, None), (retry, keyed("k")), (retry, keyed("K"))] {
        let (_, code, is_replay) = world.follow(TWO, &payment, &terms);
        assert_eq!((code, is_replay), (RegistryConflict, true));
    }
    assert_eq!(world.follow(TWO, &other, &keyed("K")).1, KeyReused);
    let issue = world.payment(PaymentKind::Issue, world.issuer(ONE), ann, 5);
    assert_eq!(world.follow(ONE, &issue, &cancel(&None)), (TWO, RegistryConflict, false));
    assert_eq!(world.balance(TWO, ann), "1000");
}

#[test]
fn a_stranger_another_chain_and_older_rules_cancel_nothing() {
    for (version, sender, chain, code) in [
        (9, OTHER, ONE, Unauthorized),
        (9, BANK, TWO, Moved),
        (9, BANK, HF, WrongChain),
        (8, BANK, ONE, Malformed),
    ] {
        let (mut world, ann, shop) = scene_under(version);
        let payment = world.payment(PaymentKind::Payment, ann, shop, 5);
        assert_eq!(world.send_as(sender, chain, &payment, &cancel(&aliased())).code, code);
        assert_eq!(world.ledger(chain).rules().keys, 0);
        assert_eq!(world.follow(ONE, &payment, &aliased()), (ONE, Committed, false));
    }
    let (mut world, ann, _) = scene_under(9);
    let transfer = world.payment(PaymentKind::Transfer, ann, world.user_of(OTHER, "eve", ONE), 5);
    let as_capture = cancel(&terms(Purpose::Capture(transfer.id)));
    assert_eq!(world.send_as(OTHER, ONE, &transfer, &as_capture).code, KindMismatch);
}

#[test]
fn older_rules_admit_no_cancellation() {
    let (mut world, ann, shop) = scene_under(8);
    let mut batch = Batch::empty(ONE, BANK);
    batch.payments.push((&world.payment(PaymentKind::Payment, ann, shop, 5)).into());
    batch.terms.extend(cancel(&None).map(|terms| PaymentTerms { payment: 0, terms }));
    let batch = batch.signed(&world.genesis.hash(), &institution_key(BANK));
    let refusal = AdmissionError::NeedsRules { chain: ONE, needed: 9 };
    assert_eq!(world.ledger(ONE).admit_batch(&batch), Err(refusal));
}
