//! Layer 7: the gateway. It serves the HTTP API as one front-end of an institution, by the SDK.
//!
//! The way of a request:
//!
//! 1. `server` accepts the connection, with `tls` unless it is on loopback, and speaks HTTP/1.1
//!    or HTTP/2 on it.
//! 2. `caller` finds the request's API key in [`api_keys`], or in a browser's [`sessions`].
//! 3. `input` reads body, query and path within the [`limits`].
//! 4. A function of `routes` finds the accounts (`accounts`) and makes payments.
//! 5. `submit` sends them, under load together (`join`), and makes of the SDK's
//!    result a `payment` or a `problem`.
//! 6. `server` discards the body of a request that was refused before it was read.
//!
//! The gateway decides nothing about money and remembers no payment. Any number of gateways may
//! run, and a request may be repeated at another one. Its state is in the institution's `database`.

pub mod api_keys;
pub mod clearing;
pub mod compliance;
pub mod index;
pub mod limits;
pub mod messages;
pub mod money;
pub mod onboarding;
pub mod party_names;
pub mod people;
pub mod policies;
pub mod program;
pub mod sessions;
pub mod settings;
pub mod webhooks;

mod chain_watch;
mod database;
mod health;
mod server;
mod timers;
mod tls;

mod access;
mod api;
mod caller;
mod headers;
mod idempotency;
mod input;
mod restore;
mod room;
mod wording;

mod accounts;
mod iso20022;
mod join;
mod names;
mod parties;
mod payees;
mod responder;
mod routes;
mod stream_start;
mod submit;
mod texts;

mod catalogue;
mod event;
mod event_types;
mod exchange;
mod feed;
mod feed_cursor;
mod hold;
mod payment;
mod problem;
pub mod record;

mod openapi;

/// What the fuzz targets use. It may change at any time.
#[doc(hidden)]
pub mod fuzzing {
    pub use axum::http::{HeaderMap, HeaderName, HeaderValue};

    pub use crate::clearing::cursor::JournalCursor;
    pub use crate::event_types::EventTypes;
    pub use crate::headers::{preferred_wait, retry_after};
    pub use crate::stream_start::StreamStart;
    pub use tributary_reports::index::ListCursor;
    pub use tributary_reports::withdrawals::WithdrawalId;
}

pub use accounts::Account;
pub use api::Api;
pub use caller::Caller;
pub use catalogue::Code;
pub use openapi::openapi;
pub use problem::Problem;
pub use room::Place;
pub use server::{Gateway, Pages};
pub use settings::GatewaySettings;
