//! Merges small files of one table, chain and day. Only neighbours merge, so rows keep their order.

use super::output::{FILE_ROWS_MAX, Output};
use crate::day::Day;
use crate::error::Result;
use crate::manifest::entry::{Change, Contents, FileInfo};
use crate::manifest::publish::{Label, Publisher};
use crate::table::Table;

/// Most bytes of the files of one merge.
const MERGED_BYTES_MAX: u64 = 64 << 20;
/// Most files of one merge.
const MERGED_FILES_MAX: usize = 256;
/// While more can follow, small files wait until they are so many.
const WAITING_FILES_MAX: usize = 32;

/// Merges one run of files. `false` if none is due. Days before `today` get no more files.
pub(super) fn step(publisher: &mut Publisher, today: Day) -> Result<bool> {
    let Some(run) = due(&publisher.state.contents, today) else { return Ok(false) };
    let mut output = Output::default();
    for file in &run {
        publisher.each_row(file, None, |row| {
            output.copy(file.table, row);
            Some(())
        })?;
    }
    let FileInfo { day, since, .. } = run[0];
    output.stage(
        publisher,
        Label { chain: run[0].chain(), day, since: Some(since), lost_in: None },
    )?;
    let replaced = run.into_iter().map(|file| file.name).collect();
    publisher.publish(Change { replaced, ..Change::default() }, publisher.closed_day())?;
    Ok(true)
}

fn due(contents: &Contents, today: Day) -> Option<Vec<FileInfo>> {
    for table in Table::ALL.into_iter().filter(|table| *table != Table::Balances) {
        let files = contents.files_of(table);
        for mut rest in files.chunk_by(|a, b| (a.day, a.chain()) == (b.day, b.chain())) {
            let is_over = rest[0].day.is_some_and(|day| day < today);
            while !rest.is_empty() {
                let (run, later) = rest.split_at(run_length(rest).max(1));
                let can_grow = later.is_empty() && !is_over && run.len() < WAITING_FILES_MAX;
                if run.len() > 1 && !can_grow {
                    return Some(run.iter().copied().cloned().collect());
                }
                rest = later;
            }
        }
    }
    None
}

/// How many of the first files fit into one.
fn run_length(files: &[&FileInfo]) -> usize {
    let (mut rows, mut bytes) = (0, 0);
    let fits = |file: &&&FileInfo| {
        let is_small = file.is_small();
        if is_small {
            (rows, bytes) = (rows + file.rows, bytes + file.bytes);
        }
        is_small && rows <= FILE_ROWS_MAX && bytes <= MERGED_BYTES_MAX
    };
    files.iter().take(MERGED_FILES_MAX).take_while(fits).count()
}
