//! The client itself: its settings, its connections to routers, and what it knows of the cluster.
//!
//! Every read goes through `Client::read` in `client`, and every request through `routers`.

pub(crate) mod access;
pub(crate) mod certificate;
pub(crate) mod client;
pub(crate) mod named_router;
pub(crate) mod routers;
pub(crate) mod settings;
pub(crate) mod shape;
