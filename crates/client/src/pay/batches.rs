//! Batches that the caller signs itself. The router forwards them as they are.

use bytes::Bytes;
use tributary_chain::batch::BATCH_PAYMENTS_MAX;
use tributary_chain::terms::{self, PaymentTerms, Terms};
use tributary_chain::{Batch, SealedBatch};
use tributary_decisions::sdk::undecided::{ResultWithCause, Undecided, without_causes};
use tributary_keys::{DeviceError, Signer};
use tributary_ledger::is_remembered;
use tributary_ledger::outcome::subjects_of;
use tributary_routing::{RouteError, route, route_account};
use tributary_types::{OutcomeCode, PaymentId, Signature, SigningKey, TimeMs};
use tributary_wire::router::{Outcome, RouterRequest};
use tributary_wire::{Canonical, encode};

use crate::pay::submit::{fitting_together, split};
use crate::{Client, ItemError, ItemResult, OnNoHeadroom, Payment, PaymentDraft, Submittable};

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
        self.sign_requests(key, drafts)
    }

    /// Like [`Client::sign_batches`], for requests with idempotency keys or other terms. Submit the
    /// batches with [`Client::submit_batch_with_fallback`], those of one chain one after the other.
    ///
    /// # Errors
    /// [`RouteError`] for a payment that no chain executes.
    pub fn sign_requests(
        &self,
        key: &SigningKey,
        requests: &[impl Submittable],
    ) -> Result<Vec<Batch>, RouteError> {
        let batches = self.unsigned_batches(requests)?.into_iter();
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
        self.sign_requests_with(signer, drafts).await
    }

    /// Like [`Client::sign_requests`], with a key that can be in a device.
    ///
    /// # Errors
    /// [`SignBatchesError`].
    pub async fn sign_requests_with(
        &self,
        signer: &Signer,
        requests: &[impl Submittable],
    ) -> Result<Vec<Batch>, SignBatchesError> {
        let mut batches = self.unsigned_batches(requests)?;
        for batch in &mut batches {
            batch.key = signer.public();
            batch.signature = signer.sign(&batch.signing_hash(self.cluster())).await?;
        }
        Ok(batches)
    }

    fn unsigned_batches(&self, requests: &[impl Submittable]) -> Result<Vec<Batch>, RouteError> {
        let routes = &self.known_shape().routes;
        let mut by_chain = std::collections::BTreeMap::<_, Vec<_>>::new();
        for request in requests {
            let (payment, terms, _) = request.parts();
            let chain = match terms.and_then(|it| it.purpose.transaction()) {
                Some(transaction) => route_account(transaction.account, routes),
                None => route(payment, routes)?,
            };
            by_chain.entry(chain).or_default().push(request);
        }
        let mut batches = Vec::new();
        for (chain, requests) in by_chain {
            for part in requests.chunks(fitting_together(&requests, BATCH_PAYMENTS_MAX)) {
                let (payments, owner_signatures) = split(part.iter());
                let given = (0..).zip(part).filter_map(|(index, it)| Some((index, it.parts().1?)));
                let mut terms = Vec::with_capacity(given.clone().count());
                terms
                    .extend(given.map(|(payment, it)| PaymentTerms { payment, terms: it.clone() }));
                let empty = Batch::empty(chain, self.institution());
                batches.push(Batch { payments, owner_signatures, terms, ..empty });
            }
        }
        Ok(batches)
    }

    /// As [`Client::submit_batch_with_causes`]. Payments that need the router then go through
    /// [`Client::submit`], under the same ids and with a new deadline:
    ///
    /// - those that are `moved` or lack headroom;
    /// - all, if a batch with [aliases](crate::Key::with_alias) or refunds is refused as a whole, as
    ///   older routers and rules can do.
    #[must_use = "each result can be a refusal"]
    pub async fn submit_batch_with_fallback(&self, batch: &Batch) -> Vec<ResultWithCause> {
        let mut results =
            self.on_no_headroom(OnNoHeadroom::Return).submit_batch_with_causes(batch).await;
        let (places, again): (Vec<_>, Vec<_>) = payments_for_router(batch, &mut results).unzip();
        if !again.is_empty() && self.retries() {
            for (first, second) in
                places.into_iter().zip(Box::pin(self.submit_with_causes(&again)).await)
            {
                // A dishonest validator can still execute the batch, until the chain stores an outcome.
                let is_in_doubt = first.as_ref().is_err_and(|it| it.passing_cause.is_some());
                if !is_in_doubt || second.as_ref().is_ok_and(|it| is_remembered(it.receipt.code)) {
                    *first = second;
                }
            }
        }
        results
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

struct BatchPayment<'a>(Payment, Option<&'a Terms>, Option<&'a Signature>);

impl Submittable for BatchPayment<'_> {
    fn parts(&self) -> (&Payment, Option<&Terms>, Option<&Signature>) {
        (&self.0, self.1, self.2)
    }
}

/// The payments that [`Client::submit_batch_with_fallback`] submits again, with their results so far.
fn payments_for_router<'a>(
    batch: &'a Batch,
    results: &'a mut [ResultWithCause],
) -> impl Iterator<Item = (&'a mut ResultWithCause, BatchPayment<'a>)> {
    let is_refused = |result: &ResultWithCause| {
        result.as_ref().is_err_and(|it| matches!(it.error, ItemError::Refused(_)))
    };
    let takes_all = results.iter().all(is_refused)
        && batch
            .terms
            .iter()
            .any(|it| it.terms.has_key_alias() || it.terms.purpose.refunded().is_some());
    (0_u32..).zip(&mut results[batch.operations.len()..]).filter_map(move |(index, result)| {
        let code = result.as_ref().map_or_else(|it| it.code(), |it| Some(it.receipt.code));
        if !takes_all && !matches!(code, Some(OutcomeCode::Moved | OutcomeCode::NoHeadroom)) {
            return None;
        }
        let payment = batch.payments[index as usize].parse().ok()?;
        Some((
            result,
            BatchPayment(payment, terms::find(&batch.terms, index), batch.owner_signature(index)),
        ))
    })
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
