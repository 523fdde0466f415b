//! A transaction: several legs, each with its own payer and payee, that are booked all or none.
//!
//! ```text
//! form → chain → authority → holds → reversed sums → permit → book
//! ```
//!
//! Each step checks all legs before the next begins. This order is part of consensus.

use tributary_chain::terms::{Funding, TransactionLeg, TransactionTerms};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, Detail, OutcomeCode, PaymentKind, Receipt};

use super::{Approvers, Hold};
use crate::execute::block::Block;
use crate::execute::movement::check_issuer;
use crate::execute::payment::PaymentContext;
use crate::execute::permit::Form;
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
        let legs = checked_legs(own, terms)?;
        core.check_home(terms.account)?;
        let checked = core.check_legs(context, terms, &legs).and_then(|()| {
            let holds = core.check_held_legs(block, context, terms, &legs)?;
            let sums = core.check_reversal(terms, &legs, is_proved, block.time)?;
            let form = Form::General(terms);
            Ok((chain.permit_transaction(core, block, context, form, &legs, &holds)?, sums))
        });
        let (permit, sums) = checked.map_err(|refusal| {
            // The client repeats the transaction, and must find none of its legs overtaken.
            if refusal.code == OutcomeCode::NoHeadroom {
                legs.iter().for_each(|leg| core.postpone(leg));
            }
            if would_leak(refusal, own, &legs) { refusal.code.into() } else { refusal }
        })?;
        let receipt = chain.book_transaction(core, block, permit, fingerprint);
        sums.into_iter().for_each(|sum| core.keep_refunded(sum));
        Ok(receipt)
    }
}

/// The legs as payments, if the terms are well formed and `own` is their submitted leg.
pub(super) fn checked_legs(
    own: &Payment,
    terms: &TransactionTerms,
) -> Result<Vec<Payment>, Refusal> {
    ensure(terms.check().is_ok(), OutcomeCode::Malformed)?;
    let legs = terms.payments(own.id, own.asset, own.reference);
    ensure(legs.get(terms.submitted()) == Some(own), OutcomeCode::Malformed)?;
    Ok(legs)
}

/// The account for which the sender of this leg must act.
pub(super) const fn sponsored_party(leg: &TransactionLeg) -> AccountId {
    if leg.has_hold() { leg.payee } else { leg.payer }
}

/// Nodes show a balance, rule or fee to all who may read that side of the record `own`. Returns whether
/// the detail can be that of an account which one of them may not read. A merchant reads only itself.
#[cold]
fn would_leak(refusal: Refusal, own: &Payment, legs: &[Payment]) -> bool {
    let covers = |side: AccountId, it| side == it || side.is_user() && side.has_sponsor_of(it);
    match (Receipt::from(refusal).detail(), refusal.code) {
        // A paying customer can receive a loan.
        (Detail::Rule(_), OutcomeCode::CreditAccountFrozen) => {
            let mut parties = legs.iter().flat_map(|leg| [leg.debit, leg.credit]);
            parties.any(|it| it.is_user() && !covers(own.credit, it))
        }
        (Detail::Available(_) | Detail::Rule(_) | Detail::Fee(_), _) => {
            legs.iter().any(|leg| !covers(own.debit, leg.debit))
        }
        _ => false,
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
            self.check_sponsor_or_successor(context.institution, sponsored_party(leg))?;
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
            if !leg.has_hold() {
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
