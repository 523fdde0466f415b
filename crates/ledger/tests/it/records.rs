//! Records: who may write what, their limits, and the proof that none of their entries is left out.

use tributary_chain::Action;
use tributary_chain::record::DocumentStatus::{Confirmed, Waiting, Withdrawn};
use tributary_chain::record::{
    AddDocument, AnswerDocument, DocumentFingerprint, RecordEntryKind, RecordSubject,
};
use tributary_chain::set_rules::SetRules;
use tributary_ledger::limits::{PARTIES_OF_OWNER_MAX, PARTIES_OF_RECORD_MAX};
use tributary_ledger::proof::RecordProof;
use tributary_ledger::{AdmissionError, ProofError};
use tributary_types::OutcomeCode::*;
use tributary_types::{Domain, Hash, InstitutionId};

use crate::harness::{BANK, HF, Item, ONE, OTHER, World, certify};

fn world_of(version: u64) -> World {
    let mut world = World::new(1);
    for chain in [HF, ONE] {
        let set = SetRules { chain, version, limits: None };
        assert_eq!(world.act(chain, Action::SetRules(set)), Committed);
    }
    world
}

fn subject(name: &str) -> RecordSubject {
    RecordSubject { owner: BANK, name: name.parse().unwrap() }
}

fn document(number: usize) -> DocumentFingerprint {
    DocumentFingerprint::from_bytes(*Domain::Page.hash_value(&(number as u64)).as_bytes())
}

fn add(name: &str, number: usize, needs: &[InstitutionId]) -> Action {
    let (subject, document) = (subject(name), document(number));
    Action::AddDocument(AddDocument { subject, document, needs: needs.to_vec() })
}

fn answer(number: usize, confirms: bool) -> Action {
    let (subject, document) = (subject("deal"), document(number));
    Action::AnswerDocument(AnswerDocument { subject, document, confirms })
}

fn commit_all(world: &mut World, actions: impl Iterator<Item = Action>) {
    let items: Vec<_> = actions.map(|action| Item::Do(world.operation(action))).collect();
    assert!(world.submit(HF, &items).iter().all(|receipt| receipt.code == Committed));
    world.restart(HF);
}

fn prove(world: &World, name: &str) -> RecordProof {
    let (ledger, certificate) = (world.ledger(HF), world.certificate(HF));
    let parts = ledger.prove_record(&subject(name)).unwrap();
    let proof = parts.certified(ledger.header().clone(), Vec::new(), certificate);
    proof.verify(&world.genesis).unwrap();
    proof
}

#[test]
fn only_parties_write_and_a_repetition_adds_no_entry() {
    let mut world = world_of(8);
    for (by, action, code, entries, status) in [
        (BANK, add("deal", 1, &[OTHER]), Committed, 1, Waiting),
        (BANK, add("deal", 1, &[OTHER]), Committed, 1, Waiting),
        (BANK, add("deal", 1, &[]), RegistryConflict, 1, Waiting),
        (BANK, answer(1, true), Committed, 1, Waiting),
        (OTHER, add("deal", 2, &[]), Unauthorized, 1, Waiting),
        (BANK, add("deal", 2, &[OTHER, OTHER]), Malformed, 1, Waiting),
        (BANK, add("deal", 2, &[BANK]), Malformed, 1, Waiting),
        (BANK, add("deal", 2, &[InstitutionId::MAX]), Malformed, 1, Waiting),
        (OTHER, answer(2, true), Unauthorized, 1, Waiting),
        (OTHER, answer(1, true), Committed, 2, Confirmed),
        (OTHER, answer(1, true), Committed, 2, Confirmed),
        (OTHER, answer(1, false), Committed, 3, Withdrawn),
        (OTHER, answer(1, false), Committed, 3, Withdrawn),
        (OTHER, answer(1, true), RegistryConflict, 3, Withdrawn),
        (BANK, add("deal", 2, &[]), Committed, 4, Confirmed),
        (OTHER, answer(2, false), Unauthorized, 4, Confirmed),
        (BANK, add("deal", 3, &[OTHER]), Committed, 5, Waiting),
        (BANK, answer(3, false), Committed, 6, Withdrawn),
        (OTHER, answer(3, true), RegistryConflict, 6, Withdrawn),
        (BANK, add("deal", 3, &[OTHER]), RegistryConflict, 6, Withdrawn),
    ] {
        let found = world.act_as(HF, by, action.clone());
        world.restart(HF);
        let record = prove(&world, "deal").record;
        let newest = record.documents().next_back().unwrap().status();
        assert_eq!((found, record.entries.len(), newest), (code, entries, status), "{action:?}");
    }
    assert_eq!(world.act(ONE, add("deal", 4, &[])), WrongChain);
    // If this hash changes, version 8 of the rules has changed.
    assert_eq!(
        prove(&world, "deal").parts.transfers.to_string(),
        "a9b521d7a172a990aebd117ced42c55db55509846ef4587264f9d4c032157e8a"
    );
}

