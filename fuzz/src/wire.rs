//! Control messages, which are encoded with postcard. Its integers have several encodings, so the
//! property is about values: encoding and decoding a value again returns the same value. Hashed and
//! signed values are sent in their canonical encoding. All others must have a canonical encoding
//! too.

use std::fmt::Debug;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tributary_chain::epoch::CertifiedBlock;
use tributary_chain::merkle::MerklePath;
use tributary_chain::resolution::AdminAction;
use tributary_chain::shape::ShapeChange;
use tributary_chain::signers::KeySignature;
use tributary_chain::{Batch, Certificate, Header, Message, Operation};
use tributary_replica::PeerMessage;
use tributary_routing::RouteTable;
use tributary_types::codec::{Decode, decode_exact, decode_shared};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, AccountName, BlockHeight, Encode, InstitutionId, PaymentRecord, Position, Receipt,
    SigningKey,
};
use tributary_wire::blocks::{BlocksFrom, WantedRows};
use tributary_wire::messages::{self, MessageReply, MessageRequest, SignedMessage};
use tributary_wire::node::{NodeError, NodeReply, NodeRequest, Submitted};
use tributary_wire::peer::PeerFrame;
use tributary_wire::query::{
    Answer, AnswerValue, Events, EventsFrom, HistoryEntry, PaymentFound, Query, ReplicaStatus,
};
use tributary_wire::receipts::{BatchConfirmation, ProvedReceipts};
use tributary_wire::router::{Outcome, RouterError, RouterReply, RouterRequest};
use tributary_wire::witness::ReadPoint;
use tributary_wire::{Canonical, decode, encode};

use crate::samples::{HF, ONE, TWO, WORLD, merchant, user};
use crate::{proofs, raft_messages};

/// Checks that a decoded value survives encoding, and that its encoding is always the same.
fn one_value<T: Serialize + DeserializeOwned + PartialEq + Debug>(bytes: &[u8]) -> Option<T> {
    let message: T = decode(bytes).ok()?;
    let again = encode(&message);
    let twin = decode::<T>(&again);
    assert_eq!(twin.as_ref(), Ok(&message));
    assert!(twin.is_ok_and(|twin| encode(&twin) == again), "two encodings of one value");
    Some(message)
}

/// Checks that a value which was sent in postcard also has a canonical encoding.
fn has_canonical<T: Encode + Decode + PartialEq + Debug>(value: &T) {
    assert_eq!(decode_exact::<T>(&value.to_bytes()).as_ref(), Ok(value));
}

pub(crate) fn node_request(bytes: &[u8]) {
    one_value::<NodeRequest>(bytes);
}

pub(crate) fn node_requests() -> Vec<Vec<u8>> {
    let delivery = WORLD.delivery(ONE, HF);
    let deliveries = vec![Canonical(WORLD.delivery(TWO, HF)), Canonical(delivery)];
    let mut requests = vec![
        NodeRequest::Submit(Canonical(sample_batch())),
        NodeRequest::SubmitAfter {
            batch: Canonical(sample_batch()),
            after: vec![sample_batch().signature],
        },
        NodeRequest::SubmitProved {
            batch: Canonical(sample_batch()),
            watch_above: Some(BlockHeight::new(3)),
        },
        NodeRequest::ConfirmBatch { chain: ONE, first: Position::NONE },
        NodeRequest::DeliverWatched { chain: HF, deliveries: deliveries.clone() },
        NodeRequest::Deliver { chain: HF, deliveries },
        NodeRequest::Witness {
            chain: HF,
            chains: 3,
            merchant: None,
            query: Query::Books,
            at: ReadPoint::NEWEST,
        },
        NodeRequest::Outgoing { chain: ONE, peer: HF, after: 1, acknowledged: 1, wait_ms: 300 },
    ];
    requests.extend(queries().into_iter().map(|query| NodeRequest::Query { chain: HF, query }));
    requests.iter().map(encode).collect()
}

pub(crate) fn node_reply(bytes: &[u8]) {
    match one_value::<NodeReply>(bytes) {
        Some(NodeReply::Submitted(submitted)) => submitted.receipts.iter().for_each(has_canonical),
        Some(NodeReply::Proved(proof)) => {
            let (first, count) = (u64::from(proof.first_index), proof.receipts.len());
            let tree = proof.path.tree(first, vec![proof.block.header.parent; count]);
            assert!(tree.is_none_or(|tree| first + count as u64 <= tree.count));
        }
        _ => {}
    }
}

