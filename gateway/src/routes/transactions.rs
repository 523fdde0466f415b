//! `/v1/transactions`: labelled legs with their own payers and payees, all or none.

pub(super) mod reversals;

use axum::Json;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use tributary_client::{
    AccountId, AccountName, Amount, AssetCode, BookedLeg, BookedTransaction, ChainId,
    DocumentFingerprint, Funding, LegRole, Link, LookupError, OutcomeCode, PaymentId, Request,
    TRANSACTION_LEGS_MAX, TransactionError, TransactionLeg,
};
use tributary_database::texts::{Description, Metadata};
use tributary_reports::times::iso;
use tributary_types::Signature;
use utoipa::ToSchema;

use super::payments::{Headers, reference};
use super::signers::PaymentSignatures;
use super::status::OfPayer;
use crate::access::caller::Caller;
use crate::accounts::parties::TypedAccount;
use crate::payments::payment::Payment;
use crate::payments::submit::{Identity, Submission};
use crate::problem::catalogue::Code;
use crate::problem::{Problem, unanswered};
use crate::server::input::{JsonBody, KeyHeader, Nothing, Query, Segment, Text};

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(example = json!({"account": {"customer": "c1"}, "currency": "GBP", "legs": [
    {"label": "goods", "payer": {"customer": "c1"}, "payee": {"merchant": "m1"}, "amount": "900"},
    {"label": "fee", "payer": {"merchant": "m1"}, "payee": {"merchant": "m2"}, "amount": "100"}
]}))]
pub struct NewTransaction {
    /// One of its customers, or one of its merchants if it has no customer. The idempotency key
    /// belongs to this account, so a repetition must name the same one.
    account: TypedAccount,
    /// They are booked in this order, and each must be covered in its turn.
    #[schema(min_items = 1, max_items = 64)]
    legs: Vec<NewTransactionLeg>,
    #[schema(value_type = String)]
    currency: AssetCode,
    #[schema(value_type = Option<String>, min_length = 1, max_length = 255)]
    reference: Option<Text>,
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

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = "a leg")]
pub struct NewTransactionLeg {
    /// A word such as `tip`. Statements count `fee`, and labels that begin with `fee-`, as fees.
    #[schema(value_type = String, pattern = "^[!-~]{1,32}$")]
    label: AccountName,
    payer: TypedAccount,
    payee: TypedAccount,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    amount: Amount,
    /// A hold of the payer that pays this leg. Its rest stays held.
    #[schema(value_type = Option<String>, format = "uuid")]
    hold: Option<PaymentId>,
    /// With `true`, the payer borrows what it lacks on its credit line. Scope `credit`.
    credit: Option<bool>,
}

#[derive(Serialize, ToSchema)]
pub struct Transaction {
    /// One of its legs has the same id.
    #[schema(value_type = String, format = "uuid")]
    id: PaymentId,
    /// Absent if you may not read it, and for a merchant's key.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    account: Option<AccountId>,
    #[schema(value_type = String)]
    currency: AssetCode,
    #[schema(format = DateTime)]
    time: String,
    /// In the reply to a submission: an earlier one booked it, and this one paid nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    replayed: Option<bool>,
    /// `false` if it has further legs, which you may not read.
    is_complete: bool,
    /// In the order of the request. When reading, `amount_refunded` counts refunds and reversals.
    legs: Vec<Payment>,
    /// What lenders have paid for legs on credit.
    loans: Vec<Payment>,
    /// What policies have taken.
    fees: Vec<Payment>,
}

impl Transaction {
    /// `link` is that of the requested legs.
    fn of(booked: &BookedTransaction, currency: AssetCode, link: Option<Link>) -> Self {
        let BookedTransaction { id, account, time, is_complete, .. } = *booked;
        let (mut legs, mut loans, mut fees) = (Vec::new(), Vec::new(), Vec::new());
        for BookedLeg { payment, role, .. } in &booked.legs {
            let (list, link) = match role {
                LegRole::Requested { .. } => (&mut legs, link),
                LegRole::Loan => (&mut loans, Some(Link::Loan(id))),
                LegRole::Fee => (&mut fees, Some(Link::FeeOf(id))),
            };
            let shown = Payment::new(payment, currency, OutcomeCode::Committed, link);
            list.push(Payment { time: Some(iso(time)), ..shown.with_role(*role) });
        }
        let time = iso(time);
        Self { id, account, currency, time, replayed: None, is_complete, legs, loans, fees }
    }
}

