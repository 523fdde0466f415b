//! Sends one request, and finds out what the result of a submission means for the money.
//!
//! A receipt alone does not always tell. After `expired`, for example, an earlier submission may
//! have paid. So a request is reported as refused only if the chain remembers the refusal, or if
//! its id has expired and no chain has executed it.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout_at};
use tributary_ledger::is_remembered;
use tributary_types::payment::Payment;
use tributary_types::{Amount, OutcomeClass, OutcomeCode, PaymentId, Receipt};
use tributary_wire::router::Outcome;

use crate::{
    AskError, Client, Done, ItemError, ItemResult, Key, LocatedOutcome, PayError, Request, Verdict,
};

/// How often the chains are asked while an id has expired on some of them only.
const EXPIRY_POLL: Duration = Duration::from_millis(50);

/// # Pay: one request
impl Client {
    /// Carries out one request. `Ok` means that it is done: paid, held or voided. The call takes at
    /// most the client's deadline.
    ///
    /// Send the same request as often as you like. Under the same id it pays at most once, also
    /// after a crash or years later. Under a new id it does so while the chain keeps its [`Key`].
    /// Each call reports what became of the request.
    ///
    /// # Errors
    /// [`PayError`], which says what to do next. To try again after a refusal, use a new id and a
    /// new key.
    pub async fn send(&self, request: impl Into<Request>) -> Result<Done, PayError> {
        let (request, deadline) = (request.into(), Instant::now() + self.deadline());
        let result = match request.terms().purpose.transaction() {
            Some(_) => Box::pin(self.submit_transaction(&request)).await.map_err(|it| it.error),
            None => self.submit(std::slice::from_ref(&request)).await.remove(0),
        };
        self.conclude(&request, result, deadline).await
    }

    /// Turns one result of [`Client::submit`] into what [`Client::send`] would return. Until
    /// `deadline`, it asks for an earlier outcome and waits for a pending one.
    ///
    /// # Errors
    /// As [`Client::send`].
    pub async fn conclude(
        &self,
        request: &Request,
        result: ItemResult,
        deadline: Instant,
    ) -> Result<Done, PayError> {
        let fresh = result.as_ref().ok().filter(|it| !it.receipt.replay).copied();
        let done = match request.has_terms() {
            false => self.conclude_plain(request.payment(), result, deadline).await,
            true => self.conclude_with_terms(request, result, deadline).await,
        };
        let done = match done {
            Ok(done) => done,
            Err(error) => {
                return Err(Box::pin(self.compliance().naming_rule(request, error, deadline)).await);
            }
        };
        // `submit` has verified a new receipt, but that of an exchange does not name the other party.
        let is_checked = fresh == Some(done.outcome)
            && request.terms().purpose.exchange().is_none()
            && done.outcome.receipt.link() == request.terms().link(done.id);
        if self.checks_proofs && !is_checked {
            return Box::pin(self.check_done(request, done, deadline)).await;
        }
        Ok(done)
    }

