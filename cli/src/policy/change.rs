//! Submits a change of policies, regulators or quotas.

use std::path::Path;

use anyhow::{Result, ensure};
use tributary_client::Client;
use tributary_client::compliance::ComplianceChange;
use tributary_ledger::rules_version::RULES_WITH_COMPLIANCE;

use crate::charter::consent;
use crate::commands::definite;
use crate::exit::tell;

/// Waits until all chains have it.
pub async fn apply(client: &Client, root: &Path, change: ComplianceChange) -> Result<()> {
    require_rules(client).await?;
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

/// Only a chain with the new rules is sure to have no node that would refuse the new messages.
pub async fn require_rules(client: &Client) -> Result<()> {
    let all = client.admin().rules().await?;
    let is_upgraded = all.iter().all(|it| it.value.version >= RULES_WITH_COMPLIANCE);
    ensure!(is_upgraded, "this needs newer rules: run `tributary rules upgrade` first");
    Ok(())
}
