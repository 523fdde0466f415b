//! Keys and refunded sums in sealed pages. A second replica has those pages only on its disk.

use std::collections::BTreeMap;

use tributary_ledger::sealed::{Found, LogId, SealedError, SealedPage};
use tributary_ledger::{
    IndexKey, InlineVerifier, KeyScope, Ledger, RestoreError, reversal_account,
};
use tributary_types::{Domain, Encode as _, TimeMs};

use super::*;
use crate::harness::transactions::reversal;

const DAY_MS: u64 = 24 * HOUR_MS;

fn kept_for(text: &str, keep_ms: u64) -> Terms {
    Terms::new(Some(CallerKey::new(text, keep_ms)), Purpose::Plain)
}

impl Scene {
    /// With limits under which a table keeps 16 entries, and a page has 2.
    fn with_small_pages() -> Self {
        let mut scene = Self::before_upgrade(World::new(2));
        scene.limit(|it| (it.keys_max, it.refunded_max) = (1_000, 1_000));
        scene.world.pay(ONE, PaymentKind::Issue, scene.world.issuer(ONE), scene.ann, 1_000_000);
        scene.world.add_disk_replicas(IndexKey::FIXED.colliding(), 10);
        scene
    }

    fn pay_all(&mut self, all: impl Iterator<Item = Terms>) -> Vec<Receipt> {
        let items: Vec<_> = all.map(|terms| (self.payment(1), terms)).collect();
        let batch = self.batch(BANK, &items);
        self.world.block(ONE, vec![batch], Vec::new()).outcomes.receipts
    }

    fn pay_keys(&mut self, prefix: &str, count: usize, keep_ms: u64) -> Vec<Receipt> {
        self.pay_all((0..count).map(|number| kept_for(&format!("{prefix}{number}"), keep_ms)))
    }

    /// Refunds a penny of each of so many new payments. Their ids descend, so the cursor goes round.
    fn refund_others(&mut self, count: usize) {
        let all: Vec<_> = (0..count).map(|_| self.paid(2)).collect();
        for paid in all.iter().rev() {
            assert_eq!(self.give_back(1, terms(refund_of(paid, None))).code, Committed);
        }
    }

    fn sealed(&self, log: LogId) -> u32 {
        self.world.ledger(ONE).sealed_pages(log).map(|page| page.records).sum()
    }

    fn scope(&self, text: &str) -> KeyScope {
        let hash = CallerKey::new(text, 1).hash;
        KeyScope { institution: BANK, debit: self.ann, credit: self.shop, hash }
    }
}

#[test]
fn a_batch_that_sealed_keys_have_answered_pays_nothing_after_their_end() {
    let mut scene = Scene::with_small_pages();
    scene.upgrade_to(8);
    scene.pay_keys("k", 50, HOUR_MS);
    scene.pass(HOUR_MS - 1);
    assert!(scene.sealed(LogId::Keys) > 0);
    let again = |number| (scene.payment(1), kept_for(&format!("k{number}"), HOUR_MS));
    let items: Vec<_> = (0..50).map(again).collect();
    let batch = scene.batch(BANK, &items);
    for expected in [(Committed, true), (IdReused, false)] {
        let receipts = scene.world.block(ONE, vec![batch.clone()], Vec::new()).outcomes.receipts;
        assert!(receipts.iter().map(|it| (it.code, it.replay)).eq([expected; 50]));
        scene.pass(1);
    }
}

#[test]
fn keys_from_before_and_after_the_switch_replay_from_disk_until_they_end() {
    let mut scene = Scene::with_small_pages();
    let old = scene.pay_keys("old", 50, DAY_MS);
    assert_eq!(scene.sealed(LogId::Keys), 0);
    scene.upgrade_to(8);
    scene.pay_keys("new", 50, DAY_MS);
    scene.pay_keys("row", 50, 30 * DAY_MS);
    assert_eq!((scene.sealed(LogId::Keys), scene.sealed(LogId::References)), (84, 34));
    assert_eq!(scene.world.ledger(ONE).rules().keys, 150);
    scene.pass(HOUR_MS);
    let before = scene.balance();
    for prefix in ["old", "new", "row"] {
        assert!(scene.pay_keys(prefix, 50, DAY_MS).iter().all(|it| it.replay), "{prefix}");
    }
    assert!(old.iter().all(|it| !it.replay) && scene.balance() == before);
    assert_eq!(scene.pay(2, kept_for("old7", DAY_MS)).code, KeyReused);
    assert!(scene.world.disks[&ONE].reads > 100);

    scene.pass(DAY_MS);
    assert_eq!((scene.sealed(LogId::Keys), scene.world.ledger(ONE).rules().keys), (0, 50));
    assert!(scene.pay_keys("old", 50, DAY_MS).iter().all(|it| !it.replay));
    assert!(scene.pay_keys("row", 50, DAY_MS).iter().all(|it| it.replay));
}

