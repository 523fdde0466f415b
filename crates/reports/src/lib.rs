//! Layer 6: what command line and gateway share: actions, names, times, statements, status and proposals.
//!
//! `actions` moves money, `stores` keeps names, metadata and the payment index, `show` formats them for
//! people, and `status` reports on the cluster. `features` has the same for the optional features.

pub mod actions;
mod compat;
mod features;
mod show;
pub mod status;
mod stores;

pub use actions::{currencies, outcome, withdrawals};
pub use compat::display_names;
pub use compat::{payment_type, totals_lines};
pub use features::compliance::blocked::{Blocked, CreditSummary};
pub use features::compliance::policy;
pub use features::messages::payees;
pub use features::{charter, clearing, iso20022};
pub use show::cell::Cell;
pub use show::institutions::InstitutionNames;
pub use show::labels::{ISSUER, Labels, read_customer_names};
pub use show::line::{Line, OtherEnd};
pub use show::present::PresentPayment;
pub use show::words::{
    PaymentWords, Term, currency, gross_and_fee, is_returned_leg, movement_word, party_word,
    role_word, sum_lines, word,
};
pub use show::{statement, times};
pub use status::{progress, routers, validators};
pub use stores::name_book::NameBook;
pub use stores::{customers, index, texts};
