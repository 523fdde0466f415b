//! The shape of the cluster as the operator and the relays read it, and the birth of added chains.
//!
//! A look-up takes no time and never fails. The operator's orders travel like all others, so what it
//! saw may be outdated when they execute.

use std::collections::BTreeMap;

use tributary_chain::{Certificate, Header};
use tributary_ledger::shape::{AddedChain, ChainStatus, Move, Obstacle, ShapeView};
use tributary_ledger::{Genesis, Ledger};
use tributary_routing::RouteTable;
use tributary_types::{AccountId, BlockHeight, ChainId, SlotRange};

use crate::context::Context;
use crate::runtime::event::Event;
use crate::runtime::trace::{Place, Trace};

/// Longest time from the birth file to the start of a node.
const INSTALL_US_MAX: u64 = 2_000_000;

#[derive(Default)]
pub struct Growth {
    /// The newest that a replica of the HF chain has executed.
    pub shape: Option<ShapeView>,
    height: BlockHeight,
    /// The genesis with the newest birth file. So the nodes of one chain start from different ones.
    pub birth: Option<Genesis>,
    /// The moves that were ordered, each with the line of the tally for its completion.
    pub ordered: Vec<(Vec<SlotRange>, &'static str)>,
    /// The ids that first steps of openings have named. Any front-end takes the second step.
    pub reserved: Vec<AccountId>,
    /// The true tables that routers have asked for, by version.
    pub proved_routes: BTreeMap<u64, RouteTable>,
}

impl Growth {
    /// `None` for a chain of the genesis, and for one that is not added yet.
    #[must_use]
    pub fn status(&self, chain: ChainId) -> Option<ChainStatus> {
        self.shape.as_ref()?.added.iter().find(|it| it.id == chain).map(|it| it.status)
    }

    /// Counts what happened to an incomplete move up to the next shape.
    fn count_move(&self, before: &Move, after: &ShapeView, trace: &mut Trace) {
        let Some(now) = after.moves.iter().find(|it| it.number == before.number) else {
            let ordered = self.ordered.iter().rfind(|(ranges, _)| *ranges == before.ranges);
            let line = ordered.filter(|_| is_complete(before, after)).map(|(_, line)| *line);
            return trace.count(line.unwrap_or("growth: order aborted"));
        };
        if now.is_paused && !before.is_paused {
            trace.count("growth: order paused");
        }
        match now.obstacle.filter(|_| now.not_before != before.not_before) {
            Some(Obstacle::PendingPayments) => trace.count("growth: declined, pending payments"),
            Some(_) => trace.count("growth: declined, other reason"),
            None => {}
        }
    }
}

impl Context {
    /// A replica has executed blocks.
    pub(crate) fn observe_shape(&mut self, ledger: &Ledger) {
        let height = ledger.header().height;
        if !self.scenario.growth || height <= self.growth.height {
            return;
        }
        let Some(shape) = ledger.shape() else { return };
        for chain in &shape.added {
            if self.growth.status(chain.id) != Some(chain.status) {
                self.status_changed(chain, &shape);
            }
        }
        self.growth.height = height;
        let Some(before) = self.growth.shape.replace(shape.clone()) else { return };
        for version in before.routes.version()..shape.routes.version() {
            self.note(Place::World, 0, "growth: group moved", [version + 1, 0]);
        }
        for order in before.moves.iter().filter(|it| !is_complete(it, &before)) {
            self.growth.count_move(order, &shape, &mut self.trace);
        }
    }

    /// A header is certified. If it proves a new chain, the operator starts that chain's nodes.
    pub(crate) fn observe_births(
        &mut self,
        header: &Header,
        certificate: &Certificate,
        ledger: &Ledger,
    ) {
        let known = self.growth.birth.as_ref().map_or(&[][..], |birth| &birth.added);
        let is_new = self.growth.shape.as_ref().is_some_and(|shape| shape.added != known);
        if !is_new || ledger.header() != header || header.height < self.growth.height {
            return;
        }
        let Some(parts) = ledger.prove_shape() else { return };
        let proof = parts.certified(header.clone(), Vec::new(), certificate.clone());
        let birth = match proof.verify(&self.cluster.genesis) {
            Ok(birth) => birth,
            Err(error) => return self.checks.violate("proofs", format!("birth file: {error}")),
        };
        for chain in &birth.added[known.len()..] {
            if self.cluster.comes_up(chain.id) {
                self.install_nodes(chain.id);
            }
        }
        self.growth.birth = Some(birth);
        self.checks.shape_proved(proof);
    }

    /// Whether relays carry the messages of this chain.
    #[must_use]
    pub fn is_relayed(&self, chain: ChainId) -> bool {
        self.cluster.chains.contains(&chain)
            || self.growth.status(chain).is_some_and(|status| status != ChainStatus::Cancelled)
    }

    /// Whether the chain is cancelled or never comes up. Nothing may wait for it.
    #[must_use]
    pub fn is_abandoned(&self, chain: ChainId) -> bool {
        !self.cluster.comes_up(chain) || self.growth.status(chain) == Some(ChainStatus::Cancelled)
    }

    fn status_changed(&mut self, chain: &AddedChain, shape: &ShapeView) {
        if self.growth.status(chain.id).is_none() {
            let grown = Genesis { added: shape.added.clone(), ..self.cluster.genesis.clone() };
            self.checks.chain_added(&grown, chain.id);
        }
        let what = match chain.status {
            ChainStatus::Joining if self.cluster.comes_up(chain.id) => "growth: chain added",
            ChainStatus::Joining => "growth: chain added that never comes up",
            ChainStatus::Active => "growth: birth completed",
            ChainStatus::Cancelled => "growth: chain cancelled",
        };
        self.note(Place::World, chain.id.get(), what, [0, 0]);
        if chain.status == ChainStatus::Cancelled {
            self.schedule_switch_off(chain.id);
        }
    }

    fn install_nodes(&mut self, chain: ChainId) {
        for validator in 0..self.cluster.replicas() {
            let node = self.cluster.home(chain, validator);
            let delay_us = self.process_prng.below(INSTALL_US_MAX);
            self.disk(node).installed_at_us = self.now_us + delay_us;
            self.after(delay_us, Event::Start { node });
        }
    }
}

fn is_complete(order: &Move, shape: &ShapeView) -> bool {
    shape.routes.misplaced(&order.ranges).next().is_none()
}
