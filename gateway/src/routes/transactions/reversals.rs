//! `/v1/transactions/{id}/reversals`: gives back all or chosen legs, in one transaction.

use axum::Json;
use axum::http::StatusCode;
use serde::Deserialize;
use tributary_client::{
    AccountId, AccountName, Amount, DocumentFingerprint, LegChoice, PaymentId, PaymentKind,
    ReversalError, TRANSACTION_LEGS_MAX,
};
use tributary_database::texts::{Description, Metadata};
use tributary_types::Signature;
use utoipa::ToSchema;

use super::{Transaction, book, not_found};
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::payments::money::checked_text;
use crate::payments::payment::Payment;
use crate::payments::submit::{Identity, Submission};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::routes::payments::Headers;
use crate::routes::refunds::not_null;
use crate::routes::signers::PaymentSignatures;
use crate::routes::status::OfPayer;
use crate::server::input::{KeyHeader, OptionalBody, Query, Segment, Text};

#[derive(Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(example = json!({"legs": [{"label": "goods", "amount": "50"}]}))]
pub struct NewReversal {
    /// Without it: the rest of every leg, but no loans and no fees of policies.
    #[serde(default, deserialize_with = "not_null")]
    #[schema(min_items = 1, max_items = 64, nullable = false)]
    legs: Option<Vec<ChosenLeg>>,
    /// With `true`, each payer borrows what it lacks on its credit line. Scope `credit`.
    credit: Option<bool>,
    #[schema(value_type = Option<String>, min_length = 1, max_length = 1000)]
    description: Option<Description>,
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    metadata: Option<Metadata>,
    /// The SHA-256 hash of a document, such as an invoice. A repetition must have the same one.
    #[schema(value_type = Option<String>, pattern = "^[0-9a-fA-F]{64}$")]
    document: Option<DocumentFingerprint>,
    #[schema(value_type = Option<String>, format = "uuid")]
    pub id: Option<PaymentId>,
    /// For an account with an owner: Ed25519 over the dry run's `signing_hash`, in hexadecimal.
    #[schema(value_type = Option<String>)]
    owner_signature: Option<Signature>,
    joint_signature: Option<PaymentSignatures>,
    /// The most that all payers agree to pay in fees of policies. An account with keys pays none without
    /// it. A repetition must have the same one.
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$")]
    fee_max: Option<Amount>,
    approval: Option<PaymentSignatures>,
}

/// It has either `label` or `leg`.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = "a leg")]
pub struct ChosenLeg {
    /// It chooses all legs with this label.
    #[schema(value_type = Option<String>, pattern = "^[!-~]{1,32}$")]
    label: Option<AccountName>,
    #[schema(value_type = Option<String>, format = "uuid")]
    leg: Option<PaymentId>,
    /// Without it: all that refunds and reversals have left.
    #[serde(default, deserialize_with = "not_null")]
    #[schema(value_type = Option<String>, pattern = "^[0-9]+$", nullable = false)]
    amount: Option<Amount>,
}

/// Reverse a transaction, or chosen legs
///
/// It also takes a split, capture, payment, fee, payout, transfer or top-up. Use another idempotency key
/// than the original's. The scopes are those of the new legs, and `deposit` for a top-up.
#[utoipa::path(post, path = "/v1/transactions/{id}/reversals", tag = "payments", params(("id" = String, Path, format = "uuid"), OfPayer, Headers), request_body = Option<NewReversal>, responses(
    (status = 201, body = Transaction, description = "All chosen legs are reversed, exactly once."),
))]
pub async fn create_reversal(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    Query(payer): Query<OfPayer>,
    key: KeyHeader,
    OptionalBody(body): OptionalBody,
) -> Result<(StatusCode, Json<Transaction>), Problem> {
    book(&caller, body.object::<NewReversal>()?.prepare(&caller, id, payer, key).await?).await
}

impl Caller {
    /// Reverses all that is left, without credit. Returns the reversal's submitted leg.
    pub async fn reverse(
        &self,
        id: PaymentId,
        payer: AccountId,
        key: &str,
    ) -> Result<Payment, Problem> {
        let key = KeyHeader(Some(checked_text(key, "key")?));
        NewReversal::default().prepare(self, id, OfPayer::id(payer), key).await?.send(self).await
    }
}

