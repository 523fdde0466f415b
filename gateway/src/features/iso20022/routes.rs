//! `/v1/iso20022`: takes the messages of a bank's systems, and hands out those that wait for them.

use std::sync::Arc;

use axum::Json;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use serde::{Deserialize, Serialize};
use tributary_client::{AccountId, InstitutionId, PaymentId, wall_clock};
use tributary_database::iso20022::InboxRow;
use tributary_reports::iso20022::{Document, Kind, Uetr, status_report};
use tributary_reports::times::iso;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::api::Api;
use crate::features::iso20022::{cases, intake, uetrs};
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::{Nothing, Query, RawBody, Segment};
use crate::settings::Iso20022Settings;

const INBOX_PAGE_MAX: u32 = 100;

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct InboxQuery {
    /// The default is 100.
    #[param(minimum = 1, maximum = 100, nullable = false)]
    limit: Option<u32>,
}

#[derive(Serialize, ToSchema)]
struct Iso20022Inbox {
    data: Vec<Iso20022Message>,
}

#[derive(Serialize, ToSchema)]
struct Iso20022Message {
    id: String,
    /// Such as `pacs.008.001.08`.
    r#type: String,
    /// The number of the institution that has sent it. The status of a pending order comes from your own.
    #[schema(value_type = u32)]
    from: InstitutionId,
    uetr: String,
    /// Your account that it is about.
    #[schema(value_type = String)]
    account: AccountId,
    /// The committed payment that it tells of.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, format = "uuid")]
    payment: Option<PaymentId>,
    #[schema(format = DateTime)]
    received: String,
    /// The XML. Of a pacs.008 or pacs.004, the payment has its SHA-256 hash.
    document: String,
}

pub fn described() -> OpenApiRouter<Arc<Api>> {
    OpenApiRouter::new()
        .routes(routes!(send_iso20022))
        .routes(routes!(list_iso20022_inbox))
        .routes(routes!(take_iso20022_message))
        .routes(routes!(get_iso20022_transfer))
}

/// Send an ISO 20022 message
///
/// A pacs.008 or pacs.004 gets a pacs.002, a camt.056 a camt.029, and an acmt.023 an acmt.024. Scope `messages`.
/// A pacs.008, a camt.056 and an acmt.023 also need `pay`. A pacs.004 needs `refund`, and `pay` if a customer pays.
/// A pacs.008 whose debtor is a merchant also needs `refund`.
#[utoipa::path(post, path = "/v1/iso20022", tag = "iso20022", request_body(content = String, content_type = "application/xml"), responses(
    (status = 200, body = String, content_type = "application/xml", description = "It does not mean paid: read each `TxSts`."),
    (status = 204, description = "The other institution has the camt.029 or pacs.002."),
))]
async fn send_iso20022(
    caller: Caller,
    _: Query<Nothing>,
    RawBody(body): RawBody,
) -> Result<Response, Problem> {
    let settings = settings(&caller)?;
    let document = Document::read(&body)?;
    drop(body);
    metrics::counter!("tributary_gateway_iso20022_messages_total", "type" => document.kind.name())
        .increment(1);
    if matches!(document.kind, Kind::Transfer | Kind::Recall | Kind::Check) {
        caller.require(Scope::Pay)?;
    } else if document.kind == Kind::Return {
        caller.require(Scope::Refund)?;
    }
    Ok(match document.kind {
        Kind::Transfer | Kind::Return => {
            let statuses = Box::pin(intake::take(&caller, settings, &document)).await?;
            xml(status_report(&statuses, wall_clock()))
        }
        Kind::Recall => xml(Box::pin(cases::recall(&caller, &document)).await?),
        Kind::Check => xml(Box::pin(cases::check_payees(&caller, &document)).await?),
        _ => {
            Box::pin(cases::answer_debtor(&caller, &document)).await?;
            StatusCode::NO_CONTENT.into_response()
        }
    })
}

/// List the ISO 20022 messages that wait
///
/// The oldest come first. A message stays until you take it. Scopes `messages` and `read`.
#[utoipa::path(get, path = "/v1/iso20022/inbox", tag = "iso20022", params(InboxQuery), responses(
    (status = 200, body = Iso20022Inbox, description = "It can be empty."),
))]
async fn list_iso20022_inbox(
    caller: Caller,
    Query(query): Query<InboxQuery>,
) -> Result<Json<Iso20022Inbox>, Problem> {
    settings(&caller).and_then(|_| caller.require(Scope::Read))?;
    let limit = query.limit.unwrap_or(INBOX_PAGE_MAX);
    if !(1..=INBOX_PAGE_MAX).contains(&limit) {
        return Err(Code::InvalidRequest
            .because(format!("it must be from 1 to {INBOX_PAGE_MAX}"))
            .at("limit"));
    }
    let shown =
        |InboxRow { id, received, kind, uetr, sender, account, payment, document, .. }| {
            let (received, document) = (iso(received), document?);
            Some(Iso20022Message {
                id,
                r#type: kind,
                from: sender,
                uetr,
                account,
                payment,
                received,
                document,
            })
        };
    let data = caller.api.database.iso_inbox(limit).await?.into_iter().filter_map(shown).collect();
    Ok(Json(Iso20022Inbox { data }))
}

/// Take an ISO 20022 message out of the inbox
///
/// Store it first: the gateway forgets its document. Scopes `messages` and `read`.
#[utoipa::path(delete, path = "/v1/iso20022/inbox/{id}", tag = "iso20022", params(("id" = String, Path)), responses(
    (status = 204, description = "It is taken, now or earlier."),
))]
async fn take_iso20022_message(
    caller: Caller,
    Segment(id): Segment<String>,
    _: Query<Nothing>,
) -> Result<StatusCode, Problem> {
    settings(&caller).and_then(|_| caller.require(Scope::Read))?;
    let is_id = id.bytes().all(|it| it.is_ascii_hexdigit());
    if is_id && caller.api.database.take_from_iso_inbox(&id).await? {
        return Ok(StatusCode::NO_CONTENT);
    }
    Err(Code::NotFound.because("no message has this id"))
}

/// Get the pacs.008 of a transfer that you have ordered
///
/// These are the bytes that the creditor's bank gets. The payment has their SHA-256 hash. Scopes `messages` and `read`.
#[utoipa::path(get, path = "/v1/iso20022/transfers/{uetr}", tag = "iso20022", params(("uetr" = String, Path, format = "uuid")), responses(
    (status = 200, body = String, content_type = "application/xml", description = "It does not mean paid."),
))]
async fn get_iso20022_transfer(
    caller: Caller,
    Segment(uetr): Segment<Uetr>,
    _: Query<Nothing>,
) -> Result<Response, Problem> {
    settings(&caller).and_then(|_| caller.require(Scope::Read))?;
    let uetr = uetrs::of_given(&caller.api, uetr, None).await?;
    let document =
        caller.api.database.iso_order(&uetr.to_string()).await?.and_then(|it| it.document);
    document.map(xml).ok_or_else(|| Code::NotFound.because("no pacs.008 with this UETR is kept"))
}

fn settings(caller: &Caller) -> Result<&Iso20022Settings, Problem> {
    caller.require(Scope::Messages)?;
    let off = || Code::NotFound.because("this gateway's settings have no section `iso20022`");
    caller.api.iso20022.as_ref().ok_or_else(off)
}

/// A document can have elements that a browser would run.
fn xml(document: String) -> Response {
    let headers =
        [(header::CONTENT_TYPE, "application/xml"), (header::CONTENT_SECURITY_POLICY, "sandbox")];
    (headers, document).into_response()
}
