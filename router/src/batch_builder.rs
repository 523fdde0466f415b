//! Joins the parts of many requests into one signed batch, and gives each its outcomes.

use std::collections::BTreeSet;
use std::iter::from_fn;
use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, oneshot};
use tributary_chain::Batch;
use tributary_chain::batch::{
    BATCH_OPERATIONS_MAX, BATCH_PAYMENTS_MAX, BATCH_TERMS_BYTES_MAX, OwnerSignature,
};
use tributary_chain::terms::PaymentTerms;
use tributary_decisions::router::request_part::{PartSummary, RequestPart, payment_index};
use tributary_routing::routing_account;
use tributary_types::{AccountId, ChainId};
use tributary_wire::BatchOutcomes;
use tributary_wire::router::RouterError;

use crate::batch_queue::{PartResult, Signer, Urgency};
use crate::part_outcomes::PartOutcomes;

/// Most canonical bytes of a batch that joins several requests. This is less than a node accepts: a
/// node refuses a batch as a whole, so one large request would fail all others in it. A single
/// request above this limit gets a batch of its own, and the node decides.
const BATCH_BYTES_MAX: usize = 3 << 20;

/// A part that waits for its batch.
pub(crate) struct QueuedPart {
    pub part: RequestPart,
    pub urgency: Urgency,
    pub summary: PartSummary,
    pub result_sender: oneshot::Sender<PartResult>,
    /// The part's share of the queue's capacity, held until it has its outcomes.
    pub permit: OwnedSemaphorePermit,
}

/// The next batch.
#[derive(Default)]
pub(crate) struct BatchBuilder {
    /// The items of all parts.
    pub joined: RequestPart,
    pub parts: Vec<BatchedPart>,
    /// How many payments `joined` has, counting each leg as one.
    payments_and_legs: usize,
    terms_bytes: usize,
    /// Canonical bytes of `joined`.
    pub bytes: usize,
    pub is_urgent: bool,
    pub needed_version: u64,
}

/// What is left of a part once its items are in `joined`.
pub(crate) struct BatchedPart {
    /// Number of its operations.
    operations: usize,
    /// Number of its payments.
    payments: usize,
    result_sender: oneshot::Sender<PartResult>,
    permit: OwnedSemaphorePermit,
}

impl BatchBuilder {
    /// Whether one more payment fits.
    pub fn has_room(&self) -> bool {
        self.payments_and_legs < BATCH_PAYMENTS_MAX && self.bytes < BATCH_BYTES_MAX
    }

    pub fn has_room_for(
        &self,
        part: &RequestPart,
        PartSummary { bytes, terms }: PartSummary,
    ) -> bool {
        self.joined.operations.len() + part.operations.len() <= BATCH_OPERATIONS_MAX
            && self.payments_and_legs + part.payments.len() + terms.further_legs
                <= BATCH_PAYMENTS_MAX
            && self.terms_bytes + terms.bytes_max <= BATCH_TERMS_BYTES_MAX
            && self.bytes + bytes <= BATCH_BYTES_MAX
    }

    pub fn add(&mut self, queued: QueuedPart) {
        let QueuedPart { part, urgency, summary, result_sender, permit } = queued;
        if result_sender.is_closed() {
            // The request was cancelled, and its part was not sent yet.
            return;
        }
        let (operations, payments) = (part.operations.len(), part.payments.len());
        self.is_urgent |= urgency == Urgency::EndsPause;
        self.needed_version = self.needed_version.max(summary.terms.needed_version);
        self.bytes += summary.bytes;
        self.terms_bytes += summary.terms.bytes_max;
        self.payments_and_legs += payments + summary.terms.further_legs;
        if self.parts.is_empty() {
            self.joined = part;
        } else {
            let before = payment_index(self.joined.payments.len());
            let shifted =
                |it: OwnerSignature| OwnerSignature { payment: before + it.payment, ..it };
            self.joined.owner_signatures.extend(part.owner_signatures.into_iter().map(shifted));
            let shifted = |it: PaymentTerms| PaymentTerms { payment: before + it.payment, ..it };
            self.joined.terms.extend(part.terms.into_iter().map(shifted));
            self.joined.operations.extend(part.operations);
            self.joined.payments.extend(part.payments);
        }
        self.parts.push(BatchedPart { operations, payments, result_sender, permit });
    }

