//! Formats that are hashed or signed. Each value has exactly one encoding, so encoding a decoded
//! value returns the same bytes.

use tributary_chain::charter::{Adoption, CharterChange, Member, MemberKeys, Requirements};
use tributary_chain::credit::{ChangeCredit, CreditChange, CreditTerms};
use tributary_chain::epoch::{CertifiedBlock, EpochStart, EpochStep};
use tributary_chain::resolution::{Ballot, Resolution};
use tributary_chain::terms::{
    Escrow, EscrowHold, Funding, PaymentTerms, Purpose, Terms, TransactionLeg, TransactionTerms,
};
use tributary_chain::trust::{Assignment, Auditor, CaCertificate};
use tributary_chain::{
    Action, Batch, Body, Certificate, Delivery, Header, Message, Operation, ValidatorSet,
};
use tributary_decisions::relay::verify::{Verdict, Verifier};
use tributary_ledger::proof::{BlockProof, EpochsProof, TrustProof};
use tributary_ledger::{BlockOutcomes, DeliveryCheck, Ledger};
use tributary_types::codec::{Decode, decode_exact};
use tributary_types::{Encode, PaymentRecord, Receipt, SigningKey};

use crate::samples::{DOCUMENTS, WORLD};

/// Most samples of one kind. libFuzzer does not minimise its first inputs.
const SAMPLES_MAX: usize = 24;

/// Checks that no other bytes decode to the same value.
pub(crate) fn one_encoding<T: Encode + Decode>(bytes: &[u8]) -> Option<T> {
    let value: T = decode_exact(bytes).ok()?;
    assert!(value.to_bytes() == bytes, "other bytes decode to the same value");
    Some(value)
}

/// Encodes up to [`SAMPLES_MAX`] values.
pub(crate) fn encoded<'a, T: Encode + 'a>(values: impl IntoIterator<Item = &'a T>) -> Vec<Vec<u8>> {
    values.into_iter().take(SAMPLES_MAX).map(Encode::to_bytes).collect()
}

pub(crate) fn body(bytes: &[u8]) {
    one_encoding::<Body>(bytes);
}

pub(crate) fn bodies() -> Vec<Vec<u8>> {
    let EpochsProof { epochs, block } = crate::proofs::RECORD.clone();
    let BlockProof { header, descendants, certificate, .. } = block;
    let restored = EpochStep::Restored(epochs[0].restore.clone());
    let hf_block = Some(CertifiedBlock { header, descendants, certificate });
    let begin = EpochStep::Begin(Box::new(EpochStart { epochs, hf_block }));
    let steps = [restored, begin].map(|step| step.into_body().to_bytes());
    [encoded(WORLD.blocks.iter().map(|(_, body, _)| body)), steps.into()].concat()
}

/// A batch with a valid signature of the samples' institution must be one of the samples.
pub(crate) fn batch(bytes: &[u8]) {
    let Some(batch) = one_encoding::<Batch>(bytes) else { return };
    for transaction in batch.terms.iter().filter_map(|it| it.terms.purpose.transaction()) {
        let has_record = transaction.submitted() < transaction.legs.len();
        assert!(transaction.check().is_err() || has_record, "a transaction without a record");
    }
    if batch.institution == crate::samples::BANK && batch.is_signed(&WORLD.genesis.hash()) {
        let known = WORLD.genesis.institutions[0].keys.contains(&batch.key);
        assert!(!known || sampled_batches().any(|sample| *sample == batch), "a forged batch");
    }
}

fn sampled_batches() -> impl Iterator<Item = &'static Batch> {
    DOCUMENTS.blocks.iter().flat_map(|(_, body, _)| &body.batches)
}

pub(crate) fn batches() -> Vec<Vec<u8>> {
    [encoded(sampled_batches()), encoded(&[batch_with_ballot(), batch_with_transaction()])].concat()
}

/// The samples' cluster has no charter, so no list is valid.
pub(crate) fn trust_proof(bytes: &[u8]) {
    let Some(proof) = one_encoding::<TrustProof>(bytes) else { return };
    assert!(proof.verify(&WORLD.genesis).is_err(), "a forged trust list");
}

