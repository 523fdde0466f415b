//! Opens and closes sessions, and checks that a form came from one of these pages.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Bytes, to_bytes};
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use tributary_gateway::Problem;
use tributary_gateway::api_keys::Scope;

use crate::frame;
use crate::visit::{Failure, Outcome, Site, Visit, field, sentence};

const FORM_BYTES_MAX: usize = 8 << 10;
const FORM_TIME_MAX: Duration = Duration::from_secs(10);

/// Leads each key to its first page.
pub async fn home(visit: Visit) -> Redirect {
    match visit.own_merchant() {
        Some(merchant) => Redirect::to(&format!("/app/merchants/{merchant}")),
        None if visit.require(Scope::Alerts).is_ok() => Redirect::to("/app/alerts"),
        None if visit.require(Scope::Compliance).is_ok() => Redirect::to("/app/screening"),
        None if visit.require(Scope::Read).is_ok() => Redirect::to("/app/cluster"),
        None => Redirect::to("/app/cluster/access"),
    }
}

pub async fn form(uri: Uri) -> Response {
    page(StatusCode::OK, &destination(uri.query().unwrap_or_default().as_bytes()), None, None)
}

pub async fn sign_in(State(site): State<Arc<Site>>, request: Request) -> Outcome {
    let (headers, form) = read_form(request).await?;
    let next = destination(&form);
    let (api, name) = (&site.api, field(&form, "name"));
    let [key, password, code] =
        ["key", "password", "code"].map(|it| field(&form, it).unwrap_or_default());
    let signed_in = match &name {
        Some(name) => api.sign_in_person(name, &password, &code, &headers).await,
        None => api.learn_key(&key).await.and_then(|()| api.sign_in(&key, &headers)),
    };
    Ok(match signed_in {
        Ok(cookie) => ([(header::SET_COOKIE, cookie)], Redirect::to(&next)).into_response(),
        Err(Problem(problem)) => {
            let (status, text) = match problem.kind.status {
                429 => (StatusCode::TOO_MANY_REQUESTS, problem.detail.as_str()),
                503 => (
                    StatusCode::SERVICE_UNAVAILABLE,
                    "the gateway cannot check this just now: try again in a moment",
                ),
                _ => (StatusCode::FORBIDDEN, problem.detail.as_str()),
            };
            page(status, &next, name.as_deref(), Some(sentence(text)))
        }
    })
}

pub async fn sign_out(visit: Visit, request: Request) -> Outcome {
    let (headers, _) = checked_form(&visit, request).await?;
    let cookie = [(header::SET_COOKIE, visit.caller.sign_out(&headers).await)];
    Ok((cookie, Redirect::to("/app/sign-in")).into_response())
}

/// A form that has the session's token.
pub async fn checked_form(visit: &Visit, request: Request) -> Outcome<(HeaderMap, Bytes)> {
    let (headers, form) = read_form(request).await?;
    let token = field(&form, "token").unwrap_or_default();
    match &visit.caller.session {
        Some(session) if session.has_form_token(&token) => Ok((headers, form)),
        _ => Err(refused("The form is out of date. Open its page again.")),
    }
}

/// The field of a weighty form, which [`confirm`] checks.
pub fn confirmation(visit: &Visit) -> Markup {
    html! {
        label for="confirm" { "Your " @if visit.caller.person().is_some() { "password" } @else { "API key" } ", once more" }
        input #confirm type="password" name="key" required autocomplete="current-password";
    }
}

pub async fn confirm(visit: &Visit, form: &[u8]) -> Result<(), Problem> {
    visit.caller.confirm(&field(form, "key").unwrap_or_default()).await
}

pub fn code_input() -> Markup {
    html! {
        label for="code" { "Code from your authenticator app" }
        input #code name="code" required inputmode="numeric" maxlength="7" autocomplete="one-time-code";
    }
}

