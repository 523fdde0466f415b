//! A quote counts for its own exchange, under its dealer's key, within its time, and once.

use tributary_chain::quote::{DealerKey, QUOTE_MS_MAX, Quote, QuoteSide, SignedQuote};
use tributary_ledger::AdmissionError;
use tributary_types::PublicKey;

use super::desk::*;
use super::*;

fn dealer_key(accounts: &[AccountId], key: Option<PublicKey>) -> ComplianceChange {
    ComplianceChange::SetDealerKey(DealerKey { accounts: accounts.to_vec(), key })
}

#[test]
fn a_quote_pays_once_also_after_its_payer_has_moved_to_a_chain_that_is_behind() {
    let mut desk = Desk::new();
    let quotes = desk.for_bistro();
    let terms = exchanging(&quotes, None);
    let record = desk.record(&terms);
    assert_eq!(desk.send(&record, &terms).code, Committed);
    assert!(desk.send(&record, &terms).replay);
    assert_eq!(desk.pay(&quotes), QuoteUsed);
    desk.it.world.move_slots(slots(0, 0, TWO));
    assert_eq!(desk.pay(&quotes), QuoteUsed);

    // Chain two forgets the quote. By the clock of chain three, it has not ended.
    desk.it
        .world
        .ahead_ms
        .insert(TWO, QUOTE_MS + desk.it.world.genesis.parameters.id_window_back_ms + 1);
    desk.it.world.tick(TWO);
    desk.it.world.move_slots(slots(0, 0, THREE));
    assert_eq!(desk.pay(&quotes), Expired);
    assert_eq!(desk.it.has(desk.it.ann), 900);
}

#[test]
fn a_quote_ends_by_the_blocks_time_and_by_the_time_in_the_id() {
    let mut desk = Desk::new();
    let quotes = desk.for_bistro();
    let (terms, end) = (exchanging(&quotes, None), quotes[0].quote.expires);
    let ahead = Payment { id: desk.it.world.id_at(end), ..desk.record(&terms) };
    assert_eq!(desk.send(&ahead, &terms).code, QuoteExpired);
    let in_time = desk.record(&terms);
    desk.it.world.advance(QUOTE_MS);
    assert_eq!(desk.send(&in_time, &terms).code, QuoteExpired);
    let lasting =
        |ms| [desk.sign(Quote { expires: desk.it.world.now.plus_ms(ms), ..quotes[0].quote })];
    let [too_long, longest] = [QUOTE_MS_MAX + 1, QUOTE_MS_MAX].map(lasting);
    assert_eq!([desk.pay(&too_long), desk.pay(&longest)], [QuoteInvalid, Committed]);
}

#[test]
fn nothing_but_the_signed_path_is_accepted() {
    let mut desk = Desk::new();
    let (quotes, ben) = (desk.for_customer(desk.yui), desk.it.ben);
    let record = desk.record(&exchanging(&quotes, None));
    let (first, second) = (quotes[0].quote, quotes[1].quote);
    let with = |side: QuoteSide, minor| QuoteSide { amount: amount(minor), ..side };
    let unsigned =
        SignedQuote { quote: Quote { gives: with(second.gives, 201), ..second }, ..quotes[1] };
    let back_to_pounds = QuoteSide { account: dealer(OTHER, GBP), asset: GBP, ..second.gives };
    for (what, wrong) in [
        ("a changed amount", unsigned),
        ("another cluster", second.signed(&Hash::ZERO, &owner_key(22))),
        ("another dealer's key", second.signed(&desk.it.world.genesis.hash(), &owner_key(21))),
        ("another payer", desk.sign(Quote { payer: ben, ..second })),
        ("another payee", desk.sign(Quote { payee: desk.ken, ..second })),
        ("a gap", desk.sign(Quote { takes: with(second.takes, 119), ..second })),
        ("nothing given", desk.sign(Quote { gives: with(second.gives, 0), ..second })),
        ("a currency twice", desk.sign(Quote { gives: back_to_pounds, ..second })),
        (
            "no dealer",
            desk.sign(Quote {
                takes: QuoteSide { account: desk.bistro, ..second.takes },
                ..second
            }),
        ),
        ("the same quote", desk.sign(first)),
    ] {
        assert_eq!(
            desk.send(&record, &exchanging(&[quotes[0], wrong], None)).code,
            QuoteInvalid,
            "{what}"
        );
    }
    let terms = exchanging(&quotes, None);
    for other in
        [Payment { amount: amount(99), ..record }, Payment { credit: desk.it.shop, ..record }]
    {
        assert_eq!(desk.send(&other, &terms).code, QuoteInvalid);
    }
    assert_eq!(desk.send(&record, &exchanging(&[], None)).code, QuoteInvalid);
    assert_eq!(desk.it.world.send_as(OTHER, ONE, &record, &terms).code, Unauthorized);
    assert_eq!(desk.it.world.send(TWO, &record, &terms).code, Moved);
    assert_eq!(desk.it.world.send(HF, &record, &terms).code, WrongChain);
    assert_eq!(desk.send(&record, &terms).code, Committed);
}

