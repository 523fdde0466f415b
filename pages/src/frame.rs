//! What every page has around its content: head, navigation, footer, and the headers that guard it.

use std::sync::LazyLock;
use std::sync::atomic::Ordering;

use axum::extract::Path;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{Html, IntoResponse, Response};
use maud::{DOCTYPE, Markup, Render, html};
use tributary_client::{AccountId, wall_clock};
use tributary_gateway::api_keys::Scope;

use crate::table::Table;
use crate::visit::{Failure, Outcome, Visit};
use crate::{cell, download};

const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
                      connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'";
const GUARDS: [(&str, &str); 6] = [
    ("content-security-policy", POLICY),
    ("referrer-policy", "same-origin"),
    ("x-frame-options", "DENY"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    // Browsers ignore it without HTTPS.
    ("strict-transport-security", "max-age=31536000"),
];
const ASSETS: [(&str, &str, &str); 3] = [
    ("app.css", "text/css; charset=utf-8", include_str!("../assets/app.css")),
    ("app.js", "text/javascript; charset=utf-8", include_str!("../assets/app.js")),
    ("icon.svg", "image/svg+xml", include_str!("../assets/icon.svg")),
];

/// It is in the addresses of the assets, so browsers may keep them.
static VERSION: LazyLock<String> = LazyLock::new(|| {
    blake3::hash(ASSETS.map(|asset| asset.2).concat().as_bytes()).to_hex()[..12].to_owned()
});

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Part {
    Cluster,
    Charter,
    Clearing,
    Policies,
    Merchants,
    Payments,
    Customers,
    Screening,
    Alerts,
    Explorer,
    People,
}

/// A part with its address and name.
type Link = (Part, &'static str, &'static str);

/// When the script fetches a page again.
#[derive(Clone, Copy)]
pub enum Live {
    Never,
    /// Every second.
    Always,
    /// Every few seconds.
    Slowly,
    /// After each event of this merchant, and every few seconds.
    Events(AccountId),
}

pub struct Page<'a> {
    pub title: &'a str,
    pub part: Part,
    pub live: Live,
    /// What `format=csv` gives.
    pub csv: Option<&'a Table>,
}

impl Page<'_> {
    pub fn show(&self, visit: &Visit, content: &Markup) -> Outcome {
        if let Some(table) = self.csv.filter(|_| download::is_csv_wanted(visit)) {
            return Ok(download::csv(
                &[&self.title.to_lowercase(), &download::today(visit)],
                table,
            ));
        }
        let is_in_menu = |it: &Link| it.0 == self.part || visit.site.features.is_used(it.0);
        let (menu, unused): (Vec<_>, Vec<_>) = self.parts(visit).into_iter().partition(is_in_menu);
        let body = html! {
            a.skip href="#main" { "Skip to the content" }
            (self.header(visit, menu))
            p.notice #stale role="status" {}
            p.notice #missing aria-live="polite" { @if visit.lacks_texts.load(Ordering::Relaxed) || visit.lacks_names() {
                "The database does not answer, so names, long order numbers and descriptions are missing. All amounts are right."
            } }
            main #main { (content) }
            footer {
                span { "As of " (cell::clock(wall_clock())) span #zone { " UTC" } }
                @if let Some(name) = visit.caller.person() { span { "Signed in as " bdi { (name) } } }
                button.link #pause type="button" hidden { "Pause updates" }
                @if self.csv.is_some() { a href=(visit.with("format", "csv")) { "Download as CSV" } }
                @if !unused.is_empty() { nav.actions aria-label="Not in use" {
                    "Not in use:" @for (_, href, name) in unused { a href=(href) { (name) } }
                } }
            }
        };
        Ok(document(self.title, self.live, &body).into_response())
    }

    /// The parts that the reader may open.
    fn parts(&self, visit: &Visit) -> Vec<Link> {
        let parts = [
            (Part::Cluster, "/app/cluster", "Cluster"),
            (Part::Merchants, "/app/merchants", "Merchants"),
            (Part::Payments, "/app/payments", "Payments"),
            (Part::Customers, "/app/customers", "Customers"),
            (Part::Screening, "/app/screening", "Screening"),
            (Part::Alerts, "/app/alerts", "Alerts"),
            (Part::Explorer, "/app/explorer", "Explorer"),
            (Part::Charter, "/app/charter", "Charter"),
            (Part::Clearing, "/app/clearing", "Clearing"),
            (Part::Policies, "/app/policies", "Policies"),
            (Part::People, "/app/people", "People"),
        ];
        let has_clearing = self.part == Part::Clearing || visit.site.api.has_schemes();
        let is_shown = |part| match part {
            Part::People => visit.require(Scope::Admin).is_ok(),
            Part::Screening => visit.require(Scope::Compliance).is_ok(),
            Part::Alerts => visit.require(Scope::Alerts).is_ok(),
            Part::Clearing if !has_clearing => false,
            Part::Policies => visit.require(Scope::Compliance).is_ok(),
            _ => visit.require(Scope::Read).is_ok(),
        };
        parts.into_iter().filter(|it| is_shown(it.0)).collect()
    }

    fn header(&self, visit: &Visit, parts: Vec<Link>) -> Markup {
        html! { header {
            (brand())
            @if !parts.is_empty() {
                nav aria-label="Parts" { @for (part, href, name) in parts {
                    a href=(href) aria-current=[(part == self.part).then_some("true")] { (name) }
                } }
            }
            @if visit.own_merchant().is_some() && self.part != Part::Merchants {
                nav aria-label="Parts" { a href="/app" { "Your balance" } }
            }
            form.search role="search" aria-label="Everything" action="/app/search" {
                input #search type="search" name="q" aria-label="Search" aria-keyshortcuts="/"
                    placeholder="Search" maxlength="255" required;
                kbd aria-hidden="true" { "/" }
            }
            form.leave method="post" action="/app/sign-out" {
                input type="hidden" name="token" value=(visit.form_token());
                button.link { "Sign out" }
            }
        } }
    }
}

