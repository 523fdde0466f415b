//! The orders of regulators, and what those in force mean for customers and merchants.

use std::collections::BTreeMap;

use tributary_chain::message::MerchantNotice;
use tributary_chain::operation::FloatPolicy;
use tributary_chain::regulator::{Measure, Order, OrderName, Regulator, SignedOrder};
use tributary_chain::{AccountStatus, Message};
use tributary_types::OutcomeCode::{
    AccountNotEmpty, AmountOverflow, AmountZero, AssetMismatch, CreditAccountClosed,
    CreditAccountFrozen, DebitAccountClosed, DebitAccountFrozen, IdReused, InsufficientFunds,
    KindMismatch, OwnerSignatureInvalid, RegistryConflict, SameAccount, Unauthorized,
    UnknownCreditAccount, UnknownDebitAccount,
};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, AccountName, Amount, ChainId, Domain, Link, PaymentId, PaymentKind,
    Reference, SlotRange, TimeMs,
};

use crate::model::chain::{Chain, Refused, Rejected};
use crate::model::holder::Merchant;
use crate::model::recalls::{GRANTS_ONLY, RECALLED};
use crate::model::rules::PAYMENT_MAX;
use crate::model::signers::check_signatures;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Executed {
    pub order: Order,
    pub chain: ChainId,
    pub operation: PaymentId,
    pub time: TimeMs,
    pub is_lifted: bool,
}

impl Chain {
    /// The caller has checked that the account belongs to this chain.
    pub(crate) fn execute_order(
        &mut self,
        operation: PaymentId,
        signed: &SignedOrder,
    ) -> Result<(), Refused> {
        let (order, account) = (signed.order, signed.order.account);
        match self.is_new_order(signed) {
            Ok(true) => {}
            known => return self.tally(known.map(|_| "orders: repeated without effect")),
        }
        let is_merchant = self.is_hf();
        let asset = match (self.merchants.get(&account), self.accounts.get(&account)) {
            (Some(merchant), _) => merchant.asset,
            (_, Some(it)) if it.status == AccountStatus::Closed => Err(DebitAccountClosed)?,
            (_, Some(customer)) if !is_merchant => customer.asset,
            _ => Err(UnknownDebitAccount)?,
        };
        let notice = |chain: &Self| {
            chain.merchants.get(&account).map(|it| chain.notice_of_merchant(account, it))
        };
        let before = notice(self);
        let lines = match order.measure {
            Measure::Block => ["orders: customer blocked", "orders: merchant blocked"],
            Measure::BlockAmount(_) => {
                ["orders: customer's amount blocked", "orders: merchant's amount blocked"]
            }
            Measure::Seize { amount, to: credit } => {
                let kind = if is_merchant { PaymentKind::Transfer } else { PaymentKind::Payment };
                let (id, reference) = (operation.leg(1), Reference::default());
                let seizure =
                    Payment { id, kind, debit: account, credit, amount, asset, reference };
                self.check_seizure(&seizure, order.name.regulator)?;
                self.pay_added_leg(&seizure, Link::SeizedBy(operation));
                ["orders: seized from a customer", "orders: seized from a merchant"]
            }
            Measure::Lift(name) => {
                let all = self.compliance.orders.get_mut(&account).into_iter().flatten();
                all.filter(|it| it.order.name == name).for_each(|it| it.is_lifted = true);
                ["orders: customer's block lifted", "orders: merchant's block lifted"]
            }
        };
        let (chain, time) = (self.id, self.block.time);
        let executed = Executed { order, chain, operation, time, is_lifted: false };
        self.compliance.orders.entry(account).or_default().push(executed);
        if let Some(after) = notice(self).filter(|after| Some(*after) != before) {
            self.announce(&Message::Merchant(after).into())?;
        }
        self.tally(Ok(lines[usize::from(is_merchant)]))
    }

    /// False if this very order has been executed.
    fn is_new_order(
        &self,
        SignedOrder { order, signatures }: &SignedOrder,
    ) -> Result<bool, Rejected> {
        let Some(Regulator { signers, .. }) = self.supervisor(order.name, order.account) else {
            let mut all = self.compliance.in_force.regulators.iter();
            return Err(match all.any(|it| it.name == order.name.regulator) {
                true => (Unauthorized, "orders: refused, another institution"),
                false => (Unauthorized, "orders: refused, no regulator"),
            });
        };
        let message = Domain::RegulatorOrder.hash_value(&(self.rules.cluster, *order));
        check_signatures(signers, signers.threshold, &message, signatures)
            .map_err(|(code, _)| (code, "orders: refused, signatures"))?;
        let mut known = self.compliance.orders.get(&order.account).into_iter().flatten();
        match (known.find(|it| it.order.name == order.name), order.measure) {
            (Some(known), _) if known.order == *order => Ok(false),
            (Some(_), _) => Err((RegistryConflict, "orders: refused, name taken")),
            _ if self.block.time >= order.expires => {
                Err((OwnerSignatureInvalid, "orders: refused, expired"))
            }
            (_, Measure::Block) => Ok(true),
            (_, Measure::BlockAmount(amount) | Measure::Seize { amount, .. }) => match amount.get()
            {
                0 => Err((AmountZero, "orders: refused, impossible amount")),
                1..=PAYMENT_MAX => Ok(true),
                _ => Err((AmountOverflow, "orders: refused, impossible amount")),
            },
            (_, Measure::Lift(name)) if self.blocks(order.account).all(|it| it.name != name) => {
                Err((RegistryConflict, "orders: refused, nothing to lift"))
            }
            (_, Measure::Lift(name)) => match self.supervisor(name, order.account) {
                Some(other) if other.name != order.name.regulator => {
                    Err((Unauthorized, "orders: refused, another regulator's block"))
                }
                _ => Ok(true),
            },
        }
    }

