//! Byzantine validators. Each runs the production code, and changes what goes in and out.
//!
//! Those of one chain follow one [`Plan`], which changes every few seconds. The last plan stays in force
//! after the faults, so the honest validators must recover beside them. On a chain that is going to
//! switch, they are members under Raft already, and lie once they have executed its last block.

pub mod consensus;
pub mod replies;
mod snapshots;
mod twins;

use std::collections::BTreeMap;

use tributary_replica::state_sync::StateOffer;
use tributary_replica::{LeadPolicy, TIME_TOLERANCE_MS};
use tributary_types::{ChainId, TimeMs};

use self::twins::Split;
use crate::context::Context;
use crate::node::hosted::HostedReplica;
use crate::runtime::event::Event;
use crate::runtime::prng::{Chance, Prng};
use crate::runtime::trace::Place;
use crate::scenario::Attack;
use crate::world::World;

const PLAN_US_MIN: u64 = 500_000;
const PLAN_US_MAX: u64 = 4_000_000;
/// A plan has one of the run's attacks, and each further one with this chance.
const FURTHER_ATTACK: Chance = Chance::percent(40);
/// All honest validators are drained for a moment, so that a Byzantine one gets to lead.
const GETS_THE_LEAD: Chance = Chance::percent(60);
const DRAIN_US: u64 = 450_000;
const CLOCK_LIES_MS: [i64; 5] = {
    let tolerated = TIME_TOLERANCE_MS.cast_signed() - 200;
    [tolerated, -tolerated, 5_000, 3_600_000, -3_600_000]
};

/// What the Byzantine validators of a chain do now.
#[derive(Debug)]
pub struct Plan {
    attacks: Vec<Attack>,
    split: Split,
    /// Its bits put the validators and callers on two sides.
    sides: u64,
    /// Chooses among the forms of an attack.
    form: u64,
    clock_lie_ms: i64,
    /// The false offer of each validator, with the index of the true one.
    offers: BTreeMap<u16, (u64, StateOffer)>,
}

impl Plan {
    fn draw(of_run: &[Attack], prng: &mut Prng) -> Self {
        let first = prng.pick(of_run);
        let attacks = of_run.iter().filter(|it| Some(*it) == first || prng.happens(FURTHER_ATTACK));
        let attacks: Vec<_> = attacks.copied().collect();
        Self {
            split: if attacks.contains(&Attack::Twins) { Split::draw(prng) } else { Split::None },
            sides: prng.bits(),
            form: prng.bits(),
            clock_lie_ms: CLOCK_LIES_MS[prng.index(CLOCK_LIES_MS.len())],
            offers: BTreeMap::new(),
            attacks,
        }
    }

    const fn is_on_second_side(&self, number: u16) -> bool {
        self.sides.rotate_right(number as u32) & 1 == 1
    }
}

const fn tally_line(attack: Attack) -> &'static str {
    match attack {
        Attack::Twins => "attack: twins",
        Attack::Equivocate => "attack: equivocate",
        Attack::Withhold => "attack: withhold",
        Attack::Forge => "attack: forge",
        Attack::Snapshots => "attack: snapshots",
        Attack::Clock => "attack: clock",
        Attack::Censor => "attack: censor",
        Attack::Deny => "attack: deny",
        Attack::Receipts => "attack: receipts",
        Attack::Reads => "attack: reads",
    }
}

impl Context {
    /// The plan, if this replica makes this attack now.
    fn plan(&self, hosted: &HostedReplica, attack: Attack) -> Option<&Plan> {
        let plan = self.plans.get(&hosted.chain).filter(|plan| plan.attacks.contains(&attack))?;
        let has_begun = !self.scenario.has_bft() || hosted.replica.ledger().bft().is_some();
        (has_begun && self.cluster.is_byzantine(hosted.chain, hosted.validator)).then_some(plan)
    }

    fn attacks_by_chance(&mut self, hosted: &HostedReplica, attack: Attack, percent: u64) -> bool {
        self.plan(hosted, attack).is_some() && self.liar_prng.happens(Chance::percent(percent))
    }

    /// What a replica is told of its own clock or a peer's.
    pub(crate) fn told_time(&self, hosted: &HostedReplica, wall: TimeMs) -> TimeMs {
        let lie_ms = self.plan(hosted, Attack::Clock).map_or(0, |plan| plan.clock_lie_ms);
        TimeMs::new(wall.get().saturating_add_signed(lie_ms))
    }
}

impl World {
    pub(crate) fn schedule_plans(&mut self) {
        if !self.context.scenario.attacks.is_empty() {
            for chain in Vec::from_iter(self.context.rosters.keys().copied()) {
                self.context.after(PLAN_US_MIN, Event::Plan { chain });
            }
        }
    }

    pub(crate) fn change_plan(&mut self, chain: ChainId) {
        let context = &mut self.context;
        if context.healing || context.scenario.lone_chain == Some(chain) {
            return;
        }
        let lasts_us = self.fault_prng.between(PLAN_US_MIN, PLAN_US_MAX);
        context.schedule_strike(lasts_us, Event::Plan { chain });
        let plan = Plan::draw(&context.scenario.attacks, &mut self.fault_prng);
        let attacks = plan.attacks.iter().map(|it| 1 << *it as u64).sum();
        context.note(
            Place::World,
            chain.get(),
            "byzantine: new plan",
            [attacks, plan.split as u64],
        );
        if context.checks.runs_bft(chain) {
            plan.attacks.iter().for_each(|attack| context.trace.count(tally_line(*attack)));
        }
        context.plans.insert(chain, plan);
        self.start_twins(chain);
        if self.fault_prng.happens(GETS_THE_LEAD) {
            self.drain_honest(chain, true);
            self.context.after(DRAIN_US, Event::DrainEnds { chain });
        }
    }

    pub(crate) fn drain_honest(&mut self, chain: ChainId, is_drained: bool) {
        for node in &mut self.nodes {
            if !self.context.cluster.is_byzantine_node(node.number) {
                let own = node.lead_policy;
                let policy = LeadPolicy { is_drained: is_drained || own.is_drained, ..own };
                // No effect follows before the replica's next input, so a paused process stays paused.
                if let Some(hosted) = node.hosted.get_mut(&chain) {
                    hosted.replica.handle_lead_policy(policy);
                }
            }
        }
    }
}
