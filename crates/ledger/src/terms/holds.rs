//! A hold reserves money of a payer for a merchant.
//!
//! Held money stays in the payer's balance, but only a capture can spend it. So a hold, its void
//! and its expiry move no money. A capture is an ordinary payment in books and histories.

mod escrow;
mod moving;
mod payers;

use serde::{Deserialize, Serialize};
use tributary_chain::terms::{Escrow, Leg};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, AssetId, InstitutionId, Link, OutcomeCode, PaymentId, Receipt, TimeMs,
    canonical,
};

pub(crate) use self::escrow::Approvers;
pub(crate) use self::moving::MovingEscrow;

use self::escrow::EscrowRow;
use self::payers::Payers;
use super::splits::legs_of;
use crate::balance::Balance;
use crate::collections::expiring::{Entry, ExpiringTable};
use crate::execute::block::Block;
use crate::execute::payment::PaymentContext;
use crate::execute::permit::{Form, Plan, Token};
use crate::features::compliance::sum_of;
use crate::ledger::{ChainState, Ledger};
use crate::limits::{HOLDS_MAX, HOLDS_OF_CHAIN_MAX, HOLDS_RELEASED_PER_BLOCK_MAX};
use crate::refusal::Refusal;
use crate::state::Core;
use crate::state::id_window::Fingerprint;
use crate::user::UserChain;

/// An open hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    pub id: PaymentId,
    pub payer: AccountId,
    pub merchant: AccountId,
    pub asset: AssetId,
    /// Reserved at first.
    pub amount: Amount,
    /// Not captured yet. Never zero.
    pub remaining: Amount,
    /// From this block time on nothing can be captured.
    pub until: TimeMs,
}

canonical!(Hold {
    id: PaymentId,
    payer: AccountId,
    merchant: AccountId,
    asset: AssetId,
    amount: Amount,
    remaining: Amount,
    until: TimeMs,
});

/// The held and the available money of an account. Their sum is its balance.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountHolds {
    pub held: Amount,
    pub available: Balance,
    /// One page, ascending by id.
    pub holds: Vec<Hold>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Holds {
    pub(crate) table: ExpiringTable<Hold>,
    pub(crate) payers: Payers,
    pub(crate) escrows: ExpiringTable<EscrowRow>,
}

impl Entry for Hold {
    /// Payer and id. Payers from different chains may have used the same id.
    type Key = (u128, u128);
    const COUNT_MAX: usize = 2 * HOLDS_OF_CHAIN_MAX;

    fn key(&self) -> Self::Key {
        (self.payer.get(), self.id.get())
    }

    fn time(&self) -> TimeMs {
        self.until
    }

    fn institution(&self) -> InstitutionId {
        self.payer.institution()
    }
}

impl UserChain {
    pub(crate) fn hold(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        context: &PaymentContext<'_>,
        duration_ms: u64,
        escrow: Option<&Escrow>,
    ) -> Result<Receipt, Refusal> {
        let (payment, limits) = (context.payment, core.rules.limits());
        if duration_ms == 0 {
            return Err(OutcomeCode::Malformed.into());
        }
        if duration_ms > limits.hold_ms_max {
            return Err(Refusal::too_long(limits.hold_ms_max));
        }
        if let Some(escrow) = escrow {
            core.check_new_escrow(payment.debit, escrow)?;
        }
        let receipt =
            self.move_money(core, block, Plan::Hold(context, block.time.plus_ms(duration_ms)))?;
        core.compliance.count_hold(payment.debit, payment.amount);
        if let Some(escrow) = escrow.cloned() {
            let row = EscrowRow { payer: payment.debit, hold: payment.id, escrow };
            core.terms.holds.escrows.insert(row);
        }
        Ok(receipt)
    }
}

impl ChainState {
    #[inline(never)]
    pub(crate) fn capture(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        context: &PaymentContext<'_>,
        (id, further): (PaymentId, &[Leg]),
        fingerprint: Fingerprint,
    ) -> Result<Receipt, Refusal> {
        let hold = core.open_hold(block, context, id, &Approvers::new())?;
        let legs = legs_of(core, context.payment, further)?;
        // The payer has trusted only this institution, and only a flow to it has headroom reserved.
        if !legs.iter().all(|leg| leg.credit.has_sponsor_of(hold.merchant)) {
            return Err(OutcomeCode::Unauthorized.into());
        }
        if sum_of(&legs) > hold.remaining {
            return Err(Refusal { code: OutcomeCode::CaptureExceedsHold, detail: hold.remaining });
        }
        // Only the payer's institution learns the rule.
        let is_own = context.institution == hold.payer.institution();
        core.check_embargo(context.payment)
            .map_err(|it| if is_own { it } else { it.code.into() })?;
        let holds = [(hold, sum_of(&legs))];
        let permit = self.permit_transaction(core, block, context, Form::Split, &legs, &holds)?;
        let receipt = self.book_transaction(core, block, permit, fingerprint);
        Ok(Receipt { detail: Link::CaptureOf(id).to_detail(), ..receipt })
    }
}

