//! The commands of clearing that need an operator or a resolution.

use std::path::Path;

use anyhow::{Context as _, Error, Result};
use clap::{Args, Subcommand};
use serde_json::json;
use tributary_client::{
    AdminAction, AmountText, AssetEntry, Backing, ClearingChange, Client, RegistryChange,
};
use tributary_reports::InstitutionNames;
use tributary_reports::clearing::scheme_words;

use super::context::{ClearingContext, amount_in};
use crate::exit::WrongUsage;
use crate::features::charter::consent;
use crate::output::{Format, Rows, cells, print, print_line};

#[derive(Debug, Subcommand)]
pub enum Decision {
    /// Give an existing asset a settlement agent, or another one. Needs --currency.
    Agent {
        /// Its name or number.
        institution: String,
    },
    /// From now on, refuse payments that exceed a member's collateral. This cannot be undone.
    Enforce,
    /// Change the largest supply of an asset with one issuer. Needs --currency.
    Supply {
        /// With all its decimals, or in minor units.
        amount: AmountText,
    },
}

/// The options of `assets add`.
#[derive(Debug, Args)]
pub struct BackingOptions {
    /// Its settlement agent. A member then owes the others no more than the cover that the agent confirms.
    #[arg(long, value_name = "INSTITUTION", conflicts_with_all = ["issuer", "supply"])]
    agent: Option<String>,
    /// The only institution that issues and redeems it.
    #[arg(long, value_name = "INSTITUTION", requires = "supply")]
    issuer: Option<String>,
    /// The most that may be outstanding: with all its decimals, or in minor units.
    #[arg(long, value_name = "AMOUNT", requires = "issuer")]
    supply: Option<AmountText>,
}

impl BackingOptions {
    pub async fn add_asset(&self, client: &Client, root: &Path, asset: AssetEntry) -> Result<()> {
        let Some(name) = self.agent.as_ref().or(self.issuer.as_ref()) else {
            return consent::apply(
                client,
                root,
                AdminAction::Register(RegistryChange::Asset(asset)),
            )
            .await;
        };
        let institution = InstitutionNames::read(client).await?.find(name).map_err(Error::msg)?;
        let backing = match &self.supply {
            Some(supply) => Backing::Issuer((institution, amount_in(supply, &asset)?)),
            None => Backing::Agent(institution),
        };
        apply(client, root, ClearingChange::AddAsset((asset, backing))).await
    }
}

pub(super) async fn run(context: &ClearingContext, root: &Path, decision: Decision) -> Result<()> {
    let asset = match decision {
        Decision::Enforce => context.scheme().await?.asset,
        _ => context.asset.clone().ok_or_else(|| WrongUsage("give --currency".to_owned()))?,
    };
    let change = match decision {
        Decision::Agent { institution } => ClearingChange::SetBacking((
            asset.clone(),
            Backing::Agent(context.member(&institution)?),
        )),
        Decision::Supply { amount } => {
            let issuer = context
                .client
                .clearing()
                .scheme(asset.id)
                .await?
                .and_then(|it| it.backing.issuer());
            let issuer =
                issuer.with_context(|| format!("{} was not added with --issuer", asset.code))?;
            ClearingChange::SetBacking((
                asset.clone(),
                Backing::Issuer((issuer, amount_in(&amount, &asset)?)),
            ))
        }
        Decision::Enforce => {
            context.wait_for_reports(&asset).await?;
            ClearingChange::Enforce(asset.clone())
        }
    };
    apply(&context.client, root, change).await?;
    context.wait_for_reports(&asset).await?;
    show_scheme(context, &asset).await
}

pub(super) async fn apply(client: &Client, root: &Path, change: ClearingChange) -> Result<()> {
    consent::apply(client, root, change.into()).await
}

pub(super) async fn show_scheme(context: &ClearingContext, asset: &AssetEntry) -> Result<()> {
    let scheme =
        context.client.clearing().scheme(asset.id).await?.context("the asset has no scheme")?;
    let closing = scheme.next_closing.map(crate::times::iso);
    if context.format == Format::Table {
        let closing = closing.map(|time| format!(" The next window closes at {time}."));
        return print_line!(
            "{}{}",
            scheme_words(&scheme, &context.names),
            closing.unwrap_or_default()
        );
    }
    let [agent, issuer] = [scheme.backing.agent(), scheme.backing.issuer()]
        .map(|it| it.map(|it| context.names.name(it)));
    let document = json!({ "currency": asset.code, "agent": agent, "issuer": issuer, "is_enforced": scheme.is_enforced, "next_closing": closing });
    let mut rows = Rows::new(&["currency", "agent", "issuer", "is_enforced", "next_closing"]);
    rows.push(cells![asset.code.as_str(), agent, issuer, scheme.is_enforced.to_string(), closing]);
    print(context.format, &rows, &document)
}
