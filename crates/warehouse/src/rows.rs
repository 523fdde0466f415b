//! How blocks become rows, and rows become blocks again.
//!
//! The writer renders a block. The verifier parses the rows, checks the result against the header,
//! renders it with the same functions, and compares. So a parser need not look at a derived column.

pub(crate) mod block;

pub(crate) mod deliveries;
pub(crate) mod movements;
pub(crate) mod operations;
pub(crate) mod outcomes;
pub(crate) mod place;

pub(crate) mod balances;
pub(crate) mod names;
