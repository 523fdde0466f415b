//! An institution sets credit lines and writes off debts.

use tributary_chain::AccountStatus;
use tributary_chain::credit::{ChangeCredit, CreditChange, CreditTerms, WriteOff};
use tributary_types::{AccountId, Amount, AssetId, OutcomeCode, TimeMs};

use super::{Credit, CreditLine, NEVER, PastWriteOff};
use crate::collections::table::Table;
use crate::execute::party::PartyRow;
use crate::limits::{PAYMENT_AMOUNT_MAX, WRITE_OFFS_KEPT_MAX};
use crate::refusal::{Refusal, ensure};

impl Credit {
    /// `asset` and `has_float` describe the borrower.
    ///
    /// # Errors
    /// [`Refusal`]. Then nothing is changed.
    pub(crate) fn operate(
        &mut self,
        ChangeCredit { account, change }: ChangeCredit,
        (asset, has_float): (AssetId, bool),
        lenders: &Table<impl PartyRow>,
        time: TimeMs,
    ) -> Result<(), Refusal> {
        let CreditTerms { lender, limit } = match change {
            CreditChange::Set(terms) => terms,
            CreditChange::WriteOff(order) => return self.write_off(account, order, time),
        };
        ensure(limit.get() <= PAYMENT_AMOUNT_MAX, OutcomeCode::AmountOverflow)?;
        ensure(lender != account, OutcomeCode::SameAccount)?;
        ensure(lender.has_sponsor_of(account), OutcomeCode::Unauthorized)?;
        let party = lenders.row(lenders.credit_row(lender, None)?).party();
        ensure(party.asset == asset, OutcomeCode::AssetMismatch)?;
        // Income in a float would never repay, and lenders that borrow could form a circle.
        let may_borrow = !has_float && !self.has_limit_or_debt(lender);
        ensure(may_borrow || limit.is_zero(), OutcomeCode::StatusConflict)?;
        self.set(account, lender, limit)
    }

    /// An account cannot be closed while it has a debt.
    pub(crate) fn check_status(
        &self,
        account: AccountId,
        new: AccountStatus,
    ) -> Result<(), Refusal> {
        let is_allowed = new != AccountStatus::Closed || self.debt(account).is_zero();
        ensure(is_allowed, OutcomeCode::AccountNotEmpty)
    }

    /// A line that has ever lent stays, because past debts are computed from it.
    fn set(&mut self, account: AccountId, lender: AccountId, limit: Amount) -> Result<(), Refusal> {
        match self.lines.get(account.get()) {
            Some(line) if line.lender != lender && !line.debt.is_zero() => {
                return Err(OutcomeCode::StatusConflict.into());
            }
            Some(line) if limit.is_zero() && line.booked_at.get() == 0 && line.debt.is_zero() => {
                self.queue.remove(&(line.due, account));
                self.lines.remove(account.get());
            }
            Some(_) => self.change(account, |line| (line.lender, line.limit) = (lender, limit)),
            None if limit.is_zero() => {}
            None => self.lines.insert(CreditLine {
                account,
                lender,
                limit,
                debt: Amount::ZERO,
                written_off: Amount::ZERO,
                due: NEVER,
                booked_at: TimeMs::new(0),
                write_offs: Vec::new(),
            }),
        }
        Ok(())
    }

    fn write_off(
        &mut self,
        account: AccountId,
        WriteOff { amount, written_off_before }: WriteOff,
        time: TimeMs,
    ) -> Result<(), Refusal> {
        ensure(!amount.is_zero(), OutcomeCode::AmountZero)?;
        let line = self.lines.get(account.get());
        let (debt, total) = line.map(|it| (it.debt, it.written_off)).unwrap_or_default();
        if total != written_off_before {
            return Err(Refusal { code: OutcomeCode::RefundedTotalDiffers, detail: total });
        }
        let too_much = Refusal { code: OutcomeCode::RefundExceedsPayment, detail: debt };
        let rest = debt.checked_sub(amount).ok_or(too_much)?;
        let total = total.checked_add(amount).ok_or(OutcomeCode::AmountOverflow)?;
        self.change(account, |line| {
            (line.debt, line.written_off) = (rest, total);
            // After a move, this chain's clock may be behind.
            let time = line.write_offs.last().map_or(time, |last| time.max(last.time));
            let time = time.max(line.booked_at);
            line.write_offs.push(PastWriteOff { time, written_off_before });
            if line.write_offs.len() > WRITE_OFFS_KEPT_MAX {
                line.write_offs.remove(0);
            }
        });
        Ok(())
    }
}
