//! Reads of an account's history that begin in the past, and the totals of a merchant's history.

use serde::{Deserialize, Serialize};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, BlockHeight, Link, OutcomeCode, PaymentKind, Position, Receipt, TimeMs,
};

/// Most times in one [`Query::Totals`](crate::query::Query::Totals).
pub const TOTALS_TIMES_MAX: usize = 128;

/// # Errors
/// What is wrong with a read of totals.
pub fn check_totals(merchant: AccountId, times: &[TimeMs]) -> Result<(), String> {
    if merchant.class() != AccountClass::Hf {
        return Err(format!("{merchant} is no merchant, so it has no totals"));
    }
    if times.len() > TOTALS_TIMES_MAX || !times.is_sorted() {
        return Err(format!("a read of totals has at most {TOTALS_TIMES_MAX} times, ascending"));
    }
    Ok(())
}

/// A page of a history has the entries before this.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum HistoryEnd {
    Entry(Position),
    /// Block time.
    Time(TimeMs),
    Block(BlockHeight),
}

/// What a payment does with money. [`PaymentKind`] is only what its sender declared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MovementKind {
    /// From a customer to a merchant. Captures and legs of splits are payments.
    Payment,
    /// From a merchant to a customer, naming the payment that it gives back.
    Refund,
    /// From a merchant to a customer, naming no payment.
    Payout,
    /// To the issuer: the money leaves for a bank.
    Withdrawal,
    /// From the issuer: the money enters from a bank.
    Deposit,
    /// Between two merchants, or between two customers. For a dealer, also each leg of an exchange.
    Transfer,
}

impl MovementKind {
    /// The kind of a payment with this outcome and [link](tributary_types::Receipt::link).
    #[must_use]
    pub const fn of(payment: &Payment, code: OutcomeCode, link: Option<Link>) -> Self {
        match (payment.kind, link) {
            (PaymentKind::Payment, _) => Self::Payment,
            // A return has its link on the payer's chain only.
            (PaymentKind::Transfer, _) => Self::Transfer,
            (_, Some(Link::RefundOf(_)))
            | (PaymentKind::Refund, Some(Link::ExchangeOf(_) | Link::ReversalIn(_))) => {
                Self::Refund
            }
            // A refusal has no link, so only the declared kind is known.
            (PaymentKind::Refund, _) if code.is_refused() => Self::Refund,
            (PaymentKind::Refund | PaymentKind::Payout, _) => Self::Payout,
            (PaymentKind::Redeem, _) => Self::Withdrawal,
            (PaymentKind::Issue, _) => Self::Deposit,
        }
    }

    /// The kind of an entry in the history of `account`. A dealer neither sells nor refunds, so its legs are transfers.
    #[must_use]
    pub fn for_account(account: AccountId, payment: &Payment, receipt: &Receipt) -> Self {
        let is_dealer = match (payment.kind, payment.debit == account) {
            _ if !account.is_merchant() => false,
            // Only a leg in transit comes back to a merchant.
            _ if receipt.code.is_refused() => true,
            _ if receipt.exchange_step().is_none() => false,
            (PaymentKind::Payment, is_payer) => is_payer || payment.debit.is_user(),
            (_, is_payer) => !is_payer || payment.credit.is_user(),
        };
        if is_dealer { Self::Transfer } else { Self::of(payment, receipt.code, receipt.link()) }
    }
}

/// The totals of entries in a merchant's history on one chain. Sums are in minor units. None can
/// exceed the ledger's own totals, which have 128 bits too. Nodes store this form in their marks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct HistoryTotals {
    pub entry_count: u64,
    /// The number of those entries that are payments of customers.
    pub payment_count: u64,
    pub payments: u128,
    pub refunds: u128,
    pub payouts: u128,
    pub withdrawals: u128,
    pub deposits: u128,
    pub transfers_in: u128,
    pub transfers_out: u128,
}

impl HistoryTotals {
    /// Counts an entry of the merchant's history.
    pub fn add(&mut self, merchant: AccountId, payment: &Payment, receipt: &Receipt) {
        let kind = MovementKind::for_account(merchant, payment, receipt);
        let is_debited = payment.debit == merchant && !receipt.code.is_refused();
        let sum = match kind {
            MovementKind::Payment => &mut self.payments,
            MovementKind::Refund => &mut self.refunds,
            MovementKind::Payout => &mut self.payouts,
            MovementKind::Withdrawal => &mut self.withdrawals,
            MovementKind::Deposit => &mut self.deposits,
            MovementKind::Transfer if is_debited => &mut self.transfers_out,
            MovementKind::Transfer => &mut self.transfers_in,
        };
        *sum = sum.saturating_add(payment.amount.get());
        self.entry_count += 1;
        self.payment_count += u64::from(kind == MovementKind::Payment);
    }

    /// These totals without a part of their entries. `None` if that is no part of them.
    #[must_use]
    pub fn without(&self, part: &Self) -> Option<Self> {
        Some(Self {
            entry_count: self.entry_count.checked_sub(part.entry_count)?,
            payment_count: self.payment_count.checked_sub(part.payment_count)?,
            payments: self.payments.checked_sub(part.payments)?,
            refunds: self.refunds.checked_sub(part.refunds)?,
            payouts: self.payouts.checked_sub(part.payouts)?,
            withdrawals: self.withdrawals.checked_sub(part.withdrawals)?,
            deposits: self.deposits.checked_sub(part.deposits)?,
            transfers_in: self.transfers_in.checked_sub(part.transfers_in)?,
            transfers_out: self.transfers_out.checked_sub(part.transfers_out)?,
        })
    }
}
