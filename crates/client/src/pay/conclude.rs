//! One call for one payment, whose `Ok` means *paid*.

use std::time::Duration;

use thiserror::Error;
use tokio::time::{Instant, sleep, timeout_at};
use tributary_decisions::sdk::verdict::{LocatedOutcome, Verdict};
use tributary_ledger::is_remembered;
use tributary_types::payment::Payment;
use tributary_types::{OutcomeCode, PaymentId, Receipt};
use tributary_wire::router::Outcome;

use crate::connect::client::Client;
use crate::errors::AskError;
use crate::pay::draft::PaymentDraft;
use crate::{ItemError, ItemResult};

/// How often the chains are asked while an id has expired on some of them only.
const EXPIRY_POLL: Duration = Duration::from_millis(50);

/// The money has moved, exactly once. This is final.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Paid {
    /// The payment.
    pub id: PaymentId,
    /// Where it is recorded. The receipt is a *replay* if an earlier submission made the payment.
    /// That can be one of this same call, whose reply was lost.
    pub outcome: Outcome,
}

/// A payment is not known to be paid. Deliver nothing.
///
/// Repeating the same payment is safe in every case. Paying under a new id, or with a raised
/// attempt number, is safe only after [`Refused`](Self::Refused).
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum PayError {
    /// It is not paid and never will be under this id. The code `expired` means here that no
    /// submission was executed while the id was valid.
    #[error("payment {id} is refused ({code}): {reason}")]
    #[non_exhaustive]
    Refused {
        /// The payment.
        id: PaymentId,
        /// Why, for programs.
        code: OutcomeCode,
        /// Why, for people.
        reason: String,
        /// Where the refusal is recorded.
        outcome: Outcome,
    },
    /// A refund or transfer was accepted but was not final at the deadline. It will be paid or
    /// refused. Repeat the call to learn which.
    #[error("payment {id} is pending ({}): ask, or repeat with the same id", outcome.receipt.code)]
    #[non_exhaustive]
    Pending {
        /// The payment.
        id: PaymentId,
        /// Its outcome so far.
        outcome: Outcome,
    },
    /// There was no answer before the deadline. **It may be paid, now or later.** Repeat the call,
    /// or ask [`Client::payment_status`]; for an instruction, [`Client::instruction_status`].
    #[error("the outcome of payment {id} is unknown: ask, or repeat with the same id ({reason})")]
    #[non_exhaustive]
    Unknown {
        /// The payment.
        id: PaymentId,
        /// The last thing that went wrong.
        reason: String,
    },
    /// The request is wrong, and the id has no final answer from it: a missing right or signature,
    /// a wrong clock, or other content than the id had before. Correct the cause and repeat the
    /// call.
    #[error("payment {id} was not accepted: {reason}; correct that and repeat with the same id")]
    #[non_exhaustive]
    NotAccepted {
        /// The payment.
        id: PaymentId,
        /// What is wrong.
        reason: String,
        /// The chain's answer, if the request reached one.
        outcome: Option<Outcome>,
        /// For `key_reused`: the payment that used the key first, if the chain has told it.
        first: Option<PaymentId>,
    },
}

impl PayError {
    /// For a request that reached no chain.
    pub(crate) const fn not_submitted(id: PaymentId, reason: String) -> Self {
        Self::NotAccepted { id, reason, outcome: None, first: None }
    }
}

impl Client {
    /// Makes one payment. `Ok` means that it is paid. The call takes at most the client's deadline.
    ///
    /// Call it with the same payment as often as you like, also after a crash or years later: it
    /// pays at most once, and reports what became of the payment.
    ///
    /// # Errors
    /// [`PayError`], which says what to do next.
    pub async fn pay_one(&self, draft: &PaymentDraft) -> Result<Paid, PayError> {
        let deadline = Instant::now() + self.deadline();
        let result = self.pay(&[*draft]).await.remove(0);
        self.conclude_payment(draft, result, deadline).await
    }

