//! What became of a payment: by its id, and as a proof. Also its refunds, and the document that it carries.

use axum::Json;
use serde::{Deserialize, Serialize};
use tributary_client::{
    AccountId, AskError, Client, DocumentFingerprint, DocumentProof, Link, LocatedOutcome,
    OutcomeCode, OutcomeProof, PaymentDocumentProof, PaymentId, PaymentKind, PaymentReport,
    Verdict,
};
use tributary_reports::PresentPayment;
use tributary_reports::outcome::if_known;
use tributary_reports::times::iso;
use utoipa::{IntoParams, ToSchema};

use super::holds::with_state;
use super::refunds::lookup_problem;
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::accounts::Account;
use crate::accounts::parties::{AccountType, Kind, Party, Side};
use crate::features::compliance::policies::PaymentPolicies;
use crate::features::exchange::routes::exchanges::amount_refunded;
use crate::payments::hold::escrow_fields;
use crate::payments::index::{self, IndexCoverage};
use crate::payments::payment::{Payment, may_be_void};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{Nothing, Parsed, Query, Segment};

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct OfPayer {
    /// A name or an id. Another institution can pay your merchant under the same payment id, so give
    /// it when you ask about a payment that you sent.
    #[param(value_type = Option<String>, nullable = false)]
    payer: Option<Parsed<Account>>,
    /// Whose name `payer` is. The default is `customer`.
    #[param(inline, nullable = false)]
    payer_type: Option<AccountType>,
}

impl OfPayer {
    pub(super) const fn id(payer: AccountId) -> Self {
        Self { payer: Some(Parsed(Account::Id(payer))), payer_type: None }
    }

    pub(super) async fn find(self, caller: &Caller) -> Result<Option<AccountId>, Problem> {
        // A merchant's key does not learn which names exist.
        if matches!(self.payer, Some(Parsed(Account::Name(_)))) {
            caller.require(Scope::Read)?;
        }
        self.resolve(caller).await
    }

    /// As [`Self::find`], for a caller whose rights are checked.
    pub(super) async fn resolve(self, caller: &Caller) -> Result<Option<AccountId>, Problem> {
        let account = match self.payer {
            None => return Ok(None),
            Some(Parsed(Account::Id(id))) => {
                return AccountType::of(id).check(self.payer_type, "payer_type").map(|()| Some(id));
            }
            Some(Parsed(name)) => Some(name),
        };
        let payer = Party { side: Side::Payer, account, sent_type: self.payer_type };
        payer.find(caller, Kind::Transfer).await
    }
}

#[derive(Serialize, ToSchema)]
pub struct ProofFile {
    #[schema(value_type = Object)]
    outcome: OutcomeProof,
}

#[derive(Serialize, ToSchema)]
pub struct PaymentDocument {
    /// The SHA-256 hash that the payment was sent with.
    #[schema(value_type = String)]
    document: DocumentFingerprint,
}

#[derive(Serialize, ToSchema)]
pub struct DocumentProofFile {
    #[schema(value_type = Object)]
    payment: PaymentDocumentProof,
}

#[derive(Serialize, ToSchema)]
pub struct RefundList {
    /// Committed and pending ones, oldest first.
    data: Vec<Payment>,
    /// There are more than one reply takes. The customer's list has all.
    is_cut: bool,
    index: IndexCoverage,
}

