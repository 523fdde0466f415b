//! `/v1/customers/{customer}/signers`: the keys of an account, their change and their reset.

use axum::Json;
use serde::{Deserialize, Serialize};
use tributary_client::{
    AccountSigners, DocumentFingerprint, Hash, JointSignature, KeyReset, KeySignature,
    OperationError, OutcomeCode, PublicKey, SIGNERS_MAX, Signers, SignersChange, SignersOrder,
    TimeMs,
};
use tributary_types::Signature;
use utoipa::{IntoParams, ToSchema};

use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::{Account, in_path};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{JsonBody, Nothing, Query, Segment};

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SignerSignature {
    /// An Ed25519 key in hexadecimal.
    #[schema(value_type = String)]
    key: PublicKey,
    #[schema(value_type = String)]
    signature: Signature,
}

/// Of the signers of an account, or of those who approve a payment. It needs an idempotency key.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PaymentSignatures {
    /// The dry run's `joint_expires_ms`, or its `approval_expires_ms`.
    expires_ms: u64,
    /// Over the dry run's `joint_hash`, or its `approval_hash`.
    #[schema(max_items = 32)]
    signatures: Vec<SignerSignature>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SignerKeys {
    #[schema(value_type = Vec<String>, min_items = 1, max_items = 32)]
    keys: Vec<PublicKey>,
    /// How many of them must sign.
    threshold: u16,
    /// With this, the institution can reset the keys after so long.
    #[serde(skip_serializing_if = "Option::is_none")]
    reset_delay_ms: Option<u64>,
}

#[derive(Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum SignersAction {
    Set,
    RequestReset,
    CompleteReset,
    WithdrawReset,
    ObjectToReset,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewSignersOrder {
    action: SignersAction,
    /// The present `version` of the account's signers.
    version: u64,
    signers: Option<SignerKeys>,
    /// For `request_reset`: the SHA-256 hash of the owner's application.
    #[schema(value_type = Option<String>, pattern = "^[0-9a-fA-F]{64}$")]
    document: Option<DocumentFingerprint>,
    /// It names the reset that is completed, withdrawn or objected to.
    allowed_from_ms: Option<u64>,
    /// For `set` and `object_to_reset`: of the present keys, over the dry run's `signing_hash`.
    #[serde(default)]
    #[schema(max_items = 32)]
    signatures: Vec<SignerSignature>,
}

#[derive(Default, Serialize, ToSchema)]
pub struct CustomerSigners {
    /// How often the keys have changed. It is absent if `signers` is; the first order has 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    signers: Option<SignerKeys>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reset: Option<OpenReset>,
}

#[derive(Serialize, ToSchema)]
pub struct OpenReset {
    signers: SignerKeys,
    #[schema(value_type = String)]
    document: DocumentFingerprint,
    allowed_from_ms: u64,
}

#[derive(Serialize, ToSchema)]
pub struct SignersDryRun {
    /// The 32 bytes that the present keys sign, in hexadecimal.
    #[schema(value_type = String)]
    signing_hash: Hash,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Path)]
#[expect(dead_code, reason = "it only describes the path")]
struct OfCustomer {
    /// A name or an id.
    #[param(example = "c1")]
    customer: String,
}

/// Read the keys of a customer's account
///
/// Those of another institution's customer show only while a reset is open. Scope `read`.
#[utoipa::path(get, path = "/v1/customers/{customer}/signers", tag = "accounts", params(OfCustomer), responses(
    (status = 200, body = CustomerSigners, description = "`signers` is absent if it has none, or they do not show."),
))]
pub async fn get_signers(
    caller: Caller,
    Segment(customer): Segment<Account>,
    _: Query<Nothing>,
) -> Result<Json<CustomerSigners>, Problem> {
    caller.require(Scope::Read)?;
    let account = caller.customer(customer).await.map_err(in_path)?;
    Ok(reply(caller.client().admin().signers(account).await?))
}

