//! What a chain keeps for payments with terms, and how it changes after their own blocks.

use tributary_chain::terms::Terms;
use tributary_types::payment::Payment;
use tributary_types::{InstitutionId, Link, PaymentId, PaymentRecord, Receipt, TimeMs, canonical};

use super::holds::Holds;
use super::{KeptKey, RefundedPayment};
use crate::collections::expiring::{Entry, ExpiringTable};
use crate::collections::hashed::Hashed;
use crate::collections::index_key::IndexKey;
use crate::execute::block::Block;
use crate::limits::{EXPIRED_PER_BLOCK_MAX, ROWS_MAX};
use crate::refusal::is_remembered;
use crate::resharding::Giving;
use crate::sealed::Sealed;
use crate::state::Core;

#[derive(Debug, Clone)]
pub(crate) struct TermsState {
    pub(crate) keys: ExpiringTable<KeptKey>,
    pub(crate) holds: Holds,
    pub(crate) refunded: ExpiringTable<RefundedPayment>,
    pub(crate) pending: ExpiringTable<PendingTerms>,
    /// This and the next two fields change only from version 8 of the rules on.
    pub(crate) sealed: Sealed,
    /// The group of slots that this chain is about to hand over.
    pub(crate) giving: Hashed<Option<Giving>>,
    /// No [old key of an issuer](super::issuer_keys) is kept beyond this time.
    pub(crate) issuer_keys_until: Hashed<TimeMs>,
}

/// What the final outcome of a pending payment must update.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct PendingTerms {
    id: PaymentId,
    /// A [`KeptKey::tag`].
    key: Option<u128>,
    pub(crate) refund_of: Option<PaymentId>,
}

canonical!(PendingTerms { id: PaymentId, key: Option<u128>, refund_of: Option<PaymentId> });

/// These never expire and take no institution's room: the queues of pending payments limit them.
impl Entry for PendingTerms {
    type Key = u128;
    const COUNT_MAX: usize = ROWS_MAX;

    fn key(&self) -> u128 {
        self.id.get()
    }

    fn time(&self) -> TimeMs {
        TimeMs::new(u64::MAX)
    }

    fn institution(&self) -> InstitutionId {
        InstitutionId::default()
    }
}

impl TermsState {
    pub(crate) fn new(key: IndexKey) -> Self {
        let (keys, holds, refunded, pending) = Default::default();
        let (giving, issuer_keys_until) = (Hashed::new(None), Hashed::new(TimeMs::default()));
        Self { keys, holds, refunded, pending, sealed: Sealed::new(key), giving, issuer_keys_until }
    }

    /// Keeps the key of a payment that was executed, and what its final outcome must update.
    pub(crate) fn remember(
        &mut self,
        id: PaymentId,
        key: Option<KeptKey>,
        terms: &Terms,
        receipt: &Receipt,
    ) {
        if let Some(key) = key.filter(|_| is_remembered(receipt.code)) {
            self.keys.insert(KeptKey { code: receipt.code, ..key });
        }
        if receipt.code.is_pending() {
            let refunded = terms.purpose.refunded().map(|it| *it.record.id_bytes());
            let refund_of = refunded.and_then(|id| PaymentId::from_bytes(id).ok());
            self.pending.insert(PendingTerms { id, key: key.map(|key| key.tag), refund_of });
        }
    }

    /// Number of leaves that the next state root must hash.
    pub(crate) const fn touched(&self) -> usize {
        // The queues of pending payments keep `pending` small. A page is hashed when it is sealed.
        let Self { keys, holds, refunded, pending: _, sealed: _, giving: _, issuer_keys_until: _ } =
            self;
        keys.touched() + holds.table.touched() + holds.escrows.touched() + refunded.touched()
    }
}

impl Core {
    /// Runs at the start of every block, so released money is available in it.
    pub(crate) fn expire_terms(&mut self, time: TimeMs) {
        // Sealed pages and holds follow below. Pending terms end with their payment.
        let TermsState {
            keys,
            refunded,
            holds: _,
            pending: _,
            sealed: _,
            giving: _,
            issuer_keys_until: _,
        } = &mut self.terms;
        keys.expire(time, EXPIRED_PER_BLOCK_MAX);
        let cutoff = self.rules.state.get().refund_cutoff(time);
        refunded.expire(cutoff, EXPIRED_PER_BLOCK_MAX);
        self.expire_sealed(time);
        self.release_due_holds(time);
    }

    /// Records the final outcome of a payment that was pending on this chain.
    pub(crate) fn decide(&mut self, block: &mut Block, payment: &Payment, receipt: Receipt) {
        self.decide_leg(block, payment, payment, receipt);
    }

    /// As [`Core::decide`]. If `payment` is a leg of an exchange, `whole` is what its payer has sent to the payee.
    pub(crate) fn decide_leg(
        &mut self,
        block: &mut Block,
        payment: &Payment,
        whole: &Payment,
        mut receipt: Receipt,
    ) {
        let position = block.late_position();
        self.end_headroom_reservation(payment, receipt.code);
        self.window.update(payment.id, receipt.code, position);
        if let Some(pending) = self.terms.pending.remove(payment.id.get()) {
            // The key may have expired, and belong to another payment by now.
            let key = pending.key.and_then(|tag| self.terms.keys.get_mut(tag));
            if let Some(key) = key.filter(|key| key.id == payment.id) {
                (key.code, key.position) = (receipt.code, position);
            }
            match pending.refund_of {
                Some(original) if !receipt.code.is_committed() => self.free_refund(original, whole),
                Some(original) if receipt.link().is_none() => {
                    receipt.detail = Link::RefundOf(original).to_detail();
                }
                _ => {}
            }
        }
        block.record_late(PaymentRecord::from(payment), receipt);
    }
}
