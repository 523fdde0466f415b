//! `credit`: sets an account's credit line, or writes off its debt.

use std::path::Path;

use anyhow::{Context as _, Result};
use clap::Subcommand;
use serde_json::json;
use tributary_client::{
    Amount, AmountText, Client, CreditChange, CreditTerms, OutcomeCode, WriteOff,
};

use super::manage::DONE;
use super::names::{Found, HurriedLabels, Name, find_merchant, find_party};
use crate::commands::{amount, currency, definite};
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print};

const COLUMNS: &[&str] = &["account", "lender", "limit", "debt", "written_off", "currency"];
const ANOTHER: &str = "For another write-off, add: --written-off-before";

#[derive(Debug, Subcommand)]
pub enum CreditCommand {
    /// Set how much an account may owe. Only legs that ask for credit use it, and later income repays it.
    Set {
        /// The customer or merchant that borrows.
        name: Name,
        /// The merchant that pays the loans and gets the repayments.
        #[arg(long, value_name = "MERCHANT")]
        lender: Name,
        /// The highest debt. 0 stops new loans.
        #[arg(long, value_name = "AMOUNT")]
        limit: AmountText,
    },
    /// Lower a debt without moving money. The lender bears the loss.
    WriteOff {
        /// The customer or merchant that owes.
        name: Name,
        /// With decimals (3.00), or in minor units (300).
        amount: AmountText,
        /// Earlier write-offs must sum to this, so the same command typed twice writes off once.
        #[arg(long, default_value = "0", value_name = "AMOUNT")]
        written_off_before: AmountText,
    },
}

pub async fn run(
    client: &Client,
    root: &Path,
    command: CreditCommand,
    format: Format,
) -> Result<()> {
    let (CreditCommand::Set { name, .. } | CreditCommand::WriteOff { name, .. }) = &command;
    let Found { id, asset, label } = find_party(client, root, name).await?;
    let change = match &command {
        CreditCommand::Set { lender, limit, .. } => CreditChange::Set(CreditTerms {
            lender: find_merchant(client, root, lender).await?.id,
            limit: amount(client, limit, asset).await?,
        }),
        CreditCommand::WriteOff { amount: text, written_off_before, .. } => {
            CreditChange::WriteOff(WriteOff {
                amount: amount(client, text, asset).await?,
                written_off_before: amount(client, written_off_before, asset).await?,
            })
        }
    };
    let before = client.credit_line(id).await?.map_or(Amount::ZERO, |it| it.value.written_off);
    let is_stale = matches!(change, CreditChange::WriteOff(it) if it.written_off_before != before);
    let explain = |code| {
        let sum = client.money(before, asset);
        (is_stale && code == OutcomeCode::RefundedTotalDiffers)
            .then(|| format!("{sum} is written off so far. {ANOTHER} {}", sum.decimal()))
    };
    definite(client.admin().change_credit(id, change).await.map_err(|it| it.explained(explain)))?;
    let (lender, sums) = match (client.credit_line(id).await.context(DONE)?, change) {
        // A limit of zero removes a line that has never lent.
        (None, CreditChange::Set(terms)) => (terms.lender, [Amount::ZERO; 3]),
        (line, _) => {
            let line = line.context(DONE)?.value;
            (line.lender, [line.limit, line.debt, line.written_off])
        }
    };
    let (lender, code) =
        (HurriedLabels::new(client, root).of(lender).await, currency(client, asset));
    let document = json!({
        "account": label, "lender": lender, "limit": sums[0], "debt": sums[1],
        "written_off": sums[2], "currency": code,
    });
    let [limit, debt, written_off] = sums.map(|it| client.money(it, asset));
    let mut rows = Rows::new(COLUMNS).in_table(&COLUMNS[..5]);
    rows.push(cells![label, lender, limit, debt, written_off.clone(), code]);
    print(format, &rows, &document)?;
    if let CreditChange::WriteOff(wanted) = change {
        if wanted.written_off_before < before {
            tell("It was written off before, and was not written off again.");
        }
        if !sums[1].is_zero() {
            tell(&format!("{ANOTHER} {}", written_off.decimal()));
        }
    }
    Ok(())
}