pub(crate) fn trust_proofs() -> Vec<Vec<u8>> {
    let routes = crate::proofs::routes().expect("a block of the HF chain");
    let (header, descendants, certificate) =
        (routes.header, routes.descendants, routes.certificate);
    let (list, block) =
        (adoption().charter().trust, CertifiedBlock { header, descendants, certificate });
    vec![TrustProof { list, epoch_ms: 0, parts: routes.parts, block }.to_bytes()]
}

fn adoption() -> Adoption {
    let (genesis, key) = (&WORLD.genesis, SigningKey::from_seed([9; 32]));
    let (bank, chain) = (&genesis.institutions[0], genesis.hf_chain());
    let member = Member { institution: bank.id, name: bank.name, governing_key: key.public() };
    let (ca, name) = (CaCertificate { der: vec![0x30, 0] }, || "one".parse().expect("a name"));
    let members = vec![MemberKeys { member, batch_keys: bank.keys.clone(), cas: vec![ca.clone()] }];
    let assignments = vec![Assignment { process: name(), institution: bank.id }];
    let auditors = vec![Auditor { name: name(), key: genesis.hash(), ca }];
    let (requirements, validators) = (Requirements::usual(2, 3), vec![(chain, genesis.hash())]);
    Adoption { members, requirements, validators, assignments, auditors }
}

fn batch_with_ballot() -> Batch {
    let (genesis, key) = (&WORLD.genesis, SigningKey::from_seed([9; 32]));
    let (chain, time) = (genesis.hf_chain(), genesis.created);
    let actions = vec![CharterChange::Adopt(adoption()).into()];
    let resolution =
        Resolution { actions, charter: 0, epoch: None, drafted: time, expires: time, nonce: 1 };
    let action =
        Action::Vote(Box::new(Ballot::sign(&genesis.hash(), chain, resolution, true, &key)));
    let first = sampled_batches().find_map(|batch| batch.operations.first());
    let mut batch = Batch::empty(chain, crate::samples::BANK);
    batch.operations.extend(first.map(|first| Operation { id: first.id, action }));
    batch.signed(&genesis.hash(), &key)
}

/// It also has an escrow and a credit line.
fn batch_with_transaction() -> Batch {
    let records = sampled_batches().flat_map(|batch| &batch.payments);
    let mut payments = records.filter_map(|record| record.parse().ok());
    let paid = payments.find(|it| it.debit.is_user() && it.credit.is_merchant()).expect("a sale");
    let (payer, payee, amount) = (paid.debit, paid.credit, paid.amount);
    let (label, key) = ("fare".parse().expect("a name"), SigningKey::from_seed([9; 32]));
    let legs = [Funding::Balance, Funding::Credit, Funding::Hold(paid.id)]
        .map(|funding| TransactionLeg { label, payer, payee, amount, funding });
    let transaction = TransactionTerms { account: payer, legs: legs.into(), reversal: None };
    let hold = EscrowHold { duration_ms: 1, escrow: Escrow::new(1, vec![key.public()], None) };
    let purposes = [Purpose::Transaction(Box::new(transaction)), Purpose::Escrow(Box::new(hold))];
    let mut batch = Batch::empty(crate::samples::ONE, crate::samples::BANK);
    for (payment, purpose) in (0..).zip(purposes) {
        batch.payments.push(PaymentRecord::from(&paid));
        batch.terms.push(PaymentTerms { payment, terms: Terms::new(None, purpose) });
    }
    let change = CreditChange::Set(CreditTerms { lender: payee, limit: amount });
    let action = Action::ChangeCredit(ChangeCredit { account: payer, change });
    batch.operations.push(Operation { id: paid.id, action });
    batch.signed(&WORLD.genesis.hash(), &key)
}

/// If a chain accepts messages of a delivery, or a relay finds it certified, a quorum must have
/// signed its header. Only headers of the samples are signed.
pub(crate) fn delivery(bytes: &[u8]) {
    let Some(delivery) = one_encoding::<Delivery>(bytes) else { return };
    let brings = |ledger: &Ledger| {
        matches!(ledger.admit_delivery(&delivery), Ok(DeliveryCheck::Useful))
            && !delivery.messages.is_empty()
    };
    if WORLD.ledgers.values().any(brings) || is_certified_for_a_relay(&delivery) {
        let current = WORLD.ledgers.values().map(Ledger::header);
        let mut headers = WORLD.deliveries.iter().map(|one| &one.header).chain(current);
        assert!(headers.any(|header| *header == delivery.header), "a forged header");
    }
}

