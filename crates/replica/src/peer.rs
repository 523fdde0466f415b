//! The messages between replicas of one chain, with their canonical encoding.
//!
//! Every length is checked against a constant limit before anything is allocated. Malformed bytes
//! are an error. The engine decides whether a well-formed raft message is safe to act on.

use tributary_chain::certificate::Vote;
use tributary_chain::{Certificate, Header};
use tributary_ledger::Page;
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, decode_list, encode_list};
use tributary_types::{BlockHeight, Hash, Signature, TimeMs, canonical, canonical_enum};

use crate::bft::BftMessage;
use crate::engine::RaftMessage;
use crate::pending::Item;
use crate::state_sync::StateSyncMessage;

/// Most pages of one snapshot.
pub const SNAPSHOT_PAGES_MAX: usize = 1 << 20;
/// Milliseconds after which a validator repeats its [`DiskRecoveryRequest`].
pub(crate) const DISK_RECOVERY_INTERVAL_MS: u64 = 250;

/// One message from a validator to another.
#[derive(Debug, Clone, PartialEq)]
pub enum PeerMessage {
    Raft(RaftMessage),
    /// A signature over an executed header.
    Vote(HeaderVote),
    /// The sender's wall clock and progress; sent at regular intervals.
    Clock(ClockNotice),
    /// A raft message with a whole state; much larger than the others.
    Snapshot(Box<SnapshotMessage>),
    /// The sender stops.
    ShutdownNotice(ShutdownNotice),
    /// A header that the receiver may have executed and lacks votes for.
    Certified(CertifiedHeader),
    /// A validator whose disk was lost asks the others for their terms and logs.
    DiskRecovery(DiskRecoveryRequest),
    /// The answer to [`PeerMessage::DiskRecovery`].
    DiskRecoveryReply(DiskRecoveryReply),
    /// Sent while a change of the validators is open.
    Change(ChangeNotice),
    /// Replaces [`PeerMessage::DiskRecoveryReply`] once an operator has ordered such a change.
    DiskRecoveryMembers((DiskRecoveryReply, KnownMembers)),
    /// Replaces [`PeerMessage::Snapshot`] from version 8 of the rules on.
    SnapshotOffer(Box<SnapshotOffer>),
    /// The answer to it, repeated while the follower works on the snapshot.
    SnapshotProgress(SnapshotProgress),
    /// A follower cannot execute its log, because no replica has a sealed page that it needs.
    SnapshotRequest(SnapshotRequest),
    /// This one and those after it are sent only once a chain runs under BFT.
    Bft(BftMessage),
    Forward(Box<Forwarded>),
    Standing(Standing),
    StateSync(StateSyncMessage),
    /// Replaces [`PeerMessage::Clock`], and adds the number of members in the sender's state.
    BftClock((ClockNotice, u16)),
}
canonical_enum!(PeerMessage, "peer message", {
    1 => Raft(RaftMessage),
    2 => Vote(HeaderVote),
    3 => Clock(ClockNotice),
    4 => Snapshot(Box<SnapshotMessage>),
    5 => ShutdownNotice(ShutdownNotice),
    6 => Certified(CertifiedHeader),
    7 => DiskRecovery(DiskRecoveryRequest),
    8 => DiskRecoveryReply(DiskRecoveryReply),
    9 => Change(ChangeNotice),
    10 => DiskRecoveryMembers((DiskRecoveryReply, KnownMembers)),
    11 => SnapshotOffer(Box<SnapshotOffer>),
    12 => SnapshotProgress(SnapshotProgress),
    13 => SnapshotRequest(SnapshotRequest),
    14 => Bft(BftMessage),
    15 => Forward(Box<Forwarded>),
    16 => Standing(Standing),
    17 => StateSync(StateSyncMessage),
    18 => BftClock((ClockNotice, u16)),
});

/// A [`PeerMessage::Raft`] up to the block at its end.
struct RaftHead<'a>(&'a RaftMessage);

