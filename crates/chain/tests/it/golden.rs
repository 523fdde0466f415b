//! Encodings that must never change, because logs, blocks and signatures contain them.
//!
//! `golden.txt` contains a name and the bytes in hexadecimal for one value of every kind. A failing
//! test prints the value's new encoding. A new encoding makes everything invalid that was stored
//! and signed before. So change the file only with a new [`Domain`] tag or format version.

use std::collections::BTreeMap;

use tributary_chain::certificate::Vote;
use tributary_chain::channel::message_hash;
use tributary_chain::compliance::ComplianceChange;
use tributary_chain::consensus::{RoundProposal, RoundVote, Signable, Signed, VoteKind, VoteScope};
use tributary_chain::credit::CreditChange;
use tributary_chain::engine::{EngineKind, ProposerTerm};
use tributary_chain::evidence::{DoubleSignature, Pair, SignedPair};
use tributary_chain::operation::RegistryChange;
use tributary_chain::quote::{Quote, QuoteSide};
use tributary_chain::regulator::Measure;
use tributary_chain::signers::{JointSignature, KeySignature, joint_message};
use tributary_chain::succession::{Succession, ValidatorOrder, ValidatorStep};
use tributary_chain::terms::approval_message;
use tributary_chain::terms::{Escrow, EscrowHold, ExchangeTerms, Purpose, Terms};
use tributary_chain::{
    Action, Body, Certificate, ClockReport, Delivery, Header, Inbox, MerklePath, Message,
};
use tributary_types::codec::{Decode, Encode, decode_exact};
use tributary_types::{BlockHeight, ChainId, Domain, Hash, TimeMs};

use crate::network::{DESTINATION, Receiver, SEEDS, SOURCE, Sender, messages};
use crate::{cluster, sample, signing_key, transaction, validator_set};

const GOLDEN: &str = include_str!("golden.txt");
/// Hexadecimal digits on one line of the file.
const LINE_DIGITS: usize = 96;

pub fn header() -> Header {
    let root = |text: &str| Domain::State.hash(text.as_bytes());
    Header {
        chain: ChainId::new(1),
        height: BlockHeight::new(7),
        parent: root("parent"),
        time: TimeMs::new(1_700_000_000_000),
        validator_set: validator_set(0, &[1, 2, 3]).hash(),
        body_root: root("body"),
        receipts_root: root("receipts"),
        state_root: root("state"),
        channels_root: root("channels"),
    }
}

fn certificate() -> Certificate {
    let hash = header().hash(&cluster());
    let vote = |(number, seed)| Vote::sign(number, &signing_key(seed), &hash);
    Certificate::new([(0, 1), (2, 3)].map(vote).to_vec())
}

fn body() -> Body {
    let report = |(validator, time)| ClockReport { validator, time: TimeMs::new(time) };
    Body {
        clocks: [(0, 1_000), (2, 1_003)].map(report).to_vec(),
        deliveries: vec![delivery()],
        batches: vec![sample::batch()],
        step: None,
    }
}

fn sender() -> Sender {
    let mut sender = Sender::new(SOURCE, &SEEDS);
    sender.send(DESTINATION, messages(1..=3));
    sender.acknowledge(DESTINATION, 1);
    sender
}

/// A delivery with message 2 of three, and the hash of message 3.
fn delivery() -> Delivery {
    sender().seal().delivery(DESTINATION, 1, 0)
}

/// Two inboxes that have the first message. Each has another kind of evidence.
fn inboxes() -> [Inbox; 2] {
    let mut source = Sender::new(SOURCE, &SEEDS);
    let mut liar = source.clone();
    source.send(DESTINATION, messages(1..=1));
    liar.send(DESTINATION, messages(1..=2));
    let (first, second) = (source.deliver(0), liar.deliver(0));
    let mut contradicted = Receiver::new();
    contradicted.receive(&first).unwrap();
    contradicted.receive(&second).unwrap_err();
    let mut broken = Receiver::new();
    let examined = broken.inbox.examine(&cluster(), DESTINATION, &second).unwrap();
    broken.inbox.freeze_for_broken_rule(&second, &examined, 1);
    [contradicted.inbox, broken.inbox]
}

