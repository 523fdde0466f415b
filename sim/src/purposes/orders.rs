//! An order is booked whole or not at all, comes back at most once, and borrows only what it may.

use tributary_chain::AccountStatus::{Closed, Frozen};
use tributary_chain::credit::{CreditChange, CreditTerms};
use tributary_chain::policy::rule::Tested;
use tributary_chain::terms::Funding::{Balance, Credit, Hold};
use tributary_chain::terms::{CallerKey, Terms, TransactionTerms};
use tributary_ledger::limits::GRANT_KEPT_MS;
use tributary_types::{AccountId, Amount, SlotRange};

use super::requests::{FLOAT, Original, Part, transaction};
use super::verbs::{FUNDS, HOLD, HOUR_MS, PROBE, in_asset, refusing};
use super::{Checked, Sandbox};
use crate::cluster::{BANK, SHOPS};

const RACERS: usize = 16;
/// So many payments fit into a credit limit.
const LOANS: u128 = 3;

pub fn whole(it: &mut Sandbox, amount: u128) -> Result<(), String> {
    it.clear()?;
    it.shards().into_iter().try_for_each(|shard| ride(it, shard, amount))
}

/// A fare and a fee from a hold, a tip from a second balance, a promotion and a commission.
fn ride(it: &mut Sandbox, shard: SlotRange, amount: u128) -> Checked {
    it.reset_limits(shard.chain)?;
    let mut open = || it.customer(BANK, PROBE, shard, FUNDS);
    let (rider, wallet) = (open()?, open()?);
    let (driver, platform) = (it.merchant(BANK, PROBE, 0)?, it.merchant(BANK, PROBE, 0)?);
    let (promoter, fare) = (it.rich_merchant()?, it.hold(rider, driver, 2 * amount, HOLD)?);
    let legs = [
        (rider, driver, amount, Hold(fare)),
        (rider, platform, amount, Hold(fare)),
        (wallet, driver, amount, Balance),
        (promoter, driver, amount, Balance),
        (driver, platform, amount, Balance),
    ];
    let before = [(rider, FUNDS), (wallet, FUNDS), (promoter, FUNDS), (driver, 0), (platform, 0)];
    spoil_each(it, shard, &legs, &before)?;

    let shop = it.merchant(SHOPS, PROBE, 0)?;
    let held = Hold(it.hold(rider, shop, amount, HOLD)?);
    let more =
        it.request(transaction(&[(rider, shop, amount, held), (wallet, shop, amount, Balance)]));
    it.send_as(SHOPS, &[more])?;
    it.must_have(&before, "an order of the payee's institution")?;

    let (after, rest) = (format!("a ride with {:?}", it.transact(&legs)?), FUNDS - amount);
    it.must_have(&[(rider, rest - amount), (wallet, rest), (promoter, rest)], &after)?;
    it.must_have(&[(driver, 2 * amount), (platform, 2 * amount)], &after)?;

    for leg in [legs[2], legs[2], (rider, wallet, amount, Balance)] {
        let (payment, terms) =
            it.request(TransactionTerms { account: wallet, ..transaction(&[leg]) });
        let key = Some(CallerKey::new("tip", HOUR_MS));
        it.send_as(BANK, &[(payment, Terms { key, ..terms })])?;
        it.must_have(&[(wallet, rest - amount)], "orders under one key")?;
    }
    Ok(())
}

/// Each leg in turn has a frozen payee, too high an amount, or a payer of another institution or slot.
fn spoil_each(
    it: &mut Sandbox,
    shard: SlotRange,
    legs: &[Part],
    balances: &[(AccountId, u128)],
) -> Checked {
    let (frozen, foreign) =
        (it.merchant(BANK, PROBE, 0)?, it.customer(SHOPS, PROBE, shard, FUNDS)?);
    it.set_status(frozen, Frozen)?;
    let apart = in_last_slot(it, shard)?;
    for (place, &(payer, payee, amount, funding)) in legs.iter().enumerate() {
        // The hold still covers each of its legs alone.
        let too_much = if funding == Balance { 2 * FUNDS } else { amount + 1 };
        let mut faults =
            vec![(payer, frozen, amount), (payer, payee, too_much), (foreign, payee, amount)];
        faults.extend((shard.first != shard.last).then_some((apart, payee, amount)));
        for (payer, payee, amount) in faults {
            let mut spoiled = legs.to_vec();
            spoiled[place] = (payer, payee, amount, funding);
            let code = it.transact(&spoiled)?;
            it.must_have(balances, &format!("{code:?} for {spoiled:?}"))?;
        }
    }
    Ok(())
}

fn in_last_slot(it: &mut Sandbox, shard: SlotRange) -> Checked<AccountId> {
    it.customer(BANK, PROBE, SlotRange { first: shard.last, ..shard }, FUNDS)
}

