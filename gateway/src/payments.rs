//! From a route to the SDK and back: idempotency keys, batching, texts and the reply.

pub(crate) mod hold;
mod idempotency;
pub mod index;
pub(crate) mod join;
pub mod money;
pub(crate) mod payment;
pub(crate) mod recent_holds;
pub(crate) mod submit;
pub(crate) mod texts;
