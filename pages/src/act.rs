//! What a reader changes on a page: the question, the entry in the log, and the outcome.
//!
//! An act's address has all that it needs, also its idempotency key. `GET` asks for confirmation, and
//! `POST` to the same address acts. So a double click, a reload and the back button repeat one request.

use std::fmt::Display;
use std::time::Duration;

use axum::extract::Request;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Redirect};
use maud::{Markup, html};
use tributary_client::{
    Amount, AmountText, AssetEntry, AssetId, Money, OutcomeCode, PaymentId, new_payment_id,
    wall_clock,
};
use tributary_database::stops::UnderReview;
use tributary_gateway::Problem;
use tributary_gateway::api_keys::Scope;

use crate::frame::{Live, Page, Part};
use crate::sign_in::checked_form;
use crate::visit::{Failure, Outcome, Visit, sentence};

/// How often the second click of a double click asks whether the first one has ended.
const REPEAT_INTERVAL: Duration = Duration::from_millis(100);
/// Far less than the day for which chains keep its key. After that, a repetition would pay again.
const FORM_AGE_MS_MAX: u64 = 3_600_000;

pub struct Act {
    pub part: Part,
    /// The button, and with a question mark the heading.
    pub title: String,
    pub effect: Markup,
    /// Where *Cancel* leads.
    pub back: String,
    /// For the log, which must keep no customer's name or text.
    pub action: String,
    pub subject: String,
}

impl Act {
    /// `act` returns the address that shows its result. It must be safe to repeat.
    pub async fn run<F>(&self, visit: &Visit, request: Request, act: impl Fn() -> F) -> Outcome
    where
        F: Future<Output = Result<String, Problem>>,
    {
        if request.method() != Method::POST {
            let content =
                html! { div.effects { (self.effect) } (self.form(visit, &self.title, "Cancel")) };
            return show(visit, self.part, &format!("{}?", self.title), &content);
        }
        checked_form(visit, request).await?;
        if let Err(problem) = visit.caller.log_act(&self.action, &self.subject).await {
            let text = "Each act is logged first, and the database does not answer just now.";
            return self.failed(visit, &problem, "Not begun", text);
        }
        let deadline = visit.caller.deadline();
        let problem = loop {
            match act().await {
                Ok(next) => return Ok(Redirect::to(&next).into_response()),
                Err(it) if it.0.kind.status == 409 && tokio::time::Instant::now() < deadline => {
                    tokio::time::sleep(REPEAT_INTERVAL).await;
                }
                Err(problem) => break problem,
            }
        };
        let ended = format!("{} ended with {}", self.action, problem.0.kind.code);
        if let Err(unlogged) = visit.caller.log_act(&ended, &self.subject).await {
            tracing::warn!(self.subject, "not in the log of acts: {ended}: {}", unlogged.0.detail);
        }
        if is_undecided(&problem) {
            let text = "There is no answer yet, so it may have been done. Do not begin anew. \
                        This button repeats the same request, which counts only once within 24 hours.";
            return self.failed(visit, &problem, "Not known yet", text);
        }
        self.failed(visit, &problem, "That did not work", &reason(&problem))
    }

    fn form(&self, visit: &Visit, button: &str, back: &str) -> Markup {
        html! { form.actions method="post" {
            input type="hidden" name="token" value=(visit.form_token());
            button.primary { (button) }
            a href=(self.back) { (back) }
        } }
    }

    fn failed(&self, visit: &Visit, problem: &Problem, title: &str, text: &str) -> Outcome {
        let is_under_review = problem.0.detail.contains(&UnderReview.to_string());
        let content = html! {
            div.effects role="alert" { p { strong { (self.title) } } p { (text) } }
            @if is_under_review {
                @if visit.require(Scope::Compliance).is_ok() {
                    p { a href="/app/screening" { "Go to Screening" } }
                } @else { p { "The officer does this on the Screening page." } }
            }
            @if is_undecided(problem) { (self.form(visit, "Try again", "Go back")) }
            @else { p.actions { a href=(self.back) { "Go back" } } }
        };
        let status = StatusCode::from_u16(problem.0.kind.status).unwrap_or(StatusCode::CONFLICT);
        Ok((status, show(visit, self.part, title, &content)?).into_response())
    }
}

pub const fn is_undecided(problem: &Problem) -> bool {
    matches!(problem.0.kind.status, 409 | 429 | 500..)
}

