//! Old blocks are removed with all that belongs to them, and with nothing else.

use std::fs;
use std::path::Path;
use std::time::{Duration, SystemTime};

use tributary_replica::store::{BlockStore as _, CheckpointStore as _};
use tributary_storage::{Database, DatabaseLimits, PackId};
use tributary_types::{Hash, TimeMs};

use crate::support::{block, certificate, chain, checkpoint, files, height};

const BLOCKS: u64 = 40;

fn length(at: u64) -> usize {
    if at.is_multiple_of(2) { 2_000 } else { 20_000 }
}

fn open(directory: &Path) -> Database {
    Database::open(directory, DatabaseLimits::default()).unwrap()
}

/// Two chains with a checkpoint, and so a file, for every ten blocks.
fn filled(directory: &Path) -> Database {
    let database = open(directory);
    for (at, number) in (1..=BLOCKS).flat_map(|at| [(at, 1), (at, 2)]) {
        let block = block(number, at, length(at));
        database.blocks().put_blocks(std::slice::from_ref(&block)).unwrap();
        database.blocks().put_certificate(&block.header, &certificate(at)).unwrap();
        if at.is_multiple_of(10) {
            database
                .checkpoints()
                .save(chain(number), &checkpoint(number, at, vec![]), true)
                .unwrap();
        }
    }
    database
}

fn check(database: &Database, number: u16, lowest: u64) {
    let (blocks, chain) = (database.blocks(), chain(number));
    for at in 1..=BLOCKS {
        let expected = (at >= lowest).then(|| block(number, at, length(at)));
        assert_eq!(blocks.block(chain, height(at)).unwrap(), expected, "{at}");
    }
    assert_eq!(
        blocks.certificate_from(chain, height(0)).unwrap().unwrap().0.height,
        height(lowest)
    );
    assert_eq!(database.lowest_header(chain).unwrap().unwrap().height, height(lowest));
}

#[test]
fn a_file_goes_with_its_last_block_and_the_format_changes_with_the_first() {
    let directory = tempfile::tempdir().unwrap();
    let database = filled(directory.path());
    let format = || fs::read_to_string(directory.path().join("format")).unwrap();
    let refused = database.remove_blocks(chain(1), height(BLOCKS)).unwrap_err().to_string();
    assert!(refused.ends_with("its checkpoint is at 40"), "{refused}");
    assert_eq!(format(), "3\n");
    for (last, files_left) in [(8, 4), (9, 3), (25, 2), (25, 2), (38, 1), (39, 0)] {
        database.remove_blocks(chain(1), height(last)).unwrap();
        assert_eq!(files(&directory.path().join("bodies/1")).len(), files_left, "{last}");
        check(&database, 1, last + 1);
    }
    drop(database);
    let database = open(directory.path());
    assert!(format() == "4\n" && database.lacks_removed_blocks());
    check(&database, 1, 40);
    check(&database, 2, 1);
}

#[test]
fn rocksdb_frees_the_space_of_small_and_of_fetched_blocks() {
    let directory = tempfile::tempdir().unwrap();
    let database = open(directory.path());
    database.checkpoints().save(chain(1), &checkpoint(1, 1_000, vec![]), true).unwrap();
    let blocks: Vec<_> = (1..=200).map(|at| block(1, at, length(at))).collect();
    database.blocks().put_blocks(&blocks).unwrap();
    database.checkpoints().save(chain(1), &checkpoint(1, 1_001, vec![]), true).unwrap();
    let bytes = |extension: &str| -> u64 {
        let all = files(directory.path()).into_iter();
        let own = all.filter(|path| path.extension().is_some_and(|it| it == extension));
        own.filter_map(|path| path.metadata().ok()).map(|it| it.len()).sum()
    };
    let before = ["sst", "blob"].map(bytes);
    database.remove_blocks(chain(1), height(200)).unwrap();
    database.compact_removed(chain(1), height(200));
    drop(database);
    let after = ["sst", "blob"].map(bytes);
    assert!(after[0] < before[0] / 10 && after[1] < before[1] / 10, "{before:?} {after:?}");
}

#[test]
fn files_on_a_cheaper_disk_go_too_once_it_is_mounted() {
    let (directory, cheap) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let database = filled(directory.path());
    let (mounted, away) = (cheap.path().join("mounted"), cheap.path().join("away"));
    let later = SystemTime::now() + Duration::from_secs(3_600);
    database.move_old_bodies(&mounted, later, &mut || true).unwrap();
    fs::rename(&mounted, &away).unwrap();
    assert!(database.remove_blocks(chain(1), height(10)).is_err());
    fs::rename(&away, &mounted).unwrap();
    database.remove_blocks(chain(1), height(20)).unwrap();
    assert_eq!(files(&mounted.join("1")).len(), 2);
    assert_eq!(fs::read_dir(directory.path().join("bodies/1")).unwrap().count(), 2);
    check(&database, 1, 21);
}

#[test]
fn the_index_finds_packs_by_height_and_time_and_takes_none_that_overlaps() {
    let directory = tempfile::tempdir().unwrap();
    let pack = |number, first, last| PackId {
        chain: chain(number),
        first: height(first),
        last: height(last),
        time: TimeMs::new(10 * last),
        epoch: 0,
        hash: Hash::ZERO,
    };
    let index = open(directory.path()).pack_index().unwrap();
    assert!(index.is_empty().unwrap());
    for pack in [pack(1, 1, 10), pack(1, 21, 30), pack(1, 21, 30), pack(2, 1, 50)] {
        assert!(index.record(&pack).unwrap());
    }
    for (first, last) in [(10, 15), (15, 21), (22, 29), (11, 40)] {
        assert!(!index.record(&pack(1, first, last)).unwrap());
    }
    assert_eq!([1, 2].map(|it| index.advance(chain(it)).unwrap().get()), [10, 50]);
    drop(index);
    let index = open(directory.path()).pack_index().unwrap();
    assert_eq!(index.packed(chain(1)).unwrap(), height(10));
    let found = [10, 11, 21, 31].map(|at| index.containing(chain(1), height(at)).unwrap());
    assert_eq!(found, [Some(pack(1, 1, 10)), None, Some(pack(1, 21, 30)), None]);
    let found = [100, 101, 301].map(|it| index.first_from_time(chain(1), TimeMs::new(it)).unwrap());
    assert_eq!(found, [Some(pack(1, 1, 10)), Some(pack(1, 21, 30)), None]);
    assert!(index.record(&pack(1, 11, 20)).unwrap());
    assert_eq!(index.advance(chain(1)).unwrap(), height(30));
    assert_eq!(fs::read_to_string(directory.path().join("format")).unwrap(), "3\n");
}
