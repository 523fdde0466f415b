//! Damaged database files are detected and never returned. Unused page files are deleted.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use tributary_ledger::Page;
use tributary_replica::store::{
    BlockStore, Checkpoint, CheckpointStore, StorageFault, StoredBlock,
};
use tributary_storage::{Database, DatabaseLimits};

use crate::support::{
    Dice, block, bytes, certificate, chain, checkpoint, copy_directory, cut, files, flip, height,
    is_corrupt, page,
};

const BLOCKS: u64 = 12;
const FETCHED: u64 = 4;

fn filled(directory: &Path) {
    let database = Database::open(directory, DatabaseLimits::default()).unwrap();
    let blocks = database.blocks();
    // Blocks up to a checkpoint are fetched, not executed, so they are stored in RocksDB.
    database.checkpoints().save(chain(1), &checkpoint(1, FETCHED, vec![]), true).unwrap();
    for at in 1..=BLOCKS {
        let length = if at % 2 == 0 { 300 } else { 20_000 };
        let block = block(1, at, length);
        blocks.put_blocks(std::slice::from_ref(&block)).unwrap();
        blocks.put_certificate(&block.header, &certificate(at)).unwrap();
    }
    let pages = (0..8).map(|number| page(1, number, &[7; 3_000])).collect();
    database.checkpoints().save(chain(1), &checkpoint(1, BLOCKS, pages), true).unwrap();
}

fn page_files(directory: &Path) -> Vec<PathBuf> {
    files(&directory.join("pages"))
}

fn body_files(directory: &Path) -> Vec<PathBuf> {
    files(&directory.join("bodies"))
}

type Everything = (Option<Checkpoint>, Vec<Option<StoredBlock>>, Option<u64>);

fn read_all(directory: &Path) -> Result<Everything, StorageFault> {
    let database = Database::open(directory, DatabaseLimits::default())?;
    let blocks = database.blocks();
    let bodies =
        (1..=BLOCKS).map(|at| blocks.block(chain(1), height(at))).collect::<Result<Vec<_>, _>>()?;
    let certified = blocks.last_certificate(chain(1))?;
    let certified = certified.map(|(header, _)| header.height.get());
    Ok((database.checkpoints().load(chain(1))?, bodies, certified))
}

#[test]
fn a_kept_checkpoint_is_read_in_any_parts_until_it_is_dropped() {
    let directory = tempfile::tempdir().unwrap();
    let database = Database::open(directory.path(), DatabaseLimits::default()).unwrap();
    let mut checkpoints = database.checkpoints();
    let [first, second, third] = [0, 1, 2].map(|at| page(1, at, &bytes(at.into(), 3_000)));
    let older = vec![page(1, 0, b"replaced"), second.clone(), third.clone()];
    checkpoints.save(chain(1), &checkpoint(1, 1, older), true).unwrap();
    checkpoints.save(chain(1), &checkpoint(1, 2, vec![first.clone()]), false).unwrap();
    let kept = checkpoints.keep(chain(1)).unwrap();
    let mut replace =
        |at| checkpoints.save(chain(1), &checkpoint(1, at, vec![page(1, 0, b"x")]), true);
    replace(3).unwrap();
    let stream =
        [second, third, first].map(|page| tributary_types::Encode::to_bytes(&page)).concat();
    assert_eq!(kept.bytes(), stream.len() as u64);
    for length in [1_000, 3_009, 4_000, 100_000] {
        let parts = (0..kept.bytes()).step_by(length).map(|at| kept.read(at, length).unwrap());
        assert!(parts.eq(stream.chunks(length)), "{length}");
    }
    assert!(kept.read(u64::MAX, 1).unwrap().is_empty());
    assert_eq!(page_files(directory.path()).len(), 3);
    flip(&directory.path().join("pages/1/1-2"), 5);
    assert!(is_corrupt(&kept.read(0, 100_000).unwrap_err()));
    drop(kept);
    replace(4).unwrap();
    assert_eq!(page_files(directory.path()).len(), 1);
}

