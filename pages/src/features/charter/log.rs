//! Every administrative act since the adoption, with its signers.

use maud::html;
use tributary_client::Resolution;
use tributary_gateway::api_keys::Scope;
use tributary_reports::charter::log::read_acts;
use tributary_reports::charter::words;

use super::{no_charter, of_chain, show};
use crate::cell::{self, Cell};
use crate::download::is_csv_wanted;
use crate::frame::Live;
use crate::table::Table;
use crate::visit::{Outcome, Visit};

const PAGE_ACTS: usize = 100;

pub async fn page(visit: Visit) -> Outcome {
    visit.require(Scope::Read)?;
    let Some(charter) = of_chain(&visit, visit.client.genesis().hf_chain()).await? else {
        return show(&visit, "Log", Live::Never, None, &no_charter());
    };
    let mut acts = read_acts(&visit.client).await?;
    acts.truncate(visit.parsed("before")?.unwrap_or(usize::MAX));
    let older = if is_csv_wanted(&visit) { 0 } else { acts.len().saturating_sub(PAGE_ACTS) };
    let mut table =
        Table::new("Acts", &["~Time", "~Chain", "Signers", "Effect", "~Proposal", "!Operation"]);
    for (chain, act) in acts[older..].iter().rev() {
        let signers = words::list(act.signers.iter().map(|it| words::name(*it, Some(&charter))));
        let effect =
            words::read_effects(&visit.client, std::slice::from_ref(&act.action), Some(&charter));
        let effect = effect.await?.concat();
        table.push([
            cell::date_time(act.time),
            cell::chain(*chain),
            cell::prose(&signers).with_note(Some(cell::date_time(act.time))),
            folded(&effect),
            cell::id(Resolution::id_of(&act.resolution)),
            cell::text(act.operation),
        ]);
    }
    let content = html! {
        (table.or("There is no older act."))
        @if older > 0 { p.more { a href=(visit.with("before", older)) { "Older acts" } } }
    };
    show(&visit, "Log", Live::Never, Some(&table), &content)
}

/// A click shows the lines after the first.
fn folded(effect: &str) -> Cell {
    let Some((first, rest)) = effect.split_once('\n') else { return cell::prose(effect) };
    let html =
        html! { details.prose { summary { (first) } @for line in rest.lines() { p { (line) } } } };
    Cell::new(effect, html)
}
