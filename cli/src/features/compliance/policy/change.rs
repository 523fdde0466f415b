//! Submits a change of policies, regulators or quotas.

use std::path::Path;

use anyhow::Result;
use tributary_client::Client;
use tributary_client::compliance::ComplianceChange;

use crate::commands::definite;
use crate::exit::tell;
use crate::features::charter::consent;

/// Waits until all chains have it.
pub async fn apply(client: &Client, root: &Path, change: ComplianceChange) -> Result<()> {
    if change.owner().is_some() {
        return definite(client.compliance().change(change).await);
    }
    let before = client.compliance().in_force().await?;
    let is_first =
        before.releases.is_empty() && before.regulators.is_empty() && before.quotas.is_empty();
    if is_first && !matches!(change, ComplianceChange::Publish(_)) {
        tell("warning: relays of release 0.1 stop at this change, so replace any that still run.");
    }
    consent::apply(client, root, change.into()).await
}
