//! Reads the history of an account: its entries page by page, and a merchant's totals.
//!
//! A node begins a page at the end of the period that is asked for. Routers and nodes of releases
//! 0.1 and 0.2 refuse that request. The pages then begin with the newest entry, so readers always
//! check the time of each entry.

use std::ops::Range;

use futures_util::future::try_join_all;
use tributary_ledger::{Balance, MerchantView};
use tributary_types::{AccountId, Amount, BlockHeight, ChainId, Position, TimeMs};
use tributary_wire::history::{HistoryEnd, HistoryTotals, check_totals};
use tributary_wire::query::{AnswerValue, HistoryEntry, PAGE_ENTRIES_MAX, Query};

use crate::connect::client::{AsOf, Client};
use crate::errors::AskError;

const LAST_HEIGHT: BlockHeight = BlockHeight::new(u64::MAX);
const NEWEST: HistoryEnd = HistoryEnd::Block(LAST_HEIGHT);

/// # Histories
impl Client {
    /// The newest `count` payments of a user in a period of block time, newest first, each with the
    /// chain that executed it.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer.
    pub async fn account_history(
        &self,
        account: AccountId,
        period: &Range<TimeMs>,
        count: usize,
    ) -> Result<Vec<(ChainId, HistoryEntry)>, AskError> {
        self.following(|client| async move {
            let mut newest = Vec::new();
            for chain in client.chains_of(account) {
                let entries = client.history(chain, account).take_within(period, count).await?;
                newest.extend(entries.into_iter().map(|entry| (chain, entry)));
                newest.sort_by_key(|(_, entry)| std::cmp::Reverse(entry.time));
                newest.truncate(count);
            }
            Ok(newest)
        })
        .await
    }

    /// An account's payments on one chain, page by page, newest first. A merchant has a history on
    /// every chain, and a user on every chain that had its slot: see [`Client::account_history`].
    #[must_use]
    pub fn history(&self, chain: ChainId, account: AccountId) -> HistoryPages {
        let (client, since) = (self.clone(), TimeMs::new(0));
        HistoryPages { client, chain, account, since, end: NEWEST, is_period_refused: false }
    }

    /// For each of up to 128 ascending block times, the totals of a merchant's entries on one chain
    /// before that time. The difference of two is the sum of a period, however long it is.
    ///
    /// `None` if the node has not marked its blocks up to these times yet, or if it or the router is
    /// too old. Add up the [history](Client::history) then.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer. [`AskError::Refused`] if the account is no
    /// merchant, or the times are too many or not ascending.
    pub async fn history_totals(
        &self,
        chain: ChainId,
        merchant: AccountId,
        times: &[TimeMs],
    ) -> Result<Option<AsOf<Vec<HistoryTotals>>>, AskError> {
        self.totals_up_to(chain, merchant, times, LAST_HEIGHT).await
    }

    /// The part of a merchant's settled `refunded` that is neither refund nor payout: its legs to merchants
    /// in customers' transactions, and those that it pays as a dealer.
    ///
    /// `None` as for [`Client::history_totals`].
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer.
    pub async fn transferred(&self, merchant: &MerchantView) -> Result<Option<Balance>, AskError> {
        let ever = [TimeMs::new(u64::MAX)];
        let mut reads = Vec::new();
        for it in &merchant.chains {
            if !it.counters.refunded.is_zero() {
                reads.push(self.totals_up_to(it.chain, merchant.account, &ever, it.as_of_height));
            }
        }
        let all = try_join_all(reads).await?.into_iter();
        Ok(all.map(|it| Some(Balance::from(Amount::new(it?.value.first()?.transfers_out)))).sum())
    }

    /// As [`Client::history_totals`], without the blocks after `last`.
    pub(crate) async fn totals_up_to(
        &self,
        chain: ChainId,
        merchant: AccountId,
        times: &[TimeMs],
        last: BlockHeight,
    ) -> Result<Option<AsOf<Vec<HistoryTotals>>>, AskError> {
        check_totals(merchant, times).map_err(AskError::Refused)?;
        let query = Query::Totals { merchant, times: times.to_vec(), last };
        let answer = self.read_as(chain, query, "totals", |value| match value {
            AnswerValue::Totals(all) if all.iter().all(|it| it.len() == times.len()) => Some(all),
            _ => None,
        });
        match answer.await {
            Err(AskError::Refused(_)) => Ok(None),
            answer => Ok(answer?.transpose()),
        }
    }
}

