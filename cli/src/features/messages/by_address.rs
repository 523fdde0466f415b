//! `pay --to`: a customer pays an address, once its institution has confirmed the payee's name.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, Error, Result, bail};
use tributary_client::messages::ApprovalQuestion;
use tributary_client::{
    AccountId, AmountText, AssetCode, Client, Key, Payment, PaymentDraft, PaymentId,
};
use tributary_reports::InstitutionNames;
use tributary_reports::payees::{Address, FoundPayee, PayeeError, Search};

use crate::accounts::names::{self, Name};
use crate::commands::amount;
use crate::exit::{OutcomeUnknown, WrongUsage};
use crate::output::Format;
use crate::payments::pay::submission::{Prepared, Submission, SubmitOptions};

pub const NOT_SUBMITTED: &str = "this run submitted nothing";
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
    let payee = find(client, payer.id, (address, name), (options.key, options.id)).await?;
    let draft = PaymentDraft::between(payer.id, payee.account, amount, asset.id);
    if payee.needs_approval && !options.dry_run {
        ask_approval(client, draft.payment(), asset.code).await?;
    }
    Ok(Prepared::new(draft.into(), payer.label, vec![address.to_string()]))
}

/// The account at an address, if it has this name. A retry with a key or id gets its first payee.
pub async fn find(
    client: &Client,
    payer: AccountId,
    (address, name): (&Address, &str),
    (key, id): (Option<Key>, Option<PaymentId>),
) -> Result<FoundPayee> {
    let institution =
        InstitutionNames::read(client).await?.find(&address.institution).map_err(Error::msg)?;
    let question = &address.question(name);
    match (Search { payer, key, id, institution, question }).run(&hurried(client)).await {
        Err(PayeeError::Ask(error)) => Err(error.into()),
        Err(error @ PayeeError::Unconfirmed(..)) => bail!(OutcomeUnknown(error.to_string())),
        found => found.context(NOT_SUBMITTED),
    }
}

/// `payment` has what the payee gets.
pub async fn ask_approval(client: &Client, payment: &Payment, currency: AssetCode) -> Result<()> {
    let Payment { debit: payer, credit: payee, amount, .. } = *payment;
    let question = ApprovalQuestion { payer, payee, amount, currency, document: None };
    hurried(client).messages().ask_approval(&question).await.context(NOT_SUBMITTED)
}

fn hurried(client: &Client) -> Client {
    client.with_deadline(client.deadline().min(ANSWER_WAIT_MAX))
}
