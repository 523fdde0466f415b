//! Saves checkpoints on a thread of its own, so that the archive goes on meanwhile.
//!
//! Saving one takes a good part of a second. A node that catches up executes more blocks in that
//! time than the archive's queue holds. When that queue is full, the chain's thread waits and takes
//! no inputs.

use std::sync::Arc;
use std::time::Instant;

use crossbeam_channel::{Receiver, Sender};
use tributary_replica::store::{Checkpoint, CheckpointStore as _, StorageFault};
use tributary_storage::{Checkpoints, SealedPages};

use crate::chain::Completion;
use crate::node::{measure, priority};
use crate::storage::snapshots::KeptSnapshots;

/// A checkpoint to save. All blocks up to it are stored.
#[derive(Debug)]
pub struct CheckpointJob {
    pub checkpoint: Checkpoint,
    /// Whether it has the whole state.
    pub complete: bool,
    /// Keeps it as a snapshot.
    pub keeper: Option<Arc<KeptSnapshots>>,
    /// Tells the chain when the checkpoint is durable.
    pub done: Sender<Completion>,
}

/// Saves checkpoints until the archive's thread has ended. Their sealed pages go to `sealed` first.
///
/// # Errors
/// The first [`StorageFault`].
pub fn run(
    mut store: Checkpoints,
    sealed: &SealedPages,
    jobs: &Receiver<CheckpointJob>,
) -> Result<(), StorageFault> {
    priority::lower_by(priority::CHECKPOINTS);
    while let Ok(CheckpointJob { mut checkpoint, complete, keeper, done }) = jobs.recv() {
        let started = Instant::now();
        sealed.take_from(checkpoint.header.chain, &mut checkpoint.pages)?;
        store.save(checkpoint.header.chain, &checkpoint, complete)?;
        if let Some(keeper) = keeper {
            keeper.insert(checkpoint.index, store.keep(checkpoint.header.chain)?);
        }
        measure::checkpointed(&checkpoint, started.elapsed());
        if done.send(Completion::Checkpointed(checkpoint.index)).is_err() {
            tracing::debug!("a chain's thread ended before its checkpoint was saved");
        }
    }
    Ok(())
}
