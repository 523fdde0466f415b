//! The payments of an account on all chains, newest first, page by page.
//!
//! The first page fixes the newest entry of each chain. So later payments change no further page,
//! and a cursor works for any client of the cluster, at any time.

use std::collections::VecDeque;
use std::fmt;
use std::ops::Range;
use std::str::FromStr;
use std::sync::Arc;

use thiserror::Error;
use tributary_chain::epoch::{Epochs, ShortId};
use tributary_types::{AccountClass, AccountId, BlockHeight, ChainId, Position, TimeMs};
use tributary_wire::history::HistoryEnd;
use tributary_wire::query::{HistoryEntry, PAGE_ENTRIES_MAX};

use crate::connect::client::Client;
use crate::errors::AskError;
use crate::read::searched_blocks::SearchedBlocks;

/// After so many entries that were not wanted, a page ends early.
const SKIPPED_MAX: usize = 50_000;
/// The first read after skipped blocks is short, because another skip usually follows.
const ENTRIES_AFTER_SKIP: u32 = 16;
/// More chains than a cluster can have.
pub(crate) const CURSOR_CHAINS_MAX: usize = 1_024;

/// In a cursor's text, before the id of its epoch.
const EPOCH_MARK: &str = "_e";

/// One page of [`Client::payment_page`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct PaymentPage {
    /// Each with the chain that executed it. There can be few or none although more pages follow.
    pub entries: Vec<(ChainId, HistoryEntry)>,
    /// `None` on the last page.
    pub next: Option<PaymentCursor>,
}

/// Where a list goes on. Its text has only letters, digits, `.` and `_`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaymentCursor {
    starts: Vec<(ChainId, Start)>,
    /// The newest epoch of its positions, if the cluster was restored before one of them.
    epoch: Option<ShortId>,
}

/// A text is no [`PaymentCursor`] or [`EventCursor`](crate::EventCursor).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("this is no cursor of this list")]
pub struct InvalidCursor;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Start {
    /// No entry of the chain was returned yet, and this is the first. It is the account's last in
    /// its block.
    At(Position),
    Before(Position),
}

/// One chain's part of a list.
struct Part {
    chain: ChainId,
    start: Start,
    pages: crate::HistoryPages,
    /// Read and not returned. Empty at the end of the history.
    ahead: VecDeque<HistoryEntry>,
    /// Where it has last tried to skip to. Each place is tried once.
    last_skip: Option<HistoryEnd>,
}

/// # Lists of payments
impl Client {
    /// Up to `count` wanted payments of a user or merchant in a period of block time. For a further
    /// page, pass the cursor of the last one, and otherwise the same arguments. The search begins at
    /// the end of the period, however long ago that is.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer, or refuses a cursor of another account. A cursor in
    /// blocks that a restore has lost is refused too.
    pub async fn payment_page(
        &self,
        account: AccountId,
        cursor: Option<&PaymentCursor>,
        period: &Range<TimeMs>,
        count: usize,
        is_wanted: &(impl Fn(&HistoryEntry) -> bool + Sync),
    ) -> Result<PaymentPage, AskError> {
        self.payment_page_skipping(account, cursor, period, count, is_wanted, None).await
    }

    /// As [`Client::payment_page`], but skips the blocks in which a search has found nothing wanted.
    ///
    /// # Errors
    /// As [`Client::payment_page`].
    #[doc(hidden)]
    pub async fn payment_page_skipping(
        &self,
        account: AccountId,
        cursor: Option<&PaymentCursor>,
        period: &Range<TimeMs>,
        count: usize,
        is_wanted: &(impl Fn(&HistoryEntry) -> bool + Sync),
        searched: Option<&SearchedBlocks>,
    ) -> Result<PaymentPage, AskError> {
        self.following(|client| async move {
            let first = cursor.and_then(|cursor| cursor.starts.first()).map(|start| start.0);
            let (chain, client) = (first.unwrap_or(client.chain_of(account)), &client);
            let read = |epochs: Arc<Epochs>| async move {
                cursor.map_or(Ok(()), |cursor| cursor.check(&epochs))?;
                // After a restore, other blocks have the heights of the lost ones.
                let searched = searched.filter(|it| it.until.check(&epochs).is_ok());
                client
                    .read_page(account, (cursor, &epochs), period, count, is_wanted, searched)
                    .await
            };
            client.within_epochs(chain, read).await
        })
        .await
    }

