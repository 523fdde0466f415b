//! What the institution's database adds to the ledger: names, texts and the index of payments.

pub mod customers;
pub mod index;
pub(crate) mod name_book;
pub mod texts;
