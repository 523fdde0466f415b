//! Layer 7: the gateway. It serves the HTTP API as one front-end of an institution, by the SDK.
//!
//! The way of a request:
//!
//! 1. `server` accepts the connection, with TLS unless it is on loopback, and speaks HTTP/1.1
//!    or HTTP/2 on it.
//! 2. `access::caller` finds the request's API key in [`api_keys`], or in a browser's [`sessions`].
//! 3. `server::input` reads body, query and path within the [`limits`].
//! 4. A function of `routes` finds the accounts (`accounts`) and makes payments.
//! 5. `payments::submit` sends them, batched under load (`payments::join`), and turns the SDK's
//!    result into a payment or a `problem`.
//! 6. `server` discards the body of a request that was refused before it was read.
//!
//! The gateway decides nothing about money and remembers no payment. Any number of gateways may
//! run, and a request may be repeated at another one. Its state is in the institution's `database`.

mod access;
mod accounts;
mod api;
mod database;
mod events;
mod features;
pub mod limits;
mod openapi;
mod payments;
mod problem;
pub mod program;
mod routes;
mod server;
pub mod settings;
mod timers;
pub mod webhooks;

/// What the fuzz targets use. It may change at any time.
#[doc(hidden)]
pub mod fuzzing {
    pub use axum::http::{HeaderMap, HeaderName, HeaderValue};

    pub use crate::events::event_types::EventTypes;
    pub use crate::events::stream_start::StreamStart;
    pub use crate::features::clearing::cursor::JournalCursor;
    pub use crate::server::headers::{preferred_wait, retry_after};
    pub use tributary_reports::index::ListCursor;
    pub use tributary_reports::withdrawals::WithdrawalId;
}

pub use access::caller::Caller;
pub use access::{api_keys, people, sessions};
pub use accounts::Account;
pub use accounts::{onboarding, party_names};
pub use api::Api;
pub use features::compliance::policies;
pub use features::{clearing, compliance, messages, records as record};
pub use openapi::openapi;
pub use payments::{index, money};
pub use problem::Problem;
pub use problem::catalogue::Code;
pub use server::capacity::Place;
pub use server::{Gateway, Pages};
pub use settings::GatewaySettings;
