//! A merchant's movements on all chains, in the order of time: the newest ones, or an account
//! statement for a period.
//!
//! A statement starts from the merchant's balance at one block of the HF chain. That balance
//! includes each user chain up to the block of its last settlement, so payments that arrive
//! meanwhile change nothing.
//!
//! Histories link from new to old, but a statement begins with the opening balance. So each history
//! is read twice: backwards for the balances, keeping only where each page starts, and then page by
//! page forwards. Memory holds two pages for each chain, however long the statement is.

use std::ops::Range;

use thiserror::Error;
use tributary_ledger::{Balance, MerchantView};
use tributary_types::{AccountId, BlockHeight, ChainId, Position, TimeMs};
use tributary_wire::query::HistoryEntry;

use crate::connect::client::{AsOf, Client};
use crate::errors::{AskError, ChannelWaitError};
use crate::read::totals::{MerchantTotals, MovementSums};

/// A payment to or from a merchant.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Movement {
    /// The chain that executed it.
    pub chain: ChainId,
    /// The payment, with its position and time.
    pub entry: HistoryEntry,
    /// The amount, negative if the merchant paid.
    pub change: Balance,
    /// The account at the other end.
    pub counterparty: AccountId,
}

/// An account statement of a merchant. [`AccountStatement::next`] reads its movements.
pub struct AccountStatement {
    /// The merchant at the block of the HF chain from which the balances are computed.
    pub merchant: AsOf<MerchantView>,
    /// The balance before the first movement.
    pub opening: Balance,
    /// The balance after the last movement.
    pub closing: Balance,
    /// The sums of the movements, as the chains keep them.
    pub totals: MerchantTotals,
    /// The sums of the movements by their kind.
    pub sums: MovementSums,
    /// The number of movements.
    pub count: u64,
    client: Client,
    histories: Vec<History>,
    balance: Balance,
}

