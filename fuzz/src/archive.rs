//! Blocks that the archive stores and that peers serve. A stored block has exactly one encoding,
//! and each outcome is found at its position. A served block is refused unless it is one of the
//! chain.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use tributary_chain::Header;
use tributary_host::fuzzing::{Block, ChainRules, IdTimes, KnownTimes, stored};
use tributary_ledger::outcome::Subject;
use tributary_ledger::{BlockOutcomes, BlockResult};
use tributary_replica::ExecutedBlock;
use tributary_replica::store::StoredBlock;
use tributary_storage::fuzzing::{parts, put_parts};
use tributary_types::codec::decode_exact;
use tributary_types::{BlockHeight, ChainId, Decode, Encode, PaymentId, Reader};
use tributary_wire::node::ArchivedBlock;

use crate::folder::assert_has_message;
use crate::samples::{HF, ONE, TWO, WORLD};

/// Most blocks in a sample of served blocks.
const SERVED_BLOCKS: usize = 3;
/// One in this many blocks of the samples is used.
const SAMPLE_EVERY: usize = 5;

/// The input is a header, followed by the body and the outcomes.
pub(crate) fn stored_block(bytes: &[u8]) {
    let mut reader = Reader::new(bytes);
    let Ok(header) = Header::decode(&mut reader) else { return };
    let rest = reader.take(reader.remaining(), "block").unwrap_or_default();
    let Ok((body, outcomes)) = parts(rest) else { return };
    let stored =
        StoredBlock { header, body: body.to_vec().into(), outcomes: outcomes.to_vec().into() };
    let block = match Block::decode(&stored) {
        Ok(block) => block,
        Err(fault) => {
            let place = format!("block {} of chain {}", stored.header.height, stored.header.chain);
            return assert!(fault.to_string().starts_with(&place), "{fault}");
        }
    };
    let parts = [block.body.to_bytes(), block.outcomes.to_bytes()];
    assert!(parts == [&stored.body[..], &stored.outcomes], "other bytes decode to the same block");
    let times = IdTimes::of(&block);
    let executed = ExecutedBlock {
        header: stored.header,
        body: stored.body,
        outcomes: block.outcomes.clone(),
        credited_rows: 0,
    };
    assert_eq!(
        IdTimes::of_executed(&executed).as_ref(),
        Ok(&times),
        "the executed block gives other id times"
    );
    check_lookups(&block, times);
}

fn check_lookups(block: &Block, times: IdTimes) {
    let height = block.header.height;
    let mut known = KnownTimes::default();
    known.note(height, times);
    let all: Vec<_> = block.outcomes.iter(&block.body).collect();
    assert_eq!(all.len(), block.outcome_count());
    for (index, (subject, receipt)) in (0_u32..).zip(&all) {
        assert!(block.outcome(index).as_ref() == Some(&(*subject, *receipt)), "another outcome");
        let Some(id) = id_of(subject) else { continue };
        let is_listed = block.outcomes_of(&id).any(|(at, ..)| at as u64 == u64::from(index));
        assert_eq!(is_listed, !receipt.replay, "an outcome that is not found by its id");
        if let Some(end) = height.get().checked_add(1) {
            let candidates = known.candidates(height..BlockHeight::new(end), &id);
            assert_eq!(candidates, [height], "the block with an id is no candidate for it");
        }
    }
    assert!(u32::try_from(all.len()).is_ok_and(|end| block.outcome(end).is_none()));
}

/// A malformed record may have no valid id.
fn id_of(subject: &Subject<'_>) -> Option<PaymentId> {
    match subject {
        Subject::Payment(record) => record.parse().ok().map(|payment| payment.id),
        Subject::Operation(operation) => Some(operation.id),
    }
}

pub(crate) fn stored_blocks() -> Vec<Vec<u8>> {
    let blocks = WORLD.blocks.iter().step_by(SAMPLE_EVERY);
    let busy = WORLD.blocks.iter().filter(|(_, _, executed)| !executed.outcomes.late.is_empty());
    let sample = |(_, body, executed): &(ChainId, tributary_chain::Body, BlockResult)| {
        let mut bytes = executed.header.to_bytes();
        put_parts(&body.to_bytes(), &executed.outcomes.to_bytes(), &mut bytes);
        bytes
    };
    blocks.chain(busy).map(sample).collect()
}

/// All blocks, as a peer would serve them.
pub(crate) static SERVED: LazyLock<BTreeMap<(ChainId, BlockHeight), ArchivedBlock>> =
    LazyLock::new(|| {
        let served = |(chain, body, executed): &(ChainId, tributary_chain::Body, BlockResult)| {
            let header = executed.header.clone();
            let certificate = Some(WORLD.certificate(&header));
            let (body, outcomes) = (body.to_bytes(), executed.outcomes.to_bytes());
            ((*chain, header.height), ArchivedBlock { header, body, outcomes, certificate })
        };
        WORLD.blocks.iter().map(served).collect()
    });

/// The blocks are checked against the hash of the executed block at the height of the first one. If
/// they are accepted, they must be the executed blocks with their signatures.
pub(crate) fn served_blocks(bytes: &[u8]) {
    let Ok(blocks) = tributary_wire::decode::<Vec<ArchivedBlock>>(bytes) else { return };
    let Some(first) = blocks.first() else { return };
    let chain = first.header.chain;
    let Some(top) = SERVED.get(&(chain, first.header.height)) else { return };
    let cluster = WORLD.genesis.hash();
    let validators = WORLD.genesis.validator_set(chain).expect("a chain of the samples");
    let rules = ChainRules { chain, cluster, validators: validators.into() };
    let asked = blocks.len() as u64;
    assert!(rules.check(&blocks, rules.hash(&top.header), asked - 1).is_err(), "too many blocks");
    if let Err(forged) = rules.check(&blocks, rules.hash(&top.header), asked) {
        return assert_has_message(&forged);
    }
    for block in &blocks {
        let known =
            SERVED.get(&(rules.chain, block.header.height)).expect("a block of the samples");
        let uncertified = ArchivedBlock { certificate: None, ..known.clone() };
        assert!(*block == *known || *block == uncertified, "a forged block");
        let outcomes: BlockOutcomes = decode_exact(&stored(block).outcomes).expect("as executed");
        assert!(outcomes.to_bytes() == known.outcomes);
    }
}

pub(crate) fn served_samples() -> Vec<Vec<u8>> {
    let chains = [ONE, TWO, HF].into_iter().flat_map(|chain| {
        let blocks: Vec<_> = SERVED.values().filter(|block| block.header.chain == chain).collect();
        let runs = blocks.chunks(SERVED_BLOCKS).map(|run| run.iter().rev().copied().cloned());
        runs.map(Iterator::collect::<Vec<ArchivedBlock>>).collect::<Vec<_>>()
    });
    chains.step_by(2).map(|run| tributary_wire::encode(&run)).collect()
}
