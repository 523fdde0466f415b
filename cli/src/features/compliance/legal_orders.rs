//! `legal-orders`: a regulator blocks an account or an amount, seizes money, or lifts a block.

mod account;
pub mod regulators;
mod show;

use std::path::{Path, PathBuf};
use std::pin::pin;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use clap::{Args, Subcommand};
use tokio::time::timeout;
use tributary_client::compliance::{Measure, OrderName, Regulator, RegulatorOrder, SignedOrder};
use tributary_client::{
    AccountClass, AccountName, AmountText, AssetCode, Client, PaymentId, wall_clock,
};
use tributary_types::millis;

use self::account::{AccountArguments, OrderedAccount};
use crate::accounts::names::{self, Name};
use crate::commands::definite;
use crate::exit::{WrongUsage, tell};
use crate::features::records::documents::DocumentOptions;
use crate::output::Format;
use crate::payments::signatures::SignatureOptions;
use crate::times::parse_period;

const SILENT_WAIT_MAX: Duration = Duration::from_secs(5);

#[derive(Debug, Subcommand)]
pub enum OrdersCommand {
    /// Block an account, so that it can neither pay nor be paid. Or block an amount of its money.
    Block {
        #[command(flatten)]
        order: OrderArguments,
        /// Block only this amount: with all its decimals, or in minor units.
        #[arg(long)]
        amount: Option<AmountText>,
        /// The currency of the amount. Only another institution's customer needs it.
        #[arg(long, requires = "amount", value_parser = names::parse_currency)]
        currency: Option<AssetCode>,
    },
    /// Pay an account's money to a merchant of its institution. For a merchant, this waits for its floats.
    Seize {
        #[command(flatten)]
        order: OrderArguments,
        /// With all its decimals, or in minor units.
        amount: AmountText,
        /// The merchant that gets the money.
        #[arg(long, value_name = "MERCHANT")]
        to: Name,
    },
    /// End a block.
    Lift {
        #[command(flatten)]
        order: OrderArguments,
        /// The id of the block.
        block: AccountName,
        /// The regulator of the block, if that is a dismissed one.
        #[arg(long, value_name = "REGULATOR")]
        of: Option<AccountName>,
    },
    /// List the orders about the accounts that you may read, oldest first.
    List(show::ListArguments),
    /// Show one order, and write its proof.
    Show(show::ShowArguments),
}

#[derive(Debug, Args)]
pub struct OrderArguments {
    #[command(flatten)]
    account: AccountArguments,
    /// The order's id, such as the number of the case. An account has each id once, for ever.
    #[arg(long)]
    id: AccountName,
    /// The regulator, if the account's institution has several.
    #[arg(long, value_name = "NAME")]
    regulator: Option<AccountName>,
    #[command(flatten)]
    document: DocumentOptions,
    /// How long there is to sign and submit it. An executed order does not expire.
    #[arg(long, default_value = "7d", value_name = "PERIOD", value_parser = parse_period)]
    valid_for: Duration,
    #[command(flatten)]
    signatures: SignatureOptions,
    /// Also write the proof of its execution to this file.
    #[arg(long, value_name = "FILE")]
    proof: Option<PathBuf>,
}

