//! Which slots to move for a split, a new chain or a drain. Each plan moves as few as it can. Once it
//! is carried out, the same plan is empty.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use tributary_types::{ChainId, Slot, SlotRange};

use crate::table::RouteTable;

/// The slots of a placement rule: the first and the last of each range.
pub type RuleSlots = Vec<(Slot, Slot)>;

/// For each slot, whether it is outside all these rules. Automatic plans move only such slots.
#[must_use]
pub fn unplaced<'a>(rules: impl IntoIterator<Item = &'a RuleSlots>) -> Vec<bool> {
    let mut unplaced = vec![true; usize::from(Slot::COUNT)];
    for (first, last) in rules.into_iter().flatten() {
        unplaced[usize::from(first.get())..=usize::from(last.get())].fill(false);
    }
    unplaced
}

/// [`share_under`] no placement rules.
#[must_use]
pub fn share(table: &RouteTable, givers: &[ChainId], receiver: ChainId) -> Vec<SlotRange> {
    share_under(table, &[], givers, receiver)
}

/// `receiver` takes slots from the fullest of `givers`, until it has about as many or only the slots
/// of rules are left.
#[must_use]
pub fn share_under(
    table: &RouteTable,
    rules: &[RuleSlots],
    givers: &[ChainId],
    receiver: ChainId,
) -> Vec<SlotRange> {
    let allowed = unplaced(rules);
    let mut offers = BTreeMap::<ChainId, (usize, Vec<Slot>)>::new();
    for giver in givers.iter().filter(|chain| **chain != receiver) {
        let slots = slots_of(table, *giver);
        // A chain without its lowest slot would seem partly drained.
        let movable = slots.iter().skip(1).filter(|slot| allowed[usize::from(slot.get())]);
        offers.insert(*giver, (slots.len(), movable.copied().collect()));
    }
    let (before, mut taken) = (slots_of(table, receiver).len(), Vec::new());
    while let Some((count, movable)) =
        offers.values_mut().filter(|it| !it.1.is_empty()).max_by_key(|it| it.0)
        && *count > before + taken.len() + 1
    {
        *count -= 1;
        taken.extend(movable.pop());
    }
    taken.sort_unstable();
    SlotRange::join(taken.into_iter().map(|slot| (slot, receiver)))
}

/// [`drain_under`] no placement rules.
#[must_use]
pub fn drain(table: &RouteTable, giver: ChainId, receivers: &[ChainId]) -> Option<Vec<SlotRange>> {
    drain_under(table, &[], giver, receivers)
}

/// The emptiest of `receivers` take all slots of `giver`. `None` if there is no other chain.
///
/// A rule's slots go to the receivers that already have some of them, if there are any.
#[must_use]
pub fn drain_under(
    table: &RouteTable,
    rules: &[RuleSlots],
    giver: ChainId,
    receivers: &[ChainId],
) -> Option<Vec<SlotRange>> {
    let others = receivers.iter().filter(|chain| **chain != giver);
    let mut counts: BTreeMap<_, _> = others.map(|it| (*it, slots_of(table, *it).len())).collect();
    let fits: Vec<_> = counts.keys().map(|it| (*it, fits_on(table, rules, *it))).collect();
    // The slots with the fewest choices come first, so that the others can even the chains out.
    let mut groups = BTreeMap::<(usize, Vec<ChainId>), Vec<Slot>>::new();
    for slot in slots_of(table, giver) {
        let fitting = fits.iter().filter(|it| it.1[usize::from(slot.get())]);
        let mut choices: Vec<ChainId> = fitting.map(|it| it.0).collect();
        if choices.is_empty() {
            choices.extend(counts.keys());
        }
        groups.entry((choices.len(), choices)).or_default().push(slot);
    }
    let mut moved = BTreeMap::<Slot, ChainId>::new();
    for ((_, choices), slots) in groups {
        let mut owners = Vec::new();
        for _ in &slots {
            let chain = *choices.iter().max_by_key(|chain| Reverse(counts[*chain]))?;
            *counts.entry(chain).or_default() += 1;
            owners.push(chain);
        }
        owners.sort_unstable();
        moved.extend(slots.into_iter().zip(owners));
    }
    Some(SlotRange::join(moved))
}