/// Book several legs, all or none
///
/// Its customers must have been opened `beside` each other. A leg that a customer pays needs the scope
/// `pay`, and one that a merchant pays needs `refund`. A key's limit bounds the sum of all legs.
#[utoipa::path(post, path = "/v1/transactions", tag = "payments", params(Headers), request_body = NewTransaction, responses(
    (status = 201, body = Transaction, description = "All legs are paid, exactly once."),
))]
pub async fn create_transaction(
    caller: Caller,
    _: Query<Nothing>,
    key: KeyHeader,
    body: JsonBody,
) -> Result<(StatusCode, Json<Transaction>), Problem> {
    book(&caller, body.object::<NewTransaction>()?.prepare(&caller, key).await?).await
}

async fn book(
    caller: &Caller,
    submission: Submission,
) -> Result<(StatusCode, Json<Transaction>), Problem> {
    let (request, url) = (submission.request().clone(), submission.url());
    let (paid, client) = (submission.send(caller).await?, caller.client());
    // It is booked. No failure of a read may suggest otherwise.
    let booked = Box::pin(client.booked_transaction(&request, paid.id)).await.map_err(|error| {
        let mut problem = unanswered(Code::NoAnswer, &error);
        problem.0.url = Some(url);
        problem
    })?;
    let mut shown = Transaction::of(&booked, paid.currency, request.terms().link(paid.id));
    for leg in &mut shown.legs {
        leg.reference_text.clone_from(&paid.reference_text);
        (leg.description, leg.metadata) = (paid.description.clone(), paid.metadata.clone());
        (leg.texts_erased, leg.texts_missing) = (paid.texts_erased, paid.texts_missing);
    }
    Ok((StatusCode::CREATED, Json(Transaction { replayed: paid.replayed, ..shown })))
}

/// Read a transaction or reversal
///
/// It takes the id of any leg. The legs of a split, a capture or another committed payment have the
/// label `payment`. Scope `read`, or the merchant's key, which gets only its own legs.
#[utoipa::path(get, path = "/v1/transactions/{id}", tag = "payments", params(("id" = String, Path, format = "uuid"), OfPayer), responses(
    (status = 200, body = Transaction, description = "All legs are paid."),
))]
pub async fn get_transaction(
    caller: Caller,
    Segment(id): Segment<PaymentId>,
    Query(payer): Query<OfPayer>,
) -> Result<Json<Transaction>, Problem> {
    let (chain, whole) = find(&caller, id, payer.find(&caller).await?).await?;
    let (client, readable) = (caller.client(), narrowed(&caller, whole.clone())?);
    let sums = Box::pin(client.reversed_sums(&whole)).await?;
    let first = readable.legs[0].payment;
    // Only a receipt tells a transaction from a split or a refund.
    let link = client.outcome_on(chain, first.id).await?.and_then(|it| it.receipt.link());
    let mut shown = Transaction::of(&readable, caller.currency(first.asset).await?, link);
    for leg in &mut shown.legs {
        let own = whole.legs.iter().zip(&sums).find(|(it, _)| it.payment.id == leg.id);
        leg.amount_refunded = own.and_then(|(_, sum)| *sum);
    }
    let all = shown.legs.iter_mut().chain(&mut shown.loans).chain(&mut shown.fees).collect();
    caller.fill(all).await;
    Ok(Json(shown))
}

impl Caller {
    /// Checks the right to read. A merchant's key gets only the legs that it pays or gets.
    pub async fn transaction(
        &self,
        id: PaymentId,
        payer: Option<AccountId>,
    ) -> Result<BookedTransaction, Problem> {
        narrowed(self, find(self, id, payer).await?.1)
    }
}

