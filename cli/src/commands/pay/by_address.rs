//! `pay --to`: a customer pays an address, once its institution has confirmed the payee's name.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, Error, Result, bail};
use tributary_client::messages::ApprovalQuestion;
use tributary_client::{AmountText, AssetCode, Client, PaymentDraft};
use tributary_reports::InstitutionNames;
use tributary_reports::payees::{Address, PayeeError, Search};

use super::submission::{Prepared, Submission, SubmitOptions};
use crate::commands::amount;
use crate::exit::{OutcomeUnknown, WrongUsage};
use crate::names::{self, Name};
use crate::output::Format;

const NOT_SUBMITTED: &str = "this run submitted nothing";
/// For each answer of the payee's institution.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(20);

pub struct AddressedPayment<'a> {
    pub from: &'a Name,
    pub address: &'a Address,
    pub name: &'a str,
    pub amount: &'a str,
    pub asset: Option<AssetCode>,
    pub options: &'a SubmitOptions,
}

pub async fn run(root: &Path, payment: AddressedPayment<'_>, format: Format) -> Result<ExitCode> {
    let typed: AmountText =
        payment.amount.parse().map_err(|error| WrongUsage(format!("with --to, {error}")))?;
    let submission = Submission {
        typed: (payment.from.to_string(), payment.address.to_string()),
        ..Submission::new(root, payment.options, format)
    };
    submission.run(async |client| prepare(client, root, &payment, &typed).await).await
}

async fn prepare(
    client: &Client,
    root: &Path,
    payment: &AddressedPayment<'_>,
    typed: &AmountText,
) -> Result<Prepared> {
    let AddressedPayment { from, address, name, asset, options, .. } = *payment;
    let payer = names::paying_customer(client, root, from).await?;
    let asset = match asset {
        Some(code) => names::asset(client, code).await?,
        None => {
            client.find_asset_by_id(payer.asset).await?.context("the payer's asset is unknown")?
        }
    };
    let amount = amount(client, typed, asset.id).await?;
    let institution =
        InstitutionNames::read(client).await?.find(&address.institution).map_err(Error::msg)?;
    let (key, id, question) = (options.key, options.id, &address.question(name));
    let hurried = client.with_deadline(client.deadline().min(ANSWER_WAIT_MAX));
    let payee =
        match (Search { payer: payer.id, key, id, institution, question }).run(&hurried).await {
            Err(PayeeError::Ask(error)) => return Err(error.into()),
            Err(error @ PayeeError::Unconfirmed(..)) => bail!(OutcomeUnknown(error.to_string())),
            found => found.context(NOT_SUBMITTED)?,
        };
    if payee.needs_approval && !options.dry_run {
        let (payer, payee, currency) = (payer.id, payee.account, asset.code);
        let question = ApprovalQuestion { payer, payee, amount, currency, document: None };
        hurried.messages().ask_approval(&question).await.context(NOT_SUBMITTED)?;
    }
    let draft = PaymentDraft::between(payer.id, payee.account, amount, asset.id);
    Ok(Prepared::new(draft.into(), payer.label, vec![address.to_string()]))
}