#[test]
fn a_plain_map_gives_the_same_answers() {
    let mut scene = Scene::with_small_pages();
    scene.upgrade_to(8);
    let (mut kept, mut replays) = (BTreeMap::<String, TimeMs>::new(), 0);
    for round in 0..150_u64 {
        let random = |what: u64, limit: u64| {
            u64::try_from(Domain::Page.hash_value(&(round, what)).short() % u128::from(limit))
        };
        scene.pass(random(0, 4 * HOUR_MS).unwrap());
        let chosen = (1..=12).map(|item| {
            let keep_ms = (1 + random(item, 144).unwrap()) * HOUR_MS;
            (format!("k{}", random(100 + item, 400).unwrap()), keep_ms)
        });
        let chosen: Vec<_> = chosen.collect();
        let receipts = scene.pay_all(chosen.iter().map(|(text, ms)| kept_for(text, *ms)));
        let time = scene.world.ledger(ONE).header().time;
        for ((text, keep_ms), receipt) in chosen.into_iter().zip(receipts) {
            let is_kept = kept.get(&text).is_some_and(|until| *until > time);
            assert_eq!((receipt.code, receipt.replay), (Committed, is_kept), "{round} {text}");
            replays += usize::from(is_kept);
            let (scope, disk) = (scene.scope(&text), &scene.world.disks[&ONE]);
            let found = disk.finish(&disk.ledger.search_key(&scope));
            assert_eq!(found, scene.world.ledger(ONE).kept_key(&scope));
            if !is_kept {
                kept.insert(text.clone(), time.plus_ms(keep_ms));
            }
            assert_eq!(found.map(|key| key.until), Some(kept[&text]));
        }
    }
    assert!(replays > 500 && scene.sealed(LogId::References) > 50, "{replays}");
}

#[test]
fn of_ten_pounds_with_three_refunded_before_the_switch_seven_remain() {
    let mut scene = Scene::with_small_pages();
    let paid = scene.paid(1_000);
    assert_eq!(scene.give_back(300, terms(refund_of(&paid, None))).code, Committed);
    scene.upgrade_to(8);
    let id = paid.record.parse().unwrap().id;
    for (part, rest) in [(200, 700), (500, 500)] {
        scene.refund_others(40);
        let search = scene.world.disks[&ONE].ledger.search_refunded(scene.ann, id);
        assert_eq!(search.reads().len(), 1, "the sum has left the table");
        let refused = scene.give_back(rest + 1, terms(refund_of(&paid, None)));
        assert_eq!(said(refused), (RefundExceedsPayment, rest));
        assert_eq!(scene.give_back(part, terms(refund_of(&paid, None))).code, Committed);
    }
    scene.refund_others(40);
    assert_eq!(said(scene.give_back(1, terms(refund_of(&paid, None)))), (RefundExceedsPayment, 0));
    scene.pass(181 * DAY_MS);
    assert_eq!(scene.world.ledger(ONE).rules().refunded, 0);
    assert_eq!(scene.give_back(1, terms(refund_of(&paid, None))).code, RefundPeriodOver);
}

#[test]
fn the_key_and_the_sum_of_a_waiting_refund_are_not_sealed() {
    let mut scene = Scene::with_small_pages();
    scene.upgrade_to(8);
    let paid: Vec<_> = (0..30).map(|_| scene.paid(10)).collect();
    scene.world.settle();
    for (number, paid) in paid.iter().enumerate() {
        let refund = keyed(&format!("back{number}"), refund_of(paid, None));
        assert_eq!(scene.give_back(10, refund).code, AwaitingFunds);
    }
    assert_eq!((scene.sealed(LogId::Keys), scene.sealed(LogId::Refunded)), (0, 0));
    scene.world.set_merchant(scene.shop, AccountStatus::Frozen);
    scene.world.relay();
    scene.pay_keys("other", 100, DAY_MS);
    for (number, paid) in paid.iter().enumerate() {
        let refund = keyed(&format!("back{number}"), refund_of(paid, None));
        let receipt = scene.give_back(10, refund);
        assert!(receipt.replay && receipt.code.is_refused(), "{receipt:?}");
        let sum = scene.world.ledger(ONE).refunded(scene.ann, paid.record.parse().unwrap().id);
        assert_eq!(sum.unwrap().refunded, amount(0));
    }
    assert!(scene.sealed(LogId::Keys) > 80);
}

