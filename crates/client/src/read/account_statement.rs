//! A merchant's movements on all chains, in the order of time: the newest ones, or an account
//! statement for a period.
//!
//! A statement starts from the merchant's balance at one block of the HF chain. That balance
//! includes each user chain up to the block of its last settlement, so payments that arrive
//! meanwhile change nothing.
//!
//! Each chain tells the merchant's totals before both ends of the period. They give the sums, and
//! with that balance the opening and closing balances. Where a chain cannot tell them, its entries
//! are added up from the newest on.
//!
//! Histories link from new to old, but a statement begins with its oldest movement. So the period is
//! read twice: backwards, keeping only where each page starts, and then page by page forwards. Memory
//! holds two pages for each chain, however long the statement is.

pub(crate) mod customer;
pub(crate) mod past_balance;

use std::ops::Range;

use thiserror::Error;
use tributary_ledger::{Balance, MerchantView};
use tributary_types::{AccountId, BlockHeight, ChainId, Position, TimeMs};
use tributary_wire::query::HistoryEntry;

use crate::connect::client::{AsOf, Client};
use crate::errors::{AskError, ChannelWaitError};
use crate::read::history::HistoryPages;
use crate::read::totals::{MerchantTotals, MovementSums};

/// A payment to or from an account.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Movement {
    /// The chain that executed it.
    pub chain: ChainId,
    /// The payment, with its position and time.
    pub entry: HistoryEntry,
    /// The amount, negative if the account paid.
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
    unread: Unread,
}

/// The movements that a statement has not returned yet, and the balance before them.
struct Unread {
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
    /// Whether the period has entries whose pages are not known yet.
    is_unread: bool,
    /// The page being returned. Like all lists here, it has the oldest entry last.
    page: Vec<HistoryEntry>,
    /// For each later page: the entry after it, and its length.
    later_pages: Vec<(Position, usize)>,
    /// The newest page. It cannot be read again, because new payments move its start.
    newest_page: Vec<HistoryEntry>,
}

/// What the merchant's balance includes of one chain.
struct Settled {
    chain: ChainId,
    height: BlockHeight,
    time: TimeMs,
    /// The sum of the chain's movements up to that block.
    sum: Balance,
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
    /// is committed by now is settled. It reads no movement of the period before
    /// [`AccountStatement::next`] does, unless a node is too old or has not marked its blocks yet.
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
        let chains = Settled::all(&found);
        let mut statement = AccountStatement {
            opening: Balance::ZERO,
            closing: found.value.balance,
            merchant: found,
            totals: MerchantTotals::default(),
            sums: MovementSums::default(),
            count: 0,
            unread: Unread { client: self.clone(), histories: Vec::new(), balance: Balance::ZERO },
        };
        let mut has_earlier = false;
        let period = period.start..period.end.max(period.start);
        for settled in chains {
            has_earlier |= statement.add_chain(settled, &period).await?;
        }
        statement.totals = statement.sums.totals();
        statement.opening = statement.closing.minus(statement.totals.sum());
        statement.unread.balance = statement.opening;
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
        self.unread.next(self.merchant.value.account, self.closing).await
    }

    /// Adds one chain to the sums, and takes its movements after the period out of the closing
    /// balance. Returns whether it has movements before the period.
    async fn add_chain(
        &mut self,
        settled: Settled,
        period: &Range<TimeMs>,
    ) -> Result<bool, StatementError> {
        let (merchant, ends) = (self.merchant.value.account, [period.start, period.end]);
        let mut history = History::new(settled.chain, settled.height, period);
        let totals =
            self.unread.client.totals_up_to(settled.chain, merchant, &ends, settled.height);
        let has_earlier = if let Some(AsOf { value: totals, .. }) = totals.await? {
            let within = totals[1].without(&totals[0]);
            let within = within.ok_or(AskError::OtherAnswer { asked: "totals that grow" })?;
            let later = settled.sum.minus(MovementSums::default().plus(&totals[1]).totals().sum());
            if settled.time < period.end && !later.is_zero() {
                return Err(StatementError::Inconsistent(later));
            }
            self.sums = self.sums.plus(&within);
            self.count += within.entry_count;
            self.closing = self.closing.minus(later);
            history.is_unread = within.entry_count > 0;
            totals[0].entry_count > 0
        } else {
            let since = period.start..TimeMs::new(u64::MAX);
            let pages = self.unread.client.history(settled.chain, merchant).within(&since);
            let count = |entry: &HistoryEntry| {
                if entry.time < period.end {
                    self.sums.add(merchant, entry);
                    self.count += 1;
                } else {
                    let later = Movement::of(merchant, settled.chain, entry.clone());
                    self.closing = self.closing.minus(later.change);
                }
            };
            history.read_backwards(pages, count).await?
        };
        self.unread.histories.push(history);
        Ok(has_earlier)
    }
}