/// Read a payment, hold or void
///
/// Status 200 does not mean paid: read `status`. Scope `read`, or the merchant's key.
#[utoipa::path(get, path = "/v1/payments/{id}", tag = "payments", params(("id" = String, Path, format = "uuid"), OfPayer), responses(
    (status = 200, body = Payment, description = "A chain has decided or accepted it."),
))]
pub async fn get_payment(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    Query(payer): Query<OfPayer>,
) -> Result<Json<Payment>, Problem> {
    let (payment, at) = find(&caller, id, payer.find(&caller).await?).await?;
    let currency = caller.currency(payment.asset).await?;
    let client = caller.client();
    let time = PresentPayment::time_of(&client, &payment, &at.receipt, at.time).await?;
    let mut shown = Payment::recorded(&payment, currency, &at.receipt, time);
    if at.receipt.code == OutcomeCode::Held {
        let escrows = Box::pin(client.escrows(at.chain, &[at.position])).await;
        let escrow = escrows.map(|mut all| all.pop().flatten());
        (shown.escrow, shown.escrow_missing) = escrow_fields(escrow);
        shown = match with_state(&caller, &caller.api.index(), shown).await {
            Ok(hold) => hold,
            Err(error) => return Err(lookup_problem(&caller, Code::NotFound, error, None).await),
        };
    } else if may_be_void(at.receipt.code) {
        shown.void_of = client.voided_holds(at.chain, &[at.position]).await?.pop().flatten();
    } else if at.receipt.exchange_step().is_some() {
        // The refunds of an exchange count against its last leg.
        if (payment.kind, payment.debit.is_merchant()) == (PaymentKind::Payment, true)
            && let Some(proof) = Box::pin(client.exchange_of(at.chain, &payment)).await?
        {
            shown.amount_refunded = amount_refunded(&caller, &proof).await?;
        }
    } else if at.receipt.code.is_committed()
        && (payment.kind == PaymentKind::Payment || client.reads_returns_of(&payment))
    {
        shown.amount_refunded =
            if_known(client.refunded_if_kept(&payment, at.time).await)?.flatten();
    }
    shown = shown.with_fees(caller.recorded_fees(&payment, at.chain, &at.receipt).await);
    let rule = caller.rule_of(&payment, at.chain, &at.receipt).await;
    shown.rule = rule.map(|it| Box::new(it.into()));
    let is_foreign = client.may_be_foreign(at.chain, at.position, &payment, &at.receipt);
    shown.is_foreign = Box::pin(is_foreign).await?.then_some(true);
    let place = [(at.chain, at.position, at.receipt.link())];
    if let Some(role) = Box::pin(client.leg_roles(&place)).await?.pop().flatten() {
        shown = shown.with_role(role);
    }
    caller.fill(vec![&mut shown]).await;
    Ok(Json(shown))
}

/// Trace a payment to the versions of its policies
///
/// A capture is not tested, so trace its hold. Scopes `compliance` and `read`.
#[utoipa::path(get, path = "/v1/payments/{id}/policies", tag = "policies", params(("id" = String, Path, format = "uuid"), OfPayer), responses(
    (status = 200, body = PaymentPolicies, description = "What its accounts had then."),
))]
pub async fn get_payment_policies(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    Query(payer): Query<OfPayer>,
) -> Result<Json<PaymentPolicies>, Problem> {
    caller.require(Scope::Compliance)?;
    let (payment, at) = find(&caller, id, payer.find(&caller).await?).await?;
    Ok(Json(caller.policies_of(&payment, (at.chain, at.position), &at.receipt, at.time).await?))
}

/// List the refunds of a payment
///
/// They come from the index, a moment after the payment's `amount_refunded` has changed. Scope `read`,
/// or the merchant's key.
#[utoipa::path(get, path = "/v1/payments/{id}/refunds", tag = "payments", params(("id" = String, Path, format = "uuid"), OfPayer), responses(
    (status = 200, body = RefundList, description = "Those within `index`."),
))]
pub async fn list_refunds(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    Query(payer): Query<OfPayer>,
) -> Result<Json<RefundList>, Problem> {
    let (payment, at) = find(&caller, id, payer.find(&caller).await?).await?;
    let currency = caller.currency(payment.asset).await?;
    let (mut related, coverage) =
        caller.api.index().related(&[(payment, at.receipt.link())]).await?;
    let related = related.pop().unwrap_or_default();
    let mut data: Vec<_> = related.refunds.iter().map(|it| index::shown(it, currency)).collect();
    caller.fill(data.iter_mut().collect()).await;
    Ok(Json(RefundList { data, is_cut: related.is_cut, index: coverage.into() }))
}

pub(crate) async fn find(
    caller: &Caller,
    id: PaymentId,
    payer: Option<AccountId>,
) -> Result<(tributary_client::Payment, LocatedOutcome), Problem> {
    let (merchant, client) = (caller.only_merchant()?, caller.client());
    let is_wanted = |it: &tributary_client::Payment| {
        payer.is_none_or(|payer| payer == it.debit)
            && merchant.is_none_or(|own| own == it.debit || own == it.credit)
    };
    let report = match payer {
        Some(payer) => client.payment_of(id, payer).await?,
        None => client.payment(id).await?,
    };
    let mut report = narrowed(&client, report, &is_wanted).await?;
    // Another's payment under the id ends the wait for the HF chain, which can have the merchant's.
    if let (Some(merchant), None) = (merchant, payer)
        && report.verdict.outcome().is_some()
        && !report.payment.as_ref().is_some_and(is_wanted)
    {
        report = narrowed(&client, client.payment_of(id, merchant).await?, &is_wanted).await?;
    }
    match (report.payment.filter(is_wanted), report.verdict) {
        (Some(it), Verdict::Committed(at) | Verdict::Refused(at) | Verdict::Pending(at)) => {
            Ok((it, at))
        }
        (_, Verdict::NeverExecuted) => Err(Code::NeverExecuted.because("to pay, use a new id")),
        (_, Verdict::NotSeen { until, .. }) => {
            Err(Code::NotSeen.because(format!("it can execute until {}", iso(until))))
        }
        _ => Err(Code::NotFound.because("the id was used for something else")),
    }
}

