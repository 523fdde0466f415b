//! What only programs that were written against a released SDK use. The documentation hides it.

mod admin;
pub(crate) mod old_router;
pub(crate) mod paths;
mod paying;
mod renamed;
