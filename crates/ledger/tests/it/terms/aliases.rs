//! A key and its alias are one key, from version 8 of the rules on.

use tributary_ledger::AdmissionError;

use super::*;

const BARE: &str = "k";
const QUOTED: &str = "\"k\"";

fn with_alias(text: &str, alias: &str) -> Terms {
    let key = CallerKey::new(text, 24 * HOUR_MS).with_alias(alias);
    Terms::new(Some(key), Purpose::Plain)
}

fn newest() -> Scene {
    let mut scene = Scene::new();
    scene.upgrade_to(8);
    scene
}

#[test]
fn either_spelling_answers_for_the_other_and_takes_one_place() {
    for (first, second) in [(BARE, QUOTED), (QUOTED, BARE)] {
        let mut scene = newest();
        let payment = scene.payment(100);
        assert_eq!(said(scene.submit(payment, with_alias(first, second))), (Committed, 0));
        let position = scene.world.ledger(ONE).payment(&payment.id).unwrap().position;
        let replay = Receipt::repeating(Committed, position);
        assert_eq!(scene.pay(100, with_alias(second, first)), replay);
        assert_eq!(scene.submit(payment, with_alias(second, first)), replay);
        // As a program without aliases repeats it.
        assert_eq!(scene.pay(100, keyed(first, Purpose::Plain)), replay);
        assert_eq!(scene.pay(101, with_alias(second, first)).code, KeyReused);
        assert_eq!((scene.balance().as_str(), scene.world.ledger(ONE).rules().keys), ("900", 1));
    }
}

#[test]
fn keys_from_before_the_switch_are_found_and_each_keeps_its_own_payment() {
    let mut scene = Scene::new();
    scene.pay(100, keyed("\"only\"", Purpose::Plain));
    scene.pay(10, keyed(BARE, Purpose::Plain));
    scene.pay(20, keyed(QUOTED, Purpose::Plain));
    scene.upgrade_to(8);
    assert!(scene.pay(100, with_alias("only", "\"only\"")).replay);
    assert!(scene.pay(10, with_alias(BARE, QUOTED)).replay);
    assert!(scene.pay(20, with_alias(QUOTED, BARE)).replay);
    assert_eq!(scene.pay(20, with_alias(BARE, QUOTED)).code, KeyReused);
    assert_eq!(scene.balance(), "870");
}

#[test]
fn from_version_9_a_copy_without_the_alias_that_answered_it_never_pays() {
    for (version, copy) in [(8, Committed), (9, IdReused)] {
        for (minor, answer) in [(100, Committed), (7, KeyReused)] {
            let mut scene = Scene::new();
            scene.upgrade_to(version);
            scene.pay(100, keyed(BARE, Purpose::Plain));
            let retry = scene.payment(minor);
            for _ in 0..2 {
                assert_eq!(scene.submit(retry, with_alias(QUOTED, BARE)).code, answer);
            }
            assert_eq!(said(scene.submit(retry, keyed(QUOTED, Purpose::Plain))), (copy, 0));
        }
    }
}

#[test]
fn both_spellings_in_one_batch_pay_once() {
    let mut scene = newest();
    let items = [with_alias(BARE, QUOTED), with_alias(QUOTED, BARE)];
    let items = items.map(|terms| (scene.payment(100), terms));
    let batch = scene.batch(BANK, &items);
    let receipts = scene.world.block(ONE, vec![batch], Vec::new()).outcomes.receipts;
    assert_eq!([receipts[0].replay, receipts[1].replay], [false, true]);
    assert_eq!(scene.balance(), "900");
}

#[test]
fn an_alias_enters_no_block_before_the_switch_and_pays_nothing_there() {
    let mut scene = Scene::new();
    scene.upgrade_to(7);
    let payment = scene.payment(5);
    let early = scene.batch(BANK, &[(payment, with_alias(BARE, QUOTED))]);
    let refused = scene.world.ledger(ONE).admit_batch(&early);
    assert_eq!(refused, Err(AdmissionError::NoKeyAliases { chain: ONE, version: 7 }));
    assert_eq!(scene.submit(payment, with_alias(BARE, QUOTED)).code, Malformed);
    scene.upgrade_to(8);
    assert_eq!(scene.world.ledger(ONE).admit_batch(&early), Ok(()));
    assert_eq!(said(scene.submit(payment, with_alias(BARE, QUOTED))), (Committed, 0));
}

/// If this hash changes, version 8 of the rules has changed.
#[test]
fn the_header_after_aliases_never_changes() {
    let mut scene = newest();
    scene.pay(100, with_alias(BARE, QUOTED));
    scene.pay(100, with_alias(QUOTED, BARE));
    let hash = scene.world.tick(ONE).header.hash(&scene.world.genesis.hash());
    assert_eq!(
        hash.to_string(),
        "fa3de4d38ff634f574eef9763d4d114d386508e0f89dd5ff9ad8394f687f8a12"
    );
}