#[test]
fn references_do_not_take_the_room_of_other_keys() {
    let mut scene = Scene::with_small_pages();
    scene.upgrade_to(8);
    scene.limit(|it| it.keys_max = 40);
    let refused = |all: Vec<Receipt>| all.iter().filter(|it| it.code == TooManyKeys).count();
    for (prefix, keep_ms) in [("row", 2 * DAY_MS), ("key", DAY_MS)] {
        assert_eq!(refused(scene.pay_keys(prefix, 30, keep_ms)), 0);
        assert_eq!(refused(scene.pay_keys(prefix, 45, keep_ms)), 5);
    }
    let used = |after_ms| {
        let capacity = scene.world.ledger(ONE).capacity(scene.world.now.plus_ms(after_ms));
        [capacity.keys, capacity.references].map(|fill| fill.unwrap().all.used)
    };
    assert_eq!((used(0), used(DAY_MS)), ([40, 40], [0, 40]));
}

#[test]
fn the_switch_raises_only_limits_that_have_their_defaults() {
    let mut scene = Scene::new();
    scene.limit(|it| it.refunded_max = 77);
    scene.upgrade_to(8);
    let limits = scene.world.ledger(ONE).rules().limits.unwrap();
    let counts = (limits.keys_max, limits.holds_max, limits.refunded_max);
    assert_eq!(counts, (1_000_000_000, 20_000_000, 77));
    scene.limit(|_| {});
    scene.upgrade_to(8);
    assert_eq!(scene.world.ledger(ONE).rules().limits, Some(TermLimits::default()));
}

/// A chain with sealed keys, and one of these.
fn with_sealed_key() -> (Scene, KeyScope) {
    let mut scene = Scene::with_small_pages();
    scene.upgrade_to(8);
    scene.pay_keys("k", 60, DAY_MS);
    (0..3).for_each(|_| drop(scene.world.tick(ONE)));
    let on_disk = &scene.world.disks[&ONE].ledger;
    let mut scopes = (0..60).map(|number| scene.scope(&format!("k{number}")));
    let scope = scopes.find(|scope| !on_disk.search_key(scope).reads().is_empty()).unwrap();
    (scene, scope)
}

#[test]
#[should_panic(expected = "did not read")]
fn a_read_that_was_not_made_is_not_taken_for_an_absent_key() {
    let (scene, scope) = with_sealed_key();
    assert!(scene.world.disks[&ONE].ledger.kept_key(&scope).is_some());
}

#[test]
fn wrong_answers_and_pages_are_refused() {
    let (scene, scope) = with_sealed_key();
    let search = scene.world.disks[&ONE].ledger.search_key(&scope);
    assert!(matches!(search.finish(&[]), Err(SealedError::Unanswered { .. })));
    let (_, page) = scene.world.ledger(ONE).resident_sealed().next().unwrap();
    let other = Found { page: page.id.number, records: page.records.to_vec() };
    let answers = vec![other; search.reads().len()];
    assert_eq!(search.finish(&answers), Err(SealedError::WrongAnswer(LogId::Keys)));

    let (genesis, header) = (&scene.world.genesis, scene.world.ledger(ONE).header());
    let mut pages = scene.world.all_pages(ONE);
    pages.retain(|it| it.key != page.id.page_key());
    let strict = Ledger::restore(genesis, ONE, header.clone(), &pages);
    assert!(matches!(strict, Err(RestoreError::Page { key, .. }) if key == page.id.page_key()));
    let mut ledger =
        Ledger::restore_keyed(genesis, ONE, header.clone(), &pages, IndexKey::FIXED).unwrap();
    let damaged = SealedPage { records: page.records.slice(..70), ..page.clone() };
    assert_eq!(ledger.load_sealed(&damaged), Err(SealedError::Damaged(page.id)));
    ledger.found_on_disk(page.id);
    assert!(ledger.missing_sealed().eq([page.info()]));
    ledger.load_sealed(&page).unwrap();
    assert!(!ledger.has_missing_sealed());
}

