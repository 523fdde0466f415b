//! The patterns, and the way through a store.

#![cfg(test)]

#[path = "alerts/defaults.rs"]
mod defaults;

use std::collections::BTreeSet;

use tributary_alerts::{
    Alert, Detectors, Inbox, Journal, Observation, Pattern, Progress, Quiet, Rules, Side,
};
use tributary_chain::epoch::{Cut, Epoch, Restore, ShortId};
use tributary_chain::operation::AssetEntry;
use tributary_objects::ObjectStore;
use tributary_types::PaymentKind::{Issue, Payment as Purchase, Refund, Transfer};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, Amount, AssetId, BlockHeight, ChainId, Hash, InstitutionId, PaymentId,
    PaymentKind, Reference, Slot, TimeMs,
};

const MINUTE_MS: u64 = 60_000;
const DAY: u64 = 1_440;
const RULES: Rules = Rules {
    window_ms: DAY * MINUTE_MS,
    payments_max: 1_000,
    payers: 3,
    below_percent: 10,
    below_count: 3,
    pass_ms: 60 * MINUTE_MS,
    pass_percent: 10,
    cycle_length_max: 4,
};

/// Kind, payer, payee, amount and minute. An `m` begins a merchant's name, and an `x` one at institution 2.
type Row<'a> = (PaymentKind, &'a str, &'a str, u128, u64);

fn account(name: &str) -> AccountId {
    let class = if name.starts_with('m') { AccountClass::Hf } else { AccountClass::User };
    let institution = InstitutionId::new(if name.starts_with('x') { 2 } else { 1 });
    AccountId::named(
        class,
        institution,
        &name.parse().expect("a name"),
        Slot::new(0).expect("a slot"),
    )
}

