//! Turns each result of the SDK into an HTTP reply: a payment, or an error ([`Problem`]).
//!
//! | SDK | status | `outcome` |
//! | --- | --- | --- |
//! | `Ok` | 201 | |
//! | `Pending` | 202 | |
//! | `Refused` | 402 | `refused` |
//! | `NotAccepted` | 400, 403, 422, 429 | `not_accepted` |
//! | `Unknown` | 409, 503, 504 | `unknown` |

use axum::body::Body;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use tokio::time::Instant;
use tributary_client::{
    Amount, Client, Done, ItemError, LookupError, MovementKind, Outcome, OutcomeCode, PayError,
    PaymentId, PaymentKind, Purpose, Reference, ResultWithCause,
};
use tributary_database::texts::{Execution, inline_text};
use tributary_reports::movement_word;
use tributary_reports::texts::execution_of;
use uuid::Uuid;

use super::texts::Concluded;
use super::{Submission, paid_now};
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::parties::AccountType;
use crate::features::compliance::policies::PaidFees;
use crate::payments::payment::{Payment, Status, url_of};
use crate::problem::catalogue::Code;
use crate::problem::{Problem, not_final, unanswered, unsigned};
use crate::server::input::Text;

/// The initial size of a reply's buffer, which fits a typical payment.
const PAYMENT_JSON_BYTES: usize = 512;

