//! Which slots to move for a split, a new chain or a drain. Each plan moves as few as it can. Once it
//! is carried out, the same plan is empty.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use tributary_types::{ChainId, Slot, SlotRange};

use crate::table::RouteTable;

/// `receiver` takes slots from the fullest of `givers`, until it has about as many.
#[must_use]
pub fn share(table: &RouteTable, givers: &[ChainId], receiver: ChainId) -> Vec<SlotRange> {
    let mut owned: BTreeMap<_, _> = givers.iter().map(|it| (*it, slots_of(table, *it))).collect();
    owned.remove(&receiver);
    let (before, mut taken) = (slots_of(table, receiver).len(), Vec::new());
    while let Some(fullest) = owned.values_mut().max_by_key(|slots| slots.len())
        && fullest.len() > before + taken.len() + 1
    {
        taken.extend(fullest.pop());
    }
    taken.sort_unstable();
    SlotRange::join(taken.into_iter().map(|slot| (slot, receiver)))
}

/// The emptiest of `receivers` take all slots of `giver`. `None` if there is no other chain.
#[must_use]
pub fn drain(table: &RouteTable, giver: ChainId, receivers: &[ChainId]) -> Option<Vec<SlotRange>> {
    let others = receivers.iter().filter(|chain| **chain != giver);
    let mut counts: BTreeMap<_, _> = others.map(|it| (*it, slots_of(table, *it).len())).collect();
    let (slots, mut owners) = (slots_of(table, giver), Vec::new());
    for _ in &slots {
        let (chain, count) = counts.iter_mut().max_by_key(|(_, count)| Reverse(**count))?;
        *count += 1;
        owners.push(*chain);
    }
    owners.sort_unstable();
    Some(SlotRange::join(slots.into_iter().zip(owners)))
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
