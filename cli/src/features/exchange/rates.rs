//! `rates`: the prices that the dealers tell now.

use std::cmp::Reverse;

use anyhow::Result;
use clap::Subcommand;
use serde_json::json;
use tributary_client::market::Market;
use tributary_client::{AssetCode, Client};
use tributary_reports::InstitutionNames;

use crate::accounts::names::{asset, parse_currency};
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print};

#[derive(Debug, Subcommand)]
pub enum RatesCommand {
    /// List the rates of all FX providers, best first.
    #[command(visible_alias = "show")]
    List {
        /// Only the prices for which the payer pays this currency.
        #[arg(value_parser = parse_currency)]
        from: Option<AssetCode>,
        /// Only those for which the payee gets this one.
        #[arg(value_parser = parse_currency)]
        to: Option<AssetCode>,
    },
}

pub async fn run(client: &Client, command: &RatesCommand, format: Format) -> Result<()> {
    let RatesCommand::List { from, to } = *command;
    let assets = client.assets().await?;
    for code in from.into_iter().chain(to) {
        asset(client, code).await?;
    }
    let mut book = Market::new(client).book().await?;
    // The first message to an institution can wait for a connection between the routers.
    if !book.silent.is_empty() {
        book = Market::new(client).book().await?;
    }
    let institutions = InstitutionNames::read(client).await?;
    let mut prices: Vec<_> = book.prices().collect();
    prices.retain(|(_, it)| from.is_none_or(|a| a == it.from) && to.is_none_or(|b| b == it.to));
    prices.sort_by_key(|(_, it)| (it.from, it.to, Reverse(it.rate)));
    let mut rows = Rows::new(&["from", "to", "rate", "most", "institution", "dealer"]);
    let (mut documents, mut silent) = (Vec::new(), Vec::new());
    for (dealer, price) in prices {
        let [from, to] =
            [price.from, price.to].map(|code| assets.iter().find(|it| it.code == code));
        // A dealer can tell any currency.
        let Some((from, to)) = from.zip(to) else { continue };
        let (at, topic) = (institutions.name(dealer.institution), dealer.topic().to_string());
        let (rate, most) = (price.rate.decimal((from.scale, to.scale)), price.most);
        documents.push(json!({
            "from": from.code, "to": to.code, "rate": rate, "fraction": price.rate, "most": most,
            "institution": at, "dealer": topic,
        }));
        let most = tributary_client::Money::new(most, to);
        rows.push(cells![from.code.to_string(), to.code.to_string(), rate, most, at, topic]);
    }
    for (dealer, reason) in &book.silent {
        let (at, topic) = (institutions.name(dealer.institution), dealer.topic().to_string());
        tell(&format!("warning: {topic} at {at} tells no prices: {reason}"));
        silent.push(json!({ "institution": at, "dealer": topic, "reason": reason }));
    }
    print(format, &rows, &json!({ "prices": documents, "silent": silent }))?;
    if book.dealers.is_empty() && book.silent.is_empty() {
        tell("There is no dealer: `tributary dealers register` makes one.");
    } else if documents.is_empty() && to.is_some() {
        tell(
            "No dealer has this price. `tributary quote` also tries paths through other currencies.",
        );
    }
    Ok(())
}
