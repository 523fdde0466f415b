//! Turns a temporary refusal into a final one, by sending the request again as its own cancellation.

use std::collections::BTreeMap;
use std::slice::{from_mut, from_ref};
use std::time::Duration;

use tokio::time::{Instant, sleep};
use tributary_chain::signers::JointSignature;
use tributary_chain::terms::Terms;
use tributary_decisions::sdk::cancel::{
    FINAL_PAUSE, answers_for_payment, cause_to_cancel, tries_again,
};
use tributary_decisions::sdk::undecided::{ItemError, ItemFailure, ResultWithCause};
use tributary_ledger::limits::GRANT_KEPT_MS;
use tributary_types::{Amount, OutcomeCode, Signature, TimeMs, millis};

use crate::{
    Client, Done, NotFinal, OnNoHeadroom, Outcome, PayError, Payment, Request, Submittable,
};

/// The least time for a retry or the cancellation, even if the deadline is nearer.
const STEP_TIME_MIN: Duration = Duration::from_secs(1);

/// # Pay: a final answer
impl Client {
    /// As [`Client::send`], but it [cancels](Client::cancel) the request after a temporary refusal.
    /// It tries the payment first, so a repeated call may pay.
    ///
    /// # Errors
    /// As [`Client::send`]. A cancelled request is [`PayError::Refused`] with `registry_conflict`.
    pub async fn send_final(&self, request: impl Into<Request>) -> Result<Done, PayError> {
        let (request, deadline) = (request.into(), Instant::now() + self.deadline());
        let result = self.submit_final(&request).await;
        self.conclude(&request, result.map_err(|it| it.error), deadline).await
    }

    /// Permanently refuses a request under its id and key, unless it already has an outcome. **`Ok` means
    /// that it was carried out before**: nothing is undone. It needs protocol version 9.
    ///
    /// # Errors
    /// [`PayError::Refused`] once it is cancelled, and [`PayError::Unknown`] if the cancellation failed.
    pub async fn cancel(&self, request: impl Into<Request>) -> Result<Done, PayError> {
        let (request, deadline): (Request, _) = (request.into(), Instant::now() + self.deadline());
        let answer = self.submit_with_causes(&[Cancellation::of(&request, None)]).await.remove(0);
        match outcome_of_payment(answer) {
            Ok(outcome) => self.conclude(&request, Ok(outcome), deadline).await,
            Err(reason) => Err(PayError::Unknown { id: request.payment().id, reason }),
        }
    }

    /// The submissions of [`Client::send_final`], whose result [`Client::conclude`] explains.
    ///
    /// # Errors
    /// As a result of [`Client::submit_with_causes`].
    pub async fn submit_final(&self, request: &Request) -> ResultWithCause {
        let (began, client) = (Instant::now(), self.on_no_headroom(OnNoHeadroom::Return));
        let tried = client.submit_while(request, |result, round| {
            cause_to_cancel(result).is_some_and(|cause| tries_again(cause, began.elapsed(), round))
        });
        let mut result = tried.await;
        client.with_time_left(began).make_final(from_ref(request), from_mut(&mut result)).await;
        result
    }

    /// The submissions of [`Client::send`] for a transaction. It retries while the chain fetches the money of
    /// a paying merchant, and [cancels](Client::cancel) the transaction if that merchant has too little.
    ///
    /// # Errors
    /// As a result of [`Client::submit_with_causes`].
    pub async fn submit_transaction(&self, request: &Request) -> ResultWithCause {
        let (began, mut is_short) = (Instant::now(), false);
        let mut first_named = BTreeMap::<Amount, Instant>::new();
        let tried = self.submit_while(request, |result, _| {
            let Some(merchant) = detail_of_low_float(result) else { return false };
            let since = first_named.entry(merchant).or_insert_with(Instant::now);
            // Until then the answer can come from a grant that is older than this request.
            is_short = !merchant.is_zero() && millis(since.elapsed()) > GRANT_KEPT_MS;
            !is_short && self.retries() && began.elapsed() + STEP_TIME_MIN < self.deadline()
        });
        let mut result = tried.await;
        if is_short {
            let (client, cause) =
                (self.with_time_left(began), Some(OutcomeCode::InsufficientFunds));
            client.cancel_temporary(from_ref(request), from_mut(&mut result), cause).await;
        }
        result
    }

