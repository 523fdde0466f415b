//! Queries. The leader answers all but the status, after a read barrier, so reads never go back in
//! time.

use tributary_ledger::rules_version::RULES_MAX;
use tributary_types::AccountId;
use tributary_types::Position;
use tributary_wire::node::NodeError;
use tributary_wire::query::{Answer, AnswerValue, PAGE_ENTRIES_MAX, Query, ReplicaStatus};

use super::archive_reads::ArchiveReads;
use super::{first_release, payment, prove};
use crate::archive::history::{self, ReadError};
use crate::archive::search::IdWindow;
use crate::chain::{AsOf, ChainHandle, Found, StateRead};

/// What queries need besides the chain.
#[derive(Debug)]
pub struct Queries {
    pub archive: ArchiveReads,
    /// The cluster's id window.
    pub window: IdWindow,
}

impl Queries {
    pub async fn answer(&self, chain: &ChainHandle, query: Query) -> Result<Answer, NodeError> {
        let is_of_first_release = matches!(query, Query::Payment(_) | Query::ProvePayment(_));
        let (as_of, value) = match query {
            Query::Status => status(chain)?,
            Query::KnownRules => (status(chain)?.0, AnswerValue::KnownRules(RULES_MAX)),
            Query::Account(_)
            | Query::Rules
            | Query::Hold(_)
            | Query::Holds { .. }
            | Query::Refunded(_)
            | Query::Key(_)
            | Query::Proxy(_)
            | Query::Merchant(_)
            | Query::Merchants { .. }
            | Query::Assets
            | Query::Institutions { .. }
            | Query::Books
            | Query::Channels
            | Query::Settlement => match chain.read_state(StateRead::State(query)).await? {
                (as_of, Found::State(value)) => (as_of, *value),
                _ => return Err(wrong_reply_kind()),
            },
            Query::Payment(id) | Query::Outcome(id) => {
                let (as_of, found) = payment::find(self, chain, id).await?;
                (as_of, AnswerValue::Payment(found))
            }
            Query::History { account, before, limit } => {
                self.history(chain, account, before, limit).await?
            }
            Query::ProveAccount(account) => prove::account(self, chain, account).await?,
            Query::ProvePayment(id) | Query::ProveOutcome(id) => {
                prove::payment(self, chain, id).await?
            }
            Query::ProveRoutes => prove::routes(self, chain).await?,
        };
        let value = if is_of_first_release { first_release::reword(value)? } else { value };
        Ok(Answer { chain: chain.chain, height: as_of.height, time: as_of.time, value })
    }

    async fn history(
        &self,
        chain: &ChainHandle,
        account: AccountId,
        before: Option<Position>,
        limit: u32,
    ) -> Result<(AsOf, AnswerValue), NodeError> {
        let (as_of, last) = match chain.read_state(StateRead::LastEntry(account)).await? {
            (as_of, Found::LastEntry(last)) => (as_of, last),
            _ => return Err(wrong_reply_kind()),
        };
        if let Some(position) = before.filter(|before| before.height() > as_of.height) {
            let error = ReadError::NotAnEntry { position, account };
            return Err(NodeError::Refused(error.to_string()));
        }
        let limit = usize::try_from(limit.min(PAGE_ENTRIES_MAX)).unwrap_or(usize::MAX);
        let reader = chain.reader.clone();
        let entries = self.archive.run(chain, move |_| {
            let newest = match before {
                Some(entry) => history::before(&reader, &account, entry)?,
                None => last,
            };
            history::page(&reader, &account, newest, limit)
        });
        Ok((as_of, AnswerValue::History(entries.await?)))
    }
}

/// The chain's reply has the wrong kind. That is a bug, which the caller is told.
pub(super) fn wrong_reply_kind() -> NodeError {
    NodeError::Unavailable("the chain's reply is of the wrong kind".to_owned())
}

fn status(chain: &ChainHandle) -> Result<(AsOf, AnswerValue), NodeError> {
    let published = chain.published.get();
    let published =
        published.ok_or_else(|| NodeError::Unavailable("the node is starting".to_owned()))?;
    let status = published.status;
    let value = AnswerValue::Status(ReplicaStatus {
        validator: chain.validator,
        leader: status.leader,
        term: status.term,
        certified: status.last_certified,
    });
    Ok((AsOf { height: status.height, time: published.time }, value))
}
