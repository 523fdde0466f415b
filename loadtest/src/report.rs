//! `--report`: a result as one HTML page. It uses no scripts, fonts or other files.

mod charts;

use crate::arguments::FILE_SETTINGS;
use crate::chart::{self, escape, short};
use crate::compare::{Comparison, setting};
use crate::latency::Percentiles;
use crate::measurement::Books;
use crate::result::LoadResult;
use crate::search::Search;
use crate::text;
use crate::units::{show_count, show_ms, show_share, show_time};

const STYLE: &str = include_str!("report/style.css");
const MEBIBYTE: f64 = 1_048_576.0;

pub fn render(result: &LoadResult, comparison: Option<&Comparison>) -> String {
    let earlier = comparison.map(|comparison| &comparison.earlier);
    let body = [
        header(result),
        tiles(result),
        comparison.map(compared).unwrap_or_default(),
        section("Rate and latency", &columns(&charts::of_payments(result, earlier))),
        percentiles(result),
        result.search.as_ref().map(trials).unwrap_or_default(),
        payments(result),
        processes(result),
        settings(result),
    ];
    format!(
        "<!DOCTYPE html>\n<html lang=\"en\"><meta charset=\"utf-8\">\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\
         <title>Tributary load test: {}</title><style>{}{STYLE}</style><main>{}</main></html>\n",
        escape(&text::goal(result)),
        chart::STYLE,
        body.join("\n")
    )
}

fn header(result: &LoadResult) -> String {
    let mut findings = text::findings(result);
    let word = match &result.verdict {
        Some(verdict) => verdict.word(),
        None => {
            findings.extend_from_slice(&result.errors);
            if result.is_success() { "Load" } else { "FAIL" }
        }
    };
    findings.extend(text::forecasts(result));
    format!(
        "<header class=\"{word}\"><small>Tributary load test, {}</small>\
         <h1><b>{word}:</b> {}</h1><ul>{}</ul></header>",
        result.started_unix_ms.map(show_time).unwrap_or_default(),
        escape(&text::goal(result)),
        elements("li", findings)
    )
}

fn tiles(result: &LoadResult) -> String {
    let tile = |name: &str, value: &str, note: &str| {
        format!("<div><small>{name}</small><strong>{value}</strong><small>{note}</small></div>")
    };
    let p99 = |name, of: Percentiles| match of.measured() {
        Some(of) => tile(name, &show_ms(of.p99), &format!("median {}", show_ms(of.p50))),
        None => tile(name, "not measured", ""),
    };
    let others = text::uncommitted(result);
    let others = others.as_deref().unwrap_or("every payment was committed");
    let books = match result.books {
        Books::Balanced => "balanced",
        Books::NotChecked => "not checked",
        Books::Unbalanced => "do not balance",
    };
    let tiles = [
        tile("Committed payments/s", &short(result.rate()), others),
        p99("Latency, p99", result.latency()),
        p99("Settlement lag, p99", result.settlement_ms),
        tile("Books", books, "after the load"),
    ];
    format!("<div class=\"tiles\">{}</div>", tiles.concat())
}

fn compared(comparison: &Comparison) -> String {
    let rows = comparison.rows.iter();
    let rows = rows.map(|row| [row.name.into(), short(row.earlier), short(row.now), row.change()]);
    let time = comparison.earlier.started_unix_ms.map(|time| format!(" of {}", show_time(time)));
    section(
        &format!("Compared with {}{}", comparison.name, time.unwrap_or_default()),
        &(table(["", "earlier", "this run", "change"], rows) + &elements("p", &comparison.caveats)),
    )
}

fn percentiles(result: &LoadResult) -> String {
    let rows = [
        ("latency: due to answered", result.latency()),
        ("in the generator: due to sent", result.send_delay_ms),
        ("in network and cluster: sent to answered", result.response_ms),
        ("sent to refused as overloaded", result.refusal_ms),
        ("settlement lag: committed to the merchant's total", result.settlement_ms),
    ];
    let rows = rows.into_iter().filter_map(|(name, of)| {
        let [p50, p90, p99, p999, max] = of.measured()?.named().map(|(_, ms)| short(ms));
        Some([name.to_owned(), p50, p90, p99, p999, max, show_count(of.samples)])
    });
    let note = "<p>A payment that was not sent or not answered counts with the time that it \
                waited. Refusals count neither in the latency nor in the rate.</p>";
    let head = ["milliseconds", "p50", "p90", "p99", "p99.9", "max", "samples"];
    section("Percentiles", &(table(head, rows) + note))
}

