//! `transactions`: books several legs all or none, shows them, or reverses them.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context as _, Result, bail};
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use tributary_client::{
    AccountId, AccountName, Amount, AmountText, BookedLeg, BookedTransaction, Client, Funding,
    LegChoice, NewReversal, Payment, PaymentId, Request, ReversalError, TransactionLeg,
};

use super::submission::{Prepared, Submission, SubmitOptions};
use crate::accounts::names::{HurriedLabels, Name, find_party};
use crate::commands::{self, currency};
use crate::connect::connect;
use crate::exit::{WrongUsage, is_unanswered, tell};
use crate::output::{Format, Rows, cells, print};
use crate::times::iso;

const COLUMNS: &[&str] = &["label", "payer", "payee", "amount", "reversed", "id", "currency"];

#[derive(Debug, Subcommand)]
pub enum TransactionCommand {
    /// Book up to 64 legs in their order, all or none. Exit codes as for `pay`.
    Create {
        /// Its customer, or one of its merchants if it has no customer. The idempotency key belongs to this account.
        account: Name,
        /// One leg. Append ",credit" to allow a loan, or ",hold=ID" to pay from a hold.
        ///
        /// Give an account with a comma in its name by its id.
        #[arg(long = "leg", value_name = "LABEL,PAYER,PAYEE,AMOUNT", required = true)]
        #[arg(value_parser = parse_leg)]
        legs: Vec<TypedLeg>,
        #[command(flatten)]
        options: SubmitOptions,
    },
    /// Show the legs, loans and fees, and what is reversed or refunded of each leg.
    Show(Original),
    /// Give back all that is left, or chosen legs, all or none. Exit codes as for `pay`.
    Reverse {
        #[command(flatten)]
        original: Original,
        /// Only the legs with this label or id. Append ",AMOUNT" for a part of one leg.
        ///
        /// Each command with an amount is a new reversal unless it has --idempotency-key or --id.
        #[arg(long = "leg", value_name = "LABEL|ID", value_parser = parse_choice)]
        legs: Vec<TypedChoice>,
        /// An account that lacks the money borrows it on its credit line.
        #[arg(long)]
        credit: bool,
        #[command(flatten)]
        options: SubmitOptions,
    },
}

#[derive(Debug, Args)]
pub struct Original {
    /// The id of a transaction, split, capture, payment, payout, transfer or top-up.
    #[arg(value_name = "ID")]
    original_id: PaymentId,
    /// The payer of the payment with that id. Needed only if several have used the id.
    #[arg(long)]
    payer: Option<Name>,
}

#[derive(Debug, Clone)]
pub struct TypedLeg {
    label: AccountName,
    payer: Name,
    payee: Name,
    amount: AmountText,
    funding: Funding,
}

type TypedChoice = (LegChoice, Option<AmountText>);

/// What a transaction has booked, as `show` and the report of a submission print it.
pub struct ShownLegs {
    pub rows: Rows,
    pub documents: Vec<Value>,
}

pub async fn run(root: &Path, command: &TransactionCommand, format: Format) -> Result<ExitCode> {
    match command {
        TransactionCommand::Create { account, legs, options } => {
            let prepare = async |client: &Client| create(client, root, account, legs).await;
            Box::pin(Submission::new(root, options, format).run(prepare)).await
        }
        TransactionCommand::Reverse { original, legs, credit, options } => {
            let (key, id) = (options.key, options.id);
            let wanted = NewReversal { legs: Vec::new(), on_credit: *credit, key, id };
            let prepare =
                async |client: &Client| reverse(client, root, original, legs, wanted).await;
            Box::pin(Submission::new(root, options, format).run(prepare)).await
        }
        TransactionCommand::Show(it) => show(root, it, format).await.map(|()| ExitCode::SUCCESS),
    }
}

fn parse_leg(text: &str) -> Result<TypedLeg> {
    let parts: Vec<_> = text.splitn(5, ',').collect();
    let [label, payer, payee, amount, ..] = parts[..] else {
        bail!("write a leg like tip,ann,dan,2.00");
    };
    let funding = match parts.get(4).copied() {
        None => Funding::Balance,
        Some("credit") => Funding::Credit,
        Some(other) => {
            let id = other
                .strip_prefix("hold=")
                .context("only credit or hold=ID may follow the amount")?;
            Funding::Hold(id.parse()?)
        }
    };
    let [payer, payee] = [payer, payee].map(|it| it.parse::<Name>().map_err(anyhow::Error::msg));
    Ok(TypedLeg {
        label: label.parse()?,
        payer: payer?,
        payee: payee?,
        amount: amount.parse()?,
        funding,
    })
}

fn parse_choice(text: &str) -> Result<TypedChoice> {
    let (leg, amount) = text.split_once(',').map_or((text, None), |it| (it.0, Some(it.1)));
    let choice = match leg.parse() {
        Ok(id) => LegChoice::Id(id),
        Err(_) => LegChoice::Label(leg.parse()?),
    };
    Ok((choice, amount.map(str::parse::<AmountText>).transpose()?))
}

