//! The commands for the HTTP API: its server, keys, team, webhooks and database.

mod amount_limits;
pub(crate) mod api;
pub(crate) mod api_keys;
pub(crate) mod database;
pub(crate) mod index;
pub(crate) mod people;
pub(crate) mod webhooks;
