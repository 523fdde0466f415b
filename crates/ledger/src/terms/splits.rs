//! A split: one payer pays several merchants, all or none.
//!
//! The payment's record is the first leg. Each further leg becomes a late outcome of the same
//! block, with an id of its own. So every merchant sees, proves and refunds its part as a payment.

use tributary_chain::Counters;
use tributary_chain::terms::{self, Leg};
use tributary_types::payment::Payment;
use tributary_types::{AccountClass, Amount, Link, OutcomeCode, PaymentRecord, Receipt};

use crate::compliance::PolicyInput;
use crate::execute::block::Block;
use crate::execute::payment::{PaymentContext, RowHints};
use crate::refusal::Refusal;
use crate::state::Core;
use crate::state::id_window::Fingerprint;
use crate::user::UserChain;

/// A proxy's row, with its counters after a leg.
type Credit = (u32, Counters);

impl UserChain {
    pub(crate) fn split(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        context: &PaymentContext<'_>,
        further: &[Leg],
        fingerprint: Fingerprint,
    ) -> Result<Receipt, Refusal> {
        let legs = legs_of(core, context.payment, further)?;
        let (payer, credits) = self.credits_of(core, context, &legs)?;
        context.check_owner(core.accounts.row(payer), core)?;
        let total = total_of(&legs);
        let debit = (payer, core.debits_after(payer, total)?);
        let tests = PolicyInput { legs: &legs, payer: Some(payer), payee: None };
        let writes = self.check_policies(core, block, context, tests)?;
        core.take_split_headroom(&legs)?;

        let first = self.book(core, block, debit, credits[0], context.position);
        self.book_further_legs(core, block, debit, (&legs, &credits), fingerprint);
        self.write_for_policies(core, block, writes);
        Ok(Receipt { detail: Link::LegOf(context.payment.id).to_detail(), ..first })
    }

    /// Checks the parties of all legs. Returns the payer's row too.
    pub(super) fn credits_of(
        &self,
        core: &Core,
        context: &PaymentContext<'_>,
        legs: &[Payment],
    ) -> Result<(u32, Vec<Credit>), Refusal> {
        let payer = core.accounts.debit_row(context.payment.debit, context.row_hints.debit)?;
        let hints = RowHints { debit: Some(payer), credit: None };
        let mut credits = Vec::with_capacity(legs.len());
        for leg in legs {
            let (_, proxy) = core.find_parties(leg, hints, &core.accounts, &self.proxies)?;
            credits.push((proxy, self.proxies.row(proxy).after_payment(leg.amount)?));
        }
        Ok((payer, credits))
    }

    /// Books all legs but the first. Their receipts name the first.
    pub(super) fn book_further_legs(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        debit: (u32, Amount),
        (legs, credits): (&[Payment], &[Credit]),
        fingerprint: Fingerprint,
    ) {
        let detail = Link::LegOf(legs[0].id).to_detail();
        for (leg, &credit) in legs.iter().zip(credits).skip(1) {
            let position = block.late_position();
            let receipt = self.book(core, block, debit, credit, position);
            core.window.insert(leg.id, fingerprint.of_further_legs(), receipt.code, position, None);
            block.record_late(PaymentRecord::from(leg), Receipt { detail, ..receipt });
        }
    }
}

/// The legs must come from [`legs_of`], which limits their amounts.
pub(super) fn total_of(legs: &[Payment]) -> Amount {
    Amount::new(legs.iter().map(|leg| leg.amount.get()).sum())
}

/// All legs as payments to different merchants, under unused ids.
pub(super) fn legs_of(
    core: &Core,
    first: &Payment,
    further: &[Leg],
) -> Result<Vec<Payment>, Refusal> {
    let legs: Vec<_> = terms::legs(first, further).collect();
    for (place, leg) in legs.iter().enumerate().skip(1) {
        let code = if leg.amount.is_zero() {
            OutcomeCode::AmountZero
        } else if leg.amount.get() > core.rules.version.payment_amount_max {
            OutcomeCode::AmountOverflow
        } else if leg.credit.class() != AccountClass::Hf {
            OutcomeCode::KindMismatch
        } else if legs[..place].iter().any(|earlier| earlier.credit == leg.credit) {
            OutcomeCode::SameAccount
        } else if core.window.content_of(leg.id).is_some() {
            OutcomeCode::IdReused
        } else {
            continue;
        };
        return Err(code.into());
    }
    Ok(legs)
}