pub(crate) fn node_replies() -> Vec<Vec<u8>> {
    let (_, body, executed) =
        WORLD.blocks.iter().rfind(|it| !it.1.batches.is_empty()).expect("a batch");
    let (header, receipts) = (executed.header.clone(), executed.outcomes.receipts[..1].to_vec());
    let confirmation = BatchConfirmation::of(&header.parent, &header, &body.batches[0]);
    let path = executed.outcomes.tree(body).range_path(0..1).expect("an outcome");
    let block = CertifiedBlock {
        header,
        descendants: Vec::new(),
        certificate: Certificate::new(Vec::new()),
    };
    let proof = ProvedReceipts { block, first_index: 0, receipts, path, reused: vec![0] };
    let mut replies = vec![
        NodeReply::Submitted(submitted()),
        NodeReply::Proved(Box::new(proof)),
        NodeReply::BatchConfirmed(confirmation),
        NodeReply::Delivered(vec![Ok(3), Err("frozen".to_owned())]),
        NodeReply::Outgoing(Some(Box::new(Canonical(WORLD.delivery(ONE, HF))))),
        NodeReply::Error(NodeError::NotLeader { chain: ONE, leader: Some(2) }),
        NodeReply::Error(NodeError::Overloaded { retry_after_ms: 50 }),
    ];
    replies.extend(answers().into_iter().map(|answer| NodeReply::Answer(Box::new(answer))));
    replies.iter().map(encode).collect()
}

/// The reply to a batch.
fn submitted() -> Submitted {
    let (_, _, executed) = &WORLD.blocks[WORLD.blocks.len() - 2];
    let receipts = executed.outcomes.receipts.clone();
    Submitted { chain: ONE, height: executed.header.height, first_index: 0, receipts }
}

pub(crate) fn router_request(bytes: &[u8]) {
    one_value::<RouterRequest>(bytes);
}

fn message() -> SignedMessage {
    let (name, bank) = ("a".parse().expect("a name"), InstitutionId::new(1));
    let message =
        messages::Message { id: name, from: bank, to: bank, topic: name, body: vec![1, 2] };
    let key = SigningKey::from_seed([1; 32]);
    let signature = key.sign(&message.signing_hash(&WORLD.genesis.hash()));
    SignedMessage { message, signature: KeySignature { key: key.public(), signature } }
}

pub(crate) fn router_requests() -> Vec<Vec<u8>> {
    let batch = sample_batch();
    let operations: Vec<Operation> = WORLD
        .blocks
        .iter()
        .flat_map(|(_, body, _)| &body.batches)
        .take(3)
        .cloned()
        .flat_map(|batch| batch.operations)
        .collect();
    let mut requests = vec![
        RouterRequest::Hello,
        RouterRequest::Pay {
            payments: Canonical(batch.payments.clone()),
            owner_signatures: Canonical(Vec::new()),
        },
        RouterRequest::Operate(Canonical(operations)),
        RouterRequest::Forward(Canonical((&batch).into())),
        RouterRequest::Cluster,
        RouterRequest::Engines,
        RouterRequest::GatewayRuns { name: "a-gateway".parse().expect("a name"), fails: true },
        RouterRequest::Message(Box::new(MessageRequest::Deliver {
            message: message(),
            wait_ms: 9,
        })),
    ];
    requests.extend(queries().into_iter().map(|query| RouterRequest::Query { chain: ONE, query }));
    requests.iter().map(encode).collect()
}

pub(crate) fn router_reply(bytes: &[u8]) {
    match one_value::<RouterReply>(bytes) {
        Some(RouterReply::Hello { routes: Some(proof), .. }) => {
            has_canonical(&proof.header);
            proofs::holds_only_if_sampled(proof.verify(&WORLD.genesis).is_ok(), &proof.header);
        }
        Some(RouterReply::Answer(answer)) => match answer.value {
            AnswerValue::StateProof(Some(proof)) => {
                proofs::holds_only_if_sampled(proof.verify(&WORLD.genesis).is_ok(), &proof.header);
            }
            AnswerValue::OutcomeProof(Some(proof)) => {
                proofs::holds_only_if_sampled(proof.verify(&WORLD.genesis).is_ok(), &proof.header);
            }
            _ => {}
        },
        _ => {}
    }
}

