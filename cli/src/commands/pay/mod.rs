//! `pay`: one payment between two names, or a split. The modules have the other commands that move
//! or reserve money.

pub mod hold;
pub mod refund;
mod report;
mod submit;

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use tributary_client::{
    AccountClass, AmountText, AssetCode, AssetId, Client, Instruction, Leg, Order, PaymentDraft,
    SPLIT_LEGS_MAX, TimeMs,
};

pub use self::submit::parse_key_period;

use self::submit::{Prepared, Request, Submission, SubmitOptions};
use crate::exit::WrongUsage;
use crate::names::{self, Found, ISSUER, Name};
use crate::output::Format;
use crate::times::parse_time;

#[derive(Debug, Args)]
pub struct PayArguments {
    /// The payer: a name or an id.
    from: Name,
    /// The payee: a name, INSTITUTION/MERCHANT, or an id. Or several merchants with their amounts,
    /// paid all or none: shop=9.00,platform=1.00.
    to: String,
    /// With exactly the currency's decimals (2.50), or in minor units (250).
    #[arg(allow_hyphen_values = true)]
    amount: Option<AmountText>,
    /// The currency, if not that of the payer.
    #[arg(long, visible_alias = "currency", value_parser = names::parse_currency)]
    asset: Option<AssetCode>,
    /// Your order number. With it, the same command is always the same payment.
    #[arg(long, value_name = "NUMBER", requires = "order_time", conflicts_with_all = ["id", "key"])]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    order: Option<String>,
    /// The time that the order has in your books, never the current time: 2026-03-01T09:30:00Z.
    #[arg(long, value_name = "TIME", requires = "order", value_parser = parse_time)]
    order_time: Option<TimeMs>,
    /// Raise it only after the status "refused".
    #[arg(long, default_value_t = 1, requires = "order")]
    attempt: u32,
    #[command(flatten)]
    options: SubmitOptions,
}

/// A payee and its amount, as typed.
type TypedLeg = (Name, AmountText);

pub async fn run(root: &Path, arguments: &PayArguments, format: Format) -> Result<ExitCode> {
    let legs = typed_legs(arguments).map_err(|error| WrongUsage(format!("{error:#}")))?;
    let submission = Submission {
        is_order: arguments.order.is_some(),
        typed: (arguments.from.to_string(), arguments.to.clone()),
        ..Submission::new(root, &arguments.options, format)
    };
    submission.run(async |client| prepare(client, root, arguments, &legs).await).await
}

/// At least one.
fn typed_legs(arguments: &PayArguments) -> Result<Vec<TypedLeg>> {
    let name = |text: &str| text.parse::<Name>().map_err(anyhow::Error::msg);
    if let Some(amount) = &arguments.amount {
        return Ok(vec![(name(&arguments.to)?, amount.clone())]);
    }
    let leg = |text: &str| {
        let wrong =
            || format!("{text:?} lacks its amount: write `shop 9.00` or `shop=9.00,fee=1.00`");
        let (payee, amount) = text.rsplit_once('=').with_context(wrong)?;
        Ok((name(payee)?, amount.parse()?))
    };
    let legs: Vec<_> = arguments.to.split(',').map(leg).collect::<Result<_>>()?;
    ensure!(legs.len() <= SPLIT_LEGS_MAX, "a split has at most {SPLIT_LEGS_MAX} legs");
    // An order's id contains one payee. The same legs in another sequence would pay again.
    ensure!(legs.len() == 1 || arguments.order.is_none(), "give a split --key instead of --order");
    Ok(legs)
}

async fn prepare(
    client: &Client,
    root: &Path,
    arguments: &PayArguments,
    legs: &[TypedLeg],
) -> Result<Prepared> {
    let (to, amount) = &legs[0];
    let (payer, payee, asset) = parties(client, root, arguments, to).await?;
    if [&payer, &payee].iter().all(|it| it.id.class() == AccountClass::User) {
        names::check_no_merchant(client, to, &payee).await?;
    }
    // By the time of a retry, a short name can stand for a new account of this institution.
    let is_foreign = payee.id.institution() != client.institution();
    if arguments.order.is_some() && is_foreign && to.is_short() {
        bail!(WrongUsage(format!("with --order, name the payee in full: {}", payee.label)));
    }
    let amount = super::amount(client, amount, asset).await?;
    let draft = match arguments.order.as_ref().zip(arguments.order_time) {
        Some((number, time)) => {
            let order = Order::new(number, time, arguments.attempt);
            PaymentDraft::for_order(&order, payer.id, payee.id, amount, asset)
        }
        None => PaymentDraft::between(payer.id, payee.id, amount, asset),
    };
    let (mut further, mut payees) = (Vec::new(), vec![payee.label]);
    if legs.len() == 1 {
        return Ok(Prepared { request: Request::Plain(draft), payer: payer.label, payees });
    }
    let is_payment = (payer.id.class(), payee.id.class()) == (AccountClass::User, AccountClass::Hf);
    ensure!(is_payment, "in a split, a customer pays merchants");
    for (to, amount) in &legs[1..] {
        let merchant = names::find_merchant(client, root, to).await?;
        let amount = super::amount(client, amount, asset).await?;
        further.push(Leg { merchant: merchant.id, amount });
        payees.push(merchant.label);
    }
    let request = Request::WithTerms(Instruction::split(&draft, further));
    Ok(Prepared { request, payer: payer.label, payees })
}

/// The payer, the payee and the asset of a payment.
async fn parties(
    client: &Client,
    root: &Path,
    arguments: &PayArguments,
    to: &Name,
) -> Result<(Found, Found, AssetId)> {
    // A customer of another institution cannot be read. Its chain checks it when it is paid.
    let unread =
        to.id().filter(|id| id.class() == AccountClass::User && !client.access().covers(*id));
    let find = async |name: &Name, is_read: bool| match is_read && !name.is_issuer() {
        true => names::find(client, root, name).await.map(Some),
        false => Ok(None),
    };
    let (payer, payee) = tokio::try_join!(find(&arguments.from, true), find(to, unread.is_none()))?;
    let found = payer.as_ref().or(payee.as_ref());
    let Some(account) = found.map(|it| it.id).or(unread) else {
        bail!("{ISSUER} cannot pay itself");
    };
    let asset = match (arguments.asset, found) {
        (Some(code), _) => names::asset(client, code).await?.id,
        (None, Some(found)) => found.asset,
        (None, None) => names::find(client, root, to).await.context("give --currency")?.asset,
    };
    let payee = payee.or(unread.map(|id| Found { id, asset, label: id.to_string() }));
    let issuer = client.issuer_of(account, asset);
    let issuer = || Found { id: issuer, asset, label: ISSUER.to_owned() };
    Ok((payer.unwrap_or_else(issuer), payee.unwrap_or_else(issuer), asset))
}
