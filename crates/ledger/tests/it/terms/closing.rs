//! A user stays open for a refund that waits, from version 8 of the rules on.

use tributary_chain::operation::{AccountStatus, SetStatus};

use super::*;

/// Ann has spent everything, the shop has settled, and two refunds to her wait.
fn with_waiting_refunds(version: u64) -> Scene {
    let mut scene = Scene::new();
    let paid = scene.paid(1_000);
    scene.world.settle();
    for minor in [300, 200] {
        assert_eq!(scene.give_back(minor, terms(refund_of(&paid, None))).code, AwaitingFunds);
    }
    scene.upgrade_to(version);
    scene
}

fn close(scene: &mut Scene, account: AccountId) -> OutcomeCode {
    let set = SetStatus { account, status: AccountStatus::Closed };
    scene.world.act(ONE, Action::SetAccountStatus(set))
}

#[test]
fn a_user_is_closed_only_after_its_refunds_have_come_and_gone() {
    let mut scene = with_waiting_refunds(8);
    let (ann, bob) = (scene.ann, scene.world.open("bob", ONE, 0));
    assert_eq!(close(&mut scene, ann), AccountNotEmpty);
    scene.world.restart(ONE);
    assert_eq!(close(&mut scene, ann), AccountNotEmpty);
    assert_eq!(close(&mut scene, bob), Committed);
    scene.world.relay();
    assert_eq!(scene.balance(), "500");
    scene.paid(500);
    assert_eq!(close(&mut scene, ann), Committed);
}

#[test]
fn a_refund_that_failed_keeps_no_user_open() {
    let mut scene = Scene::new();
    scene.upgrade_to(8);
    let bob = scene.world.open("bob", ONE, 0);
    assert_eq!(scene.world.pay(ONE, PaymentKind::Payout, scene.shop, bob, 5).code, AwaitingFunds);
    assert_eq!(close(&mut scene, bob), AccountNotEmpty);
    scene.world.relay();
    assert_eq!(close(&mut scene, bob), Committed);
}

#[test]
fn older_rules_close_the_user_as_they_always_did() {
    let mut scene = with_waiting_refunds(7);
    let ann = scene.ann;
    assert_eq!(close(&mut scene, ann), Committed);
}
