//! The backfill against peers that have, lack, hide or forge blocks.

use std::sync::Mutex;

use tributary_chain::certificate::DESCENDANTS_MAX;
use tributary_replica::store::BlockStore as _;
use tributary_storage::memory::{MemoryBlocks, MemoryDisk};

use super::*;
use crate::history::archive::descent;
use crate::history::archive::history::ReadError;
use crate::history::archive::verify::samples::{chain, forgeries, rules};
use crate::history::archive::verify::stored;

const BLOCKS: u64 = 20;
/// Blocks in one reply of a peer.
const BLOCKS_PER_REPLY: usize = 3;
const PATIENCE: Duration = Duration::from_secs(30);

/// A peer with these blocks. It records what it was asked for.
#[derive(Clone)]
struct Peer {
    blocks: Vec<ArchivedBlock>,
    asked: Arc<Mutex<Vec<RangeInclusive<u64>>>>,
}

impl Peer {
    fn with(blocks: Vec<ArchivedBlock>) -> Self {
        Self { blocks, asked: Arc::default() }
    }

    fn asked(&self) -> Vec<RangeInclusive<u64>> {
        self.asked.lock().unwrap().clone()
    }
}

impl BlockSource for Peer {
    fn name(&self) -> String {
        "a peer".to_owned()
    }

    async fn blocks(
        &self,
        within: RangeInclusive<BlockHeight>,
    ) -> Result<Vec<ArchivedBlock>, String> {
        let (low, high) = (within.start().get(), within.end().get());
        self.asked.lock().unwrap().push(low..=high);
        let Ok(top) = usize::try_from(high) else { return Err("too high".to_owned()) };
        let wanted = self.blocks.get(..top).ok_or("not here")?.iter().rev();
        let wanted = wanted.take_while(|block| block.header.height.get() >= low);
        Ok(wanted.take(BLOCKS_PER_REPLY).cloned().collect())
    }
}

/// An archive with some blocks of the chain, and its backfill.
struct Replica {
    store: MemoryBlocks,
    missing: Arc<MissingBlocks>,
    backfill: Backfill<Peer>,
}

impl Replica {
    fn with(heights: impl IntoIterator<Item = u64>, peers: Vec<Peer>) -> Self {
        let (store, whole) = (MemoryDisk::new().blocks(), chain(BLOCKS));
        let here = |height: u64| stored(&whole[usize::try_from(height).unwrap() - 1]);
        store.put_blocks(&heights.into_iter().map(here).collect::<Vec<_>>()).unwrap();
        let missing = Arc::new(MissingBlocks::default());
        missing.state_is_at(whole.last().unwrap().header.clone());
        let reader = BlockReader::new(rules().chain, Arc::new(store.clone()), 1_000);
        let backfill = Backfill::new(BackfillContext {
            rules: Arc::new(rules()),
            reader: Arc::new(reader),
            missing: Arc::clone(&missing),
            peers: Box::new(move || peers.clone()),
            refusals: Arc::default(),
        });
        Self { store, missing, backfill }
    }

    /// Runs until `is_enough` returns true. It is called whenever blocks were stored.
    async fn run_until(self, is_enough: impl Fn(&MemoryBlocks) -> bool) -> MemoryBlocks {
        let mut fetched = self.missing.fetched();
        let store = self.store;
        let filled = async {
            while !is_enough(&store) {
                fetched.changed().await.unwrap();
            }
        };
        tokio::select! {
            ended = self.backfill.run() => panic!("{ended:?}"),
            filled = timeout(PATIENCE, filled) => filled.unwrap(),
        }
        store
    }

    async fn run(self) -> MemoryBlocks {
        self.run_until(|store| missing(store).is_empty()).await
    }
}

fn missing(store: &MemoryBlocks) -> Vec<u64> {
    let is_missing =
        |height: &u64| store.block(rules().chain, BlockHeight::new(*height)).unwrap().is_none();
    (1..=BLOCKS).filter(is_missing).collect()
}

/// Checks that every block belongs to the chain.
fn check(store: &MemoryBlocks) {
    for block in chain(BLOCKS) {
        let found = store.block(rules().chain, block.header.height).unwrap();
        assert_eq!(found, Some(stored(&block)));
    }
}

fn certified(store: &MemoryBlocks) -> Vec<u64> {
    let is_certified = |height: &u64| {
        let found = store.certificate_from(rules().chain, BlockHeight::new(*height)).unwrap();
        found.is_some_and(|(header, _)| header.height.get() == *height)
    };
    (1..=BLOCKS).filter(is_certified).collect()
}

#[tokio::test]
async fn gaps_anywhere_are_filled_with_the_certificates_that_peers_have() {
    for here in [vec![], vec![1, 2, 3], vec![1, 2, 9, 10, 15, 20], (1..=19).collect()] {
        let lacking: Vec<_> = (1..=BLOCKS).filter(|height| !here.contains(height)).collect();
        let store = Replica::with(here, vec![Peer::with(chain(BLOCKS))]).run().await;
        check(&store);
        let expected: Vec<_> =
            lacking.into_iter().filter(|height| height.is_multiple_of(2)).collect();
        assert_eq!(certified(&store), expected);
    }
}

