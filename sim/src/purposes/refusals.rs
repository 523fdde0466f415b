//! A refused payment costs no money and uses no limit. Whether a payment is paid, and what it costs,
//! does not depend on the shards of its parties.

use tributary_chain::AccountStatus::{Closed, Frozen};
use tributary_chain::policy::rule::{Conditions, Consequence, Tested};
use tributary_chain::regulator::Measure;
use tributary_ledger::clearing::Viewer;
use tributary_ledger::compliance::{ComplianceAnswer, ComplianceQuery};
use tributary_types::{AccountId, Amount, InstitutionId, SlotRange};

use super::verbs::{FEE, PROBE, fee_for, in_asset};
use super::{Checked, Sandbox};
use crate::cluster::BANK;

/// So many customers of the run pay under the policies that it has left.
const PAYERS_MAX: usize = 8;
const BALANCE_MAX: u128 = 1_000;

pub fn cost_nothing(it: &mut Sandbox, amount: u128) -> Result<(), String> {
    let [near, far] = it.shards();
    let mut payers = it.customers();
    payers.retain(|payer| payer.owner.is_none());
    for payer in payers.iter().take(PAYERS_MAX) {
        let shard = if it.home(payer.account).chain() == far.chain { near } else { far };
        let payee = it.customer(it.sender_for(payer.account), payer.asset, shard, 0)?;
        it.set_status(payee, Frozen)?;
        refuse_for_free(it, payer.account, payee, amount)?;
    }
    it.clear()?;
    let (payer, good) =
        (it.customer(BANK, PROBE, near, amount + FEE)?, it.customer(BANK, PROBE, far, 0)?);
    let bad = refusing_payees(it, far)?;
    // Only an institution's own fee counts towards the limit.
    for (fee_owner, limit) in [(None, amount), (Some(BANK), amount + FEE)] {
        let it = &mut it.clone();
        set_tariff(it, fee_owner, limit)?;
        bad.iter().try_for_each(|payee| refuse_for_free(it, payer, *payee, amount))?;
        let code = it.pay(payer, good, amount)?;
        if it.wealth(payer) > 0 {
            return Err(format!("after refusals, {payer} does not pay amount and fee: {code:?}"));
        }
    }
    Ok(())
}

pub fn ignore_shards(it: &mut Sandbox, amount: u128) -> Result<(), String> {
    it.clear()?;
    let [near, far] = it.shards();
    let (together, apart) = (pay_all(&mut it.clone(), near, amount)?, pay_all(it, far, amount)?);
    if together != apart {
        return Err(format!(
            "the result depends on the shards: {together:?} on one, {apart:?} on two"
        ));
    }
    Ok(())
}

/// Returns for each payment to this shard whether it was paid, and what it has cost.
fn pay_all(it: &mut Sandbox, shard: SlotRange, amount: u128) -> Checked<Vec<(bool, u128)>> {
    let (payer, good) = (
        it.customer(BANK, PROBE, it.shards()[0], BALANCE_MAX)?,
        it.customer(BANK, PROBE, shard, 0)?,
    );
    // All of the shop's money lies in its float on the first shard.
    let (shop, buyer) =
        (it.merchant(BANK, PROBE, amount)?, it.customer(BANK, PROBE, it.shards()[0], amount)?);
    it.must_pay(buyer, shop, amount)?;
    it.settle(0)?;
    let bad = refusing_payees(it, shard)?;
    set_tariff(it, None, 2 * amount)?;
    let transfers = [good].into_iter().chain(bad).chain([good, good]).map(|payee| (payer, payee));
    let mut results = Vec::new();
    for (debit, credit) in transfers.chain([(shop, good)]) {
        let before = it.wealth(debit);
        results.push((it.pay(debit, credit, amount)?.is_committed(), before - it.wealth(debit)));
    }
    Ok(results)
}

/// Under the tariff, each refuses money for another reason.
fn refusing_payees(it: &mut Sandbox, shard: SlotRange) -> Checked<[AccountId; 5]> {
    let mut open = |money| it.customer(BANK, PROBE, shard, money);
    let (frozen, closed, blocked, full) = (open(0)?, open(0)?, open(0)?, open(BALANCE_MAX)?);
    it.set_status(frozen, Frozen)?;
    it.set_status(closed, Closed)?;
    it.enforce(blocked, Measure::Block)?;
    Ok([frozen, closed, blocked, full, it.unopened(BANK, shard.first)])
}

fn set_tariff(it: &mut Sandbox, fee_owner: Option<InstitutionId>, daily_limit: u128) -> Checked {
    let daily = Conditions { today_above: Some(Amount::new(daily_limit)), ..in_asset(PROBE) };
    let full = Conditions { balance_above: Some(Amount::new(BALANCE_MAX)), ..in_asset(PROBE) };
    it.enact(
        None,
        vec![
            (Tested::Payer, daily, Consequence::Refuse),
            (Tested::Payee, full, Consequence::Refuse),
        ],
    )?;
    let collector = it.merchant(BANK, PROBE, 0)?;
    it.enact(fee_owner, vec![fee_for(collector)]).map(drop)
}

fn refuse_for_free(it: &mut Sandbox, payer: AccountId, payee: AccountId, amount: u128) -> Checked {
    let (before, code, after) =
        (standing(it, payer), it.pay(payer, payee, amount)?, standing(it, payer));
    if code.is_committed() {
        return Err(format!("{payee} was paid, but must refuse"));
    }
    if before != after {
        return Err(format!("{code:?} has cost {payer} something: {before:?} became {after:?}"));
    }
    Ok(())
}

/// The balance, what is reserved beside holds, and what was paid today and this month.
fn standing(it: &Sandbox, payer: AccountId) -> [u128; 4] {
    let ledger = it.home(payer);
    let reserved = ledger.holds_of(payer, None, usize::MAX).map_or(0, |all| {
        all.held.get() - all.holds.iter().map(|hold| hold.remaining.get()).sum::<u128>()
    });
    let totals = match ledger.read_compliance(Viewer::Auditor, &ComplianceQuery::Account(payer)) {
        ComplianceAnswer::Account(Some(found)) => found.totals,
        _ => None,
    };
    let (today, month) =
        totals.map_or((0, 0), |it| (it.paid_today.get(), it.paid_this_month.get()));
    [it.wealth(payer), reserved, today, month]
}
