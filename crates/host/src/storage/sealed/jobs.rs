//! The way of a replica's [`SealedJob`]s to the tasks that do them, and of the answers back.
//!
//! There is one job of each kind at a time, so nothing queues. A new job ends the one before it: a
//! snapshot has replaced the state, and the old job may wait for a page that no peer has any more.

use std::sync::Arc;

use crossbeam_channel::Sender;
use tokio::sync::watch;
use tributary_ledger::sealed::{Read, SealedInfo};
use tributary_replica::store::StorageFault;
use tributary_replica::{Retained, SealedJob};
use tributary_service::Supervisor;

use super::ChainPages;
use crate::chain::Completion;
use crate::history::archive::backfill::blocking;

/// Takes the jobs of one chain. Its tasks end when this is dropped.
#[derive(Default)]
pub struct SealedJobs {
    reads: watch::Sender<(u64, Vec<Read>)>,
    loads: watch::Sender<(u64, Vec<SealedInfo>)>,
    checks: watch::Sender<(u64, Vec<SealedInfo>)>,
    prunes: watch::Sender<Vec<Retained>>,
}

impl SealedJobs {
    /// Starts the tasks. Call it before the first job. Needs a runtime.
    pub fn start(
        &self,
        supervisor: &Supervisor,
        pages: &Arc<ChainPages>,
        done: &Sender<Completion>,
    ) {
        let (chain, shared) = (pages.chain, || (Arc::clone(pages), done.clone()));
        let (pages, done) = shared();
        let read = move |(number, reads)| {
            let (found, done) = (Arc::clone(&pages).read_for_block(reads), done.clone());
            async move { answer(done, Completion::SealedRead(number, found.await?)).await }
        };
        supervisor.task(&format!("sealed-reads-{chain}"), work(self.reads.subscribe(), read));
        let (pages, done) = shared();
        let load = move |(number, wanted)| {
            let (pages, done) = (Arc::clone(&pages), done.clone());
            async move {
                answer(done, Completion::SealedLoaded(number, pages.load(wanted).await?)).await
            }
        };
        supervisor.task(&format!("sealed-loads-{chain}"), work(self.loads.subscribe(), load));
        let (pages, done) = shared();
        let check = move |(number, wanted)| {
            let (pages, done) = (Arc::clone(&pages), done.clone());
            async move {
                pages.check(wanted).await?;
                answer(done, Completion::SealedLoaded(number, Vec::new())).await
            }
        };
        supervisor.task(&format!("sealed-checks-{chain}"), work(self.checks.subscribe(), check));
        let (pages, _) = shared();
        let prune = move |retained: Vec<Retained>| {
            // With the pages it holds a sender to the chain, so a stopped replica waits for it.
            let pages = Arc::clone(&pages);
            blocking(move || pages.store.prune(chain, &retained))
        };
        supervisor.task(&format!("sealed-prunes-{chain}"), work(self.prunes.subscribe(), prune));
    }

    pub fn begin(&self, job: SealedJob) {
        match job {
            SealedJob::Read { number, reads } => drop(self.reads.send_replace((number, reads))),
            SealedJob::Load { number, pages } => drop(self.loads.send_replace((number, pages))),
            SealedJob::Check { number, pages } => drop(self.checks.send_replace((number, pages))),
            SealedJob::Prune(retained) => drop(self.prunes.send_replace(retained)),
        }
    }
}

/// Works on the newest job, until the chain has ended.
async fn work<J: Clone, F: Future<Output = Result<(), StorageFault>>>(
    mut jobs: watch::Receiver<J>,
    run: impl Fn(J) -> F,
) -> Result<(), StorageFault> {
    let mut changed = jobs.changed().await;
    while changed.is_ok() {
        let job = jobs.borrow_and_update().clone();
        changed = tokio::select! {
            changed = jobs.changed() => changed,
            result = run(job) => {
                result?;
                jobs.changed().await
            }
        };
    }
    Ok(())
}

/// The queue has room for every answer that a chain waits for. A lost one would stop the chain, so a
/// full queue is waited for all the same.
async fn answer(done: Sender<Completion>, completion: Completion) -> Result<(), StorageFault> {
    let Err(refused) = done.try_send(completion) else { return Ok(()) };
    blocking(move || {
        if done.send(refused.into_inner()).is_err() {
            tracing::debug!("a chain's thread ended before its sealed pages were read");
        }
        Ok(())
    })
    .await
}
