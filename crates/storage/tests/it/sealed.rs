//! Sealed pages: the disk answers as the store in memory does, and damage is never an absent record.

use std::fs;
use std::path::{Path, PathBuf};

use tributary_ledger::sealed::{Found, LogId, PAGE_RECORDS_MAX, Read, SealedPage};
use tributary_replica::Retained;
use tributary_replica::store::StorageFault;
use tributary_storage::{SealedFault, SealedPages};
use tributary_testing::sealed::{MemorySealed, sample_key, sample_page};
use tributary_types::TimeMs;

use crate::support::chain;

fn open(directory: &Path) -> SealedPages {
    SealedPages::new(directory.to_owned())
}

fn range(page: &SealedPage, first: u64, last: u64) -> Read {
    let [first, last] = [first, last].map(|record| sample_key(page.id.log, record));
    Read::Page { page: page.info(), first, last }
}

fn by_index(log: LogId, record: u64) -> Read {
    Read::Index { log, key: sample_key(log, record) }
}

fn put_and_load(store: &SealedPages, page: &SealedPage) {
    store.put(chain(1), std::slice::from_ref(page)).unwrap();
    store.load(chain(1), &page.info()).unwrap();
}

fn lacks<T>(result: Result<T, SealedFault>) -> bool {
    matches!(result, Err(SealedFault::Lacks { .. }))
}

fn files_in(directory: &Path) -> Vec<PathBuf> {
    let mut files: Vec<_> = fs::read_dir(directory).unwrap().map(|it| it.unwrap().path()).collect();
    files.sort();
    files
}

#[test]
fn every_read_gives_what_the_store_in_memory_gives_also_after_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let (mut memory, mut reads) = (MemorySealed::default(), Vec::new());
    let store = open(directory.path());
    let full = 10..10 + PAGE_RECORDS_MAX as u64;
    for log in LogId::ALL {
        let sizes = [(0, 10..11), (254, full.clone()), (255, full.clone()), (256, 70..135)];
        let pages = sizes.map(|(number, records)| sample_page(log, number, records));
        // Pages from peers come in any order.
        store.put(chain(1), &pages.iter().rev().cloned().collect::<Vec<_>>()).unwrap();
        let places = [0, 9, 10, 11, 73, 74, 75, 133, 134, 135, 138, 4_105, 4_106];
        for page in &pages {
            memory.put(page.clone());
            let loaded = store.load(chain(1), &page.info()).unwrap();
            assert_eq!(loaded, memory.load(&page.info()).unwrap());
            assert_eq!(store.page(chain(1), &page.info()).unwrap(), *page);
            assert!(lacks(store.page(chain(2), &page.info())));
            reads.extend(places.iter().flat_map(|first| places.map(|it| range(page, *first, it))));
        }
        reads.extend(places.map(|record| by_index(log, record)).iter().filter(|_| log.is_long()));
    }
    let check = |store: SealedPages| {
        for read in &reads {
            assert_eq!(store.read(chain(1), read).unwrap(), memory.read(read).unwrap(), "{read:?}");
        }
        let of = |number| store.read(chain(number), &by_index(LogId::Refunded, 74)).unwrap();
        assert_eq!((of(1).page, of(2)), (256, Found::default()));
    };
    check(store);
    check(open(directory.path()));
}

#[test]
fn the_index_keeps_the_record_that_expires_last_and_then_the_newest() {
    let directory = tempfile::tempdir().unwrap();
    let (store, log) = (open(directory.path()), LogId::References);
    let [old, new] = [1, 2].map(|number| sample_page(log, number, 5..6));
    let mut earlier = sample_page(log, 3, 5..6).records.to_vec();
    earlier[log.record_bytes() - size_of::<u64>()] -= 1;
    let earlier = SealedPage { records: earlier.into(), ..sample_page(log, 3, 5..6) };
    for page in [&old, &new, &old, &earlier] {
        put_and_load(&store, page);
    }
    let found = store.read(chain(1), &by_index(log, 5)).unwrap();
    assert_eq!(found, Found { page: 2, records: new.records.to_vec() });
}

