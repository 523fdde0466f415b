//! What the tables say equals what the ledgers have.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::succession::{
    ChangeValidators, NewValidator, ValidatorChange, ValidatorOrder,
};
use tributary_chain::{Action, Body};
use tributary_types::{AccountClass, AccountId, OutcomeCode, Position};

use super::cluster::{BANK, HF, NEW, ONE, OTHER, TWO, key};
use super::site::{Site, append, commit, feed};
use super::workload::Workload;
use crate::{Day, Event, Proofs, Scope, Stage, Table, Warehouse, WarehouseError, Writer};

pub const DAY_MS: u64 = 86_400_000;

/// The plain sums, the reader's sums and the ledgers agree, and the warehouse is intact.
#[track_caller]
fn check_settled(site: &Site, run: &Workload) {
    let expected = run.balances();
    assert_eq!(site.sums(), expected);
    assert_eq!(expected.values().sum::<i128>(), 0);
    let mut warehouse = Warehouse::open(&site.store).unwrap();
    assert_eq!(warehouse.balances().unwrap(), expected);
    for (table, files) in warehouse.files(None).unwrap() {
        let listed = site.store.list(table.name()).unwrap().into_iter().map(|it| it.name);
        assert_eq!(Vec::from_iter(files.into_iter().map(|it| it.object)), Vec::from_iter(listed));
    }
    assert_eq!(site.verify_intact().transfers_under_way, 0);
}

/// Each account's last daily balance up to a day, unless it is zero.
fn closing_balances(site: &Site, day: Day) -> BTreeMap<AccountId, i128> {
    let mut rows = site.select(Table::DailyBalances, |row| {
        let (account, balance) = (row.get("account").account(), row.get("balance").amount());
        (row.get("day").number::<i64>().unwrap(), account.unwrap(), balance.unwrap())
    });
    rows.retain(|(number, ..)| *number <= day.number());
    rows.sort_unstable();
    let last: BTreeMap<_, _> = rows.into_iter().map(|(_, account, it)| (account, it)).collect();
    last.into_iter().filter(|(_, balance)| *balance != 0).collect()
}

#[test]
fn movements_sum_to_every_balance_across_transfers_moves_holds_days_and_restores() {
    let mut seen = BTreeSet::new();
    for seed in 0..3 {
        let mut run = Workload::new(seed);
        let (site, mut days) = (Site::new(&run.cluster.genesis), Vec::new());
        for day in 0..3 {
            let mut writer = site.writer();
            run.steps(120);
            // The backup has transfers and moves that are under way.
            let (backup, days_before) = (run.cluster.clone(), days.len());
            if day == 1 {
                run.add_chain();
            }
            for _ in 0..3 {
                run.steps(50);
                feed(&mut writer, &mut run.cluster);
            }
            site.verify_intact();
            run.settle();
            days.push((Day::of(run.cluster.now), run.balances()));
            run.cluster.pass(DAY_MS);
            feed(&mut writer, &mut run.cluster);
            if day == seed {
                run.cluster.restore(&backup);
                days.truncate(days_before);
                run.steps(40);
                run.settle();
                feed(&mut writer, &mut run.cluster);
                assert!(site.verify_intact().lost_files > 0);
            }
            check_settled(&site, &run);
        }
        for (day, balances) in days {
            assert_eq!(closing_balances(&site, day), balances, "seed {seed}, {day}");
        }
        seen.extend(site.select(Table::Outcomes, |row| {
            ["kind", "stage", "code", "link", "replay"].map(|it| row.get(it).to_string()).join(" ")
        }));
    }
    for case in [
        "'transfer' 'submitted' 'committed' null 0",
        "'transfer' 'arrived' 'committed' null 0",
        "'transfer' 'arrived' 'unknown_credit_account' null 0",
        "'transfer' 'decided' 'committed' null 0",
        "'transfer' 'decided' 'unknown_credit_account' null 0",
        "'transfer' 'credited' 'committed' null 0",
        "'refund' 'decided' 'committed' 'refund_of' 0",
        "'refund' 'decided' 'insufficient_funds' null 0",
        "'payment' 'leg' 'committed' 'leg_of' 0",
        "'payment' 'submitted' 'committed' 'capture_of' 0",
        "'payment' 'submitted' 'voided' null 0",
        "'payment' 'submitted' 'committed' null 1",
        "'redeem' 'submitted' 'committed' null 0",
        "null 'submitted' 'malformed' null 0",
    ] {
        assert!(seen.contains(case), "no seed has {case}: {seen:#?}");
    }
}

