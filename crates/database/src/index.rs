//! The index of the institution's payments. It is derived from the events, and can be built again.
//!
//! Each event gets the next *number*, and no number is used twice. A list finds numbers by a *term*,
//! such as an account or a reference. Terms are hashes, so each would change another page of a large
//! table. They therefore begin with the *segment* of their number: a write touches only the newest
//! segment, and a search looks once into each. Every entry that a hash leads to is compared in full.
//!
//! Every change is one transaction that also replaces the [`Progress`] which its writer has read. So
//! of two writers only one succeeds, and no event counts twice.

mod entry;
mod filter;
mod progress;

mod append;
mod changes;
mod remove;

mod candidates;
mod list;
mod lookup;
mod waits;

pub use append::{APPEND_EVENTS_MAX, Batch};
pub use entry::{Entry, ExpiryPlace, HoldState, HoldStatus};
pub use filter::{Filter, Status};
pub use list::Found;
pub use lookup::Related;
pub use progress::{Coverage, Phase, Progress, WriteError};
pub use remove::{LostEvents, Retention};

use crate::sql::{Sql, sql};

/// A segment has 262,144 numbers.
const SEGMENT_BITS: u32 = 18;
/// A span has 256 numbers. Periods and the retention are rounded to spans.
const SPAN_BITS: u32 = 8;
/// Of a term, after its segment.
const HASH_BITS: u32 = 36;

/// The lowest term of a number's segment.
const fn first_term(number: i64) -> i64 {
    number >> SEGMENT_BITS << HASH_BITS
}

fn hash(bytes: &[u8], bits: u32) -> i64 {
    let hash = blake3::hash(bytes);
    i64::from_le_bytes(std::array::from_fn(|place| hash.as_bytes()[place])) & ((1 << bits) - 1)
}

/// `IN` with at least one value. It repeats values, so that few different statements are prepared.
fn one_of(values: &[i64]) -> Sql {
    let padded = values.iter().cycle().take(values.len().next_power_of_two());
    sql!("IN (").and_list(padded.map(|value| sql!("?", value))).and(sql!(")"))
}
