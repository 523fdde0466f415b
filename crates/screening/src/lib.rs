//! Layer 4: compares names in any script with OFAC's list of sanctioned parties. It has no IO.
//!
//! ```text
//! sdn.csv, alt.csv ──▶ list ──▶ name ──▶ index ──▶ score ──▶ matches
//! ```
//!
//! Scores are integers, so every machine finds the same matches.
//! docs/compliance/sanctions.md has the measured errors.

mod arabic;
mod list;
mod name;
mod titles;
mod vocabulary;

mod index;
mod score;

pub use index::{Match, Screener};
pub use list::{ENTRIES_MAX, Entry, Kind, LIST_BYTES_MAX, List, ListError};
pub use name::{NAME_CHARACTERS_MAX, Name, NameError, WORDS_MAX};
pub use score::{THRESHOLD_DEFAULT, THRESHOLD_MIN, score};
