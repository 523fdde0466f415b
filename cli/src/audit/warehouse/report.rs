//! The results of `warehouse status` and `warehouse verify`.

use std::collections::BTreeMap;
use std::process::ExitCode;

use anyhow::Result;
use serde_json::{Value, json};
use tributary_warehouse::{Report, Scope, Summary};

use crate::exit::tell;
use crate::output::{Format, Rows, print, print_line};
use crate::times::iso;

pub fn status(summary: &Summary, format: Format) -> Result<()> {
    print(format, &chains(summary), &json_of(summary))?;
    if format == Format::Table {
        print_line!("\n{}", in_words(summary))?;
    }
    Ok(())
}

pub fn verified(report: &Report, format: Format) -> Result<ExitCode> {
    let Report { summary, files, bytes, lost_files, transfers_under_way, findings, .. } = report;
    let rows: BTreeMap<_, _> =
        report.rows.iter().map(|(table, rows)| (table.name(), rows)).collect();
    let (mut found, mut listed) = (Rows::new(&["place", "problem"]), Vec::new());
    for it in findings {
        found.push(vec![it.place.clone(), it.problem.clone()]);
        listed.push(json!({ "place": it.place, "problem": it.problem }));
    }
    let document = json!({
        "intact": findings.is_empty(), "findings": listed, "status": summary.as_ref().map(json_of),
        "files": files, "bytes": bytes, "rows": rows, "lost_files": lost_files,
        "transfers_under_way": transfers_under_way,
    });
    match summary {
        Some(summary) if format == Format::Table && findings.is_empty() => {
            status(summary, format)?;
            let rows = report.rows.values().fold(0, |sum, rows| rows.saturating_add(sum));
            print_line!("The warehouse is intact: {rows} rows in {files} files of {bytes} bytes.")?;
            if *lost_files > 0 {
                print_line!("{lost_files} further files have rows that a restore has lost.")?;
            }
            if summary.scope != Scope::Cluster {
                print_line!(
                    "No validator has signed a member's rows, so this finds damage but no forgery."
                )?;
            }
        }
        _ => print(format, &found, &document)?,
    }
    if findings.is_empty() {
        return Ok(ExitCode::SUCCESS);
    }
    tell("error: the warehouse is damaged");
    Ok(ExitCode::FAILURE)
}

fn chains(summary: &Summary) -> Rows {
    let mut rows = Rows::new(&["chain", "height", "time"]);
    for (chain, head) in &summary.heads {
        rows.push(vec![chain.to_string(), head.height().to_string(), iso(head.time)]);
    }
    rows
}

fn json_of(summary: &Summary) -> Value {
    let chains = summary.heads.iter().map(
        |(chain, head)| json!({ "chain": chain, "height": head.height(), "time": iso(head.time) }),
    );
    let member = match summary.scope {
        Scope::Cluster => None,
        Scope::Member(member) => Some(member),
    };
    json!({
        "cluster": summary.cluster, "member": member, "chains": Vec::from_iter(chains),
        "closed_day": summary.closed_day.map(|day| day.to_string()),
        "entry": summary.entry, "entry_hash": summary.entry_hash,
    })
}

fn in_words(Summary { scope, closed_day, entry, entry_hash, .. }: &Summary) -> String {
    let days = match closed_day {
        Some(day) => format!("Days are closed up to {day}."),
        None => "No day is closed yet.".to_owned(),
    };
    format!(
        "It has the rows of {scope}. {days}\nIts last entry is {entry}, with the hash {entry_hash}."
    )
}
