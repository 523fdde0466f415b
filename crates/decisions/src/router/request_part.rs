//! The part of a request that goes through one batch queue.
//!
//! Each chain has one or more batch queues. This keeps the payments of one
//! payer in order:
//!
//! - All items of one payer on one chain go through the same queue.
//! - A batch of a queue executes only after those that were sent before it and have no result yet.
//! - A part is never split over two batches.
//!
//! So a part gets all its outcomes or none, and a retry does not change the order.
//!
//! A part of nothing but [reserved operations](crate::quotas::are_reserved) has a queue of its own. It
//! can overtake the parts of earlier requests, which may be waiting for the institution's quota.

use std::num::NonZero;

use tributary_chain::Operation;
use tributary_chain::batch::OwnerSignature;
use tributary_chain::terms::{self, PaymentTerms, TermsSummary};
use tributary_types::{AccountId, ChainId, Decode as _, Encode as _, PaymentRecord};

/// Identifies a batch queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct QueueId {
    pub chain: ChainId,
    /// From 0; less than the number of queues of the chain.
    pub number: u8,
}

/// The items of one request that go through one batch queue, in order: either operations or
/// payments. Only a batch, which joins the parts of many requests, can have both.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RequestPart {
    pub operations: Vec<Operation>,
    pub payments: Vec<PaymentRecord>,
    /// Each names its payment by the index in `payments`.
    pub owner_signatures: Vec<OwnerSignature>,
    /// Each names its payment by the index in `payments`.
    pub terms: Vec<PaymentTerms>,
}

/// What a batch queue asks about a part. It is found once, when the part is queued.
#[derive(Debug, Clone, Copy)]
pub struct PartSummary {
    /// Size of the items in a batch, in canonical bytes.
    pub bytes: usize,
    pub terms: TermsSummary,
}

impl RequestPart {
    #[must_use]
    pub fn item_count(&self) -> usize {
        self.operations.len() + self.payments.len()
    }

    /// Size of the items in a batch, in canonical bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.summary().bytes
    }

    #[must_use]
    pub fn payments_and_legs(&self) -> usize {
        self.payments.len() + terms::further_legs(&self.terms)
    }

    #[must_use]
    pub fn summary(&self) -> PartSummary {
        let operations: usize = self.operations.iter().map(|it| it.to_bytes().len()).sum();
        let terms = TermsSummary::of(&self.terms, self.payments.len());
        let bytes = operations
            + self.payments.len() * PaymentRecord::BYTES
            + self.owner_signatures.len() * OwnerSignature::BYTES_MIN
            + terms.bytes_max;
        PartSummary { bytes, terms }
    }

    #[must_use]
    pub fn has_key_aliases(&self) -> bool {
        self.terms.iter().any(|entry| entry.terms.has_key_alias())
    }

    /// Call this only if the chain keeps no idempotency keys. Otherwise use [`crate::key_aliases::remove`].
    pub fn remove_key_aliases(&mut self) {
        self.terms.iter_mut().for_each(|entry| entry.terms.remove_key_alias());
    }

    /// Whether a node may refuse a whole batch because of this part. It then gets a batch of its own.
    /// The flags tell what the chain's rules are known to have.
    #[must_use]
    pub fn must_go_alone(&self, takes_terms: bool, has_version_8: bool) -> bool {
        !self.terms.is_empty() && !takes_terms
            || !has_version_8 && terms::need_version_8(&self.terms)
            || self.operations.iter().any(|it| !it.action.is_of_first_release())
    }
}

/// A part, and the position of its items in the request.
#[derive(Debug, Default)]
pub struct RoutedPart {
    pub part: RequestPart,
    /// For each item of the part: its index in the request.
    pub items: Vec<usize>,
}

impl QueueId {
    /// The queue for everything that `account` pays, and for all operations on it.
    /// `queues_per_chain` is the number of queues of the chain.
    #[must_use]
    pub fn of(chain: ChainId, account: AccountId, queues_per_chain: NonZero<u8>) -> Self {
        // The lowest byte of the account's serial number. It is spread evenly, whether the serial
        // number is a hash or a counter.
        let number = account.get().to_le_bytes()[0] % queues_per_chain;
        Self { chain, number }
    }
}

/// Converts a payment index to the type that [`OwnerSignature`] has.
#[must_use]
pub fn payment_index(index: usize) -> u32 {
    u32::try_from(index).expect("requests and batches are limited far below 2^32 items")
}
