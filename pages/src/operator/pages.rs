//! The cluster now, and in the last hours.

use maud::{Markup, html};
use tributary_client::TimeMs;
use tributary_gateway::api_keys::Scope;

use super::TABS;
use super::history::{KEPT_MS, Point, Problem};
use super::screen::{Screen, level, step_end};
use crate::cell::{self, Cell};
use crate::chart::{self, Bar};
use crate::frame::{self, Live, Page, Part};
use crate::table::Table;
use crate::visit::{Outcome, Visit};

const HISTORY_BARS: u64 = 120;
const SPANS: [(&str, &str, u64); 3] =
    [("10m", "10 minutes", 600_000), ("1h", "1 hour", 3_600_000), ("6h", "6 hours", KEPT_MS)];

type Figure = (&'static str, fn(&Point) -> Option<f64>, fn(f64) -> Cell);

const FIGURES: [Figure; 4] = [
    ("Payments per second", |it| it.rate, cell::rate),
    ("Time to commit, p99", |it| it.p99_ms, cell::bound),
    ("Oldest waiting message", |it| Some(it.age_ms), cell::duration),
    ("Problems", |it| Some(it.problems), |count| cell::text(count)),
];

pub async fn cluster(visit: Visit) -> Outcome {
    visit.require(Scope::Read)?;
    let (watch, may_abort) = (&visit.site.watch, visit.require_admin_or_govern().is_ok());
    let sample = watch.sample().await;
    let screen = Screen::of(&sample, &watch.history(), may_abort);
    let [median, p99] = &screen.latencies;
    let content = html! {
        section.load aria-label="Load" {
            div {
                p.big { (screen.rate) " " span.label { "payments per second" } }
                p.quiet { "Committed in " strong { (median) } ", 99 % in " strong { (p99) } }
            }
            div {
                (picture(FIGURES[0], &screen.recent))
                p.axis aria-hidden="true" { span { "5 minutes ago" } span { "now" } }
            }
        }
        div #problems { @if !screen.problems.is_empty() { section { h2 { "What is wrong" } (screen.problems) } } }
        section #chains { h2 { "Chains" } (screen.chains) }
        div #operations { @if !screen.operations.is_empty() { section { h2 { "Under way" } (screen.operations) } } }
        div.pair.uneven {
            section { h2 { "Processes" } (screen.processes) }
            section { h2 { "Channels" } (screen.channels.or("No chain has sent a message, or none answers.")) }
        }
    };
    let heading = html! { (screen.size) " · " span #health aria-live="polite" { (screen.health) } };
    show(&visit, "Now", &heading, Some(&screen.chains), &content)
}

pub async fn history(visit: Visit) -> Outcome {
    visit.require(Scope::Read)?;
    let (sample, wanted) = (visit.site.watch.sample().await, visit.text("span"));
    let (chosen, _, span_ms) =
        SPANS.into_iter().find(|it| Some(it.0) == wanted.as_deref()).unwrap_or(SPANS[0]);
    let (history, step_ms) = (visit.site.watch.history(), span_ms / HISTORY_BARS);
    let bars = history.bars(step_end(sample.time, step_ms), step_ms, HISTORY_BARS);
    let mut figures = Table::new(
        "Figures",
        &["Time", "Payments per second", "p99 ms", "Oldest message ms", "Problems"],
    );
    for (time, point) in bars.iter().filter_map(|(time, point)| Some((*time, (*point)?))) {
        let values = FIGURES.map(|(_, value, show)| cell::or_none(value(&point), show));
        figures.push([cell::time(time)].into_iter().chain(values).collect::<Vec<_>>());
    }
    let mut ended = Table::new("Problems that have ended", &["Began", ">Lasted", "~Level", "What"]);
    for (it, end) in &history.ended {
        ended.push([
            cell::time(it.since),
            cell::whole_ms(end.since_ms(it.since)),
            level(it.level),
            wordings(it),
        ]);
    }
    let content = html! {
        nav.actions aria-label="Span" { @for (key, name, _) in SPANS {
            a href=(visit.with("span", key)) aria-current=[(key == chosen).then_some("true")] { (name) }
        } }
        div.pair { @for figure in FIGURES { section {
            @let highest = bars.iter().filter_map(|bar| figure.1(bar.1.as_ref()?)).reduce(f64::max);
            div.heading { h2 { (figure.0) } span.quiet { "highest " (cell::or_none(highest, figure.2)) } }
            (picture(figure, &bars))
            p.axis aria-hidden="true" { span { (cell::clock(bars[0].0)) } span { "now" } }
        } } }
        section { h2 { "Problems that have ended" } (ended.or("None since this gateway started.")) }
    };
    show(&visit, "History", &html! { "The last hours" }, Some(&figures), &content)
}

fn wordings(problem: &Problem) -> Cell {
    let dropped = Some(problem.wordings_dropped).filter(|count| *count > 0);
    let dropped = dropped.map(|count| format!("And {}.", cell::count(count, "more wording")));
    let lines: Vec<_> = problem.wordings.iter().cloned().chain(dropped).collect();
    Cell::new(lines.join(" "), html! { @for line in &lines { div { span.prose { (line) } } } })
}

pub fn show(
    visit: &Visit,
    tab: &str,
    heading: &Markup,
    csv: Option<&Table>,
    content: &Markup,
) -> Outcome {
    let content = html! { h1 { (heading) } (frame::tabs("/app/cluster", &TABS, tab)) (content) };
    Page { title: &format!("{tab} · Cluster"), part: Part::Cluster, live: Live::Always, csv }
        .show(visit, &content)
}

fn picture((name, value, show): Figure, bars: &[(TimeMs, Option<Point>)]) -> Markup {
    let values = bars.iter().map(|(_, point)| value(point.as_ref()?));
    let bars = values.map(|value| Bar { value, title: value.map(|it| show(it).text) });
    chart::bars(name, &bars.collect::<Vec<_>>())
}
