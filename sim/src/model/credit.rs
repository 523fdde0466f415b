//! Credit lines: their changes, loans, and the collection of debts. A debt locks as much of the debtor's money.

use tributary_chain::AccountStatus;
use tributary_chain::credit::{ChangeCredit, CreditChange, CreditTerms, WriteOff};
use tributary_types::OutcomeCode::{
    AmountOverflow, AmountZero, AssetMismatch, RefundExceedsPayment, RefundedTotalDiffers,
    SameAccount, StatusConflict, Unauthorized, UnknownCreditAccount, UnknownDebitAccount,
};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, Amount, AssetId, Domain, InstitutionId, Link, PaymentId, PaymentKind,
    Reference, TimeMs,
};

use super::chain::{Chain, Refused};
use super::rules::PAYMENT_MAX;
use crate::features::charter::model::Business;

const WRITE_OFFS_KEPT_MAX: usize = 32;
const REPAYMENTS_PER_BLOCK_MAX: usize = 1_024;
const REPAYMENT_PAUSE_MS: u64 = 1_000;
const REPAYMENT_RETRY_MS: u64 = 60_000;
const AT_ONCE: TimeMs = TimeMs::new(0);
const NEVER: TimeMs = TimeMs::new(u64::MAX);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Line {
    pub(super) lender: AccountId,
    pub(super) limit: u128,
    pub(super) debt: u128,
    pub(super) written_off: u128,
    /// When the chain next tries to collect.
    pub(super) due: TimeMs,
    /// The latest time of a loan or repayment, or 0.
    pub(super) booked_at: TimeMs,
    /// The latest ones, each with the total before it.
    pub(super) write_offs: Vec<(TimeMs, u128)>,
}

impl Chain {
    pub(crate) fn debt(&self, id: AccountId) -> u128 {
        self.credit_lines.get(&id).map_or(0, |it| it.debt)
    }

    pub(super) fn uses_credit(&self, id: AccountId) -> bool {
        self.credit_lines.get(&id).is_some_and(|it| it.limit > 0 || it.debt > 0)
    }

    /// What a customer has beside its holds, or a merchant on the HF chain.
    pub(crate) fn own_money(&self, id: AccountId) -> u128 {
        match self.accounts.get(&id) {
            Some(it) => it.credits - it.debits - self.held(id),
            None => self.merchants.get(&id).map_or(0, |it| it.credits - it.debits),
        }
    }

    /// What the account can pay without credit.
    pub(super) fn surplus(&self, id: AccountId) -> u128 {
        self.unblocked(id, self.own_money(id)).saturating_sub(self.debt(id))
    }

    /// A successor can end credit, but gives none.
    pub(super) fn change_credit(
        &mut self,
        by: InstitutionId,
        order: &ChangeCredit,
    ) -> Result<(), Refused> {
        let class = if self.is_hf() { AccountClass::Hf } else { AccountClass::User };
        let business = match order.change {
            CreditChange::Set(terms) if !terms.limit.is_zero() => Business::New,
            _ => Business::Existing,
        };
        self.check_sponsor(class, by, order.account, business)?;
        let asset = self.holder(order.account).ok_or(UnknownDebitAccount)?.asset;
        match order.change {
            CreditChange::Set(terms) => self.set_credit(order.account, asset, terms),
            CreditChange::WriteOff(write_off) => self.write_off(order.account, write_off),
        }
    }

    fn set_credit(
        &mut self,
        id: AccountId,
        asset: AssetId,
        terms: CreditTerms,
    ) -> Result<(), Refused> {
        let (lender, limit) = (terms.lender, terms.limit.get());
        let known = self.holder(lender).filter(|_| lender.is_merchant());
        let owes_another =
            self.credit_lines.get(&id).is_some_and(|it| it.debt > 0 && it.lender != lender);
        let merchant = self.merchants.get(&id).filter(|_| limit > 0);
        let mistakes = [
            (limit > PAYMENT_MAX, AmountOverflow),
            (lender == id, SameAccount),
            (lender.institution() != id.institution(), Unauthorized),
            (known.is_none(), UnknownCreditAccount),
            (known.is_some_and(|it| it.asset != asset), AssetMismatch),
            (owes_another, StatusConflict),
            (merchant.is_some_and(|it| !it.float.target.is_zero()), StatusConflict),
            (merchant.is_some() && self.uses_credit(lender), StatusConflict),
        ];
        mistakes.into_iter().find(|it| it.0).map_or(Ok(()), |(_, code)| Err(code))?;
        let (booked_at, write_offs) = (TimeMs::new(0), Vec::new());
        let new =
            Line { lender, limit, debt: 0, written_off: 0, due: NEVER, booked_at, write_offs };
        let line = self.credit_lines.remove(&id).unwrap_or(new);
        if limit > 0 || line.booked_at.get() > 0 {
            self.credit_lines.insert(id, Line { lender, limit, ..line });
        }
        Ok(())
    }

