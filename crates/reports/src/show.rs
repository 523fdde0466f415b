//! Accounts, payments and statements in the form that people read.

pub(crate) mod cell;
pub(crate) mod institutions;
pub(crate) mod labels;
pub(crate) mod line;
pub(crate) mod present;
pub mod statement;
pub mod times;
pub(crate) mod words;
pub(crate) mod xml;
