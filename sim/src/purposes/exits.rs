//! After any history, documented commands bring every balance to its owner or to a court.
//!
//! Under a charter, one member leaves first, with a policy, a limit and a court order in its way.

use std::collections::BTreeSet;

use tributary_chain::charter::CharterChange;
use tributary_chain::clearing::{AgentStep, Wire, WirePurpose};
use tributary_chain::membership::Departure;
use tributary_chain::operation::{FloatPolicy, SetFloat};
use tributary_chain::policy::rule::{Conditions, Tested};
use tributary_chain::regulator::Measure;
use tributary_chain::signers::{KeySignature, Signers, SignersChange, SignersOrder};
use tributary_chain::terms::{Purpose, Terms};
use tributary_chain::{AccountStatus, Action};
use tributary_ledger::clearing::Viewer;
use tributary_ledger::compliance::{ComplianceAnswer, ComplianceQuery};
use tributary_ledger::limits::{GRANT_KEPT_MS, PAYMENT_AMOUNT_MAX, RECALL_MS};
use tributary_ledger::{AccountView, Hold, Ledger};
use tributary_routing::route_account;
use tributary_types::{AccountId, Amount};

use super::verbs::{COURT, in_asset, refusing};
use super::{Checked, Sandbox};
use crate::cluster::{BANK, POUND, THIRD, owner_key};
use crate::features::clearing::check::schemes;
use crate::features::compliance::workload::name;
use crate::workload::owner_of;

const PAYERS: [Tested; 2] = [Tested::Payer, Tested::Merchant];
/// The workload numbers its signers, and the users of one chain, below this.
const OWNERS_MAX: u32 = 30;

pub fn check(it: &mut Sandbox, amount: u128) -> Result<(), String> {
    it.clear()?;
    // A refused step matters only if money stays, and then it explains why.
    let mut refused = remove_third(it, amount)?;
    let lines = it.active_ledgers().flat_map(Ledger::credit_lines);
    for account in BTreeSet::from_iter(lines.map(|line| line.account)) {
        refused.extend(it.write_off(account).err());
    }
    for customer in it.customers() {
        refused.extend(free_customer(it, &customer).err());
    }
    for merchant in Vec::from_iter(it.hf().merchants()) {
        let account = merchant.account;
        if merchant.status == AccountStatus::Frozen {
            refused.extend(it.set_status(account, AccountStatus::Open).err());
        }
        let float = FloatPolicy { target: Amount::ZERO, low_mark: Amount::ZERO };
        refused.extend(it.act_on(account, &Action::SetFloat(SetFloat { account, float })).err());
    }
    it.settle(RECALL_MS + GRANT_KEPT_MS)?;
    for account in funded(it) {
        refused.extend(satisfy_court(it, account, amount / 2).err());
    }
    it.settle(0)?;
    for account in funded(it) {
        let (asset, money) = (it.asset_of(account)?, it.wealth(account));
        let scheme = schemes(it.hf()).into_iter().find(|scheme| scheme.asset.id == asset);
        let issuer = scheme.and_then(|it| it.backing.issuer()).unwrap_or(it.sender_for(account));
        // Early rules allowed balances that take too many payments, so one must do for them.
        let due = money.min(PAYMENT_AMOUNT_MAX);
        let code = it.pay(account, it.issuer(issuer, account)?, due)?;
        if it.wealth(account) != money - due {
            return Err(format!("{account} keeps {money}: {code:?}, after {refused:?}"));
        }
    }
    Ok(())
}

fn funded(it: &Sandbox) -> Vec<AccountId> {
    let customers = it.customers().into_iter().map(|customer| customer.account);
    let all = customers.chain(it.hf().merchants().map(|merchant| merchant.account));
    all.filter(|account| it.wealth(*account) > 0).collect()
}