    fn write_off(&mut self, id: AccountId, order: WriteOff) -> Result<(), Refused> {
        let (amount, debt) = (order.amount.get(), self.debt(id));
        let before = self.credit_lines.get(&id).map_or(0, |it| it.written_off);
        if amount == 0 {
            return Err(AmountZero.into());
        }
        if order.written_off_before.get() != before {
            return Err(Refused { code: RefundedTotalDiffers, detail: before });
        }
        let line = self.credit_lines.get_mut(&id).filter(|_| amount <= debt);
        let line = line.ok_or(Refused { code: RefundExceedsPayment, detail: debt })?;
        (line.debt, line.written_off) = (debt - amount, before + amount);
        let earlier = line.write_offs.iter().map(|it| it.0).fold(line.booked_at, Ord::max);
        line.write_offs.push((earlier.max(self.block.time), before));
        if line.write_offs.len() > WRITE_OFFS_KEPT_MAX {
            line.write_offs.remove(0);
        }
        Ok(())
    }

    /// The loan of `amount` on top of `debt`, if the line allows it. It can be zero: then the debtor may
    /// spend the money that its debt locks.
    pub(super) fn loan_for(
        &self,
        id: PaymentId,
        debtor: AccountId,
        amount: u128,
        debt: u128,
    ) -> Option<Payment> {
        let has_order = self.is_blocked(debtor) || self.blocked_amount(debtor) > 0;
        let line =
            self.credit_lines.get(&debtor).filter(|it| !has_order && debt + amount <= it.limit)?;
        if amount > 0 && self.holder(line.lender)?.status == AccountStatus::Closed {
            return None;
        }
        let kind = if debtor.is_user() { PaymentKind::Payout } else { PaymentKind::Transfer };
        let (asset, amount, reference) =
            (self.holder(debtor)?.asset, Amount::new(amount), Reference::default());
        Some(Payment { id, kind, debit: line.lender, credit: debtor, amount, asset, reference })
    }

    pub(super) fn pay_loan(&mut self, loan: &Payment, of: PaymentId) {
        if let Some(line) = self.credit_lines.get_mut(&loan.credit) {
            line.debt += loan.amount.get();
            line.booked_at = line.booked_at.max(self.block.time);
        }
        self.pay_added_leg(loan, Link::Loan(of));
    }

    /// Lends a merchant what it lacks for its proxy's claim. `None` if its credit does not cover the claim.
    pub(super) fn lend_for_claim(&mut self, merchant: AccountId, claimed: u128) -> Option<()> {
        let (id, amount) =
            (self.late_id(merchant), claimed.saturating_sub(self.own_money(merchant)));
        let loan = self.loan_for(id, merchant, amount, self.debt(merchant))?;
        if amount > 0 {
            let (lender, debtor) = self.parties(&loan).ok()?;
            let fits = amount <= lender.available?.min(debtor.room);
            (fits && self.may_lend(&loan) && !self.ids.contains(id)).then_some(())?;
            self.pay_loan(&loan, id);
            self.block.seen.push("credit: lent for a claim");
        }
        Some(())
    }

    /// The account may have more money of its own.
    pub(crate) fn note_income(&mut self, id: AccountId) {
        if let Some(line) = self.credit_lines.get_mut(&id).filter(|it| it.debt > 0) {
            line.due = AT_ONCE;
        }
    }

    pub(super) fn collect_debts(&mut self) {
        for _ in 0..REPAYMENTS_PER_BLOCK_MAX {
            let first = self.credit_lines.iter().map(|(id, it)| (it.due, *id, it.lender)).min();
            let Some((_, debtor, lender)) = first.filter(|it| it.0 <= self.block.time) else {
                return;
            };
            let due = self.collect_debt(debtor, lender);
            self.credit_lines.entry(debtor).and_modify(|it| it.due = due);
        }
    }

    /// No status, owner or policy stops a repayment. Returns when to try again.
    fn collect_debt(&mut self, debit: AccountId, credit: AccountId) -> TimeMs {
        let (id, time) = (self.late_id(debit), self.block.time);
        if self.elsewhere(debit).is_some() || self.ids.contains(id) {
            return time.plus_ms(REPAYMENT_PAUSE_MS);
        }
        let repaid = self.debt(debit).min(self.unblocked(debit, self.own_money(debit)));
        if let Some(lender) = self.holder(credit).filter(|it| (1..=it.room).contains(&repaid))
            && let Some(line) = self.credit_lines.get_mut(&debit)
        {
            (line.debt, line.booked_at) = (line.debt - repaid, line.booked_at.max(time));
            let kind = if debit.is_user() { PaymentKind::Payment } else { PaymentKind::Transfer };
            let (asset, amount, reference) =
                (lender.asset, Amount::new(repaid), Reference::default());
            let repayment = Payment { id, kind, debit, credit, amount, asset, reference };
            self.pay_added_leg(&repayment, Link::Repayment(id));
        }
        let is_hindered = self.debt(debit) > 0 && self.own_money(debit) > 0;
        if is_hindered { time.plus_ms(REPAYMENT_RETRY_MS) } else { NEVER }
    }

    /// For the next late outcome, if no request has caused it.
    fn late_id(&self, account: AccountId) -> PaymentId {
        let hash = Domain::Terms.hash_value(&((self.id, self.block.late_position()), account));
        PaymentId::of_bits(self.block.time, hash.short())
    }
}
