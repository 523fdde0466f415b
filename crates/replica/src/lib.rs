//! Layer 3: one replicated chain, without IO. It joins consensus and ledger in one state
//! machine. `engine.rs` is the border between the two, and the engines lie behind it in `raft/`
//! and `bft/`. The ledger's state says which one runs.
//!
//! The replica opens no file or socket, reads no clock and draws no random numbers. The host calls
//! it with inputs and carries out the effects that it returns:
//!
//! ```text
//! Replica::new(ReplicaConfig, &Genesis, Restored) -> Result<Replica, StartError>
//!
//! handle_tick(Now)                              every tick_ms or more often
//! handle_topology(validators, uses_bft)         before any peer's message, and after a change
//! handle_peer(from: u16, PeerMessage)           -> Result<(), PeerError>
//! handle_submit(RequestId, Batch)               the host has verified the signature
//! handle_submit_after(.., Vec<Signature>)       the same, but only after those batches
//! handle_delivery(RequestId, Delivery)
//! handle_watched_submit(.., BlockHeight)        under BFT at any validator, against censorship
//! handle_watched_delivery(RequestId, Delivery)  the same
//! handle_read(RequestId)
//! handle_read_after(RequestId, TimeMs)          reads a state with a later block time
//! handle_read_to_prove(RequestId)               reads a state whose header has a state root
//! handle_persisted(number: u64)                 answers Effect::Persist
//! handle_checkpointed(index: u64)               answers Effect::SaveCheckpoint
//! handle_checkpoint_damaged()                   a kept checkpoint cannot be read
//! handle_snapshot_fetched(FetchedSnapshot)      answers Effect::FetchSnapshot
//! handle_space_wanted()                         the log's files take too much space
//! handle_snapshot_sent(to: u16)                 answers Effect::SendSnapshot
//! handle_snapshot_failed(to: u16)               answers it too
//! handle_sealed_unavailable()                   no other replica serves a sealed page
//! handle_sealed_read(number, Vec<Found>)        answers SealedJob::Read
//! handle_sealed_loaded(number, &[SealedPage])   answers SealedJob::Load
//! handle_signed(Hash, Option<Signature>)        answers Effect::Sign
//! handle_key_state(is_usable: bool)             whether an external key signs
//! handle_certificate_wanted()                   a reader waits for a proof
//! handle_peer_unreachable(peer: u16)            messages to it are lost
//! handle_peer_ended(peer: u16)                  its process has ended
//! handle_archive_state(lacks_blocks: bool)      no validator leaves while others lack blocks
//! handle_round_trip(Duration)                   to the followers that a commit needs
//! handle_lead_policy(LeadPolicy)                drain, and leaders that spread
//! handle_resign()                               orderly stop
//! handle_checkpoint_wanted()                    orderly stop
//!
//! poll_effect() -> Option<Effect>               until None; inputs may come between
//! poll_effect_while(may_go_on) -> Option<Effect>
//! ledger() -> &Ledger    status() -> ReplicaStatus    health() -> Health
//! is_behind() -> bool    is_leader() -> bool    leader_hint() -> Option<u16>
//! bft_status() -> Option<BftStatus>
//! ```

pub mod replica;

mod batch_order;
mod checkpoints;
mod clock;
mod drive;
mod duties;
mod epoch;
mod external_key;
mod handover;
mod health;
mod lead;
mod leave;
mod membership;
mod old_freeze;

mod pending;
mod reads;
mod recovery;
mod sealed;
mod sealed_check;
mod snapshot;
mod status;
mod stream;
mod switch;
mod validators;
mod votes;
mod witnesses;

pub mod signing;
pub mod state_sync;

pub mod bft;
mod engine;
mod raft;

pub mod config;
pub mod effect;
pub mod peer;
pub mod store;

pub use config::{Limits, ReplicaConfig, Restored, StartError};
pub use duties::{OVERDUE_MS, TIME_TOLERANCE_MS};
pub use effect::{
    BftStatus, Effect, ExecutedBlock, Fatality, Now, PeerError, ReplicaStatus, Reply, RequestId,
};
pub use engine::RaftMessage;
pub use handover::{LeadPolicy, PROBATION_MS};
pub use health::Health;
pub use lead::{ITEM_BYTES_MAX, RETRY_AFTER_MS};
pub use peer::{
    CertifiedHeader, ChangeNotice, ClockNotice, DiskRecoveryReply, DiskRecoveryRequest, Forwarded,
    HeaderVote, KnownMembers, PeerMessage, RaftStatus, ShutdownNotice, SnapshotMessage,
    SnapshotOffer, SnapshotProgress, SnapshotRequest, Standing,
};
pub use pending::Item;
pub use replica::Replica;
pub use sealed::{Retained, SealedJob};
pub use stream::{FetchedSnapshot, ReceivedPages, SnapshotFetch};
pub use validators::CLOCK_INTERVAL_MS;

/// The paths that released programs know.
#[doc(hidden)]
pub mod raft_codec {
    pub use crate::engine::{
        CONTEXT_BYTES_MAX, ENTRIES_MAX, ENTRY_BYTES_MAX, RaftMessage, VOTERS_MAX,
    };
}