async fn create(
    client: &Client,
    root: &Path,
    account: &Name,
    typed: &[TypedLeg],
) -> Result<Prepared> {
    let (mut ids, mut asset) = (BTreeMap::new(), None);
    for name in [account].into_iter().chain(typed.iter().flat_map(|it| [&it.payer, &it.payee])) {
        if name.is_issuer()
            && find_party(client, root, name).await.is_err_and(|it| !is_unanswered(&it))
        {
            let reason = "the issuer cannot be in a transaction: top up or withdraw separately";
            bail!(WrongUsage(reason.to_owned()));
        }
        // An account of another institution is not read. The chain checks it.
        let id = match ids.get(&name.to_string()).copied().or(name.foreign_id(client)) {
            Some(id) => id,
            None => {
                let found = find_party(client, root, name).await?;
                asset = asset.or(Some(found.asset));
                found.id
            }
        };
        ids.insert(name.to_string(), id);
    }
    let asset = asset.context("none of these accounts is at your institution")?;
    let (id_of, mut legs) = (|name: &Name| ids[&name.to_string()], Vec::new());
    for leg in typed {
        let (payer, payee) = (id_of(&leg.payer), id_of(&leg.payee));
        let amount = commands::amount(client, &leg.amount, asset).await?;
        legs.push(TransactionLeg { label: leg.label, payer, payee, amount, funding: leg.funding });
    }
    let request = Request::transaction(id_of(account), asset, legs);
    let request = request.map_err(|error| WrongUsage(error.to_string()))?;
    let names: BTreeMap<_, _> = ids.iter().map(|(name, id)| (*id, name)).collect();
    let payees = request.legs().map(|leg| names[&leg.credit].clone()).collect();
    Ok(Prepared::new(request, account.to_string(), payees))
}

async fn reverse(
    client: &Client,
    root: &Path,
    original: &Original,
    typed: &[TypedChoice],
    mut wanted: NewReversal,
) -> Result<Prepared> {
    let (payer, found) = original.find(client, root).await?;
    let first = found.legs.first().context("this certificate may read none of its legs")?.payment;
    for (choice, text) in typed {
        let amount = match text {
            Some(text) => Some(commands::amount(client, text, first.asset).await?),
            None => None,
        };
        wanted.legs.push((*choice, amount));
    }
    let request = match Box::pin(client.reversal(original.original_id, payer, &wanted)).await {
        Ok(request) => request,
        Err(ReversalError::Invalid(reason)) => bail!(WrongUsage(reason)),
        Err(ReversalError::Lookup(error)) => return Err(error.into()),
    };
    let (mut labels, mut payees) = (HurriedLabels::new(client, root), Vec::new());
    for leg in request.legs() {
        payees.push(labels.without_database(leg.credit).await);
    }
    let account = labels.without_database(Prepared::payer_of(&request)).await;
    Ok(Prepared::new(request, account, payees))
}

async fn show(root: &Path, original: &Original, format: Format) -> Result<()> {
    let client = &connect(root).await?;
    let (_, found) = original.find(client, root).await?;
    if !found.is_complete {
        tell("warning: it has further legs, which this certificate may not read.");
    }
    let sums = client.reversed_sums(&found).await?;
    let ShownLegs { rows, documents } = ShownLegs::of(client, root, &found, &sums).await;
    let document = json!({
        "id": found.id, "account": found.account, "time": iso(found.time),
        "is_complete": found.is_complete, "legs": documents,
    });
    print(format, &rows, &document)
}

impl Original {
    /// Also returns the account of `--payer`.
    async fn find(
        &self,
        client: &Client,
        root: &Path,
    ) -> Result<(Option<AccountId>, BookedTransaction)> {
        let payer = match &self.payer {
            Some(name) if name.id().is_none() => Some(find_party(client, root, name).await?.id),
            given => given.as_ref().and_then(Name::id),
        };
        Ok((payer, Box::pin(client.find_transaction(self.original_id, payer)).await?.1))
    }
}

impl ShownLegs {
    /// `sums` has what is reversed of each leg, or is empty if that was not read.
    pub async fn of(
        client: &Client,
        root: &Path,
        found: &BookedTransaction,
        sums: &[Option<Amount>],
    ) -> Self {
        let in_table: &[&str] = if sums.is_empty() {
            &["label", "payer", "payee", "amount", "id"]
        } else {
            &COLUMNS[..6]
        };
        let (mut rows, mut documents) = (Rows::new(COLUMNS).in_table(in_table), Vec::new());
        let mut labels = HurriedLabels::new(client, root);
        for (index, BookedLeg { payment, role, .. }) in found.legs.iter().enumerate() {
            let Payment { id, debit, credit, amount, asset, .. } = *payment;
            let label = role.label();
            let (payer, payee) = (labels.of(debit).await, labels.of(credit).await);
            let (reversed, code) = (sums.get(index).copied().flatten(), currency(client, asset));
            documents.push(json!({
                "label": label, "payer": payer, "payee": payee, "amount": amount,
                "reversed": reversed, "id": id, "currency": code,
            }));
            let money = |it: Amount| client.money(it, asset);
            rows.push(cells![
                label,
                payer,
                payee,
                money(amount),
                reversed.map(money),
                id.to_string(),
                code
            ]);
        }
        Self { rows, documents }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leg_has_one_amount_and_at_most_one_funding() {
        let id = tributary_client::new_payment_id();
        let funding =
            |rest: &str| parse_leg(&format!("tip,ann,dan{rest}")).ok().map(|it| it.funding);
        assert_eq!(funding(",2.00"), Some(Funding::Balance));
        assert_eq!(funding(",2.00,credit"), Some(Funding::Credit));
        assert_eq!(funding(&format!(",2.00,hold={id}")), Some(Funding::Hold(id)));
        for wrong in ["", ",2,00", ",credit", &format!(",2.00,credit,hold={id}")] {
            assert_eq!(funding(wrong), None, "{wrong}");
        }
        assert!(matches!(parse_choice("tip"), Ok((LegChoice::Label(_), None))));
        assert!(matches!(parse_choice(&format!("{id},0.50")), Ok((LegChoice::Id(_), Some(_)))));
    }
}