impl Core {
    pub(crate) fn can_add_hold(&self, institution: InstitutionId) -> bool {
        let table = &self.terms.holds.table;
        table.has_room(institution, self.rules.limits().holds_max) && table.len() < self.holds_max()
    }

    pub(crate) fn add_hold(
        &mut self,
        _: Token,
        row: u32,
        payment: &Payment,
        until: TimeMs,
    ) -> Receipt {
        let Payment { id, debit: payer, credit: merchant, asset, amount, .. } = *payment;
        let hold = Hold { id, payer, merchant, asset, amount, remaining: amount, until };
        self.terms.holds.table.insert(hold);
        self.terms.holds.payers.add(row, amount);
        Receipt::refused(OutcomeCode::Held, Amount::new(until.get().into()))
    }

    /// Reserves the money and the headroom of a fee that has passed its checks, or frees them.
    pub(crate) fn hold_fee(&mut self, fee: &Payment, is_held: bool) {
        let payer = self.accounts.find(fee.debit).expect("accounts are never removed");
        let (payers, amount) = (&mut self.terms.holds.payers, fee.amount.get());
        let before = payers.held(payer);
        payers.set_held(payer, if is_held { before + amount } else { before - amount });
        self.reserve_fee_headroom(fee, is_held);
        if !is_held {
            self.note_income(payer, fee.debit);
        }
    }

    /// An account's debit total after it pays `amount` with money that is not held, blocked or owed.
    ///
    /// # Errors
    /// `insufficient_funds` with the available amount; `amount_overflow`.
    #[inline(always)]
    pub(crate) fn debits_after(&self, payer: u32, amount: Amount) -> Result<Amount, Refusal> {
        if self.terms.holds.payers.has_holds(payer)
            || self.credit.debtors.contains(payer)
            || !self.compliance.restrictions.are_none()
        {
            self.check_available(payer, amount)?;
        }
        self.accounts.row(payer).debits_after(amount)
    }

    #[inline(never)]
    fn check_available(&self, payer: u32, amount: Amount) -> Result<(), Refusal> {
        let id = self.accounts.row(payer).id;
        let available = self.compliance.restrictions.unblocked(id, self.unheld(payer));
        let available = available.checked_sub(self.debt_of(payer, id)).unwrap_or_default();
        if available < amount && id.is_user() {
            Err(Refusal::insufficient(available))
        } else {
            Ok(())
        }
    }

    /// A customer's balance without its held money.
    #[inline]
    pub(crate) fn unheld(&self, payer: u32) -> Amount {
        let (payers, account) = (&self.terms.holds.payers, self.accounts.row(payer));
        if payers.has_holds(payer) {
            self.available(payers, payer)
        } else {
            account.credits.checked_sub(account.debits).unwrap_or_default()
        }
    }

    /// Cancels the rest of a hold, even if an account is frozen or closed.
    pub(crate) fn void(
        &mut self,
        block: &Block,
        context: &PaymentContext<'_>,
        id: PaymentId,
    ) -> Result<Receipt, Refusal> {
        let hold = self.open_hold(block, context, id, &Approvers::new())?;
        if hold.amount != context.payment.amount {
            return Err(OutcomeCode::HoldNotOpen.into());
        }
        self.release_hold(hold, hold.remaining);
        Ok(Receipt::refused(OutcomeCode::Voided, hold.remaining))
    }

    pub(super) fn release_due_holds(&mut self, time: TimeMs) {
        for _ in 0..HOLDS_RELEASED_PER_BLOCK_MAX {
            let first = self.terms.holds.table.first().copied();
            let Some(due) = first.filter(|hold| hold.until <= time) else { return };
            self.release_hold(due, due.remaining);
        }
    }

    /// Most holds of all institutions together.
    pub(crate) const fn holds_max(&self) -> usize {
        if self.rules.version.has_sealed_pages { HOLDS_OF_CHAIN_MAX } else { HOLDS_MAX }
    }

    /// Adds a hold from another chain. `false` if it exists or is not covered.
    fn adopt_hold(&mut self, hold: Hold) -> bool {
        let Holds { table, payers, .. } = &self.terms.holds;
        let payer = self.covering_payer(payers, &hold).filter(|_| table.get(hold.key()).is_none());
        let Some(payer) = payer else { return false };
        self.terms.holds.table.insert(hold);
        self.terms.holds.payers.add(payer, hold.remaining);
        self.move_reservation(&hold, true);
        true
    }