    fn supervisor(&self, name: OrderName, account: AccountId) -> Option<&Regulator> {
        let named = self.compliance.in_force.regulators.iter().find(|it| it.name == name.regulator);
        named.filter(|it| it.institutions.contains(&account.institution()))
    }

    /// A seizure takes neither held money, nor what another regulator has blocked.
    fn check_seizure(&mut self, seizure: &Payment, by: AccountName) -> Result<(), Refused> {
        let Payment { debit, credit, .. } = *seizure;
        let payee = self.holder(credit).filter(|_| credit.class() == AccountClass::Hf);
        let payee = payee.ok_or(UnknownCreditAccount)?;
        let is_of_leaver = self.version().frees_leavers
            && self.governance.successor_of(credit.institution()).is_some();
        let mistakes = [
            (credit == debit, SameAccount),
            (credit.institution() != debit.institution(), KindMismatch),
            (payee.asset != seizure.asset, AssetMismatch),
            (payee.status == AccountStatus::Closed && !is_of_leaver, CreditAccountClosed),
        ];
        mistakes.into_iter().find(|(is_made, _)| *is_made).map_or(Ok(()), |(_, code)| Err(code))?;
        let of_merchant = self.merchants.get(&debit).map(|it| it.credits - it.debits);
        let of_customer = self.accounts.get(&debit).map(|it| it.credits - it.debits);
        let (balance, held) = (of_merchant.or(of_customer).unwrap_or(0), self.held(debit));
        let of_others = || self.blocks(debit).filter(|it| it.name.regulator != by);
        if of_others().any(|it| it.measure == Measure::Block) {
            return Err(InsufficientFunds.into());
        }
        // The receipt does not tell the balance.
        let needed = seizure.amount.get() + amount_of(of_others());
        if balance - held < needed {
            self.block.seen.extend((needed <= balance).then_some("orders: refused, held money"));
            return Err(InsufficientFunds.into());
        }
        if self.ids.contains(seizure.id) { Err(IdReused.into()) } else { Ok(()) }
    }

    /// The orders in force.
    fn blocks(&self, account: AccountId) -> impl Iterator<Item = &Order> {
        let all = self.compliance.orders.get(&account).into_iter().flatten();
        let unlifted = all.filter(|it| !it.is_lifted).map(|it| &it.order);
        unlifted.filter(|it| matches!(it.measure, Measure::Block | Measure::BlockAmount(_)))
    }

    pub(crate) fn is_blocked(&self, account: AccountId) -> bool {
        self.blocks(account).any(|it| it.measure == Measure::Block)
    }

    pub(crate) fn blocked_amount(&self, account: AccountId) -> u128 {
        amount_of(self.blocks(account))
    }

    /// What the account can pay of this money.
    pub(crate) fn unblocked(&self, account: AccountId, money: u128) -> u128 {
        if self.is_blocked(account) {
            0
        } else {
            money.saturating_sub(self.blocked_amount(account))
        }
    }

    pub(crate) fn check_blocks(&mut self, payment: &Payment) -> Result<(), Refused> {
        if self.is_blocked(payment.debit) {
            self.tally(Err((DebitAccountFrozen, "orders: a blocked account cannot pay")))
        } else if self.is_blocked(payment.credit) {
            self.tally(Err((CreditAccountFrozen, "orders: a blocked account is not paid")))
        } else {
            Ok(())
        }
    }

    pub(crate) fn check_closing(
        &mut self,
        account: AccountId,
        (from, to): (AccountStatus, AccountStatus),
    ) -> Result<(), Refused> {
        let closes = from != to && to == AccountStatus::Closed;
        if closes && self.debt(account) > 0 {
            return self.tally(Err((AccountNotEmpty, "credit: a debtor stays open")));
        }
        if closes && self.blocks(account).next().is_some() {
            return self.tally(Err((AccountNotEmpty, "orders: a blocked account stays open")));
        }
        Ok(())
    }

    /// Under any order in force a merchant has no floats. A block freezes its open proxies.
    pub(crate) fn notice_of_merchant(
        &self,
        account: AccountId,
        merchant: &Merchant,
    ) -> MerchantNotice {
        let Merchant { asset, mut status, mut float, .. } = *merchant;
        if self.blocks(account).next().is_some() {
            let none = FloatPolicy { target: Amount::ZERO, low_mark: Amount::ZERO };
            float = if self.version().has_recalls { GRANTS_ONLY } else { none };
        } else if self.has_recall(account) {
            float = RECALLED;
        }
        if self.is_blocked(account) && status == AccountStatus::Open {
            status = AccountStatus::Frozen;
        }
        MerchantNotice { account, asset, status, float }
    }

    /// Removes the orders about these slots, and returns them.
    pub(crate) fn give_orders(&mut self, slots: SlotRange) -> BTreeMap<AccountId, Vec<Executed>> {
        self.compliance.orders.extract_if(.., |account, _| slots.has_user(*account)).collect()
    }
}

fn amount_of<'a>(blocks: impl Iterator<Item = &'a Order>) -> u128 {
    blocks
        .map(|it| if let Measure::BlockAmount(amount) = it.measure { amount.get() } else { 0 })
        .sum()
}