/// There is no statement, or it is incomplete.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum StatementError {
    /// The HF chain has no such merchant.
    #[error("there is no merchant {0}")]
    UnknownMerchant(AccountId),
    /// The history and the balance contradict each other: a router or node is faulty.
    #[error("the movements do not add up to the balance: they differ by {0} minor units")]
    Inconsistent(Balance),
    /// Payments of the period may be missing from the balance.
    #[error("settlement is behind: {0}")]
    Unsettled(#[from] ChannelWaitError),
    /// A chain did not answer.
    #[error(transparent)]
    Ask(#[from] AskError),
}

/// The part of one chain's history that a statement has not returned yet.
struct History {
    chain: ChainId,
    /// The last block that the balance includes.
    settled: BlockHeight,
    period: Range<TimeMs>,
    /// The page being returned. Like all lists here, it has the oldest entry last.
    page: Vec<HistoryEntry>,
    /// For each later page: the entry after it, and its length.
    later_pages: Vec<(Position, usize)>,
    /// The newest page. It cannot be read again, because new payments move its start.
    newest_page: Vec<HistoryEntry>,
}

/// # Statements
impl Client {
    /// The newest `count` movements of a merchant in a period of block time, newest first. They
    /// include those that are not settled yet.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer.
    #[doc(hidden)]
    pub async fn movements(
        &self,
        merchant: AccountId,
        period: Range<TimeMs>,
        count: usize,
    ) -> Result<Vec<Movement>, AskError> {
        let period = &period;
        self.following(|client| async move {
            let mut newest = Vec::new();
            for chain in client.chain_ids() {
                let entries = client.history(chain, merchant).take_within(period, count).await?;
                newest
                    .extend(entries.into_iter().map(|entry| Movement::of(merchant, chain, entry)));
                newest.sort_by_key(|it| std::cmp::Reverse((it.entry.time, it.chain)));
                newest.truncate(count);
            }
            Ok(newest)
        })
        .await
    }

    /// The statement of a merchant for a period of block time. It first waits until everything that
    /// is committed by now is settled. Its cost grows with the movements since the period's start.
    ///
    /// # Errors
    /// [`StatementError`].
    pub async fn statement(
        &self,
        merchant: AccountId,
        period: Range<TimeMs>,
    ) -> Result<AccountStatement, StatementError> {
        self.wait_until_settled().await?;
        let found = self.settled_merchant(merchant).await?;
        let found = found.ok_or(StatementError::UnknownMerchant(merchant))?;
        let proxies = found.value.chains.iter().map(|proxy| (proxy.chain, proxy.as_of_height));
        let chains: Vec<_> = proxies.chain([(found.chain, found.height)]).collect();
        let mut statement = AccountStatement {
            opening: Balance::ZERO,
            closing: found.value.balance,
            merchant: found,
            totals: MerchantTotals::default(),
            sums: MovementSums::default(),
            count: 0,
            client: self.clone(),
            histories: Vec::new(),
            balance: Balance::ZERO,
        };
        let mut has_earlier = false;
        for (chain, settled) in chains {
            has_earlier |= statement.read_backwards(chain, settled, &period).await?;
        }
        statement.totals = statement.sums.totals();
        statement.opening = statement.closing.minus(statement.totals.sum());
        statement.balance = statement.opening;
        if !has_earlier && !statement.opening.is_zero() {
            return Err(StatementError::Inconsistent(statement.opening));
        }
        Ok(statement)
    }
}

impl AccountStatement {
    /// The next movement, oldest first, and the balance after it; `None` after the last one.
    ///
    /// # Errors
    /// [`StatementError`]. If a chain did not answer, the next call continues at the same place.
    pub async fn next(&mut self) -> Result<Option<(Movement, Balance)>, StatementError> {
        let merchant = self.merchant.value.account;
        for history in &mut self.histories {
            history.fill(&self.client, merchant).await?;
        }
        let unfinished = self.histories.iter_mut().filter(|history| !history.page.is_empty());
        let oldest = unfinished.min_by_key(|history| history.page.last().map(|entry| entry.time));
        match oldest.and_then(|history| Some((history.chain, history.page.pop()?))) {
            Some((chain, entry)) => {
                let movement = Movement::of(merchant, chain, entry);
                self.balance = self.balance.plus(movement.change);
                Ok(Some((movement, self.balance)))
            }
            None if self.balance == self.closing => Ok(None),
            None => Err(StatementError::Inconsistent(self.closing.minus(self.balance))),
        }
    }

    /// Adds one chain to the sums, and takes its movements after the period out of the closing
    /// balance. Returns whether it has movements before the period.
    async fn read_backwards(
        &mut self,
        chain: ChainId,
        settled: BlockHeight,
        period: &Range<TimeMs>,
    ) -> Result<bool, AskError> {
        let merchant = self.merchant.value.account;
        let (page, later_pages, newest_page) = Default::default();
        let mut history =
            History { chain, settled, period: period.clone(), page, later_pages, newest_page };
        let mut pages = self.client.history(chain, merchant);
        let (mut after, mut has_earlier) = (None, false);
        while !has_earlier && let Some(page) = pages.next().await? {
            let count_before = self.count;
            for entry in page.iter().filter(|entry| entry.position.height() <= settled) {
                if entry.time < period.start {
                    has_earlier = true;
                } else if entry.time < period.end {
                    self.sums.add(merchant, entry);
                    self.count += 1;
                } else {
                    let later = Movement::of(merchant, chain, entry.clone());
                    self.closing = self.closing.minus(later.change);
                }
            }
            match std::mem::replace(&mut after, page.last().map(|entry| entry.position)) {
                _ if self.count == count_before => {}
                Some(after) => history.later_pages.push((after, page.len())),
                None => history.newest_page = page,
            }
        }
        self.histories.push(history);
        Ok(has_earlier)
    }
}

impl History {
    /// Reads the next page if the present one is used up.
    async fn fill(&mut self, client: &Client, merchant: AccountId) -> Result<(), AskError> {
        if !self.page.is_empty() {
            return Ok(());
        }
        self.page = match self.later_pages.last() {
            Some(&(after, length)) => {
                client.history(self.chain, merchant).before(after).take(length).await?
            }
            None => std::mem::take(&mut self.newest_page),
        };
        self.later_pages.pop();
        self.page.retain(|entry| {
            entry.position.height() <= self.settled && self.period.contains(&entry.time)
        });
        Ok(())
    }
}

impl Movement {
    fn of(merchant: AccountId, chain: ChainId, entry: HistoryEntry) -> Self {
        let amount = Balance::from(entry.payment.amount);
        let (change, counterparty) = match entry.payment.debit == merchant {
            true => (amount.negated(), entry.payment.credit),
            false => (amount, entry.payment.debit),
        };
        Self { chain, entry, change, counterparty }
    }
}
