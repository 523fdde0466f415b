//! `refund`: gives back a payment, or a part of it.

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Result, bail};
use clap::Args;
use tributary_client::market::Offer;
use tributary_client::{Amount, AmountText, AssetId, Client};
use tributary_reports::actions::prepare_refund;

use super::related::Leg;
use super::submission::{Earlier, Prepared, Submission, SubmitOptions};
use crate::accounts::names::{HurriedLabels, Name, find_customer};
use crate::commands::amount;
use crate::exit::{WrongUsage, is_unanswered};
use crate::features::exchange::exchange_back::{self, ExchangeBack, RefundedBefore};
use crate::output::Format;

#[derive(Debug, Args)]
pub struct RefundArguments {
    #[command(flatten)]
    payment: Earlier,
    /// By default all that is not refunded yet. For an exchange, it is in the currency that was received.
    #[arg(allow_hyphen_values = true)]
    amount: Option<AmountText>,
    /// Refund only if the earlier refunds sum to this. With AMOUNT and without --idempotency-key the default is
    /// 0, so that the same command typed twice refunds once.
    #[arg(long, value_name = "AMOUNT")]
    refunded_before: Option<AmountText>,
    /// Give back a transfer or an exchange that this customer has received.
    #[arg(long, value_name = "CUSTOMER")]
    returned_by: Option<Name>,
    /// For an exchange: the quote back, from `tributary quote`. By default the dealers are asked now.
    #[arg(long, value_name = "TEXT", conflicts_with = "amount")]
    quote: Option<Offer>,
    #[command(flatten)]
    options: SubmitOptions,
}

pub async fn run(root: &Path, arguments: &RefundArguments, format: Format) -> Result<ExitCode> {
    let has_quote = arguments.quote.is_some();
    let submission =
        || Submission { has_quote, ..Submission::new(root, &arguments.options, format) };
    let refunded = submission().run(async |client| prepare(client, root, arguments).await).await;
    refunded.or_else(|error| Ok(error.downcast::<RefundedBefore>()?.report().finish(&submission())))
}

async fn prepare(client: &Client, root: &Path, arguments: &RefundArguments) -> Result<Prepared> {
    let RefundArguments { payment, returned_by, options, .. } = arguments;
    let payee = match returned_by {
        Some(name) => Some(find_customer(client, root, name).await?.id),
        None => None,
    };
    let read = async |id, payer| match payee {
        Some(payee) => client.returnable(id, payer, payee).await,
        None => client.refundable(id, payer).await,
    };
    let found = match payment.look_up(client, root, read).await {
        Ok(found) => found,
        Err(error) if is_unanswered(&error) => return Err(error),
        Err(error) => {
            let payer = payment.customer(client, root).await?;
            let exchange = exchange_back::find(client, payment.earlier_id, payer, payee).await?;
            let exchange = exchange.ok_or(error)?;
            let (amount, before) =
                arguments.amounts(client, exchange.exchange.received().asset).await?;
            let back =
                ExchangeBack { exchange, amount, before, quote: arguments.quote.as_ref(), options };
            return Box::pin(back.prepare(client, root)).await;
        }
    };
    if arguments.quote.is_some() {
        bail!(WrongUsage(format!("{} is no exchange: leave out --quote", payment.earlier_id)));
    }
    let paid = found.payment;
    let (amount, before) = arguments.amounts(client, paid.asset).await?;
    let refund = prepare_refund(client, &found, amount, before, (options.key, options.id)).await?;
    let mut labels = HurriedLabels::new(client, root);
    let mut prepared = Prepared::labelled(&mut labels, refund).await;
    let is_whole = prepared.request.payment().amount == paid.amount;
    prepared.rest = (amount.is_none() && is_whole).then(|| found.rest());
    for leg in client.other_legs(&found).await? {
        let (payee, amount) = (labels.of(leg.credit).await, client.money(leg.amount, leg.asset));
        prepared.other_legs.push(Leg { id: leg.id, payee, amount });
    }
    Ok(prepared)
}

impl RefundArguments {
    /// The typed amount, and what the earlier refunds must sum to.
    async fn amounts(
        &self,
        client: &Client,
        asset: AssetId,
    ) -> Result<(Option<Amount>, Option<Amount>)> {
        let before = match &self.refunded_before {
            Some(text) => Some(amount(client, text, asset).await?),
            None => (self.amount.is_some() && self.options.key.is_none()).then_some(Amount::ZERO),
        };
        match &self.amount {
            Some(text) => Ok((Some(amount(client, text, asset).await?), before)),
            None => Ok((None, before)),
        }
    }
}
