//! A transaction: several legs, each with its own payer and payee, that are booked all or none.
//!
//! ```text
//! form → chain → authority → holds → reversed sums → permit → book
//! ```
//!
//! Each step checks all legs before the next begins. This order is part of consensus.

use tributary_chain::terms::{Funding, TransactionTerms};
use tributary_types::payment::Payment;
use tributary_types::{Amount, OutcomeCode, PaymentKind, Receipt};

use super::{Approvers, Hold};
use crate::execute::block::Block;
use crate::execute::movement::check_issuer;
use crate::execute::payment::PaymentContext;
use crate::ledger::Ledger;
use crate::refusal::{Refusal, ensure};
use crate::state::Core;
use crate::state::id_window::Fingerprint;

impl Ledger {
    /// `is_proved` tells whether the proofs of a reversal hold.
    #[inline(never)]
    pub(crate) fn transact(
        &mut self,
        block: &mut Block,
        context: &PaymentContext<'_>,
        terms: &TransactionTerms,
        fingerprint: Fingerprint,
        is_proved: bool,
    ) -> Result<Receipt, Refusal> {
        let (core, chain, own) = (&mut self.core, &mut self.chain_state, context.payment);
        ensure(terms.check().is_ok(), OutcomeCode::Malformed)?;
        let legs = terms.payments(own.id, own.asset, own.reference);
        ensure(legs.get(terms.submitted()) == Some(own), OutcomeCode::Malformed)?;
        core.check_home(terms.account)?;
        let checked = core.check_legs(context, terms, &legs).and_then(|()| {
            let holds = core.check_held_legs(block, context, terms, &legs)?;
            let sums = core.check_reversal(terms, &legs, is_proved, block.time)?;
            Ok((chain.permit_transaction(core, block, context, terms, &legs, &holds)?, sums))
        });
        let (permit, sums) = checked.inspect_err(|refusal| {
            // The client repeats the transaction, and must find none of its legs overtaken.
            if refusal.code == OutcomeCode::NoHeadroom {
                legs.iter().for_each(|leg| core.postpone(leg));
            }
        })?;
        let receipt = chain.book_transaction(core, block, permit, fingerprint);
        sums.into_iter().for_each(|sum| core.keep_refunded(sum));
        Ok(receipt)
    }
}

impl Core {
    /// Checks authority, asset, amounts, ids and issuer, and that no earlier payment waits for headroom.
    fn check_legs(
        &mut self,
        context: &PaymentContext<'_>,
        terms: &TransactionTerms,
        legs: &[Payment],
    ) -> Result<(), Refusal> {
        let own = context.payment;
        for leg in &terms.legs {
            let is_held = matches!(leg.funding, Funding::Hold(_));
            let sponsored = if is_held { leg.payee } else { leg.payer };
            self.check_sponsor_or_successor(context.institution, sponsored)?;
        }
        self.check_asset(own.asset)?;
        for payment in legs {
            PaymentContext { payment, ..*context }.check_amount(self)?;
        }
        for number in (1..=u16::MAX).take(terms.further_legs()) {
            ensure(self.window.content_of(own.id.leg(number)).is_none(), OutcomeCode::IdReused)?;
        }
        // A leg to an issuer is the only leg.
        if own.kind == PaymentKind::Redeem {
            match own.debit.is_user() && self.shape.has_moves() {
                true => self.open_issuer_of(own)?,
                false => check_issuer(own.credit, &self.rules)?,
            }
        }
        for (payment, leg) in legs.iter().zip(&terms.legs) {
            if !matches!(leg.funding, Funding::Hold(_)) {
                self.check_headroom_queue(&PaymentContext { payment, ..*context })?;
            }
        }
        Ok(())
    }

    /// Returns each named hold with the sum that the legs take from it.
    fn check_held_legs(
        &mut self,
        block: &Block,
        context: &PaymentContext<'_>,
        terms: &TransactionTerms,
        legs: &[Payment],
    ) -> Result<Vec<(Hold, Amount)>, Refusal> {
        let (mut holds, approvers) = (Vec::<(Hold, Amount)>::new(), Approvers::new());
        for (leg, requested) in legs.iter().zip(&terms.legs) {
            let Funding::Hold(id) = requested.funding else { continue };
            let named = self.terms.holds.table.get((leg.debit.get(), id.get()));
            let credit = named.ok_or(OutcomeCode::HoldNotOpen)?.merchant;
            // Record and terms stay those of the request, so the keys of an escrow sign all legs.
            let capture = PaymentContext { payment: &Payment { credit, ..*leg }, ..*context };
            let hold = self.open_hold(block, &capture, id, &approvers)?;
            let place = holds.iter().position(|it| it.0 == hold).unwrap_or_else(|| {
                holds.push((hold, Amount::ZERO));
                holds.len() - 1
            });
            ensure(leg.credit.has_sponsor_of(hold.merchant), OutcomeCode::Unauthorized)?;
            let taken = holds[place].1.checked_add(leg.amount).filter(|it| *it <= hold.remaining);
            let exceeds = Refusal { code: OutcomeCode::CaptureExceedsHold, detail: hold.remaining };
            holds[place].1 = taken.ok_or(exceeds)?;
            // Only the payer's institution learns the rule.
            let is_own = context.institution == hold.payer.institution();
            self.check_embargo(leg).map_err(|it| if is_own { it } else { it.code.into() })?;
            if self.is_hold_paused(leg) {
                return Err(self.refuse_paused(leg));
            }
        }
        Ok(holds)
    }
}
