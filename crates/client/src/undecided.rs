//! The result of each item of a submission.

pub use tributary_decisions::sdk::undecided::{ItemError, ItemResult};
