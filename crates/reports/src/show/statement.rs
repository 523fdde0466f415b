//! An account's opening balance, movements and closing balance for a period, as a file.
//!
//! The file comes in parts, so a statement can have any length. Its end is written only if the
//! movements lead from the opening to the closing balance.

mod camt;
mod parquet;
mod plain;
mod source;

use std::io::{self, Write};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_util::future::BoxFuture;
use serde_json::json;
use thiserror::Error;
use tributary_client::{
    AccountClass, AccountId, AskError, AssetEntry, Balance, BlockHeight, ChainId, Epochs,
    MerchantTotals, Money, MovementSums, StatementError, TimeMs, wall_clock,
};

use self::source::Source;
pub use self::source::TextSource;
use crate::show::times::Zone;
use crate::{Cell, Labels, Line};

/// At the end of a format that has no field for it.
const TEXTS_MISSING: &str = "texts are missing, because the database did not answer";
/// A part ends with the page of movements that brings it to this size.
const PART_BYTES: usize = 64 << 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    Table,
    Json,
    /// For programs: amounts are in minor units.
    Csv,
    /// For people: the same columns, and amounts have their decimals.
    DecimalCsv,
    Camt053,
    Parquet,
}

#[derive(Debug, Error)]
pub enum WriteError {
    #[error(transparent)]
    Read(#[from] StatementError),
    #[error("there is no customer {0}")]
    UnknownCustomer(AccountId),
    /// The format cannot express this statement.
    #[error("{0}: use CSV")]
    Unfit(String),
    #[error("the cluster was restored from a backup while the statement was read: repeat it")]
    Restored,
    #[error("cannot write the statement: {0}")]
    Encode(#[from] io::Error),
}

pub struct StatementFile {
    source: Source,
    summary: Summary,
    has_ids_for_customers: bool,
    /// `None` after the end.
    writer: Option<Box<dyn Writer + Send>>,
    written: Buffer,
}

/// All of a statement but its movements.
struct Summary {
    name: String,
    account: AccountId,
    asset: AssetEntry,
    period: Range<TimeMs>,
    zone: Zone,
    /// The block from which the balances are computed.
    chain: ChainId,
    height: BlockHeight,
    opening: Balance,
    closing: Balance,
    sums: Sums,
    count: u64,
    /// Only for a format with bank references.
    epochs: Option<Arc<Epochs>>,
    /// At the period's end, if it is known. Only for a table.
    debt: Option<Balance>,
    /// Of the movements so far.
    lacks_texts: bool,
}

enum Sums {
    Merchant(Box<MovementSums>),
    Customer { credits: Balance, debits: Balance },
}

/// One format of a statement.
trait Writer {
    fn begin(&mut self, summary: &Summary) -> io::Result<()>;
    /// `balance` is the one after the movement.
    fn movement(&mut self, summary: &Summary, line: &Line, balance: Balance) -> io::Result<()>;
    fn end(&mut self, summary: &Summary) -> io::Result<()>;
}

/// A writer owns one handle, and parts are taken from another.
#[derive(Clone, Default)]
struct Buffer(Arc<Mutex<Vec<u8>>>);

// The futures are boxed so that they are compiled here, optimized, and not again by each caller.
impl StatementFile {
    /// As [`StatementFile::open_with_texts`], with only the texts that the blocks have.
    pub fn open(
        labels: Labels,
        account: AccountId,
        period: (Option<TimeMs>, Option<TimeMs>),
        format: Format,
    ) -> BoxFuture<'static, Result<Self, WriteError>> {
        Self::open_with_texts(labels, account, period, format, None)
    }

    /// As [`StatementFile::open_in_zone`], in UTC.
    pub fn open_with_texts(
        labels: Labels,
        account: AccountId,
        period: (Option<TimeMs>, Option<TimeMs>),
        format: Format,
        texts: Option<TextSource>,
    ) -> BoxFuture<'static, Result<Self, WriteError>> {
        Self::open_in_zone(labels, account, period, Zone::UTC, format, texts)
    }

