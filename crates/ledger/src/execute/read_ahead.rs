//! Prefetches the memory that the next payments need while earlier ones are executed.
//!
//! A state with a million accounts is far larger than a CPU cache. An account lookup takes two
//! dependent reads: of the index, then of the row. So the index slots of a payment are prefetched
//! [`SLOTS_AHEAD`] payments before its execution, and the rows that they point to [`ROWS_AHEAD`]
//! before. The results of execution do not depend on this. Execution gets the row numbers that were
//! found as hints ([`RowHints`]), to save a second search.

use prefetch_index::prefetch_index;
use tributary_types::{AccountClass, PaymentRecord};

use crate::collections::index_key::IndexKey;
use crate::collections::table::{ROWS_AHEAD, SLOTS_AHEAD};
use crate::execute::payment::RowHints;
use crate::ledger::{ChainState, Ledger};

/// How many payments before their index slots the records are prefetched.
const RECORDS_AHEAD: usize = 64;

/// The payments of a batch, and the prefetched sides of the next ones.
pub(crate) struct PrefetchWindow<'a> {
    records: &'a [PaymentRecord],
    /// The entry of payment `index` is at `index % SLOTS_AHEAD`.
    ring: [[PrefetchedSide; 2]; SLOTS_AHEAD],
}

/// The debit or credit account of a payment, and its probable row number.
#[derive(Debug, Clone, Copy, Default)]
struct PrefetchedSide {
    hash: u64,
    /// Whether the row is a proxy or merchant, not an account.
    is_hf: bool,
    row: Option<u32>,
}

impl Ledger {
    /// Prefetches for the first of these payments.
    pub(crate) fn read_ahead<'a>(&self, records: &'a [PaymentRecord]) -> PrefetchWindow<'a> {
        let mut ahead =
            PrefetchWindow { records, ring: [[PrefetchedSide::default(); 2]; SLOTS_AHEAD] };
        for index in 0..SLOTS_AHEAD {
            self.prefetch_slots(&mut ahead, index);
        }
        for index in 0..ROWS_AHEAD {
            self.prefetch_rows(&mut ahead, index);
        }
        ahead
    }

    /// The probable rows of the payment at `index`, which is executed next. The caller must ask for
    /// every index in order, from 0.
    pub(crate) fn row_hints(&self, ahead: &mut PrefetchWindow<'_>, index: usize) -> RowHints {
        // The next call overwrites this entry, because both indices have the same remainder.
        let [debit, credit] = ahead.ring[index % SLOTS_AHEAD];
        self.prefetch_slots(ahead, index + SLOTS_AHEAD);
        self.prefetch_rows(ahead, index + ROWS_AHEAD);
        RowHints { debit: debit.row, credit: credit.row }
    }

    /// Prefetches the index slots of the payment at `index`, if it exists.
    fn prefetch_slots(&self, ahead: &mut PrefetchWindow<'_>, index: usize) {
        let Some(record) = ahead.records.get(index) else { return };
        prefetch_index(ahead.records, index + RECORDS_AHEAD);
        self.core.window.prefetch(record.id_bytes());
        let sides =
            record.account_numbers().map(|number| PrefetchedSide::of(number, self.core.index_key));
        for side in &sides {
            match (side.is_hf, &self.chain_state) {
                (true, ChainState::User(user)) => user.proxies.prefetch_slot(side.hash),
                (true, ChainState::Hf(hf)) => hf.merchants.prefetch_slot(side.hash),
                (false, _) => self.core.accounts.prefetch_slot(side.hash),
            }
        }
        ahead.ring[index % SLOTS_AHEAD] = sides;
    }

    /// Prefetches the rows of the payment at `index`, if it exists.
    fn prefetch_rows(&self, ahead: &mut PrefetchWindow<'_>, index: usize) {
        if index >= ahead.records.len() {
            return;
        }
        for side in &mut ahead.ring[index % SLOTS_AHEAD] {
            side.row = match (side.is_hf, &self.chain_state) {
                (true, ChainState::User(user)) => user.proxies.prefetch_row(side.hash),
                (true, ChainState::Hf(hf)) => hf.merchants.prefetch_row(side.hash),
                (false, _) => self.core.accounts.prefetch_row(side.hash),
            };
        }
    }
}

impl PrefetchedSide {
    /// `number` is an account id that may be invalid.
    fn of(number: u128, key: IndexKey) -> Self {
        let is_hf = number.to_be_bytes()[0] == AccountClass::Hf as u8;
        Self { hash: key.hash(number), is_hf, row: None }
    }
}
