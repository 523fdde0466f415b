//! Errors as problem documents of RFC 9457.

pub(crate) mod catalogue;

use std::fmt::Display;

use axum::Json;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use tributary_client::messages::MessageError;
use tributary_client::{AskError, Epoch, OperationError, PaymentId};
use utoipa::ToSchema;

use crate::events::restore::Restore;
use crate::features::compliance::policies::{Fee, Rule};
use crate::features::exchange::Exchange;
use crate::features::messages::payees::ShownPayeeCheck;
use crate::payments::payment::OtherLeg;
use crate::problem::catalogue::{Code, ProblemType};

pub const MEDIA_TYPE: &str = "application/problem+json";
/// The SDK has already repeated for as long as the caller waits.
const RETRY_AFTER_SECONDS: &str = "1";
/// Messages quote the caller's text, which can be as long as the body.
const QUOTED_CHARACTERS_MAX: usize = 500;

/// Boxed, because every result has room for one.
#[derive(Debug, Clone, Serialize)]
pub struct Problem(pub Box<Document>);

/// RFC 9457. Programs read `outcome` and `code`.
#[derive(Debug, Clone, Serialize, ToSchema)]
#[schema(as = Problem)]
pub struct Document {
    /// The entry in the catalogue.
    r#type: String,
    #[serde(flatten)]
    #[schema(inline)]
    pub kind: ProblemType,
    /// For people.
    pub detail: String,
    /// The field or header that is wrong.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// Of a refused payment.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub id: Option<PaymentId>,
    /// For a payment that this request has cancelled: the temporary refusal, such as `no_headroom`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// `true` if this repeats an earlier refusal. A new attempt needs a new key or id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replayed: Option<bool>,
    /// Tells what becomes of a payment whose outcome is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// For `key_reused`: the payment that used the key first.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, format = "uuid")]
    pub first_id: Option<PaymentId>,
    /// With `first_id`, if that is a paid or pending exchange between the same payer and payee.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub first_exchange: Option<Box<Exchange>>,
    /// For a refund that exceeds one leg of a split: the other legs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub other_legs: Option<Vec<OtherLeg>>,
    /// For a cursor that has passed events which a restore has lost.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub restore: Option<Restore>,
    /// With `restore`: the cursor from which to go on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resume: Option<String>,
    /// The rule of a policy that has caused it. Only the tested account's institution gets it, with the
    /// scope `read`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub rule: Option<Rule>,
    /// For a transfer or an exchange that the payee's chain has refused: the fees that stay paid.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fees: Option<Vec<Fee>>,
    /// `true` if it may have such fees, which could not be read. Read the payment `id`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fees_missing: Option<bool>,
    /// For a policy's text that is wrong: its first 32 mistakes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mistakes: Option<Vec<Mistake>>,
    /// For `payee_not_matched`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub payee_check: Option<ShownPayeeCheck>,
}

#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct Mistake {
    /// From 1.
    pub line: usize,
    pub text: String,
}

impl Code {
    pub fn because(self, detail: impl Display) -> Problem {
        Problem::new(self, detail)
    }
}

impl Problem {
    pub fn new(kind: impl Into<ProblemType>, detail: impl Display) -> Self {
        let (kind, detail) = (kind.into(), shortened(detail));
        let r#type = format!("/v1/problems/{}", kind.code);
        let (field, id, url, first_id, other_legs, restore, resume) = Default::default();
        Self(Box::new(Document {
            r#type,
            kind,
            detail,
            field,
            id,
            url,
            first_id,
            cause: None,
            replayed: None,
            first_exchange: None,
            other_legs,
            restore,
            resume,
            rule: None,
            fees: None,
            fees_missing: None,
            mistakes: None,
            payee_check: None,
        }))
    }

    /// For a cursor that a restore has ended.
    pub(crate) fn restored(detail: impl Display, epoch: &Epoch, resume: impl Display) -> Self {
        let mut problem = Code::ClusterRefused.because(detail).and("go on after `resume`");
        problem.0.restore = Some(Restore::of(epoch, None));
        problem.0.resume = Some(resume.to_string());
        problem
    }

