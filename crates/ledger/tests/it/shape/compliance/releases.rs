//! Versions, owners, scopes, canaries and quotas.

use tributary_chain::compliance::{InstitutionQuota, QuotaChange};
use tributary_chain::policy::release::Canary;
use tributary_ledger::limits::RELEASED_OF_OWNER_MAX;
use tributary_types::Position;

use super::*;

fn refusing_all() -> Vec<Rule> {
    vec![refusing(Tested::Payer, Conditions::default())]
}

#[test]
fn a_version_never_changes_and_only_its_owner_publishes_and_releases() {
    let (mut it, policy) = (Wallets::new(), of_cluster("limits"));
    let others = PolicyId { owner: Some(OTHER), ..policy };
    assert_eq!(it.publish(others, 1, refusing_all()), Unauthorized, "the operator begins");
    assert_eq!(it.publish(policy, 2, refusing_all()), RegistryConflict);
    assert_eq!(it.publish(policy, 1, Vec::new()), Malformed);
    assert_eq!([(); 2].map(|()| it.publish(policy, 1, vec![daily_limit(5)])), [Committed; 2]);
    assert_eq!(it.publish(policy, 1, vec![daily_limit(6)]), RegistryConflict);
    assert_eq!(it.world.ledger(ONE).rules().version, 7, "nothing was announced");
    assert_eq!(it.release(release_of(policy, 2)), RegistryConflict);
    assert_eq!(it.change_as(OTHER, ComplianceChange::Release(release_of(policy, 1))), Unauthorized);
    assert_eq!((it.ann_pays(6), it.release(release_of(policy, 1))), (Committed, Committed));

    it.enact(others, refusing_all());
    let withdrawal = ComplianceChange::Release(Release::withdrawal(others));
    assert_eq!(it.change_as(BANK, withdrawal), Unauthorized);
    let scope = Scope { institution: Some(BANK), ..Scope::default() };
    assert_eq!(it.release(Release { scope, ..release_of(others, 1) }), Malformed);
    // The bank's own, milder policy loosens nothing, and the other's does not bind its customers.
    it.enact(of_bank("limits"), vec![daily_limit(500)]);
    assert_eq!([6, 5].map(|minor| it.ann_pays(minor)), [PolicyRefused, Committed]);
    let seen = |viewer| match it.world.ledger(HF).read_compliance(viewer, &ComplianceQuery::InForce)
    {
        ComplianceAnswer::InForce(view) => (view.published.len(), view.releases.len()),
        other => panic!("{other:?}"),
    };
    let viewers = [Viewer::Auditor, Viewer::Institution(OTHER), Viewer::Public];
    assert_eq!(viewers.map(seen), [(3, 3), (2, 2), (0, 0)]);
    it.finish();
}

#[test]
fn a_policy_binds_only_its_slots_and_an_owner_has_limited_room() {
    let (mut it, policy) = (Wallets::new(), of_cluster("0"));
    it.publish(policy, 1, refusing_all());
    let scope = Scope { slots: Slot::new(0).zip(Slot::new(9)), ..Scope::default() };
    assert_eq!(it.release(Release { scope, ..release_of(policy, 1) }), Committed);
    assert_eq!((it.ann_pays(1), it.pay(it.ben, it.shop, 1)), (PolicyRefused, Committed));
    for number in 1..=RELEASED_OF_OWNER_MAX {
        let further = of_cluster(&number.to_string());
        it.publish(further, 1, vec![daily_limit(100)]);
        let expected = if number < RELEASED_OF_OWNER_MAX { Committed } else { LimitReached };
        assert_eq!(it.release(release_of(further, 1)), expected);
    }
    assert_eq!(it.release(Release::withdrawal(policy)), Committed);
    assert_eq!(it.release(Release::withdrawal(policy)), RegistryConflict);
    assert_eq!(it.ann_pays(1), Committed);
}

#[test]
fn a_canary_keeps_its_accounts_as_it_widens_and_every_outcome_can_be_traced() {
    let (mut it, policy) = (Wallets::under(vec![daily_limit(1_000)]), of_cluster("limits"));
    it.publish(policy, 2, refusing_all());
    let users: Vec<_> = (0..400).map(|number| user(number, 0)).collect();
    it.world.open_all(ONE, &users);
    let issuer = it.world.issuer(ONE);
    let all = |it: &mut Wallets, from: Option<AccountId>| {
        let payments = users.iter().map(|user| match from {
            Some(issuer) => it.payment(issuer, *user, 10),
            None => it.payment(*user, it.shop, 1),
        });
        let items: Vec<_> = payments.map(|payment| Item::Pay((&payment).into())).collect();
        let codes = it.world.submit(ONE, &items).into_iter().map(|receipt| receipt.code);
        let refused: Vec<_> = codes.map(|code| code == PolicyRefused).collect();
        (it.world.ledger(ONE).header().height, refused)
    };
    all(&mut it, Some(issuer));
    let rounds = [Some(500), Some(5_000), None].map(|share| {
        let canary = share.map(|share| Canary { version: 2, share });
        assert_eq!(it.release(Release { canary, ..release_of(policy, 1) }), Committed);
        let first = all(&mut it, None);
        assert_eq!(all(&mut it, None).1, first.1, "a retry does not find the other version");
        first
    });
    let counts = rounds.each_ref().map(|(_, refused)| refused.iter().filter(|it| **it).count());
    assert!((8..35).contains(&counts[0]) && (165..235).contains(&counts[1]), "{counts:?}");
    assert!(rounds[0].1.iter().zip(&rounds[1].1).all(|(few, many)| few <= many) && counts[2] == 0);
    it.finish();
    for (height, refused) in rounds {
        for ((index, account), is_refused) in (0..).zip(users.iter().copied()).zip(refused) {
            let position = Position::new(height, index).unwrap();
            let query = ComplianceQuery::Applied { account, asset: GBP, position };
            let expected = ComplianceAnswer::Applied(vec![(policy, 1 + u32::from(is_refused))]);
            assert_eq!(it.world.ledger(ONE).read_compliance(Viewer::Auditor, &query), expected);
        }
    }
}

#[test]
fn every_chain_knows_each_quota_and_the_default() {
    let mut it = Wallets::new();
    let quota = |per_second| Some(InstitutionQuota { per_second, burst: 10 });
    let mut set = |institution, quota| {
        it.change(ComplianceChange::SetQuota(QuotaChange { institution, quota }))
    };
    assert_eq!([set(None, quota(5)), set(Some(OTHER), quota(7))], [Committed; 2]);
    assert_eq!(
        [set(None, quota(0)), set(Some(InstitutionId::new(99)), quota(1))],
        [Malformed, RegistryConflict]
    );
    it.finish();
    for ledger in it.world.ledgers.values() {
        assert_eq!([BANK, OTHER].map(|id| ledger.quota_of(id)), [quota(5), quota(7)]);
    }
}
