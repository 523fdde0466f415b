//! Encodings that must never change, because logs contain them or nodes of two releases exchange them.
//!
//! The bytes are in hexadecimal, field by field. A word in capitals stands for one of [`parts`].

use std::fmt::Debug;

use tributary_chain::{Certificate, Header};
use tributary_types::{Decode, Encode, Signature};

use super::*;
use crate::bft::log::{Input, Log, Record, Start, Timeout};
use crate::peer::{CertifiedHeader, ClockNotice, Forwarded, Standing};
use crate::pending::Item;
use crate::state_sync::{StateId, StateOffer, StateSyncMessage};

const HEIGHT: BlockHeight = BlockHeight::new(7);
const HASH: Hash = Hash::from_bytes([0xaa; 32]);
const ROOT: Hash = Hash::from_bytes([0xbb; 32]);
const SIGNATURE: Signature = Signature::from_bytes([0xcc; 64]);
const VOTE: Signed<RoundVote> = Signed {
    content: RoundVote { height: HEIGHT, round: 5, kind: Prevote, body: None },
    validator: 2,
    signature: SIGNATURE,
};
const PROPOSAL: Signed<RoundProposal> = Signed {
    content: RoundProposal { height: HEIGHT, round: 5, valid_round: None, body: HASH },
    validator: 2,
    signature: SIGNATURE,
};
const HEADER: Header = Header {
    chain: CHAIN,
    height: HEIGHT,
    parent: HASH,
    time: WALL,
    validator_set: HASH,
    body_root: HASH,
    receipts_root: HASH,
    state_root: HASH,
    channels_root: HASH,
};

fn quorum_votes() -> QuorumVotes {
    QuorumVotes { height: HEIGHT, round: 5, body: HASH, signatures: vec![(2, SIGNATURE)] }
}

/// The golden tests of `tributary-chain` pin the parts that are encoded here.
fn parts(text: &str) -> Vec<u8> {
    let byte = |digits| u8::from_str_radix(std::str::from_utf8(digits).unwrap(), 16).unwrap();
    let words = text.split(' ').flat_map(|word| match word {
        "HEIGHT" => parts("0700000000000000"),
        "HASH" => vec![0xaa; 32],
        "ROOT" => vec![0xbb; 32],
        "SIGNATURE" => vec![0xcc; 64],
        "BODY" => parts("02000000 b0d1"),
        "QUORUM" => parts("HEIGHT 05000000 HASH 01000000 0200 SIGNATURE"),
        "VOTE" => VOTE.to_bytes(),
        "PROPOSAL" => PROPOSAL.to_bytes(),
        "HEADER" => HEADER.to_bytes(),
        "BATCH" => Batch::empty(CHAIN, BANK).to_bytes(),
        digits => digits.as_bytes().chunks(2).map(byte).collect(),
    });
    words.collect()
}

/// The last sample must be of the last variant, so that a new variant gets one too.
fn check<T: Encode + Decode + Debug>(samples: &[(T, &str)]) {
    for (value, text) in samples {
        let golden = parts(text);
        assert_eq!(value.to_bytes(), golden, "{value:?}");
        assert_eq!(decode_exact::<T>(&golden).unwrap().to_bytes(), golden, "{value:?}");
    }
    let next = parts(samples.last().unwrap().1)[0] + 1;
    let error = decode_exact::<T>(&[next]).unwrap_err().to_string();
    assert!(error.starts_with(&format!("{next} is not a valid")), "variant {next} has no sample");
}

#[test]
fn the_records_of_the_log_have_their_golden_bytes() {
    check(&[(Timeout::Propose, "00"), (Timeout::Prevote, "01"), (Timeout::Precommit, "02")]);
    check(&[
        (Input::Body(HASH), "01 HASH"),
        (Input::Proposal(PROPOSAL), "02 PROPOSAL"),
        (Input::OwnProposal(PROPOSAL), "03 PROPOSAL"),
        (Input::Vote(VOTE), "04 VOTE"),
        (Input::OwnVote(VOTE), "05 VOTE"),
        (Input::Polka(quorum_votes()), "06 QUORUM"),
        (Input::Timeout(Timeout::Prevote), "07 01"),
    ]);
    let certified = CertifiedHeader { header: HEADER, certificate: Certificate::new(Vec::new()) };
    let start = Box::new(Start { index: 9, certified });
    check(&[
        (Record::Start(start), "01 0900000000000000 HEADER 00000000"),
        (Record::Journal((HEIGHT, vec![Input::Body(HASH)])), "02 HEIGHT 01000000 01 HASH"),
        (Record::Decision(quorum_votes()), "03 QUORUM"),
    ]);
}

