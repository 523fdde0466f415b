//! `refund`: gives back a payment, or a part of it.

use std::path::Path;
use std::process::ExitCode;

use anyhow::Result;
use clap::Args;
use tributary_client::{Amount, AmountText};

use super::submit::{Earlier, Prepared, Submission, SubmitOptions};
use crate::commands::amount;
use crate::output::Format;

#[derive(Debug, Args)]
pub struct RefundArguments {
    #[command(flatten)]
    payment: Earlier,
    /// By default all that is not refunded yet.
    #[arg(allow_hyphen_values = true)]
    amount: Option<AmountText>,
    /// Refund only if the earlier refunds sum to this. With AMOUNT and without --key the default is
    /// 0, so that the same command typed twice refunds once.
    #[arg(long, value_name = "AMOUNT")]
    refunded_before: Option<AmountText>,
    #[command(flatten)]
    options: SubmitOptions,
}

pub async fn run(root: &Path, arguments: &RefundArguments, format: Format) -> Result<ExitCode> {
    let options = &arguments.options;
    let refunded = Submission::new(root, options, format).run(async |client| {
        let customer = arguments.payment.customer(client, root).await?;
        let found = client.refundable(arguments.payment.earlier_id, customer).await?;
        let paid = found.payment;
        let before = match &arguments.refunded_before {
            Some(text) => Some(amount(client, text, paid.asset).await?),
            None => (arguments.amount.is_some() && options.key.is_none()).then_some(Amount::ZERO),
        };
        let accounts = (paid.credit, paid.debit);
        let amount = match &arguments.amount {
            Some(text) => amount(client, text, paid.asset).await?,
            None => {
                options.rest_or_first_amount(client, accounts, found.rest(), paid.amount).await?
            }
        };
        Prepared::labelled(client, root, found.refund(amount, before)).await
    });
    refunded.await
}