#[test]
fn a_damaged_page_is_lacking_until_it_is_put_again_and_its_neighbour_is_unharmed() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    let pages = [0, 1].map(|number| sample_page(LogId::Keys, number, 0..70));
    store.put(chain(1), &pages[..1]).unwrap();
    let file = directory.path().join("1/keys-0");
    let whole = fs::read(&file).unwrap();
    let all = |page| store.read(chain(1), &range(page, 0, 69));
    assert!(lacks(all(&pages[1])), "it was never written");
    for place in (0..whole.len()).step_by(37) {
        let mut damaged = whole.clone();
        damaged[place] ^= 1;
        for bytes in [&damaged[..], &whole[..place]] {
            fs::write(&file, bytes).unwrap();
            assert!(lacks(all(&pages[0])), "at {place}");
            assert!(lacks(store.load(chain(1), &pages[0].info())), "at {place}");
        }
    }
    store.put(chain(1), &pages[1..]).unwrap();
    assert!(lacks(all(&pages[0])));
    store.put(chain(1), &pages[..1]).unwrap();
    for page in &pages {
        assert_eq!(all(page).unwrap().records, page.records);
    }
    let other = sample_page(LogId::Keys, 0, 1..71);
    assert!(lacks(all(&other)), "another page of the same number");
}

#[test]
fn an_indexed_page_whose_file_is_gone_is_lacking() {
    let directory = tempfile::tempdir().unwrap();
    let (store, page) = (open(directory.path()), sample_page(LogId::Refunded, 7, 0..3));
    put_and_load(&store, &page);
    fs::remove_file(directory.path().join("1/refunded-0")).unwrap();
    assert!(lacks(store.load(chain(1), &page.info())));
}

#[test]
fn a_damaged_index_gives_no_answer_and_is_built_again_at_the_next_start() {
    let directory = tempfile::tempdir().unwrap();
    let (log, index) = (LogId::Refunded, directory.path().join("index"));
    let page = sample_page(log, 7, 0..2_000);
    let start = || {
        let store = open(directory.path());
        store.load(chain(1), &page.info()).map(|_| store)
    };
    let all = |store: &SealedPages| {
        let found = (0..2_000).map(|record| store.read(chain(1), &by_index(log, record)));
        found.map(|it| it.map(|it| it.records)).collect::<Result<Vec<_>, _>>().map(|it| it.concat())
    };
    put_and_load(&open(directory.path()), &page);
    let is_table = |path: &PathBuf| path.extension().is_some_and(|it| it == "sst");
    let table = files_in(&index).into_iter().find(is_table).unwrap();
    let mut bytes = fs::read(&table).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&table, bytes).unwrap();
    let fault = StorageFault::from(all(&start().unwrap()).unwrap_err());
    assert!(fault.to_string().ends_with("A start of the node builds it again"), "{fault}");
    assert_eq!(all(&start().unwrap()).unwrap(), page.records);
    // Damage that shows when the index is opened needs no further start.
    fs::remove_file(files_in(&index).into_iter().find(is_table).unwrap()).unwrap();
    assert_eq!(all(&start().unwrap()).unwrap(), page.records);
}

#[test]
fn an_index_with_another_page_or_a_later_one_is_built_again() {
    let log = LogId::Refunded;
    for number in [7, 8] {
        let (directory, page) = (tempfile::tempdir().unwrap(), sample_page(log, 7, 5..9));
        let store = open(directory.path());
        put_and_load(&store, &sample_page(log, number, 0..5));
        let fault = StorageFault::from(store.load(chain(1), &page.info()).unwrap_err());
        assert!(fault.to_string().contains("does not have the sealed page 7"), "{fault}");
        drop(store);
        let store = open(directory.path());
        put_and_load(&store, &page);
        let has =
            |record| !store.read(chain(1), &by_index(log, record)).unwrap().records.is_empty();
        assert_eq!([has(0), has(5)], [false, true]);
    }
}

#[test]
fn pruning_removes_only_files_without_a_retained_page() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    let retained = |log, first_page| Retained { log, first_page, expired_through: TimeMs::new(0) };
    store.prune(chain(1), &[retained(LogId::Keys, 600)]).unwrap();
    for log in [LogId::Keys, LogId::Refunded] {
        store.put(chain(1), &[255, 511, 512].map(|it| sample_page(log, it, 0..2))).unwrap();
    }
    store.prune(chain(1), &[retained(LogId::Keys, 511), retained(LogId::Refunded, 512)]).unwrap();
    let left = ["keys-1", "keys-2", "refunded-2"].map(|it| directory.path().join("1").join(it));
    assert_eq!(files_in(&directory.path().join("1")), left);
    assert!(!directory.path().join("index").exists(), "nothing has needed it");
}
