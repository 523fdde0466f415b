//! Messages between the replicas of a chain. Each value has exactly one encoding.

use tributary_chain::Certificate;
use tributary_chain::certificate::Vote;
use tributary_replica::state_sync::{StateId, StateOffer, StateSyncMessage};
use tributary_replica::{
    CertifiedHeader, ChangeNotice, ClockNotice, DiskRecoveryReply, HeaderVote, KnownMembers,
    PeerMessage, RaftMessage, ReceivedPages, ShutdownNotice, SnapshotOffer, SnapshotProgress,
    SnapshotRequest,
};
use tributary_types::codec::decode_exact;
use tributary_types::{Encode, Hash};

use crate::canonical::one_encoding;
use crate::samples::{HF, WORLD, validator_key};

/// Number of types of raft messages in the samples.
const RAFT_TYPES: u8 = 14;
/// Tag of [`PeerMessage::Raft`].
const RAFT: u8 = 1;

pub(crate) fn check(bytes: &[u8]) {
    one_encoding::<PeerMessage>(bytes);
    check_stream(bytes);
}

/// The stream of a snapshot gives the same pages however it is cut, and they encode to it again.
fn check_stream(stream: &[u8]) {
    let [whole, cut] = [usize::MAX, 7].map(|part_bytes| {
        let mut received = ReceivedPages::default();
        stream.chunks(part_bytes).try_for_each(|part| received.push(part))?;
        received.finish()
    });
    assert_eq!(whole, cut);
    if let Ok(pages) = whole {
        assert_eq!(pages.iter().flat_map(Encode::to_bytes).collect::<Vec<_>>(), stream);
    }
}

pub(crate) fn samples() -> Vec<Vec<u8>> {
    let header = WORLD.ledgers[&HF].header();
    let header_hash = header.hash(&Hash::ZERO);
    let vote = Vote::sign(1, &validator_key(HF, 1), &header_hash);
    let height = header.height;
    let mut samples: Vec<_> = (1..=RAFT_TYPES).map(|kind| raft(kind, kind % 2 == 0)).collect();
    samples.push(PeerMessage::Vote(HeaderVote { height, header_hash, vote }).to_bytes());
    let clock = ClockNotice { wall: header.time, certified_through: height };
    samples.push(PeerMessage::Clock(clock).to_bytes());
    samples.push(PeerMessage::ShutdownNotice(ShutdownNotice).to_bytes());
    let (header, certificate) = (header.clone(), Certificate::new(vec![vote]));
    samples.push(PeerMessage::Certified(CertifiedHeader { header, certificate }).to_bytes());
    let notice = ChangeNotice { revision: 2, lacks_blocks: false, signature: Some(vote.signature) };
    samples.push(PeerMessage::Change(notice).to_bytes());
    let reply = DiskRecoveryReply { since: clock.wall, status: None };
    let members = KnownMembers { revision: 2, members: vec![0, 2], joining: Some(3) };
    samples.push(PeerMessage::DiskRecoveryMembers((reply, members)).to_bytes());
    samples.extend(snapshots().into_iter().flatten());
    samples.extend(crate::bft_messages::samples());
    let progress = SnapshotProgress { index: 12, has_failed: false };
    samples.push(PeerMessage::SnapshotProgress(progress).to_bytes());
    samples.push(PeerMessage::SnapshotRequest(SnapshotRequest { applied: 12 }).to_bytes());
    samples.extend(state_sync().map(|message| PeerMessage::StateSync(message).to_bytes()));
    samples
}

fn state_sync() -> [StateSyncMessage; 4] {
    use StateSyncMessage::{Ask, Confirm, Offer, Request};
    let header = WORLD.ledgers[&HF].header().clone();
    let (height, state_root) = (header.height, header.state_root);
    let state = StateId { height, header_hash: header.hash(&Hash::ZERO), state_root };
    let offer = StateOffer { index: 12, header, state_root, is_saved: true };
    [Request(height), Offer(Box::new(offer)), Ask(state), Confirm(state)]
}

/// An encoded raft message. It is written by hand, because its type belongs to the raft library.
fn raft(kind: u8, with_entries: bool) -> Vec<u8> {
    let mut bytes = vec![RAFT, kind];
    for number in [2_u64, 1, 7, 6, 11, 10, 7, 0, 0] {
        number.encode(&mut bytes);
    }
    false.encode(&mut bytes);
    0_u64.encode(&mut bytes);
    0_u32.encode(&mut bytes);
    false.encode(&mut bytes);
    u32::from(with_entries).encode(&mut bytes);
    if with_entries {
        0_u8.encode(&mut bytes);
        7_u64.encode(&mut bytes);
        12_u64.encode(&mut bytes);
        4_u32.encode(&mut bytes);
        bytes.extend_from_slice(b"body");
    }
    bytes
}

/// A snapshot of the HF chain: as one message, and as an offer with its stream.
fn snapshots() -> Option<[Vec<u8>; 3]> {
    let message: RaftMessage = decode_exact(&raft(6, false)[1..]).ok()?;
    let mut ledger = WORLD.ledgers[&HF].clone();
    let header = ledger.header().clone();
    let certificate = Some(WORLD.certificate(&header));
    let pages = ledger.all_pages();
    let snapshot = tributary_replica::SnapshotMessage { raft: message, header, certificate, pages };
    let stream = snapshot.pages.iter().flat_map(Encode::to_bytes).collect();
    let tributary_replica::SnapshotMessage { raft, header, certificate, .. } = snapshot.clone();
    let offer = PeerMessage::SnapshotOffer(Box::new(SnapshotOffer { raft, header, certificate }));
    Some([PeerMessage::Snapshot(Box::new(snapshot)).to_bytes(), offer.to_bytes(), stream])
}