fn observe<T>(
    (kind, payer, payee, amount, minute): Row<'_>,
    take: impl FnOnce(&Observation<'_>) -> T,
) -> T {
    let asset = AssetEntry { id: AssetId::new(1), code: "GBP".parse().expect("a code"), scale: 2 };
    let (time, debit, credit) = (TimeMs::new(minute * MINUTE_MS), account(payer), account(payee));
    let (id, amount, reference) =
        (PaymentId::new(time, [1; 10]), Amount::new(amount), Reference::default());
    let payment = Payment { id, kind, debit, credit, amount, asset: asset.id, reference };
    let (block, limits) = ((ChainId::new(1), BlockHeight::new(minute)), &[Amount::new(1_000)]);
    take(&Observation {
        payment: &payment,
        only_side: None,
        time,
        block,
        asset: &asset,
        limits,
        pass_min: Amount::new(100),
        mean_min: Amount::new(0),
    })
}

fn detect(detectors: &mut Detectors, rows: &[Row<'_>]) -> Vec<Alert> {
    rows.iter().flat_map(|row| observe(*row, |it| detectors.detect(it))).collect()
}

#[track_caller]
fn check(rows: &[Row<'_>], expected: &[(Pattern, &str)]) -> Vec<Alert> {
    let alerts = detect(&mut Detectors::new(RULES, &[]), rows);
    let mut found: Vec<_> = alerts.iter().map(|it| (it.pattern, it.account)).collect();
    let mut expected: Vec<_> = expected.iter().map(|it| (it.0, account(it.1))).collect();
    found.sort();
    expected.sort();
    assert_eq!(found, expected);
    alerts
}

#[test]
fn many_payers_alert_once_in_a_window_and_never_for_a_merchant() {
    let to = |kind, payee, minutes: [u64; 4]| {
        [0, 1, 2, 3].map(|it| (kind, ["a", "b", "c", "d"][it], payee, 5, minutes[it]))
    };
    let alert = [(Pattern::ManyPayers, "z")];
    assert_eq!(check(&to(Transfer, "z", [1, 2, 3, 4]), &alert)[0].payments.len(), 3);
    check(
        &[[1, 2, 3, 4], [1, 2, 3, 4].map(|it| it + 2 * DAY)]
            .map(|it| to(Transfer, "z", it))
            .concat(),
        &[alert[0]; 2],
    );
    check(&to(Transfer, "z", [0, 1, DAY + 1, DAY + 2]), &[]);
    check(&[(Transfer, "a", "z", 5, 1); 5], &[]);
    for (kind, payee) in [(Purchase, "m"), (Transfer, "m"), (Refund, "z")] {
        check(&to(kind, payee, [1, 2, 3, 4]), &[]);
    }
}

#[test]
fn amounts_just_below_a_limit_count_with_deposits() {
    let rows = |last| {
        [(Issue, "i", "a", 900, 1), (Purchase, "a", "m", 1_000, 2), (Transfer, "a", "b", last, 3)]
    };
    assert_eq!(check(&rows(999), &[(Pattern::BelowLimit, "a")])[0].limit, Some(Amount::new(1_000)));
    check(&rows(899), &[]);
    check(&rows(1_001), &[]);
}

#[test]
fn money_passes_through_if_about_the_same_sum_soon_goes_to_others() {
    let (income, alert) = ((Transfer, "a", "b", 500, 100), [(Pattern::PassThrough, "b")]);
    let parts = [income, (Transfer, "b", "c", 250, 101), (Purchase, "b", "m", 200, 102)];
    assert_eq!(check(&parts, &alert)[0].payment_count, 3);
    let out = (Transfer, "b", "c", 500, 101);
    assert_eq!(check(&[out, income], &alert), check(&[income, out], &alert));
    for (payee, amount, minute) in
        [("c", 449, 101), ("c", 551, 101), ("a", 500, 101), ("c", 500, 160), ("c", 500, 99)]
    {
        check(&[income, (Transfer, "b", payee, amount, minute)], &[]);
    }
    check(&[(Issue, "i", "b", 500, 100), out], &[]);
    check(&[(Transfer, "a", "b", 99, 1), (Transfer, "b", "c", 99, 2)], &[]);
}

#[test]
fn each_end_of_an_exchange_counts_only_its_own_amount() {
    let found = |exchanges: &[(&str, &str, u128, u128)]| {
        let (mut detectors, mut alerts) = (Detectors::new(RULES, &[]), Vec::new());
        for (minute, &(payer, payee, sent, received)) in (1..).zip(exchanges) {
            for (side, amount) in [(Side::Sent, sent), (Side::Received, received)] {
                alerts.extend(observe((Transfer, payer, payee, amount, minute), |it| {
                    detectors.detect(&Observation { only_side: Some(side), ..*it })
                }));
            }
        }
        Vec::from_iter(alerts.into_iter().map(|it| (it.pattern, it.account)))
    };
    let payers = ["a", "b", "c"].map(|it| (it, "z", 5, 950));
    assert_eq!(found(&payers), [(Pattern::ManyPayers, account("z"))]);
    assert_eq!(found(&[("a", "b", 950, 5); 3]), [(Pattern::BelowLimit, account("a"))]);
    assert_eq!(found(&[("a", "b", 5, 950); 3]), []);
    let through = [("a", "b", 5, 500), ("b", "c", 500, 7)];
    assert_eq!(found(&through), [(Pattern::PassThrough, account("b"))]);
    assert_eq!(found(&[("a", "b", 500, 5), ("b", "c", 7, 500), ("c", "a", 9, 9)]), []);
}

#[test]
fn a_cycle_is_found_in_any_order_and_shows_no_payment_between_other_institutions() {
    let cycle = |names: &[&'static str], minutes: &[u64]| -> Vec<Row<'static>> {
        (0..names.len())
            .map(|it| (Transfer, names[it], names[(it + 1) % names.len()], 5, minutes[it]))
            .collect()
    };
    let (mut rows, mut ids) = (cycle(&["a", "x1", "x2"], &[1, 2, 3]), BTreeSet::new());
    for _ in 0..3 {
        rows.rotate_left(1);
        for alert in check(&rows, &["a", "x1", "x2"].map(|it| (Pattern::Cycle, it))) {
            let shown = if alert.account == account("a") { 2 } else { 3 };
            assert_eq!((alert.payment_count, alert.payments.len()), (3, shown));
            ids.insert(alert.id);
        }
    }
    assert_eq!(ids.len(), 3);
    check(&cycle(&["a", "b", "c"], &[3, 2, 1]), &[]);
    check(&cycle(&["a", "b"], &[1, 2]), &[]);
    check(&cycle(&["a", "b", "c", "d", "e"], &[1, 2, 3, 4, 5]), &[]);
}

#[test]
fn a_full_window_drops_its_oldest_payments_and_keeps_no_plain_purchase() {
    let mut detectors = Detectors::new(Rules { payments_max: 2, ..RULES }, &[]);
    assert_eq!(detect(&mut detectors, &["a", "b", "c"].map(|it| (Transfer, it, "z", 5, 1))), []);
    detect(&mut detectors, &[(Purchase, "q", "m", 5, 2)]);
    assert_eq!((detectors.payment_count(), detectors.dropped_count()), (2, 1));
}

#[test]
fn a_restart_after_any_payment_raises_the_same_alerts() {
    let names = ["a", "b", "c", "d", "e"];
    let row = |it: usize| {
        (Transfer, names[it % 5], names[(it + 1 + it * it % 4) % 5], 950, it as u64 * 59)
    };
    let rows: Vec<_> = (0..80).map(row).collect();
    let roomy = Rules { payers: 2, ..RULES };
    let all = detect(&mut Detectors::new(roomy, &[]), &rows);
    assert!(Pattern::ALL.iter().all(|pattern| all.iter().any(|it| it.pattern == *pattern)));
    for rules in [roomy, Rules { payments_max: 12, ..roomy }] {
        let all = detect(&mut Detectors::new(rules, &[]), &rows);
        for stop in 1..rows.len() {
            let mut first = Detectors::new(rules, &[]);
            let before = detect(&mut first, &rows[..stop]);
            let (time, dropped_until) =
                (TimeMs::new(rows[stop - 1].4 * MINUTE_MS), first.dropped_until());
            let since =
                Progress { time, dropped_until, ..Progress::default() }.refill_since(&rules);
            let mut second = Detectors::new(rules, &first.quiet());
            let window = rows[..stop].iter().filter(|it| it.4 * MINUTE_MS >= since.get());
            window.for_each(|row| observe(*row, |it| second.remember(it)));
            assert!(second.dropped_count() <= 2, "it reads little that does not fit");
            assert_eq!([before, detect(&mut second, &rows[stop..])].concat(), all);
        }
    }
}

#[test]
fn a_commit_reaches_each_institution_once_although_its_writer_was_killed() {
    let folder = tempfile::tempdir().unwrap();
    let store = ObjectStore::open(&folder.path().into()).unwrap();
    let open = |since| Journal::open(store.clone(), Hash::ZERO, TimeMs::new(since)).unwrap();
    let inbox = |number| Inbox {
        store: store.clone(),
        cluster: Hash::ZERO,
        institution: InstitutionId::new(number),
    };
    let rows =
        ["z", "x"].map(|payee| ["a", "b", "c"].map(|it| (Transfer, it, payee, 5, 1))).concat();
    let alerts = check(&rows, &["z", "x"].map(|it| (Pattern::ManyPayers, it)));
    let mut journal = open(7);
    let heights = [(ChainId::new(1), BlockHeight::new(9))].into();
    let progress = Progress { heights, ..journal.progress().clone() };
    journal.commit(progress.clone(), &alerts).unwrap();
    assert_eq!(inbox(1).latest().unwrap(), None);
    for _ in 0..2 {
        assert_eq!(open(8).progress(), &progress);
        for (number, alert) in (1..).zip(&alerts) {
            let latest = inbox(number).latest().unwrap().unwrap();
            assert_eq!(latest.number, 1);
            assert_eq!(
                inbox(number).alerts(latest.series, 1).unwrap(),
                std::slice::from_ref(alert)
            );
        }
    }
    let other = "01".repeat(32).parse().unwrap();
    assert!(Journal::open(store.clone(), other, TimeMs::new(1)).is_err());
    assert!(Inbox { cluster: other, ..inbox(1) }.latest().is_err());
}

#[test]
fn a_restore_takes_the_progress_back_to_its_cut_once() {
    let (chain, height, time) = (ChainId::new(1), BlockHeight::new, TimeMs::new(1));
    let quiet = |at| Quiet {
        pattern: Pattern::Cycle,
        account: account("a"),
        until: time,
        block: (chain, height(at)),
    };
    let mut progress = Progress {
        heights: [(chain, height(9))].into(),
        quiet: vec![quiet(5), quiet(6)],
        dropped_until: time,
        ..Progress::default()
    };
    let restore =
        Restore { backup: ShortId(1), cuts: vec![Cut { chain, height: height(5), time }] };
    let epochs = Epoch::append(&[], restore, Hash::ZERO, time);
    progress.follow_restores(&epochs);
    assert_eq!((progress.heights[&chain], &progress.quiet[..]), (height(5), &[quiet(5)][..]));
    assert_eq!(progress.dropped_until, TimeMs::default());
    progress.heights.insert(chain, height(8));
    progress.follow_restores(&epochs);
    assert_eq!(progress.heights[&chain], height(8));
}

#[test]
fn progress_of_release_0_3_opens_and_a_shorter_window_ends_the_quiet_sooner() {
    let rows = |minute| ["a", "b", "c"].map(|it| (Transfer, it, "z", 5, minute));
    let mut long = Detectors::new(Rules { window_ms: 30 * RULES.window_ms, ..RULES }, &[]);
    assert_eq!(detect(&mut long, &rows(1)).len(), 1);
    let time = TimeMs::new(MINUTE_MS);
    let saved = serde_json::json!({
        "since": time, "time": time, "heights": {}, "epoch_count": 0, "quiet": long.quiet(),
    });
    let mut progress: Progress = serde_json::from_value(saved).unwrap();
    progress.follow_window(RULES.window_ms);
    for (minute, count) in [(DAY, 0), (DAY + 1, 1)] {
        assert_eq!(detect(&mut Detectors::new(RULES, &progress.quiet), &rows(minute)).len(), count);
    }
}