/// Whether a chain has lost the first of the slots that it had `before`, and still has the last one.
/// A drain moves the lowest slots first, and [`share`] takes the highest.
#[must_use]
pub fn seems_partly_drained(before: &RouteTable, now: &RouteTable, chain: ChainId) -> bool {
    let slots = slots_of(before, chain);
    let ends = slots.first().zip(slots.last());
    ends.is_some_and(|(first, last)| !now.owns(chain, *first) && now.owns(chain, *last))
}

/// The user slots of a chain, ascending.
#[must_use]
pub fn slots_of(table: &RouteTable, chain: ChainId) -> Vec<Slot> {
    let own = table.user_ranges().iter().filter(|range| range.chain == chain);
    own.flat_map(|range| range.slots()).collect()
}

/// For each slot, whether this chain has some slots of every rule that covers it.
fn fits_on(table: &RouteTable, rules: &[RuleSlots], chain: ChainId) -> Vec<bool> {
    let own: Vec<_> = table.user_ranges().iter().filter(|range| range.chain == chain).collect();
    let is_here =
        |&(first, last): &(Slot, Slot)| own.iter().any(|it| it.first <= last && first <= it.last);
    unplaced(rules.iter().filter(|rule| !rule.iter().any(is_here)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHAINS: [ChainId; 4] =
        [ChainId::new(1), ChainId::new(2), ChainId::new(3), ChainId::new(5)];

    fn counts(table: &RouteTable) -> [usize; 4] {
        CHAINS.map(|chain| slots_of(table, chain).len())
    }

    #[test]
    fn plans_even_out_and_are_empty_when_repeated() {
        let [_, two, _, five] = CHAINS;
        let three_chains = RouteTable::even(1, &CHAINS[..3], ChainId::new(4)).unwrap();

        let split = three_chains.with(&share(&three_chains, &[two], five)).unwrap();
        assert_eq!(counts(&split), [5_461, 2_731, 5_462, 2_730]);
        assert_eq!(share(&split, &[two], five), []);

        let shared = three_chains.with(&share(&three_chains, &CHAINS, five)).unwrap();
        assert_eq!((counts(&shared), shared.user_ranges().len()), ([4_096; 4], 6));

        let drained = split.with(&drain(&split, two, &CHAINS).unwrap()).unwrap();
        assert_eq!(counts(&drained), [5_461, 0, 5_462, 5_461]);
        assert_eq!(drain(&drained, two, &CHAINS), Some(Vec::new()));
        assert_eq!(drain(&split, two, &[two]), None);
    }

    #[test]
    fn the_slots_of_a_rule_stay_unless_their_chain_is_drained() {
        let [one, _, _, five] = CHAINS;
        let table = RouteTable::even(1, &CHAINS[..3], ChainId::new(4)).unwrap();
        let rule = |first, last| [vec![(Slot::new(first).unwrap(), Slot::new(last).unwrap())]];
        let rules = rule(10, 5_460);
        let shared = table.with(&share_under(&table, &rules, &CHAINS, five)).unwrap();
        assert_eq!(counts(&shared), [5_452, 3_644, 3_644, 3_644]);
        assert_eq!(share_under(&shared, &rules, &CHAINS, five), []);
        assert!(!seems_partly_drained(&table, &shared, one));
        assert_eq!(share_under(&table, &rule(0, 16_383), &CHAINS, five), []);
        let moved = table.with(&SlotRange::join([(Slot::new(10).unwrap(), five)])).unwrap();
        assert_eq!(share_under(&moved, &rule(0, 5_460), &[one], five), []);

        let drained = |last| {
            let ranges = drain_under(&table, &rule(0, last), one, &CHAINS[..3]).unwrap();
            counts(&table.with(&ranges).unwrap())
        };
        assert_eq!(drained(5_461), [0, 10_922, 5_462, 0]);
        assert_eq!(drained(5_460), [0, 8_192, 8_192, 0]);
    }

    #[test]
    fn a_part_of_a_drain_is_told_from_a_split() {
        let [_, two, _, five] = CHAINS;
        let first = RouteTable::even(1, &CHAINS[..3], ChainId::new(4)).unwrap();
        let seems = |moved: &[SlotRange]| {
            CHAINS.map(|chain| seems_partly_drained(&first, &first.with(moved).unwrap(), chain))
        };
        let whole = drain(&first, two, &CHAINS[..3]).unwrap();
        assert_eq!(seems(&whole[..1]), [false, true, false, false]);
        for moved in [whole, share(&first, &[two], five), share(&first, &CHAINS, five), vec![]] {
            assert_eq!(seems(&moved), [false; 4]);
        }
    }
}
