//! `regulators`: those whose keys may sign orders, and about which institutions.

use std::path::Path;

use anyhow::{Context as _, Error, Result, bail};
use clap::{Args, Subcommand};
use serde_json::json;
use tributary_client::compliance::{ComplianceChange, Regulator};
use tributary_client::{AccountName, Client, PublicKey, Signers};
use tributary_reports::InstitutionNames;

use crate::exit::{WrongUsage, tell};
use crate::output::{Format, Rows, cells, print_all_or_one};

#[derive(Debug, Subcommand)]
pub enum RegulatorsCommand {
    /// Appoint a regulator, or replace its keys and institutions.
    Appoint(Appointment),
    /// Dismiss a regulator. Its orders stay in force, and another regulator of the institution can lift them.
    Dismiss {
        /// Its name.
        name: AccountName,
    },
    /// List the regulators.
    List,
    /// Show one regulator.
    Show {
        /// Its name.
        name: AccountName,
    },
}

#[derive(Debug, Args)]
pub struct Appointment {
    /// Its name.
    name: AccountName,
    /// Up to 32 public keys, from `keys new`.
    #[arg(required = true, value_name = "KEY")]
    keys: Vec<PublicKey>,
    /// How many of them must sign an order. By default all.
    #[arg(long, value_name = "N")]
    threshold: Option<u16>,
    /// Those whose accounts it may act on. A cluster with one institution needs none.
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    institutions: Vec<String>,
}

pub async fn run(
    client: &Client,
    root: &Path,
    command: RegulatorsCommand,
    format: Format,
) -> Result<()> {
    let names = InstitutionNames::read(client).await?;
    let apply = async |it| {
        crate::features::compliance::policy::apply(client, root, ComplianceChange::Appoint(it))
            .await
    };
    let mut wanted = None;
    match command {
        RegulatorsCommand::Appoint(it) => apply(it.regulator(&names)?).await?,
        RegulatorsCommand::Dismiss { name } => {
            let mut all = client.compliance().in_force().await?.regulators.into_iter();
            let found = all.find(|it| it.name == name);
            let found = found.with_context(|| format!("there is no regulator {name}"))?;
            apply(Regulator { institutions: Vec::new(), ..found }).await?;
            tell("Its orders stay in force: see `tributary legal-orders list --in-force`.");
        }
        RegulatorsCommand::List => {}
        RegulatorsCommand::Show { name } => wanted = Some(name),
    }
    let mut rows = Rows::new(&["regulator", "institutions", "threshold", "keys"]);
    let mut documents = Vec::new();
    for Regulator { name, signers, institutions } in
        client.compliance().in_force().await?.regulators
    {
        let institutions: Vec<_> = institutions.iter().map(|it| names.name(*it)).collect();
        let keys: Vec<_> = signers.keys.iter().map(ToString::to_string).collect();
        let (threshold, between) =
            (signers.threshold, if format == Format::Table { "\n" } else { " " });
        rows.push(cells![
            name.as_str(),
            institutions.join(","),
            threshold.to_string(),
            keys.join(between)
        ]);
        documents.push(
            json!({ "name": name, "institutions": institutions, "threshold": threshold, "keys": keys }),
        );
    }
    print_all_or_one(format, rows, &documents, &["regulator"], wanted)
}

impl Appointment {
    fn regulator(self, names: &InstitutionNames) -> Result<Regulator> {
        let threshold = self.threshold.unwrap_or(self.keys.len().try_into()?);
        let signers = Signers { keys: self.keys, threshold, reset_delay_ms: None };
        signers.validate().map_err(|error| WrongUsage(error.to_string()))?;
        let named = self.institutions.iter().map(|it| names.find(it));
        let mut institutions = named.collect::<Result<Vec<_>, _>>().map_err(Error::msg)?;
        match (&institutions[..], &names.0[..]) {
            ([], [only]) => institutions.push(only.id),
            ([], _) => {
                bail!(WrongUsage("name those that it supervises by --institutions".to_owned()))
            }
            _ => {}
        }
        institutions.sort_unstable();
        institutions.dedup();
        Ok(Regulator { name: self.name, signers, institutions })
    }
}
