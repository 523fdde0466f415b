//! The verbs of `customers` and `merchants` that change one: open, freeze, reopen, close, and a merchant's float.

use std::path::Path;

use anyhow::{Context, Result, bail};
use clap::{Args, Subcommand};
use serde_json::json;
use tributary_client::{
    AccountClass, AccountId, AccountName, AccountStatus, Action, AmountText, AssetCode, AssetId,
    Client, FloatPolicy, NewUser, PublicKey, SetFloat, operation,
};
use tributary_database::names::{NewName, name_of_text};
use tributary_reports::Blocked;

use crate::accounts::names::{self, Found, ISSUER, Name, customers, find_customer, find_merchant};
use crate::commands::{amount, apply, currency, definite, word};
use crate::exit::{WrongUsage, tell};
use crate::output::{Format, Rows, cells, print};

#[derive(Debug, Subcommand)]
pub enum AccountChange {
    /// Open a customer's account. Doing it again changes nothing.
    Open {
        #[command(flatten)]
        account: NewAccount,
        /// A public key that must sign every payment from the account.
        #[arg(long, value_name = "KEY")]
        owner: Option<PublicKey>,
        /// Selects the placement rules for this purpose: see `placement list`.
        #[arg(long, value_name = "WORD")]
        purpose: Option<AccountName>,
        /// Keep it on this customer's shard permanently, so that one transaction can use both.
        #[arg(long, value_name = "CUSTOMER", conflicts_with = "purpose")]
        beside: Option<Name>,
    },
    #[command(flatten)]
    Status(StatusCommand),
}

#[derive(Debug, Subcommand)]
pub enum MerchantChange {
    /// Open a merchant. It can be paid when the command ends.
    Open {
        #[command(flatten)]
        account: NewAccount,
        /// Money that stays on each user chain, so that refunds need not wait.
        #[arg(long, default_value = "0", value_name = "AMOUNT")]
        float: AmountText,
        /// A chain with less than this fetches money up to the float.
        #[arg(long, default_value = "0", value_name = "AMOUNT")]
        low_mark: AmountText,
    },
    /// Set the money that stays on each user chain, so that refunds need not wait.
    Float {
        /// The merchant.
        name: Name,
        /// With decimals (50.00), or in minor units (5000).
        amount: AmountText,
        /// A chain with less than this fetches money up to the float.
        #[arg(long, default_value = "0", value_name = "AMOUNT")]
        low_mark: AmountText,
    },
    #[command(flatten)]
    Status(StatusCommand),
}

#[derive(Debug, Subcommand)]
pub enum StatusCommand {
    /// Stop payments from and to it.
    Freeze {
        /// Its name or id.
        name: Name,
    },
    /// End a freeze.
    #[command(alias = "unfreeze")]
    Reopen {
        /// Its name or id.
        name: Name,
    },
    /// Close it. A customer's account must be empty; a merchant can still refund and withdraw.
    ///
    /// You cannot undo it. Only a returned withdrawal reopens a customer's account, as frozen.
    /// A closed lender is still repaid, but its debtors can borrow no more. The view `debts` of
    /// `warehouse sql` lists them.
    Close {
        /// Its name or id.
        name: Name,
    },
}

#[derive(Debug, Args)]
pub struct NewAccount {
    /// Up to 32 ASCII characters without blanks. Any other text names the account by its hash.
    #[arg(value_parser = name_of_text)]
    name: (AccountName, Option<String>),
    /// Its currency, such as GBP. It never changes.
    #[arg(long, alias = "asset", value_parser = names::parse_currency)]
    currency: AssetCode,
}

impl StatusCommand {
    fn parts(self) -> (Name, AccountStatus) {
        match self {
            Self::Freeze { name } => (name, AccountStatus::Frozen),
            Self::Reopen { name } => (name, AccountStatus::Open),
            Self::Close { name } => (name, AccountStatus::Closed),
        }
    }
}

pub async fn accounts<F: Future<Output = Result<()>>>(
    client: &Client,
    root: &Path,
    command: AccountChange,
    set_status: impl FnOnce(AccountId, AccountStatus) -> F,
    format: Format,
) -> Result<()> {
    let reopens = matches!(command, AccountChange::Status(StatusCommand::Reopen { .. }));
    let Found { id, asset, label } = match command {
        AccountChange::Open { account, owner, purpose, beside } => {
            let (name, asset) =
                (account.name.0, check_new(client, &account, AccountClass::User).await?);
            if let Some(purpose) = purpose {
                crate::admin::shape::check_purpose(client, purpose).await?;
            }
            let user = NewUser { name, asset, owner, purpose };
            let id = definite(match beside {
                Some(other) => {
                    let other = find_customer(client, root, &other).await?.id;
                    client.admin().open_beside(user, other).await
                }
                None => client.admin().open_users(&[user]).await.remove(0),
            })?;
            customers::remember(
                client,
                root,
                vec![NewName { display_name: account.name.1, ..NewName::customer(name) }],
            )
            .await;
            Found { id, asset, label: name.to_string() }
        }
        AccountChange::Status(command) => {
            let (name, status) = command.parts();
            let found = find_customer(client, root, &name).await?;
            set_status(found.id, status).await?;
            found
        }
    };
    let account = client.account(id).await.context(DONE)?.context(DONE)?.value;
    let blocked = Blocked::read(client, id).await.context(DONE)?;
    let (status, balance, currency) =
        (blocked.status(account.status), account.balance, currency(client, asset));
    let mut document = json!({
        "name": label, "status": status, "balance": balance, "currency": currency, "account": id,
    });
    let mut rows = Rows::new(&["name", "status", "balance", "currency", "account"])
        .in_table(&["name", "status", "balance", "account"]);
    let status = status_cell(client, status, blocked, asset, format);
    rows.push(cells![label, status, client.money(balance, asset), currency, id.to_string()]);
    blocked.add_to(&mut document);
    print(format, &rows, &document)?;
    if reopens {
        tell_of_orders(client, blocked, asset);
    }
    Ok(())
}

