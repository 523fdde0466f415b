//! A merchant's first page: the balance, what is on its way, a picture, and the newest payments.

use maud::{Markup, html};
use tributary_client::{TimeMs, wall_clock};
use tributary_reports::times::Zone;

use super::float::Float;
use super::takings::{MINUTE_MS, Takings};
use super::{Shop, debt, payments, rows};
use crate::cell;
use crate::chart::{self, Bar};
use crate::frame::Live;
use crate::visit::{Outcome, Visit};

const NEWEST_ROWS: usize = 8;
const HOUR_MS: u64 = 60 * MINUTE_MS;

struct Period {
    key: &'static str,
    name: &'static str,
    /// The start of each bar, and the end of the last one, as Unix time.
    edges: Vec<u64>,
    has_days: bool,
}

pub async fn page(visit: Visit) -> Outcome {
    let (mut shop, now) = (Shop::open(&visit).await?, wall_clock());
    let (id, always) = (shop.view.account, TimeMs::new(0)..TimeMs::new(u64::MAX));
    let read =
        tokio::join!(Float::read(&mut shop), visit.client.movements(id, always, NEWEST_ROWS));
    let owed = debt(&visit, shop.blocked, shop.view.asset).await;
    let balance = html! { (funds(&shop)) (owed) };
    let (Ok(float), Ok(newest)) = read else {
        // The balance is on another chain than the one that is down.
        let silence = "A part of the cluster does not answer. Your payments, and what is on its way, appear here when it does.";
        let content = html! { section.hero aria-label="Balance" { (balance) p.quiet #on-its-way { (silence) } } };
        return shop.show("Balance", Live::Always, None, &content);
    };
    let newest = newest.into_iter().map(|it| (it.chain, it.entry)).collect();
    let (table, reach) = rows::table(&shop, newest).await;

    let takings = visit.site.takings.of(id);
    let mut takings = takings.lock().await;
    let last: Vec<_> = float.proxies.iter().map(|it| (it.chain, it.value.last)).collect();
    let periods = periods(now, &visit.zone);
    let starts = periods.iter().flat_map(|it| it.edges.iter().copied());
    let times = starts.filter(|time| *time <= now.get()).collect();
    let is_complete = takings.update(&visit.client, id, &last, (times, now)).await;
    let is_complete = is_complete.is_ok_and(|it| it);

    let content = html! {
        (float.alerts(&shop))
        section.hero aria-label="Balance" { (balance) p #on-its-way { (float.on_its_way(&shop)) } }
        (picture(&shop, &takings, &periods, is_complete))
        p.quiet.small { @if !is_complete { "Some payments are not in these sums yet. Each update adds more." } }
        section {
            div.heading { h2 { "Newest payments" } a href={ (shop.url()) "/payments" } { "All payments" } }
            (table.or(payments::none_yet(&shop)))
            (reach)
        }
    };
    let live = if is_complete && float.is_at_rest() { Live::Events(id) } else { Live::Always };
    shop.show("Balance", live, Some(&table), &content)
}

/// The big number is what can be withdrawn. With a float, the balance is more.
fn funds(shop: &Shop<'_>) -> Markup {
    let (funds, money) = (shop.funds(), |minor| cell::money(&shop.money(minor)));
    html! {
        p.big { (money(funds.available)) " " span.label { "available" } }
        @if !shop.blocked.is_nothing() { p #blocked {
            "The balance is " (money(shop.view.balance)) ". "
            // A merchant does not learn of orders.
            @if shop.visit.own_merchant().is_some() { "Not all of it is available. Ask your provider." }
            @else if shop.blocked.orders.is_blocked { "A regulator has blocked the account." }
            @else { "A regulator has blocked " (money(shop.blocked.orders.amount.into())) "." }
        } }
        @if !funds.float.is_zero() { p #float {
            "Your balance is " (money(shop.view.balance)) ". Of that, " (money(funds.float))
            " is kept for refunds, as your " a href={ (shop.url()) "/float" } { "float" } "."
        } }
    }
}

fn picture(shop: &Shop<'_>, takings: &Takings, periods: &[Period; 4], is_complete: bool) -> Markup {
    let visit = shop.visit;
    let wanted = visit.text("period");
    let is_new = takings.sum(0..periods[0].edges[0]).payments == 0;
    let usual = &periods[if is_new { 0 } else { 1 }];
    let chosen = periods.iter().find(|it| Some(it.key) == wanted.as_deref()).unwrap_or(usual);
    let label = |start: u64| {
        let local = visit.zone.iso(TimeMs::new(start));
        local[if chosen.has_days { 0..10 } else { 11..16 }].to_owned()
    };
    let (start_of, count) = (|bar: usize| chosen.edges[bar], chosen.edges.len() - 1);
    let bar = |number| {
        let sum = takings.sum(start_of(number)..start_of(number + 1));
        let (money, count) = (shop.money(sum.received), cell::count(sum.payments, "payment"));
        let title = Some(format!("{}: {money}, {count}", label(start_of(number))));
        Bar { value: sum.received.to_string().parse().ok(), title }
    };
    let bars: Vec<_> = (0..count).map(bar).collect();
    let highest = (0..count)
        .zip(&bars)
        .max_by(|a, b| a.1.value.unwrap_or(0.0).total_cmp(&b.1.value.unwrap_or(0.0)));
    let highest = highest.map_or(0, |it| it.0);
    let highest = shop.money(takings.sum(start_of(highest)..start_of(highest + 1)).received);
    html! { section.takings {
        h2 { "Received" }
        nav.periods aria-label="Period" { @for period in periods {
            @let sum = takings.sum(period.edges[0]..u64::MAX);
            a href=(visit.with("period", period.key)) aria-current=[(period.key == chosen.key).then_some("true")] {
                span.label { (period.name) @if !is_complete { ", at least" } }
                strong { (cell::money(&shop.money(sum.received))) }
                span.label { (cell::count(sum.payments, "payment")) }
            }
        } }
        p.scale { (cell::money(&highest)) }
        (chart::bars(&format!("Money received over time: {}", chosen.name), &bars))
        p.axis aria-hidden="true" { @for bar in [0, count / 2, count - 1] { span { (label(start_of(bar))) } } }
    } }
}

/// Days are those of the reader's zone.
fn periods(now: TimeMs, zone: &Zone) -> [Period; 4] {
    let midnight = |days| zone.midnight(now, days).get();
    let days = |key, name, count: i64| Period {
        key,
        name,
        edges: (1 - count..=1).map(midnight).collect(),
        has_days: true,
    };
    let steps = |key, name, start: u64, end: u64, bar_ms: u64| {
        let edges = (0..=(end - start).div_ceil(bar_ms)).map(|bar| end.min(start + bar * bar_ms));
        Period { key, name, edges: edges.collect(), has_days: false }
    };
    let next_minute = now.get() - now.get() % MINUTE_MS + MINUTE_MS;
    [
        steps("hour", "Last hour", next_minute - HOUR_MS, next_minute, MINUTE_MS),
        steps("today", "Today", midnight(0), midnight(1), HOUR_MS),
        days("week", "Last 7 days", 7),
        days("month", "Last 30 days", 30),
    ]
}

#[cfg(test)]
mod tests {
    use tributary_reports::times::{iso, parse_time};

    use super::*;

    #[test]
    fn a_day_begins_at_the_readers_midnight() {
        let now = parse_time("2026-03-10T20:30:30Z").unwrap();
        let starts = |zone: &str| {
            periods(now, &zone.parse().unwrap())
                .map(|it| iso(TimeMs::new(it.edges[0]))[5..16].to_owned())
        };
        assert_eq!(starts("UTC"), ["03-10T19:31", "03-10T00:00", "03-04T00:00", "02-09T00:00"]);
        assert_eq!(starts("+05:45")[1], "03-10T18:15");
        // Summer time has begun there on 8 March.
        assert_eq!(starts("America/Los_Angeles")[1..3], ["03-10T07:00", "03-04T08:00"]);
    }
}