/// Change or reset the keys of a customer's account
///
/// A repetition changes nothing. After `status_conflict`, read the keys again. Scope `admin`.
#[utoipa::path(post, path = "/v1/customers/{customer}/signers", tag = "accounts", params(OfCustomer), request_body = NewSignersOrder, responses(
    (status = 200, body = CustomerSigners, description = "The keys afterwards."),
))]
pub async fn change_signers(
    caller: Caller,
    Segment(customer): Segment<Account>,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<Json<CustomerSigners>, Problem> {
    let (order, client) = (order_of(&caller, customer, &body).await?, caller.client());
    let result = client.admin().change_signers(order.clone()).await;
    let is_conflict =
        matches!(result, Err(OperationError::Refused { code: OutcomeCode::StatusConflict, .. }));
    let after = client.admin().signers(order.account).await?;
    if !(is_conflict && after.as_ref().is_some_and(|it| is_done(&order, it))) {
        result?;
    }
    Ok(reply(after))
}

/// Check a change of keys without making it
///
/// Scope `admin`.
#[utoipa::path(post, path = "/v1/dry-runs/customers/{customer}/signers", tag = "accounts", params(OfCustomer), request_body = NewSignersOrder, responses(
    (status = 200, body = SignersDryRun, description = "The request would be submitted."),
))]
pub async fn dry_run_signers(
    caller: Caller,
    Segment(customer): Segment<Account>,
    _: Query<Nothing>,
    body: JsonBody,
) -> Result<Json<SignersDryRun>, Problem> {
    let order = order_of(&caller, customer, &body).await?;
    Ok(Json(SignersDryRun { signing_hash: order.signing_hash(caller.client().cluster()) }))
}

async fn order_of(
    caller: &Caller,
    customer: Account,
    body: &JsonBody,
) -> Result<SignersOrder, Problem> {
    caller.require(Scope::Admin)?;
    let NewSignersOrder { action, version, signers, document, allowed_from_ms, signatures } =
        body.object()?;
    let signers = signers.map(|SignerKeys { keys, threshold, reset_delay_ms }| Signers {
        keys,
        threshold,
        reset_delay_ms,
    });
    signers
        .iter()
        .try_for_each(Signers::validate)
        .map_err(|it| Code::InvalidRequest.because(it).at("signers"))?;
    let change = match (action, signers, document, allowed_from_ms.map(TimeMs::new)) {
        (SignersAction::Set, Some(signers), None, None) => SignersChange::Set(signers),
        (SignersAction::RequestReset, Some(signers), Some(document), None) => {
            SignersChange::RequestReset(KeyReset { signers, document })
        }
        (SignersAction::CompleteReset, None, None, Some(from)) => {
            SignersChange::CompleteReset(from)
        }
        (SignersAction::WithdrawReset, None, None, Some(from)) => {
            SignersChange::WithdrawReset(from)
        }
        (SignersAction::ObjectToReset, None, None, Some(from)) => {
            SignersChange::ObjectToReset(from)
        }
        _ => {
            let rule = "`set` takes `signers`, `request_reset` also `document`, and the others \
                only `allowed_from_ms`";
            return Err(Code::InvalidRequest.because(rule).at("action"));
        }
    };
    let account = caller.customer(customer).await.map_err(in_path)?;
    Ok(SignersOrder { account, version, change, signatures: checked(&signatures, "signatures")? })
}

/// Whether the account is as this order would have left it.
fn is_done(order: &SignersOrder, now: &AccountSigners) -> bool {
    match &order.change {
        SignersChange::Set(new) => now.signers == *new && now.reset.is_none(),
        SignersChange::RequestReset(request) => {
            now.reset.as_ref().is_some_and(|it| it.request == *request)
        }
        // The owner may have changed the keys instead.
        SignersChange::CompleteReset(_) => false,
        SignersChange::WithdrawReset(_) | SignersChange::ObjectToReset(_) => {
            now.version == order.version && now.reset.is_none()
        }
    }
}

fn reply(found: Option<AccountSigners>) -> Json<CustomerSigners> {
    let Some(AccountSigners { version, signers, reset, .. }) = found else {
        return Json::default();
    };
    let keys = |Signers { keys, threshold, reset_delay_ms }| SignerKeys {
        keys,
        threshold,
        reset_delay_ms,
    };
    let reset = reset.map(|it| OpenReset {
        document: it.request.document,
        allowed_from_ms: it.allowed_from.get(),
        signers: keys(it.request.signers),
    });
    Json(CustomerSigners { version: Some(version), signers: Some(keys(signers)), reset })
}

pub(crate) fn checked(
    given: &[SignerSignature],
    field: &str,
) -> Result<Vec<KeySignature>, Problem> {
    if given.len() > SIGNERS_MAX {
        return Err(Code::InvalidRequest
            .because(format!("there are at most {SIGNERS_MAX} signers"))
            .at(field));
    }
    Ok(given
        .iter()
        .map(|&SignerSignature { key, signature }| KeySignature { key, signature })
        .collect())
}

impl PaymentSignatures {
    pub fn checked(&self, field: &str) -> Result<JointSignature, Problem> {
        let signatures = checked(&self.signatures, &format!("{field}.signatures"))?;
        Ok(JointSignature { expires: TimeMs::new(self.expires_ms), signatures })
    }
}
