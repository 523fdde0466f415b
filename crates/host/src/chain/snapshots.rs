//! The chain's side of snapshots: it hands all work on pages to other threads.

use std::sync::Arc;
use std::time::Instant;

use crossbeam_channel::{Receiver, bounded};
use tokio::task::AbortHandle;
use tributary_ledger::Page;
use tributary_replica::{FetchedSnapshot, PeerMessage, SnapshotFetch};
use tributary_transport::limits::{FRAME_BYTES_MAX, LARGE_MESSAGE_BYTES_MAX};
use tributary_types::codec::Decode as _;
use tributary_wire::peer::PeerFrame;

use super::driver::ChainDriver;
use super::input::Completion;
use crate::storage::snapshots::{KeptSnapshots, fetch};

/// What one chain sends and fetches.
#[derive(Debug, Default)]
pub struct Snapshots {
    pub kept: Arc<KeptSnapshots>,
    /// Whether the next checkpoint is to be kept.
    pub(super) keeps_next: bool,
    fetch: Option<RunningFetch>,
}

#[derive(Debug)]
struct RunningFetch {
    from: u16,
    task: AbortHandle,
    result: Receiver<FetchedSnapshot>,
}

impl Drop for RunningFetch {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Snapshots {
    /// Where the checkpoint that is saved now must be kept, if anywhere.
    pub(super) fn take_keeper(&mut self) -> Option<Arc<KeptSnapshots>> {
        std::mem::take(&mut self.keeps_next).then(|| Arc::clone(&self.kept))
    }
}

impl ChainDriver {
    /// Sends a snapshot as the single message of older releases.
    pub(super) fn send_whole_snapshot(&mut self, to: u16, message: PeerMessage) {
        let chain = self.chain;
        if let PeerMessage::Snapshot(snapshot) = &message
            && let Err(sentence) = check_size(&snapshot.pages)
        {
            tracing::error!(%chain, "{} cannot catch up: {sentence}", self.name_of(to));
            // After a failure the replica would copy the state again at once.
            return self.replica.handle_snapshot_sent(to);
        }
        let from = self.validator;
        let frame = move || PeerFrame::encode(chain, from, &message);
        self.outputs.network.send_large(to, frame, self.outputs.completed.clone());
    }

    pub(super) fn fetch_snapshot(&mut self, task: SnapshotFetch) {
        let (from, network) = (task.from, &self.outputs.network);
        let fetched = fetch::run(task.clone(), network.snapshot_parts(from, task.index));
        let ((sender, result), done) = (bounded(1), self.outputs.completed.clone());
        let task = network.spawn(async move {
            if sender.send(fetched.await).is_err()
                || done.try_send(Completion::SnapshotFetched).is_err()
            {
                tracing::debug!("a fetched snapshot is no longer wanted");
            }
        });
        self.outputs.snapshots.fetch = Some(RunningFetch { from, task, result });
    }

    pub(super) fn take_fetched_snapshot(&mut self) {
        let Some(fetch) = &self.outputs.snapshots.fetch else { return };
        let (from, Ok(fetched)) = (fetch.from, fetch.result.try_recv()) else { return };
        if let Err(error) = self.replica.handle_snapshot_fetched(fetched) {
            let peer = format!("{} on chain {}", self.name_of(from), self.chain);
            self.outputs.refusals.note(&peer, &error.to_string());
        }
    }

    /// Call it after a snapshot may have been installed.
    pub(super) fn free_replaced_state(&mut self) {
        let Some(replaced) = self.replica.take_replaced_ledger() else { return };
        let (chain, height) = (self.chain, self.replica.ledger().header().height);
        tracing::info!(%chain, %height, "a snapshot is installed");
        let thread = std::thread::Builder::new().name(format!("snapshot-{chain}"));
        if let Err(error) = thread.spawn(move || drop(replaced)) {
            tracing::warn!(%chain, %error, "the chain's own thread has freed its old state");
        }
    }

    /// Call it a few times a second.
    pub(super) fn inspect_snapshots(&mut self, now: Instant) {
        let snapshots = &mut self.outputs.snapshots;
        snapshots.kept.expire(now);
        snapshots.fetch.take_if(|_| !self.replica.is_fetching_snapshot());
        if snapshots.kept.take_damaged() {
            tracing::error!(chain = %self.chain, "the saved state is damaged: it is saved anew");
            self.replica.handle_checkpoint_damaged();
        }
    }
}

/// Whether the pages fit a single message. The rest of a snapshot fits a frame.
fn check_size(pages: &[Page]) -> Result<(), String> {
    let bytes: usize = pages.iter().map(|page| Page::BYTES_MIN + page.bytes.len()).sum();
    let bytes_max = LARGE_MESSAGE_BYTES_MAX - FRAME_BYTES_MAX;
    if bytes <= bytes_max {
        return Ok(());
    }
    Err(format!(
        "the state has {} MiB, and before version 8 of the rules a snapshot has at most {} MiB: \
         upgrade all nodes, then run `tributary rules upgrade`",
        bytes >> 20,
        bytes_max >> 20
    ))
}

#[cfg(test)]
mod tests {
    use tributary_ledger::PageKey;

    use super::*;

    #[test]
    fn a_state_that_fits_no_message_is_reported_with_the_remedy() {
        let page = Page { key: PageKey { section: 2, number: 0 }, bytes: vec![0; 1 << 20].into() };
        assert_eq!(check_size(&vec![page.clone(); 4_000]), Ok(()));
        let sentence = check_size(&vec![page; 5_000]).unwrap_err();
        assert!(sentence.starts_with("the state has 5000 MiB, and"), "{sentence}");
        assert!(sentence.contains("at most 4088 MiB: upgrade all nodes, then run"), "{sentence}");
    }
}
