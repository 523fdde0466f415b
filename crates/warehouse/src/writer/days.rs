//! Closes days, and opens them again.
//!
//! Closing reads the day's movements, one file in each step, and the balances of the day before. So it
//! holds up no commit for long, and needs nothing older. Its memory follows the number of accounts.

use std::collections::BTreeSet;

use super::output::Output;
use crate::day::Day;
use crate::error::Result;
use crate::manifest::entry::Change;
use crate::manifest::publish::{Label, Publisher};
use crate::rows::balances::{Balances, DayTotals};
use crate::table::Table;

/// How far closing a day has come.
#[derive(Default)]
pub(super) struct Closing {
    totals: DayTotals,
    /// The names of the files in `totals`.
    read: BTreeSet<String>,
}

impl Closing {
    /// Takes one step in closing the first open day before `today`. `false` if there is none.
    pub(super) fn step(&mut self, publisher: &mut Publisher, today: Day) -> Result<bool> {
        let contents = &publisher.state.contents;
        let movements = contents.files_of(Table::Movements);
        let Some(day) = movements.first().and_then(|file| file.day).filter(|day| *day < today)
        else {
            *self = Self::default();
            if !contents.files.values().any(|file| file.day.is_some_and(|day| day < today)) {
                return Ok(false);
            }
            return publisher.publish(Change::default(), today.previous()).map(|()| true);
        };
        let of_day = || movements.iter().filter(|file| file.day == Some(day));
        // A merge or a restore has replaced a file that was read, or an earlier day is open again.
        if of_day().filter(|file| self.read.contains(&file.name)).count() < self.read.len() {
            *self = Self::default();
        }
        if let Some(file) = of_day().find(|file| !self.read.contains(&file.name)) {
            publisher.each_row(file, Some(DayTotals::COLUMNS), |row| self.totals.add(row))?;
            self.read.insert(file.name.clone());
            return Ok(true);
        }
        let ((mut balances, replaced), mut output) = (read_balances(publisher)?, Output::default());
        balances.close(day, std::mem::take(self).totals, &mut output);
        balances.render(&mut output);
        output.stage(publisher, Label { day: Some(day), ..Label::default() })?;
        publisher.publish(Change { replaced, ..Change::default() }, Some(day))?;
        Ok(true)
    }
}

/// Takes back the daily balances of this day and all later ones, if it is closed.
pub(super) fn reopen(publisher: &mut Publisher, day: Day) -> Result<()> {
    if publisher.closed_day() < Some(day) {
        return Ok(());
    }
    let files = publisher.state.closed_files(&publisher.store, day)?;
    let ((mut balances, mut replaced), mut output) = (read_balances(publisher)?, Output::default());
    for file in files.iter().filter(|file| file.table == Table::DailyBalances) {
        publisher.each_row(file, None, |row| balances.undo(row))?;
        replaced.push(file.name.clone());
    }
    balances.render(&mut output);
    output.stage(publisher, Label::default())?;
    publisher.state.contents.files.extend(files.into_iter().map(|file| (file.name.clone(), file)));
    publisher.publish(Change { replaced, ..Change::default() }, day.previous())
}

/// With the names of their files.
fn read_balances(publisher: &Publisher) -> Result<(Balances, Vec<String>)> {
    let (mut balances, mut names) = (Balances::default(), Vec::new());
    for file in publisher.state.contents.files_of(Table::Balances) {
        publisher.each_row(file, None, |row| balances.add_row(row, "balance"))?;
        names.push(file.name.clone());
    }
    Ok((balances, names))
}