#[test]
fn the_entries_of_the_log_have_their_golden_kinds_and_terms() {
    let mut log = Log::new(CHAIN, 1, 0);
    log.append_body(HEIGHT, parts("b0d1").into());
    log.append(&Record::Decision(quorum_votes()));
    log.flush();
    let entries = log.take_writes().into_iter().flat_map(|(_, write)| write.entries);
    let found: Vec<_> = entries.map(|it| (it.kind, it.term, it.data.to_vec())).collect();
    assert_eq!(found, [(1, 7, parts("b0d1")), (1, 0, parts("03 QUORUM"))]);
}

#[test]
fn the_messages_of_the_engine_have_their_golden_bytes() {
    let body = || BodyBytes(parts("b0d1").into());
    let first_kept = BlockHeight::new(3);
    let status = Status { decided: HEIGHT, first_kept, round: 5, can_propose: true };
    let decision = Decision { precommits: quorum_votes(), body: body() };
    let probe = Probe { since: TimeMs::new(8), number: 9 };
    let reply = ProbeReply { probe, reached: HEIGHT };
    check(&[
        (BftMessage::proposal(PROPOSAL, None), "01 PROPOSAL 00"),
        (BftMessage::proposal(PROPOSAL, Some(body().0)), "01 PROPOSAL 01 BODY"),
        (BftMessage::Votes(Votes(vec![VOTE])), "02 01000000 VOTE"),
        (BftMessage::Polka(quorum_votes()), "03 QUORUM"),
        (BftMessage::Status(status), "04 HEIGHT 0300000000000000 05000000 01"),
        (BftMessage::BodyRequest(BodyRequest { height: HEIGHT, root: HASH }), "05 HEIGHT HASH"),
        (BftMessage::Body(BodyReply { height: HEIGHT, body: body() }), "06 HEIGHT BODY"),
        (BftMessage::DecisionRequest(HEIGHT), "07 HEIGHT"),
        (BftMessage::Decisions(Decisions(vec![decision])), "08 01000000 QUORUM BODY"),
        (BftMessage::Probe(probe), "09 0800000000000000 0900000000000000"),
        (BftMessage::ProbeReply(reply), "0a 0800000000000000 0900000000000000 HEIGHT"),
    ]);
}

#[test]
fn the_other_messages_under_bft_have_their_golden_bytes() {
    let offer = StateOffer { index: 9, header: HEADER, state_root: ROOT, is_saved: true };
    let state = StateId { height: HEIGHT, header_hash: HASH, state_root: ROOT };
    check(&[
        (StateSyncMessage::Request(HEIGHT), "01 HEIGHT"),
        (StateSyncMessage::Offer(Box::new(offer)), "02 0900000000000000 HEADER ROOT 01"),
        (StateSyncMessage::Ask(state), "03 HEIGHT HASH ROOT"),
        (StateSyncMessage::Confirm(state), "04 HEIGHT HASH ROOT"),
    ]);
    let forwarded = Forwarded { executed: HEIGHT, item: Item::Batch(Batch::empty(CHAIN, BANK)) };
    let notice = ClockNotice { wall: TimeMs::new(5), certified_through: HEIGHT };
    let standing = Standing { offer: 2, wants_block_after: Some(HEIGHT) };
    check(&[
        (PeerMessage::Bft(BftMessage::DecisionRequest(HEIGHT)), "0e 07 HEIGHT"),
        (PeerMessage::Forward(Box::new(forwarded)), "0f HEIGHT 01 BATCH"),
        (PeerMessage::Standing(standing), "10 02 01 HEIGHT"),
        (PeerMessage::StateSync(StateSyncMessage::Request(HEIGHT)), "11 01 HEIGHT"),
        (PeerMessage::BftClock((notice, 4)), "12 0500000000000000 HEIGHT 0400"),
    ]);
}
