//! Policies as people name them: `limits`, `limits@3`, or `bravo/limits@3` for an institution's own.

use std::str::FromStr;

use anyhow::{Context as _, Error, Result, ensure};
use tributary_client::compliance::{ComplianceView, PolicyId};
use tributary_client::{AccountName, Client};
use tributary_reports::InstitutionNames;

use crate::exit::WrongUsage;

#[derive(Debug, Clone)]
pub struct PolicyName {
    owner: Option<String>,
    name: AccountName,
    pub version: Option<u32>,
}

/// A policy that is published.
pub struct FoundPolicy {
    pub id: PolicyId,
    pub label: String,
    pub newest: u32,
    pub view: ComplianceView,
}

impl FromStr for PolicyName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (text, version) = match text.rsplit_once('@') {
            None => (text, None),
            Some((text, number)) => {
                let version = number.parse().ok().filter(|it| *it > 0);
                (text, Some(version.ok_or("a version is a number from 1, as in limits@3")?))
            }
        };
        let (owner, name) = text.split_once('/').map_or((None, text), |it| (Some(it.0), it.1));
        let name = name.parse().map_err(|error| format!("the {error}"))?;
        Ok(Self { owner: owner.map(str::to_owned), name, version })
    }
}

impl PolicyName {
    pub async fn find(&self, client: &Client) -> Result<FoundPolicy> {
        let names = InstitutionNames::read(client).await?;
        let owner = self.owner.as_ref().map(|it| names.find(it)).transpose().map_err(Error::msg)?;
        let (id, view) =
            (PolicyId { owner, name: self.name }, client.compliance().in_force().await?);
        let label = label(id, &names);
        let newest = view.published.iter().find(|it| it.0 == id).map(|it| it.1);
        let newest =
            newest.with_context(|| format!("there is no policy {label}: see `policies list`"))?;
        ensure!(self.version <= Some(newest), "the newest version of {label} is {newest}");
        Ok(FoundPolicy { id, label, newest, view })
    }

    /// For a command that is about all versions.
    pub async fn find_whole(&self, client: &Client) -> Result<FoundPolicy> {
        let rule = "this is about all versions of the policy: leave out @VERSION";
        ensure!(self.version.is_none(), WrongUsage(rule.to_owned()));
        self.find(client).await
    }
}

pub fn label(policy: PolicyId, names: &InstitutionNames) -> String {
    match policy.owner {
        Some(owner) => format!("{}/{}", names.name(owner), policy.name),
        None => policy.name.to_string(),
    }
}
