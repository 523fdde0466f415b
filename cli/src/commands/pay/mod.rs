//! `pay`: one payment between two names, within a time limit.

mod report;

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use clap::Args;
use tokio::time::{Instant, timeout_at};
use tributary_client::{
    AmountText, AssetCode, Client, Order, PaymentDraft, PaymentId, Reference, TimeMs,
    new_payment_id,
};

use self::report::Report;
use crate::arguments::parse_timeout;
use crate::connect::connect_within;
use crate::exit::{WrongUsage, is_unanswered};
use crate::names::{self, Found, ISSUER, Name};
use crate::output::Format;
use crate::signals::stop_signal;
use crate::times::parse_time;

#[derive(Debug, Args)]
pub struct PayArguments {
    /// The payer: a name or an id.
    from: Name,
    /// The payee: a name, INSTITUTION/MERCHANT, or an id.
    to: Name,
    /// With exactly the currency's decimals (2.50), or in minor units (250).
    #[arg(allow_hyphen_values = true)]
    amount: AmountText,
    /// The currency, if not that of the payer.
    #[arg(long, visible_alias = "currency", value_parser = names::parse_currency)]
    asset: Option<AssetCode>,
    /// Your own reference, at most 16 bytes.
    #[arg(long)]
    reference: Option<String>,
    /// Payment id (UUIDv7) to use; the same id never pays twice.
    #[arg(long, conflicts_with = "order")]
    id: Option<PaymentId>,
    /// Your order number. With it, the same command is always the same payment.
    #[arg(long, value_name = "NUMBER", requires = "order_time")]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    order: Option<String>,
    /// The time that the order has in your books, never the current time: 2026-03-01T09:30:00Z.
    #[arg(long, value_name = "TIME", requires = "order", value_parser = parse_time)]
    order_time: Option<TimeMs>,
    /// Raise it only after the status "refused".
    #[arg(long, default_value_t = 1, requires = "order")]
    attempt: u32,
    /// How long the whole command may take, such as 5s.
    #[arg(long, default_value = "60s", value_parser = parse_timeout)]
    timeout: Duration,
    /// Exit with 3 instead of 0 if a refund or transfer is still pending.
    #[arg(long)]
    require_final: bool,
}

/// A payment that is ready to be submitted.
struct Prepared {
    client: Client,
    draft: PaymentDraft,
    payer: String,
    payee: String,
}

/// Pays and prints the outcome, also if it is unknown.
pub async fn run(root: &Path, arguments: &PayArguments, format: Format) -> Result<ExitCode> {
    let deadline = Instant::now() + arguments.timeout;
    let stopped = stop_signal()?;
    tokio::pin!(stopped);
    // The id of an order depends on the accounts.
    let id = arguments.order.is_none().then(|| arguments.id.unwrap_or_else(new_payment_id));
    let prepared = tokio::select! {
        prepared = timeout_at(deadline, prepare(root, arguments, id)) => match prepared {
            Ok(Err(error)) if is_unanswered(&error) => Err(format!("{error:#}")),
            Ok(prepared) => Ok(prepared?),
            Err(_) => Err("no answer in time: see `tributary cluster status`".to_owned()),
        },
        () = &mut stopped => Err("interrupted".to_owned()),
    };
    let report = match prepared {
        Err(reason) => Report::not_submitted(arguments, id, reason),
        Ok(prepared) => {
            // If this process is killed, the log still has the id.
            tracing::info!("payment {}", prepared.draft.id());
            let client = prepared.client.with_deadline(deadline - Instant::now());
            tokio::select! {
                result = client.pay_one(&prepared.draft) => Report::of(&prepared, result),
                () = stopped => Report::unknown(&prepared, "interrupted".to_owned()),
            }
        }
    };
    Ok(report.finish(root, arguments, format))
}

async fn prepare(root: &Path, arguments: &PayArguments, id: Option<PaymentId>) -> Result<Prepared> {
    // A little less than all the time, so that a cluster that is down is named as the cause.
    let client = connect_within(root, arguments.timeout * 9 / 10).await?;
    let client = client.with_deadline(arguments.timeout);
    let find = async |name: &Name| match name.is_issuer() {
        true => Ok(None),
        false => names::find(&client, root, name).await.map(Some),
    };
    let (payer, payee) = tokio::try_join!(find(&arguments.from), find(&arguments.to))?;
    let Some(account) = payer.as_ref().or(payee.as_ref()) else {
        bail!("{ISSUER} cannot pay itself");
    };
    let asset = match arguments.asset {
        Some(code) => names::asset(&client, code).await?.id,
        None => account.asset,
    };
    let issuer = client.issuer(asset, client.chain_of(account.id));
    let issuer = || Found { id: issuer, asset, label: ISSUER.to_owned() };
    let (payer, payee) = (payer.unwrap_or_else(issuer), payee.unwrap_or_else(issuer));
    // By the time of a retry, a short name can stand for a new account of this institution.
    let is_foreign = payee.id.institution() != client.institution();
    if arguments.order.is_some() && is_foreign && arguments.to.is_short() {
        bail!(WrongUsage(format!("with --order, name the payee in full: {}", payee.label)));
    }
    let amount = super::amount(&client, &arguments.amount, asset).await?;
    let mut draft = match arguments.order.as_ref().zip(arguments.order_time) {
        Some((number, time)) => {
            let order = Order::new(number, time, arguments.attempt);
            PaymentDraft::for_order(&order, payer.id, payee.id, amount, asset)
        }
        None => PaymentDraft::between(payer.id, payee.id, amount, asset),
    };
    if let Some(text) = &arguments.reference {
        let reference = Reference::from_text(text);
        draft = draft.with_reference(reference.context("the reference is over 16 bytes")?);
    }
    let draft = id.map_or(draft, |id| draft.with_id(id));
    Ok(Prepared { client, draft, payer: payer.label, payee: payee.label })
}
