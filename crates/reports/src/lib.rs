//! Layer 6: names, times, statements and status, as the command line and the gateway show them.

mod cell;
pub mod display_names;
mod labels;
mod line;
mod present;
pub mod progress;
pub mod statement;
pub mod status;
pub mod times;
mod words;

pub use cell::Cell;
pub use labels::{ISSUER, Labels, read_customer_names};
pub use line::Line;
pub use present::PresentPayment;
pub use words::{PaymentWords, Term, currency, movement_word, party_word, sum_lines, word};
