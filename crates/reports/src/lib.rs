//! Layer 6: what command line and gateway share: actions, names, times, statements, status and proposals.

pub mod actions;
mod blocked;
mod cell;
pub mod charter;
pub mod clearing;
mod compat;
pub mod currencies;
pub mod customers;
pub mod display_names;
pub mod index;
mod institutions;
pub mod iso20022;
mod labels;
mod line;
mod name_book;
pub mod outcome;
pub mod payees;
pub mod policy;
mod present;
pub mod progress;
pub mod routers;
pub mod statement;
pub mod status;
pub mod texts;
pub mod times;
pub mod validators;
pub mod withdrawals;
mod words;
mod xml;

pub use blocked::Blocked;
pub use cell::Cell;
pub use compat::{payment_type, totals_lines};
pub use institutions::InstitutionNames;
pub use labels::{ISSUER, Labels, read_customer_names};
pub use line::{Line, OtherEnd};
pub use name_book::NameBook;
pub use present::PresentPayment;
pub use words::{
    PaymentWords, Term, currency, is_returned_leg, movement_word, party_word, sum_lines, word,
};
