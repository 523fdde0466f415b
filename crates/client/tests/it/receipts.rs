//! Refusals that are not final, and the client's own check of a router that lies.

use tributary_chain::certificate::Vote;
use tributary_chain::{Batch, Body, Certificate, Header};
use tributary_client::{
    AccountStatus, Amount, BlockHeight, ChainId, Funding, Genesis, ItemError, OnNoHeadroom,
    OperationError, Outcome, OutcomeCode, PayError, Payment, Position, Receipt, Request,
    TransactionLeg, status_change,
};
use tributary_ledger::outcome::{BlockOutcomes, receipts_root};
use tributary_ledger::proof::{BlockProof, OutcomeProof};
use tributary_wire::query::{AnswerValue, Query};
use tributary_wire::receipts::NotFinal;
use tributary_wire::router::{RouterError, RouterReply, RouterRequest};

use crate::router::{
    HF_CHAIN, INSTITUTION, Setup, USER_CHAINS, answer, committed, prove_routes, validator_key,
};
use crate::submit::draft;

const CHAIN: ChainId = USER_CHAINS[0];

fn receipt(code: OutcomeCode) -> Receipt {
    Receipt::refused(code, Amount::ZERO)
}

fn not_final(code: OutcomeCode) -> Result<Outcome, RouterError> {
    let outcome = Outcome { receipt: receipt(code), ..committed()? };
    Err(RouterError::NotFinal(Box::new(NotFinal::Receipt(outcome))))
}

/// A router that reports `told` from index 0 of block 1 on. That block has `executed`, and the
/// validator of `signer` has signed it.
fn script(
    genesis: &Genesis,
    executed: &[(Payment, Receipt)],
    signer: ChainId,
    told: Vec<Receipt>,
) -> impl FnMut(&RouterRequest) -> Option<RouterReply> + use<> {
    let payments = executed.iter().map(|it| (&it.0).into()).collect();
    let body = Body {
        batches: vec![Batch { payments, ..Batch::empty(CHAIN, INSTITUTION) }],
        ..Body::default()
    };
    let outcomes =
        BlockOutcomes { receipts: executed.iter().map(|it| it.1).collect(), late: vec![] };
    let header = Header {
        chain: CHAIN,
        validator_set: genesis.validator_set(CHAIN).unwrap().hash(),
        receipts_root: receipts_root(&outcomes.commitment(&body)),
        ..prove_routes(genesis, genesis.routes.clone(), HF_CHAIN).header
    };
    let vote = Vote::sign(0, &validator_key(signer), &header.hash(&genesis.hash()));
    move |request| {
        let RouterRequest::Query { query, .. } = request else {
            let at = |index| Position::new(BlockHeight::new(1), index).unwrap();
            let outcome =
                |(index, receipt)| Ok(Outcome { chain: CHAIN, position: at(index), receipt });
            return Some(RouterReply::Outcomes((0..).zip(told.clone()).map(outcome).collect()));
        };
        let (header, descendants, certificate) =
            (header.clone(), vec![], Certificate::new(vec![vote]));
        let value = match query {
            Query::ReceiptPath { count, .. } => {
                AnswerValue::ReceiptPath(outcomes.tree(&body).range_path(0..*count as usize)?)
            }
            Query::ProveBlock(_) => AnswerValue::BlockProof(Some(Box::new(BlockProof {
                header,
                descendants,
                certificate,
                shape: None,
            }))),
            Query::Refunded(..) => AnswerValue::Refunded(None),
            Query::Outcome(_) => AnswerValue::Payment(None),
            _ => {
                let proof =
                    OutcomeProof::from_block(header, descendants, certificate, &body, &outcomes, 1);
                AnswerValue::OutcomeProof(proof.map(Box::new))
            }
        };
        answer(CHAIN, 1, value)
    }
}

