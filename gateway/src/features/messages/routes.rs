//! The routes of messages and of confirmation of payee.

pub(crate) mod messages;
pub(crate) mod payees;
