//! `pay`: one payment between two names, a split, or a quote. The modules have other commands that move
//! or reserve money.

mod columns;
mod dry_run;
pub mod hold;
pub mod refund;
pub mod related;
pub(crate) mod report;
pub mod split;
pub(crate) mod submission;
mod submit;
pub mod transaction;
pub mod withdrawal;

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use tributary_client::market::Offer;
use tributary_client::{
    AccountClass, AmountText, AssetCode, AssetId, Client, Done, Leg, Order, PayError, PaymentDraft,
    Request, SPLIT_LEGS_MAX, TimeMs,
};
use tributary_reports::payees::Address;
use tributary_reports::texts::SentTexts;

use self::submission::{Prepared, Submission, SubmitOptions};
use crate::accounts::names::{self, Found, HurriedLabels, ISSUER, Name, Party, PartyType};
use crate::exit::{WrongUsage, tell};
use crate::features::messages::by_address;
use crate::features::messages::by_address::AddressedPayment;
use crate::output::{Format, Rows, print};
use crate::times::parse_time;

#[derive(Debug, Args)]
pub struct PayArguments {
    /// The payer: a name or an id.
    #[arg(required_unless_present = "quote")]
    from: Option<Name>,
    /// The payee: a name, INSTITUTION/MERCHANT, or an id. Or several merchants with their amounts,
    /// paid all or none: shop=9.00,platform=1.00. With --to, the amount stands here.
    #[arg(required_unless_present = "quote")]
    to: Option<String>,
    /// With exactly the currency's decimals (2.50), or in minor units (250).
    #[arg(allow_hyphen_values = true)]
    amount: Option<AmountText>,
    /// Pay an address such as 'bob*bravo', if its institution confirms --name.
    #[arg(long = "to", value_name = "ADDRESS", requires = "name")]
    #[arg(conflicts_with_all = ["amount", "order", "payer_type", "payee_type"])]
    address: Option<Address>,
    /// The name of the party at that address.
    #[arg(long, requires = "address")]
    name: Option<String>,
    /// Pay an exchange from `tributary quote`, in place of payer, payee and amount. A quote pays once.
    ///
    /// If you may try again with a new quote, give each attempt the same --idempotency-key. It expires after 24
    /// hours, or after --keep-key.
    #[arg(long, value_name = "TEXT")]
    #[arg(conflicts_with_all = ["from", "address", "asset", "order", "payer_type", "payee_type"])]
    quote: Option<Offer>,
    /// The currency, if not that of the payer.
    #[arg(long = "currency", alias = "asset", value_name = "CURRENCY")]
    #[arg(value_parser = names::parse_currency)]
    asset: Option<AssetCode>,
    /// What the payer is, if a customer and a merchant have its name.
    #[arg(long, value_name = "TYPE")]
    payer_type: Option<PartyType>,
    /// What the payee is, if a customer and a merchant have its name.
    #[arg(long, value_name = "TYPE")]
    payee_type: Option<PartyType>,
    /// Your order number. With it, the same command is always the same payment.
    #[arg(long, value_name = "NUMBER", requires = "order_time", conflicts_with_all = ["id", "key"])]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    order: Option<String>,
    /// The checkout's stored time, such as 2026-03-01T09:30:00Z. It must be paid within ten minutes.
    ///
    /// Give the same time in every retry. A later first attempt is refused as `expired`.
    #[arg(long, value_name = "TIME", requires = "order", value_parser = parse_time)]
    order_time: Option<TimeMs>,
    /// Raise it only after the status "refused".
    #[arg(long, default_value_t = 1, requires = "order")]
    attempt: u32,
    #[command(flatten)]
    options: SubmitOptions,
}

const SPLIT_RULE: &str = "in a split, a customer pays merchants";

/// A payee and its amount, as typed.
type TypedLeg = (Name, AmountText);

pub async fn run(root: &Path, arguments: &PayArguments, format: Format) -> Result<ExitCode> {
    let PayArguments { address, name, asset, options, .. } = arguments;
    let (from, to) = match (&arguments.quote, &arguments.from, &arguments.to) {
        (Some(offer), ..) => return Box::pin(pay_quote(root, offer, options, format)).await,
        (None, Some(from), Some(to)) => (from, to),
        _ => unreachable!("without --quote, both are required"),
    };
    if let (Some(address), Some(name)) = (address, name) {
        let payment = AddressedPayment { from, address, name, amount: to, asset: *asset, options };
        return Box::pin(by_address::run(root, payment, format)).await;
    }
    let legs = typed_legs(arguments, to).map_err(|error| WrongUsage(format!("{error:#}")))?;
    let submission = Submission {
        order: arguments.order.as_deref(),
        typed: (from.to_string(), to.clone()),
        ..Submission::new(root, options, format)
    };
    submission.run(async |client| prepare(client, root, arguments, from, &legs).await).await
}

async fn pay_quote(
    root: &Path,
    offer: &Offer,
    options: &SubmitOptions,
    format: Format,
) -> Result<ExitCode> {
    let submission = Submission {
        typed: (offer.sent().debit.to_string(), offer.sent().credit.to_string()),
        has_quote: true,
        ..Submission::new(root, options, format)
    };
    let prepare =
        async |client: &Client| Ok(Prepared::of_exchange(client, root, offer.request()).await);
    submission.run(prepare).await
}