#[tokio::test]
async fn a_forged_block_is_not_believed_and_another_peer_is_asked() {
    let honest = chain(BLOCKS);
    for place in [12, 13, 19] {
        for (wrong, forged) in forgeries(&honest[place]) {
            let mut blocks = honest.clone();
            blocks[place] = forged;
            let liar = Peer::with(blocks);
            let peers = vec![liar.clone(), Peer::with(honest.clone())];
            let store = Replica::with(1..=5, peers).run().await;
            check(&store);
            assert!(!liar.asked().is_empty(), "{wrong}");
        }
    }
}

#[tokio::test]
async fn a_replica_that_caught_up_from_the_log_fetches_the_certificate_that_a_proof_needs() {
    let honest = chain(DESCENDANTS_MAX as u64 + 100);
    let changed = |change: &dyn Fn(&mut ArchivedBlock)| {
        let mut blocks = honest.clone();
        blocks.iter_mut().for_each(change);
        Peer::with(blocks)
    };
    let (last, wanted) = (honest.last().unwrap(), BlockHeight::new(5));
    let liar = changed(&|block| block.certificate.clone_from(&last.certificate));
    let late = changed(&|block| _ = block.certificate.take_if(|_| block.header.height.get() < 40));
    let replica = Replica::with([], vec![Peer::with(Vec::new()), liar.clone(), late]);
    replica.store.put_blocks(&honest.iter().map(stored).collect::<Vec<_>>()).unwrap();
    replica.store.put_certificate(&last.header, last.certificate.as_ref().unwrap()).unwrap();
    let reader = Arc::clone(&replica.backfill.context.reader);
    let proof = || descent::certified(&reader, wanted);
    assert!(matches!(proof(), Err(ReadError::Uncertified { .. })));

    replica.missing.demand_certificate(wanted);
    replica.run_until(|_| proof().is_ok()).await;
    let found = proof().unwrap().unwrap();
    // A reply has the blocks 62 to 64.
    assert_eq!(Some(found.certificate), honest[61].certificate);
    assert_eq!(found.descendants.last(), Some(&honest[61].header));
    assert_eq!(liar.asked(), [5..=32]);
}

#[tokio::test]
async fn liars_alone_fill_nothing() {
    let mut liars = Vec::new();
    for (_, forged) in forgeries(&chain(BLOCKS)[19]) {
        let mut blocks = chain(BLOCKS);
        blocks[19] = forged;
        liars.push(Peer::with(blocks));
    }
    let asked = liars.clone();
    let replica = Replica::with(1..=5, liars);
    let (store, backfill) = (replica.store, replica.backfill);
    let each_was_asked_twice = async {
        while asked.iter().any(|liar| liar.asked().len() < 2) {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        ended = backfill.run() => panic!("{ended:?}"),
        done = timeout(PATIENCE, each_was_asked_twice) => done.unwrap(),
    }
    assert_eq!(missing(&store), (6..=BLOCKS).collect::<Vec<_>>());
    assert!(certified(&store).is_empty());
}

#[tokio::test]
async fn remaining_gaps_are_found_after_a_restart() {
    let peer = Peer::with(chain(BLOCKS));
    let replica = Replica::with([1, 2, 12, 13], vec![peer.clone()]);
    let store = replica.run_until(|store| missing(store).len() < 12).await;
    let left = missing(&store);
    assert!(!left.is_empty());
    let here = (1..=BLOCKS).filter(|height| !left.contains(height));
    check(&Replica::with(here, vec![peer]).run().await);
}

#[tokio::test]
async fn blocks_that_a_reader_needs_are_fetched_first() {
    let peer = Peer::with(chain(BLOCKS));
    let replica = Replica::with([1, 2, 5, 10, 15, 20], vec![peer.clone()]);
    replica.missing.demand(BlockHeight::new(8));
    let store = replica.run().await;
    check(&store);
    assert_eq!(peer.asked().first().map(RangeInclusive::end), Some(&9));
}

#[tokio::test]
async fn a_gap_that_no_peer_can_fill_does_not_hold_up_others() {
    let pruned = Peer::with(chain(9));
    let replica = Replica::with([1, 2, 5, 10, 15, 20], vec![pruned]);
    let store = replica.run_until(|store| missing(store).first() == Some(&11)).await;
    assert_eq!(missing(&store), [11, 12, 13, 14, 16, 17, 18, 19]);
}

#[tokio::test]
async fn a_demand_for_an_existing_or_impossible_block_asks_no_peer() {
    let peer = Peer::with(chain(BLOCKS));
    let replica = Replica::with(1..=BLOCKS, vec![peer.clone()]);
    let mut fetched = replica.missing.fetched();
    let (missing, backfill) = (replica.missing, replica.backfill);
    for height in [0, BLOCKS + 1, u64::MAX, 7] {
        missing.demand(BlockHeight::new(height));
    }
    tokio::select! {
        ended = backfill.run() => panic!("{ended:?}"),
        told = timeout(PATIENCE, fetched.changed()) => told.unwrap().unwrap(),
    }
    assert_eq!(*fetched.borrow(), BlockHeight::new(7));
    assert!(peer.asked().is_empty());
}
