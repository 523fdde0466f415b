//! The OpenAPI description. The routes describe themselves; this adds what all of them share.

use serde_json::{Value, json};
use utoipa::OpenApi;

use crate::features::compliance::alerts::AlertEvent;
use crate::features::messages::MessageEvent;
use crate::problem::{self, Document};
use crate::routes;

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Tributary",
        version = "1",
        description = "Payments, refunds, holds and balances of one institution. Only status 201 \
                       means done, and only 402 means refused for good. After anything else, \
                       repeat the request with the same id or idempotency key. A payment's key \
                       expires 24 hours after its first use, and the same request then pays again: \
                       stop retrying 11 minutes earlier. Amounts are strings \
                       in minor units.",
        license(name = "Apache-2.0", identifier = "Apache-2.0"),
    ),
    components(schemas(Document, AlertEvent, MessageEvent))
)]
pub struct Head;

const OF_ALL: &[(u16, &str)] = &[
    (400, "The request is wrong."),
    (401, "The API key is missing, wrong or revoked."),
    (403, "The key lacks the right."),
    (404, "There is no such thing. With `not_seen` it may still come."),
    (429, "Overloaded, or `no_headroom`. Repeat after `Retry-After`."),
    (503, "Unknown. Repeat with the same id or key. A payment's key expires after 24 hours."),
    (504, "Unknown. Repeat with the same id or key. A payment's key expires after 24 hours."),
];
const OF_WRITES: &[(u16, &str)] = &[
    (402, "Refused for good. `code` says why."),
    (408, "The body did not arrive in time."),
    (409, "A request with the same id or key is still under way."),
    (413, "The body is too large."),
    (415, "The body is not declared as JSON."),
    (422, "The id or key was used for other content."),
];
const OF_READS: &[(u16, &str)] = &[(410, "It was never executed, and never will be.")];

/// OpenAPI 3.1, as JSON.
#[must_use]
#[inline]
pub fn openapi() -> String {
    let mut document = json!(routes::described().into_openapi());
    document["security"] = json!([{"apiKey": []}]);
    document["components"]["securitySchemes"] =
        json!({"apiKey": {"type": "http", "scheme": "bearer"}});
    let reference = json!({"schema": {"$ref": "#/components/schemas/Problem"}});
    for (status, description) in [OF_ALL, OF_WRITES, OF_READS].concat() {
        document["components"]["responses"][status.to_string()] =
            json!({"description": description, "content": {problem::MEDIA_TYPE: reference}});
    }
    let paths = document["paths"].as_object_mut().into_iter().flat_map(|it| it.values_mut());
    for (method, operation) in paths.filter_map(Value::as_object_mut).flatten() {
        let own = if method == "post" || method == "put" { OF_WRITES } else { OF_READS };
        for (status, _) in OF_ALL.iter().chain(own) {
            operation["responses"][status.to_string()] =
                json!({"$ref": format!("#/components/responses/{status}")});
        }
    }
    format!("{document:#}\n")
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_committed_description_is_that_of_the_code() {
        let is_same = super::openapi() == include_str!("../openapi.json");
        assert!(is_same, "run `tributary api openapi > gateway/openapi.json`");
    }
}
