//! Stages, checks and turns, with events that no cluster has made.

use std::collections::BTreeMap;

use tributary_client::{
    AccountClass, AccountId, Amount, AssetId, Balance, BlockHeight, ChainId, ExchangeStep,
    HistoryEntry, InstitutionId, OutcomeCode, PaymentDraft, Position, Receipt, Slot, TimeMs,
};
use tributary_warehouse::{Event, Stage};

use super::accounts::Accounts;
use super::check::{Check, Proved};
use super::pending::Pending;

fn account(class: AccountClass, name: &str) -> AccountId {
    AccountId::named(class, InstitutionId::new(1), &name.parse().unwrap(), Slot::new(1).unwrap())
}

fn user(name: &str) -> AccountId {
    account(AccountClass::User, name)
}

fn entry(payer: AccountId, payee: AccountId, height: u64) -> HistoryEntry {
    HistoryEntry {
        position: Position::new(BlockHeight::new(height), 0).unwrap(),
        time: TimeMs::new(height),
        payment: *PaymentDraft::between(payer, payee, Amount::new(5), AssetId::new(1)).payment(),
        receipt: Receipt::refused(OutcomeCode::Committed, Amount::ZERO),
    }
}

#[test]
fn each_side_of_a_payment_moves_once_whatever_came_before_its_final_event() {
    use OutcomeCode::{AwaitingFunds, Committed, CreditAccountFrozen, InTransit};
    let (ann, bob, shop) = (user("ann"), user("bob"), account(AccountClass::Hf, "shop"));
    for (payer, codes, moved) in [
        (ann, &[Committed][..], &[(ann, -5), (bob, 5)][..]),
        (ann, &[CreditAccountFrozen], &[]),
        (ann, &[InTransit, Committed], &[(ann, -5), (bob, 5)]),
        (ann, &[InTransit, CreditAccountFrozen], &[(ann, -5), (ann, 5)]),
        (shop, &[AwaitingFunds, Committed], &[(shop, -5), (bob, 5)]),
        (shop, &[AwaitingFunds, CreditAccountFrozen], &[]),
    ] {
        let (mut pending, mut entry) = (Pending::default(), entry(payer, bob, 1));
        let movements = codes.iter().flat_map(|code| {
            entry.receipt.code = *code;
            pending.stage(ChainId::new(1), &entry).movements()
        });
        assert_eq!(movements.collect::<Vec<_>>(), moved, "{codes:?}");
        assert_eq!(pending.transfers().count(), 0);
    }
}

#[test]
fn a_leg_in_transit_is_credited_or_comes_back_once() {
    use OutcomeCode::{Committed, CreditAccountFrozen, InTransit};
    let (ann, dealer) = (user("ann"), account(AccountClass::Hf, "dealer"));
    let exchange = entry(ann, dealer, 1).payment.id;
    let step = |code, step: ExchangeStep| Receipt::refused(code, step.to_detail(exchange));
    let previous_debit = Position::new(BlockHeight::new(1), 0).unwrap();
    let back = Receipt { previous_debit, ..Receipt::refused(CreditAccountFrozen, Amount::ZERO) };
    for (payer, payee, end, credited) in [
        (ann, dealer, step(Committed, ExchangeStep::Credited), dealer),
        (dealer, ann, step(Committed, ExchangeStep::Confirmed), ann),
        (ann, dealer, back, ann),
        (dealer, ann, back, dealer),
    ] {
        let (mut pending, leg) = (Pending::default(), entry(payer, payee, 1));
        let movements =
            [step(InTransit, ExchangeStep::Accepted), end].into_iter().flat_map(|receipt| {
                pending.stage(ChainId::new(1), &HistoryEntry { receipt, ..leg }).movements()
            });
        assert_eq!(movements.collect::<Vec<_>>(), [(payer, -5), (credited, 5)]);
        assert_eq!(pending.transfers().count(), 0);
    }
}

#[test]
fn the_same_id_on_another_chain_decides_no_transfer() {
    let (mut pending, paid) = (Pending::default(), entry(user("ann"), user("bob"), 1));
    let receipt = Receipt::refused(OutcomeCode::InTransit, Amount::ZERO);
    pending.stage(ChainId::new(1), &HistoryEntry { receipt, ..paid });
    assert_eq!(pending.stage(ChainId::new(2), &paid).stage, Stage::Submitted);
    assert_eq!(pending.oldest_transfer_to(InstitutionId::new(1)), Some((paid.time, paid.payment)));
    assert_eq!(pending.oldest_transfer_to(InstitutionId::new(2)), None);
}

/// The balances that fit an account with the sum 100, proved at block 10 of chain 1, after one movement.
fn fitting(
    account: AccountId,
    (chain, height): (u16, u64),
    stage: Stage,
    amount: i128,
) -> Vec<i128> {
    let HistoryEntry { position, time, payment, receipt } = entry(user("other"), account, height);
    let holds = |balance: &i128| {
        let heights = [(ChainId::new(1), BlockHeight::new(10))].into();
        let proved =
            Proved { balance: Balance::from_signed(*balance), heights, proofs: Vec::new() };
        let mut check = Check::new(account, Balance::from_signed(100), proved);
        let event = Event { position, time, payment, receipt, stage };
        check.take(ChainId::new(chain), &event, Balance::from_signed(amount));
        check.holds()
    };
    (90..110).filter(holds).collect()
}

#[test]
fn a_later_movement_counts_by_its_block_and_only_one_without_a_height_leaves_room() {
    let (ann, shop) = (user("ann"), account(AccountClass::Hf, "shop"));
    for account in [ann, shop] {
        assert_eq!(fitting(account, (1, 10), Stage::Submitted, 2), [102]);
        assert_eq!(fitting(account, (1, 11), Stage::Submitted, 2), [100]);
    }
    assert_eq!(fitting(shop, (2, 3), Stage::Submitted, 2), [100]);
    assert_eq!(fitting(ann, (2, 3), Stage::Submitted, -2), [98, 99, 100]);
    assert_eq!(fitting(ann, (2, 3), Stage::Credited, 2), [100, 101, 102]);
    assert_eq!(fitting(ann, (1, 11), Stage::Credited, 2), [100, 101, 102]);
    assert_eq!(fitting(ann, (1, 10), Stage::Credited, 2), [102]);
}

#[test]
fn a_busy_account_does_not_hold_up_the_pass_and_a_failed_one_comes_first() {
    let (busy, quiet) = (user("busy"), ["a", "b", "c"].map(user));
    let mut accounts = Accounts::new(BTreeMap::from(quiet.map(|id| (id, 1))));
    accounts.begin_pass();
    let mut turns = Vec::new();
    while !accounts.is_pass_over() {
        (0..3).for_each(|_| accounts.add_movement(busy, Balance::from_signed(1)));
        turns.extend(accounts.pop());
    }
    assert_eq!(
        turns.iter().map(|id| *id == busy).collect::<Vec<_>>(),
        [false, true, false, true, false]
    );
    assert!(quiet.iter().all(|id| turns.contains(id)));
    assert_eq!(accounts.sum(busy), Balance::from_signed(15));
    accounts.retry(quiet[0]);
    assert!(!accounts.is_pass_over());
    assert_eq!(
        [accounts.pop(), accounts.pop(), accounts.pop()],
        [Some(quiet[0]), Some(busy), None]
    );
}
