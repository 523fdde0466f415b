//! A chain reports a limit as reached exactly when it begins to refuse.

use tributary_ledger::Parameters;
use tributary_ledger::capacity::{Capacity, Fill, TableFill};

use super::*;

fn capacity(scene: &Scene) -> Capacity {
    scene.world.ledger(ONE).capacity(scene.world.now)
}

/// What each institution uses, and its limit.
fn fills(table: Option<TableFill>) -> Vec<(InstitutionId, u64, u64)> {
    table.unwrap().institutions.iter().map(|(id, fill)| (*id, fill.used, fill.max)).collect()
}

#[test]
fn keys_holds_and_refunded_payments_count_for_their_institution() {
    let mut scene = Scene::new();
    scene.limit(|it| (it.keys_max, it.holds_max, it.refunded_max) = (2, 1, 1));
    let hold = || Purpose::Hold { duration_ms: HOUR_MS };
    let (first, second) = (scene.paid(10), scene.paid(10));
    assert_eq!(scene.pay(1, keyed("a", hold())).code, Held);
    assert_eq!(scene.give_back(1, keyed("b", refund_of(&first, None))).code, Committed);
    let full = capacity(&scene);
    assert_eq!(fills(full.keys), [(BANK, 2, 2), (OTHER, 0, 2)]);
    assert_eq!(fills(full.holds), [(BANK, 1, 1), (OTHER, 0, 1)]);
    assert_eq!(fills(full.refunded), [(BANK, 1, 1), (OTHER, 0, 1)]);
    assert_eq!(scene.pay(1, keyed("c", Purpose::Plain)).code, TooManyKeys);
    assert_eq!(scene.pay(1, terms(hold())).code, LimitReached);
    assert_eq!(scene.give_back(1, terms(refund_of(&second, None))).code, LimitReached);
}

#[test]
fn keys_that_have_ended_on_an_idle_chain_take_no_room() {
    let mut scene = Scene::new();
    scene.limit(|limits| limits.keys_max = 1);
    scene.pay(1, keyed("a", Purpose::Plain));
    scene.world.advance(24 * HOUR_MS - 1);
    assert_eq!(fills(capacity(&scene).keys)[0], (BANK, 1, 1));
    scene.world.advance(1);
    assert_eq!(scene.world.ledger(ONE).rules().keys, 1);
    assert_eq!(fills(capacity(&scene).keys)[0], (BANK, 0, 1));
}

#[test]
fn a_queue_of_refunds_takes_as_many_as_were_announced() {
    for waiting_refunds_max in [1, 6, 7] {
        let parameters = Parameters { waiting_refunds_max, ..Parameters::default() };
        let mut scene = Scene::before_upgrade(World::with(2, parameters));
        scene.limit(|_| {});
        let max = capacity(&scene).waiting_refunds.unwrap().max;
        for used in 1..=max {
            assert_eq!(scene.give_back(1, terms(Purpose::Plain)).code, AwaitingFunds);
            assert_eq!(capacity(&scene).waiting_refunds, Some(Fill { used, max }));
        }
        assert_eq!(scene.give_back(1, terms(Purpose::Plain)).code, TooManyWaiting);
    }
}

#[test]
fn a_transfer_takes_room_until_it_is_answered() {
    let mut scene = Scene::new();
    let bob = scene.world.open("bob", TWO, 0);
    scene.world.pay(ONE, PaymentKind::Transfer, scene.ann, bob, 1);
    let (waiting, one) = (capacity(&scene), (TWO, Fill { used: 1, max: 8_192 }));
    assert_eq!((&*waiting.transfers, waiting.messages[0]), (&[one][..], one));
    scene.world.relay();
    assert_eq!(capacity(&scene).transfers[0].1.used, 0);
}
