//! Prefetches the rows of many ids, such as those of a statement.

use std::collections::VecDeque;

use tributary_types::AccountId;

use super::Table;
use crate::collections::sums::Booked;

/// How many payments or ids ahead of their use the index slots are prefetched.
pub(crate) const SLOTS_AHEAD: usize = 32;
/// How many payments or rows ahead of their use the rows are prefetched. The index slots have
/// arrived by then.
pub(crate) const ROWS_AHEAD: usize = 16;
const _: () = assert!(ROWS_AHEAD < SLOTS_AHEAD);

/// Yields the probable row number of each of many ids, such as those of a statement's rows.
pub(crate) struct RowHintIter<'a, R, I> {
    table: &'a Table<R>,
    ids: I,
    /// Hashes of the ids whose index slots are prefetched, in order.
    hashes: VecDeque<u64>,
    /// Row numbers whose rows are prefetched, in order. Their ids precede those of `hashes`.
    rows: VecDeque<Option<u32>>,
}

impl<'a, R: Booked, I: Iterator<Item = AccountId>> RowHintIter<'a, R, I> {
    pub(crate) fn new(table: &'a Table<R>, ids: I) -> Self {
        let hashes = VecDeque::with_capacity(SLOTS_AHEAD - ROWS_AHEAD);
        Self { table, ids, hashes, rows: VecDeque::with_capacity(ROWS_AHEAD) }
    }
}

impl<R: Booked, I: Iterator<Item = AccountId>> Iterator for RowHintIter<'_, R, I> {
    type Item = Option<u32>;
    fn next(&mut self) -> Option<Option<u32>> {
        while self.rows.len() < ROWS_AHEAD {
            while self.hashes.len() < SLOTS_AHEAD - ROWS_AHEAD
                && let Some(id) = self.ids.next()
            {
                let hash = self.table.key().hash(id.get());
                self.table.prefetch_slot(hash);
                self.hashes.push_back(hash);
            }
            let Some(hash) = self.hashes.pop_front() else { break };
            self.rows.push_back(self.table.prefetch_row(hash));
        }
        self.rows.pop_front()
    }
}

#[cfg(test)]
mod tests {
    use tributary_types::{AccountClass, AssetId, InstitutionId, Slot};

    use super::*;
    use crate::collections::index_key::IndexKey;
    use crate::state::account::Account;

    #[test]
    fn there_is_a_hint_for_each_known_and_unknown_id_in_order() {
        let id = |number: usize| {
            let name = format!("c{number}").parse().unwrap();
            let slot = Slot::new(3).unwrap();
            AccountId::named(AccountClass::User, InstitutionId::new(1), &name, slot)
        };
        let mut table = Table::new(IndexKey::FIXED);
        for number in 0..200 {
            table.insert(Account::open(id(number), AssetId::new(1), None));
        }
        for count in [0, 1, ROWS_AHEAD, SLOTS_AHEAD, 200, 300] {
            let hints: Vec<_> = table.row_hints((0..count).map(id)).collect();
            assert_eq!(hints.len(), count);
            for (number, hint) in hints.into_iter().enumerate() {
                assert_eq!(table.find_with_hint(id(number), hint), table.find(id(number)));
                let found = u32::try_from(number).ok().filter(|number| *number < 200);
                assert_eq!(table.find(id(number)), found);
            }
        }
    }
}
