//! Asks each process at its HTTP address, and meanwhile a router.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use futures_util::future::{BoxFuture, join_all};
use serde::Deserialize;
use tokio::sync::oneshot;
use tributary_client::{Client, wall_clock};
use tributary_service::runtime::spawn_blocking;
use tributary_service::status::ProcessStatus;
use tributary_service::{Topology, UNRESOLVED};

use super::ask_router::{self, RouterAnswers};
use super::{Process, processes};

pub const ANSWER_WAIT: Duration = Duration::from_secs(2);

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
    pub router: RouterAnswers,
}

#[derive(Deserialize)]
struct Readiness {
    reasons: Vec<String>,
}

pub async fn everyone(topology: &Topology, client: BoxFuture<'_, Option<Client>>) -> Answers {
    let deadline = tokio::time::Instant::now() + ANSWER_WAIT;
    let ask = |process: Process| async {
        (process.clone(), ask(process).await.unwrap_or_else(Answer::Silence))
    };
    let (tell, nodes_suffice) = oneshot::channel();
    let processes = async {
        let processes = join_all(processes(topology).into_iter().map(ask)).await;
        let mut nodes = processes.iter().filter(|(process, _)| process.role.is_node());
        // The router may have answered already.
        _ = tell.send(nodes.all(|(_, answer)| tells_all(answer)));
        processes
    };
    let router = async {
        let client = tokio::time::timeout_at(deadline, client).await.ok()??;
        let nodes_suffice = async { nodes_suffice.await == Ok(true) };
        Some(ask_router::ask(&client, deadline, nodes_suffice).await)
    };
    let (processes, router) = tokio::join!(processes, router);
    Answers { processes, router: router.unwrap_or_default() }
}

/// The programs of commit 411897f have a status, but without limits. Only a router brings the
/// evidence for what a node says about others.
fn tells_all(answer: &Answer) -> bool {
    let Answer::Status(status, _) = answer else { return false };
    let mut replicas = status.node.iter().flat_map(|node| node.replicas.values());
    !status.limits.is_empty() && replicas.all(|it| it.double_signers.is_empty())
}

/// The status of one process, or why it tells none.
pub async fn status_of(process: Process) -> Result<ProcessStatus, String> {
    match ask(process).await? {
        Answer::Status(status, _) => Ok(*status),
        Answer::Readiness(_) => Err("its program is too old to tell its status".to_owned()),
        Answer::Silence(reason) => Err(reason),
    }
}

async fn ask(process: Process) -> Result<Answer, String> {
    if process.http == UNRESOLVED {
        return Err("its host name has no address".to_owned());
    }
    let (began, before) = (Instant::now(), wall_clock().get());
    let (code, body) = http_get_within(process.http, "status", ANSWER_WAIT).await?;
    let strange = "what answers there is no process of Tributary";
    if code == 404 {
        let left = ANSWER_WAIT.saturating_sub(began.elapsed());
        let (_, body) = http_get_within(process.http, "readyz", left).await?;
        let readiness: Readiness = serde_json::from_str(&body).map_err(|_| strange)?;
        return Ok(Answer::Readiness(readiness.reasons));
    }
    let status = ProcessStatus::parse(body).await.ok_or(strange)?;
    if status.name != process.name {
        return Err(format!("another process answers there, {:?}", status.name));
    }
    let own = status.clock_ms.max(before).min(wall_clock().get());
    let ahead_ms = status.clock_ms.checked_signed_diff(own).unwrap_or(i64::MAX);
    Ok(Answer::Status(Box::new(status), ahead_ms))
}

/// The status and body of a page at a process's HTTP address.
pub async fn http_get_within(
    http: SocketAddr,
    page: &'static str,
    limit: Duration,
) -> Result<(u16, String), String> {
    let request = spawn_blocking(move || {
        let agent: ureq::Agent = ureq::Agent::config_builder()
            .timeout_global(Some(limit))
            .proxy(None)
            .max_redirects(0)
            .http_status_as_error(false)
            .build()
            .into();
        let mut response = agent.get(format!("http://{http}/{page}")).call()?;
        let body = response.body_mut().read_to_string()?;
        Ok::<_, ureq::Error>((response.status().as_u16(), body))
    });
    request.await.map_err(|error| error.to_string())?.map_err(|error| match error {
        ureq::Error::Timeout(_) => super::findings::TOO_SLOW.to_owned(),
        ureq::Error::Io(error) => error.kind().to_string(),
        other => other.to_string(),
    })
}