fn scope(is_provisional: bool) -> VoteScope {
    let instance = VoteScope::instance_after(header().parent, header().body_root, is_provisional);
    VoteScope { cluster: cluster(), chain: header().chain, instance }
}

fn sign<T: Signable>(content: T) -> Signed<T> {
    Signed::sign(content, &scope(false), 2, &signing_key(3))
}

fn vote(kind: VoteKind, body: Option<Hash>) -> RoundVote {
    RoundVote { height: header().height, round: 5, kind, body }
}

fn proposal(valid_round: Option<u32>) -> RoundProposal {
    RoundProposal { height: header().height, round: 5, valid_round, body: header().body_root }
}

fn signed_pairs() -> [SignedPair; 3] {
    fn pair<T: Signable>(both: [T; 2]) -> Pair<T> {
        Box::new(both.map(sign).into())
    }
    let precommit = |body| vote(VoteKind::Precommit, body);
    [
        SignedPair::Votes(pair([None, Some(header().body_root)].map(precommit))),
        SignedPair::Proposals(pair([None, Some(4)].map(proposal))),
        SignedPair::Headers(pair([header(), Header { state_root: Hash::ZERO, ..header() }])),
    ]
}

/// The signatures also pin the hashes that are signed.
fn values_of_bft() -> Vec<(&'static str, Vec<u8>)> {
    let term = ProposerTerm { proposer: 3, term: 9 };
    let with_step = |step| Body { step: Some(step), ..Body::default() }.to_bytes();
    let key = signing_key(3).public();
    let [votes, proposals, headers] =
        signed_pairs().map(|pair| DoubleSignature { scope: scope(false), key, pair }.to_bytes());
    vec![
        ("order of raft", ValidatorOrder::Engine(EngineKind::Raft).to_bytes()),
        ("order of bft", ValidatorOrder::Engine(EngineKind::Bft).to_bytes()),
        ("body that starts bft", with_step(ValidatorStep::StartBft(term))),
        ("body with a new proposer", with_step(ValidatorStep::Proposer(term))),
        ("vote scope", scope(false).to_bytes()),
        ("vote scope after a restore", scope(true).to_bytes()),
        ("signed prevote", sign(vote(VoteKind::Prevote, Some(header().body_root))).to_bytes()),
        ("signed precommit for nil", sign(vote(VoteKind::Precommit, None)).to_bytes()),
        ("signed proposal", sign(proposal(Some(4))).to_bytes()),
        ("double vote", votes),
        ("double proposal", proposals),
        ("double header", headers),
    ]
}

fn action_name(action: &Action) -> &'static str {
    match action {
        Action::OpenAccount(_) => "action open account",
        Action::SetAccountStatus(_) => "action set account status",
        Action::OpenMerchant(_) => "action open merchant",
        Action::SetMerchantStatus(_) => "action set merchant status",
        Action::SetFloat(_) => "action set float",
        Action::Register(_) => "action register",
        Action::SetRules(_) => "action set rules",
        Action::SetSettlement(_) => "action set settlement",
        Action::ChangeValidators(_) => "action change validators",
        Action::ChangeCharter(_) => "action change charter",
        Action::Vote(_) => "action vote",
        Action::AddDocument(_) => "action add document",
        Action::ChangeClearing(_) => "action change clearing",
        Action::Clear(_) => "action clear",
        Action::ChangeTopology(_) => "action change topology",
        Action::StateNodes(_) => "action state nodes",
        Action::AnswerDocument(_) => "action answer document",
        Action::ChangeSigners(_) => "action change signers",
        Action::ChangeShape(_) => "action change shape",
        Action::PlaceAccount(_) => "action place account",
        Action::ReserveName(_) => "action reserve name",
        Action::ChangeCredit(credit) => match credit.change {
            CreditChange::Set(_) => "action set credit",
            CreditChange::WriteOff(_) => "action write off",
        },
        Action::ChangeProfile(_) => "action change profile",
        Action::ChangeCompliance(change) => match **change {
            ComplianceChange::Publish(_) => "action publish policy",
            ComplianceChange::Release(_) => "action release policy",
            ComplianceChange::Appoint(_) => "action appoint regulator",
            ComplianceChange::SetQuota(_) => "action set quota",
            ComplianceChange::SetDealerKey(_) => "action set dealer key",
        },
        Action::Enforce(signed) => match signed.order.measure {
            Measure::Block => "order to block",
            Measure::BlockAmount(_) => "order to block an amount",
            Measure::Seize { .. } => "order to seize",
            Measure::Lift(_) => "order to lift",
        },
    }
}

