//! `merchants`: its verbs, and the list of the merchants that the certificate may read.

use std::path::Path;

use anyhow::Result;
use clap::{Args, Subcommand};
use serde_json::json;
use tributary_client::{Client, MerchantFunds, MerchantTotals, MerchantView};
use tributary_database::names::Change;
use tributary_loadtest::is_loadtest_name;
use tributary_reports::Blocked;

use super::manage::{self, MerchantChange};
use super::merchant::{self, MerchantArguments};
use super::statement::{self, BalanceArguments, StatementArguments};
use super::users::set_status;
use crate::accounts::names::profile::{self, UpdateArguments};
use crate::accounts::names::{Name, PartyType, customers, find_merchant, labels};
use crate::commands::currency;
use crate::output::{Extended, Format, Rows, cells, print};

const COLUMNS: &[&str] = &[
    "merchant",
    "received",
    "refunded",
    "net",
    "balance",
    "currency",
    "paid_out",
    "paid_in",
    "status",
    "institution",
    "account",
    "display_name",
    "available",
];
/// The totals `refunded`, `paid_out` and `paid_in` are two kinds of movement each.
const TITLES: &[(&str, &str)] =
    &[("refunded", "to_customers"), ("paid_out", "to_others"), ("paid_in", "from_others")];
const IN_TABLE: &[&str] = &[
    "merchant",
    "received",
    "refunded",
    "paid_out",
    "paid_in",
    "balance",
    "status",
    "display_name",
];

#[derive(Debug, Subcommand)]
pub enum MerchantsCommand {
    /// List your merchants with their balances.
    List(ListArguments),
    /// Show one merchant: how its balance comes about, and what is on its way.
    Show(MerchantArguments),
    /// Write a merchant's statement: opening balance, movements, closing balance.
    Statement(StatementArguments),
    /// Show a merchant's balance and debt at a past time.
    Balance(BalanceArguments),
    #[command(flatten)]
    Change(MerchantChange),
    /// Set a merchant's display name, description or metadata, or what it sees of customers.
    Update {
        #[command(flatten)]
        texts: UpdateArguments,
        /// Whether it may see its customers' names and metadata. At first it may not.
        #[arg(long, value_name = "BOOL")]
        sees_customers: Option<bool>,
    },
    /// Erase a merchant's display name, description and metadata. The account stays.
    Erase {
        /// Its name or id.
        name: Name,
    },
}

#[derive(Debug, Args)]
pub struct ListArguments {
    /// First wait until everything committed by now is settled.
    #[arg(long)]
    pub settled: bool,
    /// Leave out the merchants of load tests.
    #[arg(long)]
    pub no_loadtest: bool,
}

pub async fn run(
    client: &Client,
    root: &Path,
    command: MerchantsCommand,
    format: Format,
) -> Result<()> {
    match command {
        MerchantsCommand::List(it) => list(client, root, &it, format).await,
        MerchantsCommand::Show(it) => merchant::run(client, root, &it, format).await,
        MerchantsCommand::Balance(it) => {
            statement::balance(client, root, &it, PartyType::Merchant, format).await
        }
        MerchantsCommand::Statement(it) => {
            statement::run(client, root, &it, PartyType::Merchant, format).await
        }
        MerchantsCommand::Update { texts, sees_customers } => {
            let found = find_merchant(client, root, &texts.name).await?;
            profile::update(
                client,
                root,
                &found,
                Change { sees_customers, ..texts.change()? },
                format,
            )
            .await
        }
        MerchantsCommand::Erase { name } => {
            profile::erase(client, root, &find_merchant(client, root, &name).await?).await
        }
        MerchantsCommand::Change(it) => {
            manage::merchants(client, root, it, |id, to| set_status(client, root, id, to), format)
                .await
        }
    }
}

pub async fn list(
    client: &Client,
    root: &Path,
    arguments: &ListArguments,
    format: Format,
) -> Result<()> {
    if arguments.settled {
        client.wait_until_settled().await?;
    }
    let mut merchants = client.merchants().collect().await?;
    merchants.retain(|it| !(arguments.no_loadtest && is_loadtest_name(it.name.as_str())));
    // People read m2 before m10. Scripts rely on the order of bytes, for `join` and `diff`.
    merchants.sort_by(|a, b| match format {
        Format::Table => alphanumeric_sort::compare_str(a.name.as_str(), b.name.as_str()),
        _ => a.name.cmp(&b.name),
    });
    let mut labels = labels(client, root);
    let ids: Vec<_> = merchants.iter().map(|it| it.account).collect();
    let profiles = customers::profiles(client, root, &ids).await;
    let display_name = |it: &MerchantView| profiles.get(it.account)?.display_name.as_ref();
    let has_none = !merchants.iter().any(|it| display_name(it).is_some());
    let in_table = &IN_TABLE[..IN_TABLE.len() - usize::from(has_none)];
    let (mut rows, mut documents) =
        (Rows::new(COLUMNS).in_table(in_table).titled(TITLES), Vec::new());
    for (merchant, blocked) in merchants.iter().zip(Blocked::read_all(client, &ids).await?) {
        let totals @ MerchantTotals { received, refunded, paid_out, paid_in, .. } =
            MerchantTotals::of(merchant);
        let available = blocked.available(MerchantFunds::of(merchant).available);
        let money = |minor| client.money(minor, merchant.asset);
        let currency = currency(client, merchant.asset);
        let institution = labels.institution(merchant.account.institution()).await;
        let mut more = json!({
            "currency": currency,
            "paid_out": paid_out,
            "paid_in": paid_in,
            "institution": institution,
            "display_name": display_name(merchant),
        });
        blocked.add_to(&mut more);
        documents.push(Extended { first: blocked.merchant(merchant), more });
        let name = match format {
            Format::Table => labels.of_merchant(merchant.account, merchant.name).await,
            _ => merchant.name.to_string(),
        };
        rows.push(cells![
            name,
            money(received),
            money(refunded),
            money(totals.net()),
            money(merchant.balance),
            currency,
            money(paid_out),
            money(paid_in),
            manage::status_cell(client, merchant.status, blocked, merchant.asset, format),
            institution,
            merchant.account.to_string(),
            display_name(merchant).cloned(),
            money(available),
        ]);
    }
    print(format, &rows, &documents)
}
