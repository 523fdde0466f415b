//! The entries of the journal of clearing, as events.

use serde::Serialize;
use tributary_client::{AskError, AssetCode, Balance, ClearingEntry, Client, Epoch};
use tributary_reports::InstitutionNames;
use tributary_reports::times::iso;
use tributary_types::Encode as _;
use utoipa::ToSchema;

use super::cursor::JournalCursor;
use super::wire::Wire;
use crate::accounts::currency;
use crate::problem::Problem;

#[derive(Serialize, ToSchema)]
pub struct ClearingEvent {
    /// The same whenever and wherever it is read.
    pub id: String,
    /// `window.closed`, `window.line`, `window.released`, `wire.confirmed`, `headroom.low` or
    /// `headroom.recovered`.
    pub r#type: &'static str,
    /// The time of its block.
    #[schema(format = DateTime)]
    timestamp: String,
    /// Reading with `after` set to this goes on with the next event.
    pub cursor: String,
    data: ClearingDetails,
}

#[derive(Serialize, ToSchema)]
struct ClearingDetails {
    #[schema(value_type = String, example = "CHF")]
    currency: AssetCode,
    /// Absent for `window.closed`.
    #[serde(skip_serializing_if = "Option::is_none")]
    member: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    window: Option<u64>,
    /// For `window.line`: what the agent owes the member. A member with a negative amount pays.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, pattern = "^-?[0-9]+$")]
    net: Option<Balance>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    wire: Option<Wire>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, pattern = "^-?[0-9]+$")]
    headroom: Option<Balance>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, pattern = "^-?[0-9]+$")]
    cover: Option<Balance>,
}

pub struct Page {
    pub events: Vec<ClearingEvent>,
    pub next: JournalCursor,
    pub has_more: bool,
    /// The cursor is from before this restore. Then the page is empty, and `next` is where to go on.
    pub restore: Option<Epoch>,
}

pub async fn page(client: &Client, after: JournalCursor, count: usize) -> Result<Page, AskError> {
    let (from, epoch) = after.place(client).await?;
    let page = client.clearing().journal(None, from, count.try_into().unwrap_or(u32::MAX)).await?;
    // No epoch comes twice. So if it is still that of the cursor, it is that of the page too.
    let epochs = client.epochs(client.genesis().hf_chain()).await?;
    if epochs.present() != epoch
        && let Some(last) = epochs.begun.last()
    {
        let next = JournalCursor::resume(client, (from, epoch), &epochs).await?;
        return Ok(Page { events: Vec::new(), next, has_more: true, restore: Some(last.clone()) });
    }
    if epochs.present() != epoch || from > page.count {
        return Err(AskError::Refused("the cursor is not one of this cluster".to_owned()));
    }
    let mut events = Vec::new();
    if !page.entries.is_empty() {
        let names = InstitutionNames::read(client).await?;
        for (number, entry) in page.entries {
            // A restore gives the number to another entry.
            let id = format!(
                "evt_clearing_{number}_{}",
                &blake3::hash(&entry.to_bytes()).to_hex()[..16]
            );
            let cursor = JournalCursor::At(number.saturating_add(1), epoch).to_string();
            let timestamp = iso(entry.time);
            let (r#type, data) = details(currency(client, entry.asset).await?, entry, &names);
            events.push(ClearingEvent { id, r#type, timestamp, cursor, data });
        }
    }
    Ok(Page {
        events,
        next: JournalCursor::At(page.next, epoch),
        has_more: page.next < page.count,
        restore: None,
    })
}

impl Page {
    pub fn unless_restored(self) -> Result<Self, Problem> {
        let Some(epoch) = &self.restore else { return Ok(self) };
        Err(Problem::restored("the cursor is from before a restore", epoch, self.next))
    }
}

fn details(
    currency: AssetCode,
    entry: ClearingEntry,
    names: &InstitutionNames,
) -> (&'static str, ClearingDetails) {
    use tributary_client::ClearingEvent::{
        HeadroomLow, HeadroomRecovered, Released, WindowClosed, WindowLine, WireConfirmed,
    };
    let (member, window) = (entry.member.map(|it| names.name(it)), entry.event.window());
    let (kind, net, wire, level) = match entry.event {
        WindowClosed(_) => ("window.closed", None, None, None),
        WindowLine(line) => ("window.line", Some(line.net()), None, None),
        Released(_) => ("window.released", None, None, None),
        WireConfirmed(wire) => {
            ("wire.confirmed", None, Some(Wire::of(wire, currency, names)), None)
        }
        HeadroomLow(level) => ("headroom.low", None, None, Some(level)),
        HeadroomRecovered(level) => ("headroom.recovered", None, None, Some(level)),
    };
    let (headroom, cover) = level.map(|it| (it.headroom, it.cover)).unzip();
    (kind, ClearingDetails { currency, member, window, net, wire, headroom, cover })
}
