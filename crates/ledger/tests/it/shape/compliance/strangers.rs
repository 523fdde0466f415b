//! What a transaction must not tell another institution, or do to its payments.

use tributary_chain::terms::{Funding, TransactionLeg, TransactionTerms};

use super::*;

fn upgraded() -> Wallets {
    let mut it = Wallets::new();
    it.world.chains().into_iter().for_each(|chain| it.world.upgrade(chain, 9));
    it.world.relay();
    it
}

fn transaction(account: AccountId, legs: &[(&Payment, Funding)]) -> Option<Terms> {
    let legs = legs.iter().map(|&(it, funding)| TransactionLeg {
        label: "leg".parse().unwrap(),
        payer: it.debit,
        payee: it.credit,
        amount: it.amount,
        funding,
    });
    let whole = TransactionTerms { account, legs: legs.collect(), reversal: None };
    terms(Purpose::Transaction(Box::new(whole)))
}

#[test]
fn a_refusal_names_a_rule_only_if_the_readers_of_its_record_may_know_it() {
    let mut it = upgraded();
    it.enact(of_cluster("limits"), vec![refusing(Tested::Merchant, pounds())]);
    for (merchant, is_named) in [(it.shop, true), (it.cafe, false)] {
        let [held, fare] = [(); 2].map(|()| it.payment(it.ann, merchant, 100));
        assert_eq!(it.send(&held, &holding()).code, Held);
        let bonus = it.payment(merchant, it.ann, 5);
        let legs = [(&fare, Funding::Hold(held.id)), (&bonus, Funding::Balance)];
        let terms = transaction(it.ann, &legs);
        let receipt = it.world.send_as(merchant.institution(), ONE, &fare, &terms);
        assert_eq!((receipt.code, rule_in(receipt).is_some()), (PolicyRefused, is_named));
    }
}

#[test]
fn a_stranger_cannot_cancel_a_payment_as_a_part_of_its_own_transaction() {
    let mut it = upgraded();
    let (payment, own) = (it.payment(it.ann, it.shop, 100), it.payment(it.cafe, it.shop, 1));
    let legs = [(&own, Funding::Balance), (&payment, Funding::Hold(own.id))];
    for (chain, terms, code) in [
        (HF, transaction(it.cafe, &legs[..1]), Malformed),
        (ONE, transaction(it.ann, &legs), Unauthorized),
    ] {
        let terms = terms.map(|terms| Terms { cancellation: Some(0), ..terms });
        assert_eq!(it.world.send_as(OTHER, chain, &payment, &terms).code, code);
    }
    assert_eq!(it.send(&payment, &None).code, Committed);
}
