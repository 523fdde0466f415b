//! Which slots to move so that the hottest chains come near the mean load. Everything here is pure.
//!
//! Each move takes one range from a hot chain to a cool one, and lowers the higher of their two loads
//! by a clear step. So no slot goes back and forth, and the same load gives no second plan.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use tributary_client::{ChainId, Slot, SlotRange};
use tributary_routing::RouteTable;
use tributary_routing::plan::{RuleSlots, unplaced};

pub const SLOTS: usize = Slot::COUNT as usize;
/// Most moves of one plan. Each adds at most two ranges to the route table.
pub const MOVES_MAX: usize = 16;
/// No move makes the route table longer than this.
const TABLE_RANGES_MAX: isize = 1_024;
/// Moving this many slots counts as much as one more range in the route table.
const SLOTS_PER_RANGE: f64 = 1_024.0;

/// Outcomes per second.
#[derive(Debug, Clone)]
pub struct Load {
    /// By slot number.
    pub of_slots: Vec<f64>,
    /// What belongs to no known slot, and so stays on its chain.
    pub fixed: BTreeMap<ChainId, f64>,
}

impl Load {
    pub fn none() -> Self {
        Self { of_slots: vec![0.0; SLOTS], fixed: BTreeMap::new() }
    }

    pub fn of_chain(&self, table: &RouteTable, chain: ChainId) -> f64 {
        let own = table.user_ranges().iter().filter(|range| range.chain == chain);
        let loads = own.flat_map(|range| &self.of_slots[indexes(range.first, range.last)]);
        loads.fold(self.fixed.get(&chain).copied().unwrap_or_default(), |sum, load| sum + load)
    }
}

#[derive(Debug, Clone)]
pub struct Problem {
    /// As it will be after the moves under way.
    pub table: RouteTable,
    pub load: Load,
    /// The chains that may give and take. Each has slots.
    pub chains: Vec<ChainId>,
    /// The slots of the moves under way.
    pub moving: Vec<SlotRange>,
    /// The slots of each placement rule. They do not move.
    pub rules: Vec<RuleSlots>,
    /// How far above the mean a chain may be, as a fraction of it.
    pub tolerance: f64,
    /// A chain with less load is never hot.
    pub idle_below: f64,
}

impl Problem {
    pub fn mean(&self) -> f64 {
        let loads = self.chains.iter().map(|chain| self.load.of_chain(&self.table, *chain));
        loads.sum::<f64>() / self.chains.len().max(1) as f64
    }

    /// A chain with more load than this is hot.
    pub fn threshold(&self) -> f64 {
        (self.mean() * (1.0 + self.tolerance)).max(self.idle_below)
    }

    /// The slots that alone have more load than the mean of the chains, with that load.
    pub fn hot_slots(&self) -> Vec<(Slot, f64)> {
        let (mean, loads) = (self.mean(), self.load.of_slots.iter().copied());
        all_slots().zip(loads).filter(|(_, load)| *load > mean).collect()
    }

    /// The ranges to move, each with its receiver.
    pub fn plan(&self) -> Vec<SlotRange> {
        let mut planner = Planner::new(self);
        for _ in 0..MOVES_MAX {
            let Some(step) = planner.next_step() else { break };
            planner.apply(step);
        }
        let owners = all_slots().zip(planner.owners);
        SlotRange::join(owners.filter(|(slot, chain)| !self.table.owns(*chain, *slot)))
    }

    /// For each slot, whether it may move.
    fn allowed(&self) -> Vec<bool> {
        let mut allowed = unplaced(&self.rules);
        for range in &self.moving {
            allowed[indexes(range.first, range.last)].fill(false);
        }
        allowed
    }
}

struct Step {
    slots: Range<usize>,
    giver: ChainId,
    receiver: ChainId,
}

/// The cluster after the steps so far.
struct Planner<'a> {
    problem: &'a Problem,
    mean: f64,
    threshold: f64,
    /// At each index, the load of all slots before it.
    sums: Vec<f64>,
    allowed: Vec<bool>,
    owners: Vec<ChainId>,
    loads: BTreeMap<ChainId, f64>,
    ranges: isize,
    givers: BTreeSet<ChainId>,
}

impl<'a> Planner<'a> {
    fn new(problem: &'a Problem) -> Self {
        let Problem { table, load, chains, .. } = problem;
        let mut sums = vec![0.0];
        for (index, load) in load.of_slots.iter().enumerate() {
            sums.push(sums[index] + load);
        }
        Self {
            problem,
            mean: problem.mean(),
            threshold: problem.threshold(),
            sums,
            allowed: problem.allowed(),
            owners: all_slots().map(|slot| table.chain_of(slot)).collect(),
            loads: chains.iter().map(|it| (*it, load.of_chain(table, *it))).collect(),
            ranges: table.user_ranges().len().cast_signed(),
            givers: BTreeSet::new(),
        }
    }

