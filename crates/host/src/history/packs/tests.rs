//! Packs over a real database and a store in a directory, with chains that are made by hand.

mod adopting;
mod forging;
mod leaving;

use std::fs;
use std::path::{Path, PathBuf};

use tempfile::TempDir;
use tributary_chain::certificate::Vote;
use tributary_chain::{Certificate, Header};
use tributary_objects::ObjectStore;
use tributary_replica::store::{Checkpoint, CheckpointStore as _, StorageFault};
use tributary_storage::DatabaseLimits;
use tributary_types::TimeMs;
use tributary_wire::node::ArchivedBlock;

use super::background::Rounds;
use super::*;
use crate::history::archive::blocks::BlockReader;
use crate::history::archive::marks::Marks;
use crate::history::archive::verify::samples::{chain, keys, rules};
use crate::history::archive::verify::stored;

const CHAIN: ChainId = ChainId::new(1);
/// Ten of the sample blocks, which are a second apart.
const BLOCKS_PER_PACK: u64 = 10;
const KEEP_MS: u64 = 14_000;

fn at(height: u64) -> BlockHeight {
    BlockHeight::new(height)
}

/// The sample chain with changed headers, linked and signed again.
fn changed_chain(last: u64, change: impl Fn(&mut Header)) -> Vec<ArchivedBlock> {
    let (mut blocks, mut parent) = (chain(last), Hash::ZERO);
    for block in &mut blocks {
        block.header.parent = parent;
        change(&mut block.header);
        parent = rules().hash(&block.header);
        let keys = keys();
        let votes = (0..).zip(&keys[..2]).map(|(number, key)| Vote::sign(number, key, &parent));
        block.certificate = block.certificate.take().map(|_| Certificate::new(votes.collect()));
    }
    blocks
}

/// The packs in a store, ascending.
fn files(store: &Path) -> Vec<PathBuf> {
    let listed = ObjectStore::open(&store.into()).unwrap().list("").unwrap();
    listed.iter().filter(|it| it.name.ends_with(".pack")).map(|it| store.join(&it.name)).collect()
}

struct Node {
    packs: Arc<Packs>,
    marks: Marks,
    folder: TempDir,
}

impl Node {
    fn new(store: &Path, keep_ms: Option<u64>) -> Self {
        Self::with_key(store, keep_ms, '1')
    }

    fn with_key(store: &Path, keep_ms: Option<u64>, digit: char) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let key = folder.path().join("key");
        fs::write(&key, digit.to_string().repeat(64)).unwrap();
        let pack_bytes = BLOCKS_PER_PACK * format::weight(&stored(&chain(1)[0]));
        let (store, backup) = (store.into(), String::new());
        let settings = PackSettings { store, key, keep_hours: None, backup, pack_bytes };
        let database =
            Database::open(&folder.path().join("data"), DatabaseLimits::default()).unwrap();
        let packs = Packs::new(&settings, &database, Hash::ZERO, keep_ms, &Arc::default()).unwrap();
        packs.add_chain(Arc::new(rules()), Arc::default());
        Self { packs: Arc::new(packs), marks: Marks::new(database.marks()), folder }
    }

    /// A node that has these blocks, a checkpoint and a backup at the last one, and has done its work.
    fn after(store: &Path, blocks: &[ArchivedBlock]) -> Self {
        let (node, last) = (Self::new(store, Some(KEEP_MS)), blocks.last().unwrap());
        node.put(blocks);
        node.save(last);
        node.packs.note_backup(CHAIN, last.header.height);
        assert_eq!(node.work(), None);
        node
    }

    fn reader(&self) -> BlockReader {
        BlockReader::new(CHAIN, archive(Some(&self.packs), &self.packs.database), 0)
    }

    fn put(&self, blocks: &[ArchivedBlock]) {
        self.reader().put_fetched(blocks).unwrap();
    }

    fn save(&self, block: &ArchivedBlock) {
        let checkpoint =
            Checkpoint { index: 1, term: 1, header: block.header.clone(), pages: vec![] };
        self.packs.database.checkpoints().save(CHAIN, &checkpoint, true).unwrap();
    }

    /// Does all that can be done, and returns the failure.
    fn work(&self) -> Option<String> {
        let mut rounds = Rounds::default();
        while self.packs.round(&mut rounds, &self.marks) {}
        rounds.failure()
    }

    fn packed(&self) -> u64 {
        self.packs.index.packed(CHAIN).unwrap().get()
    }

    fn lowest(&self) -> u64 {
        self.packs.database.lowest_header(CHAIN).unwrap().unwrap().height.get()
    }

    /// Every read gives what a node with all these blocks on its disk gives.
    fn check_reads(&self, blocks: &[ArchivedBlock]) {
        let (reader, last) = (self.reader(), blocks.last().unwrap().header.height);
        assert_eq!(reader.first_gap(at(1)..=last).unwrap(), None);
        for (index, block) in blocks.iter().enumerate() {
            let Header { height, time, .. } = block.header;
            assert_eq!(reader.stored(height).unwrap(), Some(stored(block)));
            assert_eq!(reader.header(height).unwrap().as_ref(), Some(&block.header));
            let certified = |it: &ArchivedBlock| Some((it.header.clone(), it.certificate.clone()?));
            let expected = blocks[index..].iter().find_map(certified);
            assert_eq!(reader.certificate_from(height).unwrap(), expected, "{height}");
            for time in [time.minus_ms(1), time] {
                assert_eq!(reader.first_height_from(time, last).unwrap(), Some(height));
                assert_eq!(reader.first_height_from(time, at(height.get() - 1)).unwrap(), None);
            }
        }
        assert_eq!(reader.first_height_from(TimeMs::new(u64::MAX), last).unwrap(), None);
    }
}

#[track_caller]
fn unavailable<T: std::fmt::Debug>(read: Result<T, StorageFault>) -> String {
    match read {
        Err(StorageFault::Unavailable(reason)) => reason,
        other => panic!("{other:?}"),
    }
}
