//! Validators change only by an operator's order, one at a time, and a quorum of each set signs the
//! next. A decided change is not aborted, and no validator signs a set that is not decided.
//!
//! This follows the blocks from the first set of each chain on, without the ledger's code. Under a
//! charter, a resolution takes the place of the operator.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::succession::{Succession, ValidatorChange, ValidatorOrder, ValidatorStep};
use tributary_chain::{Action, Body, Header, Operation, ValidatorSet};
use tributary_ledger::outcome::Subject;
use tributary_ledger::{BlockOutcomes, Ledger};
use tributary_types::{ChainId, Hash};

use super::outcomes::with_terms;
use crate::cluster::{BANK, Cluster, validator_key};
use crate::model::Authority;
use crate::runtime::tally::Tally;

#[derive(Debug)]
pub struct ValidatorChecks {
    cluster: Hash,
    chains: BTreeMap<ChainId, History>,
}

/// A set with the number of each of its keys.
#[derive(Debug, Clone)]
pub struct Members {
    pub set: ValidatorSet,
    hash: Hash,
    pub numbers: Vec<u16>,
}

#[derive(Debug)]
struct History {
    present: Members,
    former: Vec<Members>,
    /// What is left of the open order, and the line of the tally for its completion.
    open: Option<(ValidatorChange, &'static str)>,
    revision: u64,
    /// The revisions at which the next set was decided.
    decided: BTreeSet<u64>,
}

impl ValidatorChecks {
    pub fn new(cluster: &Cluster) -> Self {
        let history = |(chain, set): (ChainId, &ValidatorSet)| {
            let numbers = cluster.placed(chain).to_vec();
            let present = Members { set: set.clone(), hash: set.hash(), numbers };
            let (former, open, revision, decided) = Default::default();
            (chain, History { present, former, open, revision, decided })
        };
        Self { cluster: cluster.hash, chains: cluster.first_sets().map(history).collect() }
    }

    pub fn present(&self, chain: ChainId) -> Option<&Members> {
        Some(&self.chains.get(&chain)?.present)
    }

    /// The set that a header names, if the chain's first set leads to it.
    pub fn signers(&self, header: &Header) -> Option<&Members> {
        let History { present, former, .. } = self.chains.get(&header.chain)?;
        let mut all = [present].into_iter().chain(former.iter().rev());
        all.find(|members| members.hash == header.validator_set)
    }

