//! The pages of people: enrolment, the list with its forms, and the log of acts.

mod acts;
mod enrol;
mod manage;

use std::sync::Arc;

use axum::Router;
use axum::routing::get;
use maud::{Markup, html};

use crate::frame::{self, Live, Page, Part};
use crate::table::Table;
use crate::visit::{Outcome, Site, Visit};

const URL: &str = "/app/people";
const TABS: [(&str, &str); 3] = [("", "People"), ("/invite", "Invite"), ("/log", "Log")];

pub fn routes() -> Router<Arc<Site>> {
    Router::new()
        .route("/app/enrol", get(enrol::form).post(enrol::enrol))
        .route(URL, get(manage::list))
        .route("/app/people/invite", get(manage::ask_to_invite).post(manage::invite))
        .route("/app/people/remove", get(manage::ask_to_remove).post(manage::remove))
        .route("/app/people/log", get(acts::page))
}

fn show(visit: &Visit, tab: &str, csv: Option<&Table>, content: &Markup) -> Outcome {
    let content = html! { h1 { "People" } (frame::tabs(URL, &TABS, tab)) (content) };
    Page { title: tab, part: Part::People, live: Live::Never, csv }.show(visit, &content)
}
