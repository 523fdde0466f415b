//! A split is a transaction in which one customer pays different merchants.
//!
//! The payment's record is the first leg. Each further leg becomes a late outcome of the same
//! block, with an id of its own. So every merchant sees, proves and refunds its part as a payment.

use tributary_chain::terms::{self, Leg};
use tributary_types::payment::Payment;
use tributary_types::{AccountClass, OutcomeCode, Receipt};

use crate::execute::block::Block;
use crate::execute::payment::PaymentContext;
use crate::execute::permit::Form;
use crate::ledger::ChainState;
use crate::refusal::Refusal;
use crate::state::Core;
use crate::state::id_window::Fingerprint;

impl ChainState {
    #[inline(never)]
    pub(crate) fn split(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        context: &PaymentContext<'_>,
        further: &[Leg],
        fingerprint: Fingerprint,
    ) -> Result<Receipt, Refusal> {
        let legs = legs_of(core, context.payment, further)?;
        let permit = self.permit_transaction(core, block, context, Form::Split, &legs, &[])?;
        Ok(self.book_transaction(core, block, permit, fingerprint))
    }
}

/// All legs as payments to different merchants, under unused ids.
#[inline(always)]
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
