//! `GET /v1/windows`: closed windows, their files and their proofs.

use axum::Json;
use axum::http::{Uri, header};
use axum::response::{IntoResponse as _, Response};
use serde::{Deserialize, Serialize};
use tributary_client::{Amount, AssetCode, Balance, ChainId, WindowReport, WindowTransfer};
use tributary_reports::Cell;
use tributary_reports::InstitutionNames;
use tributary_reports::clearing::{
    AWAITS_WIRES, NEEDS_ROUTER, SETTLEMENT_FILE, SettlementBanks, WINDOW_COLUMNS,
    pacs009_with_banks, transfer_status, window_rows,
};
use tributary_reports::times::iso;
use utoipa::{IntoParams, ToSchema};

use super::{ClearingProofFile, with_agent};
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::routes::lists::{page_limit, with_cursor};
use crate::server::input::{Query, Segment};

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ListQuery {
    #[param(value_type = String, example = "CHF")]
    currency: AssetCode,
    /// Only windows with a lower number.
    #[param(nullable = false)]
    cursor: Option<u64>,
    /// The default is 100. A page can have fewer.
    #[param(minimum = 1, maximum = 1000, nullable = false)]
    limit: Option<usize>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct WindowQuery {
    #[param(value_type = String, example = "CHF")]
    currency: AssetCode,
    #[param(inline, nullable = false)]
    format: Option<Format>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ProofQuery {
    #[param(value_type = String, example = "CHF")]
    currency: AssetCode,
}

#[derive(Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum Format {
    Json,
    Csv,
    #[serde(rename = "pacs.009")]
    Pacs009,
}

#[derive(Serialize, ToSchema)]
pub struct ClearingWindow {
    #[schema(value_type = String, example = "CHF")]
    currency: AssetCode,
    number: u64,
    agent: String,
    #[schema(format = DateTime)]
    opened: String,
    #[schema(format = DateTime)]
    closed: String,
    /// A member gets its own; the agent and auditors get all.
    lines: Vec<WindowLine>,
    /// Only in the reply to a closing: chains whose last payments may go into the next window.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<u32>>)]
    pub late_chains: Option<Vec<ChainId>>,
}

/// One member's part of a window, in minor units.
#[derive(Serialize, ToSchema)]
struct WindowLine {
    member: String,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    paid: Amount,
    #[schema(value_type = String, pattern = "^[0-9]+$")]
    received: Amount,
    payments_made: u64,
    payments_received: u64,
    /// Its opening position, and wires for windows that a restore has lost.
    #[schema(value_type = String, pattern = "^-?[0-9]+$")]
    carried: Balance,
    /// What the agent owes the member. A member with a negative amount pays.
    #[schema(value_type = String, pattern = "^-?[0-9]+$")]
    net: Balance,
    /// `due` from a debtor; `withheld` or `released` to a creditor; `settled`; or `none`.
    transfer: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    settled_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    wire_key: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub struct WindowList {
    data: Vec<ClearingWindow>,
    /// The address of the next page. Absent on the last one.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
}

/// List closed windows
///
/// Newest first. Scope `read`.
#[utoipa::path(get, path = "/v1/windows", tag = "clearing", params(ListQuery), responses(
    (status = 200, body = WindowList, description = "One page."),
))]
pub async fn list_windows(
    caller: Caller,
    uri: Uri,
    Query(query): Query<ListQuery>,
) -> Result<Json<WindowList>, Problem> {
    let (client, asset) =
        (caller.client(), with_agent(&caller, Scope::Read, query.currency).await?.asset);
    let limit = page_limit(query.limit)?.try_into().unwrap_or(u32::MAX);
    let reports = client.clearing().windows(asset.id, query.cursor, limit).await?;
    let names = InstitutionNames::read(&client).await?;
    let data: Vec<_> =
        reports.iter().map(|it| ClearingWindow::of(it, asset.code, &names)).collect();
    let next =
        data.last().filter(|it| it.number > 1).map(|it| with_cursor(&uri, &it.number.to_string()));
    Ok(Json(WindowList { data, next }))
}

