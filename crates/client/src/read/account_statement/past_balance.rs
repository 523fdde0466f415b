//! The balance and debt of an account at a past time. Both are computed backwards from the present.

use tributary_ledger::{Balance, CreditLine};
use tributary_types::{AccountClass, AccountId, AssetId, BlockHeight, Link, TimeMs};
use tributary_wire::query::HistoryEntry;

use super::{History, StatementError};
use crate::connect::client::{AsOf, Client};

/// What an account had and owed at a past time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct PastBalance {
    /// The asset of the account.
    pub asset: AssetId,
    /// The closing balance of a statement that ends then. The debt is not subtracted.
    pub balance: Balance,
    /// `None` if the chain no longer has the times of all write-offs since then.
    pub debt: Option<Balance>,
}

impl Client {
    /// The balance and debt after all blocks before `at`. `None` if there is no such customer or merchant.
    ///
    /// # Errors
    /// [`StatementError`].
    pub async fn balance_at(
        &self,
        account: AccountId,
        at: TimeMs,
    ) -> Result<Option<PastBalance>, StatementError> {
        let (asset, balance) = match account.class() {
            AccountClass::User => match self.customer_statement(account, at..at).await? {
                Some(statement) => (statement.customer.value.asset, statement.closing),
                None => return Ok(None),
            },
            AccountClass::Hf => match self.statement(account, at..at).await {
                Ok(statement) => (statement.merchant.value.asset, statement.closing),
                Err(StatementError::UnknownMerchant(_)) => return Ok(None),
                Err(error) => return Err(error),
            },
            _ => return Ok(None),
        };
        Ok(Some(PastBalance { asset, balance, debt: self.debt_at(account, at).await? }))
    }

    /// [`PastBalance::debt`] alone. It reads the history only if the account has borrowed or repaid since.
    ///
    /// # Errors
    /// [`StatementError`].
    pub async fn debt_at(
        &self,
        account: AccountId,
        at: TimeMs,
    ) -> Result<Option<Balance>, StatementError> {
        let mut found = self.credit_line(account).await?;
        while let Some(line) = found {
            let Some(written_off) = line.value.written_off_since(at) else { return Ok(None) };
            let debt = Balance::from(line.value.debt).plus(Balance::from(written_off));
            if line.value.booked_at < at {
                return Ok(Some(debt));
            }
            let debt = self.without_later_loans(debt, &line, at).await;
            // After a move, the new chain can have entries that the line did not include.
            found = self.credit_line(account).await?;
            if found.as_ref().is_some_and(|now| now.chain == line.chain) {
                return debt.map(Some);
            }
        }
        Ok(Some(Balance::ZERO))
    }

    /// Takes the loans and repayments since `at` out of `debt`.
    async fn without_later_loans(
        &self,
        mut debt: Balance,
        line: &AsOf<CreditLine>,
        at: TimeMs,
    ) -> Result<Balance, StatementError> {
        let (account, mut has_earlier) = (line.value.account, false);
        for chain in self.chains_of(account) {
            let last = if chain == line.chain { line.height } else { BlockHeight::new(u64::MAX) };
            let mut history = History::new(chain, last, &(at..at));
            let pages = self.history(chain, account).within(&(at..TimeMs::new(u64::MAX)));
            let undo = |entry: &HistoryEntry| debt = debt.minus(debt_change(account, entry));
            has_earlier |= history.read_backwards(pages, undo).await?;
        }
        if debt.is_negative() || !has_earlier && !debt.is_zero() {
            return Err(StatementError::Inconsistent(debt));
        }
        Ok(debt)
    }
}

fn debt_change(account: AccountId, entry: &HistoryEntry) -> Balance {
    let amount = Balance::from(entry.payment.amount);
    match entry.receipt.link() {
        Some(Link::Loan(_)) if entry.payment.credit == account => amount,
        Some(Link::Repayment(_)) if entry.payment.debit == account => amount.negated(),
        _ => Balance::ZERO,
    }
}
