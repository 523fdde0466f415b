//! What [`Terms`] add to a payment: idempotency keys, holds, refunds, splits and transactions.
//!
//! [`crate::execute::entry`] looks up the key, and calls the module for the payment's purpose.
//! Exchanges are in [`crate::features::exchange`].

mod cancellations;
mod corrections;
mod holds;
mod issuer_keys;
mod keys;
mod refunds;
mod reversals;
mod splits;
mod state;
mod tags;
mod transactions;

use tributary_chain::Batch;
use tributary_chain::terms::{Purpose, Terms};
use tributary_types::OutcomeCode;
use tributary_types::payment::Payment;

pub use self::holds::{AccountHolds, Hold};
pub(crate) use self::holds::{Approvers, Holds, MovingEscrow};
pub use self::keys::{KeptKey, KeyScope};
pub use self::refunds::{RefundedPayment, refund_account, refund_time};
pub use self::reversals::{reversal_account, reversible};
pub(crate) use self::state::TermsState;
pub(crate) use self::tags::KeyTags;

use crate::execute::movement::Movement;
use crate::execute::prepared::PreparedBatch;
use crate::ledger::ChainState;
use crate::refusal::Refusal;
use crate::sealed::Read;
use crate::state::Core;

impl ChainState {
    /// Checks that the payment's kind fits its accounts, and that this chain executes it.
    fn check_movement(&self, core: &Core, payment: &Payment) -> Result<(), Refusal> {
        match (Movement::of(payment)?, self) {
            // The slot was checked before the id, and a migrated customer keeps its old issuer.
            (Movement::User(_), Self::User(_)) if core.shape.has_moves() => Ok(()),
            (Movement::User(it), Self::User(_)) => it.check_chain(payment, &core.rules),
            (Movement::Hf(it), Self::Hf(_)) => it.check_chain(payment, &core.rules),
            _ => Err(OutcomeCode::WrongChain.into()),
        }
    }
}

impl Core {
    /// Whether the chain's rules have all that these terms ask for.
    #[inline]
    pub(crate) fn supports_terms(&self, terms: &Terms) -> bool {
        let version = &self.rules.version;
        version.has_terms
            && (version.has_key_aliases || !terms.has_key_alias())
            && (version.has_documents || terms.document.is_none())
            && (version.has_signers || terms.joint_signature.is_none())
            && (version.has_compliance || !terms.are_for_policies())
            && (version.has_split_captures || !terms.purpose.is_split_capture())
            && (version.has_escrows || terms.purpose.escrow().is_none())
            && (version.has_exchanges || terms.purpose.exchange().is_none())
            && (version.has_transactions || terms.purpose.transaction().is_none())
            && (version.has_cancellations || terms.cancellation.is_none())
    }

    /// Adds every read of sealed pages that the payments of a batch can need.
    pub(crate) fn add_reads_of(
        &self,
        batch: &Batch,
        prepared: &PreparedBatch,
        reads: &mut Vec<Read>,
    ) {
        for (entry, tags) in batch.terms.iter().zip(&prepared.tags) {
            let is_new =
                tags[0].is_some() && tags.iter().flatten().all(|it| !self.may_be_sealed(*it));
            if is_new && (prepared.is_plain || matches!(entry.terms.purpose, Purpose::Plain)) {
                continue;
            }
            let payment = batch.payments.get(entry.payment as usize).map(|it| it.parse());
            let Some(Ok(payment)) = payment else { continue };
            let (institution, (debit, credit)) = (batch.institution, entry.terms.parties(&payment));
            for hash in entry.terms.key.iter().filter(|_| !is_new).flat_map(|key| key.hashes()) {
                self.add_reads_of_key(&KeyScope { institution, debit, credit, hash }, reads);
            }
            if let Purpose::Refund(refund) = &entry.terms.purpose {
                self.add_reads_of_refund(refund.original.record.parse().ok(), reads);
            }
            if let Some(reversal) = entry.terms.purpose.reversal() {
                self.add_reads_of_reversal(reversal, reads);
            }
            if let Purpose::Exchange(exchange) = &entry.terms.purpose {
                self.add_reads_of_quotes(&exchange.quotes, reads);
                let refunded = exchange.refund.as_ref().and_then(|it| it.original.received());
                self.add_reads_of_refund(refunded, reads);
            }
        }
    }
}