#[test]
fn an_owner_must_sign_its_exchange() {
    let mut desk = Desk::new();
    let eve = desk.it.world.open_owned("eve", ONE, 1_000, Some(owner_key(1).public()));
    let quotes = desk.path(eve, desk.bistro, &[(100, GBP), (120, EUR)]);
    assert_eq!(desk.pay(&quotes), OwnerSignatureMissing);
}

#[test]
fn one_key_pays_once_whatever_its_quotes_and_dealers() {
    let mut desk = Desk::new();
    let keyed = |quotes: &[SignedQuote]| {
        Some(Terms {
            key: Some(CallerKey::new("order", DAY_MS)),
            ..exchanging(quotes, None).unwrap()
        })
    };
    let expired = desk.for_bistro();
    desk.it.world.advance(QUOTE_MS);
    let [second, third] = [(); 2].map(|()| desk.for_bistro());
    let codes = [&expired, &second, &third].map(|it| desk.pay_with(&keyed(it)).code);
    assert_eq!(codes, [QuoteExpired, Committed, KeyReused]);
    assert!(desk.pay_with(&keyed(&second)).replay);

    // A merchant's record names its dealer, so another dealer must not make another key.
    let payout = desk.path(desk.bistro, desk.yui, &[(10, EUR), (15, JPY)]);
    assert_eq!(desk.pay_with(&keyed(&payout)).code, Committed);
    let quote = Quote {
        gives: QuoteSide { account: dealer(OTHER, GBP), ..payout[0].quote.gives },
        ..payout[0].quote
    };
    let elsewhere = [desk.sign(quote)];
    assert_eq!(desk.pay_with(&keyed(&elsewhere)).code, KeyReused);
}

#[test]
fn a_key_counts_until_its_institution_revokes_it_also_on_a_new_chain() {
    let mut desk = Desk::new();
    desk.it.world.order(adding(NEW));
    desk.it.world.start(NEW);
    desk.it.world.relay();
    desk.it.world.move_slots(slots(0, 0, NEW));
    desk.it.world.settle();
    let [first, second] = [(); 2].map(|()| desk.for_bistro());
    assert_eq!(desk.pay(&first), Committed);
    let revocation = dealer_key(&[dealer(BANK, EUR)], None);
    assert_eq!(desk.it.change_as(OTHER, revocation.clone()), Unauthorized);
    assert_eq!(desk.it.change(revocation), Committed);
    assert_eq!(desk.pay(&second), QuoteInvalid);
}

#[test]
fn dealers_begin_with_an_order_of_the_operator_and_have_only_own_merchants() {
    let mut it = Wallets::new();
    let key = Some(owner_key(1).public());
    assert_eq!(it.change(dealer_key(&[it.cafe], key)), Unauthorized);
    assert_eq!(it.change_as(OTHER, dealer_key(&[], None)), Unauthorized);
    assert_eq!(it.change(dealer_key(&[], None)), Committed);
    assert_eq!(it.change(dealer_key(&[it.cafe], key)), Committed);
    for accounts in [&[it.cafe, it.shop][..], &[it.ann], &[it.shop; 65]] {
        assert_eq!(it.change(dealer_key(accounts, key)), Malformed);
    }
    assert_eq!(it.change(dealer_key(&[it.shop], Some(PublicKey::from_bytes([0; 32])))), WeakKey);
    let hundreds = Vec::from_iter((0..257).map(|number| it.world.merchant(&format!("m{number}"))));
    let codes =
        Vec::from_iter(hundreds.chunks(64).map(|accounts| it.change(dealer_key(accounts, key))));
    assert_eq!(codes, [Committed, Committed, Committed, Committed, LimitReached]);
    it.finish();
}

#[test]
fn older_rules_admit_no_exchange() {
    let (mut desk, mut old) = (Desk::new(), Wallets::new());
    let terms = exchanging(&desk.for_bistro(), None);
    let record = desk.record(&terms);
    let mut batch = Batch::empty(ONE, BANK);
    batch.payments.push((&record).into());
    batch.terms.push(PaymentTerms { payment: 0, terms: terms.clone().unwrap() });
    let batch = batch.signed(&old.world.genesis.hash(), &institution_key(BANK));
    assert_eq!(old.world.ledger(ONE).admit_batch(&batch), Err(AdmissionError::NoExchanges));
    assert_eq!(old.world.send(ONE, &record, &terms).code, Malformed);
}
