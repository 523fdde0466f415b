//! A router that forwards a batch cannot change it.

use proptest::prelude::*;
use proptest::sample::Index;
use tributary_chain::batch::{BATCH_OPERATIONS_MAX, BATCH_PAYMENTS_MAX, OwnerSignature};
use tributary_chain::terms::{CallerKey, PaymentTerms, Purpose, Terms, TermsOfAll};
use tributary_chain::{Batch, Body, SealedBatch};
use tributary_types::codec::{DecodeError, Encode, decode_exact};
use tributary_types::{ChainId, Domain, InstitutionId};

use crate::{cluster, sample, signing_key};

const KEY: u8 = 40;

fn signed(owners: &[u32]) -> Batch {
    let signature = signing_key(41).sign(&Domain::Payment.hash(b"a payment"));
    let owner = |payment: &u32| OwnerSignature { payment: *payment, signature };
    Batch::sign(
        &cluster(),
        ChainId::new(1),
        InstitutionId::new(7),
        &signing_key(KEY),
        sample::operations(),
        vec![sample::record(1), sample::record(2), sample::record(3)],
        owners.iter().map(owner).collect(),
    )
}

#[test]
fn a_signature_is_valid_only_in_its_cluster() {
    assert!(signed(&[0, 2]).is_signed(&cluster()));
    assert!(!signed(&[0, 2]).is_signed(&Domain::Genesis.hash(b"another cluster")));
}

#[test]
fn the_bytes_before_the_signature_are_signed() {
    for owners in [&[][..], &[0, 2]] {
        let batch = signed(owners);
        let bytes = batch.to_bytes();
        let unsigned = &bytes[..bytes.len() - batch.signature.to_bytes().len()];
        let hash = Domain::Batch.hash_parts(&[cluster().as_bytes(), unsigned]);
        assert_eq!(batch.signing_hash(&cluster()), hash);
    }
}

#[test]
fn a_batch_cannot_be_moved_to_another_chain_institution_or_key() {
    let check = |change: fn(&mut Batch)| {
        let mut changed = signed(&[0]);
        change(&mut changed);
        assert!(!changed.is_signed(&cluster()));
    };
    check(|batch| batch.chain = ChainId::new(2));
    check(|batch| batch.institution = InstitutionId::new(8));
    check(|batch| batch.key = signing_key(KEY + 1).public());
    check(|batch| batch.payments.swap(0, 1));
    check(|batch| batch.payments.truncate(2));
    check(|batch| batch.payments.push(batch.payments[0]));
    check(|batch| batch.operations.clear());
    check(|batch| batch.owner_signatures.clear());
    check(|batch| batch.terms.push(PaymentTerms { payment: 0, terms: Terms::default() }));
    check(|batch| batch.owner_signatures[0].payment = 1);
}

proptest! {
    #[test]
    fn any_changed_byte_is_refused(at in any::<Index>(), flip in 1..=255_u8) {
        let mut bytes = signed(&[0, 2]).to_bytes();
        let index = at.index(bytes.len());
        bytes[index] ^= flip;
        if let Ok(changed) = decode_exact::<Batch>(&bytes) {
            prop_assert!(!changed.is_signed(&cluster()));
        }
    }
}

#[test]
fn a_sealed_batch_keeps_its_bytes_and_knows_its_chain() {
    for owners in [&[][..], &[0, 2]] {
        let batch = signed(owners);
        let sealed: SealedBatch = decode_exact(&batch.to_bytes()).unwrap();
        assert_eq!(sealed, SealedBatch::from(&batch));
        assert_eq!((sealed.chain(), sealed.outcome_count()), (batch.chain, batch.outcome_count()));
        assert_eq!(decode_exact::<Batch>(&sealed.to_bytes()), Ok(batch));
    }
}

#[test]
fn owner_signatures_are_found_by_payment() {
    let batch = signed(&[0, 2]);
    let found = [0, 1, 2, 3].map(|index| batch.owner_signature(index).is_some());
    assert_eq!(found, [true, false, true, false]);
    assert_eq!(batch.outcome_count(), batch.operations.len() + 3);
}

