//! The report of an import, for people and as JSON. Its lists of rows are streamed.

use std::collections::BTreeMap;
use std::io::{self, BufWriter, Write};
use std::time::Duration;

use anyhow::Result;
use serde::{Serialize, Serializer};
use tributary_client::{AssetCode, Balance, Client, Money, OutcomeCode};
use tributary_import::report::{RowReport, Summary, Sums};
use tributary_import::{Import, Opening};
use tributary_types::millis;

use super::arguments::{ImportArguments, default_opening};
use crate::output::{Format, Rows, StdoutClosed, print, stdout_error};
use crate::times::period_text;

/// A longer reference pushes the rest of its line to the right.
const REFERENCE_WIDTH_MAX: usize = 40;

#[derive(Debug, Default, Clone, Copy)]
pub struct Times {
    pub setup: Duration,
    pub rows: Duration,
}

pub struct Report<'a> {
    client: &'a Client,
    import: &'a Import,
    arguments: &'a ImportArguments,
    summary: Summary,
    times: Times,
}

#[derive(Serialize)]
struct Document<'a> {
    /// Valid rows of the file.
    rows: u64,
    bad: u64,
    /// Rows that got their outcome in this run.
    submitted: u64,
    /// Valid rows by outcome, over all runs.
    outcomes: &'a BTreeMap<&'static str, u64>,
    /// Accounts in the file.
    accounts: u64,
    /// Time to open accounts and give them their opening money.
    setup_seconds: f64,
    /// Time to submit the rows, until all outcomes are final.
    seconds: f64,
    /// Submitted rows per second.
    rate: f64,
    dry_run: bool,
    paid_before: u64,
    ignored: u64,
    new_accounts: u64,
    first_day: Option<String>,
    last_day: Option<String>,
    references_kept_seconds: Option<u64>,
    sums: &'a BTreeMap<AssetCode, Sums>,
    notes: &'a [String],
    #[serde(serialize_with = "refused")]
    refused: &'a Import,
    #[serde(serialize_with = "left_out")]
    left_out: &'a Import,
}

fn refused<S: Serializer>(import: &&Import, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(import.refused())
}

fn left_out<S: Serializer>(import: &&Import, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(import.left_out())
}

impl<'a> Report<'a> {
    pub fn new(
        client: &'a Client,
        import: &'a Import,
        arguments: &'a ImportArguments,
        times: Times,
    ) -> Self {
        let mut summary = import.summary();
        let is_short = summary.outcomes.contains_key(OutcomeCode::InsufficientFunds.as_str());
        let is_unasked = arguments.opening_customers.or(arguments.opening_merchants).is_none();
        if is_short && is_unasked && default_opening(client.genesis()) != Opening::Auto {
            let note = "This cluster creates money only when asked: see --opening-customers.";
            summary.notes.push(note.to_owned());
        }
        if summary.references_kept_for.is_none() {
            let cause =
                if arguments.keep_references.is_some() { "" } else { " before `rules upgrade`" };
            summary.notes.push(format!(
                "The cluster keeps no references{cause}. Keep the *.import-journal of this directory."
            ));
        }
        Self { client, import, arguments, summary, times }
    }

    pub fn is_all_paid(&self) -> bool {
        self.summary.is_all_paid()
    }

    pub fn show(&self, format: Format) -> Result<()> {
        let mut rows = Rows::new(&["outcome", "rows"]);
        for (outcome, count) in &self.summary.outcomes {
            rows.push(vec![(*outcome).to_owned(), count.to_string()]);
        }
        let written = match format {
            Format::Json => stream(|out| {
                serde_json::to_writer_pretty(&mut *out, &self.document())?;
                writeln!(out)
            }),
            Format::Table => stream(|out| self.write_rows(out))
                .and_then(
                    |()| if self.summary.rows > 0 { print(format, &rows, &()) } else { Ok(()) },
                )
                .and_then(|()| stream(|out| self.write_summary(out))),
            _ => print(format, &rows, &()),
        };
        match written {
            Err(error) if error.is::<StdoutClosed>() => Ok(()),
            written => written,
        }
    }

