//! `statement`: a merchant's opening balance, movements and closing balance for a period.
//!
//! Each movement is written when it is read, so a statement can have any length. Its end is written
//! only if the movements lead from the opening to the closing balance.

mod camt;
mod line;
mod plain;

use std::io::{self, BufWriter};
use std::ops::Range;
use std::path::Path;

use anyhow::Result;
use clap::Args;
use tributary_client::{
    AccountId, AssetEntry, Balance, BlockHeight, ChainId, Client, MerchantTotals, Money, TimeMs,
    wall_clock,
};

pub use self::line::Line;
use crate::names::{Labels, Name, find_merchant};
use crate::output::{Format, stdout_error};
use crate::times::Period;

#[derive(Debug, Args)]
pub struct StatementArguments {
    /// The merchant: its name, INSTITUTION/NAME, or its id.
    name: Name,
    #[command(flatten)]
    period: Period,
}

/// All of a statement but its movements.
struct Summary {
    name: String,
    account: AccountId,
    asset: AssetEntry,
    period: Range<TimeMs>,
    /// The block of the HF chain from which the balances are computed.
    chain: ChainId,
    height: BlockHeight,
    opening: Balance,
    closing: Balance,
    totals: MerchantTotals,
    count: u64,
}

impl Summary {
    fn money(&self, minor: Balance) -> Money {
        Money::new(minor, &self.asset)
    }
}

/// One format of a statement.
trait Writer {
    fn begin(&mut self, summary: &Summary) -> io::Result<()>;
    /// `balance` is the one after the movement.
    fn movement(&mut self, summary: &Summary, line: &Line, balance: Balance) -> io::Result<()>;
    fn end(&mut self, summary: &Summary) -> io::Result<()>;
}

pub async fn run(
    client: &Client,
    root: &Path,
    arguments: &StatementArguments,
    format: Format,
) -> Result<()> {
    let period = arguments.period.range()?;
    let merchant = find_merchant(client, root, &arguments.name).await?;
    // The period ends before the balance is read, so the next statement can start where it ends.
    let end = period.end.min(wall_clock());
    let mut statement = client.statement(merchant.id, period.start.min(end)..end).await?;
    let summary = Summary {
        name: merchant.label,
        account: merchant.id,
        asset: super::asset_entry(client, merchant.asset).await?.clone(),
        period: arguments.period.from.unwrap_or(client.genesis().created).min(end)..end,
        chain: statement.merchant.chain,
        height: statement.merchant.height,
        opening: statement.opening,
        closing: statement.closing,
        totals: statement.totals,
        count: statement.count,
    };
    let out = BufWriter::new(io::stdout());
    let mut writer: Box<dyn Writer> = match format {
        Format::Table => Box::new(plain::Table(out)),
        Format::Csv => Box::new(plain::Csv(csv::Writer::from_writer(out))),
        Format::Json => Box::new(plain::Json { out, has_movement: false }),
        Format::Camt053 => Box::new(camt::Camt::new(out, &summary)?),
    };
    let mut labels = Labels::new(client, root);
    writer.begin(&summary).map_err(stdout_error)?;
    while let Some((movement, balance)) = statement.next().await? {
        let line = Line::of(client, &mut labels, movement).await?;
        writer.movement(&summary, &line, balance).map_err(stdout_error)?;
    }
    writer.end(&summary).map_err(stdout_error)
}

/// The totals as lines of a sum.
pub fn totals_lines<'a>(
    totals: &MerchantTotals,
    money: impl Fn(Balance) -> Money,
) -> Vec<(&'a str, Money, &'a str)> {
    vec![
        ("+ received", money(totals.received), "from customers"),
        ("- refunded", money(totals.refunded), "to customers"),
        ("- paid out", money(totals.paid_out), "to the issuer or other merchants"),
        ("+ paid in", money(totals.paid_in), "opening money, or from other merchants"),
    ]
}
