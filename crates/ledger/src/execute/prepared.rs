//! What is calculated for many payments together, before the first of them runs.

use std::slice::from_ref;

use prefetch_index::prefetch_index;
use tributary_chain::terms::{self, PaymentTerms, Purpose, Terms};
use tributary_chain::{Batch, Body};
use tributary_types::Hash;

use crate::ledger::Ledger;
use crate::state::Core;
use crate::terms::KeyTags;

/// The terms of a batch exceed a CPU's cache, so this many take all steps before the next ones.
const PREPARED_TOGETHER: usize = 32;
/// Terms and their keys' buckets are prefetched this many entries before their payment runs.
const TERMS_AHEAD: usize = 4;

/// A body with the tags of its keys, which both [`Ledger::reads_for_prepared`] and
/// [`Ledger::execute_prepared`] need. It holds only for the ledger that prepared it.
#[derive(Debug)]
pub struct PreparedBody<'a> {
    pub(crate) body: &'a Body,
    pub(crate) batches: Vec<PreparedBatch>,
}

/// The lists have an item for each entry of the batch's terms.
#[derive(Debug)]
pub(crate) struct PreparedBatch {
    pub(crate) tags: Vec<KeyTags>,
    contents: Vec<Hash>,
    /// Whether all purposes are [`Purpose::Plain`]. This saves passes over the terms.
    pub(crate) is_plain: bool,
}

/// The terms of one payment.
#[derive(Clone, Copy)]
pub(super) struct PreparedTerms<'a> {
    pub(super) terms: &'a Terms,
    pub(super) tags: &'a KeyTags,
    /// Their [`Terms::content`].
    pub(super) content: &'a Hash,
    /// Whether the proof in a refund's terms holds.
    pub(super) is_proved: bool,
}

impl<'a> PreparedBody<'a> {
    #[must_use]
    pub const fn body(&self) -> &'a Body {
        self.body
    }
}

impl Ledger {
    #[must_use]
    pub fn prepare<'a>(&self, body: &'a Body) -> PreparedBody<'a> {
        PreparedBody {
            body,
            batches: body.batches.iter().map(|it| self.prepare_batch(it)).collect(),
        }
    }

    fn prepare_batch(&self, batch: &Batch) -> PreparedBatch {
        let (count, mut is_plain) = (batch.terms.len(), true);
        let (mut tags, mut contents) = (Vec::with_capacity(count), Vec::with_capacity(count));
        for entries in batch.terms.chunks(PREPARED_TOGETHER) {
            entries.iter().for_each(prefetch_terms);
            contents.extend(terms::contents(entries, &batch.payments));
            self.core.add_tags(batch, entries, &mut tags);
            is_plain &= entries.iter().all(|it| matches!(it.terms.purpose, Purpose::Plain));
        }
        PreparedBatch { tags, contents, is_plain }
    }
}

impl PreparedBatch {
    /// Returns entry `at` of the batch's terms, and prefetches for the following ones.
    #[inline(never)]
    pub(super) fn terms<'a>(
        &'a self,
        core: &Core,
        batch: &'a Batch,
        at: usize,
        is_proved: bool,
    ) -> PreparedTerms<'a> {
        let later = at + TERMS_AHEAD;
        if let Some(entry) = batch.terms.get(later) {
            prefetch_terms(entry);
            prefetch_index(&self.contents, later);
            prefetch_index(&self.tags, later + TERMS_AHEAD);
            core.prefetch_keys(&self.tags[later]);
        }
        let (terms, tags, content) = (&batch.terms[at].terms, &self.tags[at], &self.contents[at]);
        PreparedTerms { terms, tags, content, is_proved }
    }
}

/// These fields lie in different cache lines.
fn prefetch_terms(PaymentTerms { payment, terms }: &PaymentTerms) {
    prefetch_index(from_ref(&terms.key), 0);
    prefetch_index(from_ref(&terms.purpose), 0);
    prefetch_index(from_ref(&terms.document), 0);
    prefetch_index(from_ref(payment), 0);
}
