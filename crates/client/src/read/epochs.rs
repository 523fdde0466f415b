//! The restores of a cluster. After one, the positions of the lost blocks are used again.

use std::sync::{Arc, Mutex, PoisonError};

use futures_util::future::BoxFuture;
use tokio::time::Instant;
use tributary_chain::epoch::Epochs;
use tributary_ledger::EpochsView;
use tributary_ledger::proof::EpochsProof;
use tributary_transport::Backoff;
use tributary_types::ChainId;
use tributary_wire::query::{AnswerValue, Query};

use crate::connect::client::Client;
use crate::errors::AskError;

/// The last answer of any chain. It is empty at first.
#[derive(Default)]
pub(crate) struct KnownEpochs(Mutex<Arc<Epochs>>);

impl Client {
    /// The cluster's restores from a backup. Each has begun an epoch, and has lost the blocks after its
    /// cuts. Routers and nodes of release 0.2 know of none.
    ///
    /// # Errors
    /// [`AskError`] if `chain` does not answer, or still waits for its epoch.
    pub async fn epochs(&self, chain: ChainId) -> Result<Arc<Epochs>, AskError> {
        let known = self.known_epochs().get();
        let found = match self.epochs_view(chain).await {
            Err(AskError::Refused(_)) if known.is_empty() => return Ok(known),
            view => Arc::new(view?.epochs),
        };
        *self.known_epochs().0.lock().unwrap_or_else(PoisonError::into_inner) = Arc::clone(&found);
        Ok(found)
    }

    /// The record with which a proof of a lost block is refused offline. `None` if the cluster was
    /// never restored.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer. Programs of release 0.2 refuse the request.
    pub async fn prove_epochs(&self) -> Result<Option<EpochsProof>, AskError> {
        let hf_chain = self.genesis().hf_chain();
        let EpochsView { epochs, since, .. } = self.epochs_view(hf_chain).await?;
        if epochs.is_empty() {
            return Ok(None);
        }
        let block = self.admin().prove_block(hf_chain, since).await?;
        let block = block.ok_or(AskError::OtherAnswer { asked: "the first block of an epoch" })?;
        Ok(Some(EpochsProof { epochs: epochs.begun, block }))
    }

    /// Repeats `read` until the epochs are the same before and after it. No epoch comes twice, so all
    /// that it has read is then of these epochs.
    pub(crate) async fn within_epochs<T, F>(
        &self,
        chain: ChainId,
        read: impl Fn(Arc<Epochs>) -> F,
    ) -> Result<T, AskError>
    where
        F: Future<Output = Result<T, AskError>>,
    {
        let (mut before, deadline) = (self.known_epochs().get(), Instant::now() + self.deadline());
        for attempt in 0.. {
            let result = read(Arc::clone(&before)).await;
            if matches!(result, Err(AskError::Unreachable { .. } | AskError::Moved(_))) {
                return result;
            }
            let after = self.epochs(chain).await?;
            if after == before {
                return result;
            }
            if attempt > 0 && Instant::now() >= deadline {
                break;
            }
            before = after;
        }
        Err(self.unanswered("the cluster is being restored".to_owned()))
    }

    fn epochs_view(&self, chain: ChainId) -> BoxFuture<'_, Result<EpochsView, AskError>> {
        Box::pin(async move {
            let (deadline, mut backoff) = (Instant::now() + self.deadline(), Backoff::new());
            loop {
                let answer =
                    self.read_as(chain, Query::Epochs, "the epochs", |value| match value {
                        AnswerValue::Epochs(view) => Some(*view),
                        _ => None,
                    });
                let view = answer.await?.value;
                if view.epochs.awaited.is_none() {
                    return Ok(view);
                }
                if Instant::now() >= deadline {
                    return Err(self.unanswered(format!("chain {chain} waits for its epoch")));
                }
                backoff.wait(0, deadline).await;
            }
        })
    }

    fn unanswered(&self, last: String) -> AskError {
        let waited_ms = u64::try_from(self.deadline().as_millis()).unwrap_or(u64::MAX);
        AskError::Unreachable { waited_ms, last }
    }
}

impl KnownEpochs {
    fn get(&self) -> Arc<Epochs> {
        Arc::clone(&self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
