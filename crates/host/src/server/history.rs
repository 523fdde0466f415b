//! Reads of an account's history: pages of entries, and a merchant's totals.

use std::sync::Arc;

use tributary_types::{AccountId, BlockHeight, TimeMs};
use tributary_wire::history::{HistoryEnd, check_totals};
use tributary_wire::node::NodeError;
use tributary_wire::query::AnswerValue;

use super::archive_reads::Wanted;
use super::query::{Queries, wrong_reply_kind};
use crate::chain::{AsOf, ChainHandle, Found, StateRead};
use crate::history::archive::history::ReadError;
use crate::history::archive::marks::seek::History;

/// Up to `limit` entries before `end`. The page ends with the first one before `since`.
pub(super) async fn page(
    queries: &Queries,
    chain: &ChainHandle,
    account: AccountId,
    (since, end): (TimeMs, Option<HistoryEnd>),
    limit: u32,
) -> Result<(AsOf, AnswerValue), NodeError> {
    let page = move |of: History<'_>, _: &_| of.page(since, end, limit).map(AnswerValue::History);
    read(queries, chain, account, page).await
}

pub(super) async fn totals(
    queries: &Queries,
    chain: &ChainHandle,
    merchant: AccountId,
    times: Vec<TimeMs>,
    last: BlockHeight,
) -> Result<(AsOf, AnswerValue), NodeError> {
    check_totals(merchant, &times).map_err(NodeError::Refused)?;
    read(queries, chain, merchant, move |of, wanted| {
        of.totals(&times, last, &|| wanted.is_wanted()).map(AnswerValue::Totals)
    })
    .await
}

async fn read(
    queries: &Queries,
    chain: &ChainHandle,
    account: AccountId,
    read: impl Fn(History<'_>, &Wanted) -> Result<AnswerValue, ReadError> + Send + Sync + 'static,
) -> Result<(AsOf, AnswerValue), NodeError> {
    let (as_of, Found::LastEntry(newest)) = chain.read_state(StateRead::LastEntry(account)).await?
    else {
        return Err(wrong_reply_kind());
    };
    let (reader, marks, last) = (Arc::clone(&chain.reader), Arc::clone(&chain.marks), as_of.height);
    let value = queries.archive.run(chain, move |wanted| {
        read(History { reader: &reader, marks: &marks, account, newest, last }, wanted)
    });
    Ok((as_of, value.await?))
}
