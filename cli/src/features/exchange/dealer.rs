//! `dealers`: the keys under which quotes count. [`serve`] is a dealer that quotes from reference rates.

mod key;
mod prices;
pub mod serve;

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use clap::Subcommand;
use serde_json::json;
use tributary_client::compliance::{ComplianceChange, DealerKey};
use tributary_client::market::{DEALER_KEY_ACCOUNTS_MAX, DealerId};
use tributary_client::{AccountId, Client, OperationError, OutcomeCode, PublicKey};
use tributary_reports::{InstitutionNames, currency};
use tributary_service::keys;

use self::key::KeyOption;
use self::serve::ServeArguments;
use crate::accounts::names::{Found, Name, find_merchant};
use crate::exit::{WrongUsage, tell};
use crate::features::compliance::policy;
use crate::output::{Format, Rows, cells, print_all_or_one, quoted};

#[derive(Debug, Subcommand)]
pub enum DealerCommand {
    /// As the operator, let institutions register FX providers. It is needed once, and not under a charter.
    Allow,
    /// Let a key sign quotes for your merchants, one for each currency. It replaces their earlier key.
    ///
    /// A key that does not exist yet is made. A dealer gives at most its merchant's float in one exchange.
    Register {
        /// Their names or ids.
        #[arg(required = true, value_name = "MERCHANT")]
        merchants: Vec<Name>,
        #[command(flatten)]
        key: KeyOption,
    },
    /// Take the key from these merchants. Its quotes for them no longer pay.
    Revoke {
        /// Their names or ids.
        #[arg(required = true, value_name = "MERCHANT")]
        merchants: Vec<Name>,
    },
    /// List the merchants of all FX providers.
    List,
    /// Show one merchant of an FX provider.
    Show {
        /// Its name or id.
        merchant: String,
    },
    /// Publish prices and sign quotes from a file of reference rates, until Ctrl-C or SIGTERM.
    Serve(Box<ServeArguments>),
}

pub async fn run(
    client: &Client,
    root: &Path,
    command: DealerCommand,
    format: Format,
) -> Result<()> {
    match command {
        DealerCommand::Allow => return allow(client, root).await,
        DealerCommand::Register { merchants, key } => {
            register(client, root, &merchants, &key).await?;
        }
        DealerCommand::Revoke { merchants } => revoke(client, root, &merchants).await?,
        DealerCommand::List => {}
        DealerCommand::Show { merchant } => return list(client, Some(merchant), format).await,
        DealerCommand::Serve(_) => unreachable!("it has a runtime of its own"),
    }
    list(client, None, format).await
}

async fn allow(client: &Client, root: &Path) -> Result<()> {
    if client.admin().governance(client.genesis().hf_chain()).await?.value.charter.is_some() {
        tell("Under a charter, each member may register dealers without this.");
        return Ok(());
    }
    let order = DealerKey { accounts: Vec::new(), key: None };
    policy::apply(client, root, ComplianceChange::SetDealerKey(order)).await?;
    tell("Institutions may register dealers now.");
    Ok(())
}

async fn register(client: &Client, root: &Path, names: &[Name], key: &KeyOption) -> Result<()> {
    let (merchants, path) = (own_merchants(client, root, names).await?, key.path(root));
    let public = keys::create_if_missing(&path)?;
    crate::admin::keys::tested(&path).await?;
    let mut accounts: Vec<_> = merchants.iter().map(|it| it.id).collect();
    let dealers = client.compliance().in_force().await?.dealers.into_iter();
    let earlier = dealers.filter(|it| (it.0.institution(), it.1) == (client.institution(), public));
    accounts.extend(earlier.map(|it| it.0));
    let advice = check_dealer(client, accounts).await?;
    set_key(client, root, &merchants, Some(public)).await?;
    advice.iter().for_each(|line| tell(line));
    tell(&format!("The key is {}. `tributary dealers serve` quotes with it.", keys::shown(&path)));
    Ok(())
}

