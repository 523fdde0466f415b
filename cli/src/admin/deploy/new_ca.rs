//! Checks against the charter a CA that a bundle brings to a machine. It connects with the new
//! certificates, so it also works if the old ones have ended or no longer count.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use tributary_client::TrustList;
use tributary_transport::trust::{Anchor, ca_key, cas_for, read_cas};
use tributary_transport::{Credentials, Endpoint, NodeLinks, PeerLink};

use super::bundle::Bundle;
use super::files::CA;
use crate::admin::status::RETRY_PAUSE;
use crate::features::charter::in_use::{is_among, topology};

const ANSWER_WAIT: Duration = Duration::from_secs(5);

/// The first of `issued` is that of a process.
pub async fn check(root: &Path, bundle: &Bundle, issued: &[Credentials]) -> Result<()> {
    let cas = read_cas(&bundle.ca).context("the bundle's CA")?;
    let list = ask_nodes(root, bundle, &issued[0]).await?;
    for credentials in issued {
        let identity = credentials.identity();
        let bound: Vec<_> =
            cas_for(&list, identity).into_iter().flatten().filter_map(ca_key).collect();
        ensure!(
            cas.iter().all(|ca| is_among(ca, &bound)),
            "{} cannot use the bundle: its CA is not in {CA}, and no node confirms that a charter has \
             it for this machine (see `charter add-ca` and `charter anchor`)",
            identity.name
        );
    }
    Ok(())
}

/// The newest list that a node proves. It is empty if none admits these credentials.
async fn ask_nodes(root: &Path, bundle: &Bundle, credentials: &Credentials) -> Result<TrustList> {
    credentials.trust().follow(&bundle.genesis);
    credentials.trust().load_anchor(&root.join(Anchor::FILE))?;
    let (endpoint, nodes) = (Endpoint::client(credentials)?, topology(root)?.nodes);
    let (mut links, deadline) = (NodeLinks::new(endpoint.clone()), Instant::now() + ANSWER_WAIT);
    let links: Vec<_> = nodes.iter().map(|node| links.to(&node.name, node.address)).collect();
    while !links.iter().all(PeerLink::is_connected) && Instant::now() < deadline {
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    endpoint.close().await;
    Ok(credentials.trust().list().unwrap_or_default())
}
