//! What marks do when blocks are missing or wrong, and when their store is damaged.

use std::cell::Cell;
use std::path::Path;
use std::sync::Arc;

use tributary_replica::store::StoredBlock;
use tributary_types::{AccountClass, Amount, OutcomeCode, PaymentId, Receipt};
use tributary_wire::history::HistoryEnd;

use super::id_times::{IdTimesWriter, Left};
use super::marker::{MarkError, Marker, Progress};
use super::seek::History;
use super::*;
use crate::history::archive::block::samples::{account, payment, replica_with, stored_block_of};
use crate::history::archive::blocks::BlockReader;
use crate::history::archive::id_times::IdTimes;
use crate::history::archive::search::{IdWindow, Search};

const LAST: BlockHeight = BlockHeight::new(1_000);

fn at(height: u64) -> Position {
    Position::new(BlockHeight::new(height), 0).unwrap()
}

/// Block `height` has the same number as its time, and a payment of 5 that links to `previous`.
fn block(height: u64, previous: u64) -> StoredBlock {
    let (previous_debit, previous_credit) = (at(previous), at(previous));
    let paid = Receipt::refused(OutcomeCode::Committed, Amount::ZERO);
    let payment = payment(PaymentId::new(TimeMs::new(height), [1; 10]));
    let outcome = (payment, Receipt { previous_debit, previous_credit, ..paid });
    stored_block_of(height, height, vec![outcome], vec![])
}

fn blocks(heights: impl Iterator<Item = u64>) -> Arc<BlockReader> {
    Arc::new(replica_with(&heights.map(|it| block(it, it - 1)).collect::<Vec<_>>()))
}

fn open(directory: &Path) -> Arc<Marks> {
    Arc::new(Marks::new(MarkStore::new(directory.join("marks"))))
}

fn step(marks: &Arc<Marks>, reader: &Arc<BlockReader>) -> Result<Progress, MarkError> {
    Marker::new(Arc::clone(marks), Arc::clone(reader)).step(LAST)
}

fn shop<'a>(marks: &'a Marks, reader: &'a BlockReader) -> History<'a> {
    let account = account(AccountClass::Hf, "shop");
    History { reader, marks, account, newest: at(LAST.get()), last: LAST }
}

/// What the shop has received before a time.
fn received(marks: &Marks, reader: &BlockReader, time: u64) -> Option<u128> {
    let totals = shop(marks, reader).totals(&[TimeMs::new(time)], LAST, &|| true);
    totals.unwrap().map(|all| all[0].payments)
}

#[test]
fn marks_wait_at_a_missing_block_and_later_totals_are_unknown_until_it_has_come() {
    let directory = tempfile::tempdir().unwrap();
    let (marks, gapped) = (open(directory.path()), blocks((1..100).chain(101..=1_000)));
    let waiting = Progress { marked: BlockHeight::new(99), lacks_block: true };
    assert_eq!(step(&marks, &gapped).unwrap(), waiting);
    assert_eq!(received(&marks, &gapped, 50), Some(49 * 5));
    assert_eq!([100, 900].map(|time| received(&marks, &gapped, time)), [None; 2]);
    let end = Some(HistoryEnd::Time(TimeMs::new(500)));
    assert_eq!(shop(&marks, &gapped).page(TimeMs::new(0), end, 1).unwrap()[0].position, at(499));

    marks.store.close();
    let (marks, whole) = (open(directory.path()), blocks(1..=1_000));
    assert_eq!(step(&marks, &whole).unwrap(), Progress { marked: LAST, lacks_block: false });
    assert_eq!(received(&marks, &whole, 900), Some(899 * 5));
    assert!(whole.decoded() < marker::ENTRIES_PER_MARK);
}

#[test]
fn a_block_that_does_not_continue_a_history_is_not_marked() {
    let directory = tempfile::tempdir().unwrap();
    let marks = open(directory.path());
    let reader = Arc::new(replica_with(&[block(1, 0), block(2, 1), block(3, 1)]));
    let error = step(&marks, &reader).unwrap_err().to_string();
    assert!(error.starts_with("block 3 continues") && error.ends_with("at 1/0, not at 2/0"));
    assert_eq!(marks.store.marked(reader.chain()).unwrap(), BlockHeight::new(0));
}

#[test]
fn damaged_marks_count_as_missing_and_are_made_again() {
    let directory = tempfile::tempdir().unwrap();
    let (marks, reader) = (open(directory.path()), blocks(1..=1_000));
    step(&marks, &reader).unwrap();
    marks.store.close();
    for file in std::fs::read_dir(directory.path().join("marks")).unwrap() {
        let path = file.unwrap().path();
        if path.extension().is_some_and(|it| it == "sst") {
            let mut bytes = std::fs::read(&path).unwrap();
            bytes[20] ^= 1;
            std::fs::write(path, bytes).unwrap();
        }
    }
    assert!(matches!(step(&marks, &reader), Err(MarkError::Storage(_))));
    assert_eq!([40, 900].map(|time| received(&marks, &reader, time)), [Some(39 * 5), None]);
    assert!(marks.delete_if_damaged() && !marks.delete_if_damaged());
    step(&marks, &reader).unwrap();
    assert_eq!(received(&marks, &reader, 900), Some(899 * 5));
}

