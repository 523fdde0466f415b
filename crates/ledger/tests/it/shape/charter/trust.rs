//! The CAs, assigned names and auditors of a charter, and their proof.

use tributary_chain::trust::TrustChange::{AddAuditor, AddCa, Assign, RemoveCa};
use tributary_chain::trust::{Assignment, Auditor, CA_BYTES_MAX, TrustChange, TrustList};
use tributary_ledger::proof::TrustProof;
use tributary_types::Hash;
use tributary_types::OutcomeCode::{RegistryConflict, Unauthorized};

use super::*;

fn action(change: TrustChange) -> AdminAction {
    CharterChange::Trust(change).into()
}

fn list(world: &World, chain: ChainId) -> TrustList {
    world.ledger(chain).charter().unwrap().trust.clone()
}

#[test]
fn a_member_changes_its_own_cas_alone_and_ends_no_proposal() {
    let mut world = World::chartered();
    world.propose(&asset(), &[BANK, THIRD]);
    let add = |ca| action(AddCa((OTHER, ca)));
    let remove = action(RemoveCa((OTHER, ca(0).fingerprint())));
    let large = CaCertificate { der: vec![0; CA_BYTES_MAX + 1] };
    for refused in [remove.clone(), add(ca(0)), add(large)] {
        assert_eq!(world.try_proposing(OTHER, &refused), RegistryConflict);
    }
    for change in [add(ca(1)), remove, add(ca(2)), add(ca(3)), add(ca(4))] {
        assert_eq!(world.try_proposing(BANK, &change), Unauthorized);
        assert_eq!(world.resolve(&change, &[OTHER]), Committed);
    }
    assert_eq!(world.try_proposing(OTHER, &add(ca(5))), RegistryConflict);
    world.relay();
    let list = list(&world, ONE);
    assert_eq!(list.member(OTHER).unwrap().cas, [1, 2, 3, 4].map(ca));
    assert_eq!((list.serial, &list.member(BANK).unwrap().cas), (6, &vec![ca(0)]));
    assert_eq!(world.enact(&asset()), Committed);
}

#[test]
fn auditors_and_the_names_of_nodes_need_a_resolution() {
    let mut world = World::chartered();
    let auditor = Auditor { name: "anna".parse().unwrap(), key: Hash::ZERO, ca: ca(0) };
    let taken = Assignment { process: "other-hf".parse().unwrap(), institution: BANK };
    for change in [AddAuditor(auditor.clone()), Assign(taken)].map(action) {
        assert_eq!(world.resolve(&change, &[BANK]), Unauthorized);
        assert_eq!(world.resolve(&change, &[BANK, THIRD]), Committed);
    }
    let list = list(&world, HF);
    let owner = |name| list.owner_of(name).map(|it| it.institution);
    assert_eq!(["other-hf", "other-2", "others"].map(owner), [Some(BANK), Some(OTHER), None]);
    assert_eq!(list.auditors, [auditor]);
    let mut new = keys_of(InstitutionId::new(10));
    new.member.name = "other-2".parse().unwrap();
    assert_eq!(world.try_proposing(BANK, &CharterChange::Admit(new).into()), RegistryConflict);
}

#[test]
fn only_the_hf_chains_own_list_is_proved() {
    let world = World::chartered();
    assert_eq!(world.ledger(ONE).prove_trust(), None);
    let (parts, header) = (world.ledger(HF).prove_trust().unwrap(), world.ledger(HF).header());
    let proof = parts.certified(header.clone(), Vec::new(), world.certificate(HF));
    assert!(proof.verify(&world.genesis).unwrap().is_empty());
    let changes: [fn(&mut TrustProof); 4] = [
        |it| it.list.members[1].cas.push(ca(1)),
        |it| it.list.serial += 1,
        |it| it.epoch_ms += 1,
        |it| it.block.certificate.votes.clear(),
    ];
    for change in changes {
        let mut forged = proof.clone();
        change(&mut forged);
        assert!(forged.verify(&world.genesis).is_err());
    }
}
