//! Batches that the caller signs itself. The router forwards them as they are.

use bytes::Bytes;
use tributary_chain::batch::BATCH_PAYMENTS_MAX;
use tributary_chain::{Batch, SealedBatch};
use tributary_decisions::sdk::undecided::{ResultWithCause, Undecided, without_causes};
use tributary_keys::{DeviceError, Signer};
use tributary_ledger::outcome::subjects_of;
use tributary_routing::{RouteError, route};
use tributary_types::{OutcomeCode, PaymentId, SigningKey, TimeMs};
use tributary_wire::router::{Outcome, RouterRequest};
use tributary_wire::{Canonical, encode};

use crate::pay::submit::split;
use crate::{Client, ItemResult, PaymentDraft};

/// How long a refused batch waits for the new route table.
const SHAPE_WAIT: std::time::Duration = std::time::Duration::from_secs(1);

/// Why [`Client::sign_batches_with`] has made no batches. Nothing was submitted.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SignBatchesError {
    /// No chain executes one of the payments.
    #[error(transparent)]
    Route(#[from] RouteError),
    /// The device has not signed.
    #[error(transparent)]
    Device(#[from] DeviceError),
}

/// # Batches that the caller signs
impl Client {
    /// Groups payments by the chain that executes them, and signs them in batches for
    /// [`Client::submit_batch`]. The payments of one chain keep their order.
    ///
    /// # Errors
    /// [`RouteError`] for a payment that no chain executes.
    pub fn sign_batches(
        &self,
        key: &SigningKey,
        drafts: &[PaymentDraft],
    ) -> Result<Vec<Batch>, RouteError> {
        let batches = self.unsigned_batches(drafts)?.into_iter();
        Ok(batches.map(|batch| batch.signed(self.cluster(), key)).collect())
    }

    /// Like [`Client::sign_batches`], with a key that can be in a device.
    ///
    /// # Errors
    /// [`SignBatchesError`].
    pub async fn sign_batches_with(
        &self,
        signer: &Signer,
        drafts: &[PaymentDraft],
    ) -> Result<Vec<Batch>, SignBatchesError> {
        let mut batches = self.unsigned_batches(drafts)?;
        for batch in &mut batches {
            batch.key = signer.public();
            batch.signature = signer.sign(&batch.signing_hash(self.cluster())).await?;
        }
        Ok(batches)
    }

    fn unsigned_batches(&self, drafts: &[PaymentDraft]) -> Result<Vec<Batch>, RouteError> {
        let routes = &self.known_shape().routes;
        let mut by_chain = std::collections::BTreeMap::<_, Vec<&PaymentDraft>>::new();
        for draft in drafts {
            by_chain.entry(route(draft.payment(), routes)?).or_default().push(draft);
        }
        let mut batches = Vec::new();
        for (chain, drafts) in by_chain {
            for part in drafts.chunks(BATCH_PAYMENTS_MAX) {
                let (payments, owner_signatures) = split(part.iter().copied());
                let empty = Batch::empty(chain, self.institution());
                batches.push(Batch { payments, owner_signatures, ..empty });
            }
        }
        Ok(batches)
    }

    /// Submits a batch that the caller has signed. Returns one result per operation, then one per
    /// payment. If any item has no definite answer, the whole batch is submitted again.
    ///
    /// The router forwards the batch as it is. This costs the router less than collecting and
    /// signing single payments. But it cannot send payments after a slot that moves. They are
    /// refused as `moved`: submit them again with [`Client::submit`], under the same ids. Do the same with
    /// payments that end as `no_headroom` [behind another](crate::Detail::BehindAnother).
    #[must_use = "each result can be a refusal"]
    pub async fn submit_batch(&self, batch: &Batch) -> Vec<ItemResult> {
        without_causes(self.submit_batch_with_causes(batch).await)
    }

    /// As [`Client::submit_batch`], with the results of [`Client::submit_with_causes`].
    #[must_use = "each result can be a refusal"]
    pub async fn submit_batch_with_causes(&self, batch: &Batch) -> Vec<ResultWithCause> {
        let request = encode_batch(batch);
        let mut results = self
            .submit_rounds(
                times_in(batch),
                None,
                |_| request.clone(),
                |_| None,
                Undecided::finish_with_causes,
            )
            .await;
        if self.checks_proofs {
            let subjects: Vec<_> = subjects_of(batch).collect();
            Box::pin(self.check_receipts(&subjects, &mut results)).await;
        }
        let is_moved = |it: &Outcome| it.receipt.code == OutcomeCode::Moved;
        if self.retries() && results.iter().flatten().any(is_moved) {
            // Refresh the route table for later batches. After a failure, their `moved` triggers
            // this again.
            _ = self.with_deadline(SHAPE_WAIT).admin().prove_shape().await;
        }
        results
    }
}

/// The time in the id of each operation, then of each payment.
fn times_in(batch: &Batch) -> Vec<TimeMs> {
    let operations = batch.operations.iter().map(|operation| operation.id.time());
    let payments = batch.payments.iter().map(|record| {
        // The chain refuses an invalid id as malformed, whatever the time.
        PaymentId::from_bytes(*record.id_bytes()).map_or(TimeMs::default(), |id| id.time())
    });
    operations.chain(payments).collect()
}

fn encode_batch(batch: &Batch) -> Bytes {
    encode(&RouterRequest::Forward(Canonical(SealedBatch::from(batch)))).into()
}
