//! Reading: accounts, merchants, payments, statements, events and proofs.

pub(crate) mod account_statement;
pub(crate) mod accounts;
pub(crate) mod chain_outcome;
pub(crate) mod csv_cell;
pub(crate) mod events;
pub(crate) mod money;
pub(crate) mod names;
pub(crate) mod payable;
pub(crate) mod payment_list;
pub(crate) mod payments;
pub(crate) mod proofs;
pub(crate) mod registry;
pub(crate) mod settled;
pub(crate) mod totals;