pub async fn merchants<F: Future<Output = Result<()>>>(
    client: &Client,
    root: &Path,
    command: MerchantChange,
    set_status: impl FnOnce(AccountId, AccountStatus) -> F,
    format: Format,
) -> Result<()> {
    let reopens = matches!(command, MerchantChange::Status(StatusCommand::Reopen { .. }));
    let mut opened = None;
    let account = match command {
        MerchantChange::Open { account, float, low_mark } => {
            let (name, asset) =
                (account.name.0, check_new(client, &account, AccountClass::Hf).await?);
            let float = float_policy(client, asset, &float, &low_mark).await?;
            opened = Some(NewName { display_name: account.name.1, ..NewName::merchant(name) });
            let account = client.place_merchant(&name, asset);
            apply(client, client.admin().merchant_opening(&name, asset, float)).await?;
            account
        }
        MerchantChange::Float { name, amount, low_mark } => {
            let Found { id: account, asset, .. } = find_merchant(client, root, &name).await?;
            let float = float_policy(client, asset, &amount, &low_mark).await?;
            apply(client, operation(Action::SetFloat(SetFloat { account, float }))).await?;
            account
        }
        MerchantChange::Status(command) => {
            let (name, status) = command.parts();
            let account = find_merchant(client, root, &name).await?.id;
            set_status(account, status).await?;
            account
        }
    };
    let merchant = client.settled_merchant(account).await.context(DONE)?.context(DONE)?.value;
    if let Some(new) = opened {
        customers::remember(client, root, vec![new]).await;
    }
    let blocked = Blocked::read(client, account).await.context(DONE)?;
    let (asset, float) = (merchant.asset, merchant.float);
    let mut document = json!({
        "name": merchant.name,
        "status": blocked.status(merchant.status),
        "balance": merchant.balance,
        "currency": currency(client, asset),
        "account": account,
        "float": float.target,
        "low_mark": float.low_mark,
    });
    let columns = &["name", "status", "balance", "currency", "account", "float", "low_mark"];
    let mut rows =
        Rows::new(columns).in_table(&["name", "status", "balance", "float", "low_mark", "account"]);
    rows.push(cells![
        merchant.name.as_str(),
        status_cell(client, merchant.status, blocked, asset, format),
        client.money(merchant.balance, asset),
        currency(client, asset),
        account.to_string(),
        client.money(float.target, asset),
        client.money(float.low_mark, asset),
    ]);
    blocked.add_to(&mut document);
    print(format, &rows, &document)?;
    if reopens {
        tell_of_orders(client, blocked, asset);
    }
    Ok(())
}

fn tell_of_orders(client: &Client, Blocked { orders, .. }: Blocked, asset: AssetId) {
    if orders.is_blocked {
        tell("A regulator's order still blocks the account, until it is lifted.");
    } else if !orders.amount.is_zero() {
        tell(&format!("A regulator's order still blocks {}.", client.money(orders.amount, asset)));
    }
}

/// A table names a regulator's block and a debt. Programs get only the three statuses.
pub fn status_cell(
    client: &Client,
    status: AccountStatus,
    blocked: Blocked,
    asset: AssetId,
    format: Format,
) -> String {
    match format {
        Format::Table => blocked.describe(status, client, asset),
        _ => word(blocked.status(status)),
    }
}

pub(super) const DONE: &str = "the change was made, but the account cannot be read";

/// Checks that the name would stand for this account alone. Returns its asset.
async fn check_new(client: &Client, account: &NewAccount, class: AccountClass) -> Result<AssetId> {
    let name = &account.name.0;
    if name.as_str() == ISSUER {
        bail!("{ISSUER} stands for the account by which money enters: choose another name");
    }
    if name.as_str().contains('/') {
        bail!("{name} could be taken for INSTITUTION/MERCHANT: choose a name without a slash");
    }
    let (other, what) = match class {
        AccountClass::User => (AccountClass::Hf, "merchant"),
        _ => (AccountClass::User, "customer"),
    };
    if names::own(client, other, name).await?.is_some() {
        bail!("{name} is a {what} already: choose another name");
    }
    let asset = names::asset(client, account.currency).await?.id;
    // A chain answers `committed` for an account that exists, even a closed one.
    let status = match class {
        AccountClass::User => {
            client.placed_account(client.place_user(name, asset)).await?.map(|it| it.value.status)
        }
        _ => client
            .settled_merchant(client.place_merchant(name, asset))
            .await?
            .map(|it| it.value.status),
    };
    match status {
        Some(AccountStatus::Frozen) => bail!("{name} exists and is frozen: `reopen` ends that"),
        Some(AccountStatus::Closed) => bail!("{name} exists and is closed: choose another name"),
        Some(AccountStatus::Open) | None => Ok(asset),
    }
}

async fn float_policy(
    client: &Client,
    asset: AssetId,
    target: &AmountText,
    low_mark: &AmountText,
) -> Result<FloatPolicy> {
    let target = amount(client, target, asset).await?;
    let low_mark = amount(client, low_mark, asset).await?;
    if low_mark > target {
        let (low_mark, target) = (client.money(low_mark, asset), client.money(target, asset));
        bail!(WrongUsage(format!("--low-mark {low_mark} is above the float of {target}")));
    }
    Ok(FloatPolicy { target, low_mark })
}