pub(crate) fn router_replies() -> Vec<Vec<u8>> {
    let cluster = WORLD.genesis.hash();
    let receipt = WORLD.blocks[2].2.outcomes.receipts.first().copied();
    let position = Position::new(BlockHeight::new(3), 1);
    let outcome =
        position.zip(receipt).map(|(position, receipt)| Outcome { chain: ONE, position, receipt });
    let mut outcomes: Vec<_> = outcome.into_iter().map(Ok).collect();
    outcomes.push(Err(RouterError::OutcomeUnknown("no answer".to_owned())));
    outcomes.push(Err(RouterError::Overloaded { retry_after_ms: 20 }));
    let mut replies = vec![
        RouterReply::Hello { cluster, routes: proofs::routes().map(Box::new) },
        RouterReply::Hello { cluster, routes: None },
        RouterReply::Outcomes(outcomes),
        RouterReply::Submitted(submitted()),
        RouterReply::Message(Box::new(MessageReply::Received(vec![(message(), 9)]))),
        RouterReply::Cluster(
            answers().into_iter().take(2).map(|one| (ONE, 1, Some(one))).collect(),
        ),
        RouterReply::Error(RouterError::Refused("no".to_owned())),
    ];
    replies.extend(answers().into_iter().map(|answer| RouterReply::Answer(Box::new(answer))));
    replies.iter().map(encode).collect()
}

/// A frame between replicas with its message.
pub(crate) fn peer_frame(bytes: &[u8]) {
    let bytes = Bytes::copy_from_slice(bytes);
    let Ok(PeerFrame { chain, from, message }) = PeerFrame::decode(&bytes) else { return };
    raft_messages::check(&message);
    let Ok(known) = decode_shared::<PeerMessage>(&message) else { return };
    assert_eq!(PeerFrame::encode(chain, from, &known), bytes, "another encoding of the same frame");
}

pub(crate) fn peer_frames() -> Vec<Vec<u8>> {
    let messages = raft_messages::samples().into_iter().take(6);
    let frame = |message: Vec<u8>| [&[1, 0, 1, 0], &message[..]].concat();
    messages.map(frame).collect()
}

/// Values that have both encodings. The first byte of the input is the type.
pub(crate) fn values(bytes: &[u8]) {
    let Some((kind, bytes)) = bytes.split_first() else { return };
    match kind {
        0 => both::<Header>(bytes),
        1 => both::<Certificate>(bytes),
        2 => both::<Receipt>(bytes),
        3 => both::<Operation>(bytes),
        4 => both::<MerklePath>(bytes),
        5 => both::<RouteTable>(bytes),
        6 => both::<Message>(bytes),
        7 => both::<AccountId>(bytes),
        8 => both::<AccountName>(bytes),
        9 => {
            if let Some(payment) = one_value::<Payment>(bytes) {
                let record = PaymentRecord::from(&payment);
                assert_eq!(record.parse().ok(), Some(payment), "a payment has no record");
            }
        }
        _ => {}
    }
}

fn both<T>(bytes: &[u8])
where
    T: Serialize + DeserializeOwned + Encode + Decode + PartialEq + Debug,
{
    if let Some(value) = one_value::<T>(bytes) {
        has_canonical(&value);
    }
}

pub(crate) fn value_samples() -> Vec<Vec<u8>> {
    let header = WORLD.ledgers[&ONE].header();
    let delivery = WORLD.delivery(ONE, HF);
    let tagged = |kind: u8, bytes: Vec<u8>| [vec![kind], bytes].concat();
    let batch = sample_batch();
    let mut samples = vec![
        tagged(0, encode(header)),
        tagged(1, encode(&WORLD.certificate(header))),
        tagged(4, encode(&delivery.path)),
        tagged(5, encode(&WORLD.genesis.routes)),
        tagged(7, encode(&merchant("shop"))),
        tagged(8, encode(&WORLD.genesis.institutions[0].name)),
    ];
    for (_, body, executed) in &WORLD.blocks {
        samples.extend(executed.outcomes.receipts.first().map(|one| tagged(2, encode(one))));
        let operations = body.batches.iter().flat_map(|batch| &batch.operations);
        samples.extend(operations.map(|one| tagged(3, encode(one))));
        let messages = body.deliveries.iter().flat_map(|one| &one.messages);
        samples.extend(messages.map(|one| tagged(6, encode(one))));
    }
    let payments = batch.payments.iter().filter_map(|record| record.parse().ok());
    samples.extend(payments.map(|payment| tagged(9, encode(&payment))));
    samples
}

/// The last batch that has payments.
fn sample_batch() -> Batch {
    let mut batches = WORLD.blocks.iter().rev().flat_map(|(_, body, _)| &body.batches);
    batches.next().expect("the samples pay").clone()
}

