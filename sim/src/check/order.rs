//! The payments of one payer in one request execute in the order of the request, also while the
//! payer moves. A merchant's payments keep their order for each user.

use std::collections::BTreeMap;

use tributary_chain::Header;
use tributary_routing::routing_account;
use tributary_types::payment::Payment;
use tributary_types::{BlockHeight, ChainId};
use tributary_wire::router::Outcome;

#[derive(Debug, Default)]
pub struct RequestOrder {
    /// For each block: how many blocks of all chains were executed before it.
    blocks: BTreeMap<(ChainId, BlockHeight), usize>,
    /// The first of each pair must be executed first. A reply may precede the report of its block.
    pairs: Vec<[Outcome; 2]>,
}

impl RequestOrder {
    /// A block was executed for the first time.
    pub fn executed(&mut self, header: &Header) {
        self.blocks.insert((header.chain, header.height), self.blocks.len());
    }

    /// A router replies with these outcomes, in the order of the request.
    pub fn replied(&mut self, outcomes: impl Iterator<Item = (Payment, Outcome)>) {
        let mut latest = BTreeMap::new();
        for (Payment { debit, credit, .. }, outcome) in outcomes {
            if !outcome.receipt.replay
                && !outcome.receipt.code.is_refused()
                && let Some(before) =
                    latest.insert((debit, routing_account(debit, credit)), outcome)
            {
                self.pairs.push([before, outcome]);
            }
        }
    }

    /// The run is over.
    pub fn finish(&self) -> Result<(), String> {
        let when = |it: &Outcome| (self.blocks.get(&(it.chain, it.position.height())), it.position);
        match self.pairs.iter().find(|[first, second]| when(first) >= when(second)) {
            Some([first, second]) => Err(format!("{second:?} overtook {first:?}")),
            None => Ok(()),
        }
    }
}