    /// Reads the balances of a merchant or customer. Without `from`, the period begins with the
    /// cluster. It ends now at the latest, so the next statement can start where this one ends.
    /// Times are written with their offsets in `zone`.
    pub fn open_in_zone(
        labels: Labels,
        account: AccountId,
        (from, before): (Option<TimeMs>, Option<TimeMs>),
        zone: Zone,
        format: Format,
        texts: Option<TextSource>,
    ) -> BoxFuture<'static, Result<Self, WriteError>> {
        Box::pin(async move {
            let client = labels.client().clone();
            let end = before.map_or_else(wall_clock, |it| it.min(wall_clock()));
            let epochs = match format {
                Format::Camt053 => Some(client.epochs(client.chain_of(account)).await?),
                _ => None,
            };
            let period = from.unwrap_or_default().min(end)..end;
            let (source, summary) = Source::open(labels, account, period, format, texts).await?;
            let period = from.unwrap_or(client.genesis().created).min(end)..end;
            let debt = match format {
                Format::Table => Box::pin(client.debt_at(account, end)).await?,
                _ => None,
            };
            let summary = Summary { period, zone, epochs, debt, ..summary };
            let written = Buffer::default();
            let mut writer = writer(format, written.clone(), &summary)?;
            writer.begin(&summary)?;
            Ok(Self {
                source,
                summary,
                has_ids_for_customers: false,
                writer: Some(writer),
                written,
            })
        })
    }

    /// `counterparty` is then a customer's id, as programs of the HTTP API expect.
    #[must_use]
    pub fn with_ids_for_customers(self) -> Self {
        Self { has_ids_for_customers: true, ..self }
    }

    /// Whether a part so far says that texts are missing.
    pub const fn lacks_texts(&self) -> bool {
        self.summary.lacks_texts
    }

    /// The next bytes; `None` after the last. After an error the file stays without its end.
    pub fn next_part(&mut self) -> BoxFuture<'_, Result<Option<Vec<u8>>, WriteError>> {
        Box::pin(async move {
            let Some(mut writer) = self.writer.take() else { return Ok(None) };
            while self.written.bytes().len() < PART_BYTES {
                let page = self.source.next_page().await?;
                if page.is_empty() {
                    if let Some(before) = &self.summary.epochs
                        && self.source.labels.client().epochs(self.summary.chain).await? != *before
                    {
                        return Err(WriteError::Restored);
                    }
                    writer.end(&self.summary)?;
                    return Ok(Some(std::mem::take(&mut *self.written.bytes())));
                }
                for (mut line, balance) in page {
                    let party = line.movement.counterparty;
                    if self.has_ids_for_customers && party.class() == AccountClass::User {
                        line.counterparty = party.to_string();
                    }
                    if let Some(end) = line.other_end.as_mut().filter(|it| it.account.is_user())
                        && self.has_ids_for_customers
                    {
                        end.label = end.account.to_string();
                    }
                    self.summary.lacks_texts |= line.texts.is_missing;
                    writer.movement(&self.summary, &line, balance)?;
                }
            }
            self.writer = Some(writer);
            Ok(Some(std::mem::take(&mut *self.written.bytes())))
        })
    }
}

fn writer(format: Format, out: Buffer, of: &Summary) -> Result<Box<dyn Writer + Send>, WriteError> {
    let csv = |out, text_of| Box::new(plain::Csv { out: csv::Writer::from_writer(out), text_of });
    Ok(match format {
        Format::Table => {
            Box::new(plain::Table { out, time_width: of.zone.iso(of.period.end).len() })
        }
        Format::Csv => csv(out, Cell::in_csv),
        Format::DecimalCsv => csv(out, Cell::in_decimal_csv),
        Format::Json => Box::new(plain::Json { out, has_movement: false }),
        Format::Camt053 => Box::new(camt::Camt::new(out, of)?),
        Format::Parquet => Box::new(parquet::Parquet::new(out, of)?),
    })
}

impl Summary {
    fn money(&self, minor: Balance) -> Money {
        Money::new(minor, &self.asset)
    }

    /// No movement is larger than its total.
    fn check_digits(&self, format: &str, digits_max: usize) -> Result<(), WriteError> {
        let mut amounts = vec![self.opening, self.closing];
        match &self.sums {
            Sums::Merchant(sums) => {
                let MerchantTotals { received, refunded, paid_out, paid_in, .. } = sums.totals();
                amounts.extend([received, refunded, paid_out, paid_in]);
            }
            Sums::Customer { credits, debits } => amounts.extend([credits, debits]),
        }
        if amounts.iter().all(|amount| amount.to_string().len() <= digits_max) {
            return Ok(());
        }
        Err(WriteError::Unfit(format!("{format} has amounts of at most {digits_max} digits")))
    }

    fn json(&self) -> serde_json::Value {
        let mut object = json!({
            "account": self.account,
            "currency": self.asset.code,
            "from": self.zone.iso(self.period.start),
            "to": self.zone.iso(self.period.end),
            "time_zone": self.zone.to_string(),
            "chain": self.chain,
            "height": self.height,
            "opening_balance": self.opening,
            "closing_balance": self.closing,
            "count": self.count,
        });
        let (owner, totals) = match &self.sums {
            Sums::Merchant(sums) => {
                object["sums"] = json!(sums);
                ("merchant", json!(sums.totals()))
            }
            Sums::Customer { credits, debits } => {
                ("customer", json!({ "paid_in": credits, "paid_out": debits }))
            }
        };
        object[owner] = json!(self.name);
        object["totals"] = totals;
        object
    }
}

impl From<AskError> for WriteError {
    fn from(error: AskError) -> Self {
        Self::Read(error.into())
    }
}

impl Buffer {
    fn bytes(&self) -> MutexGuard<'_, Vec<u8>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Write for Buffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.bytes().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
