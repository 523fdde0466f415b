//! Checks a warehouse against the genesis, without any node.
//!
//! ```text
//! genesis → certificate → headers → receipts roots → outcomes, operations, documents
//!                                                  → movements → daily balances, balances
//! ```
//!
//! The manifest's hashes find damage. They stop no forger, who can compute them again. So every row is
//! also derived again from what the validators have signed. docs/internals/design/observer.md#warehouse
//! lists what that cannot find.

mod chains;
mod cursor;
mod derived;
mod entries;
pub(crate) mod report;
mod sources;
mod stages;

use tributary_ledger::Genesis;
use tributary_objects::ObjectStore;
use tributary_types::Hash;

use self::cursor::Files;
use self::report::Report;
use crate::error::{Result, WarehouseError, damaged};
use crate::manifest::entry::{MANIFEST_FOLDER, Scope};
use crate::manifest::state::State;
use crate::table::Table;
use crate::trust::Trust;

/// So often it begins again because a running writer has replaced a file that it still needed.
const REPEATS_MAX: u32 = 3;

/// `known_entry` is the [hash of an entry](crate::Summary::entry_hash) from an earlier verification. Without
/// it, a warehouse whose end was cut off looks like one that has not come further yet.
///
/// # Errors
/// [`WarehouseError`] if the store fails, or has no warehouse of this cluster. Damage is no error, but a
/// finding in the report.
pub fn verify(store: &ObjectStore, genesis: &Genesis, known_entry: Option<Hash>) -> Result<Report> {
    for repeats in 0.. {
        let mut report = Report::default();
        let state = entries::check(store, known_entry, &mut report);
        let Some(state) = report.note(state)? else { return Ok(report) };
        if state.last.cluster != genesis.hash() {
            let (expected, found) = (genesis.hash(), state.last.cluster);
            return Err(WarehouseError::OtherCluster { expected, found });
        }
        count(&state, &mut report);
        check_rows(&Files::new(store, &state), genesis, &mut report)?;
        if repeats == REPEATS_MAX || !is_overtaken(store, state, &report)? {
            return Ok(report);
        }
    }
    unreachable!("the last repetition returns")
}

fn count(state: &State, report: &mut Report) {
    report.summary = Some(state.summary());
    report.rows = Table::ALL.map(|table| (table, 0)).into();
    for file in state.contents.files.values() {
        if file.is_lost() {
            report.lost_files += 1;
        } else {
            let rows = report.rows.entry(file.table).or_default();
            *rows = rows.saturating_add(file.rows);
            (report.files, report.bytes) =
                (report.files + 1, report.bytes.saturating_add(file.bytes));
        }
    }
}

fn check_rows(files: &Files<'_>, genesis: &Genesis, report: &mut Report) -> Result<()> {
    let contents = &files.state.contents;
    for file in contents.files.values().filter(|file| file.is_lost()) {
        report.note(files.content(file))?;
    }
    let trust = Trust::new(genesis, contents.epochs.as_ref(), contents.shape.as_ref());
    let trust = trust.map_err(|problem| damaged(MANIFEST_FOLDER, problem));
    let Some(trust) = report.note(trust)? else { return Ok(()) };
    match files.state.last.scope {
        Scope::Cluster => chains::check_blocks(files, &trust, report)?,
        Scope::Member(member) => chains::check_events(files, member, report)?,
    }
    report.note(derived::check_balances(files))?;
    report.note(derived::check_windows(files, &trust))?;
    Ok(())
}

/// Whether a later entry has replaced a file with a finding.
fn is_overtaken(store: &ObjectStore, mut state: State, report: &Report) -> Result<bool> {
    while !report.findings.is_empty()
        && let Some((entry, hash)) = state.read_next(store)?
    {
        if report.findings.iter().any(|finding| entry.change.replaced.contains(&finding.place)) {
            return Ok(true);
        }
        (state.last, state.hash) = (entry, hash);
    }
    Ok(false)
}
