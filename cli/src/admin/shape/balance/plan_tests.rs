//! Examples and seeded properties of plans.

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tributary_client::{ChainId, Slot, SlotRange};
use tributary_routing::RouteTable;

use super::plan::{Load, MOVES_MAX, Problem, SLOTS};

fn range(first: u16, last: u16, chain: u16) -> SlotRange {
    let [first, last] = [first, last].map(|it| Slot::new(it).unwrap());
    SlotRange { first, last, chain: ChainId::new(chain) }
}

/// Chains with equal shares of the slots. Each load is spread from a first to a last slot.
fn problem(chains: u16, loads: &[(usize, usize, f64)]) -> Problem {
    let start = |chain| u16::try_from(SLOTS * usize::from(chain) / usize::from(chains)).unwrap();
    let user = (1..=chains).map(|it| range(start(it - 1), start(it) - 1, it)).collect();
    let table = RouteTable::new(1, user, vec![range(0, Slot::COUNT - 1, 99)]).unwrap();
    let mut load = Load::none();
    for &(first, last, sum) in loads {
        let each = sum / (last + 1 - first) as f64;
        load.of_slots[first..=last].iter_mut().for_each(|it| *it += each);
    }
    let (chains, moving, rules) = (table.user_chains(), Vec::new(), Vec::new());
    Problem { table, load, chains, moving, rules, tolerance: 0.2, idle_below: 100.0 }
}

#[test]
fn an_even_load_moves_as_one_range_beside_its_receiver() {
    let plan = problem(2, &[(0, 8191, 8192.0)]).plan();
    assert_eq!(plan, [range(4096, 8191, 2)]);
}

#[test]
fn a_few_busy_slots_move_without_the_idle_ones() {
    let plan = problem(2, &[(100, 139, 4000.0)]).plan();
    assert_eq!(plan.iter().map(|it| it.count()).collect::<Vec<_>>(), [20]);
}

#[test]
fn nothing_moves_within_the_tolerance_or_when_nearly_idle() {
    assert_eq!(problem(2, &[(0, 8191, 1190.0), (8192, 16383, 810.0)]).plan(), []);
    assert_eq!(problem(2, &[(0, 8191, 99.0)]).plan(), []);
    assert_eq!(problem(2, &[]).plan(), []);
    assert_eq!(problem(1, &[(0, 8191, 9000.0)]).plan(), []);
}

#[test]
fn a_hot_slot_stays_and_the_others_leave_its_chain() {
    let alone = problem(2, &[(7, 7, 900.0)]);
    assert_eq!((alone.plan(), alone.hot_slots()), (vec![], vec![(Slot::new(7).unwrap(), 900.0)]));
    assert_eq!(problem(2, &[(7, 7, 900.0), (50, 59, 300.0)]).plan(), [range(50, 59, 2)]);
    // Two such slots are better on two chains.
    assert_eq!(problem(4, &[(7, 7, 900.0), (9, 9, 800.0)]).plan(), [range(9, 9, 2)]);
}

#[test]
fn the_slots_of_a_rule_stay_even_if_a_cool_chain_has_some() {
    let mut problem = problem(3, &[(0, 5460, 9000.0)]);
    let rule = |last| vec![vec![(Slot::new(0).unwrap(), Slot::new(last).unwrap())]];
    problem.rules = rule(5460);
    assert_eq!(problem.plan(), []);
    problem.rules = rule(6000);
    assert_eq!(problem.plan(), []);
}

#[test]
fn a_long_route_table_gets_no_longer() {
    let mut problem = problem(2, &[(100, 139, 4000.0)]);
    let stripes: Vec<_> = (0..600).map(|it| range(9000 + 2 * it, 9000 + 2 * it, 1)).collect();
    problem.table = problem.table.with(&stripes).unwrap();
    assert_eq!(problem.plan(), [range(120, 8191, 2)]);
}

/// With `is_plain`, no slot is hot and nothing keeps a slot from moving.
fn random_problem(seed: u64, is_plain: bool) -> Problem {
    let mut random = StdRng::seed_from_u64(seed);
    let mut loads = Vec::new();
    for _ in 0..random.random_range(1..8) {
        let width =
            if is_plain || random.random_bool(0.5) { random.random_range(200..4000) } else { 0 };
        let first = random.random_range(0..SLOTS - width);
        loads.push((first, first + width, random.random_range(1000.0..9000.0)));
    }
    let mut problem = problem(random.random_range(2..7), &loads);
    if !is_plain {
        let [moving, ruled] = [(); 2].map(|()| {
            let first = random.random_range(0..12_000);
            range(first, first + random.random_range(0..4000), 1)
        });
        (problem.moving, problem.rules) = (vec![moving], vec![vec![(ruled.first, ruled.last)]]);
        problem.chains.retain(|_| random.random_bool(0.85));
        problem.load.fixed.insert(ChainId::new(2), random.random_range(0.0..2000.0));
    }
    problem
}

#[test]
fn every_plan_helps_keeps_the_rules_and_is_the_last() {
    let mut plans = 0;
    for seed in 0..60 {
        let is_plain = seed % 3 == 0;
        let before = random_problem(seed, is_plain);
        let plan = before.plan();
        let after = Problem { table: before.table.with(&plan).unwrap(), ..before.clone() };
        let load = |at: &Problem, chain| at.load.of_chain(&at.table, chain);
        let peak = |at: &Problem| at.chains.iter().map(|it| load(at, *it)).fold(0.0, f64::max);
        plans += usize::from(!plan.is_empty());
        assert!(peak(&after) <= peak(&before), "seed {seed}");
        assert!(!is_plain || peak(&after) <= before.threshold(), "seed {seed}");
        assert_eq!(after.plan(), [], "seed {seed}");
        assert_eq!(after.table.user_chains(), before.table.user_chains(), "seed {seed}");
        let ranges_max = before.table.user_ranges().len() + 2 * MOVES_MAX;
        assert!(after.table.user_ranges().len() <= ranges_max, "seed {seed}");
        for (giver, slots) in before.table.misplaced(&plan) {
            assert!(
                [giver, slots.chain].iter().all(|it| before.chains.contains(it)),
                "seed {seed}"
            );
            assert!(load(&before, giver) > before.threshold(), "seed {seed}");
            assert!(before.moving.iter().all(|it| it.within(slots).is_none()), "seed {seed}");
        }
        for &(first, last) in before.rules.iter().flatten() {
            assert!(plan.iter().all(|it| it.last < first || last < it.first), "seed {seed}");
        }
    }
    assert!(plans >= 40, "only {plans} seeds move anything");
}