/// Links to the pages beside this one. `current` is a name.
pub fn tabs(base: &str, all: &[(&str, &str)], current: &str) -> Markup {
    html! { nav.tabs aria-label="Pages" { @for (path, name) in all {
        a href={ (base) (path) } aria-current=[(*name == current).then_some("page")] { (name) }
    } } }
}

/// Names, each with its value.
pub fn facts(all: &[(impl Render, Markup)]) -> Markup {
    html! { dl.facts { @for (name, value) in all { div { dt { (name) } dd { (value) } } } } }
}

/// What few readers need. It opens with a click.
pub fn on_request(title: &str, content: &Markup) -> Markup {
    html! { details.ledger { summary { (title) } (content) } }
}

/// The link to a proof, and how to check it.
pub fn proof(href: &str, of: &str) -> Markup {
    html! { section.proof {
        h2 { "Proof" }
        p {
            "The chain’s validators have signed " (of) ". To check that on any computer, run this \
             with the proof and the cluster’s "
            a href="/app/proofs/genesis" download="genesis.json" { "genesis file" }
            ", preferably another member’s copy:"
        }
        p { (cell::command("tributary proofs verify proof.json --genesis genesis.json")) }
        p { a.button href=(href) download="proof.json" { "Download the proof" } }
    } }
}

/// A page without a session.
pub fn plain(status: StatusCode, title: &str, live: Option<Live>, content: &Markup) -> Response {
    let body = html! { header { (brand()) } main.narrow #main { (content) } };
    (status, document(title, live.unwrap_or(Live::Never), &body)).into_response()
}

pub fn failure(status: StatusCode, text: &str) -> Response {
    let (title, live) = match status.as_u16() {
        403 => ("Not allowed", None),
        404 => ("Not found", None),
        429 | 503 => ("No answer yet", Some(Live::Always)),
        _ => ("That did not work", None),
    };
    let content = html! {
        h1 { (title) }
        p { (text) @if live.is_some() { " Nothing is lost. Try again in a moment." } }
        p.actions { a href="/app" { "Go to the first page" } a href="/app/sign-in" { "Sign in again" } }
    };
    plain(status, title, live, &content)
}

pub async fn asset(Path(name): Path<String>) -> Outcome {
    let found = ASSETS.into_iter().find(|asset| asset.0 == name);
    let (_, media_type, text) =
        found.ok_or_else(|| Failure::not_found("There is no such file."))?;
    let keep = "public, max-age=31536000, immutable";
    Ok(([(header::CONTENT_TYPE, media_type), (header::CACHE_CONTROL, keep)], text).into_response())
}

pub async fn guard(mut response: Response) -> Response {
    for (name, value) in GUARDS {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}

fn brand() -> Markup {
    html! { a.brand href="/app" { "Tributary" } }
}

fn document(title: &str, live: Live, body: &Markup) -> Html<String> {
    let asset = |name| format!("/app/assets/{name}?{}", *VERSION);
    let (refresh_ms, events) = match live {
        Live::Never => (None, None),
        Live::Always => (Some(1_000), None),
        Live::Slowly => (Some(3_000), None),
        Live::Events(merchant) => (Some(5_000), Some(format!("/v1/events?merchant={merchant}"))),
    };
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · Tributary" }
                link rel="icon" href=(asset("icon.svg"));
                link rel="stylesheet" href=(asset("app.css"));
                script defer src=(asset("app.js")) {}
            }
            body data-refresh=[refresh_ms] data-events=[events] { (body) }
        }
    };
    Html(page.into_string())
}
