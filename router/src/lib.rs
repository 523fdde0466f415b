//! Layer 7: the router. It takes payments and operations from the front-ends of one institution to
//! the chains that execute them.
//!
//! Terms:
//!
//! - A chain is one replicated ledger. User chains have the accounts of users. The HF chain (high
//!   frequency) has the accounts of merchants and the registry of institutions and assets.
//! - Accounts are spread over slots, and the route table assigns each slot to a chain. After a slot
//!   has moved to another chain, the old chain refuses its payments as `moved`.
//! - An operation is any other request of an institution, for example to open an account. An item
//!   is a payment or an operation.
//!
//! How a payment gets from a front-end to its chain:
//!
//! 1. [`frontend`] receives the request and sends the reply at the end.
//! 2. [`admission`] refuses the request if the router is full. [`quota`] limits the payments per
//!    second of each front-end. [`rights`] keeps merchants and auditors from writing.
//! 3. [`validation`] checks each payment and finds its chain in the route table.
//! 4. [`split_request`] splits the request into one part ([`request_part`]) for each batch queue.
//! 5. [`batch_queue`] joins the parts of many requests into one signed batch. [`chain_queues`]
//!    holds all queues of one chain.
//! 6. [`chain_client`] sends the batch to the chain's leader. [`retry_state`] decides after each
//!    failed attempt whether to try again. If replies need proofs, [`submission`] decides instead.
//! 7. [`part_outcomes`] picks the outcomes of each part from the chain's reply. [`split_request`]
//!    puts them into the order of the request. [`redirects`] sends items after a slot that moves.
//!
//! Background tasks support this path: [`leader`] finds the leader of each chain, [`routes`] keeps
//! the route table up to date, and [`chains`] follows the topology.
//! [`process`] starts and connects all of it,
//! [`settings`] configures it, [`metric`] lists its metrics.
//!
//! Apart from payments, [`messages`] carries messages between institutions.
//!
//! Guarantees:
//!
//! - The router retries a payment under the same id until the chain answers or a time limit passes.
//!   The payment never executes twice.
//! - On each chain, the payments of one payer execute in the order in which the front-end sends
//!   them. While the payer's slot moves to another chain, this holds only within one request. The
//!   same goes for a payment that the chain does not accept at first, such as for lack of headroom.
//! - The router uses only the genesis' route table and later ones that the HF chain proved. It
//!   never returns to an earlier version.
//! - Requests wait for a full queue in arrival order. If too many wait, or for too long, they get
//!   `overloaded` and are not executed. Nothing grows without bound.
//! - The router stores no payment. Any number of routers may run, and killing one loses nothing
//!   that was acknowledged.
//!
//! [`quota`]: tributary_decisions::router::quota
//! [`validation`]: tributary_decisions::router::validation
//! [`split_request`]: tributary_decisions::router::split_request
//! [`request_part`]: tributary_decisions::router::request_part
//! [`retry_state`]: tributary_decisions::router::retry_state
//! [`submission`]: tributary_decisions::router::submission
//! [`redirects`]: tributary_decisions::router::redirects

mod features;
pub mod frontend;

pub mod admission;
pub mod rights;

pub mod batch_queue;
pub mod chain_queues;

pub mod chain_client;

pub mod part_outcomes;

pub mod chains;
pub mod leader;
pub mod routes;

pub mod metric;
pub mod process;
pub mod program;
pub mod sent_batches;
pub mod settings;

mod batch_builder;
mod capacity;
mod earlier_batches;
mod failures;
mod rate;
mod signing_key;
mod status;
mod trust;
mod validator_key;

pub use features::messages;
pub use process::{LoadedConfig, Router, StartError};
pub use settings::{ProofSettings, RouterLimits, RouterSettings};
