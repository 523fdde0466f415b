//! Reads for an explorer: blocks, with their payments and statements.
//!
//! Programs of release 0.1 refuse these requests.

use std::ops::Range;

use tokio::time::Instant;
use tributary_ledger::proof::BlockProof;
use tributary_types::{BlockHeight, ChainId, Position};
use tributary_wire::blocks::{BlockView, BlocksFrom, WantedRows};
use tributary_wire::query::{AnswerValue, Events, EventsFrom, Query, SlotCounts};
use tributary_wire::router::{RouterReply, RouterRequest, SentBatch};

use crate::errors::AskError;
use crate::{Admin, AsOf};

impl Admin<'_> {
    /// Up to `limit` consecutive blocks. There can be fewer, but at least one if there is any.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn blocks(
        self,
        chain: ChainId,
        from: BlocksFrom,
        rows: WantedRows,
        limit: u32,
    ) -> Result<AsOf<Vec<BlockView>>, AskError> {
        self.client
            .read_as(chain, Query::Blocks { from, rows, limit }, "blocks", |value| match value {
                AnswerValue::Blocks(blocks) => Some(blocks),
                _ => None,
            })
            .await
    }

    /// A proof of a block's header; `None` if the chain has no such block yet.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn prove_block(
        self,
        chain: ChainId,
        height: BlockHeight,
    ) -> Result<Option<BlockProof>, AskError> {
        let is_it = |it: &BlockProof| (it.header.chain, it.header.height) == (chain, height);
        let pick = |value| match value {
            AnswerValue::BlockProof(proof) if proof.as_deref().is_none_or(is_it) => Some(proof),
            _ => None,
        };
        let answer = self.client.read_as(chain, Query::ProveBlock(height), "a block's proof", pick);
        let Some(mut proof) = answer.await?.value else { return Ok(None) };
        self.client.add_validators(&mut proof).await?;
        Ok(Some(*proof))
    }

    /// The events of one chain from a position on, for all accounts that the certificate may read.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer, or has not reached the position.
    pub async fn events_at(
        self,
        chain: ChainId,
        from: Position,
        limit: u32,
    ) -> Result<Events, AskError> {
        self.client.events_of(chain, None, EventsFrom::Position(from), limit as usize).await
    }

    /// How many events of all institutions each slot has in these blocks, or in the first of them.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer. Programs up to release 0.3 refuse the request.
    pub async fn slot_counts(
        self,
        chain: ChainId,
        heights: Range<BlockHeight>,
    ) -> Result<SlotCounts, AskError> {
        let query = Query::SlotCounts { from: heights.start, before: heights.end };
        let answer = self.client.read_as(chain, query, "counts by slot", |value| match value {
            AnswerValue::SlotCounts(counts) => Some(counts),
            _ => None,
        });
        Ok(answer.await?.value)
    }

    /// When the router sent the batch that has an outcome at this position. `None` if another router
    /// sent it, or if this one no longer remembers.
    ///
    /// # Errors
    /// [`AskError`] if no router answers.
    pub async fn sent_batch(
        self,
        chain: ChainId,
        position: Position,
    ) -> Result<Option<SentBatch>, AskError> {
        let request = RouterRequest::SentBatch { chain, position };
        match self
            .client
            .routers()
            .ask_until_answered(&request, Instant::now() + self.client.deadline())
            .await?
        {
            RouterReply::SentBatch(found) => Ok(found),
            _ => Err(AskError::OtherAnswer { asked: "the time of a batch" }),
        }
    }
}