    pub fn is(&self, kind: impl Into<ProblemType>) -> bool {
        self.0.kind.code == kind.into().code
    }

    /// Adds the next step to the detail.
    pub fn and(mut self, advice: impl Display) -> Self {
        self.0.detail = format!("{}; {advice}", self.0.detail);
        self
    }

    pub fn at(mut self, field: impl Display) -> Self {
        self.0.field = Some(shortened(field));
        self
    }
}

/// Keeps the end too, which has line and column.
fn shortened(text: impl Display) -> String {
    let (text, half) = (text.to_string(), QUOTED_CHARACTERS_MAX / 2);
    match (text.char_indices().nth(half), text.char_indices().nth_back(half)) {
        (Some((end, _)), Some((start, _))) if end < start => {
            format!("{}…{}", &text[..end], &text[start..])
        }
        _ => text,
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.0.kind.status).expect("the catalogue has statuses");
        let mut response = (status, Json(&self)).into_response();
        let mut set =
            |name, value| response.headers_mut().insert(name, HeaderValue::from_static(value));
        set(header::CONTENT_TYPE, MEDIA_TYPE);
        match status.as_u16() {
            401 => set(header::WWW_AUTHENTICATE, "Bearer"),
            409 | 429 | 503 | 504 => set(header::RETRY_AFTER, RETRY_AFTER_SECONDS),
            _ => None,
        };
        response
    }
}

/// The SDK's reason names addresses and processes, so only the log gets it.
pub fn unanswered(code: Code, reason: &dyn Display) -> Problem {
    tracing::debug!("no answer of the cluster: {reason}");
    code.because(
        "repeat the request, with the same id or key. A payment's key expires after 24 hours",
    )
}

/// The outcome stays `unknown`, because an earlier request may have had the same id or key.
pub fn unsigned() -> Problem {
    Code::Unavailable
        .because("this request was not executed, because the router's key device does not sign")
        .and("repeat it, with the same id or key. A payment's key expires after 24 hours")
}

/// The chain has refused for a cause that can pass, and one of its validators could execute the request then.
pub fn not_final(cause: &dyn Display) -> Problem {
    Code::Unavailable
        .because(format!("it is not accepted for now, but may still execute ({cause})"))
        .and("repeat it, with the same id or key. A payment's key expires after 24 hours")
}

impl From<AskError> for Problem {
    fn from(error: AskError) -> Self {
        match error {
            AskError::Denied(reason) => Code::Forbidden.because(reason),
            AskError::Refused(reason) => Code::ClusterRefused.because(reason),
            AskError::LostCursor(lost) => Self::restored(&lost, &lost.epoch, &lost.resume),
            AskError::Unreachable { .. } => unanswered(Code::NoAnswer, &error),
            _ => unanswered(Code::Unavailable, &error),
        }
    }
}

impl From<MessageError> for Problem {
    fn from(error: MessageError) -> Self {
        match error {
            MessageError::Overloaded { .. } => Code::Overloaded.because(error),
            _ if error.may_have_arrived() => Code::NoAnswer.because(error),
            _ => Code::NotDelivered.because(error),
        }
    }
}

impl From<OperationError> for Problem {
    fn from(error: OperationError) -> Self {
        use tributary_client::ItemError::{Malformed, Refused};
        match error {
            OperationError::Refused { code, reason } => Self::new(code, reason),
            OperationError::NoOutcome(error) if error.is_unsigned() => unsigned(),
            OperationError::NotFinal { code: Some(code), reason } => {
                not_final(&format!("{code}: {reason}"))
            }
            OperationError::NotFinal { code: None, reason } => not_final(&reason),
            OperationError::NoOutcome(error @ (Malformed { .. } | Refused(_))) => {
                Code::ClusterRefused.because(error)
            }
            OperationError::NotAnnounced(_) => Code::NoAnswer
                .because("the change is executed, but not every chain has confirmed it yet")
                .and("repeat the request to wait for that"),
            _ => unanswered(Code::NoAnswer, &error),
        }
    }
}