fn queries() -> Vec<Query> {
    let account = user(&WORLD.genesis, "alice", ONE);
    let id = WORLD.blocks[0].1.batches[0].operations[0].id;
    vec![
        Query::Status,
        Query::Committee,
        Query::Engine,
        Query::Account(account),
        Query::Proxy(merchant("shop")),
        Query::Merchant(merchant("shop")),
        Query::Merchants { from: 0, limit: 10 },
        Query::Payment(id),
        Query::History { account, before: None, limit: 5 },
        Query::MerchantProfile(merchant("shop")),
        Query::MerchantProfiles { from: 0 },
        Query::Events { account: Some(account), from: EventsFrom::Now, limit: 5 },
        Query::Blocks { from: BlocksFrom::Newest, rows: WantedRows::Of(account), limit: 5 },
        Query::HistoryWithin {
            account,
            since: tributary_types::TimeMs::new(1),
            end: tributary_wire::history::HistoryEnd::Block(tributary_types::BlockHeight::new(2)),
            limit: 5,
        },
        Query::Totals { merchant: account, times: vec![<_>::default()], last: <_>::default() },
        Query::AccountIds(vec![account]),
        Query::Epochs,
        Query::Governance(None),
        Query::Acts(3),
        Query::WholeGovernance(None),
        Query::AllActs(3),
        Query::Needed(Box::new(AdminAction::ChangeShape(ShapeChange::ResumeMove(1)))),
        Query::Records { before: Some(3), limit: 5 },
        Query::ProveRecord(crate::samples::subject()),
        Query::ProveDocument(id),
        Query::ProveExchange(id),
        Query::RefundedExchange(id),
        Query::SettlementInterval,
        Query::SlotCounts { from: <_>::default(), before: <_>::default() },
        Query::Clearing(tributary_ledger::clearing::ClearingQuery::Schemes),
        Query::VoidedHolds(vec![tributary_types::Position::NONE]),
        Query::CreditLines(vec![account]),
        Query::Transactions(vec![tributary_types::Position::NONE]),
        Query::Escrows(vec![tributary_types::Position::NONE]),
        Query::StuckSlots(tributary_types::SlotRange {
            first: tributary_types::Slot::new(0).expect("a slot"),
            last: tributary_types::Slot::new(99).expect("a slot"),
            chain: tributary_types::ChainId::new(1),
        }),
        Query::Keys(vec![tributary_ledger::KeyScope {
            institution: account.institution(),
            debit: account,
            credit: merchant("shop"),
            hash: 1,
        }]),
        Query::Books,
        Query::Channels,
        Query::Settlement,
        Query::ProveAccount(account),
        Query::ProvePayment(id),
        Query::ProveRoutes,
        Query::Assets,
        Query::Institutions { after: None },
    ]
}

fn answers() -> Vec<Answer> {
    let (one, hf) = (&WORLD.ledgers[&ONE], &WORLD.ledgers[&HF]);
    let account = user(&WORLD.genesis, "alice", ONE);
    let header = one.header();
    let status = ReplicaStatus { validator: 1, leader: Some(0), term: 7, certified: header.height };
    let values = [
        AnswerValue::Status(status),
        AnswerValue::Account(one.account(&account)),
        AnswerValue::Proxy(one.proxy(&merchant("shop"))),
        AnswerValue::Merchant(hf.merchant(&merchant("shop"))),
        AnswerValue::Merchants(hf.merchants().collect()),
        AnswerValue::Payment(found()),
        AnswerValue::History(history()),
        AnswerValue::Events(Events { entries: history(), next: Position::NONE, more_from: None }),
        AnswerValue::EventsWithOlderLinks(
            Events { entries: history(), next: Position::NONE, more_from: None },
            [(Position::NONE, tributary_types::Amount::ZERO)].into(),
        ),
        AnswerValue::Books(Box::new(one.books())),
        AnswerValue::Channels(one.channel_status()),
        AnswerValue::Settlement(one.settlement_status()),
        AnswerValue::StateProof(proofs::states().pop().map(Box::new)),
        AnswerValue::OutcomeProof(proofs::outcomes().pop().map(Box::new)),
        AnswerValue::RoutesProof(proofs::routes().map(Box::new)),
    ];
    let answer = |value| Answer { chain: ONE, height: header.height, time: header.time, value };
    values.map(answer).into()
}

fn found() -> Option<PaymentFound> {
    let entry = history().pop()?;
    let HistoryEntry { position, time, payment, receipt } = entry;
    Some(PaymentFound { payment: Some(payment), receipt, position, time })
}

fn history() -> Vec<HistoryEntry> {
    let (_, body, executed) = WORLD
        .blocks
        .iter()
        .rfind(|(_, body, _)| body.batches.iter().any(|batch| !batch.payments.is_empty()))
        .expect("the samples pay");
    let record = &body.batches[0].payments[0];
    let position = Position::new(executed.header.height, 0);
    let entry = position.zip(record.parse().ok()).map(|(position, payment)| HistoryEntry {
        position,
        time: executed.header.time,
        payment,
        receipt: executed.outcomes.receipts[0],
    });
    entry.into_iter().collect()
}
