//! The other institution leaves, and the bank pays out Bob and the café.

use tributary_chain::compliance::ComplianceChange;
use tributary_chain::operation::OpenMerchant;
use tributary_chain::policy::profile::ProfileChange;
use tributary_chain::policy::release::{Release, Scope};
use tributary_chain::policy::rule::Consequence::{self, Refuse};
use tributary_chain::policy::rule::{Conditions, FeeRate, Rule, Tested};
use tributary_chain::policy::{PolicyId, PolicyVersion};
use tributary_chain::regulator::{Measure, Order, OrderName, Regulator, SignedOrder};
use tributary_chain::signers::{KeySignature, Signers};

use super::*;

fn pass(world: &mut World, action: &AdminAction) {
    assert_eq!(world.resolve(action, &[BANK, THIRD]), Committed);
    world.relay();
}

fn release(world: &mut World, owner: Option<InstitutionId>, rules: Vec<Rule>) {
    let policy = PolicyId { owner, name: rules[0].name.to_string().parse().unwrap() };
    let release = Release { policy, scope: Scope::default(), version: Some(1), canary: None };
    let publish = ComplianceChange::Publish(PolicyVersion { policy, version: 1, rules });
    for change in [publish, ComplianceChange::Release(release)].map(Box::new) {
        match owner {
            Some(it) => {
                assert_eq!(world.act_as(HF, it, Action::ChangeCompliance(change)), Committed)
            }
            None => pass(world, &AdminAction::ChangeCompliance(change)),
        }
    }
}

fn rule(name: &str, when: Conditions, then: Consequence) -> Rule {
    Rule { name: name.parse().unwrap(), tests: Tested::Payer, when, then }
}

fn pounds() -> Conditions {
    Conditions { asset: Some(GBP), ..Conditions::default() }
}

fn merchant(name: &str) -> (AccountId, Action) {
    let name = name.parse().unwrap();
    let account = AccountId::named(AccountClass::Hf, OTHER, &name, Slot::new(5).unwrap());
    (account, Action::OpenMerchant(OpenMerchant { account, name, asset: GBP, float: float(0, 0) }))
}

fn leave(world: &mut World) {
    assert_eq!(world.resolve(&removal(OTHER, BANK), &[BANK, OTHER]), Committed);
    world.settle();
}

fn pay_out(world: &mut World, account: AccountId, minor: u128) -> OutcomeCode {
    let chain = if account.is_user() { TWO } else { HF };
    world.restart(chain);
    world.pays(BANK, chain, account, AccountId::issuer(BANK, GBP, chain), minor)
}

#[test]
fn a_leavers_own_policy_binds_every_payment_but_its_pay_out() {
    let ((mut world, [_, shop, bob]), (cafe, open)) = (customers(), merchant("cafe"));
    assert_eq!(world.act_as(HF, OTHER, open), Committed);
    world.relay();
    assert_eq!(world.pays(OTHER, TWO, bob, cafe, 50), Committed);
    let of_merchants = Rule { tests: Tested::Merchant, ..rule("merchants", pounds(), Refuse) };
    release(&mut world, Some(OTHER), vec![rule("customers", pounds(), Refuse), of_merchants]);
    leave(&mut world);
    assert_eq!([bob, cafe].map(|it| pay_out(&mut world, it, 50)), [PolicyRefused; 2]);
    resolve_version_9(&mut world, &[ONE, TWO, HF]);
    for payee in [shop, AccountId::issuer(THIRD, GBP, TWO)] {
        assert_eq!(world.pays(BANK, TWO, bob, payee, 1), PolicyRefused);
    }
    assert_eq!([bob, cafe].map(|it| pay_out(&mut world, it, 50)), [Committed; 2]);
    world.books();
}

