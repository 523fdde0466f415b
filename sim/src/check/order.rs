//! The payments of one payer in one request execute in the order of the request, also while the
//! payer moves. A merchant's payments keep their order for each user. A batch executes after
//! all batches that it names.

use std::collections::BTreeMap;

use tributary_chain::{Body, Header};
use tributary_types::{AccountId, BlockHeight, ChainId, Signature};
use tributary_wire::node::Submitted;
use tributary_wire::router::Outcome;

#[derive(Debug, Default)]
pub struct RequestOrder {
    /// For each block: how many blocks of all chains were executed before it.
    blocks: BTreeMap<(ChainId, BlockHeight), usize>,
    /// The first of each pair must be executed first. A reply may precede the report of its block.
    pairs: Vec<[Outcome; 2]>,
    /// Where each batch was first executed, by signature.
    batches: BTreeMap<[u8; 64], BatchPosition>,
    /// The batch with each signature must come before that position.
    named: Vec<(Signature, BatchPosition)>,
}

/// The block, and the index of the batch's first outcome.
type BatchPosition = (BlockHeight, usize);

impl RequestOrder {
    /// A block was executed for the first time.
    pub fn executed(&mut self, header: &Header, body: &Body) {
        self.blocks.insert((header.chain, header.height), self.blocks.len());
        let mut index = 0;
        for batch in &body.batches {
            self.batches.entry(*batch.signature.as_bytes()).or_insert((header.height, index));
            index += batch.outcome_count();
        }
    }

    pub fn has_executed(&self, batch: &Signature) -> bool {
        self.batches.contains_key(batch.as_bytes())
    }

    pub fn executed_after(&mut self, batch: &Submitted, earlier: &[Signature]) {
        let position = (batch.height, batch.first_index as usize);
        self.named.extend(earlier.iter().map(|signature| (*signature, position)));
    }

    /// A router replies with these outcomes, in the order of the request.
    pub fn replied(&mut self, outcomes: impl Iterator<Item = ((AccountId, AccountId), Outcome)>) {
        let mut latest = BTreeMap::new();
        for (accounts, outcome) in outcomes {
            if !outcome.receipt.replay
                && !outcome.receipt.code.is_refused()
                && let Some(before) = latest.insert(accounts, outcome)
            {
                self.pairs.push([before, outcome]);
            }
        }
    }

    /// The run is over.
    pub fn finish(&self) -> Result<(), String> {
        for (signature, later) in &self.named {
            let earlier = self.batches.get(signature.as_bytes());
            if earlier.is_none_or(|earlier| earlier >= later) {
                return Err(format!("the batch at {later:?} overtook the one at {earlier:?}"));
            }
        }
        let when = |it: &Outcome| (self.blocks.get(&(it.chain, it.position.height())), it.position);
        match self.pairs.iter().find(|[first, second]| when(first) >= when(second)) {
            Some([first, second]) => Err(format!("{second:?} overtook {first:?}")),
            None => Ok(()),
        }
    }
}
