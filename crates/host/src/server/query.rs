//! Queries. They are answered after a read barrier, so reads never go back in time: under Raft by the
//! leader, and under the Byzantine-tolerant engine by any member. A replica's status needs none.

mod refunds;

use tributary_decisions::rights::Reader;
use tributary_ledger::rules_version::RULES_MAX;
use tributary_types::{BlockHeight, Position, TimeMs};
use tributary_wire::RefusalCause;
use tributary_wire::history::HistoryEnd;
use tributary_wire::node::NodeError;
use tributary_wire::query::{
    Answer, AnswerValue, ESCROWS_PER_READ_MAX, EventsFrom, PAGE_ENTRIES_MAX, Query, ReplicaStatus,
    TRANSACTIONS_PER_READ_MAX,
};

use self::refunds::refunded_exchange;
use super::archive_reads::ArchiveReads;
use super::receipts::ReceiptProofs;
use super::{history, payment, prove, searches};
use crate::chain::{AsOf, ChainHandle, Found, StateRead};
use crate::compat::first_release;
use crate::history::archive::search::IdWindow;
use crate::history::archive::{events, views, voids};
use crate::node::measure;

/// What queries need besides the chain.
#[derive(Debug)]
pub struct Queries {
    pub archive: ArchiveReads,
    pub receipts: ReceiptProofs,
    /// The cluster's id window.
    pub window: IdWindow,
}

impl Queries {
    /// Answers with what `reader` may see. It knows `chains` active chains; 0 if it did not say.
    pub async fn answer(
        &self,
        chain: &ChainHandle,
        reader: Reader,
        chains: u64,
        query: Query,
    ) -> Result<Answer, NodeError> {
        let succeeded = chain.published.succeeded_by(reader);
        let reader = reader.or_succeeded(&succeeded, &query);
        let check = |as_of: AsOf| {
            let reader = reader.under_rules(as_of.restricts_reads);
            reader.check(&query).map(|()| reader).map_err(|what| denied(reader, &what))
        };
        check(status(chain)?.0)?;
        let (as_of, value) = self.read(chain, reader, query.clone()).await?;
        // The replica may have been behind the upgrade of its rules at the first check.
        let reader = check(as_of)?;
        if query.needs_all_chains() && chains < as_of.chains_needed {
            // The first release shows this as the error of a transfer or refund that it waits for.
            let reason = "this read needs a client and a router that follow them (rules version 7). \
                A payment that was submitted may be paid: repeat it only with its id";
            return Err(NodeError::RefusedFor(RefusalCause::Outdated(reason.to_owned())));
        }
        let submitter = match reader {
            Reader::Institution(_) | Reader::Merchant(_) => {
                payment::submitter(self, chain, &value).await?
            }
            _ => None,
        };
        let inherited = succeeded.iter().find_map(|it| it.narrow(value.clone(), submitter));
        let value = match (reader.narrow(value, submitter).or(inherited), query) {
            (Some(value), Query::Payment(_) | Query::ProvePayment(_)) => {
                first_release::reword(value)?
            }
            (Some(value), _) => value,
            (None, Query::Outcome(_)) => {
                measure::denied("read");
                AnswerValue::Withheld
            }
            (None, Query::ProvePayment(_) | Query::ProveOutcome(_)) => {
                return Err(denied(reader, "this proof"));
            }
            (None, _) => return Err(denied(reader, "what was submitted under this id")),
        };
        Ok(Answer { chain: chain.chain, height: as_of.height, time: as_of.time, value })
    }

