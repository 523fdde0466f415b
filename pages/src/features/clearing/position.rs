//! The treasurer's first page: what the member can still pay, and which transfers are open.

use maud::{Markup, html};
use tributary_client::{Balance, MemberHeadroom, TimeMs, wall_clock};
use tributary_gateway::clearing::{headroom_of, lowest_by_quarter};
use tributary_reports::clearing::scheme_words;
use tributary_reports::status::clearing::of_scheme;

use super::{SchemePage, windows};
use crate::cell::{self, Tone};
use crate::chart::{self, Bar};
use crate::frame;
use crate::table::Table;
use crate::visit::{Failure, Outcome, Visit, capital, sentence};

pub async fn page(visit: Visit) -> Outcome {
    let page = SchemePage::open(&visit).await?;
    let (client, scheme) = (&visit.client, &page.scheme);
    if scheme.backing.agent().is_none() {
        return page.show("Supply", None, &supply(&page));
    }
    let named = visit.text("member").map(|it| page.names.find(&it)).transpose();
    let named = named.map_err(|rule| Failure::not_found(sentence(&rule)))?;
    let chosen = match named.or(page.own()) {
        Some(member) => Some(headroom_of(client, scheme.asset.id, member).await?),
        None => None,
    };
    let all = client.clearing().headroom(scheme.asset.id, None).await?;
    let findings = of_scheme(client, scheme, &all, &page.names).await?;
    let (open, table) = (windows::open_transfers(&page).await?, members(&page, &all));
    let sees_others = page.own().is_none() || all.iter().any(|it| Some(it.member) != page.own());
    let content = html! {
        ul.alerts { @for finding in findings {
            li { (cell::state(Tone::Waiting, "Warning")) " " (capital(&finding.text)) }
        } }
        @if let Some(member) = &chosen { (figures(&page, member)) }
        p.quiet {
            (scheme_words(scheme, &page.names)) " The open window began at " (cell::time(scheme.window_opened))
            @if let Some(time) = scheme.next_closing { ", and closes at " (cell::time(time)) } "."
        }
        @if let Some(member) = &chosen { (day(&page, member)) }
        @if sees_others { section { h2 { "Members" } (table.or("No member has cover or payments yet.")) } }
        (open)
    };
    page.show("Position", Some(&table), &content)
}

fn figures(page: &SchemePage<'_>, member: &MemberHeadroom) -> Markup {
    let facts = [
        ("Cover", page.money(member.level.cover)),
        ("Position", page.change(member.position)),
        ("Reserved", page.money(member.reserved)),
        ("Paid in the open window", page.money(member.open_window.paid)),
        ("Received in it", page.money(member.open_window.received)),
    ];
    html! { section.hero aria-label="Headroom" {
        p.big {
            (page.money(member.level.headroom)) " "
            span.label { "headroom of " bdi { (page.names.name(member.member)) } }
        }
        (frame::facts(&facts.map(|(name, value)| (name, html! { (value) }))))
    } }
}

fn day(page: &SchemePage<'_>, member: &MemberHeadroom) -> Markup {
    let quarters: Vec<_> = lowest_by_quarter(&member.samples, wall_clock()).collect();
    let known = quarters.iter().filter_map(|it| it.1);
    let Some(lowest) = known.clone().min() else { return html! {} };
    let top = known.fold(member.level.cover, Balance::max);
    let label = |start: TimeMs| {
        let local = page.visit.zone.iso(start);
        local.get(11..16).unwrap_or_default().to_owned()
    };
    let number = |minor: Balance| minor.to_string().parse().unwrap_or(0.0_f64);
    let bar = |&(start, lowest): &(TimeMs, Option<Balance>)| Bar {
        // A quarter without any headroom must be seen too.
        value: lowest.map(|it| number(it).max(f64::MIN_POSITIVE)),
        title: lowest.map(|it| format!("{}: {}", label(start), page.money(it).text)),
    };
    let bars: Vec<_> = quarters.iter().map(bar).collect();
    let (top_value, low) = (number(top).max(1.0), number(member.level.cover) / 3.0);
    html! { section {
        div.heading { h2 { "Headroom over the day" } span.quiet { "Lowest: " (page.money(lowest)) } }
        p.scale { (page.money(top)) }
        (chart::bars_up_to("The lowest headroom in each quarter of an hour", &bars, top_value, low))
        p.axis aria-hidden="true" {
            @for quarter in quarters.iter().step_by(quarters.len() / 4) { span { (label(quarter.0)) } }
            span { "now" }
        }
        p.quiet.small {
            "A bar is the lowest headroom in a quarter of an hour. It is amber below a third of the present cover."
        }
    } }
}

fn members(page: &SchemePage<'_>, all: &[MemberHeadroom]) -> Table {
    let mut table = Table::new(
        "Members",
        &["Member", "~>Cover", ">Position", "~>Reserved", ">Headroom", "~State"],
    );
    for it in all {
        let remark = match it.level {
            level if level.headroom.is_negative() => Some(cell::state(Tone::Bad, "not covered")),
            level if level.is_low() => Some(cell::state(Tone::Waiting, "low")),
            level if level.cover.is_zero() => Some(cell::state(Tone::Quiet, "no cover")),
            _ => None,
        };
        table.push([
            page.member(it.member).with_note(remark.clone()),
            page.money(it.level.cover),
            page.change(it.position),
            page.money(it.reserved),
            page.money(it.level.headroom),
            remark.unwrap_or_else(|| cell::state(Tone::Good, "covered")),
        ]);
    }
    table
}

fn supply(page: &SchemePage<'_>) -> Markup {
    let scheme = &page.scheme;
    let facts = [("Issued", scheme.issued), ("Redeemed", scheme.redeemed)];
    html! {
        section.hero aria-label="Supply" {
            p.big { (page.money(Balance::of(scheme.issued, scheme.redeemed))) " " span.label { "outstanding" } }
            p.quiet { (scheme_words(scheme, &page.names)) }
            (frame::facts(&facts.map(|(name, amount)| (name, html! { (page.money(amount)) }))))
        }
        (frame::proof(&format!("/v1/assets/{}/supply/proof", scheme.asset.code), "this supply"))
    }
}