    fn document(&self) -> Document<'_> {
        let summary = &self.summary;
        let submitted = if self.arguments.dry_run { 0 } else { summary.decided };
        #[expect(clippy::cast_precision_loss, reason = "a rate for people")]
        let rate = submitted as f64 / self.times.rows.as_secs_f64().max(f64::EPSILON);
        Document {
            rows: summary.rows,
            bad: summary.bad,
            submitted,
            outcomes: &summary.outcomes,
            accounts: summary.accounts,
            setup_seconds: self.times.setup.as_secs_f64(),
            seconds: self.times.rows.as_secs_f64(),
            rate,
            dry_run: self.arguments.dry_run,
            paid_before: summary.paid_before,
            ignored: summary.ignored,
            new_accounts: summary.new_accounts,
            first_day: summary.period.map(|(first, _)| first.to_string()),
            last_day: summary.period.map(|(_, last)| last.to_string()),
            references_kept_seconds: summary.references_kept_for.map(|it| it.as_secs()),
            sums: &summary.sums,
            notes: &summary.notes,
            refused: self.import,
            left_out: self.import,
        }
    }

    fn money(&self, minor: Balance, currency: AssetCode) -> String {
        let asset = self.client.asset(currency);
        asset.map_or_else(|| format!("{minor} {currency}"), |it| Money::new(minor, it).to_string())
    }

    /// Every row that is not paid. These come first, so that the sums stay on the screen.
    fn write_rows(&self, out: &mut dyn Write) -> io::Result<()> {
        let all = || self.import.left_out().chain(self.import.refused());
        let Some(width) = all().map(|row| row.reference.chars().count()).max() else {
            return Ok(());
        };
        let width = width.clamp("REFERENCE".len(), REFERENCE_WIDTH_MAX);
        writeln!(out, " {:>8}  {:width$}  {:>16}  REASON", "LINE", "REFERENCE", "AMOUNT")?;
        for RowReport { line, reference, outcome, reason, column, amount, currency } in all() {
            let amount = amount.zip(currency).map(|(minor, code)| self.money(minor, code));
            let (amount, reference) = (amount.unwrap_or_default(), printable(reference));
            let column = column.map(|name| format!(", column {name}")).unwrap_or_default();
            let reason = printable(&format!("{outcome}{column}: {reason}"));
            writeln!(out, " {line:>8}  {reference:width$}  {amount:>16}  {reason}")?;
        }
        writeln!(out)
    }

    fn write_summary(&self, out: &mut dyn Write) -> io::Result<()> {
        let (summary, document) = (&self.summary, self.document());
        for (currency, sums) in &summary.sums {
            self.write_sums(out, *currency, sums)?;
        }
        let Document { rows, paid_before, accounts, new_accounts, submitted, .. } = document;
        write!(out, "\n{}, {paid_before} paid before", count(rows, "row"))?;
        if submitted > 0 {
            let Document { seconds, rate, .. } = document;
            write!(out, ", {submitted} submitted in {seconds:.2} s ({rate:.0} a second)")?;
        }
        writeln!(out, "; {}, {new_accounts} new.", count(accounts, "account"))?;
        if let Some((first, last)) = summary.period {
            writeln!(out, "The rows are from {first} to {last}.")?;
        }
        if let Some(time) = summary.references_kept_for.filter(|_| summary.decided > 0) {
            let time = period_text(millis(time));
            writeln!(out, "The cluster keeps the references for {time}.")?;
        }
        if summary.ignored > 0 {
            writeln!(out, "{} ignored by the map.", count(summary.ignored, "row"))?;
        }
        if let Some(path) = self.arguments.skip_bad.as_ref().filter(|_| summary.bad > 0) {
            let see =
                if document.dry_run { "above".to_owned() } else { path.display().to_string() };
            writeln!(out, "{} left out, see {see}", count(summary.bad, "row"))?;
        }
        summary.notes.iter().try_for_each(|note| writeln!(out, "{note}"))?;
        if document.dry_run {
            writeln!(out, "Dry run: nothing was submitted. This is what the import would do now.")?;
        }
        Ok(())
    }

    fn write_sums(&self, out: &mut dyn Write, currency: AssetCode, sums: &Sums) -> io::Result<()> {
        let created = sums.created_for_customers.plus(sums.created_for_merchants);
        let [customers, merchants] = [sums.created_for_customers, sums.created_for_merchants]
            .map(|minor| self.money(minor, currency));
        let shares = format!("{customers} for customers, {merchants} for merchants");
        let lines = [
            ("payments", Some(sums.payments), ""),
            ("refunds", Some(sums.refunds), ""),
            ("payments before", unless_zero(sums.payments_before), "not paid again"),
            ("refunds before", unless_zero(sums.refunds_before), "not paid again"),
            ("not paid", unless_zero(sums.not_paid), ""),
            ("ignored", unless_zero(sums.ignored), ""),
            ("money created", Some(created), if created.is_zero() { "" } else { &shares }),
        ];
        let Some(asset) = self.client.asset(currency) else { return Ok(()) };
        let lines =
            lines.map(|(label, sum, remark)| Some((label, Money::new(sum?, asset), remark)));
        let lines: Vec<_> = lines.into_iter().flatten().collect();
        write!(out, "\n{}", tributary_reports::sum_lines(&lines))
    }
}

fn unless_zero(sum: Balance) -> Option<Balance> {
    Some(sum).filter(|sum| !sum.is_zero())
}

fn count(number: u64, what: &str) -> String {
    format!("{number} {what}{}", if number == 1 { "" } else { "s" })
}

/// A terminal would obey the control characters of a file.
fn printable(text: &str) -> String {
    let is_plain = |it: char| matches!(it, '"' | '\'' | '\\');
    text.chars().fold(String::new(), |mut shown, it| {
        if is_plain(it) {
            shown.push(it)
        } else {
            shown.extend(it.escape_debug())
        }
        shown
    })
}

fn stream(write: impl FnOnce(&mut dyn Write) -> io::Result<()>) -> Result<()> {
    let mut out = BufWriter::new(io::stdout().lock());
    write(&mut out).and_then(|()| out.flush()).map_err(stdout_error)
}
