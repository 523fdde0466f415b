//! A split: one payer pays several merchants, all or none.
//!
//! The payment's record is the first leg. Each further leg becomes a late outcome of the same
//! block, with an id of its own. So every merchant sees, proves and refunds its part as a payment.

use tributary_chain::terms::{self, Leg};
use tributary_types::payment::Payment;
use tributary_types::{AccountClass, OutcomeCode, Receipt};

use crate::execute::block::Block;
use crate::execute::party::PartyRow as _;
use crate::execute::payment::PaymentContext;
use crate::execute::permit::{Legs, Plan, Row, Rows};
use crate::refusal::Refusal;
use crate::state::Core;
use crate::state::id_window::Fingerprint;
use crate::user::UserChain;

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
        self.move_money(core, block, Plan::Split(context, Legs { all: &legs, fingerprint }))
    }

    /// Checks the parties of all legs, and that no merchant's total overflows. With `passes_freeze`,
    /// the sponsor's freeze of the payer does not count.
    pub(crate) fn find_split_rows(
        &self,
        core: &Core,
        context: &PaymentContext<'_>,
        legs: &[Payment],
        passes_freeze: bool,
    ) -> Result<Vec<Rows>, Refusal> {
        let payer = core.accounts.debit_row(context.payment.debit, context.row_hints.debit)?;
        let party = core.accounts.row(payer).party();
        let party = if passes_freeze { party.unfrozen() } else { party };
        let mut rows = Vec::with_capacity(legs.len());
        for leg in legs {
            let proxy = self.proxies.credit_row(leg.credit, None)?;
            core.check_parties(leg, Some(party), Some(self.proxies.row(proxy).party()))?;
            self.proxies.row(proxy).after_payment(leg.amount)?;
            rows.push((Row::Account(payer), Row::Proxy(proxy)));
        }
        Ok(rows)
    }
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
