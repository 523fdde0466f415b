//! A bank sends back what the successor has paid out of a leaver's account.

use tributary_chain::AccountStatus::{Closed, Open};
use tributary_chain::compliance::ComplianceChange;
use tributary_chain::membership::Departure;
use tributary_chain::operation::SetStatus;
use tributary_chain::policy::release::{Release, Scope};
use tributary_chain::policy::rule::{Conditions, Consequence, Rule, Tested};
use tributary_chain::policy::{PolicyId, PolicyVersion};

use super::*;

/// Forbids the payments of this institution's merchants, and so its issues to others.
fn embargo(world: &mut World, payer: InstitutionId) {
    let policy = PolicyId { owner: None, name: "embargo".parse().unwrap() };
    let when = Conditions { payer_institutions: vec![payer], ..Conditions::default() };
    let (name, then) = ("all".parse().unwrap(), Consequence::Refuse);
    let rules = vec![Rule { name, tests: Tested::Merchant, when, then }];
    let release = Release { policy, scope: Scope::default(), version: Some(1), canary: None };
    let publish = ComplianceChange::Publish(PolicyVersion { policy, version: 1, rules });
    for change in [publish, ComplianceChange::Release(release)] {
        assert_eq!(world.act(HF, Action::ChangeCompliance(Box::new(change))), Committed);
    }
}

#[test]
fn only_a_leavers_account_gets_a_redeem_back_from_another_institution() {
    for (embargoed, codes, paid_again) in [
        (OTHER, [Committed, RefundExceedsPayment], Committed),
        (THIRD, [PolicyRefused; 2], DebitAccountClosed),
    ] {
        let mut world = World::consortium();
        world.chains().into_iter().for_each(|chain| world.upgrade(chain, 9));
        embargo(&mut world, embargoed);
        world.adopt();
        let ann = world.open("ann", ONE, 100);
        let [own, paid_out] = [BANK, THIRD].map(|to| {
            let issuer = AccountId::issuer(to, GBP, ONE);
            let redeem = world.payment(PaymentKind::Redeem, ann, issuer, 50);
            assert_eq!(world.send(ONE, &redeem, &None).code, Committed);
            (redeem, refund_of_last(&world, ONE))
        });
        let bounce = |world: &mut World, (redeem, proof): &(Payment, Option<Terms>)| {
            let issue = return_of(world, redeem);
            world.send_as(THIRD, ONE, &issue, proof).code
        };
        assert_eq!(bounce(&mut world, &paid_out), NotRefundable);
        assert_eq!(world.set_account(ONE, ann, Closed), Committed);
        let name = keys_of(BANK).member.name;
        let remove = CharterChange::Remove(Departure { institution: BANK, name, successor: THIRD });
        assert_eq!(world.resolve(&remove.into(), &[BANK, THIRD]), Committed);
        world.settle();

        assert_eq!(bounce(&mut world, &own), Unauthorized);
        assert_eq!([(); 2].map(|()| bounce(&mut world, &paid_out)), codes);
        let reopen = Action::SetAccountStatus(SetStatus { account: ann, status: Open });
        assert_eq!(world.act_as(ONE, THIRD, reopen) == Committed, paid_again == Committed);
        let again = Payment { id: world.id(), ..paid_out.0 };
        assert_eq!(world.send_as(THIRD, ONE, &again, &None).code, paid_again);
        world.books();
    }
}
