//! Connects to a cluster. Says within seconds if it is down, or if this machine's clock differs.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use tributary_client::{AskError, Client, ClientConfig, ConnectError};

use crate::cluster::layout::Layout;
use crate::directory;
use crate::exit::tell;

/// How long to wait for a router: enough for one that restarts, and a turn for each.
const CONNECT_WAIT: Duration = Duration::from_secs(3);
const CONNECT_WAIT_PER_ROUTER: Duration = Duration::from_millis(1_200);
const CLOCK_WAIT: Duration = Duration::from_secs(1);
/// A larger difference between the clocks gets a warning.
pub const CLOCK_OFFSET_MAX: Duration = Duration::from_secs(10);

pub async fn connect(root: &Path) -> Result<Client> {
    connect_within(root, Duration::MAX).await
}

/// Waits for a router no longer than `limit`.
pub async fn connect_within(root: &Path, limit: Duration) -> Result<Client> {
    let config = ClientConfig::load(&Layout::new(root).client())
        .map_err(|error| anyhow!("{}: {error}", directory::without_client(root)))?;
    let (deadline, routers) = (config.deadline, u32::try_from(config.router_count())?);
    let wait = limit.min(CONNECT_WAIT + CONNECT_WAIT_PER_ROUTER * routers);
    let client = match Client::connect(ClientConfig { deadline: wait, ..config }).await {
        Err(error @ ConnectError::Ask(AskError::Unreachable { .. })) => {
            let advice = directory::advice_if_down(root);
            return Err(error).context(format!("the cluster is down or out of reach ({advice})"));
        }
        connected => connected?,
    };
    match client.with_deadline(CLOCK_WAIT).admin().clock_offset().await {
        Ok(offset) if offset.distance > CLOCK_OFFSET_MAX => tell(&format!(
            "warning: this machine's clock is {offset} the router's. Set the clocks: chains refuse \
             payments with a wrong time."
        )),
        Ok(_) => {}
        Err(error) => tracing::debug!(%error, "the clocks were not compared"),
    }
    Ok(client.with_deadline(deadline))
}
