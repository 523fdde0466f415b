//! The archive of blocks, certificates and checkpoints, off the critical path.
//!
//! One thread writes blocks in the order of execution. It hands over a checkpoint ([`checkpoints`])
//! once all blocks up to it are stored. Its queue is bounded: when the disk is slower than the
//! chains, their threads wait, their queues fill, and clients get `overloaded`.
//!
//! Readers see a block as soon as it is executed: [`blocks::BlockReader`] holds it until it is
//! stored. [`backfill`] fetches the blocks that a replica never executed because a snapshot took it
//! past them. [`marks`] let a read of an account's history begin in the past.

pub mod arrivals;
pub mod backfill;
pub mod block;
pub mod blocks;
pub mod cache;
pub mod checkpoints;
pub mod descent;
pub mod events;
pub mod frame;
pub mod gaps;
pub mod history;
pub mod id_times;
pub mod marks;
pub mod missing;
pub mod old_blocks;
pub mod search;
pub mod verify;
pub mod views;
pub mod voids;

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use crossbeam_channel::{Receiver, Sender};
use tributary_chain::{Certificate, Header};
use tributary_replica::ExecutedBlock;
use tributary_replica::store::{BlockStore, StorageFault, StoredBlock};
use tributary_types::Encode as _;

use crate::history::archive::blocks::BlockReader;
use crate::history::archive::checkpoints::CheckpointJob;
use crate::history::archive::id_times::IdTimes;
use crate::node::measure;

/// Most blocks stored in one write.
const BLOCKS_PER_WRITE_MAX: usize = 64;
/// A write costs much the same for one small block as for many. So after blocks with fewer bytes
/// than this, the thread pauses and lets the next ones gather.
const LARGE_BLOCK_BYTES_MIN: usize = 64 << 10;
/// The pause for each place in the queue. Fewer than 25,000 jobs a second cannot fill the queue
/// during a pause, whatever its size.
const PAUSE_PER_PLACE: Duration = Duration::from_micros(40);
const PAUSE_MAX: Duration = Duration::from_millis(20);

/// A job for the archive's thread.
#[derive(Debug)]
pub enum ArchiveJob {
    Block {
        /// Serves the block until it is stored.
        reader: Arc<BlockReader>,
        block: Arc<ExecutedBlock>,
    },
    Certificate {
        /// Serves the certificate until it is stored.
        reader: Arc<BlockReader>,
        header: Header,
        certificate: Certificate,
    },
    /// A checkpoint. The chain is told when it is durable.
    Checkpoint(CheckpointJob),
}

/// Writes until every chain's thread has ended, or until the checkpoint thread has; that thread
/// reports the reason itself.
///
/// # Errors
/// The first [`StorageFault`].
pub fn run(
    blocks: &dyn BlockStore,
    checkpoints: &Sender<CheckpointJob>,
    jobs: &Receiver<ArchiveJob>,
) -> Result<(), StorageFault> {
    let metrics = measure::ArchiveMetrics::new();
    let pause = pause_for(jobs.capacity());
    while let Ok(first) = jobs.recv() {
        let (mut gathered, mut are_small) = (vec![], true);
        let mut next = Some(first);
        while let Some(job) = next.take() {
            match job {
                ArchiveJob::Block { reader, block } => {
                    are_small &= block.body.len() < LARGE_BLOCK_BYTES_MIN;
                    gathered.push((reader, block));
                }
                ArchiveJob::Certificate { reader, header, certificate } => {
                    put_blocks(blocks, &mut gathered)?;
                    blocks.put_certificate(&header, &certificate)?;
                    reader.certificate_is_stored(header.height);
                }
                ArchiveJob::Checkpoint(job) => {
                    put_blocks(blocks, &mut gathered)?;
                    if checkpoints.send(job).is_err() {
                        return Ok(());
                    }
                }
            }
            if gathered.len() < BLOCKS_PER_WRITE_MAX {
                next = jobs.try_recv().ok();
            }
        }
        put_blocks(blocks, &mut gathered)?;
        metrics.depth(jobs.len());
        if are_small && jobs.is_empty() {
            // Not a wait on the queue: each job would wake the thread.
            thread::sleep(pause);
        }
    }
    Ok(())
}

fn pause_for(queue_places: Option<usize>) -> Duration {
    let places = queue_places.and_then(|places| u32::try_from(places).ok());
    places.map_or(PAUSE_MAX, |places| PAUSE_PER_PLACE.saturating_mul(places).min(PAUSE_MAX))
}

fn put_blocks(
    store: &dyn BlockStore,
    gathered: &mut Vec<(Arc<BlockReader>, Arc<ExecutedBlock>)>,
) -> Result<(), StorageFault> {
    if gathered.is_empty() {
        return Ok(());
    }
    let stored: Vec<_> = gathered
        .iter()
        .map(|(_, block)| StoredBlock {
            header: block.header.clone(),
            body: block.body.clone(),
            outcomes: block.outcomes.to_bytes().into(),
        })
        .collect();
    store.put_blocks(&stored)?;
    for ((reader, block), stored) in gathered.drain(..).zip(stored) {
        if stored.body.len() < LARGE_BLOCK_BYTES_MIN {
            reader.keep_recent(stored);
        }
        let height = block.header.height;
        reader.block_is_stored(height);
        let times = IdTimes::of_executed(&block).map_err(|error| StorageFault::Corrupt {
            what: format!("executed block {height} of chain {}", reader.chain()),
            reason: error.to_string(),
        })?;
        reader.note_ids(height, times);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_queue_gets_a_short_pause() {
        let pauses = [Some(1), Some(100), Some(512), Some(usize::MAX), None].map(pause_for);
        assert_eq!(pauses.map(|it| it.as_micros()), [40, 4_000, 20_000, 20_000, 20_000]);
    }
}
