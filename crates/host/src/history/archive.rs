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
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, Sender};
use tributary_chain::{Certificate, Header};
use tributary_replica::ExecutedBlock;
use tributary_replica::store::{BlockStore, StorageFault, StoredBlock};
use tributary_types::Encode as _;

use crate::history::archive::blocks::BlockReader;
use crate::history::archive::checkpoints::CheckpointJob;
use crate::history::archive::id_times::IdTimes;
use crate::node::measure;

/// Most jobs taken from the queue at a time. Their blocks are stored in one write.
const JOBS_PER_ROUND_MAX: usize = 64;
/// A write costs much the same for one small block as for many. So after blocks with fewer bytes
/// than this, the thread pauses and lets the next ones gather.
const LARGE_BLOCK_BYTES_MIN: usize = 64 << 10;
/// The pause for each place in the queue. Fewer than 25,000 jobs a second cannot fill the queue
/// during a pause, whatever its size.
const PAUSE_PER_PLACE: Duration = Duration::from_micros(40);
const PAUSE_MAX: Duration = Duration::from_millis(20);
/// A queue fills slowly if it has more than this many places for each job that came during a pause.
const SLOW_PLACES_PER_JOB: usize = 16;
/// Such a queue gets this many further pauses.
const SLOW_PAUSES: u32 = 2;
/// Large blocks should leave memory soon, so pauses stay short for this long after one.
const SHORT_PAUSES_TIME: Duration = Duration::from_secs(1);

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
    let slow_jobs = 1..jobs.capacity().unwrap_or(usize::MAX) / SLOW_PLACES_PER_JOB;
    let mut last_large = Instant::now();
    while let Ok(first) = jobs.recv() {
        let (mut gathered, mut certificates, mut checkpoint) = (vec![], vec![], None);
        for job in std::iter::once(first).chain(jobs.try_iter()).take(JOBS_PER_ROUND_MAX) {
            match job {
                ArchiveJob::Block { reader, block } => gathered.push((reader, block)),
                ArchiveJob::Certificate { reader, header, certificate } => {
                    certificates.push((reader, header, certificate));
                }
                ArchiveJob::Checkpoint(job) => {
                    checkpoint = Some(job);
                    break;
                }
            }
        }
        let are_small = gathered.iter().all(|(_, it)| it.body.len() < LARGE_BLOCK_BYTES_MIN);
        put_blocks(blocks, gathered)?;
        for (reader, header, certificate) in certificates {
            blocks.put_certificate(&header, &certificate)?;
            reader.certificate_is_stored(header.height);
        }
        if checkpoint.is_some_and(|job| checkpoints.send(job).is_err()) {
            return Ok(());
        }
        metrics.depth(jobs.len());
        if !are_small {
            last_large = Instant::now();
        } else if jobs.is_empty() {
            // Not a wait on the queue: each job would wake the thread.
            thread::sleep(pause);
            if slow_jobs.contains(&jobs.len()) && last_large.elapsed() >= SHORT_PAUSES_TIME {
                thread::sleep(pause * SLOW_PAUSES);
            }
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
    gathered: Vec<(Arc<BlockReader>, Arc<ExecutedBlock>)>,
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
    for ((reader, block), stored) in gathered.into_iter().zip(stored) {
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
