//! What is calculated for many payments together, before the first of them runs.

use tributary_chain::Body;
use tributary_chain::terms::Terms;
use tributary_types::Hash;

use crate::ledger::Ledger;
use crate::terms::KeyTags;

/// A body with the tags of its keys, which both [`Ledger::reads_for_prepared`] and
/// [`Ledger::execute_prepared`] need. It holds only for the ledger that prepared it.
#[derive(Debug)]
pub struct PreparedBody<'a> {
    pub(crate) body: &'a Body,
    /// For each batch.
    pub(crate) tags: Vec<Vec<KeyTags>>,
}

/// The terms of one payment.
#[derive(Clone, Copy)]
pub(super) struct PreparedTerms<'a> {
    pub(super) payment: u32,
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
        PreparedBody { body, tags: body.batches.iter().map(|it| self.core.tags_of(it)).collect() }
    }
}