#[tokio::test]
async fn with_own_checks_only_a_certified_receipt_counts() {
    let (setup, own) = (Setup::new(), *draft(0).payment());
    let other = Payment { amount: Amount::new(2), ..own };
    let (paid, unpaid) = (receipt(OutcomeCode::Committed), receipt(OutcomeCode::InsufficientFunds));
    let replay = Receipt::repeating(OutcomeCode::Committed, Position::NONE);
    let cases: [(&[_], _, _, _); 8] = [
        (&[(own, paid)], CHAIN, paid, "paid"),
        (&[(own, unpaid)], CHAIN, unpaid, "refused"),
        (&[(own, replay), (own, paid)], CHAIN, replay, "paid"),
        (&[(own, unpaid)], CHAIN, paid, "unknown"),
        (&[(own, paid)], CHAIN, unpaid, "unknown"),
        (&[(other, paid)], CHAIN, paid, "unknown"),
        (&[(own, paid)], HF_CHAIN, paid, "unknown"),
        (&[(own, replay), (other, paid)], CHAIN, replay, "unknown"),
    ];
    for (executed, signer, told, expected) in cases {
        let (listener, _) = setup.router(script(&setup.genesis, executed, signer, vec![told]));
        let result = setup.client(&[&listener]).await.with_own_checks().send(own).await;
        let status = result.as_ref().map_or_else(PayError::status, |done| done.status());
        assert_eq!(status.as_str(), expected, "{executed:?}: {result:?}");
    }
}

#[tokio::test]
async fn the_receipts_of_one_batch_share_a_proof() {
    let (setup, paid) = (Setup::new(), receipt(OutcomeCode::Committed));
    let drafts: Vec<_> = (0..50).map(draft).collect();
    let executed: Vec<_> = drafts.iter().map(|it| (*it.payment(), paid)).collect();
    let (listener, router) = setup.router(script(&setup.genesis, &executed, CHAIN, vec![paid; 50]));
    let results = setup.client(&[&listener]).await.with_own_checks().submit(&drafts).await;
    assert!(results.iter().all(Result::is_ok));
    assert_eq!(router.asked().len(), 3);
}

#[tokio::test]
async fn a_refusal_that_is_not_final_ends_the_call_at_once_as_unknown() {
    let batch = Err(RouterError::NotFinal(Box::new(NotFinal::Batch("no such key".to_owned()))));
    let codes = [OutcomeCode::Unauthorized, OutcomeCode::Malformed, OutcomeCode::NoHeadroom]
        .map(|it| (not_final(it), it.reason()));
    for (told, cause) in codes.into_iter().chain([(batch, "no such key")]) {
        let expected = told.clone().err();
        let setup = Setup::new();
        let (listener, router) =
            setup.router(move |_| Some(RouterReply::Outcomes(vec![told.clone()])));
        let client = setup.client(&[&listener]).await.on_no_headroom(OnNoHeadroom::Return);
        let failure = client.submit_with_causes(&[draft(0)]).await.remove(0).unwrap_err();
        assert!(matches!(failure.error, ItemError::Unanswered { may_have_executed: true, .. }));
        let freeze = status_change(draft(0).payment().debit, AccountStatus::Frozen);
        let error = client.admin().apply(freeze).await.unwrap_err();
        assert!(matches!(error, OperationError::NotFinal { code, .. } if code == failure.code()));
        assert_eq!(failure.passing_cause.map(RouterError::NotFinal), expected);
        let sent = client.send(draft(0)).await;
        assert!(matches!(sent, Err(PayError::Unknown { reason, .. }) if reason.contains(cause)));
        assert_eq!(router.asked().len(), 3);
    }
}

#[tokio::test]
async fn only_an_answer_for_the_payment_replaces_its_temporary_refusal() {
    use OutcomeCode::{ApprovalMissing, Committed, KeyReused, RegistryConflict, TooManyKeys};
    for code in [RegistryConflict, Committed, KeyReused, TooManyKeys] {
        let second = committed().map(|it| Outcome { receipt: receipt(code), ..it });
        let (setup, mut told) = (Setup::new(), vec![second, not_final(ApprovalMissing)]);
        let (listener, router) =
            setup.router(move |_| Some(RouterReply::Outcomes(vec![told.pop()?])));
        let result = setup.client(&[&listener]).await.submit_final(&draft(0).into()).await;
        let expected = if code == TooManyKeys { Err(Some(ApprovalMissing)) } else { Ok(code) };
        assert_eq!(result.map(|it| it.receipt.code).map_err(|it| it.code()), expected);
        assert!(matches!(&router.asked()[..], [_, RouterRequest::PayWithTerms { terms, .. }]
            if terms.0[0].terms.only_cancel()));
    }
}

