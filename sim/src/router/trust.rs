//! Asks the validators for their engine, members and proposer. [`Reports`] decides what to believe.
//! In a run with Raft alone, nothing is asked.

use std::collections::BTreeMap;

use tributary_decisions::reads::chain_trust::{ChainTrust, Reports};
use tributary_decisions::router::submission::BatchHistory;
use tributary_types::ChainId;

use super::Router;
use crate::context::Context;
use crate::runtime::event::{Answer, Ask};
use crate::scenario::Engine;

pub(super) const TRUST_TASK: u64 = u64::MAX;
const INTERVAL_US: u64 = 400_000;
/// A validator counts as silent after so many questions without an answer.
const OPEN_CALLS_MAX: usize = 5;

/// What a router knows of a chain to which it has sent a batch.
pub(super) struct KnownChain {
    pub reports: Reports,
    pub history: BatchHistory,
    /// For each validator, the calls after the last one that it has answered.
    open_calls: BTreeMap<u16, Vec<u64>>,
}

impl Router {
    pub(super) fn trust(&mut self, chain: ChainId, context: &mut Context) -> ChainTrust {
        if !context.scenario.has_bft() {
            return ChainTrust::Leader;
        }
        if let Some(known) = self.chains.get(&chain) {
            return known.reports.trust();
        }
        if self.chains.is_empty() {
            self.set_timer(INTERVAL_US, TRUST_TASK, 0, context);
        }
        let (engine, placed) =
            (context.cluster.genesis.first_engine(chain), context.cluster.placed(chain));
        let (reports, (history, open_calls)) =
            (Reports::new(engine, false, placed.to_vec()), Default::default());
        let trust = reports.trust();
        self.ask_committee(chain, KnownChain { reports, history, open_calls }, context);
        trust
    }

    pub(super) fn ask_committees(&mut self, context: &mut Context) {
        let is_needed = context.healing
            || !self.batches.is_empty()
            || context.scenario.engine == Engine::Switch;
        let times = if is_needed { 1 } else { context.scenario.reads_rarer() };
        self.set_timer(times * INTERVAL_US, TRUST_TASK, 0, context);
        for (chain, known) in std::mem::take(&mut self.chains) {
            self.ask_committee(chain, known, context);
        }
    }

    /// Takes an [`Answer::Committee`].
    pub(super) fn committee_answered(&mut self, call: u64, answer: Answer, context: &mut Context) {
        let Answer::Committee(committee, leader, term) = answer else { return };
        let asked = self.chains.iter_mut().find_map(|(chain, known)| {
            let (validator, calls) = known.open_calls.iter_mut().find(|it| it.1.contains(&call))?;
            calls.retain(|later| *later > call);
            Some((*chain, *validator, &mut known.reports))
        });
        let Some((chain, validator, reports)) = asked else { return };
        let before = (reports.trust(), reports.proposer());
        reports.handle_committee(validator, Some(*committee));
        reports.handle_status(validator, leader, term);
        if before != (reports.trust(), reports.proposer()) {
            let tasks = self.batches.iter().filter(|it| it.1.chain == chain).map(|it| *it.0);
            for task in tasks.collect::<Vec<_>>() {
                self.prove(task, None, context);
            }
        }
    }

    fn ask_committee(&mut self, chain: ChainId, mut known: KnownChain, context: &mut Context) {
        let placed = context.cluster.placed(chain).to_vec();
        for validator in &placed {
            let calls = known.open_calls.entry(*validator).or_default();
            if calls.len() == OPEN_CALLS_MAX {
                calls.remove(0);
                known.reports.handle_silence(*validator);
            }
            calls.push(self.ask(chain, *validator, Ask::Committee, context));
        }
        known.reports.set_placed(placed);
        self.chains.insert(chain, known);
    }
}
