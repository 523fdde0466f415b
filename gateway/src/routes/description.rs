//! What the API says about itself, without a key: its problems, its OpenAPI file, a page to try it.

use std::sync::Arc;

use axum::http::header;
use axum::routing::get;
use axum::{Json, Router};
use bytes::Bytes;
use serde::Serialize;
use utoipa::ToSchema;

use crate::api::Api;
use crate::problem::Problem;
use crate::problem::catalogue::{self, Code, ProblemType};
use crate::server::input::Segment;

const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; \
                      base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
const FILES: [(&str, &str, &str); 4] = [
    ("/v1/openapi.json", "application/json", include_str!("../../openapi.json")),
    ("/v1/docs", "text/html; charset=utf-8", include_str!("../../page/index.html")),
    ("/v1/docs/page.css", "text/css", include_str!("../../page/page.css")),
    ("/v1/docs/page.js", "text/javascript", include_str!("../../page/page.js")),
];

#[derive(Serialize, ToSchema)]
pub struct ProblemList {
    data: Vec<ProblemType>,
}

/// List all codes of problems
#[utoipa::path(get, path = "/v1/problems", tag = "registry", security(()), responses(
    (status = 200, body = ProblemList, description = "The catalogue. Later versions may add to it."),
))]
pub async fn list_problems() -> Json<ProblemList> {
    Json(ProblemList { data: catalogue::all().collect() })
}

/// Explain one code
#[utoipa::path(get, path = "/v1/problems/{code}", tag = "registry", security(()), params(("code" = String, Path, example = "insufficient_funds")), responses(
    (status = 200, body = ProblemType, description = "Its entry."),
))]
pub async fn get_problem(Segment(code): Segment<String>) -> Result<Json<ProblemType>, Problem> {
    let found = catalogue::all().find(|it| it.code == code);
    found.map(Json).ok_or_else(|| Code::NotFound.because("/v1/problems lists all codes"))
}

#[inline]
pub fn pages() -> Router<Arc<Api>> {
    FILES.into_iter().fold(Router::new(), |router, (path, media_type, text)| {
        let headers =
            [(header::CONTENT_TYPE, media_type), (header::CONTENT_SECURITY_POLICY, POLICY)];
        router.route(
            path,
            get(move || std::future::ready((headers, Bytes::from_static(text.as_bytes())))),
        )
    })
}
