//! `refund`: gives back a payment, or a part of it.

use std::path::Path;
use std::process::ExitCode;

use anyhow::Result;
use clap::Args;
use tributary_client::{Amount, AmountText};

use super::related::Leg;
use super::submission::{Earlier, Prepared, Submission, SubmitOptions};
use crate::commands::amount;
use crate::names::{HurriedLabels, Name, find_customer};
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
    /// Give back a transfer that this customer has received.
    #[arg(long, value_name = "CUSTOMER")]
    returned_by: Option<Name>,
    #[command(flatten)]
    options: SubmitOptions,
}

pub async fn run(root: &Path, arguments: &RefundArguments, format: Format) -> Result<ExitCode> {
    let options = &arguments.options;
    let refunded = Submission::new(root, options, format).run(async |client| {
        let found = match &arguments.returned_by {
            Some(name) => {
                let payee = find_customer(client, root, name).await?.id;
                let read = async |id, payer| client.returnable(id, payer, payee).await;
                arguments.payment.look_up(client, root, read).await?
            }
            None => {
                let read = async |id, customer| client.refundable(id, customer).await;
                arguments.payment.look_up(client, root, read).await?
            }
        };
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
        let mut labels = HurriedLabels::new(client, root);
        let mut prepared = Prepared::labelled(&mut labels, found.refund(amount, before)).await;
        for leg in client.other_legs(&found).await? {
            let (payee, amount) =
                (labels.of(leg.credit).await, client.money(leg.amount, leg.asset));
            prepared.other_legs.push(Leg { id: leg.id, payee, amount });
        }
        Ok(prepared)
    });
    refunded.await
}