impl Encode for RaftHead<'_> {
    fn encode(&self, out: &mut Vec<u8>) {
        const RAFT_TAG: u8 = 1;
        out.push(RAFT_TAG);
        self.0.encode_head(out);
    }
}

impl PeerMessage {
    /// The encoding of a raft message with one block, in two parts. The second is the block, which
    /// shares the log's memory. `None` for other messages.
    #[must_use]
    pub fn split_at_block(&self) -> Option<(impl Encode, bytes::Bytes)> {
        let Self::Raft(message) = self else { return None };
        Some((RaftHead(message), message.only_block()?))
    }

    /// Whether it should overtake the messages with bodies.
    #[must_use]
    pub fn is_urgent(&self) -> bool {
        match self {
            Self::Raft(message) => message.is_urgent(),
            Self::Bft(message) => message.is_urgent(),
            _ => false,
        }
    }

    /// Whether a replica takes it in little time, and it has at most `bytes_max` of bodies.
    #[must_use]
    pub fn is_light(&self, bytes_max: usize) -> bool {
        match self {
            Self::Raft(message) => message.entries_bytes() <= bytes_max,
            Self::Bft(message) => message.body_bytes() <= bytes_max,
            Self::Vote(_) | Self::Clock(_) | Self::BftClock(_) | Self::Standing(_) => true,
            _ => false,
        }
    }
}

/// A watched request. The sender will vote against a proposer that omits it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Forwarded {
    /// The sender's height. A later block that has the item already meets the demand.
    pub executed: BlockHeight,
    pub item: Item,
}
canonical!(Forwarded { executed: BlockHeight, item: Item });

/// What a validator under BFT reports with each clock notice, and when it needs a block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Standing {
    /// Whether it would take over as the proposer: 1 declines, 2 accepts, 3 asks for it.
    pub offer: u8,
    /// It needs a block without requests above this height.
    pub wants_block_after: Option<BlockHeight>,
}
canonical!(Standing { offer: u8, wants_block_after: Option<BlockHeight> });

/// A validator stops. Until its next clock notice it takes over no leadership and does not vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShutdownNotice;

impl Encode for ShutdownNotice {
    fn encode(&self, _out: &mut Vec<u8>) {}
}

impl Decode for ShutdownNotice {
    const BYTES_MIN: usize = 0;
    fn decode(_reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self)
    }
}

/// A validator's signature over the header that it executed at a height.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HeaderVote {
    pub height: BlockHeight,
    pub header_hash: Hash,
    /// Names the validator by its number. A certificate names its index in the set.
    pub vote: Vote,
}
canonical!(HeaderVote { height: BlockHeight, header_hash: Hash, vote: Vote });

/// The highest certified header that the sender knows. A receiver may be unable to collect the
/// votes for it: a validator that skipped the height with a snapshot does not vote, and others may
/// be dishonest or unreachable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertifiedHeader {
    pub header: Header,
    pub certificate: Certificate,
}
canonical!(CertifiedHeader { header: Header, certificate: Certificate });

/// What a validator reports to its peers at regular intervals.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockNotice {
    /// The sender's wall clock.
    pub wall: TimeMs,
    /// The highest certified height that the sender knows. It needs no votes up to this height.
    /// Peers answer with their votes above it and with their last certificate.
    pub certified_through: BlockHeight,
}
canonical!(ClockNotice { wall: TimeMs, certified_through: BlockHeight });

/// The sender is up to date, and has executed this revision of the ledger's validators.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChangeNotice {
    pub revision: u64,
    /// Whether its archive lacks old blocks, or it is still checking its sealed pages.
    pub lacks_blocks: bool,
    /// A member's signature over the next set, once that is decided.
    pub signature: Option<Signature>,
}
canonical!(ChangeNotice { revision: u64, lacks_blocks: bool, signature: Option<Signature> });

/// The validators as of one revision.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct KnownMembers {
    pub revision: u64,
    pub members: Vec<u16>,
    pub joining: Option<u16>,
}
canonical!(KnownMembers { revision: u64, members: Vec<u16>, joining: Option<u16> });