    /// Makes of one result of [`Client::pay`] what [`Client::pay_one`] would return. Until
    /// `deadline`, it asks for an earlier outcome and waits for a pending one.
    ///
    /// # Errors
    /// [`PayError`], which says what to do next.
    pub async fn conclude_payment(
        &self,
        draft: &PaymentDraft,
        result: ItemResult,
        deadline: Instant,
    ) -> Result<Paid, PayError> {
        let (id, payment) = (draft.id(), draft.payment());
        let unknown = |reason: String| PayError::Unknown { id, reason };
        let mut outcome = match result {
            Ok(outcome) => outcome,
            // Even if this call sent nothing, an earlier one may have.
            Err(ItemError::Unanswered { last, .. }) => return Err(unknown(last)),
            Err(ItemError::Refused(reason)) => {
                let Ok(Ok(report)) = timeout_at(deadline, self.payment_status(payment)).await
                else {
                    return Err(unknown(format!("its status cannot be read, after: {reason}")));
                };
                let earlier = report.verdict.outcome().map(replay);
                earlier.ok_or(PayError::not_submitted(id, reason))?
            }
            Err(error @ ItemError::Malformed { .. }) => {
                return Err(PayError::not_submitted(id, error.to_string()));
            }
        };
        if may_hide_earlier_outcome(outcome.receipt.code) {
            let earlier = timeout_at(deadline, self.earlier_or(outcome, payment)).await;
            outcome = earlier
                .map_err(|_| unknown("not all chains told its status in time".to_owned()))?
                .map_err(|error| unknown(error.to_string()))?;
        }
        self.conclude(payment, self.final_or_pending(id, outcome, deadline).await)
    }

    /// Waits for the end of a pending payment. Without an answer it stays pending, as far as the
    /// caller knows.
    pub(crate) async fn final_or_pending(
        &self,
        id: PaymentId,
        outcome: Outcome,
        deadline: Instant,
    ) -> Outcome {
        if !outcome.receipt.code.is_pending() {
            return outcome;
        }
        match timeout_at(deadline, self.final_on(outcome.chain, id)).await {
            Ok(Ok(at)) if outcome.receipt.replay => replay(&at),
            Ok(Ok(at)) => Outcome { chain: at.chain, position: at.position, receipt: at.receipt },
            Ok(Err(_)) | Err(_) => outcome,
        }
    }

    /// The outcome of an earlier submission if there is one, else `refusal`. It returns `expired`
    /// only once it is certain that the payment never executes.
    async fn earlier_or(&self, refusal: Outcome, payment: &Payment) -> Result<Outcome, AskError> {
        loop {
            let report = self.payment_status(payment).await?;
            if let Some(earlier) = report.verdict.outcome() {
                // With a link, the same record was part of a split or had other terms.
                return Ok(match earlier.receipt.link() {
                    None => replay(earlier),
                    Some(_) => Outcome { receipt: id_reused(), ..refusal },
                });
            }
            // After the window a chain no longer compares contents. The same order with another
            // amount must not read as unpaid.
            if report.others.iter().any(|other| other.debit == payment.debit) {
                return Ok(Outcome { receipt: id_reused(), ..refusal });
            }
            if refusal.receipt.code != OutcomeCode::Expired
                || report.verdict == Verdict::NeverExecuted
            {
                return Ok(refusal);
            }
            sleep(EXPIRY_POLL).await;
        }
    }

    pub(crate) fn conclude(&self, payment: &Payment, outcome: Outcome) -> Result<Paid, PayError> {
        let (id, code) = (payment.id, outcome.receipt.code);
        if code.is_committed() {
            return Ok(Paid { id, outcome });
        }
        if code.is_pending() {
            return Err(PayError::Pending { id, outcome });
        }
        let reason = self.refusal_reason(payment, &outcome.receipt);
        Err(if is_remembered(code) || code == OutcomeCode::Expired {
            PayError::Refused { id, code, reason, outcome }
        } else {
            PayError::NotAccepted { id, reason, outcome: Some(outcome), first: None }
        })
    }
}

/// Whether the same payment can have an earlier outcome. Block time never goes back, so an id from
/// the future has none. A reused id has that of another payment.
fn may_hide_earlier_outcome(code: OutcomeCode) -> bool {
    !is_remembered(code) && !matches!(code, OutcomeCode::FromFuture | OutcomeCode::IdReused)
}

/// A refusal keeps its own receipt, whose detail tells the reason.
pub(crate) fn replay(first: &LocatedOutcome) -> Outcome {
    let receipt = match first.receipt.code {
        code if code.is_refused() => first.receipt,
        code => Receipt::repeating(code, first.position),
    };
    Outcome { chain: first.chain, position: first.position, receipt }
}

pub(crate) const fn id_reused() -> Receipt {
    Receipt::refused(OutcomeCode::IdReused, tributary_types::Amount::ZERO)
}