    /// `chain::evaluate` answers the queries without an arm from the state. Its match has no wildcard.
    // tidy: long-function, one arm for each query
    async fn read(
        &self,
        chain: &ChainHandle,
        reader: Reader,
        query: Query,
    ) -> Result<(AsOf, AnswerValue), NodeError> {
        Ok(match query {
            Query::Status => status(chain)?,
            Query::KnownRules => (status(chain)?.0, AnswerValue::KnownRules(RULES_MAX)),
            Query::Committee => committee(chain)?,
            Query::Engine => {
                (status(chain)?.0, AnswerValue::Engine(Box::new(chain.engine_status().await?)))
            }
            Query::Merchants { from, limit } => {
                state(chain, StateRead::Merchants { reader, from, limit }).await?
            }
            Query::Payment(id) | Query::Outcome(id) => {
                let (as_of, found) = payment::find(self, chain, id).await?;
                (as_of, AnswerValue::Payment(found))
            }
            Query::History { account, before, limit } => {
                let period = (TimeMs::new(0), before.map(HistoryEnd::Entry));
                history::page(self, chain, account, period, limit).await?
            }
            Query::HistoryWithin { account, since, end, limit } => {
                history::page(self, chain, account, (since, Some(end)), limit).await?
            }
            Query::Totals { merchant, times, last } => {
                history::totals(self, chain, merchant, times, last).await?
            }
            Query::Events { account, from, limit } => {
                self.events(chain, query, account.map_or(reader, events::only), from, limit).await?
            }
            Query::ProveAccount(account) => prove::account(self, chain, account).await?,
            Query::ProvePayment(id) | Query::ProveOutcome(id) => {
                prove::payment(self, chain, id).await?
            }
            Query::Blocks { from, rows, limit } => {
                let (as_of, blocks) = (newest(chain, query).await?, chain.reader.clone());
                let read =
                    move |_: &_| views::page(&blocks, (reader, rows), from, as_of.height, limit);
                (as_of, AnswerValue::Blocks(self.archive.run(chain, read).await?))
            }
            Query::SlotCounts { from, before } => self.count(chain, reader, from, before).await?,
            Query::VoidedHolds(ref at) => {
                let at = at_most(at, PAGE_ENTRIES_MAX as usize, "voids")?;
                let (as_of, holds) = self.terms(chain, query, reader, at, voids::holds).await?;
                (as_of, AnswerValue::VoidedHolds(holds))
            }
            Query::Escrows(ref at) => {
                let at = at_most(at, ESCROWS_PER_READ_MAX, "escrows")?;
                let (as_of, escrows) = self.terms(chain, query, reader, at, voids::escrows).await?;
                (as_of, AnswerValue::Escrows(escrows))
            }
            Query::Transactions(ref at) => {
                let at = at_most(at, TRANSACTIONS_PER_READ_MAX, "transactions")?;
                let (as_of, all) =
                    self.terms(chain, query, reader, at, voids::transactions).await?;
                (as_of, AnswerValue::Transactions(all))
            }
            Query::ReceiptPath { first, count } => {
                self.receipts.path(chain, reader, first, count).await?
            }
            Query::ProveBlock(height) => prove::block(self, chain, height).await?,
            Query::Records { before, limit } => {
                state(chain, StateRead::Records { reader, before, limit }).await?
            }
            Query::ProveRecord(subject) => prove::record(self, chain, reader, subject).await?,
            Query::Clearing(query) => state(chain, StateRead::Clearing { reader, query }).await?,
            Query::Compliance(query) => {
                state(chain, StateRead::Compliance { reader, query }).await?
            }
            Query::ProveClearing { asset, window } => {
                prove::clearing(self, chain, StateRead::ClearingProof { reader, asset, window })
                    .await?
            }
            Query::ProveDocument(id) => prove::document(self, chain, id).await?,
            Query::ProveExchange(id) => prove::exchange(self, chain, id).await?,
            Query::RefundedExchange(id) => refunded_exchange(self, chain, reader, id).await?,
            Query::ProveTopology => prove::topology(self, chain).await?,
            Query::ProveShape => prove::shape(self, chain).await?,
            Query::ProveRoutes => prove::routes(self, chain).await?,
            query => state(chain, StateRead::State(query)).await?,
        })
    }

    async fn events(
        &self,
        chain: &ChainHandle,
        query: Query,
        reader: Reader,
        from: EventsFrom,
        limit: u32,
    ) -> Result<(AsOf, AnswerValue), NodeError> {
        let (as_of, blocks) = (newest(chain, query).await?, chain.reader.clone());
        let limit = limit.min(PAGE_ENTRIES_MAX) as usize;
        let (last, window) = (as_of.height, self.window);
        if let Some(page) = events::page_at_end(from, last) {
            return Ok((as_of, AnswerValue::Events(page)));
        }
        let page = self.archive.run(chain, move |wanted| {
            events::page(&blocks, reader, from, last, limit, window, &|| wanted.is_wanted())
        });
        Ok((as_of, page.await?))
    }

