//! Further accounts in a run with a charter: some have several signers, and some are of the member that
//! is suspended or leaves.
//!
//! The right to use them comes and goes, so no refusal is final. The second front-end submits each order
//! once, and reads on the chains what to do next.

mod joint;
mod keys;
mod third;

use tributary_chain::Action;
use tributary_chain::operation::{FloatPolicy, OpenAccount, OpenMerchant};
use tributary_chain::signers::{Signers, SignersOrder};
use tributary_chain::terms::Terms;
use tributary_ledger::Ledger;
use tributary_routing::route_account;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, AccountName, Amount, InstitutionId, PaymentKind, SigningKey, Slot,
};

use super::{Workload, asset_of};
use crate::cluster::{BANK, POUND, SHOPS, THIRD, owner_key};
use crate::context::Context;
use crate::orders::{Order, OrderNumber};
use crate::runtime::prng::Chance;

/// Shortest time between two rounds of orders.
const ROUND_US: u64 = 250_000;
/// Orders of each of the three kinds in one round.
const ORDERS_PER_ROUND: usize = 2;
/// All signers have one of so few keys, so that old signatures often fit new signers.
const KEYS: u32 = 5;
/// Another institution than the right one submits an order.
const WRONG_SENDER: Chance = Chance::percent(15);

/// All accounts have pounds.
#[derive(Default)]
pub(crate) struct Customers {
    due_us: u64,
    keys: Vec<SigningKey>,
    /// Users that get signers. The first one never gets money, so that it can be closed.
    signed: Vec<AccountId>,
    /// Users without keys.
    plain: Vec<AccountId>,
    merchants: Vec<(AccountId, AccountName)>,
    /// This and the next have all that was signed, oldest first.
    orders: Vec<SignersOrder>,
    payments: Vec<(Payment, Terms)>,
}

impl Customers {
    /// The users share the slots of the others, which move most often.
    pub(crate) fn new(context: &Context) -> Self {
        let keys = (0..KEYS).map(owner_key).collect();
        if !context.scenario.charter {
            return Self { keys, ..Self::default() };
        }
        let ranges = context.cluster.genesis.routes.user_ranges();
        let slots = ranges.iter().map(|it| it.first).chain(ranges.iter().map(|it| it.last)).cycle();
        let accounts = |class, prefix: &str, sponsors: &[InstitutionId]| -> Vec<_> {
            let all = sponsors.iter().zip(slots.clone());
            all.filter_map(|(sponsor, slot)| with_pounds(class, *sponsor, prefix, slot)).collect()
        };
        let users = |prefix: &str, sponsors: &[InstitutionId]| {
            accounts(AccountClass::User, prefix, sponsors).iter().map(|it| it.0).collect()
        };
        Self {
            keys,
            signed: users("signed", &[BANK, BANK, SHOPS, THIRD]),
            plain: users("plain", &[THIRD, THIRD, BANK]),
            merchants: accounts(AccountClass::Hf, "shop", &[BANK, THIRD]),
            ..Self::default()
        }
    }

    /// The signers of an approval or a regulator. Two sets have one key in common.
    pub(crate) fn two_of_three(&self, number: usize) -> Signers {
        let keys = self.keys.iter().skip(2 * number).take(3).map(SigningKey::public).collect();
        Signers { keys, threshold: 2, reset_delay_ms: None }
    }

    /// Whether a refusal of this payment may not last. Other front-ends repeat, capture and refund the
    /// payments of these accounts too.
    pub(crate) fn have_part_in(&self, payment: &Payment) -> bool {
        self.signed.contains(&payment.debit)
            || [payment.debit, payment.credit].iter().any(|it| it.institution() == THIRD)
    }
}

