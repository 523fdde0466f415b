//! Reading: accounts, merchants, payments, statements, events and proofs.

pub(crate) mod accounts;
pub(crate) mod history;
pub(crate) mod names;
pub(crate) mod names_together;
pub(crate) mod payments;

// Reconciliation.
pub(crate) mod account_statement;
pub(crate) mod epochs;
pub(crate) mod events;
pub(crate) mod payment_list;
pub(crate) mod proofs;
pub(crate) mod settled;

pub(crate) mod chain_outcome;
pub(crate) mod csv_cell;
pub(crate) mod event_cursor;
pub(crate) mod money;
pub(crate) mod payable;
pub(crate) mod registry;
pub(crate) mod searched_blocks;
pub(crate) mod totals;
