//! `POST /v1/payments` with an array: many payments, each with its own outcome.

use std::fmt;

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use serde::de::{Error as _, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use tokio::time::timeout_at;
use tributary_client::new_payment_ids;
use utoipa::ToSchema;

use super::payments::NewPayment;
use crate::access::caller::Caller;
use crate::limits::{BATCH_PAYMENTS_MAX, READS_AT_ONCE_MAX};
use crate::payments::payment::Payment;
use crate::payments::submit::Submission;
use crate::problem::catalogue::Code;
use crate::problem::{Document, Problem, unanswered};
use crate::server::capacity::Place;
use crate::server::input::{JsonBody, KeyHeader};

/// A larger batch gets all its memory at once, which saves copies.
const SMALL_BATCH: usize = 1_024;
const RESULT_BYTES_USUAL: usize = 448;
/// Payments whose names are resolved together. They fit the processor's cache.
const CHUNK_PAYMENTS: usize = 64;

#[derive(ToSchema)]
#[expect(dead_code, reason = "it only describes the reply")]
pub struct BatchResults {
    /// In the order of the request.
    results: Vec<BatchResult>,
}

/// What the payment would have got in a request of its own.
#[derive(Serialize, ToSchema)]
struct BatchResult {
    status: u16,
    #[serde(skip_serializing_if = "Option::is_none")]
    payment: Option<Payment>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Document>)]
    problem: Option<Problem>,
}

/// Reading stops at the limit.
struct Batch(Vec<NewPayment>);

pub async fn create(caller: Caller, key: KeyHeader, body: JsonBody) -> Result<Response, Problem> {
    if key.0.is_some() {
        let rule = "in a batch, each payment has its own `idempotency_key` or `id`";
        return Err(Code::InvalidRequest.because(rule).at("Idempotency-Key"));
    }
    let Batch(payments) = body.parse()?;
    drop(body);
    // The two kinds go in different requests, which would change a payer's order.
    let has_key = |it: &NewPayment| it.idempotency_key.is_some();
    if let Some(index) = payments.iter().position(|it| has_key(it) != has_key(&payments[0])) {
        let rule = "either all payments of a batch have a key, or none";
        return Err(Code::InvalidRequest.because(rule).at(format!("[{index}].idempotency_key")));
    }
    let has_terms = |it: &NewPayment| has_key(it) || it.document.is_some() || it.fee_max.is_some();
    if !payments.first().is_some_and(has_key)
        && let Some(index) = payments.iter().position(|it| has_terms(it) != has_terms(&payments[0]))
    {
        let has_fee_max = payments[0].fee_max.is_some() || payments[index].fee_max.is_some();
        let field = if has_fee_max { "fee_max" } else { "document" };
        let rule = format!("in a batch without keys, either all payments have a {field}, or none");
        return Err(Code::InvalidRequest.because(rule).at(format!("[{index}].{field}")));
    }
    let Prepared { submissions, are_bare, problems } = prepare(payments, &caller).await?;
    let others = Submission::send_all(&submissions, are_bare, &caller).await?;
    let reply = Reply { json: results(&submissions, others, problems), _reservation: caller.room };
    let headers = [(header::CONTENT_TYPE, "application/json")];
    Ok((StatusCode::MULTI_STATUS, headers, Bytes::from_owner(reply)).into_response())
}

/// Each with its index, ascending.
type Indexed<T> = Vec<(usize, T)>;

