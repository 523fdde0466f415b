//! The reference model: the rules of Tributary implemented a second time, as simply as possible.
//!
//! It is independent of `ledger` and uses plain maps instead of tables and trees. It gets the
//! committed bodies of every chain in order. It predicts every receipt, every late outcome, how far
//! every delivery moves its channel, and everything that readers see. [`compare`] compares the
//! ledger's results with these predictions. The model knows all chains at once, so it does not
//! depend on relays: a message exists because the model of its sender sent it.
//!
//! The model has no roots and proofs, no checkpoints, no limit on the number of accounts, no
//! fixed limits on keys, holds and refunded payments or on their expiry in one block, no rotation
//! of validators, and no lying quorums. Other checks cover a lying quorum.
//!
//! Read [`chain`] first, then [`payments`].

pub mod chain;
pub mod channel;
pub mod compare;
mod current_rules;
mod difference;
pub mod holder;
pub mod ids;
mod merchants;
mod operations;
mod payments;
mod refunds;
mod registry;
pub mod rules;
mod settlement;
mod terms;
mod transfers;

use std::collections::BTreeMap;
use std::sync::Arc;

use tributary_chain::Body;
use tributary_types::{BlockHeight, ChainId, PaymentRecord, Receipt, TimeMs};

pub use difference::Difference;
pub use rules::Rules;

use chain::Chain;
use difference::expect;

#[derive(Debug, Clone)]
pub struct Model {
    chains: BTreeMap<ChainId, Chain>,
}

/// The expected results of one body.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Prediction {
    /// One for each item of the body: for each batch its operations, then its payments.
    pub receipts: Vec<Receipt>,
    /// Outcomes of payments that are not in the body, in order.
    pub late: Vec<(PaymentRecord, Receipt)>,
    /// For each delivery the number of the last message received after it; `None` if the delivery
    /// is refused.
    pub deliveries: Vec<Option<u64>>,
}

impl Model {
    /// The cluster at height 0.
    #[must_use]
    pub fn new(rules: Rules) -> Self {
        let rules = Arc::new(rules);
        let open = |id: &ChainId| (*id, Chain::new(*id, Arc::clone(&rules)));
        let chains = rules.chains.keys().map(open).collect();
        Self { chains }
    }

    #[must_use]
    pub fn chain(&self, id: ChainId) -> Option<&Chain> {
        self.chains.get(&id)
    }

    /// Executes the next block of a chain. `height` and `time` are those of the ledger's header for
    /// the same body. The blocks that sent the delivered messages must have been executed before.
    ///
    /// Fails if height or time do not follow from the body, or if the model contradicts itself.
    pub fn execute(
        &mut self,
        id: ChainId,
        height: BlockHeight,
        time: TimeMs,
        body: &Body,
    ) -> Result<Prediction, Difference> {
        let Some(mut chain) = self.chains.remove(&id) else {
            return Err(Difference::new(id, height, "the chain", "one of the cluster", "none"));
        };
        let outcome = self.execute_on(&mut chain, height, time, body);
        self.chains.insert(id, chain);
        outcome
    }

    fn execute_on(
        &self,
        chain: &mut Chain,
        height: BlockHeight,
        time: TimeMs,
        body: &Body,
    ) -> Result<Prediction, Difference> {
        chain.begin(body);
        let here = (chain.id, height);
        expect(here, "the height", &chain.block.height, &height)?;
        expect(here, "the block time", &chain.block.time, &time)?;
        let mut deliveries = Vec::new();
        for delivery in &body.deliveries {
            let source = self.chains.get(&delivery.header.chain);
            deliveries.push(match source.and_then(|source| chain.accepted(source, delivery)) {
                Some(messages) => Some(chain.deliver(delivery, &messages)?),
                None => None,
            });
        }
        for batch in &body.batches {
            chain.run_batch(batch);
        }
        chain.end_block();
        chain.apply_new_rules();
        let block = &chain.block;
        Ok(Prediction { receipts: block.receipts.clone(), late: block.late.clone(), deliveries })
    }
}
