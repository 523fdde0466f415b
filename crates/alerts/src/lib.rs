//! Layer 4: finds patterns of money laundering in a stream of payments, and hands the alerts on.
//!
//! ```text
//! observer: payments ──▶ window ──▶ patterns ──▶ journal ──▶ store ──▶ gateway: inbox ──▶ database
//! ```
//!
//! [`Detectors`] have no IO and no clock. The design is in docs/internals/design/compliance.md#aml-alerts.

mod alert;

mod cycles;
mod detectors;
mod patterns;
mod quiet;
mod window;

mod store;

pub use alert::{Alert, EVIDENCE_MAX, Evidence, Pattern};
pub use detectors::{Detectors, MEAN_MIN_UNITS, Observation, PASS_MIN_UNITS, Rules};
pub use quiet::{QUIET_MAX, Quiet};
pub use store::{Inbox, Journal, Latest, Progress, StoreError};
pub use window::Side;