/// A form that needs no session.
pub async fn read_form(request: Request) -> Outcome<(HeaderMap, Bytes)> {
    let (parts, body) = request.into_parts();
    if !is_from_here(&parts.headers) {
        return Err(refused("The form came from another site."));
    }
    match tokio::time::timeout(FORM_TIME_MAX, to_bytes(body, FORM_BYTES_MAX)).await {
        Ok(Ok(form)) => Ok((parts.headers, form)),
        _ => Err(Failure::wrong("The form is too large, or did not arrive.")),
    }
}

/// Every browser sends one of the two headers with a form.
fn is_from_here(headers: &HeaderMap) -> bool {
    let text = |name| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    match (text("sec-fetch-site"), text("origin")) {
        (Some(site), _) => site == "same-origin" || site == "none",
        (None, Some(origin)) => {
            origin.split_once("://").is_some_and(|it| Some(it.1) == text("host"))
        }
        (None, None) => true,
    }
}

/// Where to go after signing in. It is always one of these pages.
fn destination(form: &[u8]) -> String {
    let is_here =
        |it: &String| it.starts_with("/app/") && it.bytes().all(|it| it.is_ascii_graphic());
    let is_plain = |it: &String| !it.contains(['\\', '#']) && !it.contains("/..");
    field(form, "next").filter(is_here).filter(is_plain).unwrap_or_else(|| "/app".to_owned())
}

fn refused(text: &str) -> Failure {
    Failure::Shown(StatusCode::FORBIDDEN, text.to_owned())
}

/// `name` is that of a person who was refused.
fn page(status: StatusCode, next: &str, name: Option<&str>, error: Option<String>) -> Response {
    let (of_person, of_key) = if name.is_some() { (error, None) } else { (None, error) };
    let content = html! {
        h1 { "Sign in" }
        form.stack method="post" action="/app/sign-in" {
            input type="hidden" name="next" value=(next);
            label for="name" { "Name" }
            input #name name="name" value=[name] required autocomplete="username" autocapitalize="none";
            label for="password" { "Password" }
            input #password type="password" name="password" required autocomplete="current-password";
            (code_input())
            @if let Some(error) = &of_person { p.bad role="alert" { (error) } }
            button.primary { "Continue" }
        }
        section {
            form.stack method="post" action="/app/sign-in" {
                input type="hidden" name="next" value=(next);
                label for="key" { "API key" }
                input #key type="password" name="key" required autocomplete="off" autofocus[of_key.is_some()]
                    aria-describedby="about-key" aria-invalid=[of_key.as_ref().map(|_| "true")];
                @if let Some(error) = &of_key { p.bad role="alert" { (error) } }
                button { "Sign in with the key" }
            }
            p.quiet #about-key {
                "Your provider invites you with " code { "tributary team invite" }
                ", or makes a key with " code { "tributary api-keys create" } "."
            }
        }
    };
    frame::plain(status, "Sign in", None, &content)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signing_in_leads_to_no_other_site() {
        assert_eq!(destination(b"next=%2Fapp%2Fsearch%3Fq%3Da"), "/app/search?q=a");
        for other in
            ["//other.example", "https://other.example/app/", "/app/../x", "/app/%0Aa", "/app/%5Cx"]
        {
            assert_eq!(destination(format!("next={other}").as_bytes()), "/app", "{other}");
        }
    }

    #[test]
    fn only_forms_of_these_pages_count() {
        let is_own = |name: &'static str, value: &str| {
            let mut headers = HeaderMap::new();
            headers.insert("host", "pay.example".try_into().unwrap());
            headers.insert(name, value.try_into().unwrap());
            is_from_here(&headers)
        };
        assert!(is_own("sec-fetch-site", "same-origin") && is_own("origin", "https://pay.example"));
        assert!(!is_own("sec-fetch-site", "same-site") && !is_own("origin", "https://a.example"));
        assert!(!is_own("origin", "null"));
    }
}