#[test]
fn a_key_that_is_sealed_after_its_body_was_prepared_does_not_pay_again() {
    for (log, keep_ms) in [(LogId::Keys, HOUR_MS), (LogId::References, 100 * DAY_MS)] {
        let mut scene = Scene::with_small_pages();
        scene.upgrade_to(8);
        let again = |number| (scene.payment(1), kept_for(&format!("k{number}"), keep_ms));
        let items: Vec<_> = (0..50).map(again).collect();
        let body = tributary_chain::Body {
            batches: vec![scene.batch(BANK, &items)],
            ..Default::default()
        };
        let prepared = scene.world.ledger(ONE).prepare(&body);
        scene.pay_keys("k", 50, keep_ms);
        assert!(scene.sealed(log) > 0);
        let (mut ledger, root) = (scene.world.ledger(ONE).clone(), Domain::Body.hash_value(&body));
        let receipts =
            ledger.execute_prepared(&prepared, root, &InlineVerifier, true).outcomes.receipts;
        assert!(receipts.iter().map(|it| (it.code, it.replay)).eq([(Committed, true); 50]));
    }
}

/// A lying leader chooses which sealed pages its snapshot has.
#[test]
fn a_state_has_no_page_of_a_long_log_without_the_later_ones() {
    let mut scene = Scene::with_small_pages();
    scene.upgrade_to(8);
    scene.pay_keys("row", 22, 30 * DAY_MS);
    let ledger = scene.world.ledger(ONE);
    let header = ledger.header().clone();
    let sealed: Vec<_> =
        ledger.sealed_pages(LogId::References).map(|it| it.id.page_key()).collect();
    assert_eq!(sealed.len(), 3);
    let all = scene.world.all_pages(ONE);
    let restore_without = |left_out: &[usize]| {
        let mut pages = all.clone();
        pages.retain(|page| left_out.iter().all(|place| page.key != sealed[*place]));
        Ledger::restore_keyed(&scene.world.genesis, ONE, header.clone(), &pages, IndexKey::FIXED)
    };
    for oldest in [&[][..], &[0], &[0, 1], &[0, 1, 2]] {
        assert_eq!(restore_without(oldest).unwrap().missing_sealed().count(), oldest.len());
    }
    for later in [&[1][..], &[2], &[0, 2], &[1, 2]] {
        let error = restore_without(later).unwrap_err().to_string();
        assert!(error.contains("the later sealed page"), "{later:?}: {error}");
    }
}

#[test]
fn keys_and_times_are_found_in_the_bytes_of_records() {
    let (mut scene, scope) = with_sealed_key();
    let key = scene.world.ledger(ONE).kept_key(&scope).unwrap();
    assert_eq!((key.to_bytes().len(), LogId::Keys.time_of(&key.to_bytes())), (70, key.until));
    let paid = scene.paid(5);
    scene.give_back(1, terms(refund_of(&paid, None)));
    let sum = scene.world.ledger(ONE).refunded(scene.ann, paid.record.parse().unwrap().id).unwrap();
    let (log, bytes) = (LogId::Refunded, sum.to_bytes());
    assert_eq!((bytes.len(), log.time_of(&bytes)), (log.record_bytes(), sum.paid));
    assert_eq!(log.key_of(&bytes), (sum.payer.get(), sum.id.get()));
}

#[test]
fn further_refunds_of_sealed_sums_take_at_most_the_room_again() {
    let mut scene = Scene::with_small_pages();
    scene.upgrade_to(8);
    scene.limit(|it| it.refunded_max = 30);
    let paid: Vec<_> = (0..30).map(|_| scene.paid(100)).collect();
    let refunds = paid.iter().cycle().take(600);
    let mut codes = refunds.map(|paid| scene.give_back(1, terms(refund_of(paid, None))).code);
    assert_eq!(codes.find(|code| *code != Committed), Some(LimitReached));
    assert_eq!(scene.world.ledger(ONE).rules().refunded, 60);
}

#[test]
fn the_sealed_sum_of_a_top_up_bounds_its_reversals() {
    let mut scene = Scene::with_small_pages();
    scene.upgrade_to(9);
    let ann = scene.world.open("ann", ONE, 1_000);
    let top_up = scene.proof(0);
    let back = |minor| reversal(ann, &top_up, &[(&top_up, minor)]);
    assert_eq!(scene.world.transact_all(ONE, &[back(300)]), [Committed]);
    scene.refund_others(40);
    let (paid, disk) = (top_up.record.parse().unwrap(), &scene.world.disks[&ONE].ledger);
    let reads = disk.search_refunded(reversal_account(&paid, &paid), paid.id).reads().len();
    assert_eq!(reads, 1, "the sum has left the table");
    let codes = scene.world.transact_all(ONE, &[701, 700, 1].map(back));
    assert_eq!(codes, [RefundExceedsPayment, Committed, RefundExceedsPayment]);
}