/// Searches for the id of block 300, and for another one of the same time, as after a restart. Returns
/// how many blocks each search has read.
fn search(marks: &Arc<Marks>, last: u64) -> [u64; 2] {
    let blocks: Vec<_> = (1..=last).map(|it| block(it, it - 1)).collect();
    [(1, Some(at(300))), (2, None)].map(|(byte, expected)| {
        let (reader, reads) = (replica_with(&blocks).with_marks(marks), Cell::new(0));
        let counted = || reads.replace(reads.get() + 1) < u64::MAX;
        let search = Search::new(&reader, PaymentId::new(TimeMs::new(300), [byte; 10]), &counted);
        let found = search.run(IdWindow { back_ms: 2_000, ahead_ms: 100 }, BlockHeight::new(last));
        assert_eq!(found.unwrap(), expected);
        // One is for the header before the window.
        reads.get() - 1
    })
}

/// A writer that starts at this height, and has done all that it can. Also returns what is left.
fn write_id_times(
    marks: &Arc<Marks>,
    reader: Arc<BlockReader>,
    last: u64,
) -> (IdTimesWriter, Left) {
    let mut writer = IdTimesWriter::new(Arc::clone(marks), reader);
    writer.add(BlockHeight::new(last)).unwrap();
    let left = std::iter::repeat_with(|| writer.step().unwrap()).find(|it| *it != Left::More);
    (writer, left.unwrap())
}

#[test]
fn after_a_restart_a_search_reads_only_blocks_with_its_time_or_without_stored_times() {
    let directory = tempfile::tempdir().unwrap();
    let marks = open(directory.path());
    assert_eq!(search(&marks, 1_000), [1, 801]);
    write_id_times(&marks, blocks(1..=1_000), 900);
    assert_eq!(search(&marks, 1_000), [1, 101]);
    marks.store.close();
    write_id_times(&marks, blocks(901..=1_000), 1_000);
    assert_eq!(search(&marks, 1_000), [1, 1]);
    assert_eq!(marks.store.id_times_complete(blocks(1..1).chain()).unwrap(), LAST);
}

#[test]
fn a_missing_block_delays_only_the_times_below_it() {
    let directory = tempfile::tempdir().unwrap();
    let (marks, gapped) = (open(directory.path()), blocks((1..500).chain(501..=1_000)));
    let complete = || marks.store.id_times_complete(gapped.chain()).unwrap().get();
    let (mut writer, left) = write_id_times(&marks, Arc::clone(&gapped), 900);
    assert_eq!(left, Left::Missing(BlockHeight::new(500)));
    writer.add(LAST).unwrap();
    assert_eq!([(); 2].map(|()| writer.step().unwrap()), [Left::More, left]);
    assert_eq!((search(&marks, 1_000), complete()), ([1, 301], 0));

    // A restart passes over the stored runs without their blocks.
    assert_eq!(write_id_times(&marks, blocks(1..=500), 1_000).1, Left::Nothing);
    assert_eq!((search(&marks, 1_000), complete()), ([1, 1], 1_000));
}

#[test]
fn one_step_stores_all_times_in_memory_and_reads_older_blocks_too() {
    let directory = tempfile::tempdir().unwrap();
    let (marks, reader) = (open(directory.path()), blocks(1..=1_000));
    let mut writer = IdTimesWriter::new(Arc::clone(&marks), Arc::clone(&reader));
    writer.add(LAST).unwrap();
    (1_001..=20_000).for_each(|it| reader.note_ids(BlockHeight::new(it), IdTimes::NONE));
    writer.add(BlockHeight::new(20_000)).unwrap();
    assert_eq!(writer.step().unwrap(), Left::Nothing);
    assert_eq!(search(&marks, 1_000), [1, 1]);
}

#[test]
fn the_stored_form_stays() {
    let totals = HistoryTotals {
        entry_count: 1,
        payment_count: 2,
        payments: 3,
        refunds: 4,
        payouts: 5,
        withdrawals: 6,
        deposits: 7,
        transfers_in: 8,
        transfers_out: 9,
    };
    let (last, position, sums) = (at(1), [128, 128, 128, 8], [1, 2, 3, 4, 5, 6, 7, 8, 9]);
    let head = Value::Head { last, totals, marked_entries: 10, hour: 11 };
    let stored = [Value::Link(last), Value::Merchant(last, totals), head];
    let expected = [
        [&[0][..], &position].concat(),
        [&[1][..], &position, &sums].concat(),
        [&[2][..], &position, &sums, &[10, 11]].concat(),
    ];
    assert_eq!(stored.map(|it| tributary_wire::encode(&it)), expected);
}
