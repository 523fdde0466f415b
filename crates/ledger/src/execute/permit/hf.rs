//! Checks and books a payment on the HF chain, whose parties are merchants and issuers.

use tributary_types::{Amount, OutcomeCode, PaymentKind, Position, Receipt, TimeMs};

use super::book::add_entry;
use super::{Rows, TOKEN, fits};
use crate::execute::movement::HfMovement::{self, HfToHf, HfToIssuer, IssuerToHf};
use crate::execute::payment::{PaymentContext, moved};
use crate::hf::HfChain;
use crate::refusal::Refusal;
use crate::state::Core;
use crate::state::account::credits_after;
use crate::state::merchant::Merchant;

/// Proves that a payment has passed its checks.
#[must_use = "the payment has taken its clearing headroom, so it must be booked"]
pub(crate) struct HfPermit {
    movement: HfMovement,
    rows: (u32, u32),
    amount: Amount,
    position: Position,
}

impl HfChain {
    /// Checks parties, funds, policies and clearing headroom. This order is part of consensus.
    pub(crate) fn permit(
        &self,
        core: &mut Core,
        time: TimeMs,
        movement: HfMovement,
        context: &PaymentContext<'_>,
    ) -> Result<HfPermit, Refusal> {
        let PaymentContext { payment, row_hints, position, .. } = *context;
        let (issuers, merchants, amount) = (&core.accounts, &self.merchants, payment.amount);
        let (payer, payee) = match movement {
            HfToHf => core.find_parties(payment, row_hints, merchants, merchants)?,
            IssuerToHf => core.find_parties(payment, row_hints, issuers, merchants)?,
            HfToIssuer => core.find_parties(payment, row_hints, merchants, issuers)?,
        };
        match movement {
            HfToHf | HfToIssuer => merchants.row(payer).debits_after(core, amount)?,
            IssuerToHf => issuers.row(payer).debits_after(amount)?,
        };
        match movement {
            HfToHf | IssuerToHf => credits_after(merchants.row(payee).credits, amount)?,
            HfToIssuer => issuers.row(payee).credits_after(amount)?,
        };
        core.merchant_policies(TOKEN, context, time)?;
        core.take_headroom_and_supply(TOKEN, payment)?;
        Ok(HfPermit { movement, rows: (payer, payee), amount, position })
    }

    pub(crate) fn book(&mut self, core: &mut Core, permit: HfPermit) -> Receipt {
        let HfPermit { movement, rows: (payer, payee), amount, position } = permit;
        let previous_debit = if movement == IssuerToHf {
            let issuer = core.accounts.row_mut(payer);
            add_entry(&mut issuer.debits, &mut issuer.last, amount, position)
        } else {
            let merchant = self.merchants.row_mut(payer);
            add_entry(&mut merchant.debits, &mut merchant.last, amount, position)
        };
        let previous_credit = if movement == HfToIssuer {
            let issuer = core.accounts.row_mut(payee);
            add_entry(&mut issuer.credits, &mut issuer.last, amount, position)
        } else {
            let merchant = self.merchants.row_mut(payee);
            core.note_income(payee, merchant.id);
            add_entry(&mut merchant.credits, &mut merchant.last, amount, position)
        };
        moved(OutcomeCode::Committed, previous_debit, previous_credit)
    }
}

impl HfPermit {
    /// A leg or loan was checked together with its whole transaction.
    pub(super) const fn for_leg((payer, payee): Rows, amount: Amount, position: Position) -> Self {
        let movement = if payee.account().is_some() { HfToIssuer } else { HfToHf };
        Self { movement, rows: (payer.number(), payee.number()), amount, position }
    }

    /// As [`super::Permit::for_correction`], for a merchant.
    pub(crate) fn for_correction(
        chain: &HfChain,
        core: &mut Core,
        context: &PaymentContext<'_>,
    ) -> Result<Self, Refusal> {
        let (correction, amount) = (context.payment, context.payment.amount);
        let (issuers, merchants) = (&core.accounts, &chain.merchants);
        let (movement, rows) = if correction.kind == PaymentKind::Issue {
            let rows = core.find_corrected(correction, issuers, merchants)?;
            issuers.row(rows.0).debits_after(amount)?;
            credits_after(merchants.row(rows.1).credits, amount)?;
            (IssuerToHf, rows)
        } else {
            let rows = core.find_corrected(correction, merchants, issuers)?;
            merchants.row(rows.0).debits_after(core, amount)?;
            issuers.row(rows.1).credits_after(amount)?;
            (HfToIssuer, rows)
        };
        core.check_embargo_of_correction(correction)?;
        core.take_headroom_and_supply(TOKEN, correction)?;
        Ok(Self { movement, rows, amount, position: context.position })
    }

    /// No freeze or policy can stop a seizure or a repayment. The caller has checked the funds, and
    /// those rules for a loan. All three stay within one institution, so they need no headroom.
    pub(crate) fn for_forced(
        chain: &HfChain,
        (payer, payee): (u32, u32),
        amount: Amount,
        position: Position,
    ) -> Result<Self, Refusal> {
        fits(chain.merchants.row(payer).debits.checked_add(amount))?;
        credits_after(chain.merchants.row(payee).credits, amount)?;
        Ok(Self { movement: HfToHf, rows: (payer, payee), amount, position })
    }
}

impl Merchant {
    pub(crate) fn debits_after(&self, core: &Core, amount: Amount) -> Result<Amount, Refusal> {
        let available = core.compliance.restrictions.unblocked(self.id, self.available());
        let available = core.credit.surplus(self.id, available);
        if available < amount {
            return Err(Refusal::insufficient(available));
        }
        self.debits.checked_add(amount).ok_or(OutcomeCode::AmountOverflow.into())
    }
}