/// The report of the wanted payment, hold or void among those that have the id.
async fn narrowed(
    client: &Client,
    mut report: PaymentReport,
    is_wanted: &(impl Fn(&tributary_client::Payment) -> bool + Sync),
) -> Result<PaymentReport, AskError> {
    if !report.payment.as_ref().is_some_and(is_wanted)
        && let Some(other) = report.others.iter().find(|it| is_wanted(it))
    {
        report = client.status(*other).await?;
    }
    // That report has a hold or void like an operation: as committed, and without its accounts.
    if let (None, Verdict::Committed(at)) = (report.payment, &mut report.verdict)
        && let Some(exact) = client.outcome_on(at.chain, report.id).await?
    {
        (report.payment, at.receipt) = (exact.payment, exact.receipt);
    }
    Ok(report)
}

/// Prove a payment's outcome
///
/// `tributary proofs verify` checks the proof with the genesis file alone. Scope `read`, or the merchant's key.
#[utoipa::path(get, path = "/v1/payments/{id}/proof", tag = "payments", params(("id" = String, Path, format = "uuid")), responses(
    (status = 200, body = ProofFile, description = "The proof."),
))]
pub async fn get_payment_proof(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    _: Query<Nothing>,
) -> Result<Json<ProofFile>, Problem> {
    let (_, at) = find(&caller, id, None).await?;
    Ok(Json(ProofFile { outcome: prove_outcome(&caller, id, &at).await? }))
}

/// Read the fingerprint that a payment carries
///
/// Status 404 if it was accepted with none. Scope `read`, or the merchant's key.
#[utoipa::path(get, path = "/v1/payments/{id}/document", tag = "payments", params(("id" = String, Path, format = "uuid"), OfPayer), responses(
    (status = 200, body = PaymentDocument, description = "It does not mean paid."),
))]
pub async fn get_payment_document(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    Query(payer): Query<OfPayer>,
) -> Result<Json<PaymentDocument>, Problem> {
    let (payment, _) = find(&caller, id, payer.find(&caller).await?).await?;
    Ok(Json(PaymentDocument { document: prove_document(&caller, &payment).await?.fingerprint }))
}

/// Prove a payment's outcome and its document
///
/// `tributary proofs verify --document` checks it beside the document. Scope `read`, or the merchant's key.
#[utoipa::path(get, path = "/v1/payments/{id}/document/proof", tag = "payments", params(("id" = String, Path, format = "uuid")), responses(
    (status = 200, body = DocumentProofFile, description = "The proof."),
))]
pub async fn get_payment_document_proof(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    _: Query<Nothing>,
) -> Result<Json<DocumentProofFile>, Problem> {
    let (payment, at) = find(&caller, id, None).await?;
    let outcome = prove_outcome(&caller, id, &at).await?;
    let document = prove_document(&caller, &payment).await?;
    Ok(Json(DocumentProofFile { payment: PaymentDocumentProof { document, outcome } }))
}

async fn prove_document(
    caller: &Caller,
    payment: &tributary_client::Payment,
) -> Result<DocumentProof, Problem> {
    let proof = caller.client().prove_document(payment).await?;
    proof.ok_or_else(|| Code::NotFound.because("no chain has accepted it with a document"))
}

async fn prove_outcome(
    caller: &Caller,
    id: PaymentId,
    at: &LocatedOutcome,
) -> Result<OutcomeProof, Problem> {
    if caller.only_merchant()?.is_some() && at.receipt.code.is_refused() {
        return Err(Code::Forbidden.because("the proof of a refusal can show the payer's balance"));
    }
    if caller.only_merchant()?.is_some() && matches!(at.receipt.link(), Some(Link::SeizedBy(_))) {
        return Err(Code::Forbidden.because("only the institution gets the proof of this payment"));
    }
    let proof = caller.client().prove_payment(id).await?;
    let proof = proof.filter(|proof| proof.header.chain == at.chain);
    proof.ok_or_else(|| Code::NotFound.because("several payments have this id"))
}
