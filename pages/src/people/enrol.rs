//! An invited person chooses a password and sets up one-time codes.
//!
//! Each view draws a new secret for the codes, so the inviter does not learn it from the link.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse, Redirect};
use maud::{Markup, html};
use qrcodegen::{QrCode, QrCodeEcc};
use tributary_gateway::Code;
use tributary_gateway::people::{CodeSecret, PASSWORD_CHARACTERS_MIN};

use crate::sign_in::{code_input, read_form};
use crate::visit::{Failure, Outcome, Site, encoded, field, sentence};
use crate::{cell, frame};

/// Scanners need this many white modules around the code.
const MARGIN: i32 = 4;
const MODULE_PIXELS: i32 = 4;

pub async fn form(State(site): State<Arc<Site>>, uri: Uri) -> Outcome {
    let invitation = field(uri.query().unwrap_or_default().as_bytes(), "invitation");
    page(&site, &invitation.unwrap_or_default(), &CodeSecret::generate(), None).await
}

pub async fn enrol(State(site): State<Arc<Site>>, request: Request) -> Outcome {
    let (headers, form) = read_form(request).await?;
    let [invitation, password, again, secret, code] =
        ["invitation", "password", "again", "secret", "code"]
            .map(|it| field(&form, it).unwrap_or_default());
    let secret = CodeSecret::from_base32(&secret)
        .ok_or_else(|| Failure::wrong("The form is incomplete."))?;
    if password != again {
        return page(&site, &invitation, &secret, Some("the two passwords differ")).await;
    }
    match site.api.enrol(&invitation, &password, &secret, &code, &headers).await {
        Ok(cookie) => Ok(([(header::SET_COOKIE, cookie)], Redirect::to("/app")).into_response()),
        Err(problem) if problem.is(Code::InvalidRequest) => {
            page(&site, &invitation, &secret, Some(&problem.0.detail)).await
        }
        Err(problem) => Err(problem.into()),
    }
}

async fn page(site: &Site, invitation: &str, secret: &CodeSecret, error: Option<&str>) -> Outcome {
    let (name, secret) = (site.api.invited(invitation).await?, secret.to_base32());
    let client = &site.api.client;
    let cluster = format!("{} {:.8}", client.genesis().cluster, client.cluster().to_string());
    let address = code_address(&cluster, &client.institution().to_string(), &name, &secret);
    let content = html! {
        h1 { "Set up your access" }
        form.stack method="post" action="/app/enrol" {
            @if let Some(error) = error { p.bad role="alert" { (sentence(error)) } }
            input type="hidden" name="invitation" value=(invitation);
            input type="hidden" name="secret" value=(secret);
            label for="name" { "You sign in as" }
            input #name value=(name) readonly autocomplete="username";
            label for="password" { "New password, of " (PASSWORD_CHARACTERS_MIN) " characters or more" }
            input #password type="password" name="password" required minlength=(PASSWORD_CHARACTERS_MIN) autocomplete="new-password";
            label for="again" { "The same once more" }
            input #again type="password" name="again" required autocomplete="new-password";
            h2.more { "Scan this with an authenticator app" }
            @if let Ok(code) = QrCode::encode_text(&address, QrCodeEcc::Medium) { (picture(&code)) }
            p.quiet { "Or enter this secret there: " (cell::command(&secret)) }
            (code_input())
            button.primary { "Finish and sign in" }
        }
    };
    let status = if error.is_some() { StatusCode::BAD_REQUEST } else { StatusCode::OK };
    Ok(frame::plain(status, "Set up your access", None, &content))
}

/// An authenticator may replace an entry that has the same issuer and name.
fn code_address(cluster: &str, institution: &str, name: &str, secret: &str) -> String {
    let issuer = format!("Tributary {cluster} institution {institution}").replace(':', " ");
    let [issuer, name] = [issuer.as_str(), name].map(|it| encoded(it).replace('+', "%20"));
    format!("otpauth://totp/{issuer}:{name}?secret={secret}&issuer={issuer}")
}

/// Black on white, also in the dark look.
fn picture(code: &QrCode) -> Markup {
    let modules = (0..code.size()).flat_map(|y| (0..code.size()).map(move |x| (x, y)));
    let dark = modules.filter(|&(x, y)| code.get_module(x, y));
    let path: String =
        dark.map(|(x, y)| format!("M{} {}h1v1h-1z", x + MARGIN, y + MARGIN)).collect();
    let side = code.size() + 2 * MARGIN;
    html! {
        svg role="img" aria-label="QR code of the secret" viewBox={ "0 0 " (side) " " (side) }
            width=(side * MODULE_PIXELS) height=(side * MODULE_PIXELS) shape-rendering="crispEdges" {
            rect width=(side) height=(side) fill="#fff" {}
            path d=(path) fill="#000" {}
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_issuer_of_codes_names_cluster_and_institution() {
        let issuer = "Tributary%20a%20b%26%20institution%202";
        let expected = format!("otpauth://totp/{issuer}:ann?secret=S&issuer={issuer}");
        assert_eq!(super::code_address("a:b&", "2", "ann", "S"), expected);
    }
}
