//! `support-bundle`: one file that shows a stranger what is wrong on this machine.
//!
//! It walks no directory, so it cannot pick up a key. All that it reads goes through [`redact`].

mod redact;

use std::fs;
use std::io::{Cursor, Write as _};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, anyhow, ensure};
use tributary_reports::status::findings::Finding;
use tributary_reports::status::view::ClusterView;
use tributary_reports::status::{ANSWER_WAIT, http_get_within};
use tributary_service::topology::stored::StoredTopology;
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

use super::status;
use super::status::machine::{self, Own};
use crate::cluster::files;
use crate::cluster::layout::Layout;
use crate::exit::tell;
use crate::output::print_line;

const LOG_LINES_MAX: usize = 5_000;
/// The other roles handle people's names, and no filter makes their logs safe.
const IMPERSONAL_ROLES: [&str; 4] = ["shard-node", "hf-aggregator", "router", "relay"];
const CONTENTS: &str = "\
This bundle has the names and addresses of machines, institutions and auditors, and counts of payments.
It leaves out keys, passwords, the ledger, the database, and the logs of gateways and observers.
The metric tributary_log_lines_total tells which warnings and errors those have logged.";

/// A file's name, and its content or why it is missing.
type Entry = (String, Result<String>);

pub async fn run(layout: &Layout, file: Option<PathBuf>) -> Result<()> {
    let (processes, root) = (machine::processes(layout), layout.root().display());
    ensure!(
        !processes.is_empty() || layout.topology().exists(),
        "{root} holds no cluster that this user may read (see --cluster)"
    );
    let now = time::OffsetDateTime::now_utc();
    let time = format!("{}T{:02}{:02}{:02}Z", now.date(), now.hour(), now.minute(), now.second());
    let file = file.unwrap_or_else(|| format!("tributary-support-{time}.zip").into());
    let version = env!("TRIBUTARY_VERSION");
    let mut readme = format!("Tributary {version}, {time}\n\n{CONTENTS}\n\n");
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    let mut add = |name: &str, text: &str| -> Result<()> {
        let options = SimpleFileOptions::default().compression_method(CompressionMethod::Stored);
        zip.start_file(name, options)?;
        Ok(zip.write_all(text.as_bytes())?)
    };
    for (name, content) in Box::pin(collect(layout, &processes)).await {
        if let Err(error) = content.and_then(|text| add(&name, &text)) {
            let line = format!("left out {name}: {}", redact::mask(&format!("{error:#}")));
            tell(&line);
            readme += &format!("{line}\n");
        }
    }
    add("README.txt", &readme)?;
    tributary_files::create(&file, zip.finish()?.into_inner(), tributary_files::PRIVATE_MODE)
        .with_context(|| format!("cannot create {}", file.display()))?;
    print_line!(
        "Wrote {}. Nothing was sent anywhere. Run this on each machine that has a fault.",
        file.display()
    )?;
    Ok(())
}

async fn collect(layout: &Layout, processes: &[Own]) -> Vec<Entry> {
    let (document, view) = match status::examine(layout).await {
        Ok((view, findings)) => (Ok(document(&view, findings)), Some(view)),
        Err(error) => (Err(error), None),
    };
    let mut entries = vec![
        ("status.json".to_owned(), document),
        ("machine.txt".to_owned(), system()),
        ("topology.toml".to_owned(), settings(&layout.topology(), true)),
    ];
    // `examine` has stored the newest one, if a router answers.
    if let Some(proof) = StoredTopology::of(&layout.topology()).newest() {
        let mut topology = serde_json::json!(proof.topology);
        redact::status("", &mut topology);
        entries.push(("ledger-topology.json".to_owned(), Ok(format!("{topology:#}\n"))));
    }
    if processes.is_empty() {
        let reason = anyhow!("no process has settings here that this user may read");
        entries.push(("logs, metrics and settings".to_owned(), Err(reason)));
    }
    for own in processes {
        let (name, is_impersonal) = (&own.name, IMPERSONAL_ROLES.contains(&own.role));
        entries.push((format!("settings/{name}.toml"), settings(&own.config, is_impersonal)));
        entries.push((format!("metrics/{name}.txt"), metrics(own, view.as_ref()).await));
        if is_impersonal {
            let log = machine::log(layout, own, LOG_LINES_MAX).await;
            entries.push((format!("logs/{name}.log"), log.map(|it| redact::log(&it))));
        }
    }
    entries
}

fn document(view: &ClusterView, mut findings: Vec<Finding>) -> String {
    for finding in &mut findings {
        // These tell what institutions owe each other.
        if view.clearing.iter().any(|it| it.subject == finding.subject) {
            finding.text.clear();
        }
    }
    let mut document = status::document(view, &findings);
    redact::status("", &mut document);
    format!("{document:#}\n")
}

fn system() -> Result<String> {
    let kernel = fs::read_to_string("/proc/sys/kernel/osrelease")?;
    let (kind, cpus) = (std::env::consts::ARCH, std::thread::available_parallelism()?);
    Ok(format!("Linux {}, {kind}, {cpus} CPUs\n", kernel.trim()))
}

fn read(path: &Path) -> Result<toml::Table> {
    let text = files::read(path)?;
    // The parser's own message quotes the line.
    toml::from_str(&text).map_err(|error| {
        let before = error.span().and_then(|it| text.get(..it.start)).unwrap_or_default();
        anyhow!("{} has a mistake in line {}", path.display(), before.split('\n').count())
    })
}

fn settings(path: &Path, keeps_tables: bool) -> Result<String> {
    let mut table = read(path)?;
    table.iter_mut().for_each(|(key, value)| redact::setting(key, value, keeps_tables));
    Ok(toml::to_string(&table)?)
}

async fn metrics(own: &Own, view: Option<&ClusterView>) -> Result<String> {
    let http = match view.and_then(|it| it.process(&own.name)) {
        Some(process) => process.http,
        None => {
            let table = read(&own.config)?;
            let http = table.get("http").and_then(toml::Value::as_str);
            http.context("its settings have no `http`")?.parse::<SocketAddr>()?
        }
    };
    let answer = http_get_within(http, "metrics", ANSWER_WAIT).await;
    let (code, text) = answer.map_err(anyhow::Error::msg)?;
    ensure!(code == 200, "{http} answers with status {code}");
    Ok(redact::metrics(&text))
}
