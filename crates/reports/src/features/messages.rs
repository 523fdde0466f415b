//! Messages between institutions, and confirmation of payee.

pub mod payees;
