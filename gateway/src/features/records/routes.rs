//! `/v1/records`: the fingerprints of documents, with their confirmations and withdrawals.

use axum::Json;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use tributary_client::{DocumentFingerprint, RecordProof, RecordSubject};
use tributary_reports::InstitutionNames;
use utoipa::{IntoParams, ToSchema};

use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::features::records::DocumentRecord;
use crate::limits::{PAGE_ENTRIES_DEFAULT, PAGE_ENTRIES_MAX};
use crate::problem::catalogue::Code;
use crate::problem::{Problem, unanswered};
use crate::server::input::{JsonBody, Nothing, Query, Segment};

type Written = Result<(StatusCode, Json<DocumentRecord>), Problem>;

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewDocument {
    /// One of your institution's: up to 32 ASCII characters without blanks.
    #[schema(example = "contract-17")]
    subject: String,
    /// Its SHA-256 hash.
    #[schema(value_type = String, pattern = "^[0-9a-fA-F]{64}$")]
    document: DocumentFingerprint,
    /// The institutions that must confirm it. They can read the whole record.
    #[serde(default)]
    #[schema(max_items = 32)]
    needs: Vec<String>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DocumentAnswer {
    /// The SHA-256 hash of your own copy.
    #[schema(value_type = String, pattern = "^[0-9a-fA-F]{64}$")]
    document: DocumentFingerprint,
}

#[derive(IntoParams)]
#[into_params(parameter_in = Path)]
#[expect(dead_code, reason = "it only describes the path")]
struct OfSubject {
    /// `NAME` for your institution's, or `OWNER/NAME` with the slash as `%2F`.
    #[param(example = "contract-17")]
    subject: String,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct Paging {
    /// The default is 100.
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<usize>,
    /// It comes in `next`.
    #[param(maximum = 4294967295_u32, nullable = false)]
    cursor: Option<u32>,
}

#[derive(Serialize, ToSchema)]
pub struct RecordList {
    data: Vec<DocumentRecord>,
    /// The address of the next page, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub struct RecordProofFile {
    #[schema(value_type = Object)]
    record: RecordProof,
}

/// Add a document to a record
///
/// The first document begins the record. Repeating it changes nothing. Scopes `admin` and `read`.
#[utoipa::path(post, path = "/v1/records", tag = "records", request_body = NewDocument, responses(
    (status = 201, body = DocumentRecord, description = "The record has it."),
))]
pub async fn add_document(caller: Caller, _: Query<Nothing>, body: JsonBody) -> Written {
    caller.require(Scope::Admin)?;
    let NewDocument { subject, document, needs } = body.object()?;
    let found = Subject::find(&caller, &subject).await?;
    if found.subject.owner != caller.client().institution() {
        return Err(Code::Forbidden.because("only its owner adds to a record").at("subject"));
    }
    let needs: Result<Vec<_>, _> = needs.iter().map(|name| found.names.find(name)).collect();
    let needs = needs.map_err(|rule| Code::InvalidRequest.because(rule).at("needs"))?;
    caller.client().add_document(found.subject.name, document, &needs).await?;
    found.written(&caller).await
}

/// Confirm a document for your institution
///
/// Repeating it changes nothing. Scopes `admin` and `read`.
#[utoipa::path(post, path = "/v1/records/{subject}/confirmations", tag = "records", params(OfSubject), request_body = DocumentAnswer, responses(
    (status = 201, body = DocumentRecord, description = "The record has the confirmation."),
))]
pub async fn confirm_document(
    caller: Caller,
    Segment(subject): Segment<String>,
    _: Query<Nothing>,
    body: JsonBody,
) -> Written {
    caller.require(Scope::Admin)?;
    let DocumentAnswer { document } = body.object()?;
    let found = Subject::find(&caller, &subject).await?;
    caller.client().confirm_document(found.subject, document).await?;
    found.written(&caller).await
}