/// At least one.
fn typed_legs(arguments: &PayArguments, to: &str) -> Result<Vec<TypedLeg>> {
    if let Some(amount) = &arguments.amount {
        let payee = to.parse::<Name>().map_err(anyhow::Error::msg)?;
        return Ok(vec![(payee, amount.clone())]);
    }
    let leg = |text| typed_leg(text, "`shop 9.00` or `shop=9.00,fee=1.00`");
    let legs: Vec<_> = to.split(',').map(leg).collect::<Result<_>>()?;
    ensure!(legs.len() <= SPLIT_LEGS_MAX, "a split has at most {SPLIT_LEGS_MAX} legs");
    // An order's id contains one payee. The same legs in another sequence would pay again.
    ensure!(
        legs.len() == 1 || arguments.order.is_none(),
        "give a split --idempotency-key instead of --order"
    );
    let types = (arguments.payer_type, arguments.payee_type);
    let is_payment = types.0 != Some(PartyType::Merchant) && types.1 != Some(PartyType::Customer);
    ensure!(legs.len() == 1 || is_payment, SPLIT_RULE);
    Ok(legs)
}

fn typed_leg(text: &str, example: &str) -> Result<TypedLeg> {
    let wrong = || format!("{text:?} lacks its amount: write {example}");
    let (payee, amount) = text.rsplit_once('=').with_context(wrong)?;
    Ok((payee.parse::<Name>().map_err(anyhow::Error::msg)?, amount.parse()?))
}

/// The legs, and the labels of their merchants.
async fn find_legs(
    client: &Client,
    root: &Path,
    typed: &[TypedLeg],
    asset: AssetId,
) -> Result<(Vec<Leg>, Vec<String>)> {
    let (mut legs, mut payees) = (Vec::new(), Vec::new());
    for (to, amount) in typed {
        let merchant = names::merchant_to_pay(client, root, to, asset).await?;
        legs.push(Leg {
            merchant: merchant.id,
            amount: crate::commands::amount(client, amount, asset).await?,
        });
        payees.push(merchant.label);
    }
    Ok((legs, payees))
}

/// After the outer error, nothing was sent.
async fn send_with_texts(
    client: &Client,
    root: &Path,
    request: &Request,
    texts: &SentTexts,
) -> Result<Result<Done, PayError>> {
    super::texts::store(client, root, texts, request).await?;
    let result = Box::pin(client.send(request)).await;
    super::texts::finish(root, texts, request, &result).await;
    Ok(result)
}

/// If stdout fails, the exit code must still be that of the payment.
fn print_after_paying(format: Format, rows: &Rows, document: &serde_json::Value) {
    if let Err(error) = print(format, rows, document) {
        tell(&format!("error: {error:#}"));
    }
}

async fn prepare(
    client: &Client,
    root: &Path,
    arguments: &PayArguments,
    from: &Name,
    legs: &[TypedLeg],
) -> Result<Prepared> {
    let (to, amount) = &legs[0];
    let sides = [
        Party { name: from, wanted: arguments.payer_type, option: "--payer-type" },
        Party { name: to, wanted: arguments.payee_type, option: "--payee-type" },
    ];
    let is_split = legs.len() > 1;
    let (payer, payee, asset) = parties(client, root, &sides, arguments.asset, is_split).await?;
    if !is_split {
        names::tell_of_namesakes(client, &sides, [&payer, &payee]).await?;
    }
    // By the time of a retry, a short name can stand for a new account of this institution.
    let is_foreign = payee.id.institution() != client.institution();
    if arguments.order.is_some() && is_foreign && to.is_short() {
        bail!(WrongUsage(format!("with --order, name the payee in full: {}", payee.label)));
    }
    let amount = crate::commands::amount(client, amount, asset).await?;
    let draft = match arguments.order.as_ref().zip(arguments.order_time) {
        Some((number, time)) => {
            let order = Order::new(number, time, arguments.attempt);
            PaymentDraft::for_order(&order, payer.id, payee.id, amount, asset)
        }
        None => PaymentDraft::between(payer.id, payee.id, amount, asset),
    };
    let mut payees = vec![payee.label];
    if !is_split {
        return Ok(Prepared::new(draft.into(), payer.label, payees));
    }
    let is_payment = (payer.id.class(), payee.id.class()) == (AccountClass::User, AccountClass::Hf);
    ensure!(is_payment, SPLIT_RULE);
    let (further, labels) = find_legs(client, root, &legs[1..], asset).await?;
    payees.extend(labels);
    let request = Request::split(&draft, further);
    Ok(Prepared::new(request, payer.label, payees))
}

/// The payer, the payee and the asset of a payment.
async fn parties(
    client: &Client,
    root: &Path,
    [from, to]: &[Party<'_>; 2],
    currency: Option<AssetCode>,
    is_split: bool,
) -> Result<(Found, Found, AssetId)> {
    // An account of another institution is not read. A chain checks it when it is paid.
    let unread = to.name.foreign_id(client);
    let find_payee = async {
        match unread {
            Some(id) => to.check_id(id).map(|()| None),
            None if is_split => names::find_merchant(client, root, to.name).await.map(Some),
            None => to.find(client, root).await,
        }
    };
    let (payer, payee) = tokio::try_join!(from.find(client, root), find_payee)?;
    let found = payer.as_ref().or(payee.as_ref());
    let Some(account) = found.map(|it| it.id).or(unread) else {
        bail!("{ISSUER} cannot pay itself");
    };
    let asset = match (currency, found) {
        (Some(code), _) => names::asset(client, code).await?.id,
        (None, Some(found)) => found.asset,
        (None, None) => names::find(client, root, to.name).await.context("give --currency")?.asset,
    };
    let payee = match unread {
        Some(id) => {
            let label = HurriedLabels::new(client, root).without_database(id).await;
            Some(Found { id, asset, label })
        }
        None => payee,
    };
    let issuer = client.issuer_of(account, asset);
    let issuer = || Found { id: issuer, asset, label: ISSUER.to_owned() };
    Ok((payer.unwrap_or_else(issuer), payee.unwrap_or_else(issuer), asset))
}