impl Unread {
    async fn next(
        &mut self,
        account: AccountId,
        closing: Balance,
    ) -> Result<Option<(Movement, Balance)>, StatementError> {
        for history in &mut self.histories {
            history.fill(&self.client, account).await?;
        }
        let unfinished = self.histories.iter_mut().filter(|history| !history.page.is_empty());
        let oldest = unfinished.min_by_key(|history| history.page.last().map(|entry| entry.time));
        match oldest.and_then(|history| Some((history.chain, history.page.pop()?))) {
            Some((chain, entry)) => {
                let movement = Movement::of(account, chain, entry);
                self.balance = self.balance.plus(movement.change);
                Ok(Some((movement, self.balance)))
            }
            None if self.balance == closing => Ok(None),
            None => Err(StatementError::Inconsistent(closing.minus(self.balance))),
        }
    }
}

impl Settled {
    fn all(merchant: &AsOf<MerchantView>) -> Vec<Self> {
        let AsOf { chain, height, time, .. } = *merchant;
        let totals = MerchantTotals::of(&merchant.value);
        let own = Self { chain, height, time, sum: totals.paid_in.minus(totals.paid_out) };
        // A recall also lists chains without accounts, which this client need not know.
        let used = merchant.value.chains.iter().filter(|proxy| proxy.counters.payments > 0);
        let proxies = used.map(|proxy| Self {
            chain: proxy.chain,
            height: proxy.as_of_height,
            time: proxy.as_of_time,
            sum: Balance::of(proxy.counters.received, proxy.counters.refunded),
        });
        proxies.chain([own]).collect()
    }
}

impl History {
    fn new(chain: ChainId, settled: BlockHeight, period: &Range<TimeMs>) -> Self {
        let period = period.clone();
        let (is_unread, page, later_pages, newest_page) = Default::default();
        Self { chain, settled, period, is_unread, page, later_pages, newest_page }
    }

    /// Notes the pages of the period, and visits the settled entries since its start. Returns
    /// whether there are earlier ones.
    async fn read_backwards(
        &mut self,
        mut pages: HistoryPages,
        mut visit: impl FnMut(&HistoryEntry),
    ) -> Result<bool, AskError> {
        // An earlier attempt may have failed half way.
        self.later_pages.clear();
        self.newest_page.clear();
        let (mut after, mut has_earlier) = (None, false);
        while !has_earlier && let Some(page) = pages.next().await? {
            let mut is_wanted = false;
            for entry in page.iter().filter(|entry| entry.position.height() <= self.settled) {
                if entry.time < self.period.start {
                    has_earlier = true;
                } else {
                    is_wanted |= entry.time < self.period.end;
                    visit(entry);
                }
            }
            match std::mem::replace(&mut after, page.last().map(|entry| entry.position)) {
                _ if !is_wanted => {}
                Some(after) => self.later_pages.push((after, page.len())),
                None => self.newest_page = page,
            }
        }
        Ok(has_earlier)
    }

    /// Reads the next page if the present one is used up.
    async fn fill(&mut self, client: &Client, merchant: AccountId) -> Result<(), AskError> {
        if self.is_unread {
            let pages = client.history(self.chain, merchant).within(&self.period);
            self.read_backwards(pages, |_| {}).await?;
            self.is_unread = false;
        }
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
    fn of(account: AccountId, chain: ChainId, entry: HistoryEntry) -> Self {
        let amount = Balance::from(entry.payment.amount);
        let (change, counterparty) = match entry.payment.debit == account {
            // A refused transfer comes back.
            true if entry.receipt.code.is_refused() => (amount, entry.payment.credit),
            true => (amount.negated(), entry.payment.credit),
            false => (amount, entry.payment.debit),
        };
        Self { chain, entry, change, counterparty }
    }
}
