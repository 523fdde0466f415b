//! Payments on the HF chain: between merchants, and to and from issuers.

use tributary_types::{AccountId, Amount, OutcomeCode, Position, Receipt};

use crate::execute::movement::HfMovement;
use crate::execute::party::{Party, check_parties};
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
        movement: HfMovement,
        context: &PaymentContext<'_>,
    ) -> Result<Receipt, Refusal> {
        movement.check_chain(context.payment, &core.rules)?;
        context.check_authority(core)?;
        context.check_amount(core)?;
        let (previous_debit, previous_credit) = match movement {
            HfMovement::HfToHf => self.pay_merchant(context)?,
            HfMovement::IssuerToHf => self.issue(core, context)?,
            HfMovement::HfToIssuer => self.redeem(core, context)?,
        };
        Ok(moved(OutcomeCode::Committed, previous_debit, previous_credit))
    }

    fn pay_merchant(
        &mut self,
        context: &PaymentContext<'_>,
    ) -> Result<(Position, Position), Refusal> {
        let payment = context.payment;
        let debit =
            self.find(payment.debit, context.row_hints.debit, OutcomeCode::UnknownDebitAccount)?;
        let credit =
            self.find(payment.credit, context.row_hints.credit, OutcomeCode::UnknownCreditAccount)?;
        let (payer, payee) = (self.merchants.row(debit), self.merchants.row(credit));
        check_parties(payment.asset, payer.party(), payee.party())?;
        let debits = payer.debits_after(payment.amount)?;
        let credits = account::credits_after(payee.credits, payment.amount)?;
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
        let debit = core.debit_account(payment.debit, context.row_hints.debit)?;
        let credit =
            self.find(payment.credit, context.row_hints.credit, OutcomeCode::UnknownCreditAccount)?;
        let (issuer, payee) = (core.accounts.row(debit), self.merchants.row(credit));
        check_parties(payment.asset, issuer.party(), payee.party())?;
        let debits = issuer.debits_after(payment.amount)?;
        let credits = account::credits_after(payee.credits, payment.amount)?;
        let previous_debit = core.accounts.row_mut(debit).debit(debits, context.position);
        let previous_credit = self.merchants.row_mut(credit).credit(credits, context.position);
        Ok((previous_debit, previous_credit))
    }

    fn redeem(
        &mut self,
        core: &mut Core,
        context: &PaymentContext<'_>,
    ) -> Result<(Position, Position), Refusal> {
        let payment = context.payment;
        let debit =
            self.find(payment.debit, context.row_hints.debit, OutcomeCode::UnknownDebitAccount)?;
        let credit = core.credit_account(payment.credit, context.row_hints.credit)?;
        let (payer, issuer) = (self.merchants.row(debit), core.accounts.row(credit));
        check_parties(payment.asset, payer.party(), issuer.party())?;
        let debits = payer.debits_after(payment.amount)?;
        let credits = issuer.credits_after(payment.amount)?;
        let previous_debit = self.merchants.row_mut(debit).debit(debits, context.position);
        let previous_credit = core.accounts.row_mut(credit).credit(credits, context.position);
        Ok((previous_debit, previous_credit))
    }

    /// The row number of a merchant. `row_hint` is the probable one.
    pub(crate) fn find(
        &self,
        id: AccountId,
        row_hint: Option<u32>,
        unknown: OutcomeCode,
    ) -> Result<u32, Refusal> {
        self.merchants.find_with_hint(id, row_hint).ok_or_else(|| unknown.into())
    }
}

impl Merchant {
    const fn party(&self) -> Party {
        Party { asset: self.asset, status: self.status, pays_when_closed: true }
    }

    fn debits_after(&self, amount: Amount) -> Result<Amount, Refusal> {
        let available = self.available();
        if available < amount {
            return Err(Refusal::insufficient(available));
        }
        self.debits.checked_add(amount).ok_or(OutcomeCode::AmountOverflow.into())
    }

    const fn debit(&mut self, debits: Amount, position: Position) -> Position {
        self.debits = debits;
        std::mem::replace(&mut self.last, position)
    }

    const fn credit(&mut self, credits: Amount, position: Position) -> Position {
        self.credits = credits;
        std::mem::replace(&mut self.last, position)
    }
}