fn is_certified_for_a_relay(delivery: &Delivery) -> bool {
    let (source, destination) = (delivery.source(), delivery.leaf.peer);
    let validators = WORLD.genesis.validator_set(source);
    validators.is_some_and(|validators| {
        let verifier = Verifier::new(WORLD.genesis.hash(), source, destination, validators);
        verifier.verify(delivery) == Ok(Verdict::Certified)
    })
}

pub(crate) fn deliveries() -> Vec<Vec<u8>> {
    let mut samples = encoded(WORLD.deliveries.iter().filter(|one| !one.messages.is_empty()));
    let chains = WORLD.ledgers.keys();
    for (from, to) in chains.clone().flat_map(|from| chains.clone().map(move |to| (from, to))) {
        if from != to {
            samples.push(WORLD.delivery(*from, *to).to_bytes());
        }
    }
    samples
}

pub(crate) fn message(bytes: &[u8]) {
    one_encoding::<Message>(bytes);
}

pub(crate) fn messages() -> Vec<Vec<u8>> {
    let set = ValidatorSet::new(1, WORLD.genesis.chains[0].validators.clone());
    let mut samples: Vec<_> =
        encoded(WORLD.deliveries.iter().flat_map(|delivery| &delivery.messages));
    samples.extend(set.ok().map(|set| Message::ValidatorSet(set).to_bytes()));
    samples
}

pub(crate) fn header(bytes: &[u8]) {
    one_encoding::<Header>(bytes);
}

pub(crate) fn headers() -> Vec<Vec<u8>> {
    encoded(WORLD.blocks.iter().map(|(_, _, executed)| &executed.header))
}

/// Only one list of votes is valid for a header of the samples.
pub(crate) fn certificate(bytes: &[u8]) {
    one_encoding::<ValidatorSet>(bytes);
    let Some(certificate) = one_encoding::<Certificate>(bytes) else { return };
    let header = &WORLD.blocks[0].2.header;
    let set = WORLD.genesis.validator_set(header.chain);
    let holds =
        set.is_some_and(|set| certificate.verify(&WORLD.genesis.hash(), header, &set).is_ok());
    assert!(!holds || certificate.votes == WORLD.certificate(header).votes, "a forged certificate");
}

pub(crate) fn certificates() -> Vec<Vec<u8>> {
    let headers = WORLD.blocks.iter().take(3).map(|(_, _, executed)| &executed.header);
    let mut samples: Vec<_> = headers.map(|header| WORLD.certificate(header).to_bytes()).collect();
    let set = WORLD.genesis.validator_set(crate::samples::ONE);
    samples.extend(set.as_ref().map(|set| set.to_bytes()));
    samples.extend(set.map(|next| {
        let votes = WORLD.certificate(&WORLD.blocks[0].2.header).votes;
        let successions =
            vec![tributary_chain::succession::Succession { next, votes: votes.clone() }];
        Certificate { votes, successions }.to_bytes()
    }));
    samples
}

/// Any record is decoded unchanged. If it parses, its payment must give the same record.
pub(crate) fn record(bytes: &[u8]) {
    if let Some(record) = one_encoding::<PaymentRecord>(bytes)
        && let Ok(payment) = record.parse()
    {
        assert!(PaymentRecord::from(&payment) == record, "two records parse to the same payment");
    }
    one_encoding::<Receipt>(bytes);
}

pub(crate) fn records() -> Vec<Vec<u8>> {
    let mut samples = encoded(sampled_batches().flat_map(|batch| &batch.payments));
    samples.truncate(8);
    let receipts = WORLD.blocks.iter().flat_map(|(_, _, executed)| &executed.outcomes.receipts);
    samples.extend(receipts.take(4).map(Encode::to_bytes));
    samples
}

pub(crate) fn outcomes(bytes: &[u8]) {
    one_encoding::<BlockOutcomes>(bytes);
}

pub(crate) fn outcome_samples() -> Vec<Vec<u8>> {
    encoded(WORLD.blocks.iter().map(|(_, _, executed)| &executed.outcomes))
}