/// Fails unless these merchants can be one dealer. Returns warnings about those that can give nothing.
async fn check_dealer(client: &Client, mut accounts: Vec<AccountId>) -> Result<Vec<String>> {
    accounts.sort_unstable();
    accounts.dedup();
    let (mut names, mut advice) = (BTreeMap::new(), Vec::new());
    for account in accounts {
        let merchant = client.settled_merchant(account).await?;
        let merchant = merchant.with_context(|| format!("there is no merchant {account}"))?.value;
        let (name, code) = (quoted(merchant.name.as_str()), currency(client, merchant.asset));
        if let Some(other) = names.insert(merchant.asset, name.clone()) {
            bail!("a key has one merchant for each currency, and {other} and {name} are in {code}");
        }
        let cannot = format!("so the dealer gives no {code}");
        if merchant.float.target.is_zero() {
            advice.push(format!(
                "warning: {name} has no float, {cannot}: `tributary merchants float {name} AMOUNT` sets one."
            ));
        }
        if merchant.balance.to_signed().is_some_and(|it| it <= 0) {
            advice.push(format!(
                "warning: {name} has no money, {cannot}: `tributary pay issuer {name} AMOUNT` deposits some."
            ));
        }
    }
    if names.len() < 2 {
        bail!(WrongUsage("a dealer needs merchants in two currencies at least".to_owned()));
    }
    Ok(advice)
}

async fn revoke(client: &Client, root: &Path, names: &[Name]) -> Result<()> {
    set_key(client, root, &own_merchants(client, root, names).await?, None).await
}

async fn own_merchants(client: &Client, root: &Path, names: &[Name]) -> Result<Vec<Found>> {
    if names.len() > DEALER_KEY_ACCOUNTS_MAX {
        bail!(WrongUsage(format!("name at most {DEALER_KEY_ACCOUNTS_MAX} merchants")));
    }
    let mut all = Vec::new();
    for name in names {
        let found = find_merchant(client, root, name).await?;
        let is_own = found.id.institution() == client.institution();
        ensure!(is_own, "{} belongs to another institution", found.label);
        all.push(found);
    }
    Ok(all)
}

async fn set_key(
    client: &Client,
    root: &Path,
    merchants: &[Found],
    key: Option<PublicKey>,
) -> Result<()> {
    let change = DealerKey { accounts: merchants.iter().map(|it| it.id).collect(), key };
    let applied = policy::apply(client, root, ComplianceChange::SetDealerKey(change)).await;
    applied.map_err(|error| match error.downcast_ref().and_then(OperationError::code) {
        Some(OutcomeCode::Unauthorized) => {
            error.context("the operator must first run `tributary dealers allow`")
        }
        _ => error,
    })
}

async fn list(client: &Client, wanted: Option<String>, format: Format) -> Result<()> {
    let (institutions, mut all) = (InstitutionNames::read(client).await?, Vec::new());
    for (account, key) in client.compliance().in_force().await?.dealers {
        let merchant = client.merchant_profile(account).await?;
        let merchant = merchant.with_context(|| format!("there is no merchant {account}"))?;
        client.find_asset_by_id(merchant.asset).await?;
        let dealer = DealerId { institution: account.institution(), key };
        all.push((dealer, currency(client, merchant.asset), merchant.name, account));
    }
    all.sort();
    let mut rows = Rows::new(&["institution", "dealer", "currency", "merchant", "account", "key"])
        .in_table(&["institution", "dealer", "currency", "merchant"]);
    let mut documents = Vec::new();
    for (dealer, code, name, account) in all {
        let (at, topic) = (institutions.name(dealer.institution), dealer.topic().to_string());
        documents.push(json!({
            "institution": at, "dealer": topic, "currency": code, "merchant": name,
            "account": account, "key": dealer.key,
        }));
        let (account, key) = (account.to_string(), dealer.key.to_string());
        rows.push(cells![at, topic, code, name.as_str(), account, key]);
    }
    print_all_or_one(format, rows, &documents, &["merchant", "account"], wanted)
}
