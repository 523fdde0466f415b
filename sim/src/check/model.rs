//! Every outcome and every total is what the reference model predicts.
//!
//! In a run with upgrades, each chain has one more ledger here. It executes every block by itself,
//! never restarts, and keeps all sealed pages in memory. The replicas must agree with it, so a page
//! that all of them miss shows too. The model takes its choices from this ledger.

use std::collections::BTreeMap;

use tributary_chain::epoch::Restore;
use tributary_chain::{Body, Header};
use tributary_ledger::{BlockOutcomes, Genesis, InlineVerifier, Ledger};
use tributary_types::{AccountId, ChainId, Encode, OutcomeCode, PaymentId};

use super::{Checks, Violation};
use crate::cluster::Cluster;
use crate::model::{Authority, Model, Rules};
use crate::purposes::barriers::Embargo;
use crate::runtime::tally::Tally;

pub struct Predicted {
    model: Model,
    /// Empty in a run without upgrades.
    in_memory: BTreeMap<ChainId, Ledger>,
    /// Number of blocks between two comparisons of whole states. Outcomes and channels are compared
    /// after every block.
    every: u64,
    blocks: u64,
    embargo: Embargo,
}

impl Checks {
    /// The newest state of a chain, in a run with upgrades.
    #[must_use]
    pub fn ledger(&self, chain: ChainId) -> Option<&Ledger> {
        self.predicted.in_memory.get(&chain)
    }

    pub(super) fn check_embargo(&mut self, header: &Header, body: &Body, outcomes: &BlockOutcomes) {
        if let Some(ledger) = self.predicted.in_memory.get(&header.chain) {
            let checked = self.predicted.embargo.executed(ledger, body, outcomes);
            self.report(checked.map_err(Violation::at("purposes: embargo", header)));
        }
    }
}

impl Predicted {
    pub fn new(cluster: &Cluster, has_upgrades: bool, every: u64) -> Result<Self, String> {
        let model = Model::new(Rules::from(&cluster.genesis));
        let mut predicted = Self {
            model,
            in_memory: BTreeMap::new(),
            every,
            blocks: 0,
            embargo: Embargo::default(),
        };
        for chain in cluster.chains.iter().filter(|_| has_upgrades) {
            predicted.add_ledger(&cluster.genesis, *chain)?;
        }
        Ok(predicted)
    }

    pub fn add_ledger(&mut self, genesis: &Genesis, chain: ChainId) -> Result<(), String> {
        let ledger = Ledger::genesis(genesis, chain).map_err(|error| error.to_string())?;
        self.in_memory.insert(chain, ledger);
        Ok(())
    }

    pub const fn ledgers(&self) -> &BTreeMap<ChainId, Ledger> {
        &self.in_memory
    }

    pub fn restored(&mut self, restore: &Restore) -> Result<(), String> {
        self.model.restored(restore);
        let ledgers = self.in_memory.values_mut();
        let mut ledgers =
            ledgers.filter(|it| restore.cuts.iter().any(|cut| cut.chain == it.chain()));
        let restored = ledgers.try_for_each(|it| it.execute_restore(restore).map(drop));
        restored.map_err(|error| error.to_string())
    }

    /// A block was executed for the first time.
    pub fn executed(
        &mut self,
        header: &Header,
        body: &Body,
        outcomes: &BlockOutcomes,
        tally: &mut Tally,
    ) -> Result<(), String> {
        let followed = match self.in_memory.get_mut(&header.chain) {
            // The restore has appended this block.
            Some(ledger) if ledger.header() == header => {
                self.model.follow_ledger(body, ledger, outcomes)
            }
            None => self.model.follow(body, header, outcomes).map(drop),
            Some(ledger) => {
                // After a restore, the root in the header also names the epoch.
                let root = Body::root_of_bytes(&body.to_bytes());
                // The model verifies each batch's signature. This ledger does only if one may be wrong.
                let own =
                    match outcomes.receipts.iter().any(|it| it.code == OutcomeCode::UnknownKey) {
                        true => ledger.execute(body, root),
                        false => ledger.execute_own(body, root, &InlineVerifier),
                    };
                if own.header != *header {
                    return Err(format!(
                        "a replica has {header:?} with {outcomes:?}. A ledger that reads nothing \
                         from disk has {own:?}"
                    ));
                }
                self.model.follow_ledger(body, ledger, outcomes)
            }
        };
        self.model.cases_seen(header.chain).iter().for_each(|case| tally.count(case));
        followed.map_err(|difference| difference.to_string())
    }

    pub fn authority(&self, chain: ChainId) -> Authority {
        self.model.authority(chain)
    }

    pub fn strays(&self, chain: ChainId) -> &[(PaymentId, AccountId)] {
        self.model.strays(chain)
    }

    /// Compares the newest state of a chain: its channels always, the rest sometimes.
    pub fn state(&mut self, ledger: &Ledger) -> Result<(), String> {
        self.blocks += 1;
        if self.blocks.is_multiple_of(self.every) {
            return self.whole(ledger);
        }
        self.model.compare_cursors(ledger).map_err(|difference| difference.to_string())
    }

    /// Compares the whole state of a chain.
    pub fn whole(&self, ledger: &Ledger) -> Result<(), String> {
        let with_pages = self.in_memory.get(&ledger.chain()).unwrap_or(ledger);
        self.model.compare_apart(ledger, with_pages).map_err(|difference| difference.to_string())
    }
}
