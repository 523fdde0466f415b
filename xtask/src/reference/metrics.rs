//! The page of metrics: every metric with its type and its HELP text.
//!
//! A metric is recorded by `counter!`, `gauge!` or `histogram!`, and described where its name stands
//! before a sentence. Those of the crate `service` are written as text, and only described.

use std::collections::BTreeMap;

use anyhow::{Result, bail};

use super::{head, table};
use crate::repository::Repository;
use crate::source::Source;

/// Heading and folder of each group of metrics. A file belongs to the last group that has it.
const GROUPS: [(&str, &str); 8] = [
    ("All processes", "crates/service/"),
    ("Nodes", "crates/host/"),
    ("Routers", "router/"),
    ("Relays", "relay/"),
    ("Observers", "observer/"),
    ("Gateways", "gateway/"),
    ("Dealers", "cli/src/features/exchange/dealer/"),
    ("Backups", "crates/host/src/history/backup/"),
];

const INTRODUCTION: &str = "\
Every process serves its metrics at `/metrics` on its HTTP address, in the format of Prometheus. For
example, this shows how many payments and operations a node has executed, by chain and
[outcome](outcomes.md):

```sh
curl -s http://alpha.example:8001/metrics | grep tributary_outcomes_total
```

A name ends in its unit, and that of a counter in `_total`. A histogram whose name ends in `_seconds`
measures how long the step in its description takes. Of the first table, each process has the metrics
that apply to its role. [Monitoring](../operate/monitoring.md) has the alerts and a dashboard.
";

#[derive(Default)]
struct Metric {
    /// The macro that records it.
    kind: Option<String>,
    help: Option<String>,
}

pub fn page(repository: &Repository) -> Result<String> {
    let mut page = head("Metrics", "the HELP texts in the code") + INTRODUCTION;
    for (heading, folder) in GROUPS {
        let mut metrics = BTreeMap::new();
        let group_of = |it: &Source| GROUPS.iter().rfind(|group| it.path.starts_with(group.1));
        for source in
            repository.sources.iter().filter(|it| group_of(it) == Some(&(heading, folder)))
        {
            collect(source, &mut metrics);
        }
        let rows = metrics.into_iter().map(row).collect::<Result<Vec<_>>>()?;
        page += &format!("\n## {heading}\n\n{}", table(["metric", "type", "meaning"], &rows));
    }
    Ok(page)
}

fn row((name, metric): (String, Metric)) -> Result<[String; 3]> {
    let Some(help) = metric.help else { bail!("the metric {name} has no HELP text") };
    let by_name = if name.ends_with("_total") { "counter" } else { "gauge" };
    Ok([format!("`{name}`"), metric.kind.unwrap_or_else(|| by_name.to_owned()), help])
}

fn collect(source: &Source, metrics: &mut BTreeMap<String, Metric>) {
    let code = source.tokens.iter().filter(|token| !source.is_test(token.line));
    let tokens: Vec<&str> = code.map(|token| token.text.as_str()).collect();
    let mut last_help = None;
    for start in 0..tokens.len() {
        match tokens[start..] {
            ["let", "help", "=", text, ..] => last_help = sentence(text),
            [kind @ ("counter" | "gauge" | "histogram"), "!", "(", name, ..] => {
                let name = name.trim_matches('"').to_owned();
                metrics.entry(name).or_default().kind = Some(kind.to_owned());
            }
            ["(", name, ",", text, ..]
                if name.starts_with("\"tributary_") || name.starts_with("\"process_") =>
            {
                let help = if text == "help" { last_help.take() } else { sentence(text) };
                if help.is_some() || text == "help" {
                    metrics.entry(name.trim_matches('"').to_owned()).or_default().help = help;
                }
            }
            _ => {}
        }
    }
}

fn sentence(literal: &str) -> Option<String> {
    let text = syn::parse_str::<syn::LitStr>(literal).ok()?.value();
    text.ends_with('.').then_some(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repository::samples::with_files;

    const CODE: &str = r#"
        const HELP: &[(&str, &str)] = &[("tributary_wait_seconds", "A wait.")];
        fn measure() {
            histogram!("tributary_wait_seconds", "kind" => "read");
            let help = "All calls.";
            page.one("process_calls_total", help, 1);
        }"#;

    #[test]
    fn a_metric_has_its_type_and_help_text() {
        let page = page(&with_files(&[("router/src/a.rs", CODE)])).unwrap();
        let rows = "| `process_calls_total` | counter | All calls. |\n\
            | `tributary_wait_seconds` | histogram | A wait. |\n\n## Relays";
        assert!(page.contains(rows), "{page}");
    }

    #[test]
    fn a_metric_without_a_help_text_is_an_error() {
        let code = CODE.replace("histogram!(\"tributary_wait", "histogram!(\"tributary_other");
        let error = page(&with_files(&[("router/src/a.rs", &code)])).unwrap_err();
        assert_eq!(error.to_string(), "the metric tributary_other_seconds has no HELP text");
    }
}