async fn find(
    caller: &Caller,
    id: PaymentId,
    payer: Option<AccountId>,
) -> Result<(ChainId, BookedTransaction), Problem> {
    let (merchant, client) = (caller.only_merchant()?, caller.client());
    Box::pin(client.find_transaction(id, payer)).await.map_err(|error| {
        let is_hidden = merchant.is_some() && !matches!(error, LookupError::Ask(_));
        if is_hidden { no_own_leg() } else { not_found(Code::NotFound, error) }
    })
}

/// Keeps what the caller may read. Fails if that is no leg.
fn narrowed(caller: &Caller, mut booked: BookedTransaction) -> Result<BookedTransaction, Problem> {
    if let Some(own) = caller.only_merchant()? {
        booked.narrow(|account| account == own);
        booked.account = None;
    }
    if booked.legs.is_empty() { Err(no_own_leg()) } else { Ok(booked) }
}

fn no_own_leg() -> Problem {
    Code::NotFound.because("the merchant has no such committed payment or transaction")
}

fn not_found(code: Code, error: LookupError) -> Problem {
    match error {
        LookupError::Ask(error) => error.into(),
        LookupError::Ambiguous(..) => code.because(error).at("payer"),
        _ => code.because(error),
    }
}

impl NewTransaction {
    pub async fn prepare(self, caller: &Caller, key: KeyHeader) -> Result<Submission, Problem> {
        if !(1..=TRANSACTION_LEGS_MAX).contains(&self.legs.len()) {
            return Err(invalid(TransactionError::Count));
        }
        // A key without these scopes does not learn which names exist.
        for (index, leg) in self.legs.iter().enumerate() {
            let (payer, _) = leg.payer.checked(&format!("legs[{index}].payer"))?;
            let (payee, _) = leg.payee.checked(&format!("legs[{index}].payee"))?;
            caller.require_for_leg(payer, payee, leg.credit == Some(true))?;
        }
        let identity = Identity::new(self.id, key.0)?;
        let asset = caller.asset(self.currency).await?;
        let mut legs = Vec::new();
        for (index, leg) in self.legs.into_iter().enumerate() {
            legs.push(leg.find(caller, index).await?);
        }
        let account = self.account.find(caller, "account").await?;
        let request = Request::transaction(account, asset, legs).map_err(invalid)?;
        let request = request.with_reference(reference(self.reference.as_ref()));
        Submission::new(request, self.currency, identity)
            .with_document(self.document)
            .with_texts(self.reference.as_ref(), self.description.as_ref(), self.metadata.as_ref())
            .with_fee_max(self.fee_max)
            .approved(self.approval.as_ref())?
            .signed_jointly(self.joint_signature.as_ref())?
            .signed(self.owner_signature)
    }
}

impl NewTransactionLeg {
    async fn find(self, caller: &Caller, index: usize) -> Result<TransactionLeg, Problem> {
        let funding = match (self.hold, self.credit == Some(true)) {
            (None, false) => Funding::Balance,
            (None, true) => Funding::Credit,
            (Some(hold), false) => Funding::Hold(hold),
            (Some(_), true) => {
                let rule = "a leg on a hold takes no credit: pay what exceeds it in another leg";
                return Err(Code::InvalidRequest.because(rule).at(format!("legs[{index}].credit")));
            }
        };
        let payer = self.payer.find(caller, &format!("legs[{index}].payer")).await?;
        let payee = self.payee.find(caller, &format!("legs[{index}].payee")).await?;
        Ok(TransactionLeg { label: self.label, payer, payee, amount: self.amount, funding })
    }
}

fn invalid(error: TransactionError) -> Problem {
    let problem = Code::InvalidRequest.because(error);
    match error {
        TransactionError::Account => problem.at("account"),
        TransactionError::Count | TransactionError::TwoShards(_) => problem.at("legs"),
        TransactionError::Leg(index)
        | TransactionError::TwoInstitutions(index)
        | TransactionError::Hold(index)
        | TransactionError::MixedCredit(index)
        | TransactionError::Repeated(index) => problem.at(format!("legs[{index}]")),
    }
}
