//! `quote`: firm quotes from a payer to a payee in another currency. It moves no money.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Error, Result, bail, ensure};
use clap::{ArgGroup, Args};
use serde_json::json;
use tokio::time::{Instant, sleep};
use tributary_client::market::{Market, Offer, QuoteError, QuoteRequest, Wanted};
use tributary_client::{AccountId, AmountText, AssetCode, Client};
use tributary_reports::ISSUER;
use tributary_reports::payees::Address;

use super::amounts::{Amounts, ExchangeLeg, learn_assets};
use crate::accounts::names::{self, Found, HurriedLabels, Name, Party, PartyType};
use crate::commands::{amount, asset_entry};
use crate::exit::{WrongUsage, tell};
use crate::features::messages::by_address;
use crate::output::{Format, Rows, cells, print, print_line};
use crate::times::{iso, parse_duration};

const ASK_AGAIN_AFTER: Duration = Duration::from_millis(250);
const COLUMNS: &[&str] = &[
    "quote",
    "payer",
    "payee",
    "expires",
    "sent",
    "sent_currency",
    "received",
    "received_currency",
    "rate",
];

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("fixed").required(true))]
pub struct QuoteArguments {
    /// A name or an id.
    payer: Name,
    /// A name, INSTITUTION/MERCHANT, or an id. With --name, an address such as 'bob*bravo'.
    payee: String,
    /// The payer pays this, in its currency.
    #[arg(long, value_name = "AMOUNT", group = "fixed")]
    send: Option<AmountText>,
    /// The payee gets this, in its currency.
    #[arg(long, value_name = "AMOUNT", group = "fixed")]
    receive: Option<AmountText>,
    /// The name of the party at the address, which its institution must confirm.
    #[arg(long, conflicts_with = "payee_type")]
    name: Option<String>,
    /// The payee's currency. It is needed for another institution's customer, unless the check of --name tells it.
    #[arg(long, value_parser = names::parse_currency)]
    currency: Option<AssetCode>,
    /// What the payer is, if a customer and a merchant have its name.
    #[arg(long, value_name = "TYPE")]
    payer_type: Option<PartyType>,
    /// What the payee is, if a customer and a merchant have its name.
    #[arg(long, value_name = "TYPE")]
    payee_type: Option<PartyType>,
    /// How long to ask again while there is no path and some dealer gives no answer or price.
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = parse_duration)]
    wait: Duration,
}

struct Payee {
    account: AccountId,
    label: String,
    /// `None` if its institution has not told it.
    currency: Option<AssetCode>,
    needs_approval: bool,
}

pub async fn run(
    client: &Client,
    root: &Path,
    arguments: &QuoteArguments,
    format: Format,
) -> Result<()> {
    let side =
        Party { name: &arguments.payer, wanted: arguments.payer_type, option: "--payer-type" };
    let payer = find_party(client, root, &side).await?;
    let is_own = client.access().covers(payer.id);
    ensure!(is_own, "{} is not yours to pay from", payer.label);
    let payee = find_payee(client, root, arguments, &payer).await?;
    let to = match (payee.currency, arguments.currency) {
        (Some(known), Some(given)) if known != given => {
            bail!("{} is in {known}, and not in {given}", payee.label)
        }
        (Some(code), _) | (None, Some(code)) => names::asset(client, code).await?,
        (None, None) => {
            bail!(WrongUsage(format!("give the currency of {} by --currency", payee.label)))
        }
    };
    let wanted = match (&arguments.send, &arguments.receive) {
        (Some(text), _) => Wanted::Send(amount(client, text, payer.asset).await?),
        (None, Some(text)) => Wanted::Receive(amount(client, text, to.id).await?),
        (None, None) => unreachable!("the group demands one"),
    };
    let from = asset_entry(client, payer.asset).await?.code;
    let request = QuoteRequest { payer: payer.id, payee: payee.account, from, to: to.code, wanted };
    let offer = ask_dealers(client, &request, arguments.wait).await?;
    if payee.needs_approval {
        by_address::ask_approval(client, &offer.received(), to.code).await?;
    }
    show(client, root, &offer, [&payer.label, &payee.label], format).await
}

