//! Layer 1: the data of a chain.
//!
//! - Consensus orders bodies. Under BFT its votes are signed, and two that conflict are evidence.
//! - Executing a body gives a header.
//! - A certificate proves a header to other chains and to clients.
//! - Merkle trees prove single items under a header.
//! - Channels carry messages between chains.
//! - Epochs tell a restored chain from the blocks that its restore has lost.
//!
//! This crate contains only data and checks. The state machines that produce the data are in
//! `ledger`.

pub mod batch;
pub mod body;
pub mod certificate;
pub mod channel;
pub mod consensus;
pub mod credit;
pub mod engine;
pub mod epoch;
pub mod evidence;
mod features;
pub mod header;
pub mod membership;
pub mod merkle;
pub mod message;
pub mod operation;
pub mod placement;
pub mod set_rules;
pub mod shape;
pub mod signers;
pub mod succession;
pub mod terms;
pub mod topology;
pub mod trust;

pub use batch::{Batch, SealedBatch};
pub use body::{Body, ClockReport};
pub use certificate::{Certificate, CertificateError, ValidatorSet};
pub use channel::{ChannelLeaf, Delivery, Evidence, Inbox, InboxError, Outbox};
pub use engine::EngineKind;
pub use features::charter::resolution;
pub use features::compliance::policy;
pub use features::compliance::regulator;
pub use features::exchange::quote;
pub use features::{charter, clearing, compliance, records as record};
pub use header::Header;
pub use merkle::{DenseTree, MerklePath};
pub use message::{Counters, Message, Statement, StatementRow};
pub use operation::{AccountStatus, Action, Operation};
