//! Every way to get a [`Permit`] without all checks of [`UserChain::permit`], each with its reason.

use std::slice::from_ref;

use tributary_types::payment::Payment;
use tributary_types::{AccountId, ChainId, Position};

use super::{Booking, Permit, Row, Rows, TOKEN, Token};
use crate::execute::block::Block;
use crate::execute::payment::PaymentContext;
use crate::refusal::{Refusal, RuleBroken};
use crate::state::Core;
use crate::user::UserChain;

impl<'a> Permit<'a> {
    /// The shortcut for most payments: [`super::Plan::ToMerchant`] on a chain without policies.
    #[inline(always)]
    pub(crate) fn without_policies(
        chain: &UserChain,
        core: &mut Core,
        context: &PaymentContext<'a>,
    ) -> Result<Self, Refusal> {
        assert!(core.compliance.policies().is_empty(), "the shortcut would skip policies");
        let payment = context.payment;
        let (payer, proxy) =
            core.find_parties(payment, context.row_hints, &core.accounts, &chain.proxies)?;
        context.check_owner(core.accounts.row(payer), core)?;
        core.debits_after(payer, payment.amount)?;
        chain.proxies.row(proxy).after_payment(payment.amount)?;
        core.take_headroom(TOKEN, payment)?;
        Ok(Self::to_post(payment, (Row::Account(payer), Row::Proxy(proxy)), context.position))
    }

    /// A fee's funds and headroom were checked together with the payment that caused it.
    pub(crate) fn for_fee(
        token: Token,
        core: &mut Core,
        block: &Block,
        fee: &'a Payment,
        (payer, proxy): (u32, u32),
    ) -> Self {
        core.take_checked_headroom(token, from_ref(fee));
        core.compliance.exclude_from_limits(fee.debit, fee.amount);
        Self::to_post(fee, (Row::Account(payer), Row::Proxy(proxy)), block.late_position())
    }

    /// A reserved fee was checked when its payment was sent, so no later status or policy stops it.
    /// `None` if a total would overflow.
    pub(crate) fn for_reserved_fee(
        chain: &UserChain,
        core: &mut Core,
        block: &Block,
        fee: &'a Payment,
    ) -> Option<Self> {
        let (payer, proxy) = (core.accounts.find(fee.debit)?, chain.proxies.find(fee.credit)?);
        core.accounts.row(payer).debits_after(fee.amount).ok()?;
        chain.proxies.row(proxy).after_payment(fee.amount).ok()?;
        Some(Self::for_fee(TOKEN, core, block, fee, (payer, proxy)))
    }

    /// No owner, freeze or policy can stop a seizure or a repayment. Both stay within one
    /// institution, so they need no headroom.
    pub(crate) fn for_forced(
        chain: &UserChain,
        core: &mut Core,
        block: &Block,
        payment: &'a Payment,
        (payer, proxy): (u32, u32),
    ) -> Result<Self, Refusal> {
        core.accounts.row(payer).debits_after(payment.amount)?;
        chain.proxies.row(proxy).after_payment(payment.amount)?;
        core.compliance.exclude_from_limits(payment.debit, payment.amount);
        Ok(Self::to_post(payment, (Row::Account(payer), Row::Proxy(proxy)), block.late_position()))
    }

    /// A bank has moved the money already, so of all policies only an embargo can stop a correction.
    pub(crate) fn for_correction(
        chain: &UserChain,
        core: &mut Core,
        context: &PaymentContext<'a>,
    ) -> Result<Self, Refusal> {
        let correction = context.payment;
        let (from, to) = core.find_corrected(correction, &core.accounts, &core.accounts)?;
        context.check_owner(core.accounts.row(from), core)?;
        let rows = (Row::Account(from), Row::Account(to));
        chain.check_debit(core, rows.0, correction.amount)?;
        chain.check_credit(core, rows.1, correction.amount)?;
        core.check_embargo_of_correction(correction)?;
        core.take_headroom_and_supply(TOKEN, correction)?;
        Ok(Self::to_post(correction, rows, context.position))
    }

    /// After the reply of `peer`, money in transit goes back to its payer or on to a dealer. It was
    /// checked when it was sent and has nowhere else to go, so no status or policy can stop it.
    pub(crate) fn for_end_of_transit(
        chain: &UserChain,
        core: &Core,
        block: &Block,
        (peer, payment): (ChainId, &'a Payment),
        to: AccountId,
    ) -> Result<Self, RuleBroken> {
        let rows = core.control(peer, payment.asset).map(Row::Control).zip(chain.row_of(core, to));
        let (control, payee) =
            rows.ok_or(RuleBroken("refusal of a transfer that was never sent"))?;
        let fits = match payee {
            // Returned money may exceed the usual limit of a total.
            Row::Account(row) => {
                core.accounts.row(row).credits.checked_add(payment.amount).is_some()
            }
            _ => chain.check_credit(core, payee, payment.amount).is_ok(),
        };
        if !fits || chain.check_debit(core, control, payment.amount).is_err() {
            return Err(RuleBroken("returned money that overflows a total"));
        }
        Ok(Self::to_post(payment, (control, payee), block.late_position()))
    }

    #[inline(always)]
    fn to_post(payment: &'a Payment, rows: Rows, position: Position) -> Self {
        Self { payment, position, rows, booking: Booking::Post, policy_writes: None }
    }
}

impl UserChain {
    /// Sends money in transit after its payee, who has moved from `source` to `peer`. It was checked
    /// when it was first sent, and only control accounts change.
    ///
    /// Returns `None` if `peer` cannot be asked now. Then nothing is changed.
    pub(crate) fn send_on(
        &mut self,
        core: &mut Core,
        source: ChainId,
        peer: ChainId,
        legs: &[Payment],
    ) -> Option<()> {
        if peer == core.rules.hf_chain || !self.can_ask_for(core, peer, legs.len()) {
            return None;
        }
        if peer != source {
            let totals = legs.iter().map(|leg| {
                let (old, new) = (core.control(source, leg.asset)?, core.control(peer, leg.asset)?);
                let returned = core.accounts.row(old).after_being_owed(leg.amount)?;
                Some([(old, returned), (new, core.accounts.row(new).after_owing(leg.amount)?)])
            });
            for (control, totals) in totals.collect::<Option<Vec<_>>>()?.into_iter().flatten() {
                core.accounts.row_mut(control).set_totals(totals);
            }
        }
        legs.iter().for_each(|_| self.transfers.pop(source));
        self.send_legs(TOKEN, core, peer, legs);
        Some(())
    }
}