    /// Gives every part this error, and sends nothing.
    pub fn fail(self, error: RouterError) {
        distribute(self.parts, Err(error));
    }

    /// Gives this error to the parts that use these accounts, and to later parts that would overtake a
    /// failed one with the same payer. The other parts stay.
    pub fn fail_accounts(&mut self, mut blocked: BTreeSet<AccountId>, error: &RouterError) {
        let Self { joined, parts, .. } = std::mem::take(self);
        let mut operations = joined.operations.into_iter();
        let mut signatures = joined.owner_signatures.into_iter().peekable();
        let (mut terms, mut end) = (joined.terms.into_iter().peekable(), 0);
        for batched in parts {
            let start = end;
            end += payment_index(batched.payments);
            let part = RequestPart {
                operations: operations.by_ref().take(batched.operations).collect(),
                payments: joined.payments[start as usize..end as usize].to_vec(),
                owner_signatures: from_fn(|| signatures.next_if(|it| it.payment < end))
                    .map(|it| OwnerSignature { payment: it.payment - start, ..it })
                    .collect(),
                terms: from_fn(|| terms.next_if(|it| it.payment < end))
                    .map(|it| PaymentTerms { payment: it.payment - start, ..it })
                    .collect(),
            };
            let payments = part.payments.iter().filter_map(|it| it.parse().ok());
            let accounts: BTreeSet<_> = payments
                .flat_map(|it| [it.debit, routing_account(it.debit, it.credit)])
                .chain(
                    part.terms
                        .iter()
                        .filter_map(|it| Some(it.terms.purpose.transaction()?.account)),
                )
                .chain(part.operations.iter().filter_map(|it| it.action.user()))
                .collect();
            if accounts.is_disjoint(&blocked) {
                let BatchedPart { result_sender, permit, .. } = batched;
                let (summary, urgency) = (part.summary(), Urgency::MayWait);
                self.add(QueuedPart { part, urgency, summary, result_sender, permit });
            } else {
                blocked.extend(accounts);
                distribute(vec![batched], Err(error.clone()));
            }
        }
    }

    /// Signs the batch. Returns `None` if no part is left, or if signing fails, which fails every part.
    pub async fn sign(self, chain: ChainId, signer: &Signer) -> Option<(Batch, Vec<BatchedPart>)> {
        let Self { joined, parts, .. } = self;
        if parts.is_empty() {
            return None;
        }
        let RequestPart { operations, payments, owner_signatures, terms } = joined;
        let in_use = signer.key_in_use();
        let (key, empty) = (in_use.public(), Batch::empty(chain, signer.institution));
        let batch = Batch { key, operations, payments, owner_signatures, terms, ..empty };
        match in_use.sign(&batch.signing_hash(&signer.cluster)).await {
            Ok(signature) => Some((Batch { signature, ..batch }, parts)),
            Err(error) => {
                distribute(parts, Err(RouterError::unsigned(&error)));
                None
            }
        }
    }
}

/// Gives every request its outcomes. Those of all operations come first.
pub(crate) fn distribute(parts: Vec<BatchedPart>, result: Result<BatchOutcomes, RouterError>) {
    let result = result.map(Arc::new);
    let (mut next_operation, mut next_payment) = (0, parts.iter().map(|it| it.operations).sum());
    for BatchedPart { operations, payments, result_sender, permit } in parts {
        let operations = next_operation..next_operation + operations;
        let payments = next_payment..next_payment + payments;
        (next_operation, next_payment) = (operations.end, payments.end);
        let part_result = match &result {
            Ok(batch) => Ok(PartOutcomes { batch: Arc::clone(batch), operations, payments }),
            Err(error) => Err(error.clone()),
        };
        drop(permit);
        // The request may be cancelled by now. The outcome is in the block all the same.
        drop(result_sender.send(part_result));
    }
}