impl Submission {
    /// Appends the [`Payment`] of a new, committed payment that belongs to no other and has no
    /// description or metadata. It is the usual result in a batch, and this saves building it.
    pub fn write_paid(&self, out: &mut Vec<u8>) {
        let tributary_client::Payment { id, kind, debit, credit, amount, reference, .. } =
            self.payment();
        let mut write = |before: &str, text: &[u8]| {
            out.extend_from_slice(before.as_bytes());
            out.extend_from_slice(text);
        };
        write(
            r#"{"id":""#,
            Uuid::from_u128(id.get()).hyphenated().encode_lower(&mut [0; 36]).as_bytes(),
        );
        write(r#"","status":"committed","code":"committed","payer":""#, &debit.to_ascii());
        write(r#"","payee":""#, &credit.to_ascii());
        write(r#"","payer_type":""#, AccountType::of(*debit).as_str().as_bytes());
        write(r#"","payee_type":""#, AccountType::of(*credit).as_str().as_bytes());
        let movement = MovementKind::of(self.payment(), OutcomeCode::Committed, None);
        write(r#"","movement":""#, movement_word(movement).as_bytes());
        write(r#"","amount":""#, itoa::Buffer::new().format(amount.get()).as_bytes());
        write(r#"","currency":""#, self.currency.as_str().as_bytes());
        write(r#"","replayed":false,"kind":"#, b"");
        serde_json::to_writer(&mut *out, kind).expect("memory can be written");
        out.extend_from_slice(br#","reference":"#);
        if *reference == Reference::default() {
            out.extend_from_slice(br#""""#);
        } else {
            self.write_reference(out);
        }
        out.push(b'}');
    }

    fn write_reference(&self, out: &mut Vec<u8>) {
        let write = |out: &mut Vec<u8>, text: &str| {
            serde_json::to_writer(out, text).expect("memory can be written");
        };
        let reference = &self.payment().reference;
        let inline = inline_text(reference);
        match inline.filter(|it| it.is_ascii()) {
            Some(text) => write(out, text),
            None => write(out, &hex::encode(reference.0)),
        }
        if let Some(text) = self.texts.as_ref().and_then(|it| it.reference.as_deref()).or(inline) {
            out.extend_from_slice(br#","reference_text":"#);
            write(out, text);
        }
    }

    pub(super) async fn conclude(
        &self,
        index: usize,
        caller: &Caller,
        result: ResultWithCause,
        deadline: Instant,
        reads_fees: bool,
    ) -> Concluded {
        let own = self.payment().id;
        let reads_fees = reads_fees && self.has_own_fees();
        let fees = |id, chain| async move {
            let payment = tributary_client::Payment { id, ..*self.payment() };
            if reads_fees {
                caller.fees_of(&payment, Some(chain)).await
            } else {
                PaidFees::default()
            }
        };
        if let Some(outcome) = paid_now(&result) {
            let result = Ok(self.shown(own, outcome).with_fees(fees(own, outcome.chain).await));
            return Concluded { index, execution: Some(Execution::Executed), result };
        }
        // The chain refused it for a temporary cause, so it may still execute.
        if let Err(failure) = &result
            && let Some(cause) = &failure.passing_cause
        {
            let mut problem = self.with_url(not_final(cause));
            if caller.wants_final {
                problem = problem.and("no cancellation was confirmed");
            }
            let problem = match failure.code() {
                Some(
                    OutcomeCode::QuoteExpired
                    | OutcomeCode::QuoteInvalid
                    | OutcomeCode::DealerUnavailable,
                ) => problem.and("you can take a new quote for that").at("quote"),
                Some(code) => self.with_field(problem, code),
                None => problem,
            };
            return Concluded { index, execution: None, result: Err(problem) };
        }
        let result = result.map_err(|it| it.error);
        if let Err(error @ ItemError::Unanswered { may_have_executed: false, last, .. }) = &result {
            let code = if error.is_overloaded() { Code::Overloaded } else { Code::Unavailable };
            let problem = if error.is_unsigned() { unsigned() } else { unanswered(code, last) };
            let result = Err(self.with_url(problem));
            return Concluded { index, execution: Some(Execution::NotExecuted), result };
        }
        let client = caller.client();
        let result = Box::pin(client.conclude(&self.request, result, deadline)).await;
        let execution = execution_of(own, &result);
        let result = match result {
            Ok(Done { id, outcome, .. }) | Err(PayError::Pending { id, outcome, .. }) => {
                // The request has been carried out. No failure of a read may suggest otherwise.
                match Box::pin(self.with_effect(&client, id, &outcome)).await {
                    Ok(shown) => Ok(shown.with_fees(fees(id, outcome.chain).await)),
                    Err(error) => Err(self.with_url(unanswered(Code::NoAnswer, &error))),
                }
            }
            Err(error) => Err(Box::pin(self.refusal(caller, error)).await),
        };
        Concluded { index, execution, result }
    }

    /// Fees are decided at a hold, and not at its capture or void. A transaction's are read with its legs.
    fn has_own_fees(&self) -> bool {
        self.purpose().named_hold().is_none() && self.purpose().transaction().is_none()
    }

    /// The problem, with as much of its cause as the caller may learn.
    async fn refusal(&self, caller: &Caller, error: PayError) -> Problem {
        use OutcomeCode::{ApprovalMissing, CreditAccountFrozen, PolicyRefused};
        let decided = match error {
            PayError::Refused { id, outcome, .. }
            | PayError::NotAccepted { id, outcome: Some(outcome), .. } => Some((id, outcome)),
            _ => None,
        };
        let mut problem = match caller.require(Scope::Read) {
            Ok(()) => self.problem(error),
            Err(_) => {
                let mut problem = self.problem(error.without_balance(self.request.sent().debit));
                if self.purpose().transaction().is_some()
                    && problem.is(OutcomeCode::InsufficientFunds)
                {
                    let detail = "a payer's money or credit limit does not cover its leg in its \
                                  turn; no leg has moved";
                    detail.clone_into(&mut problem.0.detail);
                }
                problem
            }
        };
        if let Some((id, Outcome { chain, receipt, .. })) = decided
            && matches!(receipt.code, PolicyRefused | ApprovalMissing | CreditAccountFrozen)
        {
            let payment = tributary_client::Payment { id, ..*self.payment() };
            if let Some(rule) = caller.rule_of(&payment, chain, &receipt).await {
                problem.0.detail = rule.reason(receipt.code);
                problem.0.rule = Some(rule.into());
            } else if !caller.may_learn_rules() {
                // The SDK's reason can name the policy rule, which this caller may not see.
                receipt.code.reason().clone_into(&mut problem.0.detail);
            }
        }
        if self.purpose().named_hold().is_some() && problem.is(ApprovalMissing) {
            let detail = "the hold is in escrow: it needs the signatures of its keys, and a capture \
                          needs its document if it names one. A dry run tells what to sign";
            detail.clone_into(&mut problem.0.detail);
        }
        if let Some(hold) = self.purpose().named_hold()
            && problem.is(OutcomeCode::HoldNotOpen)
            && let Some(why) = caller.api.index().why_hold_ended(hold, self.payment()).await
        {
            problem.0.detail = why;
        }
        if let Some(warning) = self.warning() {
            problem = problem.and(warning);
        }
        match decided {
            Some((id, outcome)) => self.with_kept_fees(caller, problem, id, &outcome).await,
            None => problem,
        }
    }

    /// A transfer or an exchange pays its fees when it leaves, so before the payee's chain can refuse it.
    async fn with_kept_fees(
        &self,
        caller: &Caller,
        mut problem: Problem,
        id: PaymentId,
        outcome: &Outcome,
    ) -> Problem {
        let (payment, code) =
            (tributary_client::Payment { id, ..*self.payment() }, outcome.receipt.code);
        let can_cross =
            payment.kind == PaymentKind::Transfer || self.purpose().exchange().is_some();
        if !can_cross
            || !self.has_own_fees()
            || !code.is_refused()
            || matches!(code, OutcomeCode::InsufficientFunds | OutcomeCode::RegistryConflict)
        {
            return problem;
        }
        let PaidFees { fees, is_missing } = caller.fees_of(&payment, Some(outcome.chain)).await;
        if let Some(fees) = &fees {
            let sum = Amount::new(fees.iter().map(|it| it.amount.get()).sum());
            let sum = caller.api.client.money(sum, payment.asset);
            problem = problem.and(format!("the amount came back, but its fee of {sum} stays paid"));
        }
        (problem.0.fees, problem.0.fees_missing) = (fees, is_missing);
        problem
    }

    /// The payment, with what a hold has left or a void has released.
    async fn with_effect(
        &self,
        client: &Client,
        id: PaymentId,
        outcome: &Outcome,
    ) -> Result<Payment, LookupError> {
        let (shown, payment) =
            (self.shown(id, outcome), tributary_client::Payment { id, ..*self.payment() });
        Ok(match *self.purpose() {
            Purpose::Hold { .. } | Purpose::Escrow(_) => {
                let hold = client.hold_after(&payment, outcome).await?;
                let escrow = self.purpose().escrow().map(|it| Box::new(it.clone().into()));
                Payment { escrow, ..shown.with_hold(&hold) }
            }
            Purpose::Void(hold) => {
                let released = Some(client.released(&payment, outcome).await?);
                Payment { void_of: Some(hold), released, ..shown }
            }
            _ => shown,
        })
    }

    fn problem(&self, error: PayError) -> Problem {
        let (id, first_id, reason, outcome) = match error {
            PayError::Refused { id, reason, outcome, .. } => (Some(id), None, reason, outcome),
            PayError::NotAccepted { reason, outcome: Some(outcome), first, .. } => {
                (None, first, reason, outcome)
            }
            PayError::NotAccepted { reason, .. } => return Code::ClusterRefused.because(reason),
            _ => return self.with_url(unanswered(Code::NoAnswer, &error)),
        };
        let code = outcome.receipt.code;
        // The gateway made this id, so the caller is not at fault. A retry at another gateway can pay.
        if self.identity.id.is_none()
            && matches!(code, OutcomeCode::Expired | OutcomeCode::FromFuture)
        {
            tracing::error!("this machine's clock and a chain's time differ: {reason}");
            let detail = "the gateway's clock and the chain's time differ";
            return self.with_url(Code::Unavailable.because(detail));
        }
        let mut problem = Problem::new(code, reason);
        (problem.0.id, problem.0.first_id) = (id, first_id);
        problem.0.replayed = (id.is_some() && outcome.receipt.replay).then_some(true);
        problem.0.cause = outcome.receipt.cancelled_for().map(|it| it.as_str().to_owned());
        self.with_field(problem, code)
    }

    /// Names the field of the request that has caused a refusal.
    fn with_field(&self, problem: Problem, code: OutcomeCode) -> Problem {
        match (code, self.purpose()) {
            (OutcomeCode::PeriodTooLong, Purpose::Hold { .. } | Purpose::Escrow(_)) => {
                problem.at("seconds")
            }
            (OutcomeCode::FeeAboveMaximum, _) => problem.at("fee_max"),
            (OutcomeCode::ApprovalMissing, _) => problem.at("approval"),
            (OutcomeCode::OwnerSignatureInvalid, _)
                if self.request.terms().joint_signature.is_some() =>
            {
                problem
                    .and("or it has expired: check the payer's payments before you sign again")
                    .at("joint_signature")
            }
            (OutcomeCode::OwnerSignatureMissing | OutcomeCode::OwnerSignatureInvalid, _) => {
                problem.at("owner_signature")
            }
            _ => problem,
        }
    }

    pub(super) fn shown(&self, id: PaymentId, outcome: &Outcome) -> Payment {
        let link = self.request.terms().link(id);
        let payment = tributary_client::Payment { id, ..*self.payment() };
        let mut shown = Payment::new(&payment, self.currency, outcome.receipt.code, link);
        shown.replayed = Some(outcome.receipt.replay);
        shown.warning = self.warning();
        if let Some(texts) = &self.texts {
            shown.reference_text = texts.reference.clone().or(shown.reference_text);
            (shown.description, shown.metadata) =
                (texts.description.clone(), texts.metadata.clone());
        }
        shown
    }

    pub(super) fn with_url(&self, mut problem: Problem) -> Problem {
        problem.0.url = Some(self.url());
        problem
    }

    /// The status URL. It prefers the idempotency key, because each retry can have a new id.
    pub fn url(&self) -> String {
        let tributary_client::Payment { id, debit, .. } = *self.payment();
        match (&self.identity.key, self.purpose()) {
            (Some(Text(key)), _) => {
                let key: String = form_urlencoded::byte_serialize(key.as_bytes()).collect();
                let (payer, payee) = self.request.terms().parties(self.payment());
                format!("/v1/idempotency-keys?key={key}&payer={payer}&payee={payee}")
            }
            (None, Purpose::Void(hold)) => {
                format!("/v1/holds/{hold}?customer={debit}")
            }
            (None, _) => url_of(id, debit),
        }
    }
}

impl Payment {
    pub const fn http_status(&self) -> StatusCode {
        match self.status {
            Status::Pending => StatusCode::ACCEPTED,
            _ => StatusCode::CREATED,
        }
    }

    /// Builds the HTTP response to the request that submitted this payment.
    pub fn submitted(self) -> Response {
        let (status, mut body) = (self.http_status(), Vec::with_capacity(PAYMENT_JSON_BYTES));
        serde_json::to_writer(&mut body, &self).expect("memory can be written");
        let location = self.url.map(|url| [(header::LOCATION, url)]);
        let json = [(header::CONTENT_TYPE, HeaderValue::from_static("application/json"))];
        (status, location, json, Body::from(body)).into_response()
    }
}

#[cfg(test)]
mod tests {
    use tributary_client::{
        AccountClass, AccountId, AssetId, InstitutionId, PaymentDraft, Slot, reference_of,
    };

    use super::*;
    use crate::payments::submit::Identity;

    #[test]
    fn a_paid_payment_is_written_as_serde_would_write_it() {
        let account = |class, name: &str| {
            AccountId::named(
                class,
                InstitutionId::new(1),
                &name.parse().unwrap(),
                Slot::new(7).unwrap(),
            )
        };
        let (ann, shop) = (account(AccountClass::User, "ann"), account(AccountClass::Hf, "shop"));
        let asset = AssetId::new(1);
        let issuer = AccountId::issuer(ann.institution(), asset, tributary_client::ChainId::new(1));
        let currency = "X-GOLD".parse().unwrap();
        for (payer, payee, reference) in [
            (ann, shop, Reference::default()),
            (shop, issuer, reference_of("\"a\\")),
            (issuer, ann, reference_of("é")),
        ] {
            let draft = PaymentDraft::between(payer, payee, Amount::new(u128::MAX), asset);
            let (draft, mut written) = (draft.with_reference(reference), Vec::new());
            let identity = Identity::new(Some(draft.id()), None).unwrap();
            Submission::new(draft, currency, identity).write_paid(&mut written);
            let shown = Payment::new(draft.payment(), currency, OutcomeCode::Committed, None);
            let expected = serde_json::json!(Payment { replayed: Some(false), ..shown });
            assert_eq!(serde_json::from_slice::<serde_json::Value>(&written).unwrap(), expected);
        }
    }
}
