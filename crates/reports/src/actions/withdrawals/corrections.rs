//! Adds the proof of the `redeem` to a return or rebooking, so that no limit or freeze stops it.
//!
//! Without a usable proof the step is a plain payment. Both forms take the same numbered keys, so only
//! one of them is booked, also beside an older gateway.

use tributary_chain::terms::ProvedPayment;
use tributary_client::OutcomeCode::{
    self, KeyReused, KindMismatch, NotRefundable, RefundPeriodOver,
};
use tributary_client::{AskError, Attempts, Payment, PaymentKind, Request, wall_clock};
use tributary_types::codec::{Encode as _, decode_exact};

use super::{KEYS_KEPT, Result, Step, Withdrawal, WithdrawalError, Withdrawals};

/// A bank order waits for the proof until its `redeem` is this old. The wait must end, because the
/// block may be permanently lost, and a closed account also needs the proof to cancel.
const PROOF_AWAITED_MS: u64 = 3_600_000;

/// After these refusals a front-end plans and sends its step once more. Either the proof is unusable,
/// or another gateway has taken the key with the other form.
pub const PLANNED_AGAIN: [OutcomeCode; 4] =
    [NotRefundable, RefundPeriodOver, KindMismatch, KeyReused];

/// What to add if this rebooking ends with `insufficient_funds`.
pub fn recall_advice(step: &Step) -> Option<&'static str> {
    let recalls = |it: &Request| it.is_correction() && !it.payment().debit.is_user();
    step.as_ref().is_some_and(recalls).then_some(
        "if the merchant's floats have the money, they are being recalled: repeat within ten seconds",
    )
}

impl Withdrawals<'_> {
    /// All `earlier` attempts must be refused.
    pub(super) async fn attempt(
        self,
        of: &Withdrawal,
        payment: Payment,
        earlier: Option<&Attempts>,
        may_prove: bool,
    ) -> Result<Step> {
        let earlier = earlier.filter(|_| payment.id.time() < of.returnable_until);
        let earlier = earlier.ok_or(WithdrawalError::TooLate(of.returnable_until))?;
        let mut request = Request::from(payment);
        if may_prove
            && earlier.last.is_none_or(|it| !PLANNED_AGAIN.contains(&it.code))
            && let Some(proof) = Box::pin(self.usable_proof(of, payment.kind)).await?
        {
            request = Request::correction(payment, proof);
        }
        Ok(Some(request.with_key(earlier.next_key().kept_for(KEYS_KEPT))))
    }

    /// Call it before the bank may get the order. After a restore, no chain has the proof any more.
    pub(super) async fn keep_proof(self, of: &Withdrawal, is_new_order: bool) -> Result<()> {
        let proof = self.read_proof(of).await?;
        let may_wait = is_new_order
            && of.payment.is_some_and(|id| wall_clock() < id.time().plus_ms(PROOF_AWAITED_MS));
        if proof.is_none() && may_wait && self.client.has_corrections(of.account).await? {
            return Err(WithdrawalError::Unconfirmed("its proof is unavailable".to_owned()));
        }
        // A rebooking has a link, and cannot prove another one.
        if let Some(proof) = proof.filter(|it| it.receipt.link().is_none()) {
            self.database.keep_withdrawal_proof(&of.id.to_string(), proof.to_bytes()).await?;
        }
        Ok(())
    }

    async fn usable_proof(
        self,
        of: &Withdrawal,
        step: PaymentKind,
    ) -> Result<Option<ProvedPayment>> {
        if !self.client.has_corrections(of.account).await? {
            return Ok(None);
        }
        let fresh = if step == PaymentKind::Issue { self.read_proof(of).await } else { Ok(None) };
        // If no bank has paid it, a rebooking is a new payment, even if a failed mark has left a proof.
        if matches!(fresh, Ok(Some(_))) || of.sent.is_none() {
            return fresh;
        }
        let stored = self.database.withdrawal_proof(&of.id.to_string()).await?;
        let Some(stored) = stored else { return fresh };
        let stored: ProvedPayment = decode_exact(&stored).map_err(|error| {
            tributary_database::Error::Damaged(format!("the proof of {}: {error}", of.id))
        })?;
        // After a rebooking, the stored proof is of the lost `redeem`, which cannot be returned.
        let fits = of.payment.is_none_or(|id| stored.record.parse().is_ok_and(|it| it.id == id));
        if fits { Ok(Some(stored)) } else { fresh }
    }

    async fn read_proof(self, of: &Withdrawal) -> Result<Option<ProvedPayment>> {
        let redeem = of.payment.ok_or(WithdrawalError::Lost)?;
        let reason = match self.client.proved_redeem(of.account, redeem).await {
            Ok(Some(proof)) => return Ok(Some(proof)),
            Ok(None) => "no chain has its block".to_owned(),
            Err(error @ AskError::Refused(_)) => error.to_string(),
            Err(error) => return Err(error.into()),
        };
        tracing::warn!(
            "{} has no proof ({reason}), so policies may apply to its return or rebooking",
            of.id
        );
        Ok(None)
    }
}