impl Workload {
    /// The orders that are due.
    pub(crate) fn customer_orders(&mut self, context: &mut Context) -> Vec<OrderNumber> {
        if self.client != 1 || context.now_us < self.customers.due_us {
            return Vec::new();
        }
        self.customers.due_us = context.now_us + ROUND_US;
        if !self.is_busy(context) {
            return Vec::new();
        }
        let mut orders = self.open_and_fund(context);
        for _ in 0..ORDERS_PER_ROUND {
            orders.extend(self.signers_order(context));
            orders.extend(self.joint_payment(context));
            orders.extend(self.business_of_third(context));
        }
        orders.into_iter().map(|order| context.orders.add(order)).collect()
    }

    fn open_and_fund(&mut self, context: &Context) -> Vec<Order> {
        let Some(hf) = context.checks.ledger(context.cluster.hf) else { return Vec::new() };
        let has_sponsor = |id: &AccountId| hf.registry().institution(id.institution()).is_some();
        let mut orders = Vec::new();
        for (account, name) in self.customers.merchants.clone() {
            if has_sponsor(&account) && hf.merchant(&account).is_none() {
                orders.push(self.open_shop(account, name, context));
            }
        }
        let users = [&self.customers.signed[..], &self.customers.plain].concat();
        for (number, user) in users.into_iter().enumerate().filter(|it| has_sponsor(&it.1)) {
            match ledger_of(user, context).and_then(|it| it.account(&user)) {
                None => orders.push(self.open_customer(user, context)),
                Some(found) if number > 0 && found.credits == Amount::ZERO => {
                    let issuer = issuer_for(user, BANK, context);
                    let issue = self.payment(context, PaymentKind::Issue, issuer, user, 10_000);
                    orders.push(self.order(context, &issue));
                }
                Some(_) => {}
            }
        }
        orders
    }

    fn open_shop(&mut self, account: AccountId, name: AccountName, context: &Context) -> Order {
        let float = FloatPolicy { target: Amount::new(20), low_mark: Amount::ZERO };
        let open = OpenMerchant { account, name, asset: POUND, float };
        self.operation_on(account, Action::OpenMerchant(open), context)
    }

    /// One of them has an owner from the start.
    fn open_customer(&mut self, account: AccountId, context: &Context) -> Order {
        let key = self.customers.keys.first().filter(|_| account.institution() == SHOPS);
        let open = OpenAccount { account, asset: POUND, owner: key.map(SigningKey::public) };
        self.operation_on(account, Action::OpenAccount(open), context)
    }

    fn operation_on(&mut self, account: AccountId, action: Action, context: &Context) -> Order {
        let chain = route_account(account, &context.cluster.genesis.routes);
        let sender = self.sender_for(account, context);
        self.operation(context, chain, sender, action)
    }

    /// Mostly the sponsor, or its successor.
    fn sender_for(&mut self, account: AccountId, context: &Context) -> InstitutionId {
        if self.prng.happens(WRONG_SENDER) {
            return self.some_sender();
        }
        let charter = context.checks.ledger(context.cluster.hf).and_then(Ledger::charter);
        let departure = charter.and_then(|it| it.departure(account.institution()));
        departure.map_or(account.institution(), |it| it.successor)
    }
}

/// The newest state of the chain that has this user.
pub(crate) fn ledger_of(user: AccountId, context: &Context) -> Option<&Ledger> {
    let mut ledgers = context.archive.chain_ids().filter_map(|it| context.checks.ledger(it));
    ledgers.find(|it| it.account(&user).is_some())
}

fn issuer_for(user: AccountId, institution: InstitutionId, context: &Context) -> AccountId {
    AccountId::issuer(institution, POUND, route_account(user, &context.cluster.genesis.routes))
}

/// The first account with this prefix whose asset is the pound.
fn with_pounds(
    class: AccountClass,
    sponsor: InstitutionId,
    prefix: &str,
    slot: Slot,
) -> Option<(AccountId, AccountName)> {
    (0..u8::MAX).find_map(|number| {
        let name = format!("{prefix}{}-{number}", slot.get()).parse().ok()?;
        let account = AccountId::named(class, sponsor, &name, slot);
        (asset_of(account) == POUND).then_some((account, name))
    })
}
