//! The page of the HTTP API's endpoints, from the OpenAPI file.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use serde_json::Value;

use super::{OPENAPI, head, table};
use crate::repository::Repository;

const INTRODUCTION: &str = "\
These are all endpoints of the [HTTP API](../integrate/http-api.md), grouped by their OpenAPI tags.
`tributary api openapi` prints their parameters and schemas.
[Authentication](../integrate/authentication.md) explains the scopes of API keys.
";

pub fn page(repository: &Repository) -> Result<String> {
    let (_, text) = repository.texts(OPENAPI).next().context(OPENAPI)?;
    let api: Value = serde_json::from_str(text)?;
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (path, methods) in api["paths"].as_object().context("no paths")? {
        for (method, operation) in methods.as_object().context("no methods")? {
            let endpoint = format!("`{} {path}`", method.to_uppercase());
            let texts = operation["tags"][0].as_str().zip(operation["summary"].as_str());
            let (tag, summary) = texts.context(format!("{endpoint} lacks a tag or a summary"))?;
            let row = [endpoint, summary.replace('\n', " "), scope(operation)];
            groups.entry(tag).or_default().push(row);
        }
    }
    let mut page = head("Endpoints", "the gateway's routes") + INTRODUCTION;
    for (tag, rows) in groups {
        page.extend(["\n## ", tag, "\n\n", &table(["Endpoint", "Summary", "Scope"], &rows)]);
    }
    Ok(page)
}

/// A description ends with the scopes and their exceptions.
fn scope(operation: &Value) -> String {
    let text = operation["description"].as_str().unwrap_or_default().replace('\n', " ");
    let scope = match text.split_once("Scope ").or_else(|| text.split_once("Scopes ")) {
        Some((_, scopes)) => scopes.trim_end_matches('.'),
        None if operation["security"] == serde_json::json!([{}]) => "No key needed",
        None if text.contains("Any key may") => "Any key",
        None => "See [Authentication](../integrate/authentication.md)",
    };
    scope.to_owned()
}
