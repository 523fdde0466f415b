//! The checkers of purposes find the faults of release 0.3, and none under version 9 of the rules.

use std::collections::BTreeMap;

use tributary_chain::charter::{Adoption, CharterChange, Member, MemberKeys, Requirements};
use tributary_chain::operation::RegistryChange;
use tributary_chain::resolution::AdminAction;
use tributary_chain::set_rules::SetRules;
use tributary_chain::trust::CaCertificate;
use tributary_ledger::{Genesis, InlineVerifier, Ledger};
use tributary_sim::cluster::{BANK, Cluster, SHOPS, THIRD, governing_key, institution_key};
use tributary_sim::purposes::{
    Checker, Sandbox, backups, barriers, escrow, exits, orders, refusals,
};
use tributary_sim::scenario::{Overrides, Scenario};
use tributary_types::ChainId;

fn cluster(rules: u64) -> (Genesis, BTreeMap<ChainId, Ledger>) {
    let given = Overrides { chains: Some(3), first_rules: Some(rules), ..Overrides::default() };
    let Cluster { genesis, chains, .. } = Cluster::new(&Scenario::draw(1, &given)).unwrap();
    let ledgers = chains.iter().map(|it| (*it, Ledger::genesis(&genesis, *it).unwrap())).collect();
    (genesis, ledgers)
}

fn consortium(rules: u64) -> Sandbox {
    let (genesis, ledgers) = cluster(rules);
    let members =
        [(BANK, "bank"), (SHOPS, "shops"), (THIRD, "third")].map(|(institution, name)| {
            let governing_key = governing_key(institution.get().into()).public();
            MemberKeys {
                member: Member { institution, name: name.parse().unwrap(), governing_key },
                batch_keys: vec![institution_key(institution, 0).public()],
                cas: vec![CaCertificate { der: vec![0; 400] }],
            }
        });
    let third = RegistryChange::Institution(members[2].entry());
    let adoption = Adoption {
        members: members.into(),
        requirements: Requirements::usual(2, 3),
        validators: ledgers.iter().map(|(id, it)| (*id, it.validator_set().hash())).collect(),
        assignments: Vec::new(),
        auditors: Vec::new(),
    };
    let mut it = Sandbox::new(genesis, ledgers);
    it.govern(AdminAction::Register(third)).unwrap();
    it.govern(CharterChange::Adopt(adoption).into()).unwrap();
    it.prepare().unwrap();
    it
}

/// The words of the verdict tell it from a failed preparation.
#[track_caller]
fn fails_only_under_8(check: Checker, verdict: &str) {
    let error = check(&mut consortium(8), 80).unwrap_err();
    assert!(error.contains(verdict), "{error}");
    assert_eq!(check(&mut consortium(9), 80), Ok(()));
}

#[test]
fn every_balance_reaches_its_owner_or_a_court() {
    fails_only_under_8(exits::check, "keeps");
}

#[test]
fn a_refusal_costs_nothing() {
    fails_only_under_8(refusals::cost_nothing, "has cost");
}

#[test]
fn shards_change_no_result() {
    fails_only_under_8(refusals::ignore_shards, "depends on");
}

#[test]
fn nothing_crosses_an_embargo() {
    fails_only_under_8(barriers::embargo, "crosses");
}

#[test]
fn no_blocked_amount_leaves() {
    fails_only_under_8(barriers::blocked, "has left");
}

#[test]
fn an_order_is_booked_whole_or_not_at_all() {
    assert_eq!(orders::whole(&mut consortium(9), 80), Ok(()));
}

#[test]
fn a_payment_comes_back_once() {
    assert_eq!(orders::reversed_once(&mut consortium(9), 80), Ok(()));
}

#[test]
fn credit_stays_within_its_limit_and_is_repaid() {
    assert_eq!(orders::credit(&mut consortium(9), 80), Ok(()));
}

#[test]
fn only_keys_or_time_end_an_escrow() {
    assert_eq!(escrow::check(&mut consortium(9), 80), Ok(()));
}

#[test]
fn a_backup_restores_after_release_0_2_froze_a_channel() {
    let (genesis, first) = cluster(7);
    let upgrade = SetRules { chain: genesis.hf_chain(), version: 8, limits: None };
    let mut it = Sandbox::new(genesis, first.clone());
    it.ledgers.get_mut(&ChainId::new(1)).unwrap().decode_like(7);
    it.govern(AdminAction::SetRules(upgrade)).unwrap();
    assert!(it.prepare().unwrap_err().contains("chain 1 refuses chain 3"));

    let by_0_3 =
        backups::replay(first.clone(), &it, |ledger, _, body, root| ledger.execute(body, root));
    assert!(by_0_3.unwrap_err().contains("another header"));
    let today = backups::replay(first, &it, |ledger, header, body, root| {
        ledger.execute_recorded(header, body, root, &InlineVerifier)
    });
    assert_eq!(today, Ok(()));
}
