//! Asks each process at its HTTP address. No question waits for a chain.
//!
//! A router is asked too. It knows the replicas whose program has no `/status`, or whose HTTP port
//! is closed to this machine.

use std::time::{Duration, Instant};

use serde::Deserialize;
use tributary_client::{ChainOverview, Client, ClientConfig, wall_clock};
use tributary_service::Topology;
use tributary_service::status::ProcessStatus;

use crate::cluster::layout::{Layout, Process, processes};
use crate::cluster::status::http_get_within;

pub const ANSWER_WAIT: Duration = Duration::from_secs(2);
/// Of that time. A router takes up to a second to give up on a replica.
const CONNECT_WAIT: Duration = Duration::from_millis(700);

#[derive(Debug)]
pub enum Answer {
    /// With how far its clock is ahead of this machine's, at least.
    Status(Box<ProcessStatus>, i64),
    /// Its program has only `/readyz`, which gave these reasons.
    Readiness(Vec<String>),
    Silence(String),
}

#[derive(Debug, Default)]
pub struct Answers {
    pub processes: Vec<(Process, Answer)>,
    /// Empty if no router was needed, or none has answered.
    pub chains: Vec<ChainOverview>,
}

#[derive(Deserialize)]
struct Readiness {
    reasons: Vec<String>,
}

pub async fn everyone(layout: &Layout, topology: &Topology) -> Answers {
    let router = tokio::spawn(tokio::time::timeout(ANSWER_WAIT, ask_router(layout.clone())));
    let start = |process: Process| (process.clone(), tokio::spawn(ask(process)));
    let tasks: Vec<_> = processes(topology).into_iter().map(start).collect();
    let mut answers = Answers::default();
    for (process, task) in tasks {
        let answer = task.await.unwrap_or_else(|error| Err(error.to_string()));
        answers.processes.push((process, answer.unwrap_or_else(Answer::Silence)));
    }
    let mut nodes = answers.processes.iter().filter(|(process, _)| process.role.is_node());
    if nodes.all(|(_, answer)| matches!(answer, Answer::Status(..))) {
        router.abort();
        return answers;
    }
    match router.await {
        Ok(Ok(Ok(chains))) => answers.chains = chains,
        other => tracing::debug!(?other, "no router has told of the replicas"),
    }
    answers
}

async fn ask(process: Process) -> Result<Answer, String> {
    let (began, before) = (Instant::now(), wall_clock().get());
    let (code, body) = http_get_within(process.http, "status", ANSWER_WAIT).await?;
    let strange = |_| "what answers there is no process of Tributary".to_owned();
    if code == 404 {
        let left = ANSWER_WAIT.saturating_sub(began.elapsed());
        let (_, body) = http_get_within(process.http, "readyz", left).await?;
        let readiness: Readiness = serde_json::from_str(&body).map_err(strange)?;
        return Ok(Answer::Readiness(readiness.reasons));
    }
    let status: ProcessStatus = serde_json::from_str(&body).map_err(strange)?;
    if status.name != process.name {
        return Err(format!("another process answers there, {:?}", status.name));
    }
    let own = status.clock_ms.max(before).min(wall_clock().get());
    let ahead_ms = status.clock_ms.checked_signed_diff(own).unwrap_or(i64::MAX);
    Ok(Answer::Status(Box::new(status), ahead_ms))
}

async fn ask_router(layout: Layout) -> anyhow::Result<Vec<ChainOverview>> {
    let config = ClientConfig { deadline: CONNECT_WAIT, ..ClientConfig::load(&layout.client())? };
    Ok(Client::connect(config).await?.with_deadline(ANSWER_WAIT).chains().await?)
}