/// Its receipt is that of a transfer that arrived elsewhere: committed, and without a link to any history.
#[test]
fn a_transfer_whose_payee_has_just_moved_to_the_payers_chain_is_credited_once() {
    let mut run = Workload::new(0);
    let (site, payer, payee) = (Site::new(&run.cluster.genesis), run.users[0], run.users[4]);
    assert_eq!(run.pay(payer, payee, 70, None).code, OutcomeCode::InTransit);
    run.move_user(payee, ONE);
    for (from, to) in [(HF, ONE), (ONE, HF), (HF, TWO), (TWO, ONE), (ONE, TWO), (TWO, ONE)] {
        run.cluster.deliver(to, run.cluster.delivery(from, to, 0));
    }
    run.settle();
    feed(&mut site.writer(), &mut run.cluster);
    let credited = site.select(Table::Outcomes, |row| {
        (row.get("stage").text() == Some("credited")).then(|| row.get("previous_credit").number())
    });
    assert_eq!(Vec::from_iter(credited.into_iter().flatten()), [Some(0_u64)]);
    check_settled(&site, &run);
}

#[test]
fn a_reply_that_an_earlier_block_did_not_apply_credits_nobody() {
    let mut run = Workload::new(0);
    let (site, payer, payee) = (Site::new(&run.cluster.genesis), run.users[0], run.users[4]);
    assert_eq!(run.pay(payer, payee, 70, None).code, OutcomeCode::InTransit);
    run.cluster.deliver(TWO, run.cluster.delivery(ONE, TWO, 0));
    let mut unapplied = run.cluster.delivery(TWO, ONE, 0);
    unapplied.certificate.votes.clear();
    run.cluster.execute_refusing(ONE, Body { deliveries: vec![unapplied], ..Body::default() }, 1);
    // The move puts a shape message beside the repeated reply.
    run.move_user(payee, ONE);
    let deliveries = [HF, TWO].map(|from| run.cluster.delivery(from, ONE, 0)).into();
    run.cluster.execute(ONE, Body { deliveries, ..Body::default() });
    run.settle();
    feed(&mut site.writer(), &mut run.cluster);
    check_settled(&site, &run);
}

#[test]
fn an_abandoned_restore_and_new_validators_leave_the_rows_of_the_last_history() {
    let mut run = Workload::new(4);
    let site = Site::new(&run.cluster.genesis);
    let (mut writer, older) = (site.writer(), run.cluster.clone());
    let add = Some(NewValidator { number: 1, key: key(TWO.get(), 1).public() });
    let order = ValidatorOrder::Change(ValidatorChange { add, remove: None });
    run.cluster.act((TWO, BANK), Action::ChangeValidators(ChangeValidators { chain: TWO, order }));
    run.cluster.change_validators(TWO);
    run.add_chain();
    run.move_user(run.users[0], NEW);
    run.steps(60);
    run.close_window(1);
    let newer = run.cluster.clone();
    run.open_merchant("lost");
    run.close_window(2);
    (1..=2).for_each(|number| writer.add_window(&run.cluster.window_proof(number)).unwrap());
    feed(&mut writer, &mut run.cluster);
    let rows = site.verify_intact().rows;
    assert_eq!([Table::Windows, Table::Merchants, Table::Assets].map(|it| rows[&it]), [4, 3, 2]);
    for backup in [&older, &newer] {
        run.cluster.restore(backup);
        run.steps(30);
        run.settle();
        feed(&mut writer, &mut run.cluster);
        check_settled(&site, &run);
        let rows = site.verify_intact().rows;
        assert_eq!([Table::Windows, Table::Merchants].map(|it| rows[&it]), [0, 2]);
        assert!(!writer.has_window(super::cluster::GBP, 1));
    }
}

#[test]
fn small_files_merge_and_a_start_reads_no_old_entry() {
    let mut run = Workload::new(5);
    let site = Site::new(&run.cluster.genesis);
    let mut writer = site.writer();
    for _ in 0..70 {
        run.pay(run.users[0], run.users[1], 1, None);
        feed(&mut writer, &mut run.cluster);
        assert!(site.store.list("outcomes").unwrap().len() <= 32);
    }
    run.cluster.pass(DAY_MS);
    feed(&mut writer, &mut run.cluster);
    assert_eq!(site.store.list("outcomes").unwrap().len(), 2, "one for each chain with payments");
    let entry = writer.summary().entry;
    assert!(!writer.has_rows() && !writer.maintain(run.cluster.now.plus_ms(1_000)).unwrap());
    check_settled(&site, &run);

    let mut objects = site.objects();
    objects.retain(|name, _| {
        !name.starts_with("manifest/") || name.as_str() > "manifest/000000/0000000065"
    });
    assert_eq!(site.with(&objects).writer().summary().entry, entry);
}

