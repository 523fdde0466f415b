//! Checks the tables that belong to no block: balances follow from movements, and windows from their proofs.

use std::collections::BTreeMap;

use tributary_ledger::proof::ClearingProof;
use tributary_types::TimeMs;

use super::cursor::{Comparison, Cursor, Files};
use crate::error::{Result, damaged};
use crate::features::clearing::{self, WindowKey};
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
    let (mut cursor, mut seen) = (Cursor::new(files, Table::Windows, None), BTreeMap::new());
    let is_whole = files.state.last.scope == Scope::Cluster;
    while let Some(proof) = cursor.parse(|row| {
        serde_json::from_slice::<ClearingProof>(row.get("proof").text()?.as_bytes()).ok()
    })? {
        let wrong = |problem| damaged(cursor.place(), format!("the proof of a window: {problem}"));
        let key = clearing::check(&proof, trust, is_whole).map_err(wrong)?;
        let times = proof.window().map(|it| (it.window.opened, it.closed)).unwrap_or_default();
        if seen.insert(key, times).is_some() {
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
    let hf_chain = trust.genesis.hf_chain();
    let cuts: Vec<_> = trust.epochs.begun.iter().map(|it| it.restore.cut(hf_chain).time).collect();
    match missing_window(&seen, &cuts).filter(|_| is_whole) {
        Some((asset, number)) => {
            Err(damaged(Table::Windows, format!("window {number} of asset {asset} is missing")))
        }
        None => Ok(()),
    }
}

/// Windows that a restore has lost have no rows. The next one was open at the cut, and leaves no gap in time.
fn missing_window(
    seen: &BTreeMap<WindowKey, (TimeMs, TimeMs)>,
    cuts: &[TimeMs],
) -> Option<WindowKey> {
    seen.iter().find_map(|(&(asset, number), &(opened, closed))| {
        let before = seen.range((asset, 0)..(asset, number)).next_back();
        let follows_lost = cuts.iter().any(|cut| (opened..=closed).contains(cut))
            && before.is_none_or(|(_, (_, end))| *end == opened);
        let key = (asset, number.saturating_sub(1));
        (key.1 > 0 && !seen.contains_key(&key) && !follows_lost).then_some(key)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_windows_that_a_restore_has_lost_may_be_missing() {
        let (asset, at) = (tributary_types::AssetId::new(1), TimeMs::new);
        for (opened, cut, missing) in [(10, 25, None), (20, 25, Some(3)), (10, 5, Some(3))] {
            let seen = [((asset, 1), (at(0), at(10))), ((asset, 4), (at(opened), at(30)))].into();
            assert_eq!(missing_window(&seen, &[at(cut)]).map(|it| it.1), missing);
        }
    }
}
