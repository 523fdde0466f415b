//! The form of transactions and escrows, and what follows from it without any state.

use tributary_chain::merkle::TreeCommitment;
use tributary_chain::terms::{
    Escrow, Funding, PaymentTerms, ProvedPayment, Purpose, Reversal, ReversedLeg,
    TRANSACTION_LEGS_MAX, Terms, TermsSummary, TransactionError, TransactionLeg, TransactionTerms,
};
use tributary_chain::{Certificate, MerklePath};
use tributary_types::codec::{Encode, decode_exact};
use tributary_types::{
    AccountClass, AccountId, Amount, AssetId, ChainId, Hash, InstitutionId, Link, OutcomeCode,
    PaymentKind, Receipt, Reference, Slot,
};

use crate::sample::{DOCUMENT, merchant, payment_id, record, user};
use crate::signing_key;

fn other(class: AccountClass, institution: u32, slot: u16) -> AccountId {
    let (name, slot) = ("other".parse().unwrap(), Slot::new(slot).unwrap());
    AccountId::named(class, InstitutionId::new(institution), &name, slot)
}

fn leg(payer: AccountId, payee: AccountId, funding: Funding) -> TransactionLeg {
    TransactionLeg { label: "fare".parse().unwrap(), payer, payee, amount: Amount::new(5), funding }
}

/// A promotion, a fare from a hold, and a tip on credit.
pub fn ride() -> TransactionTerms {
    let legs = vec![
        leg(merchant(), user(), Funding::Balance),
        leg(user(), merchant(), Funding::Hold(payment_id(9))),
        leg(user(), merchant(), Funding::Credit),
    ];
    TransactionTerms { account: user(), legs, reversal: None }
}

pub fn reversal() -> TransactionTerms {
    let receipt = Receipt::refused(OutcomeCode::Committed, Amount::new(0));
    let path = || MerklePath { index: 1, siblings: vec![Hash::ZERO] };
    let anchor = ProvedPayment {
        record: record(1),
        receipt,
        path: path(),
        tree: TreeCommitment { root: Hash::ZERO, count: 2 },
        header: crate::golden::header(),
        descendants: Vec::new(),
        certificate: Certificate::new(Vec::new()),
    };
    let originals = [(1, None), (2, Some(Amount::new(1)))].map(|(number, refunded_before)| {
        ReversedLeg { record: record(number), receipt, path: path(), refunded_before }
    });
    let reversal = Some(Box::new(Reversal { anchor, originals: originals.into() }));
    let legs = vec![leg(merchant(), user(), Funding::Balance); 2];
    TransactionTerms { account: user(), legs, reversal }
}

pub fn terms(transaction: TransactionTerms) -> Terms {
    Terms::new(None, Purpose::Transaction(Box::new(transaction)))
}

fn originals(transaction: &mut TransactionTerms) -> &mut Vec<ReversedLeg> {
    &mut transaction.reversal.as_mut().unwrap().originals
}

#[test]
fn each_mistake_in_a_transaction_has_its_error() {
    use TransactionError as Error;
    let check = |mut it: TransactionTerms, change: &dyn Fn(&mut TransactionTerms)| {
        change(&mut it);
        it.check().err()
    };
    let (apart, foreign) = (other(AccountClass::User, 7, 43), other(AccountClass::User, 8, 42));
    let issuer = AccountId::issuer(user().institution(), AssetId::new(1), ChainId::new(1));
    let (hold, credit) = (Funding::Hold(payment_id(9)), Funding::Credit);
    assert_eq!(check(ride(), &|it| it.legs.clear()), Some(Error::Count));
    assert_eq!(check(ride(), &|it| it.legs[1].amount = Amount::new(0)), Some(Error::Leg(1)));
    assert_eq!(check(ride(), &|it| it.legs[2].payee = user()), Some(Error::Leg(2)));
    assert_eq!(check(ride(), &|it| it.legs[0].payer = issuer), Some(Error::Leg(0)));
    assert_eq!(check(ride(), &|it| it.account = merchant()), Some(Error::Account));
    assert_eq!(check(ride(), &|it| it.account = foreign), Some(Error::Account));
    assert_eq!(check(ride(), &|it| it.legs[0].payee = apart), Some(Error::TwoShards(apart)));
    assert_eq!(check(ride(), &|it| it.legs[1].payer = foreign), None);
    assert_eq!(check(ride(), &|it| it.legs[2].payer = foreign), Some(Error::TwoInstitutions(2)));
    assert_eq!(check(ride(), &|it| it.legs[0].funding = hold), Some(Error::Hold(0)));
    assert_eq!(check(reversal(), &|it| it.account = foreign), None);
    assert_eq!(check(reversal(), &|it| it.legs.truncate(1)), Some(Error::Count));
    assert_eq!(check(reversal(), &|it| it.legs[0].payee = issuer), Some(Error::Leg(0)));
    assert_eq!(check(reversal(), &|it| it.legs[0] = ride().legs[1]), Some(Error::Hold(0)));
    assert_eq!(check(reversal(), &|it| it.legs[0].funding = credit), Some(Error::MixedCredit(1)));
    let repeated = check(reversal(), &|it| originals(it)[1].record = record(1));
    assert_eq!(repeated, Some(Error::Repeated(1)));

    let mut chargeback = TransactionTerms { legs: vec![leg(user(), issuer, credit)], ..reversal() };
    originals(&mut chargeback).truncate(1);
    assert_eq!(chargeback.check(), Ok(()));
    assert_eq!(check(chargeback, &|it| it.reversal = None), Some(Error::Leg(0)));
}