/// Pages of [`Client::history`].
#[derive(Clone)]
pub struct HistoryPages {
    client: Client,
    chain: ChainId,
    account: AccountId,
    /// No entry before this time is wanted.
    since: TimeMs,
    /// After the first page, the last entry that was read.
    end: HistoryEnd,
    is_period_refused: bool,
}

impl HistoryPages {
    /// Continues with the entries that are older than the entry at `position`.
    #[must_use]
    pub fn before(self, position: Position) -> Self {
        self.ending(HistoryEnd::Entry(position))
    }

    /// The first pages can still have later entries.
    pub(crate) fn ending(self, end: HistoryEnd) -> Self {
        Self { end, ..self }
    }

    /// Lets the chain leave out entries that are not in the period. Stop at the first earlier one.
    pub(crate) fn within(self, period: &Range<TimeMs>) -> Self {
        let has_end = self.end == NEWEST && period.end < TimeMs::new(u64::MAX);
        let end = if has_end { HistoryEnd::Time(period.end) } else { self.end };
        Self { since: period.start, end, ..self }
    }

    /// The next page; `None` after the last one.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer. The next call reads the same page again.
    pub async fn next(&mut self) -> Result<Option<Vec<HistoryEntry>>, AskError> {
        self.page(PAGE_ENTRIES_MAX).await
    }

    /// The next `count` entries, or all remaining ones if there are fewer.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn take(mut self, count: usize) -> Result<Vec<HistoryEntry>, AskError> {
        let mut entries = Vec::new();
        while entries.len() < count {
            let wanted = u32::try_from(count - entries.len()).unwrap_or(u32::MAX);
            let Some(page) = self.page(wanted).await? else { break };
            entries.extend(page);
        }
        Ok(entries)
    }

    /// Like [`HistoryPages::take`], for the entries of a period of block time.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn take_within(
        self,
        period: &Range<TimeMs>,
        count: usize,
    ) -> Result<Vec<HistoryEntry>, AskError> {
        let (mut pages, mut entries) = (self.within(period), Vec::new());
        // The first page is often enough, so it is no longer than needed.
        let mut limit = u32::try_from(count).unwrap_or(u32::MAX);
        while entries.len() < count
            && let Some(page) = pages.page(limit).await?
        {
            let is_past = page.last().is_some_and(|entry| entry.time < period.start);
            entries.extend(page.into_iter().filter(|entry| period.contains(&entry.time)));
            if is_past {
                break;
            }
            limit = PAGE_ENTRIES_MAX;
        }
        entries.truncate(count);
        Ok(entries)
    }

    /// The next entries, at most `limit` and at most a page. The chain can return fewer, but at
    /// least one unless there is none.
    pub(crate) async fn page(&mut self, limit: u32) -> Result<Option<Vec<HistoryEntry>>, AskError> {
        let Self { account, since, end, .. } = *self;
        let limit = limit.min(PAGE_ENTRIES_MAX);
        let before = if let HistoryEnd::Entry(position) = end { Some(position) } else { None };
        let has_period = since > TimeMs::new(0) || before.is_none() && end != NEWEST;
        let mut page = None;
        if has_period && !self.is_period_refused {
            match self.read(Query::HistoryWithin { account, since, end, limit }).await {
                Err(AskError::Refused(_)) => self.is_period_refused = true,
                answer => page = Some(answer?),
            }
        }
        let page = match page {
            Some(page) => page,
            None => self.read(Query::History { account, before, limit }).await?,
        };
        let Some(last) = page.last() else { return Ok(None) };
        self.end = HistoryEnd::Entry(last.position);
        Ok(Some(page))
    }

    async fn read(&self, query: Query) -> Result<Vec<HistoryEntry>, AskError> {
        let answer = self.client.read_as(self.chain, query, "a history", |value| match value {
            AnswerValue::History(entries) => Some(entries),
            _ => None,
        });
        Ok(answer.await?.value)
    }
}
