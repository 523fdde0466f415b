//! A customer's statement. The chains keep no totals of a customer's past, so it adds up the
//! history from the present balance back to the start of the period.

use std::ops::Range;

use tributary_ledger::{AccountView, Balance};
use tributary_types::{AccountId, BlockHeight, TimeMs};
use tributary_wire::query::HistoryEntry;

use super::{History, Movement, StatementError, Unread};
use crate::connect::client::{AsOf, Client};

/// An account statement of a customer. [`CustomerStatement::next`] reads its movements.
pub struct CustomerStatement {
    /// The account at the block from which the balances are computed.
    pub customer: AsOf<AccountView>,
    /// The balance before the first movement. It includes held money.
    pub opening: Balance,
    /// The balance after the last movement.
    pub closing: Balance,
    /// The sum of the movements to the customer.
    pub credits: Balance,
    /// The sum of the movements from the customer. It is not negative.
    pub debits: Balance,
    /// The number of movements.
    pub count: u64,
    account: AccountId,
    unread: Unread,
}

impl Client {
    /// The statement of a customer for a period of block time; `None` if there is no such account.
    /// A transfer that the payee's chain has refused has two movements: out, and back.
    ///
    /// # Errors
    /// [`StatementError`].
    pub async fn customer_statement(
        &self,
        account: AccountId,
        period: Range<TimeMs>,
    ) -> Result<Option<CustomerStatement>, StatementError> {
        let mut found = self.account(account).await?;
        while let Some(customer) = found {
            let chain = customer.chain;
            let statement = self.add_up(account, customer, &period).await;
            // After a move, the new chain can have entries that the balance did not include.
            found = self.account(account).await?;
            if found.as_ref().is_some_and(|now| now.chain == chain) {
                return statement.map(Some);
            }
        }
        Ok(None)
    }

    async fn add_up(
        &self,
        account: AccountId,
        customer: AsOf<AccountView>,
        period: &Range<TimeMs>,
    ) -> Result<CustomerStatement, StatementError> {
        let (mut credits, mut debits, mut count) = (Balance::ZERO, Balance::ZERO, 0);
        let (mut closing, mut has_earlier) = (customer.value.balance, false);
        let (mut histories, since) = (Vec::new(), period.start..TimeMs::new(u64::MAX));
        for chain in self.chains_of(account) {
            let is_present = chain == customer.chain;
            let last = if is_present { customer.height } else { BlockHeight::new(u64::MAX) };
            let mut history = History::new(chain, last, period);
            let add = |entry: &HistoryEntry| {
                let change = Movement::of(account, chain, entry.clone()).change;
                count += u64::from(entry.time < period.end);
                match change.is_negative() {
                    _ if entry.time >= period.end => closing = closing.minus(change),
                    true => debits = debits.minus(change),
                    false => credits = credits.plus(change),
                }
            };
            let pages = self.history(chain, account).within(&since);
            has_earlier |= history.read_backwards(pages, add).await?;
            histories.push(history);
        }
        let opening = closing.minus(credits).plus(debits);
        if !has_earlier && !opening.is_zero() {
            return Err(StatementError::Inconsistent(opening));
        }
        let unread = Unread { client: self.clone(), histories, balance: opening };
        Ok(CustomerStatement {
            customer,
            opening,
            closing,
            credits,
            debits,
            count,
            account,
            unread,
        })
    }
}

impl CustomerStatement {
    /// The next movement, oldest first, and the balance after it; `None` after the last one.
    ///
    /// # Errors
    /// [`StatementError`]. If a chain did not answer, the next call continues at the same place.
    pub async fn next(&mut self) -> Result<Option<(Movement, Balance)>, StatementError> {
        self.unread.next(self.account, self.closing).await
    }
}