/// Withdraw your institution from a document
///
/// This is final. Repeating it changes nothing. Scopes `admin` and `read`.
#[utoipa::path(post, path = "/v1/records/{subject}/withdrawals", tag = "records", params(OfSubject), request_body = DocumentAnswer, responses(
    (status = 201, body = DocumentRecord, description = "The record has the withdrawal."),
))]
pub async fn withdraw_document(
    caller: Caller,
    Segment(subject): Segment<String>,
    _: Query<Nothing>,
    body: JsonBody,
) -> Written {
    caller.require(Scope::Admin)?;
    let DocumentAnswer { document } = body.object()?;
    let found = Subject::find(&caller, &subject).await?;
    caller.client().withdraw_document(found.subject, document).await?;
    found.written(&caller).await
}

/// List the records in which your institution is a party
///
/// The record that began last comes first. Scope `read`.
#[utoipa::path(get, path = "/v1/records", tag = "records", params(Paging), responses(
    (status = 200, body = RecordList, description = "One page."),
))]
pub async fn list_records(
    caller: Caller,
    Query(Paging { limit, cursor }): Query<Paging>,
) -> Result<Json<RecordList>, Problem> {
    caller.require(Scope::Read)?;
    let limit = limit.unwrap_or(PAGE_ENTRIES_DEFAULT);
    let (1..=PAGE_ENTRIES_MAX, Ok(limit)) = (limit, u32::try_from(limit)) else {
        let rule = format!("it must be from 1 to {PAGE_ENTRIES_MAX}");
        return Err(Code::InvalidRequest.because(rule).at("limit"));
    };
    let page = caller.client().records(cursor, limit).await?;
    let names = InstitutionNames::read(&caller.client()).await?;
    Ok(Json(RecordList {
        data: page.records.iter().map(|record| DocumentRecord::of(record, &names)).collect(),
        next: page.next.map(|cursor| format!("/v1/records?limit={limit}&cursor={cursor}")),
    }))
}

/// Read a record
///
/// Scope `read`.
#[utoipa::path(get, path = "/v1/records/{subject}", tag = "records", params(OfSubject), responses(
    (status = 200, body = DocumentRecord, description = "All its documents and entries."),
))]
pub async fn get_record(
    caller: Caller,
    Segment(subject): Segment<String>,
    _: Query<Nothing>,
) -> Result<Json<DocumentRecord>, Problem> {
    Subject::find(&caller, &subject).await?.read(&caller).await
}

/// Prove that a record is complete
///
/// `tributary proofs verify --document` checks it beside the document. Scope `read`.
#[utoipa::path(get, path = "/v1/records/{subject}/proof", tag = "records", params(OfSubject), responses(
    (status = 200, body = RecordProofFile, description = "The proof."),
))]
pub async fn get_record_proof(
    caller: Caller,
    Segment(subject): Segment<String>,
    _: Query<Nothing>,
) -> Result<Json<RecordProofFile>, Problem> {
    let record = Subject::find(&caller, &subject).await?.prove(&caller).await?;
    Ok(Json(RecordProofFile { record }))
}

/// The subject of a request whose key may read.
struct Subject {
    subject: RecordSubject,
    names: InstitutionNames,
}

impl Subject {
    async fn find(caller: &Caller, text: &str) -> Result<Self, Problem> {
        caller.require(Scope::Read)?;
        let names = InstitutionNames::read(&caller.client()).await?;
        match names.subject(text, caller.client().institution()) {
            Ok(subject) => Ok(Self { subject, names }),
            Err(rule) => Err(Code::InvalidRequest.because(rule).at("subject")),
        }
    }

    async fn prove(&self, caller: &Caller) -> Result<RecordProof, Problem> {
        let proof = caller.client().prove_record(self.subject).await?;
        proof.ok_or_else(|| Code::NotFound.because("your institution is a party of no such record"))
    }

    async fn read(&self, caller: &Caller) -> Result<Json<DocumentRecord>, Problem> {
        Ok(Json(DocumentRecord::of(&self.prove(caller).await?.record, &self.names)))
    }

    /// The entry is written. No failure of the read may suggest otherwise.
    async fn written(&self, caller: &Caller) -> Written {
        let read = self.read(caller).await.map_err(|it| unanswered(Code::NoAnswer, &it.0.detail));
        Ok((StatusCode::CREATED, read?))
    }
}