pub fn reversed_once(it: &mut Sandbox, amount: u128) -> Result<(), String> {
    it.clear()?;
    let [near, _] = it.shards();
    it.reset_limits(near.chain)?;
    it.reset_limits(it.hf().chain())?;
    let mut open = || it.customer(BANK, PROBE, near, FUNDS);
    let (ann, bob) = (open()?, open()?);
    let (stranger, shop, supplier) =
        (in_last_slot(it, near)?, it.rich_merchant()?, it.rich_merchant()?);
    // With a float, a payout is decided in its own block.
    it.must_pay(stranger, shop, FLOAT)?;
    let take_back =
        |it: &mut Sandbox, payer: AccountId, payee: AccountId, home: AccountId| -> Checked {
            let (original, paid) = (Original::between(it, payer, payee)?, it.wealth(payee));
            let code = it.race(&original.reversal(home, &original.anchors[0], 1), 1)?;
            it.must_have(&[(payee, paid - 1)], &format!("{code:?} for a reversal to {payer}"))?;
            for part in [amount - 1, 1] {
                original.give_back(it, &[ann, stranger, shop], part)?;
            }
            it.must_have(&[(payee, paid - amount)], &format!("refunds and reversals to {payer}"))
        };
    let top_ups = [(it.issuer(BANK, ann)?, ann), (it.issuer(BANK, shop)?, shop)];
    for (payer, payee) in
        [(shop, ann), (ann, shop), (ann, bob), (supplier, shop)].into_iter().chain(top_ups)
    {
        it.must_pay(payer, payee, amount)?;
        take_back(it, payer, payee, if payer.is_user() { payer } else { payee })?;
    }
    // A leg between merchants has no slot of its own, and a stranger's order is in its block.
    let own = transaction(&[(ann, shop, amount, Balance), (shop, supplier, amount, Balance)]);
    let orders =
        [own, transaction(&[(stranger, shop, amount, Balance)])].map(|terms| it.request(terms));
    it.send_as(BANK, &orders)?;
    take_back(it, shop, supplier, ann)
}

/// For a customer, a merchant, and a merchant that pays a customer.
pub fn credit(it: &mut Sandbox, amount: u128) -> Result<(), String> {
    it.clear()?;
    let [near, _] = it.shards();
    it.reset_limits(near.chain)?;
    let customer = it.customer(BANK, PROBE, near, 0)?;
    let (shop, till) = (it.merchant(BANK, PROBE, 0)?, it.merchant(BANK, PROBE, 0)?);
    let lender = it.rich_merchant()?;
    for (borrower, payee) in [(customer, till), (shop, till), (shop, customer)] {
        borrow(&mut it.clone(), [lender, borrower, payee], amount)?;
    }
    Ok(())
}

fn borrow(it: &mut Sandbox, [lender, borrower, payee]: [AccountId; 3], amount: u128) -> Checked {
    let (limit, on_credit) = (LOANS * amount, transaction(&[(borrower, payee, amount, Credit)]));
    it.change_credit(
        borrower,
        CreditChange::Set(CreditTerms { lender, limit: Amount::new(limit) }),
    )?;
    let untouched = [(lender, FUNDS), (borrower, 0), (payee, 0)];
    for as_leg in [false, true] {
        if payee.is_user() {
            // Nobody repeats this order, so its loan lies unused in the proxy.
            let abandoned = it.request(on_credit.clone());
            it.send_as(BANK, &[abandoned])?;
            it.wait_for(|it| Ok((it.wealth(borrower) > 0).then_some(())))?
                .ok_or("no loan arrives")?;
        }
        match as_leg {
            true => it.transact(&[(borrower, payee, amount, Balance)])?,
            false => it.pay(borrower, payee, amount)?,
        };
        it.settle(GRANT_KEPT_MS)?;
        it.must_have(&untouched, "a payment that asks for no credit")?;
    }
    if borrower.is_user() {
        let policy = it.enact(Some(BANK), refusing(&[Tested::Payee], &in_asset(PROBE)))?;
        it.race(&on_credit, 1)?;
        it.must_have(&untouched, "a loan to a customer that may receive nothing")?;
        it.withdraw(policy)?;
    }
    // A proxy may serve only one request in a round.
    for _ in 0..=LOANS {
        it.race(&on_credit, RACERS)?;
    }
    it.must_have(&[(lender, FUNDS - limit), (borrower, 0), (payee, limit)], "a race for credit")?;

    let (issuer, repaid) =
        (it.issuer(BANK, borrower)?, [(lender, FUNDS - limit + amount), (borrower, 0)]);
    let both = [it.payment(issuer, borrower, amount)?, it.payment(borrower, issuer, amount)?];
    it.send_as(BANK, &both.map(|payment| (payment, Terms::default())))?;
    it.must_have(&repaid, "a debtor's income and withdrawal in one block")?;

    // While there is a debt, a refunded repayment would be collected again, and no balance would show it.
    let repayment = Original::between(it, borrower, lender)?;
    it.write_off(borrower)?;
    repayment.give_back(it, &[borrower], amount)?;
    it.must_have(&repaid, "a write-off and the refund of a repayment")?;
    it.settle(GRANT_KEPT_MS)?;
    it.set_status(borrower, Closed)
}
