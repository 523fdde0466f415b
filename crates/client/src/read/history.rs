//! Reads the history of an account, page by page.

use std::ops::Range;

use tributary_types::{AccountId, ChainId, Position, TimeMs};
use tributary_wire::query::{AnswerValue, HistoryEntry, PAGE_ENTRIES_MAX, Query};

use crate::connect::client::Client;
use crate::errors::AskError;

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
        HistoryPages { client: self.clone(), chain, account, before: None }
    }
}

/// Pages of [`Client::history`].
pub struct HistoryPages {
    client: Client,
    chain: ChainId,
    account: AccountId,
    /// Position of the last entry that was read.
    before: Option<Position>,
}

impl HistoryPages {
    /// Continues with the entries that are older than the entry at `position`.
    #[must_use]
    pub fn before(self, position: Position) -> Self {
        Self { before: Some(position), ..self }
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
        mut self,
        period: &Range<TimeMs>,
        count: usize,
    ) -> Result<Vec<HistoryEntry>, AskError> {
        let mut entries = Vec::new();
        // The first page is often enough, so it is no longer than needed.
        let mut limit = u32::try_from(count).unwrap_or(u32::MAX);
        while entries.len() < count
            && let Some(page) = self.page(limit).await?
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
        let Self { account, before, .. } = *self;
        let query = Query::History { account, before, limit: limit.min(PAGE_ENTRIES_MAX) };
        let answer = self.client.read_as(self.chain, query, "a history", |value| match value {
            AnswerValue::History(entries) => Some(entries),
            _ => None,
        });
        let page = answer.await?.value;
        let Some(last) = page.last() else { return Ok(None) };
        self.before = Some(last.position);
        Ok(Some(page))
    }
}
