//! Layer 4: compares names in any script with the sanctions lists of OFAC, the UN, the EU and the UK.
//!
//! ```text
//! files ──▶ reader ─┬─▶ forms, record ─────┬─▶ party ──▶ lists ──▶ name, index, score
//!                   └─▶ ofac_files, list ──┘
//! ```
//!
//! Only `files` has IO. Scores are integers, so every machine finds the same matches.
//! docs/compliance/sanctions.md has the measured errors.

mod arabic;
mod list;
mod name;
mod titles;
mod vocabulary;

mod index;
mod score;

mod files;
mod forms;
mod lists;
mod ofac_files;
mod party;
mod reader;
mod record;

pub use forms::Source;
pub use index::{Match, Screener};
pub use list::{ENTRIES_MAX, Entry, Kind, LIST_BYTES_MAX, List, ListError};
pub use lists::{Found, Lists, ListsError, Publication};
pub use name::{NAME_CHARACTERS_MAX, Name, NameError, WORDS_MAX};
pub use party::Party;
pub use score::{THRESHOLD_DEFAULT, THRESHOLD_MIN, score};