#[test]
fn a_list_with_an_omitted_moved_or_altered_entry_fails() {
    let mut world = world_of(8);
    commit_all(&mut world, [add("other", 1, &[]), add("deal", 1, &[OTHER])].into_iter());
    world.act_as(HF, OTHER, answer(1, true));
    let earlier = prove(&world, "deal");
    world.act_as(HF, OTHER, answer(1, false));
    let proof = prove(&world, "deal");
    let error = |change: &dyn Fn(&mut RecordProof)| {
        let mut forged = proof.clone();
        change(&mut forged);
        forged.verify(&world.genesis).unwrap_err()
    };
    let fails = |change: &dyn Fn(&mut RecordProof)| {
        assert!(matches!(error(change), ProofError::RecordEntries));
    };
    for at in 0..3 {
        fails(&|it| drop(it.record.entries.remove(at)));
        fails(&|it| it.record.entries.truncate(at));
        fails(&|it| it.record.entries.swap(at, (at + 1) % 3));
        fails(&|it| it.record.entries.push(proof.record.entries[at].clone()));
        fails(&|it| it.record.entries[at].document = document(2));
        fails(&|it| it.record.entries[at].by = InstitutionId::MAX);
        fails(&|it| it.record.entries[at].time = <_>::default());
    }
    fails(&|it| it.record.entries[0].needs.clear());
    fails(&|it| it.record.entries[2].kind = RecordEntryKind::Confirmed);
    fails(&|it| it.record.subject = subject("other"));
    fails(&|it| it.record.subject.owner = OTHER);
    // An earlier list cannot pose as that of a later block.
    fails(&|it| (it.record, it.tree) = (earlier.record.clone(), earlier.tree));
    let posing = error(&|it| *it = RecordProof { block: it.block.clone(), ..earlier.clone() });
    assert!(matches!(posing, ProofError::StateRoot { .. }));
    assert!(matches!(error(&|it| it.block.header.parent = Hash::ZERO), ProofError::Certificate(_)));
    let of_user_chain = error(&|it| {
        it.block.header.chain = ONE;
        it.block.header.validator_set = world.ledger(ONE).header().validator_set;
        it.block.certificate = certify(&world.genesis, &it.block.header);
    });
    assert!(matches!(of_user_chain, ProofError::WrongChain { .. }));
}

#[test]
fn a_full_record_takes_no_document_but_every_answer() {
    let mut world = world_of(8);
    commit_all(&mut world, (1..=PARTIES_OF_RECORD_MAX / 2).map(|it| add("deal", it, &[OTHER])));
    assert_eq!(world.act(HF, add("deal", 0, &[])), LimitReached);
    assert_eq!(world.act_as(HF, OTHER, answer(1, true)), Committed);
    assert_eq!(world.act_as(HF, OTHER, answer(1, false)), Committed);
    assert_eq!(world.act(HF, add("next", 0, &[])), Committed);
    let fills = world.ledger(HF).capacity(world.now).records.unwrap().institutions;
    let fills: Vec<_> = fills.iter().map(|(id, fill)| (*id, fill.used, fill.max)).collect();
    assert_eq!(fills, [(BANK, 1_025, PARTIES_OF_OWNER_MAX), (OTHER, 0, PARTIES_OF_OWNER_MAX)]);
}

#[test]
fn each_party_lists_its_records_after_a_restore_of_several_pages() {
    let mut world = world_of(8);
    commit_all(&mut world, (0..150).map(|number| add(&format!("r{number}"), 1, &[])));
    commit_all(&mut world, ["r3", "r70"].into_iter().map(|name| add(name, 2, &[OTHER])));
    world.restart_from_all_pages(HF);
    let list = |party, before| {
        let page = world.ledger(HF).records(party, before, 3).into_iter();
        page.map(|(number, it)| format!("{number}:{}", it.subject.name)).collect::<Vec<_>>()
    };
    assert_eq!(list(None, None), ["149:r149", "148:r148", "147:r147"]);
    assert_eq!(list(Some(BANK), Some(2)), ["1:r1", "0:r0"]);
    assert_eq!(list(Some(OTHER), Some(u32::MAX)), ["70:r70", "3:r3"]);
    assert!(
        list(Some(OTHER), Some(0)).is_empty() && list(Some(InstitutionId::MAX), None).is_empty()
    );
    assert_eq!(prove(&world, "r70").record.entries.len(), 2);
}

#[test]
fn no_record_enters_a_block_before_version_8() {
    let mut world = world_of(7);
    for action in [add("deal", 1, &[]), answer(1, true)] {
        let item = Item::Do(world.operation(action.clone()));
        let refused = world.ledger(HF).admit_batch(&world.batch(HF, BANK, &[item]));
        assert_eq!(refused, Err(AdmissionError::NoDocuments));
        assert_eq!(world.act(HF, action), Malformed);
    }
}