    async fn conclude_plain(
        &self,
        payment: &Payment,
        result: ItemResult,
        deadline: Instant,
    ) -> Result<Done, PayError> {
        let id = payment.id;
        let unknown = |reason: String| PayError::Unknown { id, reason };
        let mut outcome = match result.map_err(refused_if_unsigned) {
            Ok(outcome) => outcome,
            // Even if this call sent nothing, an earlier one may have.
            Err(ItemError::Unanswered { last, .. }) => return Err(unknown(last)),
            Err(ItemError::Refused(reason)) => {
                let Ok(Ok(report)) = timeout_at(deadline, self.plain_status(payment)).await else {
                    return Err(unknown_after_refusal(id, &reason));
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
        self.paid_or_not(payment, self.final_or_pending(id, outcome, deadline).await)
    }

    async fn conclude_with_terms(
        &self,
        request: &Request,
        last: ItemResult,
        deadline: Instant,
    ) -> Result<Done, PayError> {
        let id = request.payment().id;
        let unknown = |reason: String| PayError::Unknown { id, reason };
        let last = last.map_err(refused_if_unsigned);
        if let Err(ItemError::Unanswered { last, .. }) = last {
            return Err(unknown(last));
        }
        let (id, first) = timeout_at(deadline, self.first_submission(request, last.clone()))
            .await
            .map_err(|_| unknown("the chain did not tell its first outcome in time".to_owned()))?
            .map_err(|error| match last {
                Err(ItemError::Refused(reason)) => unknown_after_refusal(id, &reason),
                _ => unknown(error.to_string()),
            })?;
        let outcome = first.map_err(|error| PayError::not_submitted(id, error.to_string()))?;
        if outcome.receipt.code.is_hold_or_void() {
            return Ok(Done { id, outcome });
        }
        let outcome = self.final_or_pending(id, outcome, deadline).await;
        let total = request.legs().fold(0, |sum, leg| leg.amount.get().saturating_add(sum));
        let whole = match request.terms().purpose.exchange() {
            Some(_) => Payment { id, ..request.sent() },
            None => Payment { id, amount: Amount::new(total), ..*request.payment() },
        };
        match self.paid_or_not(&whole, outcome) {
            Ok(done) => Ok(done),
            Err(PayError::NotAccepted { id, first, .. })
                if outcome.receipt.code == OutcomeCode::Unauthorized
                    && request.terms().purpose.is_split_capture()
                    && let Some(leg) =
                        request.legs().find(|it| !it.credit.has_sponsor_of(whole.credit)) =>
            {
                let reason = format!(
                    "a capture pays only merchants of the institution of the hold's merchant, and \
                     {} is at another",
                    leg.credit
                );
                Err(PayError::NotAccepted { id, reason, outcome: Some(outcome), first })
            }
            Err(mut error) => {
                self.reword_for_transaction(request, &mut error);
                Err(self.naming_first_use(request, error, deadline).await)
            }
        }
    }

    /// Finds the id and outcome of the original submission, since `last` may be a retry's result.
    async fn first_submission(
        &self,
        request: &Request,
        last: ItemResult,
    ) -> Result<(PaymentId, ItemResult), AskError> {
        let (payment, receipt) = (request.sent(), last.as_ref().ok().map(|it| it.receipt));
        // These results do not tell whether an earlier submission executed.
        if receipt.is_none_or(|it| {
            matches!(it.code, OutcomeCode::Expired | OutcomeCode::UnknownKey | OutcomeCode::Moved)
                || it.code == OutcomeCode::FromFuture && request.terms().key.is_some()
        }) {
            let report = match self.status_with_terms(request).await {
                // A malformed request cannot have executed earlier either.
                Err(AskError::Refused(_) | AskError::Denied(_))
                    if matches!(last, Err(ItemError::Malformed { .. })) =>
                {
                    return Ok((payment.id, last));
                }
                // Release 0.1 knows neither terms nor this read, so its refusal stands.
                Err(error) if last.is_err() && error.is_undecodable() => {
                    return Ok((payment.id, last));
                }
                report => report?,
            };
            let first = match report.verdict.outcome() {
                Some(first) => Ok(replay(first)),
                None if report.others.is_empty() => last,
                None => last.map(|last| Outcome { receipt: id_reused(), ..last }),
            };
            return Ok((report.id, first));
        }
        let Some(key) = request.terms().key.filter(|_| receipt.is_some_and(|it| it.replay)) else {
            return Ok((payment.id, last));
        };
        // If the key has expired just now, the outcome still stands. An error would invite a
        // retry, which would pay again.
        let (payer, payee) = request.key_parties();
        let kept = self.kept_key(Key(key), payer, payee).await?;
        let id = kept.map_or(payment.id, |kept| kept.id);
        // An idempotency key that has migrated to another chain keeps the outcome, but not its position.
        if kept.is_some_and(|kept| kept.position.is_none())
            && let Some(first) = self.status_with_terms(request).await?.verdict.outcome()
        {
            return Ok((id, Ok(replay(first))));
        }
        Ok((id, last))
    }

    /// Waits for the end of a pending payment. Without an answer it stays pending, as far as the
    /// caller knows.
    async fn final_or_pending(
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
            let report = self.plain_status(payment).await?;
            if let Some(earlier) = report.verdict.outcome() {
                // A link shows that the earlier payment had terms, such as a split, so it is not this one.
                return Ok(match earlier.receipt.link() {
                    None => replay(earlier),
                    Some(_) => Outcome { receipt: id_reused(), ..refusal },
                });
            }
            // A chain does not compare the contents of expired ids. A retry with another amount
            // must not be reported as unpaid.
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

    /// `outcome` is that of the submission that counts. It is `expired` only if none was executed.
    fn paid_or_not(&self, payment: &Payment, outcome: Outcome) -> Result<Done, PayError> {
        use OutcomeClass::{Committed, Expired, Held, NotAccepted, Pending, Refused, Voided};
        let (id, code) = (payment.id, outcome.receipt.code);
        let reason = || self.refusal_reason(payment, &outcome.receipt);
        match code.class() {
            Committed => Ok(Done { id, outcome }),
            Pending => Err(PayError::Pending { id, outcome }),
            // A plain payment whose id a hold or void has used is not paid, and never will be.
            Refused | Expired | Held | Voided => {
                Err(PayError::Refused { id, code, reason: reason(), outcome })
            }
            NotAccepted(_) => {
                let (reason, outcome) = (reason(), Some(outcome));
                Err(PayError::NotAccepted { id, reason, outcome, first: None })
            }
        }
    }
}

/// Whether the same payment can have an earlier outcome. Block time never goes back, so an id from
/// the future has none. A reused id has that of another payment.
fn may_hide_earlier_outcome(code: OutcomeCode) -> bool {
    !is_remembered(code) && !matches!(code, OutcomeCode::FromFuture | OutcomeCode::IdReused)
}

/// Presents an earlier outcome as a replay, as a chain does. A refusal loses its outdated balance.
fn replay(first: &LocatedOutcome) -> Outcome {
    let receipt = Receipt::repeating(first.receipt.code, first.position);
    Outcome { chain: first.chain, position: first.position, receipt }
}

/// This submission was refused, but an earlier one may have paid.
fn unknown_after_refusal(id: PaymentId, reason: &str) -> PayError {
    PayError::Unknown { id, reason: format!("its status cannot be read, after: {reason}") }
}

const fn id_reused() -> Receipt {
    Receipt::refused(OutcomeCode::IdReused, Amount::ZERO)
}

/// Treats a router's failure to sign as a refusal, so that the chain is asked for an earlier outcome.
fn refused_if_unsigned(error: ItemError) -> ItemError {
    match &error {
        ItemError::Unanswered { last, .. } if error.is_unsigned() => {
            ItemError::Refused(last.clone())
        }
        _ => error,
    }
}
