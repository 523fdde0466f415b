//! Connects as this machine's front-end, and finds out what keeps that from paying.

use std::time::Duration;

use tributary_client::{AskError, Client, ClientConfig, ConfigError, ConnectError, wall_clock};
use tributary_reports::status::ANSWER_WAIT;
use tributary_reports::status::findings::{Finding, of_certificate};

use crate::cluster::layout::Layout;

/// Of the time for an answer. A router takes up to a second to give up on a replica.
const CONNECT_WAIT: Duration = Duration::from_millis(700);
const NAME: &str = "this machine's front-end";

/// A machine may have no front-end, the user may lack the right to its key, and a router that is down
/// has a finding of its own. None of these is a finding here.
pub async fn connect(layout: &Layout, findings: &mut Vec<Finding>) -> Option<Client> {
    let cannot_pay = |why: &str| Finding::error("front-end", format!("{NAME} cannot pay: {why}."));
    let config = match tributary_reports::routers::load_config(&layout.client()) {
        Ok(config) => ClientConfig { deadline: CONNECT_WAIT, ..config },
        // The SDK gives the reason as text only.
        Err(ConfigError::Credentials(why)) if why.contains(" expired on ") => {
            findings.push(cannot_pay(&why));
            return None;
        }
        Err(error) => {
            tracing::debug!(%error, "there is no front-end to ask a router");
            return None;
        }
    };
    findings.extend(of_certificate(NAME, config.credentials.ends_ms(), wall_clock()));
    match Client::connect(config).await {
        Ok(client) => return Some(client.with_deadline(ANSWER_WAIT)),
        Err(
            error @ (ConnectError::Ask(AskError::Denied(_)) | ConnectError::OtherCluster { .. }),
        ) => {
            findings.push(cannot_pay(&error.to_string()));
        }
        Err(error) => tracing::debug!(%error, "no router answers"),
    }
    None
}

/// Asks once more, for a cluster that looks well by HTTP although no router has answered by QUIC.
pub async fn silence(layout: &Layout) -> Option<Finding> {
    let config = tributary_reports::routers::load_config(&layout.client()).ok()?;
    let routers: Vec<_> = config.routers.iter().map(ToString::to_string).collect();
    let mut is_connected = false;
    let ask = async {
        let client = Client::connect(ClientConfig { deadline: ANSWER_WAIT, ..config }).await?;
        is_connected = true;
        Ok::<_, ConnectError>(client.institutions().await.err())
    };
    let answer = tokio::time::timeout(ANSWER_WAIT, ask).await;
    let text = match answer {
        Err(_)
        | Ok(Err(ConnectError::Ask(AskError::Unreachable { .. })))
        | Ok(Ok(Some(AskError::Unreachable { .. }))) => match is_connected {
            true => format!("{NAME} reaches a router, but gets no answer of the HF chain from it."),
            false => {
                format!("{NAME} gets no answer from {}: check that UDP passes.", routers.join(", "))
            }
        },
        Ok(Err(error)) => format!("{NAME} cannot connect: {error}."),
        // A refusal is an answer too.
        Ok(Ok(_)) => return None,
    };
    Some(Finding::warning("front-end", text))
}