impl NewReversal {
    pub async fn prepare(
        self,
        caller: &Caller,
        of: PaymentId,
        payer: OfPayer,
        KeyHeader(key): KeyHeader,
    ) -> Result<Submission, Problem> {
        // The submission checks the scope of each leg.
        if caller.require(Scope::Pay).is_err() && caller.require(Scope::Deposit).is_err() {
            caller.require(Scope::Refund)?;
        }
        let wanted = tributary_client::NewReversal {
            legs: self.choices()?,
            on_credit: self.credit == Some(true),
            key: key.as_ref().map(Text::to_key),
            id: self.id,
        };
        let identity = Identity::new(self.id, key)?;
        let (payer, client) = (payer.resolve(caller).await?, caller.client());
        let request =
            Box::pin(client.reversal(of, payer, &wanted)).await.map_err(|it| match it {
                ReversalError::Invalid(rule) => Code::InvalidRequest.because(rule),
                ReversalError::Lookup(error) => not_found(Code::UnknownPayment, error),
            })?;
        if request.payment().kind == PaymentKind::Redeem {
            Box::pin(check_top_up(caller, of, request.payment().debit)).await?;
        }
        let currency = caller.currency(request.payment().asset).await?;
        Submission::new(request, currency, identity)
            .with_document(self.document)
            .with_texts(None, self.description.as_ref(), self.metadata.as_ref())
            .with_fee_max(self.fee_max)
            .approved(self.approval.as_ref())?
            .signed_jointly(self.joint_signature.as_ref())?
            .signed(self.owner_signature)
    }

    /// An empty list stands for all legs.
    fn choices(&self) -> Result<Vec<(LegChoice, Option<Amount>)>, Problem> {
        let Some(legs) = &self.legs else { return Ok(Vec::new()) };
        if !(1..=TRANSACTION_LEGS_MAX).contains(&legs.len()) {
            let rule = format!("choose 1 to {TRANSACTION_LEGS_MAX}, or omit `legs` to reverse all");
            return Err(Code::InvalidRequest.because(rule).at("legs"));
        }
        let choices = legs.iter().enumerate().map(|(index, it)| match (it.label, it.leg) {
            (Some(label), None) => Ok((LegChoice::Label(label), it.amount)),
            (None, Some(id)) => Ok((LegChoice::Id(id), it.amount)),
            _ => Err(Code::InvalidRequest
                .because("send either `label` or `leg`")
                .at(format!("legs[{index}]"))),
        });
        choices.collect()
    }
}

/// To the ledger, a withdrawal's return by release 0.3 looks like a top-up. Only its texts differ.
async fn check_top_up(caller: &Caller, id: PaymentId, payee: AccountId) -> Result<(), Problem> {
    let found = caller.client().payment_at(payee, id).await?.map(|it| it.0);
    match caller.texts(found.as_slice()).await.pop() {
        Some(texts) if texts.withdrawal.is_some() => Err(Code::InvalidRequest
            .because("this is the return of a withdrawal: request a new withdrawal")),
        Some(texts) if !texts.is_missing => Ok(()),
        _ => Err(Code::Unavailable
            .because(
                "the top-up's texts, which tell whether it returns a withdrawal, were not read",
            )
            .and("repeat the request, with the same id or key")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_value_does_not_reverse_everything() {
        let count = |body: &str| {
            Some(serde_json::from_str::<NewReversal>(body).ok()?.choices().ok()?.len())
        };
        assert_eq!(count("{}"), Some(0));
        assert_eq!(count(r#"{"legs": [{"label": "a"}, {"label": "b", "amount": "5"}]}"#), Some(2));
        for legs in ["null", "[]", r#"[{"label": null}]"#, r#"[{"label": "a", "amount": null}]"#] {
            assert_eq!(count(&format!(r#"{{"legs": {legs}}}"#)), None, "{legs}");
        }
    }
}
