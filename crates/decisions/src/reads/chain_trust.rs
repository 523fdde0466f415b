//! Decides from the validators' reports whether a chain's leader is believed, and who proposes.
//!
//! A liar gains most by the claim that the chain runs Raft, or that its program is too old to say. So
//! with four validators or more, the leader is believed only while a majority makes such a claim.
//! The topology says which nodes are asked. It is the reader's own file, and is trusted.

use std::collections::BTreeMap;
use std::sync::Arc;

use tributary_chain::EngineKind;
use tributary_chain::engine::BFT_VALIDATORS_MIN;
use tributary_wire::witness::{Committee, EngineStage};

/// What a reply of a chain needs to be believed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChainTrust {
    /// Too few validators agree so far. Nothing is sent.
    Unknown,
    /// The chain runs Raft, and its leader's word counts.
    Leader,
    /// Only certificates of this committee count, and what enough of its members confirm.
    Proofs(Arc<Committee>),
}

/// The latest reports of one chain's validators.
#[derive(Debug)]
pub struct Reports {
    first_engine: EngineKind,
    demands_proofs: bool,
    /// The validators that have a node in the topology.
    placed: Vec<u16>,
    /// `None` stands for a program that does not know the question.
    committees: BTreeMap<u16, Option<Arc<Committee>>>,
    /// The leader that each validator names, and its term.
    leaders: BTreeMap<u16, (u16, u64)>,
    /// The last committee of [`ChainTrust::Proofs`], unless Raft was confirmed since.
    last: Option<Arc<Committee>>,
    trust: ChainTrust,
}

impl Reports {
    /// With `demands_proofs`, not even a Raft leader is believed.
    #[must_use]
    pub fn new(first_engine: EngineKind, demands_proofs: bool, placed: Vec<u16>) -> Self {
        let ((committees, leaders, last), trust) = (Default::default(), ChainTrust::Unknown);
        let mut reports =
            Self { first_engine, demands_proofs, placed, committees, leaders, last, trust };
        reports.decide();
        reports
    }

    /// The topology has changed.
    pub fn set_placed(&mut self, placed: Vec<u16>) {
        self.committees.retain(|validator, _| placed.contains(validator));
        self.leaders.retain(|validator, _| placed.contains(validator));
        self.placed = placed;
        self.decide();
    }

    /// `None` if the validator's program does not know the question.
    pub fn handle_committee(&mut self, validator: u16, committee: Option<Committee>) {
        // A replica that joins begins with the genesis, whatever has happened since.
        if committee.as_ref().is_some_and(|it| !it.is_member(validator)) {
            self.committees.remove(&validator);
        } else if self.placed.contains(&validator) {
            self.committees.insert(validator, committee.map(Arc::new));
        }
        self.decide();
    }

    pub fn handle_status(&mut self, validator: u16, leader: Option<u16>, term: u64) {
        self.leaders.remove(&validator);
        self.leaders.extend(leader.map(|leader| (validator, (leader, term))));
    }

    /// The validator no longer answers. Its reports end, because a switch or a restore may follow.
    pub fn handle_silence(&mut self, validator: u16) {
        self.committees.remove(&validator);
        self.leaders.remove(&validator);
        self.decide();
    }

    #[must_use]
    pub fn trust(&self) -> ChainTrust {
        self.trust.clone()
    }

    /// Under [`ChainTrust::Proofs`], the leader that enough members name. Of two it is the one of the
    /// later term, which is the highest that enough members have reached.
    #[must_use]
    pub fn proposer(&self) -> Option<u16> {
        let ChainTrust::Proofs(committee) = &self.trust else { return None };
        let support = |candidate: &u16| {
            let named = committee.numbers.iter().filter_map(|member| self.leaders.get(member));
            let mut terms: Vec<_> = named.filter(|it| it.0 == *candidate).map(|it| it.1).collect();
            terms.sort_unstable();
            Some((*terms.iter().nth_back(committee.witnesses() - 1)?, terms.len(), *candidate))
        };
        committee.numbers.iter().filter_map(support).max().map(|(.., proposer)| proposer)
    }

    fn decide(&mut self) {
        self.trust = if let Some(committee) = self.confirmed_committee() {
            self.last = Some(Arc::clone(&committee));
            ChainTrust::Proofs(committee)
        } else if !self.demands_proofs && self.runs_raft() {
            self.last = None;
            ChainTrust::Leader
        } else {
            ChainTrust::Unknown
        };
    }

    /// The newest committee that needs proofs, and that enough of its members report.
    fn confirmed_committee(&self) -> Option<Arc<Committee>> {
        let needs_proofs = |it: &&Arc<Committee>| match it.engine {
            EngineStage::Raft => self.demands_proofs && self.first_engine.is_raft(),
            EngineStage::BftOrdered | EngineStage::Bft => true,
        };
        let is_confirmed = |it: &&Arc<Committee>| {
            let same = self.counted().flatten().filter(|other| other == it).count();
            same >= it.witnesses().max(self.reports_min())
        };
        let confirmed = self.counted().flatten().filter(needs_proofs).filter(is_confirmed);
        confirmed.max_by_key(|it| (it.epochs.begun.len(), it.engine, it.set.version())).cloned()
    }

    /// Whether validators report Raft that are a majority of the set which each of them reports.
    fn runs_raft(&self) -> bool {
        let reports_min = match &self.last {
            _ if !self.first_engine.is_raft() => return false,
            // The order was withdrawn, or a backup from before the switch was restored.
            Some(last) => last.set.quorum().min(self.placed.len()).max(self.reports_min()),
            None if self.placed.len() < BFT_VALIDATORS_MIN => return true,
            None => self.reports_min(),
        };
        let majority = |report: Option<&Arc<Committee>>| match report {
            Some(it) => (it.engine == EngineStage::Raft).then(|| it.set.quorum()),
            None => Some(1),
        };
        let mut majorities: Vec<_> = self.counted().filter_map(majority).collect();
        majorities.sort_unstable();
        (1..).zip(majorities).any(|(count, majority)| count >= majority.max(reports_min))
    }

    /// So many reports include an honest one. The number depends on no unconfirmed report.
    fn reports_min(&self) -> usize {
        let members = self.last.as_ref().map_or(self.placed.len(), |it| it.numbers.len());
        (EngineKind::Bft.tolerated_liars(members) + 1).max(members.min(2))
    }

    fn counted(&self) -> impl Iterator<Item = Option<&Arc<Committee>>> {
        let has_left = |validator| self.last.as_ref().is_some_and(|it| it.has_left(validator));
        self.committees.iter().filter(move |it| !has_left(*it.0)).map(|it| it.1.as_ref())
    }
}
