//! `cluster status`: all processes with pid and health, and all chains.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use serde::Serialize;
use serde_json::json;
use tributary_reports::status::http_get_within;
use tributary_service::Topology;
use tributary_service::with_causes;

use super::layout::Layout;
use super::processes;
use crate::admin::chains::{self, ChainState};
use crate::connect::connect;
use crate::output::{Format, Rows, print as print_rows, print_line};

const PROBE_WAIT: Duration = Duration::from_millis(500);

#[derive(Debug, Clone, Serialize)]
pub struct ProcessState {
    pub role: &'static str,
    pub name: String,
    /// `None` if it is not running, or `cluster up` has not started it.
    pub pid: Option<u32>,
    /// For QUIC. `None` if it does not listen.
    pub address: Option<SocketAddr>,
    /// For probes and metrics.
    pub http: SocketAddr,
    pub ready: bool,
    /// Why it is not ready.
    pub reason: Option<String>,
}

pub async fn process_states(layout: &Layout, topology: &Topology) -> Vec<ProcessState> {
    let (mut states, has_pid_files) = (Vec::new(), layout.run().is_dir());
    for process in super::layout::processes(topology) {
        let pid =
            processes::running(&layout.pid_file(&process.name), &layout.config(&process.name));
        let reason = match pid {
            None if has_pid_files => Some("not running".to_owned()),
            _ => probe(process.http).await,
        };
        states.push(ProcessState {
            role: process.role.name(),
            name: process.name,
            pid,
            address: process.address,
            http: process.http,
            ready: reason.is_none(),
            reason,
        });
    }
    states
}

/// Reads `/readyz`. Returns `None` if the process is ready, else the reason.
pub async fn probe(http: SocketAddr) -> Option<String> {
    match http_get(http, "readyz").await {
        Ok((200, _)) => None,
        Ok((status, body)) => Some(reasons_in(status, &body)),
        Err(reason) => Some(reason),
    }
}

fn reasons_in(status: u16, body: &str) -> String {
    #[derive(serde::Deserialize)]
    struct NotReady {
        reasons: Vec<String>,
    }
    serde_json::from_str::<NotReady>(body)
        .map_or_else(|_| format!("{status}: {}", body.trim()), |it| it.reasons.join("; "))
}

/// The status and body of a page at a process's HTTP address.
pub async fn http_get(http: SocketAddr, page: &'static str) -> Result<(u16, String), String> {
    http_get_within(http, page, PROBE_WAIT).await
}

/// Prints processes and chains, but no chains while no router answers.
pub async fn print(root: &Path, format: Format) -> anyhow::Result<()> {
    let root = root.canonicalize().with_context(|| format!("cannot find {}", root.display()))?;
    let layout = Layout::new(&root);
    let topology = Topology::load(&layout.topology())?;
    let states = process_states(&layout, &topology).await;
    let has_router = states.iter().any(|it| it.role == "router" && (it.pid.is_some() || it.ready));
    let chains = if has_router { chain_states(&root, &topology).await } else { Vec::new() };
    let mut rows = Rows::new(&["process", "role", "pid", "address", "http", "ready", "reason"]);
    for state in &states {
        let text = |value: Option<String>| value.unwrap_or_default();
        rows.push(vec![
            state.name.clone(),
            state.role.to_owned(),
            text(state.pid.map(|pid| pid.to_string())),
            text(state.address.map(|address| address.to_string())),
            state.http.to_string(),
            state.ready.to_string(),
            text(state.reason.clone()),
        ]);
    }
    print_rows(format, &rows, &json!({ "processes": states, "chains": chains }))?;
    if format == Format::Table {
        print_line!("")?;
        print_rows(format, &chains::rows(&chains), &())?;
    }
    Ok(())
}

async fn chain_states(root: &Path, topology: &Topology) -> Vec<ChainState> {
    match connect(root).await {
        Ok(client) => chains::states(&client, topology).await.unwrap_or_default(),
        Err(error) => {
            tracing::warn!("chains are unknown: {}", with_causes(error.as_ref()));
            Vec::new()
        }
    }
}

/// The last line of a log, for an error message.
pub fn last_line(log: &Path) -> String {
    let content = std::fs::read_to_string(log).unwrap_or_default();
    let last = content.lines().rev().find(|line| !line.trim().is_empty());
    format!("{} ({})", last.unwrap_or("its log is empty"), log.display())
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_probe_gives_its_reasons_in_words() {
        assert_eq!(super::reasons_in(503, r#"{"ready":false,"reasons":["a","b"]}"#), "a; b");
        assert_eq!(super::reasons_in(404, "no page\n"), "404: no page");
    }
}