    /// The tolerance as a load.
    fn margin(&self) -> f64 {
        self.mean * self.problem.tolerance
    }

    /// From the hottest chain that can give, to the coolest that can take.
    fn next_step(&self) -> Option<Step> {
        let mut chains: Vec<_> = self.loads.iter().map(|(chain, load)| (*chain, *load)).collect();
        chains.sort_by(|one, other| one.1.total_cmp(&other.1));
        // A giver goes well below the threshold, so that the next measurement does not find it hot.
        let is_hot = |(chain, load): &&(ChainId, f64)| {
            *load > self.threshold
                || self.givers.contains(chain) && *load > self.mean + self.margin() / 2.0
        };
        chains.iter().rev().filter(is_hot).find_map(|giver| {
            let mut cool = chains.iter().take_while(|it| it.1 < self.mean);
            cool.find_map(|receiver| self.best_step(giver.0, receiver.0))
        })
    }

    fn best_step(&self, giver: ChainId, receiver: ChainId) -> Option<Step> {
        let (high, low) = (self.loads[&giver], self.loads[&receiver]);
        let wanted = (high - self.mean).min(self.mean - low);
        let is_useful = |step: &Step| {
            let moved = self.load_of(&step.slots);
            let (left, reached, added) = (high - moved, low + moved, self.added_ranges(step));
            high - left.max(reached) >= self.margin() / 4.0
                && reached <= left.max(self.mean + self.margin())
                && (added <= 0 || self.ranges + added <= TABLE_RANGES_MAX)
        };
        let cost = |step: &Step| {
            let effort = self.added_ranges(step) as f64 + step.slots.len() as f64 / SLOTS_PER_RANGE;
            (self.load_of(&step.slots) - wanted).abs() + effort * self.margin() / 16.0
        };
        let runs = self.movable_runs(giver);
        let candidates = runs.into_iter().flat_map(|run| self.candidates(run, wanted));
        let steps = candidates.map(|slots| Step { slots, giver, receiver }).filter(is_useful);
        let priced = steps.map(|step| (cost(&step), step));
        priced.min_by(|one, other| one.0.total_cmp(&other.0)).map(|it| it.1)
    }

    /// A chain keeps its lowest slot, because it would otherwise look like one whose drain was aborted.
    /// It also keeps its hottest slot if that would make any chain hot.
    fn movable_runs(&self, giver: ChainId) -> Vec<Range<usize>> {
        let (loads, allowed) = (&self.problem.load.of_slots, &self.allowed);
        let own = (0..SLOTS).filter(|slot| self.owners[*slot] == giver);
        let hottest = own.clone().max_by(|one, other| loads[*one].total_cmp(&loads[*other]));
        let kept = hottest.filter(|slot| loads[*slot] > self.mean);
        let mut runs: Vec<Range<usize>> = Vec::new();
        for slot in own.skip(1).filter(|slot| allowed[*slot] && Some(*slot) != kept) {
            match runs.last_mut() {
                Some(run) if run.end == slot => run.end += 1,
                _ => runs.push(slot..slot + 1),
            }
        }
        runs
    }

    /// The parts of a run that touch one of its ends, and for each start the shortest parts with just
    /// less and just more than the wanted load.
    fn candidates(&self, run: Range<usize>, wanted: f64) -> impl Iterator<Item = Range<usize>> {
        run.clone().flat_map(move |start| {
            let sums = &self.sums[start + 1..=run.end];
            let end_at = |sum: f64| (start + 1 + sums.partition_point(|it| *it < sum)).min(run.end);
            let above = end_at(self.sums[start] + wanted);
            let below = end_at(self.sums[above - 1]);
            [start..below, start..above, start..run.end, run.start..start + 1]
        })
    }

    fn load_of(&self, slots: &Range<usize>) -> f64 {
        self.sums[slots.end] - self.sums[slots.start]
    }

    /// How much longer the route table gets: from -2 to 2.
    fn added_ranges(&self, step: &Step) -> isize {
        let beside = [step.slots.start.checked_sub(1), Some(step.slots.end)];
        let owners = beside.into_iter().filter_map(|slot| self.owners.get(slot?));
        owners.map(|it| isize::from(*it == step.giver) - isize::from(*it == step.receiver)).sum()
    }

    fn apply(&mut self, step: Step) {
        let moved = self.load_of(&step.slots);
        self.ranges += self.added_ranges(&step);
        *self.loads.entry(step.giver).or_default() -= moved;
        *self.loads.entry(step.receiver).or_default() += moved;
        self.givers.insert(step.giver);
        self.owners[step.slots].fill(step.receiver);
    }
}

fn all_slots() -> impl Iterator<Item = Slot> {
    (0..Slot::COUNT).filter_map(Slot::new)
}

fn indexes(first: Slot, last: Slot) -> Range<usize> {
    usize::from(first.get())..usize::from(last.get()) + 1
}
