//! Proves the receipts of a batch, and confirms which batch a block has at a position.
//!
//! Payments wait for this work, so it has threads of its own beside those for other reads of the archive.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;
use tributary_chain::epoch::CertifiedBlock;
use tributary_chain::merkle::RangePath;
use tributary_decisions::rights::Reader;
use tributary_types::{BlockHeight, Hash, Position};
use tributary_wire::node::{NodeError, Submitted};
use tributary_wire::query::{AnswerValue, Query};
use tributary_wire::receipts::{BatchConfirmation, ProvedReceipts};

use super::archive_reads::ArchiveReads;
use super::duplicates::{DuplicateCheck, keyed_items};
use super::prove::{self, CERTIFICATE_WAIT_MS_MAX};
use super::query::{denied, newest};
use crate::chain::{AsOf, CertifiedView, ChainHandle};
use crate::history::archive::block::Block;
use crate::history::archive::descent::Certified;
use crate::history::archive::history;

pub const RECEIPT_THREADS: usize = 2;

#[derive(Debug)]
pub struct ReceiptProofs {
    reads: ArchiveReads,
}

impl ReceiptProofs {
    /// Works on at most `batches_max` batches at once.
    #[must_use]
    pub fn new(batches_max: usize) -> Self {
        Self { reads: ArchiveReads::new(batches_max, RECEIPT_THREADS) }
    }

    /// Waits for the certificate of an executed batch.
    pub async fn prove(
        &self,
        chain: &ChainHandle,
        Submitted { height, first_index, receipts, .. }: Submitted,
        reused: Vec<u32>,
    ) -> Result<ProvedReceipts, NodeError> {
        chain.want_certificate()?;
        let executed = self.reads.block_with_tree(chain, height);
        let (executed, newest) = tokio::try_join!(executed, certified_from(chain, height))?;
        let path = range_path(&executed, first_index, receipts.len());
        let block = if newest.header.height == height {
            let (header, certificate) = (newest.header.clone(), newest.certificate.clone());
            CertifiedBlock { header, descendants: Vec::new(), certificate }
        } else {
            let Certified { header, descendants, certificate } =
                prove::certified(&self.reads, chain, height).await?;
            CertifiedBlock { header, descendants, certificate }
        };
        let path = path.ok_or(NodeError::OutcomeUnknown)?;
        Ok(ProvedReceipts { block, first_index, receipts, path, reused })
    }

    /// Tells which batch of the reader's institution begins at a position, once that is certified here.
    pub async fn confirm(
        &self,
        (cluster, duplicates): (Hash, &DuplicateCheck),
        chain: &ChainHandle,
        reader: Reader,
        first: Position,
    ) -> Result<BatchConfirmation, NodeError> {
        let (height, first_index) = (first.height(), first.index());
        check_height(height)?;
        certified_from(chain, height).await?;
        let blocks = chain.reader.clone();
        let found = self.reads.run(chain, move |_| {
            let block = history::block(&blocks, height)?;
            let own = block.batch_from(first_index);
            let own = own.filter(|(it, _)| reader == Reader::Institution(it.institution));
            Ok(own.map(|(batch, receipts)| {
                let told = BatchConfirmation::of(&cluster, &block.header, batch);
                (told, receipts.to_vec(), keyed_items(batch))
            }))
        });
        let none = || NodeError::Refused(format!("no batch of {reader} begins at {first}"));
        let (told, receipts, keyed) = found.await?.ok_or_else(none)?;
        let submitted = Submitted { chain: chain.chain, height, first_index, receipts };
        Ok(BatchConfirmation {
            reused: duplicates.compare(chain, &submitted, &keyed).await?,
            ..told
        })
    }

    /// The path of outcomes that the reader's institution has submitted.
    pub async fn path(
        &self,
        chain: &ChainHandle,
        reader: Reader,
        first: Position,
        count: u32,
    ) -> Result<(AsOf, AnswerValue), NodeError> {
        let as_of = newest(chain, Query::ReceiptPath { first, count }).await?;
        let (height, index) = (first.height(), first.index());
        check_height(height)?;
        if height > as_of.height {
            return Err(NodeError::Refused(format!("chain {} has no block {height}", chain.chain)));
        }
        let blocks = chain.reader.clone();
        let path = self.reads.run(chain, move |_| {
            let block = history::block(&blocks, height)?;
            let is_own = |at| block.submitter(at).map(Reader::Institution) == Some(reader);
            let may_read =
                reader == Reader::Unrestricted || (index..).take(count as usize).all(is_own);
            Ok(may_read.then(|| range_path(&block, index, count as usize)).flatten())
        });
        let path = path
            .await?
            .ok_or_else(|| denied(reader, &format!("{count} receipts from {first} on")))?;
        Ok((as_of, AnswerValue::ReceiptPath(path)))
    }
}

fn range_path(block: &Block, first: u32, count: usize) -> Option<RangePath> {
    block.tree().range_path(first as usize..first as usize + count)
}

fn check_height(height: BlockHeight) -> Result<(), NodeError> {
    match height.get() {
        0 => Err(NodeError::Refused("the first block has height 1".to_owned())),
        _ => Ok(()),
    }
}

/// The newest certified header, once that is at least at this height.
async fn certified_from(
    chain: &ChainHandle,
    height: BlockHeight,
) -> Result<Arc<CertifiedView>, NodeError> {
    let mut newest = chain.certified.clone();
    let reached = newest.wait_for(|it| it.as_ref().is_some_and(|it| it.header.height >= height));
    let reached = timeout(Duration::from_millis(CERTIFICATE_WAIT_MS_MAX), reached).await;
    reached.ok().and_then(|view| view.ok()?.clone()).ok_or_else(|| {
        NodeError::Unavailable(format!(
            "block {height} of chain {} is not certified here",
            chain.chain
        ))
    })
}
