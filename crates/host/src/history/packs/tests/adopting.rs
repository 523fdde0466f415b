//! A node without old blocks takes the store's packs, but only those of its own chain.

use std::ops::RangeInclusive;

use tributary_chain::epoch::ShortId;

use super::*;
use crate::history::archive::backfill::{Backfill, BackfillContext, BlockSource};
use crate::history::archive::verify::samples::id;

const PATIENCE: Duration = Duration::from_secs(60);
const EPOCH: [u8; 8] = *b"an epoch";

struct Peer(Arc<Vec<ArchivedBlock>>);

impl BlockSource for Peer {
    fn name(&self) -> String {
        "a peer".to_owned()
    }

    async fn blocks(
        &self,
        within: RangeInclusive<BlockHeight>,
    ) -> Result<Vec<ArchivedBlock>, String> {
        Ok(self.0.iter().rev().filter(|it| within.contains(&it.header.height)).cloned().collect())
    }
}

/// Runs the backfill from the last of these blocks until none is missing. Returns the heights on the disk.
async fn join(node: &Node, blocks: &[ArchivedBlock]) -> Vec<u64> {
    let (missing, served) = (Arc::new(MissingBlocks::default()), Arc::new(blocks.to_vec()));
    missing.state_is_at(blocks.last().unwrap().header.clone());
    let backfill = Backfill::new(BackfillContext {
        rules: Arc::new(rules()),
        reader: Arc::new(node.reader()),
        missing: Arc::clone(&missing),
        peers: Box::new(move || vec![Peer(Arc::clone(&served))]),
        refusals: Arc::default(),
    });
    let complete = async {
        while missing.may_lack_blocks() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::select! {
        ended = backfill.with_packs(Some(Arc::clone(&node.packs))).run() => panic!("{ended:?}"),
        complete = tokio::time::timeout(PATIENCE, complete) => complete.unwrap(),
    }
    let is_here = |height: &u64| node.packs.local.header(CHAIN, at(*height)).unwrap().is_some();
    (1..=blocks.len() as u64).filter(is_here).collect()
}

/// The sample chain, restored from a backup that ends with block 25.
fn restored(last: u64) -> Vec<ArchivedBlock> {
    changed_chain(last, |header| {
        let mut root = *header.body_root.as_bytes();
        root[..8].copy_from_slice(&EPOCH);
        if header.height > at(25) {
            header.body_root = Hash::from_bytes(root);
        }
    })
}

#[tokio::test]
async fn a_new_node_fetches_only_what_its_retention_keeps() {
    let (store, blocks) = (tempfile::tempdir().unwrap(), chain(66));
    Node::after(store.path(), &blocks);
    let node = Node::new(store.path(), Some(KEEP_MS));
    assert_eq!(join(&node, &blocks).await, Vec::from_iter(51..=66));
    assert!(node.packs.database.lacks_removed_blocks());
    assert_eq!((node.work(), node.packed()), (None, 60));
    node.check_reads(&blocks);

    let keeper = Node::new(store.path(), None);
    assert_eq!(join(&keeper, &blocks).await, Vec::from_iter(1..=66));
}

#[tokio::test]
async fn a_search_skips_the_frames_whose_ids_this_node_has_seen() {
    let (store, blocks) = (tempfile::tempdir().unwrap(), chain(66));
    let candidates = |node: &Node| {
        let found = Downloads::Never.during(|| node.reader().candidates(at(5)..at(31), &id(17)));
        found.unwrap().into_iter().map(BlockHeight::get).collect::<Vec<_>>()
    };
    assert_eq!(candidates(&Node::after(store.path(), &blocks)), [17]);
    let node = Node::new(store.path(), Some(KEEP_MS));
    join(&node, &blocks).await;
    assert_eq!(candidates(&node), Vec::from_iter(5..31));
    for height in 1..30 {
        node.reader().stored(at(height)).unwrap();
    }
    assert_eq!(candidates(&node), Vec::from_iter([17].into_iter().chain(21..31)));
}

#[tokio::test]
async fn peers_fill_in_for_a_pack_that_is_missing_or_damaged() {
    let (store, blocks) = (tempfile::tempdir().unwrap(), chain(66));
    Node::after(store.path(), &blocks);
    let files = files(store.path());
    fs::remove_file(&files[1]).unwrap();
    fs::copy(&files[0], &files[3]).unwrap();
    let node = Node::new(store.path(), Some(KEEP_MS));
    assert_eq!(join(&node, &blocks).await, Vec::from_iter((11..=20).chain(31..=40).chain(51..=66)));
    node.check_reads(&blocks);
    assert!(node.work().unwrap().contains("cannot be decrypted"));
    assert!(files[1].exists() && node.packed() == 30);
}

#[tokio::test]
async fn packs_of_blocks_that_a_restore_has_lost_pass_for_nothing() {
    let (store, blocks) = (tempfile::tempdir().unwrap(), restored(66));
    Node::after(store.path(), &chain(66));
    let node = Node::new(store.path(), Some(KEEP_MS));
    assert_eq!(join(&node, &blocks).await, Vec::from_iter(21..=66));
    assert_eq!((node.work(), node.packed()), (None, 60));
    let epoch = ShortId(u64::from_be_bytes(EPOCH)).to_string();
    let files = files(store.path());
    let of_epoch = files.iter().filter(|it| it.to_str().unwrap().contains(&epoch));
    assert_eq!((files.len(), of_epoch.count()), (10, 4));

    let later = Node::new(store.path(), Some(KEEP_MS));
    assert_eq!(join(&later, &blocks).await, Vec::from_iter(51..=66));
    later.check_reads(&blocks);
}

#[tokio::test]
async fn a_restore_copies_only_the_blocks_above_the_packs_of_its_own_chain() {
    let store = tempfile::tempdir().unwrap();
    Node::after(store.path(), &chain(66));
    let restore = |node: &Node, blocks: &[ArchivedBlock]| {
        let mut hash_at = |height: BlockHeight| {
            Ok::<_, PacksError>(blocks[usize::try_from(height.get()).unwrap()].header.parent)
        };
        let found = node.packs.adopt_highest(&blocks.last().unwrap().header, &mut hash_at);
        found.map(BlockHeight::get).map_err(|error| error.to_string())
    };
    let new = || Node::new(store.path(), Some(KEEP_MS));
    let (node, blocks) = (new(), chain(56));
    assert_eq!(restore(&node, &blocks), Ok(40));
    node.put(&blocks[40..]);
    assert_eq!(join(&node, &blocks).await, Vec::from_iter(41..=56));
    node.check_reads(&blocks);

    assert_eq!(restore(&new(), &restored(66)), Ok(20));
    assert_eq!(restore(&Node::new(store.path(), None), &blocks), Ok(0));
    let stranger = Node::with_key(store.path(), Some(KEEP_MS), '2');
    assert!(restore(&stranger, &blocks).unwrap_err().contains("another key"));
    let files = files(store.path());
    fs::write(&files[3], "no pack at all").unwrap();
    assert_eq!(restore(&new(), &blocks), Ok(30));
    let content = fs::read(&files[2]).unwrap();
    fs::write(&files[2], &content[..content.len() - 1]).unwrap();
    assert_eq!(restore(&new(), &blocks), Ok(20));
    assert_eq!(restore(&new(), &chain(66)), Ok(50), "it reads no lower pack");
}

impl BlockOrigin for Vec<ArchivedBlock> {
    type Error = PacksError;

    fn hash_at(&self, height: BlockHeight) -> Result<Hash, PacksError> {
        Ok(rules().hash(&self[usize::try_from(height.get()).unwrap() - 1].header))
    }

    fn blocks(
        &self,
        heights: RangeInclusive<BlockHeight>,
        each: &mut dyn FnMut(&ArchivedBlock) -> Result<(), PacksError>,
    ) -> Result<(), PacksError> {
        self.iter().filter(|it| heights.contains(&it.header.height)).try_for_each(each)
    }
}

#[tokio::test]
async fn packs_that_are_made_again_have_the_names_of_the_lost_ones() {
    // Block 24 begins another hour, and the chain is restored after block 25.
    let later = |header: &mut Header| header.time = header.time.plus_ms(HOUR_MS - 24_000);
    for blocks in [changed_chain(66, later), restored(66)] {
        let store = tempfile::tempdir().unwrap();
        Node::after(store.path(), &chain(66));
        let others = files(store.path());
        let node = Node::after(store.path(), &blocks);
        let all = files(store.path());
        let own: Vec<_> = all.iter().filter(|it| !others.contains(it)).collect();
        let repack =
            || Node::new(store.path(), None).packs.repack((CHAIN, at(66)), &blocks).unwrap();
        let whole = repack();
        assert_eq!((whole.made, whole.damaged.len()), (0, 0));

        for lost in [own[0], own[1], own[own.len() - 1]] {
            fs::remove_file(lost).unwrap();
        }
        fs::write(own[2], "no pack at all").unwrap();
        let Repacked { found, made, damaged } = repack();
        assert_eq!((found, made, damaged.len()), (whole.found - 4, 3, 1), "{damaged:?}");
        fs::remove_file(own[2]).unwrap();
        assert_eq!(repack().made, 1);
        assert_eq!(files(store.path()), all);
        node.check_reads(&blocks);
        let new = Node::new(store.path(), Some(KEEP_MS));
        assert!(join(&new, &blocks).await[0] > 40);

        fs::remove_dir_all(store.path()).unwrap();
        fs::create_dir(store.path()).unwrap();
        assert_eq!(repack().made, whole.found);
    }
}