    async fn count(
        &self,
        chain: &ChainHandle,
        reader: Reader,
        from: BlockHeight,
        before: BlockHeight,
    ) -> Result<(AsOf, AnswerValue), NodeError> {
        let as_of = newest(chain, Query::SlotCounts { from, before }).await?;
        let (blocks, window) = (chain.reader.clone(), self.window);
        let before = before.min(as_of.height.next());
        let counts = self.archive.run(chain, move |wanted| {
            events::count(&blocks, reader, from, before, window, &|| wanted.is_wanted())
        });
        Ok((as_of, AnswerValue::SlotCounts(counts.await?)))
    }

    /// Reads the terms at the positions that `query` names.
    async fn terms<T: Send + 'static>(
        &self,
        chain: &ChainHandle,
        query: Query,
        reader: Reader,
        positions: Vec<Position>,
        read: voids::TermsRead<T>,
    ) -> Result<(AsOf, Vec<T>), NodeError> {
        let as_of = newest(chain, query).await?;
        let (blocks, last) = (chain.reader.clone(), as_of.height);
        let found = self.archive.run(chain, move |wanted| {
            read(&blocks, reader, &positions, last, &|| wanted.is_wanted())
        });
        Ok((as_of, found.await?))
    }
}

fn at_most(positions: &[Position], limit: usize, what: &str) -> Result<Vec<Position>, NodeError> {
    if positions.len() > limit {
        return Err(NodeError::Refused(format!("a read has at most {limit} {what}")));
    }
    Ok(positions.to_vec())
}

/// The newest block, after a read barrier, for a query that the archive answers.
pub(super) async fn newest(chain: &ChainHandle, query: Query) -> Result<AsOf, NodeError> {
    Ok(chain.read_state(StateRead::Newest(query)).await?.0)
}

async fn state(chain: &ChainHandle, read: StateRead) -> Result<(AsOf, AnswerValue), NodeError> {
    let (as_of, found) = chain.read_state(read).await?;
    let value = match found {
        Found::State(value) => *value,
        Found::Key(search) => AnswerValue::Key(searches::finish_one(chain, *search).await?),
        Found::Keys(all) => AnswerValue::Keys(searches::finish(chain, &all).await?),
        Found::Refunded(it) => AnswerValue::Refunded(searches::finish_one(chain, *it).await?),
        _ => return Err(wrong_reply_kind()),
    };
    Ok((as_of, value))
}

/// Counts a denial.
pub(super) fn denied(reader: impl std::fmt::Display, what: &str) -> NodeError {
    measure::denied("read");
    NodeError::RefusedFor(RefusalCause::Denied(format!("{reader} may not read {what}")))
}

/// The chain's reply has the wrong kind. That is a bug, which the caller is told.
pub(super) fn wrong_reply_kind() -> NodeError {
    NodeError::Unavailable("the chain's reply is of the wrong kind".to_owned())
}

fn committee(chain: &ChainHandle) -> Result<(AsOf, AnswerValue), NodeError> {
    let committee = chain.published.committee().ok_or_else(NodeError::starting)?;
    Ok((status(chain)?.0, AnswerValue::Committee(Box::new((*committee).clone()))))
}

fn status(chain: &ChainHandle) -> Result<(AsOf, AnswerValue), NodeError> {
    let published = chain.published.get().ok_or_else(NodeError::starting)?;
    let status = published.status;
    let value = AnswerValue::Status(ReplicaStatus {
        validator: chain.validator,
        leader: status.leader,
        term: status.term,
        certified: status.last_certified,
    });
    Ok((
        AsOf {
            height: status.height,
            time: published.time,
            restricts_reads: published.restricts_reads,
            chains_needed: 0,
        },
        value,
    ))
}
