//! Payments on a user chain.

use tributary_chain::Counters;
use tributary_types::{Amount, OutcomeCode, Position, Receipt};

use crate::compliance::PolicyInput;
use crate::execute::block::Block;
use crate::execute::movement::{UserMovement, user_chain_of};
use crate::execute::payment::{PaymentContext, moved};
use crate::refusal::Refusal;
use crate::state::Core;
use crate::user::UserChain;
use crate::user::waiting::WaitingRefund;

impl UserChain {
    /// Executes a payment whose format and id were checked.
    ///
    /// # Errors
    /// [`Refusal`]. Then nothing is changed.
    pub(crate) fn pay(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        movement: UserMovement,
        context: &PaymentContext<'_>,
    ) -> Result<Receipt, Refusal> {
        // With moves, the slot was checked before the id.
        if !core.shape.has_moves() {
            movement.check_chain(context.payment, &core.rules)?;
        }
        context.check_authority(core)?;
        context.check_amount(core)?;
        match movement {
            UserMovement::UserToProxy if core.compliance.policies().is_empty() => {
                self.pay_merchant::<false>(core, block, context)
            }
            UserMovement::UserToProxy => self.pay_merchant::<true>(core, block, context),
            UserMovement::ProxyToUser => self.pay_back(core, block, context),
            UserMovement::UserToUser => {
                let payee_chain = user_chain_of(context.payment.credit, &core.rules.routes);
                match payee_chain.filter(|chain| *chain != core.rules.chain) {
                    Some(peer) => self.transfer_out(core, block, peer, context),
                    None => self.pay_between_accounts(core, block, context),
                }
            }
            UserMovement::IssuerToUser | UserMovement::UserToIssuer => {
                if core.shape.has_moves() {
                    core.open_issuer_of(context.payment)?;
                }
                self.pay_between_accounts(core, block, context)
            }
        }
    }

    /// A user pays a merchant's proxy. Most payments do, so there is a copy without policies.
    #[inline(always)]
    fn pay_merchant<const HAS_POLICIES: bool>(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        context: &PaymentContext<'_>,
    ) -> Result<Receipt, Refusal> {
        let payment = context.payment;
        let (payer, proxy) =
            core.find_parties(payment, context.row_hints, &core.accounts, &self.proxies)?;
        context.check_owner(core.accounts.row(payer), core)?;
        let debits = core.debits_after(payer, payment.amount)?;
        let counters = self.proxies.row(proxy).after_payment(payment.amount)?;
        let tests = PolicyInput::of(payment, Some(payer), None);
        let writes =
            if HAS_POLICIES { self.check_policies(core, block, context, tests)? } else { None };
        core.take_headroom(payment)?;
        let receipt = self.book(core, block, (payer, debits), (proxy, counters), context.position);
        self.write_for_policies(core, block, writes);
        Ok(receipt)
    }

    /// Writes the checked totals of a payment from a user to a proxy.
    #[inline(always)]
    pub(crate) fn book(
        &mut self,
        core: &mut Core,
        block: &Block,
        (payer, debits): (u32, Amount),
        (proxy, counters): (u32, Counters),
        position: Position,
    ) -> Receipt {
        let previous_debit = core.accounts.row_mut(payer).debit(debits, position);
        let proxy = self.unsettled_mut(proxy, block);
        proxy.counters = counters;
        let previous_credit = std::mem::replace(&mut proxy.last, position);
        moved(OutcomeCode::Committed, previous_debit, previous_credit)
    }

    /// A refund or payout from a proxy. It waits if the proxy holds too little, or if others
    /// already wait.
    pub(crate) fn pay_back(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        context: &PaymentContext<'_>,
    ) -> Result<Receipt, Refusal> {
        let payment = context.payment;
        let (debit, credit) =
            core.find_parties(payment, context.row_hints, &self.proxies, &core.accounts)?;
        let credits = core.accounts.row(credit).credits_after(payment.amount)?;
        let writes = self.check_policies(
            core,
            block,
            context,
            PolicyInput::of(payment, None, Some(credit)),
        )?;
        let proxy = self.proxies.row(debit);
        if proxy.waiting.is_none() {
            match proxy.after_refund(payment.amount) {
                Ok(counters) => {
                    core.take_headroom(payment)?;
                    let proxy = self.unsettled_mut(debit, block);
                    proxy.counters = counters;
                    let previous_debit = std::mem::replace(&mut proxy.last, context.position);
                    let payee = core.accounts.row_mut(credit);
                    let previous_credit = payee.credit(credits, context.position);
                    self.write_for_policies(core, block, writes);
                    return Ok(moved(OutcomeCode::Committed, previous_debit, previous_credit));
                }
                Err(refusal) if refusal.code != OutcomeCode::InsufficientFunds => {
                    return Err(refusal);
                }
                Err(_) => {}
            }
        }
        self.enqueue_refund(core, debit, WaitingRefund { payment: *payment })?;
        Ok(moved(OutcomeCode::AwaitingFunds, Position::NONE, Position::NONE))
    }

    /// Moves money between users of this chain, or between a user and an issuer of this chain.
    #[inline(never)]
    fn pay_between_accounts(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        context: &PaymentContext<'_>,
    ) -> Result<Receipt, Refusal> {
        let payment = context.payment;
        let (debit, credit) =
            core.find_parties(payment, context.row_hints, &core.accounts, &core.accounts)?;
        context.check_owner(core.accounts.row(debit), core)?;
        let debits = core.debits_after(debit, payment.amount)?;
        let credits = core.accounts.row(credit).credits_after(payment.amount)?;
        let tests = PolicyInput::of(payment, Some(debit), Some(credit));
        let writes = self.check_policies(core, block, context, tests)?;
        core.take_headroom_and_supply(payment)?;
        let previous_debit = core.accounts.row_mut(debit).debit(debits, context.position);
        let previous_credit = core.accounts.row_mut(credit).credit(credits, context.position);
        self.write_for_policies(core, block, writes);
        Ok(moved(OutcomeCode::Committed, previous_debit, previous_credit))
    }
}
