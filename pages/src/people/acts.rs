//! Who has ordered what, newest first.

use maud::html;
use tributary_client::{AccountId, PaymentId};
use tributary_gateway::Problem;
use tributary_gateway::api_keys::Scope;

use super::{URL, show};
use crate::cell::{self, Cell};
use crate::table::Table;
use crate::visit::{Outcome, Visit, encoded};

const ACTS_ON_PAGE: u32 = 100;

pub async fn page(visit: Visit) -> Outcome {
    visit.require(Scope::Admin)?;
    let (actor, before) =
        (visit.text("actor").map(|it| it.to_ascii_lowercase()), visit.text("before"));
    let acts = visit.site.api.database.acts(actor.as_deref(), before.as_deref(), ACTS_ON_PAGE);
    let acts = acts.await.map_err(Problem::from)?;
    let mut table = Table::new("Acts", &["~Time", "Who", "Act", "~Concerning"]);
    for act in &acts {
        let action = with_names(&visit, &act.action).await;
        table.push([
            cell::date_time(act.time),
            actor_cell(&act.actor).with_note(Some(cell::date_time(act.time))),
            cell::prose(&action).with_note(subject(&act.subject)),
            subject(&act.subject).unwrap_or_else(cell::none),
        ]);
    }
    let content = html! {
        p.lead { "Each act is logged before it is done. So one that then failed is here too." }
        form.filters {
            label.grow { "Who" input name="actor" value=[actor] placeholder="Everybody"; }
            button { "Show" }
        }
        (table.or("No act is logged."))
        @if let Some(last) = acts.get(ACTS_ON_PAGE as usize - 1) {
            p.more { a href=(visit.with("before", &last.id)) { "Older acts" } }
        }
    };
    show(&visit, "Log", Some(&table), &content)
}

/// It leads to that actor's acts.
pub fn actor_cell(name: &str) -> Cell {
    cell::prose(name).linked(&format!("{URL}/log?actor={}", encoded(name)))
}

/// The log has the ids of merchants.
async fn with_names(visit: &Visit, action: &str) -> String {
    let mut text = action.to_owned();
    for word in action.split([' ', ',']) {
        if let Ok(account) = word.parse::<AccountId>() {
            text = text.replace(word, &visit.account(account).await.text);
        }
    }
    text
}

fn subject(text: &str) -> Option<Cell> {
    if text.parse::<PaymentId>().is_ok() || text.parse::<AccountId>().is_ok() {
        return Some(cell::id(text).linked(&format!("/app/search?q={}", encoded(text))));
    }
    (!text.is_empty()).then(|| cell::prose(text))
}
