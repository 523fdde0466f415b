//! Checks the tables that belong to no block: balances follow from movements, and windows from their proofs.

use std::collections::BTreeSet;

use tributary_ledger::proof::ClearingProof;

use super::cursor::{Comparison, Cursor, Files};
use crate::error::{Result, damaged};
use crate::features::clearing;
use crate::format::read::FileReader;
use crate::manifest::entry::Scope;
use crate::rows::balances::{Balances, DayTotals};
use crate::table::Table;
use crate::trust::Trust;

pub(super) fn check_balances(files: &Files<'_>) -> Result<()> {
    let tables = [Table::DailyBalances, Table::Balances];
    let mut rows = Comparison::new(tables.map(|table| Cursor::new(files, table, None)));
    let mut balances = Balances::default();
    for of_day in files.of(Table::Movements).chunk_by(|a, b| a.day == b.day) {
        let Some(day) = of_day[0].day.filter(|day| Some(*day) <= files.state.last.closed_day)
        else {
            break;
        };
        let mut totals = DayTotals::default();
        for file in of_day {
            let unreadable = |error| damaged(&file.name, error);
            let reader = FileReader::open(file.table, files.content(file)?).map_err(unreadable)?;
            let mut reader = reader.only(DayTotals::COLUMNS);
            while let Some(batch) = reader.next().map_err(unreadable)? {
                let added = batch.iter().try_for_each(|row| totals.add(row));
                added.ok_or_else(|| damaged(&file.name, "a row is malformed"))?;
            }
        }
        balances.close(day, totals, &mut rows);
    }
    balances.render(&mut rows);
    rows.finish()
}

pub(super) fn check_windows(files: &Files<'_>, trust: &Trust) -> Result<()> {
    let (mut cursor, mut seen) = (Cursor::new(files, Table::Windows, None), BTreeSet::new());
    let is_whole = files.state.last.scope == Scope::Cluster;
    while let Some(proof) = cursor.parse(|row| {
        serde_json::from_slice::<ClearingProof>(row.get("proof").text()?.as_bytes()).ok()
    })? {
        let wrong = |problem| damaged(cursor.place(), format!("the proof of a window: {problem}"));
        let key = clearing::check(&proof, trust, is_whole).map_err(wrong)?;
        if !seen.insert(key) {
            return Err(wrong("its window comes twice".to_owned()));
        }
        let mut is_first = true;
        let own = cursor.take_while(|row| {
            std::mem::take(&mut is_first) || clearing::key_of(row) == Some(key)
        })?;
        let mut rows = Comparison::new([own]);
        clearing::render(&proof, &mut rows);
        rows.finish()?;
    }
    let mut earlier = seen.iter().map(|(asset, number)| (*asset, number.saturating_sub(1)));
    match earlier.find(|key| is_whole && key.1 > 0 && !seen.contains(key)) {
        Some((asset, number)) => {
            Err(damaged(Table::Windows, format!("window {number} of asset {asset} is missing")))
        }
        None => Ok(()),
    }
}
