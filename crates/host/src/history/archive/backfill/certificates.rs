//! Fetches a certificate that a proof or a pack needs.
//!
//! The log has no certificates, and peers send only their newest. So a replica that has caught up from
//! the log has a run of blocks without any, which can be longer than a proof may reach.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::time::timeout;
use tributary_chain::Certificate;
use tributary_chain::certificate::DESCENDANTS_MAX;
use tributary_replica::signing::SIGNED_HEIGHTS;
use tributary_replica::store::StorageFault;
use tributary_types::BlockHeight;

use super::{Backfill, BlockSource, REPLY_WAIT_MS_MAX, RETRY_WAIT_MS_MAX, blocking, if_available};
use crate::history::archive::verify::ForgedBlock;

/// What a peer's reply has brought.
enum Reply {
    Stored,
    NoCertificate,
    /// The peer has failed or lied, or lacks these blocks.
    Useless,
    /// This replica lacks the signed block itself.
    Gap(BlockHeight),
}

impl<S: BlockSource> Backfill<S> {
    /// Asks the peers for ever higher runs of blocks, until one has a certificate that proves the block
    /// at `height`. Each run ends with a header that validators usually sign.
    pub(super) async fn fetch_certificate(
        &mut self,
        height: BlockHeight,
    ) -> Result<(), StorageFault> {
        self.searched.retain(|_, at| at.elapsed() < Duration::from_millis(RETRY_WAIT_MS_MAX));
        if self.searched.contains_key(&height) {
            return Ok(());
        }
        let (peers, mut low) = ((self.context.peers)(), height.get());
        let turns = (0..peers.len()).map(|turn| (self.next_peer + turn) % peers.len());
        let mut useful: Vec<_> = turns.collect();
        while !useful.is_empty() {
            let high = low.next_multiple_of(SIGNED_HEIGHTS);
            if high - height.get() > DESCENDANTS_MAX as u64 {
                tracing::warn!(chain = %self.context.rules.chain, "no peer proves block {height}");
                self.searched.insert(height, Instant::now());
                break;
            }
            for peer in std::mem::take(&mut useful) {
                let within = BlockHeight::new(low)..=BlockHeight::new(high);
                match self.ask_for_certificate(&peers[peer], within).await? {
                    Reply::Stored => {
                        self.next_peer = peer;
                        self.searched.insert(height, Instant::now());
                        self.context.missing.tell_fetched(height);
                        return Ok(());
                    }
                    Reply::NoCertificate => useful.push(peer),
                    Reply::Useless => {}
                    // Its certificate comes with it.
                    Reply::Gap(missing) => return self.demanded(missing).await,
                }
            }
            low = high + 1;
        }
        Ok(())
    }

    /// Stores the lowest certificate that the peer sends with these blocks.
    async fn ask_for_certificate(
        &self,
        peer: &S,
        within: RangeInclusive<BlockHeight>,
    ) -> Result<Reply, StorageFault> {
        let reply = timeout(Duration::from_millis(REPLY_WAIT_MS_MAX), peer.blocks(within.clone()));
        let Ok(Ok(mut served)) = reply.await else { return Ok(Reply::Useless) };
        served.retain(|block| within.contains(&block.header.height));
        if served.is_empty() {
            return Ok(Reply::Useless);
        }
        let signed = served.into_iter().filter_map(|it| Some((it.header.height, it.certificate?)));
        let Some((height, certificate)) = signed.min_by_key(|it| it.0) else {
            return Ok(Reply::NoCertificate);
        };
        let (rules, reader) = (Arc::clone(&self.context.rules), Arc::clone(&self.context.reader));
        let (refusals, name) = (Arc::clone(&self.context.refusals), peer.name());
        blocking(move || {
            // The own header counts, because blocks that a restore has lost are signed too.
            let Some(header) = if_available(reader.header(height))? else {
                return Ok(Reply::Gap(height));
            };
            let certificate = Certificate::new(certificate.votes);
            if let Err(error) = rules.check_certificate(&header, &certificate) {
                refusals.note(&name, &ForgedBlock::Certificate { height, error }.to_string());
                return Ok(Reply::Useless);
            }
            reader.put_fetched_certificate(&header, &certificate).map(|()| Reply::Stored)
        })
        .await
    }
}
