//! Payments on the HF chain: between merchants, and to and from issuers.

use tributary_types::{Amount, OutcomeCode, Position, Receipt, TimeMs};

use crate::execute::movement::HfMovement;
use crate::execute::payment::{PaymentContext, moved};
use crate::hf::HfChain;
use crate::refusal::Refusal;
use crate::state::Core;
use crate::state::account;
use crate::state::merchant::Merchant;

impl HfChain {
    /// Executes a payment whose format and id were checked.
    ///
    /// # Errors
    /// [`Refusal`]. Then nothing is changed.
    pub(crate) fn pay(
        &mut self,
        core: &mut Core,
        time: TimeMs,
        movement: HfMovement,
        context: &PaymentContext<'_>,
    ) -> Result<Receipt, Refusal> {
        movement.check_chain(context.payment, &core.rules)?;
        context.check_authority(core)?;
        context.check_amount(core)?;
        let (previous_debit, previous_credit) = match movement {
            HfMovement::HfToHf => self.pay_merchant(core, time, context)?,
            HfMovement::IssuerToHf => self.issue(core, context)?,
            HfMovement::HfToIssuer => self.redeem(core, time, context)?,
        };
        Ok(moved(OutcomeCode::Committed, previous_debit, previous_credit))
    }

    fn pay_merchant(
        &mut self,
        core: &mut Core,
        time: TimeMs,
        context: &PaymentContext<'_>,
    ) -> Result<(Position, Position), Refusal> {
        let payment = context.payment;
        let (debit, credit) =
            core.find_parties(payment, context.row_hints, &self.merchants, &self.merchants)?;
        let (payer, payee) = (self.merchants.row(debit), self.merchants.row(credit));
        let debits = payer.debits_after(core, payment.amount)?;
        let credits = account::credits_after(payee.credits, payment.amount)?;
        core.check_merchant_policies(context, time)?;
        core.take_headroom_and_supply(payment)?;
        let previous_debit = self.merchants.row_mut(debit).debit(debits, context.position);
        let previous_credit = self.merchants.row_mut(credit).credit(credits, context.position);
        Ok((previous_debit, previous_credit))
    }

    fn issue(
        &mut self,
        core: &mut Core,
        context: &PaymentContext<'_>,
    ) -> Result<(Position, Position), Refusal> {
        let payment = context.payment;
        let (debit, credit) =
            core.find_parties(payment, context.row_hints, &core.accounts, &self.merchants)?;
        let (issuer, payee) = (core.accounts.row(debit), self.merchants.row(credit));
        let debits = issuer.debits_after(payment.amount)?;
        let credits = account::credits_after(payee.credits, payment.amount)?;
        core.take_headroom_and_supply(payment)?;
        let previous_debit = core.accounts.row_mut(debit).debit(debits, context.position);
        let previous_credit = self.merchants.row_mut(credit).credit(credits, context.position);
        Ok((previous_debit, previous_credit))
    }

    fn redeem(
        &mut self,
        core: &mut Core,
        time: TimeMs,
        context: &PaymentContext<'_>,
    ) -> Result<(Position, Position), Refusal> {
        let payment = context.payment;
        let (debit, credit) =
            core.find_parties(payment, context.row_hints, &self.merchants, &core.accounts)?;
        let (payer, issuer) = (self.merchants.row(debit), core.accounts.row(credit));
        let debits = payer.debits_after(core, payment.amount)?;
        let credits = issuer.credits_after(payment.amount)?;
        core.check_merchant_policies(context, time)?;
        core.take_headroom_and_supply(payment)?;
        let previous_debit = self.merchants.row_mut(debit).debit(debits, context.position);
        let previous_credit = core.accounts.row_mut(credit).credit(credits, context.position);
        Ok((previous_debit, previous_credit))
    }
}

impl Merchant {
    fn debits_after(&self, core: &Core, amount: Amount) -> Result<Amount, Refusal> {
        let available = core.compliance.restrictions.unblocked(self.id, self.available());
        if available < amount {
            return Err(Refusal::insufficient(available));
        }
        self.debits.checked_add(amount).ok_or(OutcomeCode::AmountOverflow.into())
    }

    pub(crate) const fn debit(&mut self, debits: Amount, position: Position) -> Position {
        self.debits = debits;
        std::mem::replace(&mut self.last, position)
    }

    pub(crate) const fn credit(&mut self, credits: Amount, position: Position) -> Position {
        self.credits = credits;
        std::mem::replace(&mut self.last, position)
    }
}
