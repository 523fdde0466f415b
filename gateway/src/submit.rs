//! Submits payments, and turns each result of the SDK into a payment or a problem.
//!
//! | SDK | status | `outcome` |
//! | --- | --- | --- |
//! | `Ok` | 201 | |
//! | `Pending` | 202 | |
//! | `Refused` | 402 | `refused` |
//! | `NotAccepted` | 400, 403, 422, 429 | `not_accepted` |
//! | `Unknown` | 503, 504 | `unknown` |

use std::sync::PoisonError;

use axum::body::Body;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt as _, stream};
use tokio::time::Instant;
use tributary_client::{
    AssetCode, Client, Instruction, ItemError, ItemResult, Key, Outcome, OutcomeCode, PayError,
    PaymentDraft, PaymentId, Purpose, Reference,
};
use tributary_types::Signature;
use uuid::Uuid;

use crate::api::Api;
use crate::caller::Caller;
use crate::catalogue::Code;
use crate::input::Text;
use crate::limits::{JOIN_ABOVE, READS_AT_ONCE_MAX};
use crate::payment::{Payment, Status, url_of};
use crate::problem::{Problem, unanswered};

/// Enough for a usual payment.
const PAYMENT_JSON_BYTES: usize = 384;

/// What makes a repeated request the same payment.
pub struct Identity {
    id: Option<PaymentId>,
    key: Option<Text>,
}

pub struct Submission {
    content: Content,
    currency: AssetCode,
    identity: Identity,
}

enum Content {
    Plain(PaymentDraft),
    WithTerms(Box<Instruction>),
}

impl Identity {
    pub fn new(id: Option<PaymentId>, key: Option<Text>) -> Result<Self, Problem> {
        if id.is_none() && key.is_none() {
            return Err(Code::IdempotencyMissing.because(
                "send an idempotency key, such as your order's number, or a UUIDv7 as `id`: \
                 only then can you repeat the request without paying twice",
            ));
        }
        Ok(Self { id, key })
    }

    fn key(&self) -> Option<Key> {
        self.key.as_ref().map(Text::to_key)
    }
}

impl Submission {
    /// The draft has the id of `identity`, if that has one.
    pub fn plain(draft: PaymentDraft, currency: AssetCode, identity: Identity) -> Self {
        let content = match identity.key() {
            Some(key) => Content::WithTerms(Instruction::keyed(&draft, key).into()),
            None => Content::Plain(draft),
        };
        Self { content, currency, identity }
    }

    pub fn with_terms(
        mut instruction: Instruction,
        currency: AssetCode,
        identity: Identity,
    ) -> Self {
        if let Some(id) = identity.id {
            instruction = instruction.with_id(id);
        }
        if let Some(key) = identity.key() {
            instruction = instruction.with_key(key);
        }
        Self { content: Content::WithTerms(instruction.into()), currency, identity }
    }

    /// The signature covers the id, so the caller must have chosen that.
    pub fn signed(self, signature: Option<Signature>) -> Result<Self, Problem> {
        let Some(signature) = signature else { return Ok(self) };
        if self.identity.id.is_none() {
            return Err(Code::InvalidRequest.because("a signed payment needs its id").at("id"));
        }
        let content = match self.content {
            Content::Plain(draft) => Content::Plain(draft.with_signature(signature)),
            Content::WithTerms(it) => Content::WithTerms(it.with_signature(signature).into()),
        };
        Ok(Self { content, ..self })
    }

    pub fn payment(&self) -> &tributary_client::Payment {
        match &self.content {
            Content::Plain(draft) => draft.payment(),
            Content::WithTerms(instruction) => instruction.payment(),
        }
    }

    /// Only a split has more than one.
    pub fn legs(&self) -> Vec<tributary_client::Payment> {
        match &self.content {
            Content::Plain(draft) => vec![*draft.payment()],
            Content::WithTerms(instruction) => instruction.legs().collect(),
        }
    }

    pub fn signing_hash(&self, client: &Client) -> tributary_client::Hash {
        match &self.content {
            Content::Plain(draft) => draft.record().signing_hash(client.cluster()),
            Content::WithTerms(instruction) => instruction.signing_hash(client.cluster()),
        }
    }