#[test]
fn a_waiver_ends_limits_and_fees_but_no_embargo_also_on_a_chain_upgraded_later() {
    for is_late in [false, true] {
        let (mut world, [_, shop, account]) = customers();
        let tags = vec!["new".parse().unwrap()];
        let (add_tags, remove_tags) = (tags.clone(), Vec::new());
        let tag = ProfileChange { account, level: None, add_tags, remove_tags, evidence: None };
        assert_eq!(world.act_as(TWO, OTHER, Action::ChangeProfile(Box::new(tag))), Committed);
        let fee = FeeRate { merchant: shop, fixed: amount(1), rate: 0, most: None };
        let rules = vec![
            rule("day", Conditions { today_above: Some(amount(50)), ..pounds() }, Refuse),
            rule("tag", Conditions { amount_above: Some(amount(30)), tags, ..pounds() }, Refuse),
            rule("least", Conditions { amount_at_most: Some(amount(5)), ..pounds() }, Refuse),
            rule("fee", pounds(), Consequence::Fee(fee)),
        ];
        release(&mut world, None, rules);
        leave(&mut world);
        resolve_version_9(&mut world, &[if is_late { ONE } else { TWO }, HF]);
        let outcomes = [35, 3, 29, 25].map(|it| pay_out(&mut world, account, it));
        assert_eq!(outcomes, [PolicyRefused, PolicyRefused, Committed, PolicyRefused]);

        let of_member = CharterChange::WaiveLimits(THIRD).into();
        assert_eq!(world.try_proposing(BANK, &of_member), RegistryConflict);
        pass(&mut world, &CharterChange::WaiveLimits(OTHER).into());
        if is_late {
            assert_eq!(pay_out(&mut world, account, 35), PolicyRefused);
            resolve_version_9(&mut world, &[TWO]);
        }
        assert_eq!([35, 3, 25].map(|it| pay_out(&mut world, account, it)), [Committed; 3]);
        assert_eq!(world.balance(TWO, account), "7");
        assert_eq!(world.pays(BANK, TWO, account, shop, 6), PolicyRefused);
        let embargo = Conditions { payer_institutions: vec![OTHER], ..pounds() };
        release(&mut world, None, vec![rule("embargo", embargo, Refuse)]);
        assert_eq!(pay_out(&mut world, account, 7), PolicyRefused);
    }
}

#[test]
fn a_leavers_blocked_money_stays_and_is_seized_to_a_closed_or_new_merchant() {
    let (mut world, [_, _, bob]) = customers();
    let [(cafe, open_cafe), (seized, open_seized)] = ["cafe", "seized"].map(merchant);
    assert_eq!(world.act_as(HF, OTHER, open_cafe), Committed);
    let regulator = "court".parse().unwrap();
    let signers = Signers { keys: vec![key(60).public()], threshold: 1, reset_delay_ms: None };
    let court = Regulator { name: regulator, signers, institutions: vec![OTHER] };
    pass(&mut world, &AdminAction::ChangeCompliance(Box::new(ComplianceChange::Appoint(court))));
    let enforce = |world: &mut World, id: &str, measure: Measure| {
        let name = OrderName { regulator, id: id.parse().unwrap() };
        let (document, now) = (DocumentFingerprint::from_bytes([7; 32]), world.now);
        let order = Order { name, account: bob, measure, document, expires: now.plus_ms(DAY_MS) };
        let hash = order.signing_hash(&world.genesis.hash());
        let signatures = vec![KeySignature::new(&key(60), &hash)];
        world.act(TWO, Action::Enforce(Box::new(SignedOrder { order, signatures })))
    };
    let seizure = |to| Measure::Seize { amount: amount(40), to };
    assert_eq!(enforce(&mut world, "1", Measure::BlockAmount(amount(80))), Committed);
    leave(&mut world);
    assert_eq!(world.set_merchant(cafe, AccountStatus::Closed), Committed);
    world.relay();
    assert_eq!(enforce(&mut world, "2", seizure(cafe)), CreditAccountClosed);
    assert_eq!(world.act(HF, open_seized.clone()), Unauthorized);

    resolve_version_9(&mut world, &[ONE, TWO, HF]);
    let opened = [THIRD, BANK].map(|it| world.act_as(HF, it, open_seized.clone()));
    assert_eq!(opened, [Unauthorized, Committed]);
    pass(&mut world, &CharterChange::WaiveLimits(OTHER).into());
    assert_eq!(world.pays(BANK, TWO, bob, seized, 1), CreditAccountClosed);
    assert_eq!([21, 20].map(|it| pay_out(&mut world, bob, it)), [InsufficientFunds, Committed]);
    for (id, to) in [("3", cafe), ("4", seized)] {
        assert_eq!(enforce(&mut world, id, seizure(to)), Committed);
        world.settle();
        assert_eq!(pay_out(&mut world, to, 40), Committed);
    }
    world.books();
}