    async fn read_page(
        &self,
        account: AccountId,
        (cursor, epochs): (Option<&PaymentCursor>, &Epochs),
        period: &Range<TimeMs>,
        count: usize,
        is_wanted: &(impl Fn(&HistoryEntry) -> bool + Sync),
        searched: Option<&SearchedBlocks>,
    ) -> Result<PaymentPage, AskError> {
        let first_read = u32::try_from(count).unwrap_or(u32::MAX).saturating_add(1);
        let mut parts = self.open_parts(account, cursor, period, first_read).await?;
        let (mut entries, mut skipped) = (Vec::new(), 0);
        loop {
            parts.retain(|part| part.ahead.front().is_some_and(|it| it.time >= period.start));
            let newest = parts.iter_mut().max_by_key(|part| (part.ahead[0].time, part.chain));
            let Some(part) = newest else { return Ok(PaymentPage { entries, next: None }) };
            if entries.len() >= count || skipped >= SKIPPED_MAX {
                let next = parts.iter().map(|part| (part.chain, part.start)).collect();
                return Ok(PaymentPage { entries, next: Some(PaymentCursor::new(next, epochs)) });
            }
            match part.take(searched).await?.filter(|it| it.time < period.end && is_wanted(it)) {
                Some(entry) => entries.push((part.chain, entry)),
                None => skipped += 1,
            }
        }
    }

    async fn open_parts(
        &self,
        account: AccountId,
        cursor: Option<&PaymentCursor>,
        period: &Range<TimeMs>,
        limit: u32,
    ) -> Result<Vec<Part>, AskError> {
        let starts: Vec<_> = match (cursor, account.class()) {
            (Some(cursor), _) => cursor.starts.iter().map(|it| (it.0, Some(it.1))).collect(),
            (None, AccountClass::Hf) => self.chain_ids().into_iter().map(|it| (it, None)).collect(),
            (None, _) => self.chains_of(account).into_iter().map(|it| (it, None)).collect(),
        };
        let mut parts = Vec::new();
        for (chain, start) in starts {
            let pages = self.history(chain, account);
            let mut pages = match start {
                None => pages,
                Some(Start::At(first)) => pages.ending(HistoryEnd::Block(first.height().next())),
                Some(Start::Before(position)) => pages.before(position),
            }
            .within(period);
            let (mut ahead, mut limit) = (VecDeque::new(), limit);
            while ahead.is_empty()
                && let Some(page) = pages.page(limit).await?
            {
                let is_later = |it: &HistoryEntry| matches!(start, Some(Start::At(first)) if it.position.height() > first.height());
                ahead.extend(page.into_iter().filter(|it| !is_later(it)));
                limit = PAGE_ENTRIES_MAX;
            }
            if let Some(first) = ahead.front() {
                let start = start.unwrap_or(Start::At(first.position));
                parts.push(Part { chain, start, pages, ahead, last_skip: None });
            }
        }
        Ok(parts)
    }
}

impl Part {
    async fn take(
        &mut self,
        searched: Option<&SearchedBlocks>,
    ) -> Result<Option<HistoryEntry>, AskError> {
        let Some(entry) = self.ahead.pop_front() else { return Ok(None) };
        self.start = Start::Before(entry.position);
        if self.ahead.is_empty() {
            let skip = searched.and_then(|it| it.skip_after(self.chain, &entry));
            self.ahead = self.read_after(entry.position, skip).await?.into();
        }
        Ok(Some(entry))
    }

    async fn read_after(
        &mut self,
        last: Position,
        skip: Option<HistoryEnd>,
    ) -> Result<Vec<HistoryEntry>, AskError> {
        if let Some(end) = skip
            && self.last_skip.replace(end) != skip
        {
            let mut pages = self.pages.clone().ending(end);
            let page = pages.page(ENTRIES_AFTER_SKIP).await?.unwrap_or_default();
            // A node without marks can begin later, even among the entries that are read already.
            if page.first().is_none_or(|it| it.position.height() < last.height()) {
                self.pages = pages;
                return Ok(page);
            }
        }
        Ok(self.pages.next().await?.unwrap_or_default())
    }
}