fn registry_name(change: &RegistryChange) -> &'static str {
    match change {
        RegistryChange::Asset(_) => "registry asset",
        RegistryChange::Institution(_) => "registry institution",
        RegistryChange::AddKey(_) => "registry add key",
        RegistryChange::RevokeKey(_) => "registry revoke key",
    }
}

fn message_name(message: &Message) -> &'static str {
    match message {
        Message::Statement(_) => "message statement",
        Message::FundRequest(_) => "message fund request",
        Message::Fund(_) => "message fund",
        Message::Transfer(_) => "message transfer",
        Message::TransferOutcome(_) => "message transfer outcome",
        Message::Merchant(_) => "message merchant",
        Message::Registry(_) => "message registry",
        Message::ValidatorSet(_) => "message validator set",
        Message::Shape(_) => "message shape",
    }
}

fn approved_terms() -> Terms {
    let terms = Terms { fee_max: Some(tributary_types::Amount::new(25)), ..Terms::default() };
    let (batch, expires) = (sample::batch(), TimeMs::new(1_000));
    let hash = approval_message(&cluster(), batch.institution, &batch.payments[0], &terms, expires);
    let signatures = vec![KeySignature::new(&signing_key(1), &hash)];
    Terms { approval: Some(Box::new(JointSignature { expires, signatures })), ..terms }
}

fn exchange_terms() -> Terms {
    let side = |asset, minor| QuoteSide {
        account: sample::merchant(),
        asset: tributary_types::AssetId::new(asset),
        amount: tributary_types::Amount::new(minor),
    };
    let (payer, payee, expires) = (sample::user(), sample::merchant(), TimeMs::new(1_000));
    let quote = Quote { nonce: 7, payer, payee, takes: side(1, 100), gives: side(2, 120), expires };
    let quotes = vec![quote.signed(&cluster(), &signing_key(1))];
    Terms::new(None, Purpose::Exchange(Box::new(ExchangeTerms { quotes, refund: None })))
}