    pub async fn send(self, caller: &Caller) -> Result<Payment, Problem> {
        let (api, running) = (&caller.api, Running::begin(&caller.api, &self)?);
        let (client, deadline) = (caller.client(), caller.deadline());
        let chain = (running.count > JOIN_ABOVE).then(|| client.chain_for(self.payment()));
        let result = match (&self.content, chain) {
            (Content::Plain(draft), Some(chain)) => {
                api.plain.submit(&client, chain, *draft, running.count).await
            }
            (Content::WithTerms(it), Some(chain)) if it.terms().purpose == Purpose::Plain => {
                api.keyed.submit(&client, chain, (**it).clone(), running.count).await
            }
            (Content::Plain(draft), _) => {
                Box::pin(client.pay(std::slice::from_ref(draft))).await.remove(0)
            }
            (Content::WithTerms(it), _) => {
                Box::pin(client.execute_all(std::slice::from_ref(it))).await.remove(0)
            }
        };
        match paid_now(&result) {
            Some(outcome) => Ok(self.shown(self.payment().id, outcome)),
            None => Box::pin(self.conclude(&client, result, deadline)).await,
        }
    }

    /// The payments of one payer execute in order, if all have terms or none. Returns the results of
    /// those that were not simply paid now, each with its index, ascending.
    pub async fn send_all(all: &[Self], caller: &Caller) -> Vec<(usize, Result<Payment, Problem>)> {
        let (client, deadline) = (&caller.client(), caller.deadline());
        let (mut drafts, mut instructions) = (Vec::with_capacity(all.len()), Vec::new());
        for submission in all {
            match &submission.content {
                Content::Plain(draft) => drafts.push(*draft),
                Content::WithTerms(instruction) => instructions.push((**instruction).clone()),
            }
        }
        let mut plain = client.pay(&drafts).await.into_iter();
        let mut with_terms = client.execute_all(&instructions).await.into_iter();
        let mut open = Vec::new();
        for (index, submission) in all.iter().enumerate() {
            let result = match submission.content {
                Content::Plain(_) => plain.next(),
                Content::WithTerms(_) => with_terms.next(),
            };
            let result = result.expect("the SDK has a result for each item");
            if paid_now(&result).is_none() {
                open.push(
                    async move { (index, submission.conclude(client, result, deadline).await) },
                );
            }
        }
        let mut others: Vec<_> =
            stream::iter(open).buffer_unordered(READS_AT_ONCE_MAX).collect().await;
        others.sort_unstable_by_key(|(index, _)| *index);
        others
    }

