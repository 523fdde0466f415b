//! `quotas`: how many payments and operations of each institution a chain admits.

use std::path::Path;

use anyhow::{Error, Result};
use clap::{Args, Subcommand, value_parser};
use serde_json::json;
use tributary_client::Client;
use tributary_client::compliance::{ComplianceChange, InstitutionQuota, QuotaChange};
use tributary_reports::InstitutionNames;

use crate::output::{Format, Rows, cells, print_all_or_one};

#[derive(Debug, Subcommand)]
pub enum QuotasCommand {
    /// Set an institution's quota, or the default one. It holds on each chain.
    Set {
        #[command(flatten)]
        holder: Holder,
        /// Payments and operations a second.
        #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..))]
        per_second: u32,
        /// So many can come at once after a pause. By default those of one second.
        #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..))]
        burst: Option<u32>,
    },
    /// Remove a quota. Its institution then has the default one, if there is one.
    Remove(Holder),
    /// List the quotas.
    List,
    /// Show one institution's own quota.
    Show {
        /// Its name or number.
        institution: String,
    },
}

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub struct Holder {
    /// Its name or number.
    institution: Option<String>,
    /// The quota of every institution that has none of its own.
    #[arg(long)]
    default: bool,
}

pub async fn run(
    client: &Client,
    root: &Path,
    command: QuotasCommand,
    format: Format,
) -> Result<()> {
    let names = InstitutionNames::read(client).await?;
    let mut shown = None;
    let wanted = match command {
        QuotasCommand::Set { holder, per_second, burst } => Some((
            holder,
            Some(InstitutionQuota { per_second, burst: burst.unwrap_or(per_second) }),
        )),
        QuotasCommand::Remove(holder) => Some((holder, None)),
        QuotasCommand::List => None,
        QuotasCommand::Show { institution } => {
            shown = Some(names.name(names.find(&institution).map_err(Error::msg)?));
            None
        }
    };
    if let Some((holder, quota)) = wanted {
        let institution = holder.institution.map(|it| names.find(&it)).transpose();
        let change = QuotaChange { institution: institution.map_err(Error::msg)?, quota };
        crate::features::compliance::policy::apply(
            client,
            root,
            ComplianceChange::SetQuota(change),
        )
        .await?;
    }
    let (mut rows, mut documents) =
        (Rows::new(&["institution", "per_second", "burst"]), Vec::new());
    for (holder, InstitutionQuota { per_second, burst }) in
        client.compliance().in_force().await?.quotas
    {
        let name = holder.map(|it| names.name(it));
        documents.push(json!({ "institution": name, "per_second": per_second, "burst": burst }));
        let name = name.unwrap_or_else(|| "every other".to_owned());
        rows.push(cells![name, per_second.to_string(), burst.to_string()]);
    }
    print_all_or_one(format, rows, &documents, &["institution"], shown)
}