/// The API's words for these two speak of fields that the reader never saw.
fn reason(problem: &Problem) -> String {
    if problem.is(OutcomeCode::RefundedTotalDiffers) {
        "Another refund was made meanwhile, so this one was not. Look at the payment again.".into()
    } else if problem.is(OutcomeCode::KeyReused) {
        "This form was already sent with other values. Look at what it did first.".into()
    } else {
        sentence(&problem.0.detail)
    }
}

pub fn show(visit: &Visit, part: Part, title: &str, content: &Markup) -> Outcome {
    Page { title, part, live: Live::Never, csv: None }
        .show(visit, &html! { h1 { (title) } (content) })
}

/// The form before the question. It makes the act's key, and keeps one that may have been sent.
pub fn first_step(visit: &Visit, fields: &Markup, error: Option<&str>, back: &str) -> Markup {
    html! { form.stack.sign action=(visit.uri.path()) {
        (hidden("once", visit.text("once").unwrap_or_else(|| new_payment_id().to_string())))
        (fields)
        @if let Some(error) = error { p.bad role="alert" { (error) } }
        p.actions { button.primary { "Continue" } a href=(back) { "Cancel" } }
    } }
}

pub fn hidden(name: &str, value: impl Display) -> Markup {
    html! { input type="hidden" name=(name) value=(value.to_string()); }
}

/// It keeps what the reader has typed.
pub fn text_field(visit: &Visit, name: &str, label: &str) -> Markup {
    html! {
        label for=(name) { (label) }
        input id=(name) name=(name) maxlength="255" autocomplete="off" value=[visit.text(name)];
    }
}

pub fn amount_field(visit: &Visit, usual: &Money) -> Markup {
    html! {
        label for="amount" { "Amount in " (crate::cell::money(usual).currency.unwrap_or_default()) }
        input #amount name="amount" inputmode="decimal" autocomplete="off" required
            value=(visit.text("amount").unwrap_or_else(|| usual.decimal()));
    }
}

/// The idempotency key that [`first_step`] has made.
pub fn key(visit: &Visit) -> Outcome<String> {
    let once = visit.required::<PaymentId>("once")?;
    if wall_clock().get().abs_diff(once.time().get()) > FORM_AGE_MS_MAX {
        return Err(Failure::wrong(
            "This form is too old. See what was done before you begin anew.",
        ));
    }
    Ok(format!("page {once}"))
}

/// An amount of the address, within the reader's limit. The error is a sentence for the form.
pub fn amount(visit: &Visit, name: &str, asset: AssetId) -> Result<Option<Amount>, String> {
    let Some(text) = visit.text(name) else { return Ok(None) };
    let asset = visit.client.asset_by_id(asset).ok_or("The currency is not known just now.")?;
    let amount = in_major_units(&text, asset).ok_or_else(|| {
        let example = Money::new(Amount::new(1250), asset).decimal();
        format!("Write the {name} like {example}, above zero and without commas.")
    })?;
    visit.caller.check_amount(amount, asset.code).map_err(|it| sentence(&it.0.detail))?;
    Ok(Some(amount))
}

pub fn forbidden(text: &str) -> Failure {
    Failure::Shown(StatusCode::FORBIDDEN, text.to_owned())
}

/// On a page `12` is 12.00, unlike on the command line.
fn in_major_units(text: &str, asset: &AssetEntry) -> Option<Amount> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let full = match usize::from(asset.scale) {
        0 => text.to_owned(),
        scale => format!("{whole}.{fraction:0<scale$}"),
    };
    full.parse::<AmountText>().ok()?.in_asset(asset).ok().filter(|it| !it.is_zero())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typed_amount_is_in_major_units() {
        let pound = AssetEntry { id: AssetId::new(1), code: "GBP".parse().unwrap(), scale: 2 };
        let minor = |text, asset| in_major_units(text, asset).map(Amount::get);
        assert_eq!(["12", "12.5", "0.07"].map(|it| minor(it, &pound)), [1200, 1250, 7].map(Some));
        for wrong in ["0", "-1", "1,50", "1.250", "1.2.3", ".", "1e3"] {
            assert_eq!(minor(wrong, &pound), None, "{wrong}");
        }
        let yen = AssetEntry { scale: 0, ..pound.clone() };
        assert_eq!(["12", "12.5"].map(|it| minor(it, &yen)), [Some(12), None]);
    }
}
