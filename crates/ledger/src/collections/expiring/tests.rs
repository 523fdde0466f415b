//! Compares the table with that of release 0.3, whose rows and order determine the state roots.

use std::cell::Cell;
use std::collections::BTreeSet;

use tributary_types::canonical;

use super::*;
use crate::collections::index_key::IndexKey;
use crate::collections::leaves::leaf;
use crate::terms::KeptKey;

thread_local!(static KEYS_READ: Cell<usize> = const { Cell::new(0) });

#[derive(Debug, Clone, Copy, PartialEq)]
struct Item {
    key: (u128, u128),
    time: TimeMs,
}

canonical!(Item { key: (u128, u128), time: TimeMs });

impl Entry for Item {
    type Key = (u128, u128);
    const COUNT_MAX: usize = 1 << 20;

    fn key(&self) -> Self::Key {
        KEYS_READ.set(KEYS_READ.get() + 1);
        self.key
    }

    fn time(&self) -> TimeMs {
        self.time
    }

    fn institution(&self) -> InstitutionId {
        InstitutionId::new((self.key.0 % 3) as u32)
    }

    fn slot_rank(key: Self::Key) -> u32 {
        KeptKey::slot_rank(key.0)
    }
}

#[derive(Default)]
struct OldTable {
    rows: Vec<Option<Item>>,
    by_key: BTreeMap<(u128, u128), u32>,
    by_time: BTreeSet<(TimeMs, u32)>,
    free: BTreeSet<u32>,
}

impl OldTable {
    fn insert(&mut self, item: Item) {
        let number = self.free.pop_first().unwrap_or(u32::try_from(self.rows.len()).unwrap());
        self.rows.resize(self.rows.len().max(number as usize + 1), None);
        self.rows[number as usize] = Some(item);
        self.by_key.insert(item.key, number);
        self.by_time.insert((item.time, number));
    }

    fn remove(&mut self, number: u32) -> Item {
        let item = self.rows[number as usize].take().unwrap();
        self.by_key.remove(&item.key);
        self.by_time.remove(&(item.time, number));
        self.free.insert(number);
        item
    }

    fn expire(&mut self, through: TimeMs, limit: usize) {
        for (_, row) in
            Vec::from_iter(self.by_time.range(..=(through, u32::MAX)).take(limit).copied())
        {
            self.remove(row);
        }
    }

    fn assert_equals(&self, table: &mut ExpiringTable<Item>) {
        assert_eq!((table.rows(), table.len()), (&self.rows[..], self.by_key.len()));
        let first = self.by_time.first().and_then(|(_, row)| self.rows[*row as usize].as_ref());
        assert_eq!(table.first(), first);
        let mut tree = DenseTree::default();
        for rows in self.rows.chunks(8) {
            tree.push(leaf(Domain::Entries, rows.to_vec().to_bytes()));
        }
        assert_eq!(table.commit(), tree.commit());
        assert!(table.is_consistent());
    }
}

fn random(seed: u128) -> impl FnMut(u64) -> u64 {
    let mut state = seed << 64;
    move |end| {
        state += 1;
        IndexKey::FIXED.hash(state) % end
    }
}

fn compare(seed: u128, slots: u64, has_equal_fingerprints: bool) {
    let (mut table, mut old) = (ExpiringTable::<Item>::default(), OldTable::default());
    let (mut below, mut pages, mut moved) = (random(seed), BTreeMap::new(), Vec::new());
    let key_of = |number: u64| {
        let first = u128::from(number * 11 % slots) << 112 | u128::from(number);
        (first, if has_equal_fingerprints { first } else { 0 })
    };
    for block in 0..60 {
        let (now, limit) = (TimeMs::new(block), usize::try_from(below(200)).unwrap());
        let mut counts = table.counts_after(now, limit);
        counts.retain(|_, count| *count > 0);
        table.expire(now, limit);
        old.expire(now, limit);
        assert_eq!(counts, table.counts);

        // There are so few keys that they repeat within a block.
        let new = (0..below(1_000)).map(|_| {
            let time = if below(20) == 0 { u64::MAX } else { block + below(25) };
            Item { key: key_of(below(9_000)), time: TimeMs::new(time) }
        });
        for item in new.chain(moved.drain(..)) {
            let known = old.by_key.get(&item.key).copied();
            assert_eq!(table.find(item.key), known);
            assert_eq!(table.remove(item.key), known.map(|row| old.remove(row)));
            table.insert(item);
            old.insert(item);
        }

        let (a, b) = (key_of(below(9_000)), key_of(below(9_000)));
        let keys = a.min(b)..=a.max(b);
        let in_range = Vec::from_iter(old.by_key.range(keys.clone()).map(|(k, row)| (*k, *row)));
        if block % 5 == 0 {
            // Slots move away, and return in the next block.
            moved = table.take_range(keys);
            assert_eq!(moved, Vec::from_iter(in_range.iter().map(|(_, row)| old.remove(*row))));
        } else {
            let page = table.select(keys, |it| it.key.0 % 7 > 0).map(|(row, it)| (it.key, row));
            let page = Vec::from_iter(page.take(limit));
            assert!(in_range.iter().filter(|(key, _)| key.0 % 7 > 0).take(limit).eq(&page));
            table.free_rows(&Vec::from_iter(page.iter().map(|(_, row)| *row)));
            page.iter().for_each(|(key, row)| assert_eq!(old.remove(*row).key, *key));
        }
        old.assert_equals(&mut table);

        for number in table.take_dirty_pages() {
            pages.remove(&number);
            table.encode_page(number, pages.entry(number).or_default());
        }
        if block % 25 == 10 {
            table = ExpiringTable::default();
            table.restore(pages.iter().map(|(at, page)| (*at, page[..].into())).collect()).unwrap();
            old.assert_equals(&mut table);
        }
    }
}

#[test]
fn rows_order_and_roots_are_those_of_the_old_table_after_every_block() {
    compare(1, 1, false);
    compare(2, 30, false);
    compare(3, 1 << 16, false);
    compare(4, 2, true);
}

#[test]
fn a_new_key_reads_few_other_rows() {
    const KEYS: usize = 20_000;
    for (slots, others_max) in [(400, KEYS / 100), (1, 2 * KEYS)] {
        let (mut table, mut below) = (ExpiringTable::default(), random(5));
        KEYS_READ.set(0);
        for _ in 0..KEYS {
            let key = (u128::from(below(slots)) << 112 | u128::from(below(u64::MAX)), 0);
            assert_eq!(table.find(key), None);
            table.insert(Item { key, time: TimeMs::default() });
        }
        assert!(KEYS_READ.get() <= KEYS + others_max, "{} in {slots} slots", KEYS_READ.get());
    }
}
