//! A statement as a table, as CSV and as JSON.

use std::io::{self, Write};

use serde_json::json;
use tributary_client::{Balance, TimeMs};

use super::{Line, Summary, Sums, TEXTS_MISSING, Writer};
use crate::stores::texts::{printable, shown_reference};
use crate::{Cell, Term, cells, sum_lines};

/// Its columns have fixed widths, because a row is written before the next one is known.
pub struct Table<W> {
    pub out: W,
    pub time_width: usize,
}

impl<W: Write> Table<W> {
    fn row(
        &mut self,
        [time, kind, amount, balance, reference, other]: [&str; 6],
    ) -> io::Result<()> {
        let width = self.time_width;
        let row = format!(
            " {time:<width$}  {kind:<10} {amount:>17} {balance:>18}  {reference:<24}  {other}"
        );
        writeln!(self.out, "{}", row.trim_end())
    }
}

impl<W: Write> Writer for Table<W> {
    fn begin(&mut self, summary: &Summary) -> io::Result<()> {
        let (from, to) =
            (summary.zone.iso(summary.period.start), summary.zone.iso(summary.period.end));
        writeln!(self.out, "Statement of {} ({})", summary.name, summary.account)?;
        writeln!(self.out, "from {from} to {to}\n")?;
        self.row(["TIME", "MOVEMENT", "AMOUNT", "BALANCE", "REFERENCE", "COUNTERPARTY"])?;
        self.row([&from, "opening", "", &summary.money(summary.opening).to_string(), "", ""])
    }

    fn movement(&mut self, summary: &Summary, line: &Line, balance: Balance) -> io::Result<()> {
        let entry = &line.movement.entry;
        self.row([
            &summary.zone.iso(entry.time),
            line.words.shown,
            &line.amount.to_string(),
            &summary.money(balance).to_string(),
            &shown_reference(&entry.payment, &line.texts),
            &line.counterparty,
        ])?;
        if let Some(end) = &line.other_end {
            let way = if line.movement.change.is_negative() { "to" } else { "from" };
            self.row(["", "", "", "", &format!("{} {way} {}", end.amount, end.label), ""])?;
        }
        if let Some(label) = line.label() {
            self.row(["", "", "", "", label, ""])?;
        }
        if let Some(withdrawal) = &line.texts.withdrawal {
            self.row(["", "", "", "", &withdrawal.id, ""])?;
        }
        let Some(description) = &line.texts.description else { return Ok(()) };
        self.row(["", "", "", "", &printable(description.as_str()), ""])
    }

    fn end(&mut self, summary: &Summary) -> io::Result<()> {
        let as_of = format!("as of block {} of chain {}", summary.height, summary.chain);
        let mut lines = vec![("  opening balance", summary.money(summary.opening), "")];
        let money = |sum| summary.money(sum);
        match &summary.sums {
            Sums::Merchant(sums) => lines.extend(Term::of_movements(sums).map(|it| it.line(money))),
            Sums::Customer { credits, debits } => {
                lines.extend([
                    ("+ paid in", money(*credits), ""),
                    ("- paid out", money(*debits), ""),
                ]);
            }
        }
        lines.push(("= closing balance", summary.money(summary.closing), &as_of));
        if let Some(debt) = summary.debt.filter(|it| !it.is_zero()) {
            lines.push(("  debt", money(debt), "at the period's end, not subtracted"));
        }
        write!(self.out, "\n{}", sum_lines(&lines))?;
        if summary.debt.is_none() {
            writeln!(self.out, "\nThe debt is unknown, because too many write-offs followed.")?;
        }
        if summary.lacks_texts {
            writeln!(self.out, "\nSome {TEXTS_MISSING}.")?;
        }
        self.out.flush()
    }
}

/// The first and the last row have the balances and no amount.
pub struct Csv<W: Write> {
    pub out: csv::Writer<W>,
    /// How amounts and text are written.
    pub text_of: fn(&Cell) -> String,
}

impl<W: Write> Csv<W> {
    fn row(&mut self, cells: impl Iterator<Item = Cell>, last: Vec<Cell>) -> io::Result<()> {
        let text_of = self.text_of;
        Ok(self.out.write_record(cells.chain(last).map(|cell| text_of(&cell)))?)
    }

    fn balance(
        &mut self,
        of: &Summary,
        kind: &str,
        time: TimeMs,
        minor: Balance,
    ) -> io::Result<()> {
        let cells = Line::COLUMNS.iter().map(|column| match *column {
            "time" => of.zone.iso(time),
            "kind" => kind.to_owned(),
            "currency" => of.asset.code.to_string(),
            "chain" => of.chain.to_string(),
            _ => String::new(),
        });
        let cells = cells.map(Cell::from).chain(cells![of.money(minor), of.height.to_string(), ""]);
        self.row(cells, Line::TRAILING_COLUMNS.iter().map(|_| Cell::from("")).collect())
    }
}

impl<W: Write> Writer for Csv<W> {
    fn begin(&mut self, summary: &Summary) -> io::Result<()> {
        let header = Line::COLUMNS.iter().copied().map(Cell::from);
        let header = header.chain(cells!["balance", "as_of_height", "movement"]);
        self.row(header, Line::TRAILING_COLUMNS.iter().copied().map(Cell::from).collect())?;
        self.balance(summary, "opening_balance", summary.period.start, summary.opening)
    }

    fn movement(&mut self, summary: &Summary, line: &Line, balance: Balance) -> io::Result<()> {
        let more = cells![summary.money(balance), "", line.words.movement];
        let mut cells = line.cells();
        cells[0] = summary.zone.iso(line.movement.entry.time).into();
        self.row(cells.into_iter().chain(more), line.trailing_cells())
    }

    fn end(&mut self, summary: &Summary) -> io::Result<()> {
        self.balance(summary, "closing_balance", summary.period.end, summary.closing)?;
        self.out.flush()
    }
}

pub struct Json<W> {
    pub out: W,
    pub has_movement: bool,
}

impl<W: Write> Writer for Json<W> {
    fn begin(&mut self, summary: &Summary) -> io::Result<()> {
        let summary = summary.json();
        write!(self.out, "{{\"summary\": {summary:#},\n\"movements\": [")
    }

    fn movement(&mut self, summary: &Summary, line: &Line, balance: Balance) -> io::Result<()> {
        let mut movement = line.json();
        movement["time"] = json!(summary.zone.iso(line.movement.entry.time));
        movement["balance"] = json!(balance);
        let comma = if std::mem::replace(&mut self.has_movement, true) { "," } else { "" };
        write!(self.out, "{comma}\n  {movement}")
    }

    fn end(&mut self, _: &Summary) -> io::Result<()> {
        writeln!(self.out, "\n]}}")?;
        self.out.flush()
    }
}
