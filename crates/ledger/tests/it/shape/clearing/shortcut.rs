//! A chain without policies takes a shortcut for payments to merchants. A policy that never
//! applies sends the same payments down the general path.

use tributary_chain::AccountStatus::{Frozen, Open};
use tributary_chain::compliance::ComplianceChange;
use tributary_chain::policy::release::{Release, Scope};
use tributary_chain::policy::rule::{Conditions, Consequence, Rule, Tested};
use tributary_chain::policy::{PolicyId, PolicyVersion};

use super::*;
use crate::harness::{EUR, owner_key};
use crate::model::Random;

#[test]
fn the_shortcut_decides_and_books_as_the_general_path() {
    let mut codes = Vec::new();
    for seed in 1..=3 {
        let (shortcut, general) = (run(seed, false), run(seed, true));
        assert_eq!(shortcut, general, "seed {seed}");
        codes.extend(shortcut.0.iter().map(|it| it.code));
    }
    for code in
        [Committed, DebitAccountFrozen, OwnerSignatureMissing, InsufficientFunds, NoHeadroom]
    {
        assert!(codes.contains(&code), "{code}");
    }
}

/// Returns all receipts, and the final accounts and clearing positions.
fn run(seed: u64, has_policy: bool) -> (Vec<Receipt>, impl PartialEq + std::fmt::Debug) {
    let (mut it, mut random) = (Banks::with_cover(1_000), Random(seed));
    let name = "no-euros".parse().unwrap();
    let policy = PolicyId { owner: None, name: "limits".parse().unwrap() };
    let when = Conditions { asset: Some(EUR), ..Conditions::default() };
    let rules = vec![Rule { name, tests: Tested::Payer, when, then: Consequence::Refuse }];
    let release = |version| {
        ComplianceChange::Release(Release {
            policy,
            scope: Scope::default(),
            version,
            canary: None,
        })
    };
    let publish = |version| {
        ComplianceChange::Publish(PolicyVersion { policy, version, rules: rules.clone() })
    };
    // Both runs make as many blocks, so that the positions in their receipts are equal.
    for change in [publish(1), publish(2), release(Some(1)), release(has_policy.then_some(2))] {
        assert_eq!(it.world.act(HF, Action::ChangeCompliance(Box::new(change))), Committed);
    }
    let payees = [it.cafe, it.world.open_merchant("shop", float(0, 0)), it.world.merchant("none")];
    let owned = it.world.open_owned("owned", ONE, 100, Some(owner_key(1).public()));
    let payers = [it.ann, it.world.open("poor", ONE, 500), owned, it.world.user("none", ONE)];
    let hold = it.payment(payers[1], payees[1], 300);
    assert_eq!(it.send(ONE, &hold, &holding()), Held);
    let mut receipts = Vec::new();
    for _ in 0..20 {
        it.world.set_account(ONE, random.pick(&payers), random.pick(&[Open, Open, Frozen]));
        let items = [(); 16].map(|()| {
            let (from, to) = (random.pick(&payers), random.pick(&payees));
            Item::Pay((&it.payment(from, to, random.pick(&[1, 30, 250, 2_000]))).into())
        });
        receipts.extend(it.world.submit(ONE, &items));
        it.world.settle();
    }
    let balances = payers.map(|payer| it.world.ledger(ONE).account(&payer));
    let settled = [payees[0], payees[1]].map(|payee| it.world.available(payee));
    (receipts, (balances, settled, [it.on(ONE, BANK), it.on(ONE, OTHER)]))
}
