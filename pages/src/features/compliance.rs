//! The queues of a compliance officer.

mod alerts;
mod hits;
pub(crate) mod policies;

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::routing::{MethodFilter, get, on};
use maud::{Markup, Render as _, html};
use tributary_database::{Decision, Reason};
use tributary_gateway::Problem;

use crate::act::{self, Act};
use crate::cell;
use crate::visit::{Outcome, Site, Visit, sentence};

pub fn routes() -> Router<Arc<Site>> {
    let act = MethodFilter::GET.or(MethodFilter::POST);
    Router::new()
        .route("/app/alerts", get(alerts::list))
        .route("/app/alerts/{alert}", get(alerts::one))
        .route("/app/alerts/{alert}/close", on(act, alerts::close))
        .route("/app/alerts/{alert}/block", on(act, alerts::block))
        .route("/app/screening", get(hits::list))
        .route("/app/screening/{hit}", get(hits::one))
        .route("/app/screening/{hit}/{state}", on(act, hits::decide))
}

/// Asks for a reason first, and then for confirmation. Afterwards the reader is back at the case.
async fn with_reason<F>(
    visit: &Visit,
    request: Request,
    mut act: Act,
    decide: impl Fn(Reason) -> F,
) -> Outcome
where
    F: Future<Output = Result<(), Problem>>,
{
    let reason = match visit.text("reason").unwrap_or_default().parse::<Reason>() {
        Ok(reason) => reason,
        Err(rule) => {
            let error = visit.text("once").map(|_| sentence(&rule));
            let field = act::text_field(visit, "reason", "Reason");
            let form = act::first_step(visit, &field, error.as_deref(), &act.back);
            return act::show(
                visit,
                act.part,
                &act.title,
                &html! { div.lead { (act.effect) } (form) },
            );
        }
    };
    act.effect = html! { (act.effect) p { "Your reason is “" bdi { (reason.as_str()) } "”." } };
    act.run(visit, request, || async { decide(reason.clone()).await.map(|()| act.back.clone()) })
        .await
}

fn decision_facts(decision: Option<&Decision>) -> Vec<(&'static str, Markup)> {
    let Some(Decision { time, by, reason }) = decision else { return Vec::new() };
    vec![
        ("Decided", cell::date_time(*time).render()),
        ("By", html! { bdi { (by) } }),
        ("Reason", html! { bdi { (reason.as_str()) } }),
    ]
}