fn terms_of_version_9() -> [(&'static str, Vec<u8>); 5] {
    let [ride, reversal] = [transaction::ride(), transaction::reversal()].map(transaction::terms);
    let escrow = Escrow::new(1, vec![signing_key(1).public()], Some(sample::DOCUMENT));
    let hold = Purpose::Escrow(Box::new(EscrowHold { duration_ms: 9, escrow }));
    [
        ("terms of a transaction", ride.to_bytes()),
        ("content of a transaction", ride.content(&sample::record(1)).to_bytes()),
        ("terms of a reversal", reversal.to_bytes()),
        ("content of a reversal", reversal.content(&sample::record(1)).to_bytes()),
        ("terms of an escrow", Terms::new(None, hold).to_bytes()),
    ]
}

fn values() -> BTreeMap<&'static str, Vec<u8>> {
    let path = MerklePath { index: 5, siblings: vec![Hash::ZERO, cluster()] };
    let next = validator_set(1, &[1, 2]);
    let hash = Succession::signing_hash(&cluster(), ChainId::new(1), &next);
    let succession = Succession { next, votes: vec![Vote::sign(0, &signing_key(1), &hash)] };
    let later = Certificate { successions: vec![succession.clone()], votes: Vec::new() };
    let switch = ValidatorStep::Switch(succession);
    let with_document = Terms { document: Some(sample::DOCUMENT), ..Terms::default() };
    let expires = TimeMs::new(1_000);
    let signed = joint_message(
        &cluster(),
        sample::batch().institution,
        &sample::batch().payments[0],
        &with_document,
        (2, expires),
    );
    let joint =
        JointSignature { expires, signatures: vec![KeySignature::new(&signing_key(1), &signed)] };
    let signed = Terms { joint_signature: Some(Box::new(joint)), ..with_document.clone() };
    let mut values = BTreeMap::from([
        ("header", header().to_bytes()),
        ("header hash", header().hash(&cluster()).to_bytes()),
        ("certificate", certificate().to_bytes()),
        ("validator set", validator_set(0, &[1, 2, 3]).to_bytes()),
        ("validator set hash", validator_set(0, &[1, 2, 3]).hash().to_bytes()),
        ("merkle path", path.to_bytes()),
        ("operation", sample::operations()[0].to_bytes()),
        ("batch", sample::batch().to_bytes()),
        ("batch signing hash", sample::batch().signing_hash(&cluster()).to_bytes()),
        ("terms with a document", with_document.to_bytes()),
        ("terms with a joint signature", signed.to_bytes()),
        ("body", body().to_bytes()),
        ("body root", Body::root_of_bytes(&body().to_bytes()).to_bytes()),
        ("body with a switch", Body { step: Some(switch), ..Body::default() }.to_bytes()),
        ("certificate with a succession", later.to_bytes()),
        ("channel leaf", delivery().leaf.to_bytes()),
        ("delivery", delivery().to_bytes()),
        ("message hash", message_hash(&delivery().messages[0]).to_bytes()),
        ("outbox", sender().outbox(DESTINATION).to_bytes()),
        ("inbox with equivocation", inboxes()[0].to_bytes()),
        ("inbox with broken rule", inboxes()[1].to_bytes()),
        ("statement hash", sample::statement().hash().to_bytes()),
    ]);
    values.extend(values_of_bft());
    values.extend(terms_of_version_9());
    values.insert("terms of an exchange", exchange_terms().to_bytes());
    values.insert("terms with a maximum fee and an approval", approved_terms().to_bytes());
    let actions = [sample::actions(), sample::compliance_actions()].concat();
    let changes = sample::registry_changes();
    let messages = sample::messages();
    values.extend(actions.iter().map(|action| (action_name(action), action.to_bytes())));
    values.extend(changes.iter().map(|change| (registry_name(change), change.to_bytes())));
    values.extend(messages.iter().map(|message| (message_name(message), message.to_bytes())));
    values
}

/// Parses the file into names and digits. A name begins its line, and its digits are indented.
fn golden() -> BTreeMap<&'static str, String> {
    let mut entries = BTreeMap::new();
    let mut name = "";
    for line in GOLDEN.lines() {
        match line.strip_prefix("    ") {
            Some(digits) => entries.entry(name).or_insert_with(String::new).push_str(digits),
            None => name = line,
        }
    }
    entries
}

#[test]
fn every_value_has_its_golden_bytes() {
    let (values, golden) = (values(), golden());
    let mut wrong = String::new();
    for (name, bytes) in &values {
        let digits = hex::encode(bytes);
        if golden.get(name) != Some(&digits) {
            wrong.push_str(name);
            for line in digits.as_bytes().chunks(LINE_DIGITS) {
                wrong.push_str("\n    ");
                wrong.push_str(std::str::from_utf8(line).unwrap());
            }
            wrong.push('\n');
        }
    }
    assert!(wrong.is_empty(), "these differ from golden.txt:\n{wrong}");
    let stale: Vec<_> = golden.keys().filter(|name| !values.contains_key(*name)).collect();
    assert!(stale.is_empty(), "golden.txt names what is not checked: {stale:?}");
}

#[test]
fn every_variant_has_golden_bytes() {
    fn check<T: Encode + Decode + std::fmt::Debug>(samples: &[T]) {
        let tags: Vec<u8> = samples.iter().map(|sample| sample.to_bytes()[0]).collect();
        let count = u8::try_from(samples.len()).unwrap();
        assert_eq!(tags, (1..=count).collect::<Vec<_>>());
        let error = decode_exact::<T>(&[count + 1]).unwrap_err().to_string();
        assert!(error.starts_with(&format!("{} is not a valid", count + 1)), "{error}");
    }
    let mut actions = [sample::actions(), sample::compliance_actions()].concat();
    actions.sort_by_key(|action| action.to_bytes()[0]);
    actions.dedup_by_key(|action| action.to_bytes()[0]);
    check(&actions);
    check(&sample::registry_changes());
    check(&sample::messages());
    check(&signed_pairs());
}
