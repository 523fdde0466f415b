//! Valid payments of every kind.

use tributary_types::{AccountId, PaymentKind};

use super::{Workload, asset_of};
use crate::cluster::BANK;
use crate::context::Context;
use crate::orders::Order;

const PAYMENT_PENCE_MAX: u64 = 60;
const REFUND_PENCE_MAX: u64 = 150;
const FIRST_PENCE: u64 = 1_000;

impl Workload {
    /// Issues money to all users that are opened at the start.
    pub(super) fn issue_to_all_accounts(&mut self, context: &Context) -> Vec<Order> {
        let users: Vec<_> = self.directory.users().collect();
        let issue = |(chain, _, user): (_, u64, _)| {
            let issuer = AccountId::issuer(BANK, asset_of(user), chain);
            let payment = self.payment(context, PaymentKind::Issue, issuer, user, FIRST_PENCE);
            self.order(context, &payment)
        };
        users.into_iter().map(issue).collect()
    }

    pub(crate) fn pay_merchant(&mut self, context: &mut Context) -> Option<Order> {
        let chain = self.directory.some_chain(&mut self.prng)?;
        let (credit, _) = self.directory.some_merchant(&mut self.prng)?;
        let asset = asset_of(credit);
        let debit = self.directory.some_user_with(asset, chain, &mut self.prng)?;
        let pence = self.prng.between(1, PAYMENT_PENCE_MAX);
        let payment = self.payment(context, PaymentKind::Payment, debit, credit, pence);
        Some(self.order(context, &payment))
    }

    pub(super) fn refund(&mut self, context: &mut Context) -> Option<Order> {
        self.merchant_pays(context, PaymentKind::Refund)
    }

    pub(crate) fn payout(&mut self, context: &mut Context) -> Option<Order> {
        self.merchant_pays(context, PaymentKind::Payout)
    }

    fn merchant_pays(&mut self, context: &Context, kind: PaymentKind) -> Option<Order> {
        let chain = self.directory.some_chain(&mut self.prng)?;
        let (debit, _) = self.directory.some_merchant(&mut self.prng)?;
        let asset = asset_of(debit);
        let credit = self.directory.some_user_with(asset, chain, &mut self.prng)?;
        let pence = self.prng.between(1, REFUND_PENCE_MAX);
        let payment = self.payment(context, kind, debit, credit, pence);
        Some(self.order(context, &payment))
    }

    pub(super) fn transfer_here(&mut self, context: &mut Context) -> Option<Order> {
        let chain = self.directory.some_chain(&mut self.prng)?;
        let debit = self.directory.some_user(chain, &mut self.prng)?;
        let asset = asset_of(debit);
        let credit = self.directory.some_user_with(asset, chain, &mut self.prng)?;
        let pence = self.prng.between(1, PAYMENT_PENCE_MAX);
        let payment = self.payment(context, PaymentKind::Transfer, debit, credit, pence);
        Some(self.order(context, &payment))
    }

    pub(crate) fn transfer_across(&mut self, context: &mut Context) -> Option<Order> {
        let from = self.directory.some_chain(&mut self.prng)?;
        let to = self.directory.some_chain(&mut self.prng)?;
        let debit = self.directory.some_user(from, &mut self.prng)?;
        let asset = asset_of(debit);
        let credit = self.directory.some_user_with(asset, to, &mut self.prng)?;
        let pence = self.prng.between(1, PAYMENT_PENCE_MAX);
        let payment = self.payment(context, PaymentKind::Transfer, debit, credit, pence);
        Some(self.order(context, &payment))
    }

    pub(super) fn issue(&mut self, context: &mut Context) -> Option<Order> {
        let chain = self.directory.some_chain(&mut self.prng)?;
        let credit = self.directory.some_user(chain, &mut self.prng)?;
        let debit = AccountId::issuer(BANK, asset_of(credit), chain);
        let pence = self.prng.between(1, FIRST_PENCE);
        let payment = self.payment(context, PaymentKind::Issue, debit, credit, pence);
        Some(self.order(context, &payment))
    }

    pub(crate) fn redeem(&mut self, context: &mut Context) -> Option<Order> {
        let chain = self.directory.some_chain(&mut self.prng)?;
        let debit = self.directory.some_user(chain, &mut self.prng)?;
        let credit = AccountId::issuer(debit.institution(), asset_of(debit), chain);
        let pence = self.prng.between(1, PAYMENT_PENCE_MAX);
        let payment = self.payment(context, PaymentKind::Redeem, debit, credit, pence);
        Some(self.order(context, &payment))
    }

    pub(crate) fn between_merchants(&mut self, context: &mut Context) -> Option<Order> {
        let (debit, _) = self.directory.some_merchant(&mut self.prng)?;
        let (credit, _) = self.directory.some_merchant(&mut self.prng)?;
        let pence = self.prng.between(1, REFUND_PENCE_MAX);
        let payment = self.payment(context, PaymentKind::Transfer, debit, credit, pence);
        Some(self.order(context, &payment))
    }

    pub(super) fn issue_to_merchant(&mut self, context: &mut Context) -> Option<Order> {
        let (credit, _) = self.directory.some_merchant(&mut self.prng)?;
        let debit = AccountId::issuer(BANK, asset_of(credit), context.cluster.hf);
        let pence = self.prng.between(1, FIRST_PENCE);
        let payment = self.payment(context, PaymentKind::Issue, debit, credit, pence);
        Some(self.order(context, &payment))
    }

    pub(super) fn redeem_from_merchant(&mut self, context: &mut Context) -> Option<Order> {
        let (debit, _) = self.directory.some_merchant(&mut self.prng)?;
        let credit = AccountId::issuer(debit.institution(), asset_of(debit), context.cluster.hf);
        let pence = self.prng.between(1, FIRST_PENCE);
        let payment = self.payment(context, PaymentKind::Redeem, debit, credit, pence);
        Some(self.order(context, &payment))
    }
}