/// Returns the refusals of the steps that older rules lack.
fn remove_third(it: &mut Sandbox, amount: u128) -> Checked<Vec<String>> {
    let mut refused = Vec::new();
    if let Some(member) = it.hf().charter().and_then(|charter| charter.member(THIRD)).copied() {
        let customer = it.customer(THIRD, POUND, it.shards()[0], amount)?;
        it.enforce(customer, Measure::BlockAmount(Amount::new(amount / 2)))?;
        it.enact(Some(THIRD), refusing(&PAYERS, &Conditions::default()))?;
        // The bank may have stated that the leaver runs the validators.
        refused.extend(it.act(BANK, it.hf().chain(), &Action::StateNodes(Vec::new())).err());
        let departure = Departure { institution: THIRD, name: member.name, successor: BANK };
        it.govern(CharterChange::Remove(departure).into())?;
    }
    if it.hf().charter().is_some_and(|charter| charter.departure(THIRD).is_some()) {
        let (amount_above, payer_institutions) = (Some(Amount::new(1)), vec![THIRD]);
        let limit = Conditions { amount_above, payer_institutions, ..in_asset(POUND) };
        it.enact(None, refusing(&PAYERS, &limit))?;
        refused.extend(it.govern(CharterChange::WaiveLimits(THIRD).into()).err());
        for scheme in schemes(it.hf()).iter().filter(|scheme| scheme.backing.agent().is_some()) {
            let key = "last cover".parse().map_err(|_| "a wire's key is malformed")?;
            let purpose = WirePurpose::AddCover(Amount::new(PAYMENT_AMOUNT_MAX));
            let wire = Wire { key, member: THIRD, purpose, is_lost: false };
            it.act_as_agent(scheme.asset.id, AgentStep::Confirm(wire))?;
        }
    }
    Ok(refused)
}

/// Ends its holds and its freeze. Its signers hand it to the key with which the sandbox signs.
fn free_customer(it: &mut Sandbox, customer: &AccountView) -> Checked {
    let account = customer.account;
    let held = it.home(account).holds_of(account, None, usize::MAX);
    for hold in held.into_iter().flat_map(|held| held.holds) {
        void(it, &hold)?;
    }
    if customer.status == AccountStatus::Frozen {
        it.set_status(account, AccountStatus::Open)?;
    }
    if customer.owner.is_none() {
        return Ok(());
    }
    let change = SignersChange::Set(Signers::single(owner_key(0).public()));
    let mut order = SignersOrder { account, version: 0, change, signatures: Vec::new() };
    if let Some(present) = it.home(account).signers(account) {
        order.version = present.version;
        let (message, chain) =
            (order.signing_hash(it.hf().cluster()), route_account(account, &it.genesis.routes));
        let owners = (0..OWNERS_MAX).filter_map(|number| owner_of(chain, number.into()));
        let keys = owners.chain((0..OWNERS_MAX).map(owner_key));
        let keys = keys.filter(|key| present.signers.keys.contains(&key.public()));
        let keys = keys.take(present.signers.threshold.into());
        order.signatures = keys.map(|key| KeySignature::new(&key, &message)).collect();
    }
    it.act_on(account, &Action::ChangeSigners(Box::new(order)))
}

/// All keys of an escrow sign.
fn void(it: &mut Sandbox, hold: &Hold) -> Checked {
    let (sender, escrow) =
        (it.sender_for(hold.merchant), it.home(hold.payer).escrow(hold.payer, hold.id));
    if escrow.is_some() {
        it.reset_limits(it.home(hold.payer).chain())?;
    }
    let payment = it.payment(hold.payer, hold.merchant, hold.amount.get())?;
    let mut request = (payment, Terms::new(None, Purpose::Void(hold.id)));
    if let Some((_, escrow)) = escrow {
        let is_named = |number: &u32| escrow.signers.keys.contains(&owner_key(*number).public());
        request = it.approved(sender, request, &Vec::from_iter((0..OWNERS_MAX).filter(is_named)));
    }
    it.send_as(sender, &[request]).map(drop)
}

/// The court lifts the blocks of dismissed regulators at once, and its own only after a seizure.
fn satisfy_court(it: &mut Sandbox, account: AccountId, claim: u128) -> Checked {
    let answer =
        it.home(account).read_compliance(Viewer::Auditor, &ComplianceQuery::OrdersAbout(account));
    let ComplianceAnswer::Orders(page) = answer else { return Err("no list of orders".to_owned()) };
    let blocks = page.orders.iter().filter(|order| order.is_in_force()).map(|it| it.order.name);
    let (own, others): (Vec<_>, Vec<_>) = blocks.partition(|it| it.regulator == name(COURT));
    others.into_iter().try_for_each(|block| it.enforce(account, Measure::Lift(block)))?;
    if !own.is_empty() {
        let to = it.merchant(account.institution(), it.asset_of(account)?, 0)?;
        let amount = Amount::new(claim.min(it.wealth(account)));
        it.enforce(account, Measure::Seize { amount, to })?;
    }
    own.into_iter().try_for_each(|block| it.enforce(account, Measure::Lift(block)))
}