    fn with_time_left(&self, began: Instant) -> Self {
        self.with_deadline(self.deadline().saturating_sub(began.elapsed()).max(STEP_TIME_MIN))
    }

    /// `retries` gets each result, and the time that its attempt took.
    async fn submit_while(
        &self,
        request: &Request,
        mut retries: impl FnMut(&ResultWithCause, Duration) -> bool,
    ) -> ResultWithCause {
        let (began, requests) = (Instant::now(), from_ref(request));
        let mut result = self.submit_with_causes(requests).await.remove(0);
        let mut sent = began;
        while retries(&result, sent.elapsed()) {
            sleep(FINAL_PAUSE).await;
            sent = Instant::now();
            match self.with_time_left(began).submit_with_causes(requests).await.remove(0) {
                // The earlier result stands, unless it would deny that this retry may have paid.
                Err(failure) if failure.code().is_none() => match failure.error {
                    ItemError::Unanswered { may_have_executed: true, .. } if result.is_ok() => {
                        return Err(failure);
                    }
                    _ => break,
                },
                retried => result = retried,
            }
        }
        result
    }

    /// Cancels each request whose result from [`Client::submit_with_causes`] is a temporary refusal, and
    /// replaces that result. The new one can say that it was paid. If a cancellation fails, the old one stays.
    pub async fn make_final(&self, requests: &[impl Submittable], results: &mut [ResultWithCause]) {
        self.cancel_temporary(requests, results, None).await;
    }

    /// The cancellations record `known_cause`, or else the temporary refusal.
    async fn cancel_temporary(
        &self,
        requests: &[impl Submittable],
        results: &mut [ResultWithCause],
        known_cause: Option<OutcomeCode>,
    ) {
        let (mut open, mut cancellations) = (Vec::new(), Vec::new());
        for (request, result) in requests.iter().zip(results) {
            if let Some(cause) = cause_to_cancel(result) {
                cancellations.push(Cancellation::of(request, known_cause.or(Some(cause))));
                open.push(result);
            }
        }
        if open.is_empty() {
            return;
        }
        let answers = self.submit_with_causes(&cancellations).await;
        for (result, answer) in open.into_iter().zip(answers) {
            match outcome_of_payment(answer) {
                Ok(outcome) => *result = Ok(outcome),
                Err(reason) => {
                    if let Err(ItemFailure { error: ItemError::Unanswered { last, .. }, .. }) =
                        result
                    {
                        *last = format!("{last}; {reason}");
                    }
                }
            }
        }
    }
}

struct Cancellation(Payment, Terms);

impl Cancellation {
    fn of(request: &impl Submittable, cause: Option<OutcomeCode>) -> Self {
        let (payment, terms, _) = request.parts();
        let cancellation = Some(cause.map_or(0, |code| code as u16));
        let mut own = Terms { cancellation, ..terms.cloned().unwrap_or_default() };
        // Empty terms have another fingerprint than none. An empty approval keeps that form, and is no content.
        if terms.is_some() && own.only_cancel() {
            let empty = JointSignature { expires: TimeMs::default(), signatures: Vec::new() };
            own.approval = Some(Box::new(empty));
        }
        Self(*payment, own)
    }
}

impl Submittable for Cancellation {
    fn parts(&self) -> (&Payment, Option<&Terms>, Option<&Signature>) {
        (&self.0, Some(&self.1), None)
    }
}

/// For `float_too_low`: the id of a merchant that the HF chain could not fund, or zero.
fn detail_of_low_float(result: &ResultWithCause) -> Option<Amount> {
    let receipt = match result.as_ref().map_err(|it| it.passing_cause.as_deref()) {
        Ok(outcome) | Err(Some(NotFinal::Receipt(outcome))) => outcome.receipt,
        Err(_) => return None,
    };
    (receipt.code == OutcomeCode::FloatTooLow).then_some(receipt.detail)
}

fn outcome_of_payment(answer: ResultWithCause) -> Result<Outcome, String> {
    match answer {
        Ok(outcome) if answers_for_payment(outcome.receipt.code) => Ok(outcome),
        Ok(outcome) => Err(format!("not cancelled: {}", outcome.receipt.code.reason())),
        Err(failure) => Err(format!("the cancellation is not confirmed: {failure}")),
    }
}
