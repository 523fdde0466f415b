//! The consensus engine that tolerates lying validators: Tendermint, as Malachite implements it.
//!
//! ```text
//! proposer   body ─ sync ─▶ proposal, prevote
//! others                    judge ─ sync ─▶ prevote
//! all                                       polka ─ sync ─▶ precommit
//! all                                                       quorum: decided ─▶ execute
//! ```
//!
//! A quorum is over two thirds of the validators. A *polka* is a quorum's prevotes for one body in
//! one round. Malachite's driver says how to vote, and sees only the hashes of bodies. This folder
//! adds signatures, disk, network and time. Only the messages are public. In reading order:
//!
//! | file | what it does |
//! | --- | --- |
//! | `engine`, `voting` | inputs go in, work comes out; heights open and are decided |
//! | `message`, `receive`, `early` | messages of peers: encoding, checks, and those that must wait |
//! | `height`, `bodies`, `timers` | the height that is being decided |
//! | `committee`, `tally` | who votes, what they have signed, and double signatures |
//! | `tendermint` | Malachite's driver, with our types |
//! | `log`, `blocks`, `recovery` | the records on disk, the decided blocks, and the start |
//! | `peers`, `catch_up` | what the others report, and repairs after lost messages |
//! | `probes` | read barriers, and the return after a lost disk |

mod blocks;
mod bodies;
mod catch_up;
mod committee;
mod early;
mod engine;
mod height;
mod log;
mod message;
mod peers;
mod probes;
mod receive;
mod recovery;
mod tally;
mod tendermint;
#[cfg(test)]
mod tests;
mod timers;
mod voting;

pub(crate) use engine::Engine;
pub use message::{
    BftMessage, BodyBytes, BodyReply, BodyRequest, Decision, Decisions, Probe, ProbeReply,
    Proposal, QuorumVotes, Status, Votes,
};
pub(crate) use recovery::RaftEnd;
pub(crate) use voting::{Candidate, Turn};
