//! The wires that the agent has confirmed, with the releases and warnings between them.

use maud::html;
use tributary_client::{AskError, ClearingEvent, WireKey};
use tributary_reports::InstitutionNames;
use tributary_reports::clearing::event_words;
use tributary_reports::times::iso;

use super::{SchemePage, url};
use crate::cell::{self, Cell};
use crate::table::Table;
use crate::visit::{Outcome, Visit, capital};

/// Of the journal. Those of closings are left out.
const PAGE_ENTRIES: u32 = 200;

pub async fn page(visit: Visit) -> Outcome {
    let page = SchemePage::open(&visit).await?;
    let (asset, before) = (&page.scheme.asset, visit.parsed("before")?.unwrap_or(u32::MAX));
    let journal =
        visit.client.clearing().journal_before(Some(asset.id), before, PAGE_ENTRIES).await?;
    let mut table = Table::new("Wires", &["~Time", "Member", "Entry", "~Key"]);
    for (_, entry) in &journal.entries {
        let key = match &entry.event {
            ClearingEvent::WindowClosed(_) | ClearingEvent::WindowLine(_) => continue,
            ClearingEvent::WireConfirmed(wire) => Some(cell::prose(wire.key.as_str())),
            _ => None,
        };
        table.push([
            cell::time(entry.time),
            cell::or_none(entry.member, |it| page.member(it))
                .with_note(Some(cell::time(entry.time))),
            cell::prose(&capital(&event_words(&entry.event, asset))).with_note(key.clone()),
            key.unwrap_or_else(cell::none),
        ]);
    }
    let command = format!(
        "tributary clearing cover MEMBER --add AMOUNT --currency {} --wire-reference TEXT",
        asset.code
    );
    let content = html! {
        (table.or(html! { "There is no wire here. The agent confirms cover with " (cell::command(&command)) }))
        @if journal.next > 0 { p.more { a href=(visit.with("before", journal.next)) { "Older entries" } } }
    };
    page.show("Wires", Some(&table), &content)
}

/// The wires with this key, each as a link and its description.
pub async fn search(visit: &Visit, text: &str) -> Result<Vec<[Cell; 2]>, AskError> {
    let (clearing, mut found) = (visit.client.clearing(), Vec::new());
    let Some(key) = text.parse::<WireKey>().ok().filter(|_| visit.site.api.has_schemes()) else {
        return Ok(found);
    };
    for asset in clearing.schemes().await?.into_iter().map(|it| it.asset) {
        if let Some(entry) = clearing.wire(asset.id, &key).await?
            && let Some(member) = entry.member
        {
            let member = InstitutionNames::read(&visit.client).await?.name(member);
            let (time, words) = (iso(entry.time), event_words(&entry.event, &asset));
            let link = cell::prose(text).linked(&format!("{}/wires", url(asset.code)));
            found.push([link, cell::prose(&format!("a wire of {member} at {time}: {words}"))]);
        }
    }
    Ok(found)
}