#[test]
fn old_blocks_move_to_another_directory_and_are_still_found() {
    let (directory, cheap) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    filled(directory.path());
    let (expected, finished) = (read_all(directory.path()).unwrap(), body_files(directory.path()));
    let database = Database::open(directory.path(), DatabaseLimits::default()).unwrap();
    let unfinished = block(1, BLOCKS + 1, 20_000);
    database.blocks().put_blocks(std::slice::from_ref(&unfinished)).unwrap();
    let (now, hour) = (SystemTime::now(), Duration::from_secs(3_600));
    let moved =
        |to: &Path, before, go_on: bool| database.move_old_bodies(to, before, &mut || go_on);

    assert_eq!(moved(cheap.path(), now - hour, true).unwrap(), 0, "they are too young");
    assert_eq!(moved(cheap.path(), now + hour, false).unwrap(), 0, "it was interrupted");
    assert!(moved(&finished[0], now + hour, true).is_err(), "that is no directory");
    assert!(!finished[0].is_symlink());
    let bytes = finished[0].metadata().unwrap().len();
    assert_eq!(moved(cheap.path(), now + hour, true).unwrap(), bytes);
    assert_eq!(moved(cheap.path(), now + hour, true).unwrap(), 0, "each moves once");
    assert_eq!(files(cheap.path()), [finished[0].read_link().unwrap()]);
    assert_eq!(database.blocks().block(chain(1), height(BLOCKS + 1)).unwrap(), Some(unfinished));
    drop(database);
    assert_eq!(read_all(directory.path()).unwrap(), expected);
    // A node fetches such blocks from its peers.
    drop(cheap);
    assert!(matches!(read_all(directory.path()), Err(StorageFault::Corrupt { .. })));
}

#[test]
fn damage_anywhere_in_tables_blobs_and_files_is_reported_or_harmless() {
    let directory = tempfile::tempdir().unwrap();
    filled(directory.path());
    let expected = read_all(directory.path()).unwrap();
    let data = |path: &Path| path.extension().is_some_and(|e| e == "sst" || e == "blob");
    let mut names: Vec<_> = files(directory.path()).into_iter().filter(|path| data(path)).collect();
    assert!(names.iter().any(|name| name.extension().unwrap() == "blob"));
    names.extend([page_files(directory.path()), body_files(directory.path())].concat());
    let mut noticed = 0;
    for name in &names {
        let length = usize::try_from(name.metadata().unwrap().len()).unwrap();
        for part in 0..6 {
            let copy = tempfile::tempdir().unwrap();
            copy_directory(directory.path(), copy.path());
            let file = copy.path().join(name.strip_prefix(directory.path()).unwrap());
            let at = length * part / 6 + part;
            if part == 5 {
                cut(&file, at as u64)
            } else {
                flip(&file, 8 * at + part)
            }
            match read_all(copy.path()) {
                Ok(found) => assert!(found == expected, "damage at {at} of {name:?}"),
                Err(StorageFault::Corrupt { .. } | StorageFault::Io { .. }) => noticed += 1,
                Err(fault) => panic!("{fault}"),
            }
        }
    }
    assert!(noticed > names.len(), "{noticed} of {} damages were noticed", 6 * names.len());
}