/// [`BatchResults`] as JSON. `others` count only the submissions, and `problems` all payments.
fn results(
    submissions: &[Submission],
    others: Indexed<Result<Payment, Problem>>,
    problems: Indexed<Problem>,
) -> Vec<u8> {
    let count = submissions.len() + problems.len();
    let mut json = Vec::with_capacity(count * RESULT_BYTES_USUAL);
    let (mut others, mut problems) =
        (others.into_iter().peekable(), problems.into_iter().peekable());
    let mut submitted = 0;
    json.extend_from_slice(br#"{"results":["#);
    for index in 0..count {
        if index > 0 {
            json.push(b',');
        }
        if let Some((_, problem)) = problems.next_if(|it| it.0 == index) {
            write_result(Err(problem), &mut json);
            continue;
        }
        if let Some((_, result)) = others.next_if(|it| it.0 == submitted) {
            write_result(result, &mut json);
        } else {
            json.extend_from_slice(br#"{"status":201,"payment":"#);
            submissions[submitted].write_paid(&mut json);
            json.push(b'}');
        }
        submitted += 1;
    }
    json.extend_from_slice(b"]}");
    json
}

fn write_result(result: Result<Payment, Problem>, json: &mut Vec<u8>) {
    let result = match result {
        Ok(it) => {
            BatchResult { status: it.http_status().as_u16(), payment: Some(it), problem: None }
        }
        Err(it) => BatchResult { status: it.0.kind.status, payment: None, problem: Some(it) },
    };
    serde_json::to_writer(json, &result).expect("no map has other keys than text");
}

struct Prepared {
    submissions: Vec<Submission>,
    are_bare: bool,
    problems: Indexed<Problem>,
}

impl Prepared {
    #[inline]
    fn add(&mut self, result: Result<Submission, Problem>, caller: &Caller) {
        let allowed = result.as_ref().map_or(Ok(()), |it| it.check_rights(caller));
        if let Err(problem) = allowed {
            return self.refuse(problem);
        }
        self.are_bare &= result.as_ref().map_or(true, Submission::is_bare);
        match result {
            Ok(submission) => self.submissions.push(submission),
            Err(problem) => self.refuse(problem),
        }
    }

    fn refuse(&mut self, problem: Problem) {
        self.problems.push((self.count(), problem));
    }

    const fn count(&self) -> usize {
        self.submissions.len() + self.problems.len()
    }

    /// Adds payments until one needs the cluster. Mostly the gateway knows all names.
    fn add_known(&mut self, payments: &mut [NewPayment], caller: &Caller) {
        for chunk in payments.chunks_mut(CHUNK_PAYMENTS) {
            caller.api.names.known.resolve(chunk.iter_mut().flat_map(NewPayment::typed_accounts));
            for (id, payment) in new_payment_ids(chunk.len()).into_iter().zip(chunk) {
                let Some(resolved) = payment.resolve(caller).now_or_never() else { return };
                let key = payment.idempotency_key.take();
                self.add(resolved.and_then(|it| payment.submission(caller, it, id, key)), caller);
            }
        }
    }
}

/// Finds all accounts. If the cluster does not tell one, nothing is submitted: a payer's later
/// payments would overtake that one.
async fn prepare(mut payments: Vec<NewPayment>, caller: &Caller) -> Result<Prepared, Problem> {
    let submissions = Vec::with_capacity(payments.len());
    let mut prepared = Prepared { submissions, are_bare: true, problems: Vec::new() };
    prepared.add_known(&mut payments, caller);
    let rest = &payments[prepared.count()..];
    if !rest.is_empty() {
        let rest = timeout_at(caller.deadline(), Box::pin(look_up(rest, caller))).await;
        for result in rest.map_err(|late| unanswered(Code::NoAnswer, &late))?? {
            prepared.add(result, caller);
        }
    }
    match prepared.problems.iter().position(|(_, problem)| problem.0.kind.status >= 500) {
        Some(index) => Err(prepared.problems.swap_remove(index).1),
        None => Ok(prepared),
    }
}

async fn look_up(
    payments: &[NewPayment],
    caller: &Caller,
) -> Result<Vec<Result<Submission, Problem>>, Problem> {
    let names: Vec<_> = payments.iter().flat_map(|it| it.customer_names(caller)).collect();
    match caller.learn_customers(names.into_iter()).await {
        Err(problem) if problem.0.kind.status >= 500 => return Err(problem),
        // After a refusal, each payment asks again and gets a problem of its own.
        _ => {}
    }
    let all: Vec<_> = payments.iter().map(|it| Box::pin(it.prepare(caller))).collect();
    Ok(stream::iter(all).buffered(READS_AT_ONCE_MAX).collect().await)
}

/// Counts as under way until the caller has read it.
struct Reply {
    json: Vec<u8>,
    _reservation: Place,
}

impl AsRef<[u8]> for Reply {
    fn as_ref(&self) -> &[u8] {
        &self.json
    }
}

impl<'de> Deserialize<'de> for Batch {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(Self(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Batch {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array of payments")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut items: A) -> Result<Self, A::Error> {
        while let Some(payment) = items.next_element()? {
            if self.0.len() == BATCH_PAYMENTS_MAX {
                return Err(A::Error::custom(format!(
                    "a batch has at most {BATCH_PAYMENTS_MAX} payments"
                )));
            }
            if self.0.len() == SMALL_BATCH {
                self.0.reserve(BATCH_PAYMENTS_MAX - SMALL_BATCH);
            }
            self.0.push(payment);
        }
        Ok(self)
    }
}