/// The request of a validator whose disk was lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskRecoveryRequest {
    /// The sender's wall clock when its process first asked. Answers repeat it.
    pub since: TimeMs,
    /// The last log entry on the sender's new disk; 0 for none.
    pub last_index: u64,
}
canonical!(DiskRecoveryRequest { since: TimeMs, last_index: u64 });

/// The answer to a [`DiskRecoveryRequest`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskRecoveryReply {
    /// Copied from the request.
    pub since: TimeMs,
    /// `None` if the sender's disk was lost too.
    pub status: Option<RaftStatus>,
}
canonical!(DiskRecoveryReply { since: TimeMs, status: Option<RaftStatus> });

/// A validator's term and log end. The order is by term, then by leadership, then by log end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RaftStatus {
    pub term: u64,
    /// Whether the validator leads in that term.
    pub leads: bool,
    /// Raft index of the last entry in the log.
    pub last_index: u64,
}
canonical!(RaftStatus { term: u64, leads: bool, last_index: u64 });

/// A whole state for a follower that needs entries which the leader's log no longer has.
#[derive(Debug, Clone, PartialEq)]
pub struct SnapshotMessage {
    /// Contains index and term of the last entry that the state includes.
    pub raft: RaftMessage,
    /// The header of the last block that the state includes.
    pub header: Header,
    /// `None` if the header is not certified yet.
    pub certificate: Option<Certificate>,
    /// The pages of the whole state.
    pub pages: Vec<Page>,
}

impl Encode for Box<SnapshotMessage> {
    fn encode(&self, out: &mut Vec<u8>) {
        self.raft.encode(out);
        self.header.encode(out);
        self.certificate.encode(out);
        encode_list(&self.pages, out);
    }
}

impl Decode for Box<SnapshotMessage> {
    const BYTES_MIN: usize = RaftMessage::BYTES_MIN + Header::BYTES_MIN + 1 + 4;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self::new(SnapshotMessage {
            raft: RaftMessage::decode(reader)?,
            header: Header::decode(reader)?,
            certificate: Option::decode(reader)?,
            pages: decode_list(reader, "snapshot pages", SNAPSHOT_PAGES_MAX)?,
        }))
    }
}

/// A [`SnapshotMessage`] without its pages, which the sender keeps on its disk.
#[derive(Debug, Clone, PartialEq)]
pub struct SnapshotOffer {
    pub raft: RaftMessage,
    pub header: Header,
    pub certificate: Option<Certificate>,
}

impl SnapshotOffer {
    /// The certificate without the sender's successions.
    pub(crate) fn votes(&self) -> Option<Certificate> {
        self.certificate.as_ref().map(|certificate| Certificate::new(certificate.votes.clone()))
    }
}

impl Encode for Box<SnapshotOffer> {
    fn encode(&self, out: &mut Vec<u8>) {
        self.raft.encode(out);
        self.header.encode(out);
        self.certificate.encode(out);
    }
}

impl Decode for Box<SnapshotOffer> {
    const BYTES_MIN: usize = RaftMessage::BYTES_MIN + Header::BYTES_MIN + 1;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self::new(SnapshotOffer {
            raft: RaftMessage::decode(reader)?,
            header: Header::decode(reader)?,
            certificate: Option::decode(reader)?,
        }))
    }
}

/// The sender is fetching, verifying or saving an offered state, or has given that up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SnapshotProgress {
    /// Raft index of the state.
    pub index: u64,
    pub has_failed: bool,
}
canonical!(SnapshotProgress { index: u64, has_failed: bool });

/// The sender asks its leader for a later state than its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SnapshotRequest {
    /// Raft index of the sender's state.
    pub applied: u64,
}
canonical!(SnapshotRequest { applied: u64 });

#[cfg(test)]
mod tests {
    use tributary_chain::Batch;
    use tributary_ledger::PageKey;
    use tributary_types::codec::decode_exact;
    use tributary_types::{ChainId, Domain, InstitutionId, SigningKey};

    use super::*;