    /// Derives the sums of the payers after a restore. `false` if a hold is not covered.
    pub(crate) fn restore_held_sums(&mut self) -> bool {
        self.derived_payers().map(|payers| self.terms.holds.payers = payers).is_some()
    }

    /// Whether every hold is covered by its payer's balance and counted in its sum.
    pub(crate) fn are_holds_consistent(&self) -> bool {
        let known = &self.terms.holds.payers;
        self.derived_payers().is_some_and(|it| it.sums().eq(known.sums()))
    }

    fn derived_payers(&self) -> Option<Payers> {
        let mut payers = Payers::default();
        for hold in self.terms.holds.table.iter().filter(|hold| !self.is_detached(hold)) {
            payers.add(self.covering_payer(&payers, hold)?, hold.remaining);
        }
        for fee in self.compliance.reserved_fees() {
            let covers = |payer: &u32| fee.amount <= self.available(&payers, *payer);
            let payer = self.accounts.find(fee.debit).filter(covers)?;
            payers.add(payer, fee.amount);
        }
        self.terms.holds.are_escrows_valid().then_some(payers)
    }

    /// The payer's row, if its available money covers a further hold.
    fn covering_payer(&self, payers: &Payers, hold: &Hold) -> Option<u32> {
        let payer = self.accounts.find(hold.payer).filter(|_| !hold.remaining.is_zero())?;
        (hold.remaining <= self.available(payers, payer)).then_some(payer)
    }

    #[inline(never)]
    fn available(&self, payers: &Payers, payer: u32) -> Amount {
        let account = self.accounts.row(payer);
        let balance = account.credits.checked_sub(account.debits);
        balance.and_then(|it| it.checked_sub(Amount::new(payers.held(payer)))).unwrap_or_default()
    }

    /// As [`Core::find_hold`], for taking or freeing its money: an escrow's keys must have approved.
    pub(crate) fn open_hold(
        &self,
        block: &Block,
        context: &PaymentContext<'_>,
        id: PaymentId,
        approvers: &Approvers,
    ) -> Result<Hold, Refusal> {
        let hold = self.find_hold(block, context, id)?;
        self.check_escrow(context, &hold, block.time, approvers)?;
        Ok(hold)
    }

    /// The hold that a capture or void names. It must be between the same accounts.
    pub(crate) fn find_hold(
        &self,
        block: &Block,
        context: &PaymentContext<'_>,
        id: PaymentId,
    ) -> Result<Hold, Refusal> {
        let payment = context.payment;
        let named = (payment.debit, payment.credit, payment.asset);
        let hold = self.terms.holds.table.get((payment.debit.get(), id.get())).copied();
        let hold = hold.filter(|hold| (hold.payer, hold.merchant, hold.asset) == named);
        // A hold can be over before its turn to be released has come.
        hold.filter(|hold| block.time < hold.until).ok_or(OutcomeCode::HoldNotOpen.into())
    }

    /// Ends the reservation of `amount`, which must not exceed the rest of the hold.
    pub(crate) fn release_hold(&mut self, hold: Hold, amount: Amount) {
        let payer = self.accounts.find(hold.payer).expect("accounts are never removed");
        self.free_headroom_of(&hold, amount);
        let is_detached = self.is_detached(&hold);
        if !is_detached {
            self.note_income(payer, hold.payer);
        }
        let Holds { table, payers, .. } = &mut self.terms.holds;
        if !is_detached {
            payers.set_held(payer, payers.held(payer) - amount.get());
        }
        if amount == hold.remaining {
            self.terms.holds.remove(&hold);
        } else if let Some(open) = table.get_mut(hold.key()) {
            open.remaining = Amount::new(hold.remaining.get() - amount.get());
        }
    }
}

impl Ledger {
    /// `None` once the hold is captured in full, voided or released by time.
    #[must_use]
    pub fn hold(&self, payer: AccountId, id: PaymentId) -> Option<Hold> {
        self.core.terms.holds.table.get((payer.get(), id.get())).copied()
    }

    /// With at most `limit` holds whose ids follow `after`. `None` if there is no such account.
    #[must_use]
    pub fn holds_of(
        &self,
        account: AccountId,
        after: Option<PaymentId>,
        limit: usize,
    ) -> Option<AccountHolds> {
        let payer = self.core.accounts.find(account)?;
        let Holds { table, payers, .. } = &self.core.terms.holds;
        let first = after.map_or(0, |id| id.get() + 1);
        let holds = table.range((account.get(), first)..=(account.get(), u128::MAX));
        let held = Amount::new(payers.held(payer));
        Some(AccountHolds {
            held,
            available: self.core.accounts.row(payer).balance().minus(held.into()),
            holds: holds.take(limit).copied().collect(),
        })
    }
}
