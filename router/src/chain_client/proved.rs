//! Sends a batch to a chain whose replies must prove themselves. [`Submission`] decides.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use tributary_chain::Batch;
use tributary_decisions::reads::chain_trust::ChainTrust;
use tributary_decisions::router::proved_batch::{ChainView, ReplyError};
use tributary_decisions::router::submission::{Ask, BatchHistory, Step, Submission};
use tributary_transport::{PeerLink, RefusalLog, RequestError};
use tributary_wire::node::{NodeError, NodeReply, NodeRequestOf, Submitted};
use tributary_wire::router::RouterError;
use tributary_wire::witness::Committee;
use tributary_wire::{Canonical, decode, encode};

use super::{Aliases, BATCH_TIMEOUT_MS, BatchRef, ChainClient};
use crate::metric;

/// What the proved batches of one chain share.
#[derive(Debug, Default)]
pub(super) struct ProvedBatches {
    history: Mutex<BatchHistory>,
    required: Mutex<Vec<u16>>,
    log: RefusalLog,
}

impl ChainClient {
    /// Receipts and answers count only once these validators have signed or confirmed them.
    pub fn set_required_signers(&self, validators: Vec<u16>) {
        *lock(&self.proved.required) = validators;
    }

    pub(super) fn required_signers(&self) -> Vec<u16> {
        lock(&self.proved.required).clone()
    }

    /// Returns when the chain's replies need proofs, which may be never.
    pub(super) async fn proofs_needed(&self) -> Arc<Committee> {
        let mut trust = self.watch_trust();
        loop {
            if let ChainTrust::Proofs(committee) = &*trust.borrow_and_update() {
                return Arc::clone(committee);
            }
            // The sender lives as long as `self`.
            _ = trust.changed().await;
        }
    }

    /// The time limit counts from `begin`.
    pub(super) async fn submit_proved(
        &self,
        batch: Arc<Batch>,
        aliases: Aliases,
        mut committee: Arc<Committee>,
        begin: Instant,
    ) -> Result<Submitted, RouterError> {
        let (history, required) = (&self.proved.history, self.required_signers());
        let time_limit = Duration::from_millis(BATCH_TIMEOUT_MS);
        let mut submission = Submission::new(Arc::clone(&batch), *lock(history), time_limit);
        let (mut trust, mut leaders) = (self.watch_trust(), self.watch_leader());
        let (mut open, mut replied, mut is_watched) = (JoinSet::new(), None, false);
        loop {
            if let ChainTrust::Proofs(newest) = &*trust.borrow_and_update() {
                committee = Arc::clone(newest);
            }
            let (cluster, chain, leader) = (self.cluster(), self.id, *leaders.borrow_and_update());
            let view =
                ChainView { cluster, chain, committee: &committee, leader, required: &required };
            if let Some((asked, reply)) = replied.take()
                && let Err(error) = submission.handle_reply(asked, reply, view, begin.elapsed())
            {
                self.note_refused_reply(asked.0, &error);
            }
            let step = submission.poll(view, &mut lock(history), begin.elapsed());
            match step {
                Step::Send(validator, ask) => {
                    if aliases == Aliases::Removed && matches!(ask, Ask::Submit(_)) {
                        self.check_resend().await?;
                    }
                    if matches!(ask, Ask::Submit(Some(_)))
                        && !std::mem::replace(&mut is_watched, true)
                    {
                        metric::watched(chain);
                    }
                    let request = encode(&match ask {
                        Ask::Submit(watch_above) => NodeRequestOf::SubmitProved {
                            batch: Canonical(BatchRef(&*batch)),
                            watch_above,
                        },
                        Ask::Confirm(first) => NodeRequestOf::ConfirmBatch { chain, first },
                    });
                    let link = self.connected_link(validator);
                    open.spawn(async move { ((validator, ask), call(link, request).await) });
                }
                Step::WaitUntil(time) => tokio::select! {
                    Some(ended) = open.join_next() => {
                        replied = Some(ended.map_err(|it| RouterError::OutcomeUnknown(it.to_string()))?);
                    }
                    () = sleep_until(begin + time) => {}
                    _ = trust.changed() => {}
                    _ = leaders.changed() => {}
                },
                Step::Finish(result) => return result,
            }
        }
    }

    fn note_refused_reply(&self, validator: u16, error: &ReplyError) {
        if *error != ReplyError::UnknownValidators {
            metric::refused_receipts(self.id, validator);
            let peer = format!("validator {validator} of chain {}", self.id);
            self.proved.log.warn(&peer, &error.to_string());
        }
    }
}

async fn call(link: Option<PeerLink>, request: Vec<u8>) -> NodeReply {
    let unavailable = |reason| NodeReply::Error(NodeError::Unavailable(reason));
    let Some(link) = link else { return unavailable("it is not connected".to_owned()) };
    match link.request(request).await {
        Ok(bytes) => decode(&bytes).unwrap_or_else(|error| unavailable(error.to_string())),
        Err(RequestError::Refused(reason)) => NodeReply::Error(NodeError::Refused(reason)),
        Err(error) => unavailable(error.to_string()),
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