    fn header() -> Header {
        let hash = Domain::Body.hash(b"body");
        Header {
            chain: ChainId::new(1),
            height: BlockHeight::new(2),
            parent: hash,
            time: TimeMs::new(3),
            validator_set: hash,
            body_root: hash,
            receipts_root: hash,
            state_root: hash,
            channels_root: hash,
        }
    }

    fn vote() -> Vote {
        Vote::sign(1, &SigningKey::from_seed([1; 32]), &header().hash(&Hash::ZERO))
    }

    fn samples() -> [PeerMessage; 15] {
        let height = BlockHeight::new(2);
        let header_hash = header().hash(&Hash::ZERO);
        let page = Page { key: PageKey { section: 1, number: 2 }, bytes: vec![3; 100].into() };
        let item = Item::Batch(Batch::empty(ChainId::new(1), InstitutionId::new(1)));
        let snapshot = |certificate| {
            let (raft, header, pages) =
                (RaftMessage::sample_heartbeat(), header(), vec![page.clone()]);
            PeerMessage::Snapshot(Box::new(SnapshotMessage { raft, header, certificate, pages }))
        };
        [
            PeerMessage::Raft(RaftMessage::sample_heartbeat()),
            PeerMessage::Vote(HeaderVote { height, header_hash, vote: vote() }),
            PeerMessage::Clock(ClockNotice { wall: TimeMs::new(5), certified_through: height }),
            snapshot(None),
            PeerMessage::Standing(Standing { offer: 2, wants_block_after: Some(height) }),
            PeerMessage::Forward(Box::new(Forwarded { executed: height, item })),
            PeerMessage::SnapshotOffer(Box::new(SnapshotOffer {
                raft: RaftMessage::sample_heartbeat(),
                header: header(),
                certificate: Some(Certificate::new(vec![vote()])),
            })),
            PeerMessage::SnapshotProgress(SnapshotProgress { index: 8, has_failed: true }),
            PeerMessage::SnapshotRequest(SnapshotRequest { applied: 8 }),
            snapshot(Some(Certificate::new(vec![vote()]))),
            PeerMessage::Certified(CertifiedHeader {
                header: header(),
                certificate: Certificate::new(vec![vote()]),
            }),
            PeerMessage::DiskRecovery(DiskRecoveryRequest { since: TimeMs::new(6), last_index: 7 }),
            PeerMessage::DiskRecoveryReply(DiskRecoveryReply {
                since: TimeMs::new(6),
                status: None,
            }),
            PeerMessage::DiskRecoveryReply(DiskRecoveryReply {
                since: TimeMs::new(6),
                status: Some(RaftStatus { term: 3, leads: true, last_index: 9 }),
            }),
            PeerMessage::ShutdownNotice(ShutdownNotice),
        ]
    }

    #[test]
    fn every_message_round_trips_and_no_prefix_of_it_decodes() {
        for message in samples() {
            let bytes = message.to_bytes();
            assert_eq!(decode_exact::<PeerMessage>(&bytes), Ok(message));
            for length in 0..bytes.len() {
                assert!(decode_exact::<PeerMessage>(&bytes[..length]).is_err());
            }
        }
    }

    #[test]
    fn golden_bytes_of_the_short_messages() {
        let [raft, _, clock, .., farewell] = samples();
        assert_eq!(farewell.to_bytes(), [5]);
        assert_eq!(clock.to_bytes(), [3, 5, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0]);
        let mut expected = vec![1, 7];
        for number in [1_u64, 2, 3, 0, 0, 4, 0, 0, 0] {
            number.encode(&mut expected);
        }
        expected.extend_from_slice(&[0; 1 + 8 + 4 + 1 + 4]);
        assert_eq!(raft.to_bytes(), expected);
    }

    #[test]
    fn the_parts_of_an_append_are_its_encoding() {
        let message = PeerMessage::Raft(RaftMessage::false_append(0, 1, 2, None, vec![7; 9]));
        let (head, block) = message.split_at_block().unwrap();
        assert_eq!([head.to_bytes(), block.to_vec()].concat(), message.to_bytes());
    }
}