/// Only the second submission names no merchant. The one with the number `funded` commits.
async fn send_with_low_float(
    funded: Option<usize>,
    cancelled: OutcomeCode,
) -> Result<(), PayError> {
    let Payment { debit: payee, credit: payer, amount, asset, .. } = *draft(0).payment();
    let (label, funding) = ("promotion".parse().unwrap(), Funding::Balance);
    let request = Request::transaction(
        payee,
        asset,
        vec![TransactionLeg { label, payer, payee, amount, funding }],
    );
    let (setup, mut count) = (Setup::new(), 0);
    let (listener, _) = setup.router(move |request| {
        let RouterRequest::PayWithTerms { terms, .. } = request else { panic!("{request:?}") };
        count += 1;
        let (code, detail) = match terms.0[0].terms.cancellation {
            Some(cause) => (cancelled, u128::from(cause)),
            None if funded == Some(count) => (OutcomeCode::Committed, 0),
            None => (OutcomeCode::FloatTooLow, if count == 2 { 0 } else { payer.get() }),
        };
        let receipt = Receipt::refused(code, Amount::new(detail));
        Some(RouterReply::Outcomes(vec![committed().map(|it| Outcome { receipt, ..it })]))
    });
    setup.client(&[&listener]).await.send(request.unwrap()).await.map(drop)
}

#[tokio::test]
async fn a_transaction_waits_for_a_float_and_is_cancelled_if_its_merchant_stays_short() {
    let (funded, short, paid_meanwhile) = tokio::join!(
        send_with_low_float(Some(3), OutcomeCode::RegistryConflict),
        send_with_low_float(None, OutcomeCode::RegistryConflict),
        send_with_low_float(None, OutcomeCode::Committed),
    );
    assert_eq!((funded, paid_meanwhile), (Ok(()), Ok(())));
    let Err(PayError::Refused { reason, .. }) = short else { panic!("{short:?}") };
    assert!(reason.ends_with("lacks money or credit; no leg has moved"), "{reason}");
}

#[tokio::test]
async fn headroom_and_a_late_clock_are_still_waited_for() {
    let mut told =
        vec![committed(), not_final(OutcomeCode::FromFuture), not_final(OutcomeCode::NoHeadroom)];
    let setup = Setup::new();
    let (listener, _) = setup.router(move |_| Some(RouterReply::Outcomes(vec![told.pop()?])));
    assert!(setup.client(&[&listener]).await.send(draft(0)).await.is_ok());
}

#[tokio::test]
async fn a_refund_takes_a_committed_payment_of_its_customer_from_the_proof() {
    let (setup, own) = (Setup::new(), *draft(0).payment());
    let other = Payment { debit: draft(1).payment().debit, ..own };
    for (proved, code, is_refundable) in [
        (own, OutcomeCode::Committed, true),
        (own, OutcomeCode::Held, false),
        (other, OutcomeCode::Committed, false),
    ] {
        let executed = [(proved, receipt(code)); 2];
        let (listener, router) = setup.router(script(&setup.genesis, &executed, CHAIN, vec![]));
        let client = setup.client(&[&listener]).await;
        let found = client.refundable_without_sum(own.id, Some(own.debit)).await;
        assert_eq!(found.as_ref().ok().map(|it| it.payment), is_refundable.then_some(own));
        let reads = if is_refundable { 1 } else { 2 };
        assert_eq!(router.asked().len(), reads);
        assert_eq!(client.refundable(own.id, Some(own.debit)).await, found);
        assert_eq!(router.asked().len(), 2 * reads + 1);
    }
}