#[test]
fn owner_signatures_out_of_order_duplicate_or_without_a_payment_are_refused() {
    let check = |owners: &[u32], ok: bool| {
        assert_eq!(decode_exact::<Batch>(&signed(owners).to_bytes()).is_ok(), ok, "{owners:?}");
    };
    check(&[], true);
    check(&[0, 1, 2], true);
    check(&[1, 0], false);
    check(&[1, 1], false);
    check(&[3], false);
    check(&[u32::MAX], false);
}

#[test]
fn more_payments_or_operations_than_the_limit_are_refused_before_decoding() {
    let mut head = signed(&[]);
    head.operations.clear();
    head.payments.clear();
    let bytes = head.to_bytes();
    let operations_at = 2 + 4 + 32;
    let payments_at = operations_at + 4;
    let check = |at: usize, limit: usize, what: &'static str| {
        let found = limit + 1;
        let mut bytes = bytes.clone();
        bytes[at..at + 4].copy_from_slice(&u32::try_from(found).unwrap().to_le_bytes());
        let refused = DecodeError::TooMany { what, found, limit };
        assert_eq!(decode_exact::<Batch>(&bytes), Err(refused.clone()));
        assert_eq!(decode_exact::<SealedBatch>(&bytes), Err(refused));
    };
    check(operations_at, BATCH_OPERATIONS_MAX, "operations");
    check(payments_at, BATCH_PAYMENTS_MAX, "payments");
    check(payments_at + 4, BATCH_PAYMENTS_MAX, "owner signatures");
}

fn keyed(count: usize) -> Batch {
    let key = CallerKey::new("order", 5);
    let keys = (0..).zip([key, key.with_alias("other")].into_iter().cycle()).take(count);
    let terms = keys.map(|(payment, key)| PaymentTerms {
        payment,
        terms: Terms::new(Some(key), Purpose::Plain),
    });
    Batch {
        operations: vec![],
        payments: vec![sample::record(1); count],
        terms: terms.collect(),
        ..signed(&[])
    }
}

#[test]
fn no_buffer_of_a_keyed_batch_grows() {
    let batch = keyed(BATCH_PAYMENTS_MAX - 1);
    let bytes = batch.to_bytes();
    assert_eq!(bytes.capacity(), batch.bytes_estimate());
    let decoded: Batch = decode_exact(&bytes).unwrap();
    assert_eq!((decoded.terms.capacity(), &decoded), (batch.terms.len(), &batch));
    let owned = batch.terms.to_bytes();
    assert!(owned.capacity() < 2 * owned.len());
    assert_eq!(TermsOfAll(batch.terms.iter().map(|it| &it.terms).collect()).to_bytes(), owned);
}

#[test]
fn a_list_of_keys_decodes_like_single_terms_whichever_byte_changes() {
    let bytes = keyed(3).terms.to_bytes();
    for (place, value) in
        (0..bytes.len()).flat_map(|place| (0..=u8::MAX).map(move |it| (place, it)))
    {
        let mut changed = bytes.clone();
        changed[place] = value;
        for input in [&changed[..], &changed[..=place]] {
            let list = decode_exact::<Vec<PaymentTerms>>(input);
            let pairs = list.map(|all| all.into_iter().map(|it| (it.payment, it.terms)).collect());
            assert_eq!(pairs, decode_exact::<Vec<(u32, Terms)>>(input));
        }
    }
}

#[test]
fn a_body_without_attachments_keeps_everything_else() {
    let body = |batches| Body { clocks: vec![], deliveries: vec![], batches, step: None };
    let mut batch = keyed(4);
    batch.terms[2].terms.purpose = Purpose::Hold { duration_ms: 1 };
    let bytes = body(vec![batch.clone(), signed(&[])]).to_bytes();
    batch.terms.clear();
    assert_eq!(Body::decode_without_attachments(&bytes), Ok(body(vec![batch, signed(&[])])));
}