/// A dealer or a router that restarts is back within seconds.
pub async fn ask_dealers(client: &Client, request: &QuoteRequest, wait: Duration) -> Result<Offer> {
    let last_try = Instant::now() + wait;
    loop {
        match Market::new(client).quote(request).await {
            Err(QuoteError::NoPath { reasons, .. })
                if !reasons.is_empty() && Instant::now() < last_try =>
            {
                sleep(ASK_AGAIN_AFTER).await;
            }
            Err(QuoteError::Ask(error)) => return Err(error.into()),
            answer => return Ok(answer?),
        }
    }
}

async fn find_party(client: &Client, root: &Path, party: &Party<'_>) -> Result<Found> {
    let found = party.find(client, root).await?;
    found.ok_or_else(|| WrongUsage(format!("{ISSUER} takes no part in an exchange")).into())
}

async fn find_payee(
    client: &Client,
    root: &Path,
    arguments: &QuoteArguments,
    payer: &Found,
) -> Result<Payee> {
    let typed = &arguments.payee;
    if let Some(name) = &arguments.name {
        let address: Address = typed.parse().map_err(WrongUsage)?;
        let found = by_address::find(client, payer.id, (&address, name), (None, None)).await?;
        let (account, currency) = (found.account, found.currency);
        let needs_approval = found.needs_approval;
        return Ok(Payee { account, label: address.to_string(), currency, needs_approval });
    }
    let name: Name = typed.parse().map_err(WrongUsage)?;
    let side = Party { name: &name, wanted: arguments.payee_type, option: "--payee-type" };
    if let Some(account) = name.foreign_id(client).filter(|it| it.is_user()) {
        side.check_id(account)?;
        return Ok(Payee { account, label: typed.clone(), currency: None, needs_approval: false });
    }
    let found = find_party(client, root, &side).await;
    let found = found.map_err(|error: Error| match typed.parse::<Address>() {
        Ok(_) => error.context("an address needs --name"),
        Err(_) => error,
    })?;
    let of_payer =
        Party { name: &arguments.payer, wanted: arguments.payer_type, option: "--payer-type" };
    names::tell_of_namesakes(client, &[of_payer, side], [payer, &found]).await?;
    let currency = Some(asset_entry(client, found.asset).await?.code);
    Ok(Payee { account: found.id, label: found.label, currency, needs_approval: false })
}

/// In place of a table, stdout has the quote alone, so that a shell can keep it.
async fn show(
    client: &Client,
    root: &Path,
    offer: &Offer,
    [payer, payee]: [&str; 2],
    format: Format,
) -> Result<()> {
    let (payments, mut labels) =
        (offer.request().exchange_legs(), HurriedLabels::new(client, root));
    learn_assets(client, &payments).await;
    let mut legs = Vec::new();
    for leg in &payments {
        legs.push(ExchangeLeg::labelled(client, &mut labels, leg).await);
    }
    payee.clone_into(&mut legs.last_mut().context("a quote has legs")?.payee);
    let amounts = Amounts::of_ends(client, &offer.sent(), &offer.received());
    let (text, expires) = (offer.to_string(), iso(offer.expires()));
    if format == Format::Table {
        tell(&amounts.sentence(payer, payee));
        legs.iter().for_each(|leg| tell(&format!("   {}", leg.words())));
        tell(&format!("`tributary pay --quote` pays it until {expires}."));
        return print_line!("{text}");
    }
    let mut document = amounts.json();
    for (field, value) in
        [("quote", &*text), ("payer", payer), ("payee", payee), ("expires", &expires)]
    {
        document[field] = json!(value);
    }
    document["legs"] = legs.iter().map(ExchangeLeg::json).collect();
    let (mut rows, mut row) = (Rows::new(COLUMNS), cells![text, payer, payee, expires]);
    row.extend(Amounts::cells(Some(&amounts)));
    rows.push(row);
    print(format, &rows, &document)
}
