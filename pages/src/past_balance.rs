//! The balance and debt of a customer or merchant at the end of a past day.

use maud::{Markup, Render, html};
use tributary_client::{AccountId, wall_clock};
use tributary_reports::times::DayOrTime;

use crate::visit::{Failure, Outcome, Visit, sentence};
use crate::{cell, frame};

/// A form for a day, and with `?at=` the balance and debt at its end.
pub async fn section(visit: &Visit, account: AccountId) -> Outcome<Markup> {
    let facts = match visit.parsed::<DayOrTime>("at")? {
        Some(at) => Box::pin(facts(visit, account, at)).await?,
        None => html! {},
    };
    let yesterday = visit.zone.iso(visit.zone.midnight(wall_clock(), -1));
    Ok(html! { section.screen #past {
        h2 { "Past balance" }
        form.filters action={ (visit.uri.path()) "#past" } {
            label { "Balance at the end of" input type="date" name="at" value=[visit.text("at")] max=[yesterday.get(..10)] required; }
            button { "Look up" }
        }
        (facts)
    } })
}

async fn facts(visit: &Visit, account: AccountId, at: DayOrTime) -> Outcome<Markup> {
    let at = visit.zone.past_end(at).map_err(|rule| Failure::wrong(sentence(&rule)))?;
    let past = visit.caller.balance_at(account, at).await?;
    let balance = cell::money(&visit.money(past.balance, past.asset).await);
    let debt = past.debt.map(|it| cell::money(&visit.client.money(it, past.asset)));
    Ok(frame::facts(&[
        ("Time", cell::date_time(at).render()),
        ("Balance", balance.render()),
        ("Debt", debt.unwrap_or_else(|| cell::text("unknown")).render()),
    ]))
}