#[test]
fn a_movement_of_a_closed_day_opens_that_day_again() {
    let mut run = Workload::new(6);
    let (site, today) = (Site::new(&run.cluster.genesis), Day::of(run.cluster.now));
    let mut writer = site.writer();
    for _ in 0..3 {
        run.pay(run.users[0], run.users[1], 9, None);
        commit(&mut writer, &mut run.cluster);
        assert!(writer.summary().closed_day < Some(today));
        while writer.maintain(run.cluster.now.plus_ms(DAY_MS)).unwrap() {}
        assert_eq!(closing_balances(&site, today), run.balances());
        check_settled(&site, &run);
    }
}

#[test]
fn blocks_out_of_order_wrong_proofs_and_other_clusters_are_refused() {
    let mut run = Workload::new(7);
    let site = Site::new(&run.cluster.genesis);
    let is_refused = |result| matches!(result, Err(WarehouseError::Refused(_)));
    let second = &run.cluster.blocks[&ONE][1];
    assert!(is_refused(site.writer().append_block(&second.header, &second.body, &second.outcomes)));
    for forge in [
        |it: &mut Proofs| drop(it.blocks.pop()),
        |it: &mut Proofs| it.blocks[0].certificate.votes.clear(),
    ] {
        let mut writer = site.writer();
        let mut proofs = append(&mut writer, &mut run.cluster);
        forge(&mut proofs);
        assert!(is_refused(writer.commit(proofs)));
    }
    assert!(matches!(Warehouse::open(&site.store), Err(WarehouseError::Empty(_))));
    feed(&mut site.writer(), &mut run.cluster);
    let open = |genesis, scope| Writer::open(site.store.clone(), genesis, scope).err();
    assert!(matches!(
        open(&site.genesis, Scope::Member(BANK)),
        Some(WarehouseError::OtherScope { .. })
    ));
    let other = tributary_ledger::Genesis { cluster: "other".to_owned(), ..site.genesis.clone() };
    assert!(matches!(open(&other, Scope::Cluster), Some(WarehouseError::OtherCluster { .. })));
}

#[test]
fn a_members_warehouse_has_the_movements_of_its_own_accounts() {
    let mut run = Workload::new(8);
    let site = Site::new(&run.cluster.genesis);
    let mut writer = Writer::open(site.store.clone(), &site.genesis, Scope::Member(OTHER)).unwrap();
    run.steps(200);
    run.settle();
    for (chain, blocks) in &run.cluster.blocks {
        let mut pending = BTreeSet::new();
        for block in blocks {
            let (height, time, mut events) = (block.header.height, block.header.time, Vec::new());
            for (index, (subject, &receipt)) in (0..).zip(block.outcomes.iter(&block.body)) {
                let tributary_ledger::outcome::Subject::Payment(record) = subject else { continue };
                let Some(payment) = record.parse().ok().filter(|_| !receipt.replay) else {
                    continue;
                };
                let is_late = index as usize >= block.outcomes.receipts.len();
                let is_transfer = payment.credit.class() == payment.debit.class();
                let stage = match is_late && pending.remove(&payment.id) {
                    true if is_transfer && receipt.code.is_committed() => Stage::Credited,
                    true => Stage::Decided,
                    false if is_late && is_transfer => continue,
                    false => Stage::Submitted,
                };
                pending.extend(receipt.code.is_pending().then_some(payment.id));
                let position = Position::new(height, index).unwrap();
                events.push(Event { position, time, payment, receipt, stage });
            }
            let next = Position::new(height.next(), 0).unwrap();
            writer.append_events(*chain, &events, next, time).unwrap();
        }
    }
    writer.commit(Proofs::default()).unwrap();
    while writer.maintain(run.cluster.now.plus_ms(DAY_MS)).unwrap() {}
    let mut expected = run.balances();
    expected.retain(|account, _| account.institution() == OTHER);
    assert!(expected.keys().any(|account| account.class() == AccountClass::User));
    assert_eq!(site.sums(), expected);
    assert_eq!(closing_balances(&site, Day::of(run.cluster.now)), expected);
    assert_eq!(site.verify_intact().summary.unwrap().scope, Scope::Member(OTHER));
}