#[test]
fn a_rotten_block_is_reported_under_its_name_and_others_are_still_read() {
    let directory = tempfile::tempdir().unwrap();
    filled(directory.path());
    let blob = files(directory.path())
        .into_iter()
        .find(|path| path.extension().is_some_and(|e| e == "blob"))
        .unwrap();
    let [bodies] = &body_files(directory.path())[..] else { panic!("one checkpoint, one file") };
    // A byte inside the first large body.
    flip(&blob, 8 * 5_000);
    flip(bodies, 8 * 5_000);
    let database = Database::open(directory.path(), DatabaseLimits::default()).unwrap();
    for rotten in [1, FETCHED + 1] {
        let fault = database.blocks().block(chain(1), height(rotten)).unwrap_err().to_string();
        let named = format!("blocks of chain 1 at {rotten} is corrupt: ");
        assert!(fault.starts_with(&named), "{fault}");
        for next in [rotten + 1, rotten + 2] {
            assert!(database.blocks().block(chain(1), height(next)).unwrap().is_some());
        }
    }
    let length = bodies.metadata().unwrap().len();
    cut(bodies, length - 1);
    let said = database.blocks().block(chain(1), height(BLOCKS - 1)).unwrap_err().to_string();
    assert!(said.ends_with("bodies/1/0 is corrupt: too short"), "{said}");
    fs::remove_file(bodies).unwrap();
    let said = database.blocks().block(chain(1), height(BLOCKS - 1)).unwrap_err().to_string();
    assert!(said.ends_with("bodies/1/0 is corrupt: missing"), "{said}");
}

/// A power failure can leave this: RocksDB has flushed the places of bodies that no checkpoint has
/// synced. It flushes by itself, or for another chain.
#[test]
fn blocks_whose_bodies_were_never_synced_are_forgotten_and_put_again() {
    let directory = tempfile::tempdir().unwrap();
    let at = |at| block(1, at, if at % 3 == 0 { 300 } else { 20_000 });
    {
        let database = Database::open(directory.path(), DatabaseLimits::default()).unwrap();
        let (blocks, mut checkpoints) = (database.blocks(), database.checkpoints());
        blocks.put_blocks(&[at(1), at(2), at(3)]).unwrap();
        checkpoints.save(chain(1), &checkpoint(1, 3, vec![]), true).unwrap();
        blocks.put_blocks(&[at(4), at(5), at(6), block(2, 1, 20_000)]).unwrap();
        checkpoints.save(chain(2), &checkpoint(2, 1, vec![]), true).unwrap();
    }
    assert!(directory.path().join("bodies/1/1").is_file());
    cut(&directory.path().join("bodies/1/1"), 0);
    fs::write(directory.path().join("bodies/1/notes"), b"of somebody else").unwrap();
    for _ in 0..2 {
        let database = Database::open(directory.path(), DatabaseLimits::default()).unwrap();
        let blocks = database.blocks();
        let found = |number| blocks.block(chain(1), height(number)).unwrap();
        assert_eq!(
            [1, 2, 3, 4, 5, 6].map(found),
            [1, 2, 3, 0, 0, 0].map(|number| { (number > 0).then(|| at(number)) })
        );
        assert_eq!(blocks.block(chain(2), height(1)).unwrap(), Some(block(2, 1, 20_000)));
        let gap = blocks.first_gap(chain(1), height(1)..=height(9)).unwrap();
        assert_eq!(gap, Some(height(4)..=height(9)));
        assert!(!directory.path().join("bodies/1/1").exists());
        assert!(directory.path().join("bodies/1/notes").is_file());
    }
    let database = Database::open(directory.path(), DatabaseLimits::default()).unwrap();
    database.blocks().put_blocks(&[at(4), at(5), at(6)]).unwrap();
    database.checkpoints().save(chain(1), &checkpoint(1, 5, vec![]), false).unwrap();
    drop(database);
    let database = Database::open(directory.path(), DatabaseLimits::default()).unwrap();
    for number in 1..=5 {
        let found = database.blocks().block(chain(1), height(number)).unwrap();
        assert_eq!(found, Some(at(number)), "block {number}");
    }
    assert_eq!(database.blocks().block(chain(1), height(6)).unwrap(), None);
}

