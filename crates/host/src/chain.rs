//! One chain in this process: its replica, its thread, and the handle that other threads hold.
//!
//! ```text
//!              Request        ┌─────────────┐ LogJob ─────▶ log thread
//!  server ───────────────────▶│ SharedChain │ ArchiveJob ─▶ archive thread
//!  network ─ PeerInput ──────▶│  (Replica)  │ frames ─────▶ network
//!  log, archive ─ Completion ▶│             │
//!                             └──────┬──────┘
//!                 Published, watch<CertifiedView>, BlockReader: read by any thread
//! ```
//!
//! The [`shared_chain::SharedChain`] owns the replica, and the thread that holds its lock drives
//! it. Nearly always that is the chain's own thread. A thread of the network or the server that
//! brings a small input to an idle chain runs that input inline ([`inline_run`]).
//!
//! The chain's thread blocks only on the queues of log and archive, which always drain. So a
//! slow disk slows down the chain instead of filling memory.

mod capture;
mod chain_metrics;
mod driver;
mod effects;
mod engine_report;
mod evaluate;
mod evidence;
mod handle;
mod inline_run;
mod input;
mod ledger_report;
mod pacing;
mod proof;
mod published;
mod pulse;
mod quotas;
mod reads;
mod report;
mod round;
mod shared_chain;
mod signing;
mod snapshots;
mod ticker;

pub use driver::{ChainDriver, Outputs, Queues};
pub use evaluate::evaluate;
pub use evidence::EvidenceFile;
pub use handle::{ChainHandle, OVERLOADED_RETRY_MS};
pub use input::{
    AsOf, Completion, Found, MessageRange, PeerInput, PendingRead, ReplySender, Request, StateRead,
    Turn,
};
pub use proof::ProofCapture;
pub use published::{CertifiedView, Published, PublishedStatus};
pub use round::Round;
pub use signing::ChainKey;
pub use snapshots::Snapshots;
pub use ticker::Ticker;
