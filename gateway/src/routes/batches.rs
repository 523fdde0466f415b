//! `POST /v1/payments` with an array: many payments, each with its own outcome.

use std::fmt;

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use serde::de::{Error as _, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use tokio::time::timeout_at;
use utoipa::ToSchema;

use super::payments::NewPayment;
use crate::caller::Caller;
use crate::catalogue::Code;
use crate::input::{JsonBody, KeyHeader};
use crate::limits::{BATCH_PAYMENTS_MAX, READS_AT_ONCE_MAX};
use crate::payment::Payment;
use crate::problem::{Document, Problem, unanswered};
use crate::room::Place;
use crate::submit::{Submission, with_inserted};

#[derive(Serialize, ToSchema)]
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
    let (submissions, problems) = prepare(payments, &caller).await?;
    let results = with_inserted(Submission::send_all(submissions, &caller).await, problems);
    let results = results.into_iter().map(|result| match result {
        Ok(it) => {
            BatchResult { status: it.http_status().as_u16(), payment: Some(it), problem: None }
        }
        Err(it) => BatchResult { status: it.0.kind.status, payment: None, problem: Some(it) },
    });
    let json = serde_json::to_vec(&BatchResults { results: results.collect() });
    let reply = Reply { json: json.expect("no map has other keys than text"), _room: caller.room };
    let headers = [(header::CONTENT_TYPE, "application/json")];
    Ok((StatusCode::MULTI_STATUS, headers, Bytes::from_owner(reply)).into_response())
}

type Problems = Vec<(usize, Result<Payment, Problem>)>;

/// Finds all accounts. If the cluster does not tell one, nothing is submitted: a payer's later
/// payments would overtake that one.
async fn prepare(
    payments: Vec<NewPayment>,
    caller: &Caller,
) -> Result<(Vec<Submission>, Problems), Problem> {
    // Mostly the gateway knows all names, and then nothing needs to wait.
    let mut ready = Vec::with_capacity(payments.len());
    ready.extend(payments.iter().map_while(|it| it.prepare(caller).now_or_never()));
    let each: Vec<_> =
        payments[ready.len()..].iter().map(|it| Box::pin(it.prepare(caller))).collect();
    let rest = stream::iter(each).buffered(READS_AT_ONCE_MAX).collect::<Vec<_>>();
    let rest = timeout_at(caller.deadline(), rest).await;
    ready.extend(rest.map_err(|late| unanswered(Code::NoAnswer, &late))?);
    let (mut submissions, mut problems) = (Vec::with_capacity(ready.len()), Vec::new());
    for (index, result) in ready.into_iter().enumerate() {
        match result {
            Ok(submission) => submissions.push(submission),
            Err(problem) if problem.0.kind.status >= 500 => return Err(problem),
            Err(problem) => problems.push((index, Err(problem))),
        }
    }
    Ok((submissions, problems))
}

/// Counts as under way until the caller has read it.
struct Reply {
    json: Vec<u8>,
    _room: Place,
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
            self.0.push(payment);
        }
        Ok(self)
    }
}
