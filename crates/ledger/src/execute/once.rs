//! The guard against duplicate ids. Every payment and operation passes it, so that no id executes twice.
//!
//! ```text
//! may this chain execute it now? → is its id new? → execute → remember the outcome
//! ```

use tributary_types::{PaymentId, Receipt};

use crate::execute::block::Block;
use crate::ledger::Ledger;
use crate::refusal::{Refusal, is_remembered};
use crate::resharding::Item;
use crate::state::id_window::{Fingerprint, IdLookup};

impl Ledger {
    /// Calls `execute` if the id is new. An id that is known with the same content gets its stored
    /// outcome, marked as a replay.
    ///
    /// `item` names the customers concerned, if any. It is called only after slots have migrated
    /// between chains, to check that no other chain has these customers or has executed the id.
    #[inline(always)]
    pub(crate) fn once(
        &mut self,
        block: &mut Block,
        id: PaymentId,
        content: Fingerprint,
        item: impl FnOnce() -> Option<Item>,
        execute: impl FnOnce(&mut Self, &mut Block) -> Result<Receipt, Refusal>,
    ) -> Receipt {
        if self.core.shape.has_moves()
            && let Some(item) = item()
            && let Err(refusal) = self.core.check_ownership(block, &item)
        {
            return refusal.into();
        }
        let vacancy = match self.core.window.look_up(id, content, block.time) {
            Ok(IdLookup::New(vacancy)) => vacancy,
            Ok(IdLookup::Replay(first)) => return Receipt::repeating(first.code, first.position),
            Err(refusal) => return refusal.into(),
        };
        let receipt = execute(self, block).unwrap_or_else(Receipt::from);
        if is_remembered(receipt.code) {
            self.core.window.insert(id, content, receipt.code, block.position(), vacancy);
        }
        receipt
    }
}
