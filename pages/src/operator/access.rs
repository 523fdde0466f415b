//! Who may use the cluster, and how much: institutions, their routers' quotas, and API keys.

use maud::html;
use tributary_client::InstitutionEntry;
use tributary_gateway::api_keys::{AmountLimits, ApiKey, Rights, Scope};
use tributary_gateway::limits::{BYTES_UNDER_WAY_MAX, KEY_SHARE_DIVISOR, LONG_REPLIES_MAX};
use tributary_reports::status::values::bytes;

use super::pages::show;
use super::sample::Sample;
use crate::cell::{self, Cell};
use crate::table::Table;
use crate::visit::{Outcome, Visit};

const URL: &str = "/app/cluster/access";
const KEYS_SHOWN_MAX: usize = 500;

pub async fn page(visit: Visit) -> Outcome {
    let is_admin = visit.require(Scope::Admin).is_ok();
    if !is_admin {
        visit.require(Scope::Read)?;
    }
    let (all, sample) = (visit.client.institutions().await?, visit.site.watch.sample().await);
    let mut institutions =
        Table::new("Institutions", &["Institution", "~Number", "~Rights", "Signing keys"]);
    for it in &all {
        let keys = it.keys.iter().map(cell::id).collect::<Vec<_>>();
        let text = keys.iter().map(|key| key.text.as_str()).collect::<Vec<_>>().join(" ");
        let rights = cell::text(if it.operator { "pays, operates" } else { "pays" });
        institutions.push([
            cell::text(it.name),
            cell::text(it.id),
            rights,
            Cell::new(text, html! { span.prose { @for key in &keys { (key) " " } } }),
        ]);
    }
    let known = if is_admin { list(&visit)? } else { Vec::new() };
    let keys = if is_admin { Some(keys(&visit, &known).await) } else { None };
    let content = html! {
        section { h2 { "Institutions" } (institutions) }
        section { h2 { "Quotas" } (quotas(&sample, &all).or("The topology names no router.")) }
        section {
            h2 { "API keys of this gateway" }
            @if let Some(keys) = &keys {
                (keys)
                @if known.len() > KEYS_SHOWN_MAX {
                    p.quiet { "These are the oldest " (KEYS_SHOWN_MAX) ". For all: " (cell::command("tributary api-keys list")) }
                }
                p.quiet {
                    "Each key may have " (bytes((BYTES_UNDER_WAY_MAX / KEY_SHARE_DIVISOR) as u64)) " of requests and "
                    (cell::count((LONG_REPLIES_MAX / KEY_SHARE_DIVISOR) as u64, "stream")) " under way. To end one at once, with its sessions: "
                    (cell::command("tributary api-keys revoke ID"))
                }
            } @else { p.empty { "A key with the scope admin shows them." } }
        }
    };
    show(
        &visit,
        "Access",
        &html! { "Institutions, keys and quotas" },
        Some(keys.as_ref().unwrap_or(&institutions)),
        &content,
    )
}

fn quotas(sample: &Sample, institutions: &[InstitutionEntry]) -> Table {
    let mut table = Table::new(
        "Quotas",
        &["Router", "~Institution", ">Payments/s of each front-end", ">Turned away"],
    );
    for router in &sample.topology.routers {
        let institution = institutions.iter().find(|it| it.id == router.institution);
        let quota = sample.load.quotas.get(&router.name);
        table.push([
            cell::text(&router.name),
            cell::or_none(institution, |it| cell::text(it.name)),
            cell::or_none(quota, |it| {
                it.payments_per_second.map_or_else(|| cell::text("no limit"), cell::whole)
            }),
            cell::or_none(quota, |it| cell::whole(it.overloaded)),
        ]);
    }
    table
}

async fn keys(visit: &Visit, all: &[ApiKey]) -> Table {
    let mut table =
        Table::new("API keys", &["Name", "~Id", "Rights", "~Created", "~>Under way", "~>Streams"]);
    for key in all.iter().take(KEYS_SHOWN_MAX) {
        let limits = limits_text(visit, &key.limits);
        let rights = match &key.rights {
            Rights::Scopes(scopes) => cell::prose(
                &(scopes.iter().map(Scope::to_string).collect::<Vec<_>>().join(", ") + &limits),
            ),
            Rights::Merchant(merchant) | Rights::RefundingMerchant(merchant) => {
                let verb =
                    if matches!(key.rights, Rights::Merchant(_)) { "reads" } else { "refunds for" };
                let merchant = visit.account(*merchant).await;
                Cell::new(
                    format!("{verb} {}{limits}", merchant.text),
                    html! { span.prose { (verb) " " (merchant) (limits) } },
                )
            }
        };
        let (taken, streams) = visit.site.api.keys.in_use(&key.id);
        let (taken, streams) = (cell::text(bytes(taken as u64)), cell::number(streams as u64));
        table.push([
            cell::prose(&key.name),
            cell::code(&key.id),
            rights,
            cell::date_time(key.created),
            taken,
            streams,
        ]);
    }
    table
}

fn list(visit: &Visit) -> Outcome<Vec<ApiKey>> {
    Ok(visit.site.api.known_keys()?)
}

/// Such as `, up to 50.00 GBP`.
pub fn limits_text(visit: &Visit, limits: &AmountLimits) -> String {
    limits
        .iter()
        .map(|(currency, limit)| format!(", up to {}", visit.caller.amount_text(*limit, *currency)))
        .collect()
}

/// The processes, institutions and keys that a search in small letters names: name, kind, address.
pub async fn find(visit: &Visit, text: &str) -> Vec<(String, &'static str, String)> {
    let (mut all, is_it) = (Vec::new(), |name: &str| name.to_lowercase() == text);
    let sample = visit.site.watch.sample().await;
    for process in sample.view.processes.iter().filter(|it| is_it(&it.name)) {
        all.push((process.name.clone(), "a process", "/app/cluster".to_owned()));
    }
    for it in visit.client.institutions().await.unwrap_or_default() {
        if is_it(&it.name.to_string()) || it.keys.iter().any(|key| is_it(&key.to_string())) {
            all.push((it.name.to_string(), "an institution", URL.to_owned()));
        }
    }
    let keys = visit.require(Scope::Admin).and_then(|()| list(visit)).unwrap_or_default();
    all.extend(
        keys.into_iter()
            .filter(|it| is_it(&it.id) || is_it(&it.name))
            .map(|it| (it.name, "an API key", URL.to_owned())),
    );
    all
}
