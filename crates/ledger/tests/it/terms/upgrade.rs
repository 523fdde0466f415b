//! A chain switches its rules at the end of a block.

use tributary_ledger::{AdmissionError, Ledger, Parameters};
use tributary_types::Encode;
use tributary_types::codec::decode_exact;

use super::*;
use crate::harness::Item;

#[test]
fn every_version_switches_with_its_ids_and_its_waiting_refunds() {
    for rules in 1..=5 {
        let world = World::with(2, Parameters { rules, ..Parameters::default() });
        let mut scene = Scene::before_upgrade(world);
        let paid = scene.paid(300);
        scene.world.settle();
        let payout = scene.world.pay(ONE, PaymentKind::Refund, scene.shop, scene.ann, 20);
        assert_eq!(payout.code, AwaitingFunds);
        scene.world.restart(ONE);
        scene.limit(|_| {});
        outcome_proof(&scene.world, ONE, 0).unwrap().verify(&scene.world.genesis).unwrap();
        scene.world.restart(ONE);

        let first = paid.record.parse().unwrap();
        assert!(scene.world.pay_record(ONE, &first).replay, "{rules}");
        let other = Payment { amount: amount(1), ..first };
        assert_eq!(scene.world.pay_record(ONE, &other).code, IdReused);
        scene.give_back(100, terms(refund_of(&paid, None)));
        scene.world.relay();
        assert_eq!(scene.balance(), "820");
        let World { genesis, .. } = &scene.world;
        let replayed = scene.world.replay_into(ONE, &mut Ledger::genesis(genesis, ONE).unwrap());
        assert_eq!(replayed, scene.world.ledger(ONE).header().hash(&genesis.hash()));
    }
}

#[test]
fn terms_enter_no_block_before_the_switch_and_do_nothing_in_its_block() {
    let mut scene = Scene::before_upgrade(World::new(2));
    let (payment, switch) = (scene.payment(5), scene.world.operation(set_rules(None)));
    let early = scene.batch(BANK, &[(payment, keyed("a", Purpose::Plain))]);
    let refused = scene.world.ledger(ONE).admit_batch(&early);
    assert_eq!(refused, Err(AdmissionError::OldRules { chain: ONE, version: 5 }));
    let switch = scene.world.batch(ONE, BANK, &[Item::Do(switch)]);
    let block = scene.world.block(ONE, vec![switch, early], Vec::new());
    assert_eq!(block.outcomes.receipts[1].code, Malformed);
    assert_eq!(scene.world.ledger(ONE).rules().since, block.header.height);
    assert_eq!(said(scene.submit(payment, keyed("a", Purpose::Plain))), (Committed, 0));
}

#[test]
fn only_an_operator_switches_and_only_the_named_chain_to_a_known_version() {
    let mut world = World::new(2);
    let switch = world.operation(set_rules(None));
    let refused = world.ledger(ONE).admit_batch(&world.batch(ONE, OTHER, &[Item::Do(switch)]));
    assert_eq!(refused, Err(AdmissionError::RulesChange(Unauthorized)));
    assert_eq!(world.act_as(ONE, OTHER, set_rules(None)), Unauthorized);
    assert_eq!(world.act(HF, set_rules(None)), WrongChain);
    assert!(world.ledgers.values().all(|ledger| ledger.rules().version == 5));
    let future = SetRules { chain: ONE, version: 99, limits: None }.to_bytes();
    let error = decode_exact::<SetRules>(&future).unwrap_err().to_string();
    assert_eq!(error, "99 is not a valid version of the rules for this program");
}

#[test]
fn a_state_with_a_missing_or_changed_page_is_refused() {
    let mut scene = Scene::new();
    let paid = scene.paid(300);
    scene.world.settle();
    scene.give_back(5, keyed("a", refund_of(&paid, None)));
    scene.pay(5, terms(Purpose::Hold { duration_ms: HOUR_MS }));
    let (header, pages) = (scene.world.tick(ONE).header, scene.world.all_pages(ONE));
    let opens =
        |pages: &[_]| Ledger::restore(&scene.world.genesis, ONE, header.clone(), pages).is_ok();
    assert!(opens(&pages));
    for section in 10..=14 {
        let place = pages.iter().position(|page| page.key.section == section).unwrap();
        let (mut damaged, bytes) = (pages.clone(), pages[place].bytes.to_bytes());
        for at in 0..bytes.len() {
            let mut changed = bytes.to_vec();
            changed[at] ^= 0x81;
            damaged[place].bytes = changed.into();
            assert!(!opens(&damaged), "section {section}, byte {at}");
        }
        damaged.remove(place);
        assert!(!opens(&damaged), "section {section}");
    }
}
