//! Reads and writes the ISO 20022 messages of transfers, returns, recalls and checks of payees. It has no IO.
//!
//! A message is kept as a tree, so that what is passed on loses nothing. Only the fields that are read are
//! checked against the schemas' rules. All that is written anew follows the schemas.

mod element;
mod payment_orders;

mod document;
mod envelopes;
mod fields;
mod versions;

mod cases;
mod checks;
mod conditions;
mod party_names;
mod references;

pub use cases::{Case, RecallStatus};
pub use checks::{Check, Checks};
pub use conditions::Conditions;
pub use document::{Document, FORWARDED_BYTES_MAX, Kind, TRANSACTIONS_MAX};
pub use element::{DEPTH_MAX, DOCUMENT_BYTES_MAX, Invalid};
pub use fields::{Agent, DecimalAmount, Uetr};
pub use payment_orders::{
    Order, OrderDetails, Original, Rejection, Status, TransferParties, status_report,
};
pub use references::References;
