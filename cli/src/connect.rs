//! Connects to a cluster. Says within seconds if it is down, or if this machine's clock differs.

use std::path::Path;
use std::sync::{LazyLock, OnceLock};
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use tributary_client::{AskError, Client, ClientConfig, ConnectError};
use tributary_reports::routers;
use tributary_reports::times::iso;
use tributary_service::Topology;

use crate::cluster::layout::Layout;
use crate::directory;
use crate::exit::tell;

/// How long to wait for a router: enough for one that restarts, and a turn for each.
const CONNECT_WAIT: Duration = Duration::from_secs(3);
const CONNECT_WAIT_PER_ROUTER: Duration = Duration::from_millis(1_200);
/// The default of `--timeout`. Whoever gives more also wants to wait longer for a router.
const USUAL_TIMEOUT: Duration = Duration::from_secs(60);
pub static USUAL_TIMEOUT_TEXT: LazyLock<String> =
    LazyLock::new(|| format!("{}s", USUAL_TIMEOUT.as_secs()));
const CLOCK_WAIT: Duration = Duration::from_secs(1);
/// A larger difference between the clocks gets a warning.
pub const CLOCK_OFFSET_MAX: Duration = Duration::from_secs(10);

/// Enough for an observer that starts. One that cannot answer by then rarely can a minute later.
const OBSERVER_WAIT: Duration = Duration::from_secs(12);

/// Set by `--observer`, with the name if one is given.
static OBSERVER: OnceLock<Option<String>> = OnceLock::new();

/// All later connections go to an observer.
pub fn use_observer(name: Option<String>) {
    OBSERVER.get_or_init(|| name);
}

pub async fn connect(root: &Path) -> Result<Client> {
    connect_within(root, USUAL_TIMEOUT).await
}

/// Waits for a router no longer than `limit`.
pub async fn connect_within(root: &Path, limit: Duration) -> Result<Client> {
    let mut config = routers::load_config(&Layout::new(root).client())
        .map_err(|error| anyhow!("{}: {error}", directory::without_client(root)))?;
    if let Some(name) = OBSERVER.get() {
        config = for_observer(config, root, name.as_deref())?;
    }
    let observer = config.observer.clone();
    let (deadline, routers) = (config.deadline, u32::try_from(config.router_count())?);
    let wait = CONNECT_WAIT + CONNECT_WAIT_PER_ROUTER * routers;
    let wait = fit_to(limit, if observer.is_some() { OBSERVER_WAIT } else { wait });
    let client = match Client::connect(ClientConfig { deadline: wait, ..config }).await {
        Err(error @ ConnectError::Ask(AskError::Unreachable { .. })) => {
            if let Some(name) = observer {
                return Err(error).context(format!("{name} is down, out of reach or not ready"));
            }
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
    if let Some(name) = observer {
        tell_heights(&client, &name).await?;
    }
    Ok(client.with_deadline(deadline))
}

fn fit_to(limit: Duration, wait: Duration) -> Duration {
    limit.min(wait.saturating_add(limit.saturating_sub(USUAL_TIMEOUT)))
}

fn for_observer(config: ClientConfig, root: &Path, name: Option<&str>) -> Result<ClientConfig> {
    let path = Layout::new(root).topology();
    let mut all = Topology::load(&path)?.observers.into_iter();
    let found = all.find(|it| name.is_none_or(|name| it.name == name)).with_context(|| {
        let named = name.map(|name| format!(" named {name}")).unwrap_or_default();
        let advice = "On a local cluster, `cluster up --warehouse` adds one";
        format!("{} has no observer{named}. {advice}", path.display())
    })?;
    Ok(ClientConfig {
        routers: vec![found.address],
        named_routers: Vec::new(),
        observer: Some(found.name),
        deadline: OBSERVER_WAIT,
        ..config
    })
}

/// An observer that is cut off goes on to answer, so the reader must see how old its blocks are.
async fn tell_heights(client: &Client, name: &str) -> Result<()> {
    let mut chains = client.admin().chains().await?;
    chains.retain(|chain| chain.replicas.iter().any(|(_, status)| status.is_some()));
    if let Some(newest) = chains.iter().map(|chain| chain.time).max() {
        let heights = chains.iter().map(|it| format!("chain {} at {}", it.chain, it.height));
        let (heights, time) = (heights.collect::<Vec<_>>().join(", "), iso(newest));
        tell(&format!("Read from {name}: {heights}. Its newest block is of {time}."));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_timeout_outlasts_the_restart_of_a_router() {
        let waits = [1, 60, 180].map(|it| fit_to(Duration::from_secs(it), CONNECT_WAIT).as_secs());
        assert_eq!(waits, [1, 3, 123]);
    }
}