/// Otherwise the next start would take every body file for an unsynced one, and delete it.
#[test]
fn a_checkpoint_that_names_no_body_file_is_corrupt() {
    const FAMILIES: [&str; 6] =
        ["default", "checkpoints", "headers", "blocks", "places", "certificates"];
    let directory = tempfile::tempdir().unwrap();
    filled(directory.path());
    let bodies = body_files(directory.path());
    let engine = directory.path().join("rocksdb");
    let database = rocksdb::DB::open_cf(&rocksdb::Options::default(), engine, FAMILIES).unwrap();
    database.delete_cf(database.cf_handle("places").unwrap(), [0_u8, 1]).unwrap();
    drop(database);
    let fault = read_all(directory.path()).unwrap_err();
    assert!(is_corrupt(&fault), "{fault}");
    assert!(!bodies.is_empty() && body_files(directory.path()) == bodies);
}

fn save(directory: &Path, at: u64, pages: Vec<Page>) {
    let database = Database::open(directory, DatabaseLimits::default()).unwrap();
    database.checkpoints().save(chain(1), &checkpoint(1, at, pages), false).unwrap();
}

fn load(directory: &Path) -> Result<Option<Checkpoint>, StorageFault> {
    Database::open(directory, DatabaseLimits::default())?.checkpoints().load(chain(1))
}

#[test]
fn a_rotten_page_and_a_missing_file_are_named() {
    let directory = tempfile::tempdir().unwrap();
    filled(directory.path());
    let [file] = &page_files(directory.path())[..] else { panic!("one section, one file") };
    flip(file, 8 * (5 * 3_000 + 7));
    let said = load(directory.path()).unwrap_err().to_string();
    assert_eq!(said, "page 5 of section 1 of chain 1 is corrupt: checksum does not match");
    flip(file, 8 * (5 * 3_000 + 7));
    assert!(load(directory.path()).is_ok());
    cut(file, 7 * 3_000);
    let said = load(directory.path()).unwrap_err().to_string();
    assert!(said.ends_with("pages/1/1-2 is corrupt: too short"), "{said}");
    fs::remove_file(file).unwrap();
    let said = load(directory.path()).unwrap_err().to_string();
    assert!(said.ends_with("pages/1/1-2 is corrupt: missing"), "{said}");
}

#[test]
fn files_that_a_crash_left_behind_are_replaced_and_removed() {
    let directory = tempfile::tempdir().unwrap();
    save(directory.path(), 1, vec![page(1, 1, b"one"), page(2, 1, b"two")]);
    let pages = directory.path().join("pages/1");
    // A file of the next checkpoint, written before the process ended, and another file.
    fs::write(pages.join("1-2"), b"longer than what follows").unwrap();
    fs::write(pages.join("9-2"), b"of a section that does not change").unwrap();
    fs::write(pages.join("notes"), b"of somebody else").unwrap();
    assert_eq!(load(directory.path()).unwrap().unwrap().header.height.get(), 1);
    save(directory.path(), 2, vec![page(1, 1, b"new")]);
    let found = load(directory.path()).unwrap().unwrap();
    assert_eq!(found.pages, [page(1, 1, b"new"), page(2, 1, b"two")]);
    let names: Vec<_> = page_files(directory.path())
        .iter()
        .map(|path| path.file_name().unwrap().to_owned())
        .collect();
    assert_eq!(names, ["1-2", "2-1", "notes"]);
}

