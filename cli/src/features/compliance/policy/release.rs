//! `policies release` and `policies withdraw`.

use std::path::Path;

use anyhow::{Error, Result, ensure};
use clap::Args;
use tributary_client::compliance::{Canary, ComplianceChange, Release, SHARE_UNIT, Scope};
use tributary_client::{AssetCode, Client, Slot};
use tributary_reports::InstitutionNames;
use tributary_reports::policy::parse_share;

use super::name::{FoundPolicy, PolicyName};
use super::show;
use crate::accounts::names;
use crate::admin::shape::moves::parse_slots;
use crate::commands::definite;
use crate::exit::{WrongUsage, tell};
use crate::output::Format;

#[derive(Debug, Args)]
pub struct ReleaseArguments {
    /// NAME@VERSION, or INSTITUTION/NAME@VERSION for an institution's own.
    policy: PolicyName,
    /// Only this share of the accounts gets it, such as 5%. The others keep their version. 0% takes it back.
    #[arg(long, value_name = "SHARE", value_parser = parse_share)]
    canary: Option<u16>,
    #[command(flatten)]
    scope: ScopeOptions,
    /// Drop the currency, institution and slots of the last release, which are otherwise kept.
    #[arg(long)]
    everywhere: bool,
}

#[derive(Debug, Args)]
pub struct ScopeOptions {
    /// Only for accounts in this currency.
    #[arg(long, value_parser = names::parse_currency)]
    currency: Option<AssetCode>,
    /// Only for the accounts of this institution.
    #[arg(long)]
    institution: Option<String>,
    /// Only for the customers in these slots, such as 0-99.
    #[arg(long, value_name = "FIRST-LAST", value_parser = parse_slots)]
    slots: Option<(Slot, Slot)>,
}

impl ScopeOptions {
    /// Each option replaces its part of `scope`.
    pub async fn over(&self, client: &Client, mut scope: Scope) -> Result<Scope> {
        if let Some(code) = self.currency {
            scope.asset = Some(names::asset(client, code).await?.id);
        }
        if let Some(name) = &self.institution {
            let found = InstitutionNames::read(client).await?.find(name);
            scope.institution = Some(found.map_err(Error::msg)?);
        }
        Ok(Scope { slots: self.slots.or(scope.slots), ..scope })
    }
}

pub async fn run(
    client: &Client,
    root: &Path,
    arguments: &ReleaseArguments,
    format: Format,
) -> Result<()> {
    let found = arguments.policy.find(client).await?;
    let (policy, label) = (found.id, &found.label);
    let missing =
        || WrongUsage(format!("name the version: the newest is {label}@{}", found.newest));
    let wanted = arguments.policy.version.ok_or_else(missing)?;
    let present = present(&found);
    let (version, canary) = versions(&present, wanted, arguments.canary.unwrap_or(SHARE_UNIT))?;
    if version.is_none() && canary.is_none() {
        return replace(client, root, &found, Release::withdrawal(policy), format).await;
    }
    // The scope outlasts a withdrawal, so that a release after it does not reach further by surprise.
    let earlier = client.compliance().releases(client.genesis().hf_chain(), policy).await?;
    let last = earlier.iter().rfind(|it| it.release.versions().next().is_some());
    let kept = last.filter(|_| !arguments.everywhere).map(|it| it.release.scope);
    let scope = arguments.scope.over(client, kept.unwrap_or_default()).await?;
    if canary.is_some() && version.is_some() && scope != present.scope {
        tell("warning: the new scope also holds for the version outside of the canary.");
    }
    replace(client, root, &found, Release { policy, scope, version, canary }, format).await
}

pub async fn withdraw(
    client: &Client,
    root: &Path,
    policy: &PolicyName,
    format: Format,
) -> Result<()> {
    let found = policy.find_whole(client).await?;
    replace(client, root, &found, Release::withdrawal(found.id), format).await
}

async fn replace(
    client: &Client,
    root: &Path,
    found: &FoundPolicy,
    release: Release,
    format: Format,
) -> Result<()> {
    if release == present(found) {
        // An earlier run may have ended before every chain had it.
        let announced = client.admin().wait_until_announced().await;
        definite(announced.map_err(tributary_client::OperationError::NotAnnounced))?;
        tell("It is so already, and nothing was changed.");
    } else {
        super::change::apply(client, root, ComplianceChange::Release(release)).await?;
    }
    show::list(client, Some(found.id), format).await
}

fn present(found: &FoundPolicy) -> Release {
    let release = found.view.releases.iter().find(|it| it.policy == found.id);
    release.copied().unwrap_or_else(|| Release::withdrawal(found.id))
}

/// The version and the canary after `share` of the accounts have got `wanted`.
fn versions(present: &Release, wanted: u32, share: u16) -> Result<(Option<u32>, Option<Canary>)> {
    if share == SHARE_UNIT {
        return Ok((Some(wanted), None));
    }
    ensure!(
        present.version != Some(wanted),
        "version {wanted} is no canary, but released in full. To go back, release an earlier version"
    );
    if let Some(other) = present.canary.filter(|it| share == 0 && it.version != wanted) {
        anyhow::bail!("the canary is version {}, not {wanted}", other.version);
    }
    Ok((present.version, (share > 0).then_some(Canary { version: wanted, share })))
}