    /// Appends the [`Payment`] of a new, committed payment that belongs to no other. It is the
    /// usual result in a batch, and this saves building and escaping it.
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
        write(r#"","amount":""#, itoa::Buffer::new().format(amount.get()).as_bytes());
        write(r#"","currency":""#, self.currency.as_str().as_bytes());
        write(r#"","replayed":false,"kind":"#, b"");
        serde_json::to_writer(&mut *out, kind).expect("memory can be written");
        out.extend_from_slice(br#","reference":"#);
        if *reference == Reference::default() {
            out.extend_from_slice(br#""""#);
        } else {
            serde_json::to_writer(&mut *out, &reference.to_string())
                .expect("memory can be written");
        }
        out.push(b'}');
    }

    async fn conclude(
        &self,
        client: &Client,
        result: ItemResult,
        deadline: Instant,
    ) -> Result<Payment, Problem> {
        if let Err(error @ ItemError::Unanswered { may_have_executed: false, last, .. }) = &result {
            let code = if error.is_overloaded() { Code::Overloaded } else { Code::Unavailable };
            return Err(self.with_url(unanswered(code, last)));
        }
        let concluded = match &self.content {
            Content::Plain(draft) => {
                let paid = Box::pin(client.conclude_payment(draft, result, deadline)).await;
                paid.map(|paid| (paid.id, paid.outcome))
            }
            Content::WithTerms(it) => {
                let done = Box::pin(client.conclude_instruction(it, result, deadline)).await;
                done.map(|done| (done.id, done.outcome))
            }
        };
        match concluded {
            Ok((id, outcome)) | Err(PayError::Pending { id, outcome, .. }) => {
                Ok(self.shown(id, &outcome))
            }
            Err(error) => Err(self.problem(error)),
        }
    }

    fn problem(&self, error: PayError) -> Problem {
        let (id, reason, outcome) = match error {
            PayError::Refused { id, reason, outcome, .. } => (Some(id), reason, outcome),
            PayError::NotAccepted { reason, outcome: Some(outcome), .. } => (None, reason, outcome),
            PayError::NotAccepted { reason, .. } => return Code::ClusterRefused.because(reason),
            _ => return self.with_url(unanswered(Code::NoAnswer, &error)),
        };
        let code = outcome.receipt.code;
        // The gateway made this id. The key stays free, and can still pay by another gateway.
        if self.identity.id.is_none()
            && matches!(code, OutcomeCode::Expired | OutcomeCode::FromFuture)
        {
            tracing::error!("this machine's clock and a chain's time differ: {reason}");
            let detail = "the gateway's clock and the chain's time differ";
            return self.with_url(Code::Unavailable.because(detail));
        }
        let mut problem = Problem::new(code, reason);
        problem.0.id = id;
        problem
    }

    fn shown(&self, id: PaymentId, outcome: &Outcome) -> Payment {
        let link = match &self.content {
            Content::Plain(_) => None,
            Content::WithTerms(instruction) => instruction.terms().link(id),
        };
        let payment = tributary_client::Payment { id, ..*self.payment() };
        let shown = Payment::new(&payment, self.currency, outcome.receipt.code, link);
        Payment { replayed: Some(outcome.receipt.replay), ..shown }
    }

    /// With a key, the id of this submission tells nothing about an earlier one.
    fn with_url(&self, mut problem: Problem) -> Problem {
        let tributary_client::Payment { id, debit, credit, .. } = *self.payment();
        problem.0.url = Some(match (&self.identity.key, &self.content) {
            (Some(Text(key)), _) => {
                let key: String = form_urlencoded::byte_serialize(key.as_bytes()).collect();
                format!("/v1/idempotency-keys?key={key}&payer={debit}&payee={credit}")
            }
            (None, Content::WithTerms(it)) if let Purpose::Void(hold) = it.terms().purpose => {
                format!("/v1/holds/{hold}?customer={debit}")
            }
            (None, _) => url_of(id, debit),
        });
        problem
    }
}

/// The usual result, which needs no further read.
fn paid_now(result: &ItemResult) -> Option<&Outcome> {
    result.as_ref().ok().filter(|it| it.receipt.code.is_committed() && !it.receipt.replay)
}

/// Keeps a caller that repeats too early from piling up requests. Only the chain prevents a second
/// payment.
struct Running<'a> {
    api: &'a Api,
    hash: blake3::Hash,
    /// Of all that ran when this one began.
    count: usize,
}

impl<'a> Running<'a> {
    fn begin(api: &'a Api, submission: &Submission) -> Result<Self, Problem> {
        let (payment, mut hasher) = (submission.payment(), blake3::Hasher::new());
        hasher
            .update(&payment.debit.get().to_le_bytes())
            .update(&payment.credit.get().to_le_bytes());
        match &submission.identity.key {
            Some(key) => hasher.update(b"k").update(key.unquoted().as_bytes()),
            None => hasher.update(b"i").update(&payment.id.to_be_bytes()),
        };
        let hash = hasher.finalize();
        let mut running = api.running.lock().unwrap_or_else(PoisonError::into_inner);
        if !running.insert(hash) {
            return Err(submission.with_url(Code::StillRunning.because("repeat it in a moment")));
        }
        Ok(Self { api, hash, count: running.len() })
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.api.running.lock().unwrap_or_else(PoisonError::into_inner).remove(&self.hash);
    }
}

impl Payment {
    pub const fn http_status(&self) -> StatusCode {
        match self.status {
            Status::Pending => StatusCode::ACCEPTED,
            _ => StatusCode::CREATED,
        }
    }

    /// As the reply to its submission.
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
        AccountClass, AccountId, Amount, AssetId, InstitutionId, Slot, reference_of,
    };

    use super::*;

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
        let draft = PaymentDraft::between(ann, shop, Amount::new(u128::MAX), AssetId::new(1));
        let currency = "X-GOLD".parse().unwrap();
        for reference in [Reference::default(), reference_of("\"a\\"), reference_of("é")] {
            let (draft, mut written) = (draft.with_reference(reference), Vec::new());
            let identity = Identity::new(Some(draft.id()), None).unwrap();
            Submission::plain(draft, currency, identity).write_paid(&mut written);
            let shown = Payment::new(draft.payment(), currency, OutcomeCode::Committed, None);
            let expected = serde_json::json!(Payment { replayed: Some(false), ..shown });
            assert_eq!(serde_json::from_slice::<serde_json::Value>(&written).unwrap(), expected);
        }
    }
}