/// Pages of one size, of which each checkpoint changes a few at random. The files never take much
/// more than twice the size of the pages.
#[test]
fn files_of_pages_stay_in_proportion_to_the_state() {
    const PAGES: u32 = 60;
    const PAGE_BYTES: usize = 100_000;
    const SLACK_BYTES: u64 = 1 << 20;
    let directory = tempfile::tempdir().unwrap();
    let database = Database::open(directory.path(), DatabaseLimits::default()).unwrap();
    let (mut checkpoints, mut dice) = (database.checkpoints(), Dice::new(7));
    let mut expected: Vec<_> =
        (0..PAGES).map(|number| page(3, number, &bytes(u64::from(number), PAGE_BYTES))).collect();
    checkpoints.save(chain(1), &checkpoint(1, 1, expected.clone()), true).unwrap();
    for at in 2..100 {
        let mut changed = std::collections::BTreeMap::new();
        for _ in 0..dice.below(9) {
            let number = u32::try_from(dice.below(u64::from(PAGES))).unwrap();
            changed
                .insert(number, page(3, number, &bytes(at << 32 | u64::from(number), PAGE_BYTES)));
        }
        changed.iter().for_each(|(number, page)| expected[*number as usize] = page.clone());
        let changed = changed.into_values().collect();
        checkpoints.save(chain(1), &checkpoint(1, at, changed), false).unwrap();
        let sizes =
            page_files(directory.path()).into_iter().map(|path| path.metadata().unwrap().len());
        let (total, live) = (sizes.sum::<u64>(), u64::from(PAGES) * PAGE_BYTES as u64);
        assert!(total <= 2 * live + SLACK_BYTES, "{total} bytes at {at}");
        assert_eq!(checkpoints.load(chain(1)).unwrap(), Some(checkpoint(1, at, expected.clone())));
    }
}

#[test]
fn a_database_with_a_damaged_table_says_so_and_goes_on_saving() {
    let directory = tempfile::tempdir().unwrap();
    filled(directory.path());
    let open = || Database::open(directory.path(), DatabaseLimits::default()).unwrap();
    let has_headers = |path: &PathBuf| {
        path.extension().is_some_and(|it| it == "sst")
            && fs::read(path).unwrap().windows(7).any(|it| it == b"headers")
    };
    flip(&files(directory.path()).into_iter().find(has_headers).unwrap(), 80);
    assert!(is_corrupt(&open().check_block(chain(1), height(1)).unwrap_err()));
    let database = open();
    assert!(database.damage().unwrap().starts_with("headers of chain 1 at 1 is corrupt"));
    let marker = fs::read_to_string(directory.path().join("damaged")).unwrap();
    assert_eq!(database.damage(), Some(marker.as_str()), "the format of release 0.4");
    // With compactions, RocksDB stops writes at 36 new tables.
    for at in BLOCKS + 1..BLOCKS + 40 {
        database.blocks().put_blocks(&[block(1, 1, 300), block(1, at, 300)]).unwrap();
        database.checkpoints().save(chain(1), &checkpoint(1, at, vec![]), false).unwrap();
    }
}

#[test]
fn a_check_of_pages_tells_damage_from_a_later_save() {
    let directory = tempfile::tempdir().unwrap();
    filled(directory.path());
    let database = Database::open(directory.path(), DatabaseLimits::default()).unwrap();
    let mut store = database.checkpoints();
    let mut rest = store.places(chain(1)).unwrap();
    flip(&page_files(directory.path())[0], 5);
    assert_eq!(store.check(chain(1), &mut rest, 4_000).unwrap(), 6_000);
    assert!(is_corrupt(&store.check(chain(1), &mut rest, 1 << 20).unwrap_err()));
    store.save(chain(1), &checkpoint(1, BLOCKS, vec![page(1, 0, b"x")]), true).unwrap();
    store.check(chain(1), &mut rest, 1).unwrap();
    assert!(rest.is_empty());
}

#[test]
fn moved_blocks_overwrite_no_others_and_their_absent_disk_is_no_damage() {
    let [old, new, cheap] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let later = SystemTime::now() + Duration::from_secs(3_600);
    let [_, database] = [&old, &new].map(|directory| {
        filled(directory.path());
        let database = Database::open(directory.path(), DatabaseLimits::default()).unwrap();
        database.move_old_bodies(cheap.path(), later, &mut || true).unwrap();
        database
    });
    assert_eq!(files(cheap.path()).len(), 2);
    assert!(database.check_block(chain(1), height(5)).unwrap().is_some());
    drop(cheap);
    assert!(matches!(database.check_block(chain(1), height(5)), Err(StorageFault::Unavailable(_))));
}
