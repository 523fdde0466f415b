//! Holds in escrow, and the approvals of their captures and voids.

use tributary_chain::record::DocumentFingerprint;
use tributary_chain::terms::{Escrow, EscrowHold, Purpose, Terms};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Domain, InstitutionId, PaymentId};

use super::has_version_9;
use crate::context::Context;
use crate::orders::Order;
use crate::workload::Workload;

impl Workload {
    /// One id in three is for an escrow, once the payer's chain takes them. An earlier hold under such
    /// an id is plain, and still gets approvals.
    pub(super) fn escrow_for(
        &self,
        context: &Context,
        payer: AccountId,
        hold: PaymentId,
    ) -> Option<Escrow> {
        let bytes = *Domain::Order.hash_value(&hold).as_bytes();
        (bytes[3].is_multiple_of(3) && has_version_9(payer, context)).then(|| Escrow {
            signers: self.customers.two_of_three(0),
            document: bytes[4].is_multiple_of(2).then(|| DocumentFingerprint::from_bytes(bytes)),
        })
    }

    pub(super) fn purpose_of_hold(
        &mut self,
        context: &Context,
        hold: &Payment,
        duration_ms: u64,
    ) -> Purpose {
        let Some(mut escrow) = self.escrow_for(context, hold.debit, hold.id) else {
            return Purpose::Hold { duration_ms };
        };
        if self.prng.below(20) == 0 {
            escrow.signers.threshold = 0;
        }
        Purpose::Escrow(Box::new(EscrowHold { duration_ms, escrow }))
    }

    /// A capture or void. The payer's institution sends half of those for escrows.
    pub(super) fn order_on_hold(
        &mut self,
        context: &Context,
        payment: &Payment,
        purpose: Purpose,
    ) -> Option<Order> {
        let Some(escrow) = self.escrow_for(context, payment.debit, purpose.named_hold()?) else {
            return Some(self.order_for(context, payment, purpose));
        };
        let institution = self.prng.pick(&[payment.debit, payment.credit])?.institution();
        let mut terms = Terms::new(None, purpose);
        self.approve_for_escrow(&escrow, payment, &mut terms, institution, context)?;
        Some(Order { institution, ..self.order_with(context, payment, terms) })
    }

    /// One in ten each lacks the document, lacks the approval, or has one signature twice.
    pub(super) fn approve_for_escrow(
        &mut self,
        escrow: &Escrow,
        payment: &Payment,
        terms: &mut Terms,
        sender: InstitutionId,
        context: &Context,
    ) -> Option<()> {
        let mistake = self.prng.below(10);
        terms.document =
            if mistake == 0 { self.document(context, payment) } else { escrow.document };
        self.approve(payment, terms, sender, context)?;
        match (mistake, &mut terms.approval) {
            (1, approval) => *approval = None,
            (2, Some(approval)) => approval.signatures = vec![*approval.signatures.first()?; 2],
            _ => {}
        }
        Some(())
    }
}
