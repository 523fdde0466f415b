//! Policies with their versions and releases, the orders of regulators, and what both mean for one customer or
//! payment.

pub mod customer;
mod legal_orders;
pub mod payment;
mod versions;

use std::sync::Arc;

use axum::Router;
use axum::routing::{MethodFilter, get, on};
use maud::{Markup, html};
use tributary_client::compliance::PolicyId;

use crate::frame::{self, Live, Page, Part};
use crate::table::Table;
use crate::visit::{Outcome, Site, Visit, encoded};

const TABS: [(&str, &str); 2] = [("/policies", "Policies"), ("/orders", "Orders of regulators")];

pub fn routes() -> Router<Arc<Site>> {
    let act = MethodFilter::GET.or(MethodFilter::POST);
    Router::new()
        .route("/app/policies", get(versions::list))
        .route("/app/policies/{owner}/{policy}", get(versions::one))
        .route("/app/orders", get(legal_orders::page))
        .route("/app/accounts/{account}/level", on(act, customer::change))
}

fn show(visit: &Visit, tab: &str, table: &Table, content: &Markup) -> Outcome {
    let content = html! { h1 { (tab) } (frame::tabs("/app", &TABS, tab)) (content) };
    Page { title: tab, part: Part::Policies, live: Live::Never, csv: Some(table) }
        .show(visit, &content)
}

/// The owner is `cluster`, or the number of an institution.
fn url(policy: PolicyId) -> String {
    let owner = policy.owner.map_or_else(|| "cluster".to_owned(), |it| it.get().to_string());
    format!("/app/policies/{owner}/{}", encoded(policy.name.as_str()))
}

/// Such as `limits@3, fees@1`.
fn version_links(all: impl IntoIterator<Item = (PolicyId, u32)>) -> Markup {
    let all: Vec<_> = all.into_iter().collect();
    html! {
        @for (place, (policy, version)) in all.iter().enumerate() {
            @if place > 0 { ", " }
            a href={ (url(*policy)) "?version=" (version) } { (policy.name.as_str()) "@" (version) }
        }
        @if all.is_empty() { span.quiet { "none" } }
    }
}