    /// A block was executed for the first time.
    pub fn executed(
        &mut self,
        header: &Header,
        body: &Body,
        outcomes: &BlockOutcomes,
        authority: &Authority,
        tally: &mut Tally,
    ) -> Result<(), String> {
        let history = self.chains.get_mut(&header.chain).ok_or("no such chain")?;
        if authority.arrived_with.is_some() {
            history.charter_arrives();
        }
        for (subject, receipt, origin) in with_terms(body, outcomes) {
            let Subject::Operation(Operation { action: Action::ChangeValidators(it), id }) =
                subject
            else {
                continue;
            };
            match (receipt.replay, receipt.code.is_committed()) {
                (true, _) => {}
                (_, false) => tally.count("validators: order refused"),
                _ if !authority.allows(*id, origin.institution == Some(BANK))
                    || it.chain != header.chain =>
                {
                    return Err(format!("{it:?} of {:?} is committed", origin.institution));
                }
                _ => history.order(it.order, tally)?,
            }
        }
        let switches = header.validator_set != history.present.hash;
        match &body.step {
            Some(ValidatorStep::Switch(succession)) if switches => {
                history.switch(&self.cluster, header, succession, tally)
            }
            _ if switches => Err("the header names another set without a switch".to_owned()),
            Some(ValidatorStep::Decide(revision)) => {
                history.decide(*revision);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Checks the newest state of a chain.
    pub fn state(&self, ledger: &Ledger) -> Result<(), String> {
        let history = self.chains.get(&ledger.chain()).ok_or("no such chain")?;
        let found = ledger.validators();
        let is_equal = found.numbers == history.present.numbers
            && found.change == history.open.map(|(change, _)| change)
            && (found.revision, found.is_decided) == (history.revision, history.is_decided());
        if is_equal { Ok(()) } else { Err(format!("has {found:?}, the blocks give {history:?}")) }
    }

    /// A validator sends its signature of the set that follows this revision.
    pub fn signed(&self, chain: ChainId, revision: u64) -> Result<(), String> {
        match self.chains.get(&chain).is_some_and(|it| it.decided.contains(&revision)) {
            true => Ok(()),
            false => Err(format!("chain {chain}: signs a set that revision {revision} can abort")),
        }
    }
}

impl History {
    fn is_decided(&self) -> bool {
        self.decided.contains(&self.revision)
    }

    fn order(&mut self, order: ValidatorOrder, tally: &mut Tally) -> Result<(), String> {
        let (numbers, open) = (&self.present.numbers, self.open.map(|(change, _)| change));
        match order {
            ValidatorOrder::Engine(_) => return Ok(()),
            ValidatorOrder::Change(change) => {
                let add = change.add.filter(|new| !numbers.contains(&new.number));
                let remove = change.remove.filter(|old| numbers.contains(old));
                let rest = ValidatorChange { add, remove };
                let line = match (add, remove) {
                    (None, None) => return Ok(()),
                    _ if open == Some(rest) => return Ok(()),
                    _ if open.is_some() => return Err(format!("{rest:?} begins during {open:?}")),
                    (Some(_), None) => "validators: addition completed",
                    (None, Some(_)) => "validators: removal completed",
                    (Some(_), Some(_)) => "validators: replacement completed",
                };
                self.open = Some((rest, line));
            }
            ValidatorOrder::Abort(number) => {
                let named = open.map(|it| [it.add.map(|new| new.number), it.remove]);
                if !named.is_some_and(|named| named.contains(&Some(number))) {
                    return Ok(());
                }
                if self.is_decided() {
                    return Err(format!("{open:?} is aborted after it was decided"));
                }
                tally.count("validators: change aborted");
                self.open = None;
            }
        }
        self.revision += 1;
        Ok(())
    }

    /// Of the operator's open order, only a decided switch may still happen.
    fn charter_arrives(&mut self) {
        let Some((ValidatorChange { add, .. }, _)) = self.open else { return };
        if !self.is_decided() {
            self.open = None;
            self.revision += 1;
        } else if add.is_some() {
            self.open =
                Some((ValidatorChange { add, remove: None }, "validators: addition completed"));
        }
    }

    fn decide(&mut self, revision: u64) {
        if self.open.is_some() && !self.is_decided() && revision == self.revision {
            self.revision += 1;
            self.decided.insert(self.revision);
        }
    }

    fn switch(
        &mut self,
        cluster: &Hash,
        header: &Header,
        succession: &Succession,
        tally: &mut Tally,
    ) -> Result<(), String> {
        let Some((change, line)) = self.open.filter(|_| self.is_decided()) else {
            return Err("a switch that was not decided".to_owned());
        };
        let Members { set: before, mut numbers, .. } = self.present.clone();
        match change.add {
            Some(new) => numbers.push(new.number),
            None => numbers.retain(|number| Some(*number) != change.remove),
        }
        let keys = numbers.iter().map(|it| validator_key(header.chain, *it).public()).collect();
        let set = ValidatorSet::new(before.version() + 1, keys).map_err(|it| it.to_string())?;
        if header.validator_set != set.hash() || succession.next != set {
            return Err(format!("{change:?} gives {set:?}, not {:?}", succession.next));
        }
        let hash = Succession::signing_hash(cluster, header.chain, &set);
        let valid = succession.votes.iter().filter(|vote| {
            let key = before.keys().get(usize::from(vote.validator));
            key.is_some_and(|key| key.verifies(&hash, &vote.signature))
        });
        let signed = valid.map(|vote| vote.validator).collect::<BTreeSet<_>>().len();
        if signed * 2 <= before.keys().len() {
            return Err(format!("{signed} of {} signed the next set", before.keys().len()));
        }
        let next = Members { set, hash: header.validator_set, numbers };
        self.former.push(std::mem::replace(&mut self.present, next));
        self.revision += 1;
        let remove = change.add.and(change.remove);
        self.open = remove.map(|_| (ValidatorChange { add: None, remove }, line));
        if self.open.is_none() {
            tally.count(line);
            tally.count("validators: change completed");
        }
        Ok(())
    }
}