impl PaymentCursor {
    fn new(starts: Vec<(ChainId, Start)>, epochs: &Epochs) -> Self {
        let newest = epochs.begun.iter().rfind(|epoch| {
            starts.iter().any(|(chain, Start::At(at) | Start::Before(at))| {
                epoch.restore.cut(*chain).height < at.height()
            })
        });
        Self { epoch: newest.map(|epoch| epoch.id()), starts }
    }

    fn check(&self, epochs: &Epochs) -> Result<(), AskError> {
        if Self::new(self.starts.clone(), epochs) == *self {
            return Ok(());
        }
        let cuts = epochs.last_restore().into_iter().flat_map(|restore| &restore.cuts);
        let cuts = cuts.filter(|cut| self.starts.iter().any(|start| start.0 == cut.chain));
        let points: Vec<_> =
            cuts.map(|cut| format!(", at block {} of chain {}", cut.height, cut.chain)).collect();
        Err(AskError::Refused(format!(
            "the cursor is in blocks that the cluster does not have, which is {epochs}{}: begin the \
             list again",
            points.concat()
        )))
    }
}

impl fmt::Display for PaymentCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (chain, start)) in self.starts.iter().enumerate() {
            let (kind, position) = match start {
                Start::At(position) => ('a', position),
                Start::Before(position) => ('b', position),
            };
            let separator = if index == 0 { "" } else { "_" };
            write!(f, "{separator}{chain}.{kind}.{}.{}", position.height(), position.index())?;
        }
        self.epoch.map_or(Ok(()), |id| write!(f, "{EPOCH_MARK}{id}"))
    }
}

impl FromStr for PaymentCursor {
    type Err = InvalidCursor;

    fn from_str(text: &str) -> Result<Self, InvalidCursor> {
        let part = |text: &str| {
            let [chain, kind, height, index] = text.split('.').collect::<Vec<_>>()[..] else {
                return None;
            };
            let position =
                Position::new(BlockHeight::new(height.parse().ok()?), index.parse().ok()?)?;
            let start = match kind {
                "a" => Start::At(position),
                "b" => Start::Before(position),
                _ => return None,
            };
            Some((ChainId::new(chain.parse().ok()?), start))
        };
        let (text, epoch) = match text.split_once(EPOCH_MARK) {
            Some((text, id)) => (text, Some(id.parse().map_err(|_| InvalidCursor)?)),
            None => (text, None),
        };
        let parts: Vec<_> =
            text.split('_').map(part).collect::<Option<_>>().ok_or(InvalidCursor)?;
        let is_valid = parts.len() <= CURSOR_CHAINS_MAX
            && (1..parts.len()).all(|end| parts[..end].iter().all(|it| it.0 != parts[end].0));
        is_valid.then_some(Self { starts: parts, epoch }).ok_or(InvalidCursor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_is_read_from_its_text_and_from_nothing_else() {
        let text = "3.a.17.0_1.b.1099511627775.16777215";
        assert_eq!(text.parse::<PaymentCursor>().unwrap().to_string(), text);
        for wrong in ["", "3.a.17", "3.c.17.0", "3.a.17.16777216", "3.a.1.0_", "3.a.1.0_3.b.2.0"] {
            assert_eq!(wrong.parse::<PaymentCursor>(), Err(InvalidCursor), "{wrong}");
        }
    }

    #[test]
    fn a_cursor_after_a_cut_names_its_epoch() {
        let epochs = crate::read::event_cursor::tests::cut_at(&[10]);
        let holds = |text: &str| text.parse::<PaymentCursor>().unwrap().check(&epochs).is_ok();
        let lost: PaymentCursor = "1.b.11.0".parse().unwrap();
        assert!(lost.check(&epochs).unwrap_err().to_string().contains("at block 10 of chain 1:"));
        let new = PaymentCursor::new(lost.starts, &epochs).to_string();
        assert_eq!(new, format!("1.b.11.0_e{}", epochs.begun[0].id()));
        let all = ["1.b.10.4", "1.b.11.0", &new, "1.b.11.0_e0000000000000007"];
        assert_eq!(all.map(holds), [true, false, true, false]);
    }
}