pub async fn run(
    client: &Client,
    root: &Path,
    command: OrdersCommand,
    format: Format,
) -> Result<()> {
    let arguments = match &command {
        OrdersCommand::List(it) => return show::list(client, root, it, format).await,
        OrdersCommand::Show(it) => return show::one(client, root, it, format).await,
        OrdersCommand::Block { order, .. }
        | OrdersCommand::Seize { order, .. }
        | OrdersCommand::Lift { order, .. } => order,
    };
    let missing = || WrongUsage("name the legal document by --document".to_owned());
    let document = arguments.document.fingerprint()?.ok_or_else(missing)?;
    let account = arguments.account.find(client).await?;
    let regulator = regulator(client, arguments.regulator, &account).await?;
    let name = OrderName { regulator: regulator.name, id: arguments.id };
    let measure = measure(client, &command, &account, regulator.name).await?;
    let executed = show::executed(client, account.id, name).await?;
    // A repetition must be the same order, so it takes the expiry of the first run.
    let expires = arguments.signatures.expiry_of_order()?.or(executed.map(|it| it.order.expires));
    let expires = expires.unwrap_or_else(|| wall_clock().plus_ms(millis(arguments.valid_for)));
    let order = RegulatorOrder { name, account: account.id, measure, document, expires };
    let typed = arguments.account.account.to_string();
    let signed = arguments
        .signatures
        .sign_as_regulator(client, (root, &typed), order, &regulator.signers)
        .await?;
    if let Measure::Seize { amount, .. } = measure
        && account.id.class() == AccountClass::Hf
        && client.access().covers(account.id)
        && executed.is_none()
    {
        ensure!(
            client.compliance().wait_for_floats(account.id, amount).await?,
            "nothing was seized: the merchant's money is in its floats. A block brings it back, so \
             run `legal-orders block` first, and then repeat this command"
        );
    }
    let operation = enforce(client, signed).await?;
    if matches!(order.measure, Measure::BlockAmount(_)) && !order.account.is_user() {
        warn_of_old_rules(client).await;
    }
    if executed.is_some() {
        tell("This order was executed before, and not again.");
    }
    let proof = arguments.proof.as_deref();
    let shown = show::after(client, root, (&order, operation), proof, format).await;
    shown.context("the order is executed, but cannot be shown: repeat the command")
}

async fn warn_of_old_rules(client: &Client) {
    const RULES_THAT_BLOCK_INCOME: u64 = 9;
    let risk = "the merchant can pay out new income before it settles";
    let Ok(Ok(rules)) = timeout(SILENT_WAIT_MAX, client.admin().rules()).await else {
        tell(&format!("warning: not every chain told its rules. Before version 9, {risk}."));
        return;
    };
    let old = rules.iter().filter(|it| it.value.version < RULES_THAT_BLOCK_INCOME);
    let old = old.map(|it| it.chain.to_string()).collect::<Vec<_>>().join(", ");
    if !old.is_empty() {
        tell(&format!("warning: until `rules upgrade` has switched chains {old}, {risk}."));
    }
}

async fn enforce(client: &Client, order: SignedOrder) -> Result<PaymentId> {
    let mut enforced = pin!(client.compliance().enforce(order));
    if let Ok(outcome) = timeout(SILENT_WAIT_MAX, &mut enforced).await {
        return definite(outcome);
    }
    tell(
        "Waiting for the chains to confirm the order. `tributary status` shows whether one is down.",
    );
    definite(enforced.await)
}

async fn regulator(
    client: &Client,
    name: Option<AccountName>,
    account: &OrderedAccount,
) -> Result<Regulator> {
    let mut all = client.compliance().in_force().await?.regulators;
    all.retain(|it| it.supervises(account.id) && name.is_none_or(|name| name == it.name));
    match (&all[..], name) {
        ([one], _) => Ok(one.clone()),
        ([], Some(name)) => bail!("{name} is no regulator of the account's institution"),
        ([], None) => bail!("the account's institution has no regulator: see `regulators appoint`"),
        _ => {
            bail!(WrongUsage("the institution has several regulators: give --regulator".to_owned()))
        }
    }
}

async fn measure(
    client: &Client,
    command: &OrdersCommand,
    account: &OrderedAccount,
    regulator: AccountName,
) -> Result<Measure> {
    Ok(match command {
        OrdersCommand::Block { amount: Some(amount), currency, .. } => {
            let stated = match currency {
                Some(code) => Some(names::asset(client, *code).await?.id),
                None => None,
            };
            let is_same = stated.zip(account.asset).is_none_or(|(one, other)| one == other);
            ensure!(is_same, WrongUsage("the account is in another currency".to_owned()));
            let missing = "this account cannot be read from here: give its --currency";
            let asset = account.asset.or(stated).ok_or_else(|| WrongUsage(missing.to_owned()))?;
            Measure::BlockAmount(crate::commands::amount(client, amount, asset).await?)
        }
        OrdersCommand::Seize { amount, to, .. } => {
            let (to, asset) = account.merchant_beside(client, to).await?;
            Measure::Seize { amount: crate::commands::amount(client, amount, asset).await?, to }
        }
        OrdersCommand::Lift { block, of, .. } => {
            Measure::Lift(OrderName { regulator: of.unwrap_or(regulator), id: *block })
        }
        _ => Measure::Block,
    })
}
