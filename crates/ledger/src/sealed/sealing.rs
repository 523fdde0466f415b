//! Moves entries from their tables into sealed pages, at the end of a block.
//!
//! A cursor goes round the keys of each table. So a page has the keys of a few neighbouring slots,
//! and the move of a slot reads only a small share of all pages.

use std::collections::BTreeSet;

use tributary_types::{BlockHeight, SlotRange};

use super::{Log, LogId, PAGE_RECORDS_MAX, Record, RecordKey};
use crate::collections::expiring::ExpiringTable;
use crate::limits::{SEALED_PER_BLOCK_MAX, UNSEALED_MAX};
use crate::state::Core;
use crate::terms::{KeptKey, RefundedPayment, TermsState};

const ALL_KEYS: (RecordKey, RecordKey) = ((0, 0), (u128::MAX, u128::MAX));

/// One log with its table.
struct Sealer<'a, E: Record> {
    table: &'a mut ExpiringTable<E>,
    log: &'a mut Log,
    /// The limit of one institution. Small limits give small pages, which end sooner.
    limit: u64,
    /// Whether an entry may leave the table.
    is_final: &'a dyn Fn(&E) -> bool,
    height: BlockHeight,
}

impl Core {
    /// Seals what exceeds the threshold of its table.
    pub(crate) fn seal(&mut self, height: BlockHeight) {
        let TermsState { keys, refunded, .. } = &self.terms;
        if self.rules.version.has_sealed_pages && keys.len() + refunded.len() > UNSEALED_MIN {
            self.seal_each(height, None);
        }
    }

    /// Seals entries of these slots, whatever the thresholds are. Returns their number.
    pub(crate) fn seal_slots(&mut self, height: BlockHeight, slots: SlotRange) -> usize {
        self.seal_each(height, Some(slots))
    }

    fn seal_each(&mut self, height: BlockHeight, slots: Option<SlotRange>) -> usize {
        let (limits, issuer_keys) = (*self.rules.limits(), self.issuer_keys());
        let TermsState { keys, refunded, pending, sealed, .. } = &mut self.terms;
        let mut count = 0;
        let is_final = &|key: &KeptKey| !key.code.is_pending() && !issuer_keys.may_have(key);
        for id in [LogId::Keys, LogId::References] {
            let (table, log, limit) = (&mut *keys, sealed.log_mut(id), limits.keys_max);
            count += Sealer { table, log, limit, is_final, height }.run(slots);
        }
        // A refund that fails must find its sum in the table.
        let waiting = std::cell::LazyCell::new(|| -> BTreeSet<_> {
            pending.iter().filter_map(|terms| terms.refund_of).collect()
        });
        // The sum of a `redeem` would keep its page 400 days longer, so it stays while there is room.
        let is_crowded = slots.is_some() || refunded.len() > threshold(limits.refunded_max) * 3 / 2;
        let is_final = &|sum: &RefundedPayment| {
            !waiting.contains(&sum.id) && (is_crowded || !sum.is_of_corrections())
        };
        let (table, log, limit) = (refunded, sealed.log_mut(LogId::Refunded), limits.refunded_max);
        count + Sealer { table, log, limit, is_final, height }.run(slots)
    }
}

/// The smallest threshold.
const UNSEALED_MIN: usize = 16;

fn threshold(limit: u64) -> usize {
    usize::try_from(limit / 64).map_or(UNSEALED_MAX, |it| it.clamp(UNSEALED_MIN, UNSEALED_MAX))
}

impl<E: Record> Sealer<'_, E> {
    fn run(&mut self, slots: Option<SlotRange>) -> usize {
        let before = self.unsealed();
        while before - self.unsealed() < SEALED_PER_BLOCK_MAX && self.log.has_room() {
            let goes_on = match slots {
                None => self.seal_at_cursor(),
                Some(slots) => {
                    let (rows, entries) = self.next_entries(E::keys_of(slots));
                    self.seal(&rows, &entries)
                }
            };
            if !goes_on {
                break;
            }
        }
        before - self.unsealed()
    }

    /// Returns false if the table is small enough.
    fn seal_at_cursor(&mut self) -> bool {
        let (head, unsealed) = (*self.log.head.get(), self.unsealed() as u64);
        if unsealed < head.staying {
            self.log.head.change().staying = unsealed;
        }
        if unsealed <= threshold(self.limit) as u64 + head.staying {
            return false;
        }
        let (rows, entries) = self.next_entries((head.cursor, ALL_KEYS.1));
        let is_full = entries.len() == self.page_records();
        if !is_full && head.cursor == ALL_KEYS.0 {
            self.log.head.change().staying = unsealed - entries.len() as u64;
            return false;
        }
        let last = entries.last().filter(|_| is_full);
        self.log.head.change().cursor = last.map_or(ALL_KEYS.0, |it| E::record_key(it.key()));
        self.seal(&rows, &entries);
        true
    }

    /// The row numbers and the entries for one page.
    fn next_entries(&self, (first, last): (RecordKey, RecordKey)) -> (Vec<u32>, Vec<E>) {
        if self.unsealed() == 0 {
            return (Vec::new(), Vec::new());
        }
        let is_own = |it: &E| it.is_long() == self.log.id.is_long() && (self.is_final)(it);
        let own = self.table.select(E::table_key(first)..=E::table_key(last), is_own);
        let count = self.page_records();
        let mut page = (Vec::with_capacity(count), Vec::with_capacity(count));
        page.extend(own.take(count).map(|(row, entry)| (row, *entry)));
        page
    }

    /// Returns false if there are none.
    fn seal(&mut self, rows: &[u32], entries: &[E]) -> bool {
        // In this order the rows are still cached.
        self.table.free_rows(rows);
        self.log.append(entries, self.height);
        !entries.is_empty()
    }

    /// The entries of the table that belong to this log.
    fn unsealed(&self) -> usize {
        self.table.len_of(self.log.id.is_long())
    }

    fn page_records(&self) -> usize {
        (threshold(self.limit) / 16).clamp(2, PAGE_RECORDS_MAX)
    }
}