/// Read or download a closed window
///
/// Scope `read`.
#[utoipa::path(get, path = "/v1/windows/{number}", tag = "clearing", params(("number" = u64, Path), WindowQuery), responses(
    (status = 200, description = "The window.", content(
        (ClearingWindow = "application/json"), (String = "text/csv"), (String = "application/xml"),
    )),
))]
pub async fn get_window(
    caller: Caller,
    Segment(number): Segment<u64>,
    Query(WindowQuery { currency, format }): Query<WindowQuery>,
) -> Result<Response, Problem> {
    let scheme = with_agent(&caller, Scope::Read, currency).await?;
    let (client, asset) = (caller.client(), &scheme.asset);
    let report =
        client.clearing().window(asset.id, number).await?.ok_or_else(|| not_closed(number))?;
    let names = InstitutionNames::read(&client).await?;
    let (media_type, ending, body) = match format.unwrap_or(Format::Json) {
        Format::Json => {
            return Ok(Json(ClearingWindow::of(&report, currency, &names)).into_response());
        }
        Format::Csv => {
            let rows = window_rows(&report, asset, &names);
            ("text/csv; charset=utf-8", "csv", csv(&rows))
        }
        Format::Pacs009 if client.observer().is_some() => {
            return Err(Code::InvalidRequest.because(NEEDS_ROUTER).at("format"));
        }
        Format::Pacs009 => {
            if client.clearing().awaited_wires(&scheme).await?.is_some() {
                return Err(Code::NotFound.because(AWAITS_WIRES));
            }
            let path = caller.api.client_file.with_file_name(SETTLEMENT_FILE);
            let banks = SettlementBanks::read(&path).map_err(|error| {
                tracing::warn!("{}: {error:#}", path.display());
                Code::Unavailable
                    .because(format!("the gateway cannot use its {SETTLEMENT_FILE}: see its log"))
            })?;
            let xml =
                pacs009_with_banks(client.cluster(), &report, &scheme, &names, banks.as_ref());
            let xml = xml.map_err(|error| Code::InvalidRequest.because(error).at("format"))?;
            let none = || Code::NotFound.because("the window has no wire that is due or released");
            ("application/xml", "xml", xml.ok_or_else(none)?.into_bytes())
        }
    };
    let name = format!("attachment; filename=\"window-{currency}-{number}.{ending}\"");
    Ok(([(header::CONTENT_TYPE, media_type)], [(header::CONTENT_DISPOSITION, name)], body)
        .into_response())
}

/// Prove a closed window
///
/// Scope `read`.
#[utoipa::path(get, path = "/v1/windows/{number}/proof", tag = "clearing", params(("number" = u64, Path), ProofQuery), responses(
    (status = 200, body = ClearingProofFile, description = "The proof."),
))]
pub async fn get_window_proof(
    caller: Caller,
    Segment(number): Segment<u64>,
    Query(query): Query<ProofQuery>,
) -> Result<Json<ClearingProofFile>, Problem> {
    let asset = with_agent(&caller, Scope::Read, query.currency).await?.asset;
    let proof = caller.client().clearing().prove(asset.id, Some(number)).await?;
    Ok(Json(ClearingProofFile { clearing: proof.ok_or_else(|| not_closed(number))? }))
}

pub fn not_closed(number: u64) -> Problem {
    Code::NotFound.because(format!("window {number} is not closed"))
}

fn csv(rows: &[Vec<Cell>]) -> Vec<u8> {
    let mut writer = csv::Writer::from_writer(Vec::new());
    writer.write_record(WINDOW_COLUMNS).expect("memory can be written");
    for row in rows {
        writer.write_record(row.iter().map(Cell::in_csv)).expect("each row has all columns");
    }
    writer.into_inner().expect("memory can be written")
}

impl ClearingWindow {
    pub fn of(report: &WindowReport, currency: AssetCode, names: &InstitutionNames) -> Self {
        let line = |it: &WindowTransfer| WindowLine {
            member: names.name(it.member),
            paid: it.line.turnover.paid,
            received: it.line.turnover.received,
            payments_made: it.line.turnover.payments_made,
            payments_received: it.line.turnover.payments_received,
            carried: it.line.carried,
            net: it.line.net(),
            transfer: transfer_status(it),
            settled_at: it.settled.as_ref().map(|(time, _)| iso(*time)),
            wire_key: it.settled.as_ref().map(|(_, wire)| wire.key.to_string()),
        };
        Self {
            currency,
            number: report.window.number,
            agent: names.name(report.window.agent),
            opened: iso(report.window.opened),
            closed: iso(report.closed),
            lines: report.transfers.iter().map(line).collect(),
            late_chains: None,
        }
    }
}