fn trials(search: &Search) -> String {
    let rows = search.trials.iter().map(|trial| {
        let (verdict, limit) = (trial.verdict.word().into(), trial.bottleneck.name().into());
        let reached = short(trial.payments_per_second);
        [show_count(trial.rate), reached, show_ms(trial.p99_ms), verdict, limit]
    });
    let head = ["due per second", "committed per second", "p99", "verdict", "limit"];
    section("Search for the highest rate", &table(head, rows))
}

fn payments(result: &LoadResult) -> String {
    let counts = result.payments;
    let row = |(name, count): (&str, u64)| {
        [name.to_owned(), show_count(count), show_share(count, counts.due)]
    };
    let stages = [
        ("due", counts.due),
        ("sent", counts.sent),
        ("answered", counts.answered),
        ("refused", counts.refused),
    ];
    let outcomes = result.outcomes.iter().map(|(name, count)| row((name, *count)));
    let types =
        result.sent_by_type.iter().map(|(name, count)| row((&format!("{name} sent"), *count)));
    let tables = [
        table(["", "payments", "of those due"], stages.into_iter().map(row).chain(types)),
        table(["outcome", "payments", "of those due"], outcomes),
    ];
    section("Payments", &columns(&tables))
}

fn processes(result: &LoadResult) -> String {
    let rows = result.processes.iter().map(|(name, usage)| {
        [
            name.clone(),
            format!("{:.2}", usage.cpu_seconds),
            short(usage.resident_bytes as f64 / MEBIBYTE),
        ]
    });
    let table = table(["process", "CPU seconds", "memory at the end, MiB"], rows);
    let note = "<p>Only processes on a generator's machine are measured.</p>";
    section("CPU and memory", &(columns(&[charts::cpu(result), table]) + note))
}

/// The page is for other people, so it has no paths.
fn settings(result: &LoadResult) -> String {
    let shown = result.config.iter().filter(|(key, value)| {
        !FILE_SETTINGS.contains(&key.as_str()) && !value.is_null() && **value != false
    });
    let items = elements("li", shown.map(|(key, value)| format!("{key}: {}", setting(value))));
    section("Settings", &format!("<ul class=\"settings\">{items}</ul>"))
}

fn section(title: &str, html: &str) -> String {
    format!("<section><h2>{}</h2>{html}</section>", escape(title))
}

fn columns(html: &[String]) -> String {
    format!("<div class=\"columns\">{}</div>", html.concat())
}

fn table<const N: usize>(head: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let rows = rows.into_iter().map(|row| format!("<tr>{}</tr>", elements("td", row)));
    format!("<table><tr>{}</tr>{}</table>", elements("th", head), rows.collect::<String>())
}

/// One element for each text, which is escaped.
fn elements(tag: &str, texts: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    texts.into_iter().map(|text| format!("<{tag}>{}</{tag}>", escape(text.as_ref()))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{PAID, REFUSED, measurement};
    use crate::usage::Usage;

    #[test]
    fn a_page_escapes_all_text_and_needs_nothing_else() {
        let markup = || "<script>".to_owned();
        let mut measured = measurement([0, 1, 300], vec![PAID]);
        measured.errors.push(markup());
        measured.config.insert(markup(), markup().into());
        measured.stats.outcomes.insert(markup(), 1);
        measured.processes.insert(markup(), Usage { cpu_seconds: 1.0, ..Usage::default() });
        let (result, mut earlier) = (LoadResult::of(&measured), LoadResult::of(&measured));
        earlier.config.insert(markup(), 1.into());
        let page = render(&result, Some(&Comparison::of(markup(), earlier, &result)));
        assert!(page.contains("Compared with &lt;script&gt;"), "{page}");
        for foreign in ["<script", "http", "src=", "href=", "url("] {
            assert!(!page.contains(foreign), "{foreign}");
        }
    }

    #[test]
    fn a_page_without_a_committed_payment_shows_no_latency() {
        let page = render(&LoadResult::of(&measurement([0, 0, 1], vec![REFUSED])), None);
        assert!(page.contains("Latency, p99</small><strong>not measured"), "{page}");
        assert!(page.contains("FAIL") && !page.contains("NaN"), "{page}");
    }
}
