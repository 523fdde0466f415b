//! The reference model: the rules of Tributary implemented a second time, as simply as possible.
//!
//! It is independent of `ledger` and uses plain maps instead of tables and trees. It gets the
//! committed bodies of every chain in order. It predicts every receipt, every late outcome, how far
//! every delivery moves its channel, and everything that readers see. [`compare`] compares the
//! ledger's results with these predictions. The model knows all chains at once, so it does not
//! depend on relays: a message exists because the model of its sender sent it.
//!
//! It takes some [`choices`] from the ledger: when a step of a move happens, which entries are
//! sealed into pages, how headroom is spread, and when a chain reports its positions.
//!
//! The model has no roots and proofs, no checkpoints, no limit on the number of accounts, chains,
//! validators, departures and placement rules, no fixed limits on keys, holds and refunded payments or
//! on their expiry in one block, no group that needs several messages for its accounts or holds, and no
//! lying quorums. Other checks cover a lying quorum. In clearing it has no warnings, and no limit on
//! members, turnovers and the journal. It has no quotas, and no limit on policies, orders and dealers.
//! It has no limit on escrows, or on the fees and loans of one block.
//!
//! Read [`chain`] first, then [`payments`]. Optional features are in `features/*/model`.

pub mod chain;
pub mod channel;
pub mod choices;
pub mod compare;
pub(crate) mod consortium;
mod credit;
mod current_rules;
pub(crate) mod difference;
mod engine;
mod epochs;
pub(crate) mod growth;
pub mod holder;
pub mod ids;
mod merchants;
pub(crate) mod operations;
mod own_accounts;
pub(crate) mod payments;
pub(crate) mod recalls;
mod refunds;
mod registry;
pub mod rules;
mod settlement;
pub(crate) mod signers;
pub(crate) mod terms;
mod transfers;
mod validators;

use std::collections::BTreeMap;
use std::sync::Arc;

use tributary_chain::{Body, ValidatorSet};
use tributary_types::{AccountId, BlockHeight, ChainId, PaymentId, PaymentRecord, Receipt, TimeMs};

pub use crate::features::charter::model::Authority;
pub use difference::Difference;
pub use rules::Rules;

use chain::Chain;
use choices::Choices;
use difference::expect;

#[derive(Debug, Clone)]
pub struct Model {
    pub(crate) chains: BTreeMap<ChainId, Chain>,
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
        let open = |(id, set): (&ChainId, &ValidatorSet)| {
            (*id, Chain::new(*id, set.clone(), None, Arc::clone(&rules)))
        };
        let chains = rules.chains.iter().map(open).collect();
        Self { chains }
    }

    #[must_use]
    pub fn chain(&self, id: ChainId) -> Option<&Chain> {
        self.chains.get(&id)
    }

    /// The rare cases that the last block of a chain had, as lines of a tally.
    #[must_use]
    pub fn cases_seen(&self, id: ChainId) -> &[&'static str] {
        self.chains.get(&id).map_or(&[], |chain| &chain.block.seen)
    }

    /// What the charter meant for the last block of a chain.
    #[must_use]
    pub fn authority(&self, id: ChainId) -> Authority {
        self.chains.get(&id).map(|chain| chain.block.authority.clone()).unwrap_or_default()
    }

    /// The payments of a chain's last block that leave no key there, each with the account whose slot
    /// another chain has.
    #[must_use]
    pub fn strays(&self, id: ChainId) -> &[(PaymentId, AccountId)] {
        self.chains.get(&id).map_or(&[], |chain| &chain.block.strays)
    }

    /// Executes the next block of a chain. `height` and `time` are those of the ledger's header for
    /// the same body. The blocks that sent the delivered messages must have been executed before.
    /// Without `choices`, no slot moves and nothing is sealed.
    ///
    /// Fails if height or time do not follow from the body, if a choice is not allowed, or if the
    /// model contradicts itself.
    pub fn execute(
        &mut self,
        id: ChainId,
        height: BlockHeight,
        time: TimeMs,
        body: &Body,
        choices: Option<&Choices>,
    ) -> Result<Prediction, Difference> {
        let Some(mut chain) = self.chains.remove(&id) else {
            return Err(Difference::new(id, height, "the chain", "one of the cluster", "none"));
        };
        let outcome = self.execute_on(&mut chain, height, time, body, choices);
        for (added, validators) in chain.plan.added() {
            let rules = Arc::clone(&chain.rules);
            let born = || Chain::new(added, validators.clone(), Some(time), rules);
            self.chains.entry(added).or_insert_with(born);
        }
        self.chains.insert(id, chain);
        outcome
    }

    fn execute_on(
        &self,
        chain: &mut Chain,
        height: BlockHeight,
        time: TimeMs,
        body: &Body,
        choices: Option<&Choices>,
    ) -> Result<Prediction, Difference> {
        chain.begin(body, choices);
        let here = (chain.id, height);
        expect(here, "the height", &chain.block.height, &height)?;
        expect(here, "the block time", &chain.block.time, &time)?;
        if chain.awaits_epoch() {
            return chain.wait_for_epoch(body, choices);
        }
        let mut deliveries = Vec::new();
        for delivery in &body.deliveries {
            let source = self.chains.get(&delivery.header.chain);
            deliveries.push(match source.and_then(|source| chain.accepted(source, delivery)) {
                Some(accepted) => Some(chain.deliver(delivery, accepted)?),
                None => None,
            });
        }
        chain.serve_claims();
        for batch in &body.batches {
            chain.run_batch(batch);
        }
        chain.collect_debts();
        chain.end_block(choices)?;
        chain.number_notices();
        body.step.iter().for_each(|step| chain.take_step(step));
        chain.check_consortium_told()?;
        chain.apply_new_rules();
        chain.apply_updates();
        chain.find_weakening();
        let block = &chain.block;
        Ok(Prediction { receipts: block.receipts.clone(), late: block.late.clone(), deliveries })
    }
}