#[test]
fn legs_become_linked_payments_around_the_submitted_one() {
    use PaymentKind::{Payment, Payout, Refund};
    let id = payment_id(1);
    let [legs, back] =
        [ride(), reversal()].map(|it| it.payments(id, AssetId::new(1), Reference::default()));
    let found: Vec<_> = legs.iter().map(|it| (it.id, it.kind)).collect();
    assert_eq!(found, [(id.leg(1), Payout), (id, Payment), (id.leg(2), Payment)]);
    assert_eq!((back[0].id, back[0].kind), (id, Refund));
    assert!(terms(ride()).all_legs(&legs[1]).eq([legs[1], legs[0], legs[2]]));
    assert_eq!(terms(ride()).parties(&legs[1]), (user(), user()));
    let links = [Link::PartOf, Link::ReversalIn, Link::Loan, Link::Repayment].map(|it| it(id));
    assert_eq!([ride(), reversal()].map(|it| terms(it).link(id).unwrap()), links[..2]);
    for (link, is_always_added) in links.into_iter().zip([false, false, true, true]) {
        let receipt = Receipt::refused(OutcomeCode::Committed, link.to_detail());
        assert_eq!((receipt.link(), receipt.is_added_leg(id)), (Some(link), is_always_added));
        assert!(receipt.is_added_leg(id.leg(1)));
    }
}

#[test]
fn limits_count_legs_loans_and_proofs() {
    let of = |count| TransactionTerms { legs: vec![ride().legs[1]; count], ..ride() };
    for (transaction, further) in [(ride(), 3), (reversal(), 1), (of(TRANSACTION_LEGS_MAX), 63)] {
        let list = [PaymentTerms { payment: 0, terms: terms(transaction) }];
        let (summary, bytes) = (TermsSummary::of(&list, 1), list[0].to_bytes());
        assert_eq!((summary.further_legs, summary.needed_version), (further, 9));
        assert!(bytes.len() <= summary.bytes_max);
        assert_eq!(decode_exact::<PaymentTerms>(&bytes).unwrap(), list[0]);
    }
    let long = of(TRANSACTION_LEGS_MAX + 1);
    assert_eq!(long.check(), Err(TransactionError::Count));
    assert!(decode_exact::<TransactionTerms>(&long.to_bytes()).is_err());
}

#[test]
fn a_reversal_keeps_its_content_with_another_proof() {
    let is_same = |change: fn(&mut TransactionTerms)| {
        let mut changed = reversal();
        change(&mut changed);
        terms(changed).content(&record(1)) == terms(reversal()).content(&record(1))
    };
    assert!(is_same(|it| originals(it)[0].path.index = 0));
    assert!(is_same(|it| it.reversal.as_mut().unwrap().anchor.tree.count = 3));
    assert!(!is_same(|it| originals(it)[1].record = record(3)));
    assert!(!is_same(|it| originals(it)[1].refunded_before = None));
    assert!(!is_same(|it| it.legs[1].funding = Funding::Credit));
}

#[test]
fn an_escrow_needs_its_own_keys_and_its_document() {
    let [buyer, seller, stranger] = [1, 2, 3].map(|seed| signing_key(seed).public());
    let escrow = Escrow::new(2, vec![buyer, seller], Some(DOCUMENT));
    assert!(escrow.signers.are_met_by(&[seller, stranger, buyer]));
    assert!(!escrow.signers.are_met_by(&[buyer, stranger, buyer]));
    let capture = Terms::new(None, Purpose::Capture(payment_id(1)));
    assert!(!escrow.accepts_document(&capture));
    assert!(escrow.accepts_document(&Terms::new(None, Purpose::Void(payment_id(1)))));
    let capture = Terms { document: Some(DOCUMENT), ..capture };
    assert!(escrow.accepts_document(&capture));
    assert!(Escrow { document: None, ..escrow }.accepts_document(&capture));
}
