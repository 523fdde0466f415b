//! Lists from the index. Metadata can be erased, so it is not in the index, and is searched beside it.

use std::cmp::Reverse;
use std::fmt;
use std::str::FromStr;

use tributary_client::{InvalidCursor, OutcomeCode, PaymentId, Reference, reference_of};
use tributary_database::index::{Coverage, Entry, Filter, Progress};
use tributary_database::texts::Subject;

use super::{INDEX_WAIT_MAX, Index, IndexError, if_in_time};

/// Payments with the wanted metadata that one page looks at, unless its limit is higher. Each can
/// take two reads from the disk.
const CANDIDATES_MIN: u32 = 128;

pub struct ListPage {
    /// Newest first. There can be few or none although more follow.
    pub entries: Vec<Entry>,
    pub next: Option<ListCursor>,
    pub coverage: Coverage,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListCursor {
    BelowNumber(i64),
    /// A search by metadata goes by the times in the ids.
    BelowId(PaymentId),
}

/// The references that a text can mean: as it was sent, or as it is shown.
pub fn references_of(text: &str) -> Vec<Reference> {
    let shown = u128::from_str_radix(text, 16).map(|it| Reference(it.to_be_bytes()));
    [reference_of(text)].into_iter().chain(shown.ok().filter(|it| it.to_string() == text)).collect()
}

impl Index {
    /// The payments that match the filter, and have all these pairs in their metadata.
    pub async fn list(
        &self,
        filter: &Filter,
        metadata: &[(String, String)],
        cursor: Option<ListCursor>,
        limit: usize,
    ) -> Result<ListPage, IndexError> {
        let progress = self.progress().await?;
        let (number, id) = match cursor {
            Some(ListCursor::BelowNumber(number)) => (Some(number), None),
            Some(ListCursor::BelowId(id)) => (None, Some(id)),
            None => (None, None),
        };
        let is_narrow = filter.customer.is_some() || !filter.references.is_empty();
        let leading_pair = match metadata.first() {
            Some(pair) if cursor.is_none() && is_narrow && self.is_frequent(pair).await? => None,
            pair => pair.filter(|_| number.is_none()),
        };
        let (entries, next) = match leading_pair {
            Some(pair) => self.by_metadata(filter, pair, &progress, id, limit).await?,
            // A rebuild gives new numbers, and the list would seem to end here.
            None if id.is_none() && number.is_none_or(|it| progress.has_given(it)) => {
                let found = self.database.list_index(&progress, filter, number, limit).await?;
                (found.entries, found.next.map(ListCursor::BelowNumber))
            }
            _ => return Err(IndexError::InvalidCursor),
        };
        let entries = self.with_metadata(entries, metadata).await?;
        Ok(ListPage { entries, next, coverage: self.coverage_since(&progress).await? })
    }

    /// The refunds and payouts that wait for funds, which no history has. The first page is `None`
    /// if the index does not answer, because the ledger's part of a list must not depend on it.
    pub async fn awaiting_funds(
        &self,
        filter: &Filter,
        cursor: Option<ListCursor>,
        limit: usize,
    ) -> Result<Option<ListPage>, IndexError> {
        let read = async {
            let mut page = self.list(filter, &[], cursor, limit).await?;
            page.entries.retain(|it| it.outcome == OutcomeCode::AwaitingFunds);
            Ok(Some(page))
        };
        match cursor {
            Some(_) => read.await,
            None => Ok(if_in_time("the refunds that wait", INDEX_WAIT_MAX, read).await),
        }
    }

    async fn is_frequent(&self, (key, value): &(String, String)) -> Result<bool, IndexError> {
        let found = self.database.payments_with_metadata(key, value, None, CANDIDATES_MIN).await?;
        Ok(found.len() >= CANDIDATES_MIN as usize)
    }

    /// The payments for which some submission had this pair.
    async fn by_metadata(
        &self,
        filter: &Filter,
        (key, value): &(String, String),
        progress: &Progress,
        below: Option<PaymentId>,
        limit: usize,
    ) -> Result<(Vec<Entry>, Option<ListCursor>), IndexError> {
        let windows = &self.client.genesis().parameters;
        let end = filter.before.map(|it| it.plus_ms(windows.id_window_ahead_ms + 1));
        let below = below.or(end.map(|time| PaymentId::new(time, [0; 10])));
        let from = filter.from.unwrap_or_default().max(progress.coverage.since);
        let accepted = match filter.from {
            Some(_) => self.database.earliest_acceptance(progress, from).await?,
            None => from,
        };
        let start = accepted.max(progress.coverage.since).minus_ms(windows.id_window_back_ms);
        let count = u32::try_from(limit).unwrap_or(u32::MAX).max(CANDIDATES_MIN);
        let found = self.database.payments_with_metadata(key, value, below, count).await?;
        let last = found
            .last()
            .map(|it| it.0)
            .filter(|id| found.len() >= count as usize && id.time() >= start);
        let mut next = last.map(|last| boundary_above(last, found.iter().map(|it| it.0)));
        let ids: Vec<_> =
            found.iter().filter(|it| Some(it.0) >= next).map(|it| (it.1, it.0)).collect();
        let mut entries = self.database.indexed(&ids).await?;
        entries.retain(|it| filter.matches(it));
        entries.sort_by_key(|it| Reverse(it.payment.id));
        if entries.len() > limit {
            next = Some(entries[limit.saturating_sub(1)].payment.id);
            entries.retain(|it| Some(it.payment.id) >= next);
        }
        Ok((entries, next.map(ListCursor::BelowId)))
    }

    /// Only the texts of the submission that executed count.
    async fn with_metadata(
        &self,
        entries: Vec<Entry>,
        wanted: &[(String, String)],
    ) -> Result<Vec<Entry>, IndexError> {
        if wanted.is_empty() {
            return Ok(entries);
        }
        let subjects: Vec<_> = entries.iter().map(|it| Subject::from(&it.payment)).collect();
        let texts = self.database.texts(&subjects).await?;
        let matches = entries.into_iter().zip(texts).filter_map(|(entry, texts)| {
            let own = texts.metadata?;
            wanted.iter().all(|(key, value)| own.get(key) == Some(value)).then_some(entry)
        });
        Ok(matches.collect())
    }
}

/// Where a page ends whose candidates, in descending order, were cut off at `last`. Several payers can
/// have used that id, so the next page reads it again. The boundary has only the leading bits of an id,
/// because the reader may have no right to that payment.
fn boundary_above(
    last: PaymentId,
    mut candidates: impl DoubleEndedIterator<Item = PaymentId>,
) -> PaymentId {
    let Some(above) = candidates.rfind(|id| *id != last) else { return last };
    let further_bits = (above.get() ^ last.get()).ilog2();
    let shortened = above.get() >> further_bits << further_bits;
    let lowest = PaymentId::new(above.time(), [0; 10]).get();
    PaymentId::from_bytes((shortened | lowest).to_be_bytes()).unwrap_or(above)
}

impl fmt::Display for ListCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::BelowNumber(number) => write!(f, "n{number}"),
            Self::BelowId(id) => write!(f, "i{id}"),
        }
    }
}

impl FromStr for ListCursor {
    type Err = InvalidCursor;

    fn from_str(text: &str) -> Result<Self, InvalidCursor> {
        let cursor = match text.split_at_checked(1) {
            Some(("n", number)) => number.parse().ok().map(Self::BelowNumber),
            Some(("i", id)) => id.parse().ok().map(Self::BelowId),
            _ => None,
        };
        cursor.ok_or(InvalidCursor)
    }
}
