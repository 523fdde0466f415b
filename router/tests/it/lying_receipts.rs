//! Whatever the proposer replies, a front-end learns what the ledger has done.

use std::sync::Arc;

use tributary_chain::certificate::Vote;
use tributary_chain::{Batch, Body, Header, SealedBatch, ValidatorSet};
use tributary_ledger::outcome::{BlockOutcomes, receipts_root};
use tributary_router::ProofSettings;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountId, Amount, BlockHeight, OutcomeCode, PaymentId, PaymentKind, PaymentRecord, Receipt,
    SigningKey, TimeMs,
};
use tributary_wire::Canonical;
use tributary_wire::node::{NodeError, NodeReply, Submitted};
use tributary_wire::receipts::ProvedReceipts;
use tributary_wire::router::{RouterError, RouterReply, RouterRequest};
use tributary_wire::witness::EngineStage;

use crate::lying_nodes::{Chain, Cluster, Lie, bank_key};
use crate::setup::{CHAIN, INSTITUTION, eventually, payment, validator_key};

const PAID: Receipt = Receipt::refused(OutcomeCode::Committed, Amount::ZERO);
const INVENTED_HEIGHT: BlockHeight = BlockHeight::new(1_000);

const LIES: &[(&str, Lie)] = &[
    ("silence", |_, _| None),
    ("executes and keeps silent", |chain, batch| {
        chain.execute(batch);
        None
    }),
    ("refused", |_, _| error(NodeError::Refused("no".repeat(100_000)))),
    ("forbidden", |_, _| error(NodeError::Forbidden("router".to_owned()))),
    ("overloaded", |_, _| error(NodeError::Overloaded { retry_after_ms: u64::MAX })),
    ("not the leader", |_, _| error(NodeError::NotLeader { chain: CHAIN, leader: Some(9) })),
    ("unknown chain", |_, _| error(NodeError::UnknownChain(CHAIN))),
    ("not compared", |_, _| error(NodeError::NotCompared)),
    ("no proof", |_, batch| {
        let (height, receipts) = (INVENTED_HEIGHT, vec![PAID; batch.outcome_count()]);
        Some(NodeReply::Submitted(Submitted { chain: CHAIN, height, first_index: 0, receipts }))
    }),
    ("other receipts", |chain, batch| {
        proved(ProvedReceipts { receipts: vec![PAID; 2], ..chain.execute(batch) })
    }),
    ("another position", |chain, batch| {
        proved(ProvedReceipts { first_index: 2, ..chain.execute(batch) })
    }),
    ("only its own signature", |chain, batch| proved(invented(chain, batch, &[0]))),
    ("one signature thrice", |chain, batch| proved(invented(chain, batch, &[0, 0, 0]))),
    ("a spoiled signature", |chain, batch| {
        let signature = bank_key().sign(&chain.cluster);
        proved(chain.execute(Batch { signature, ..batch }))
    }),
    ("a copy with its own key", |chain, batch| {
        let copy = batch.signed(&chain.cluster, &validator_key(CHAIN, 0));
        proved(chain.execute(copy))
    }),
    ("the keys of former validators", |chain, batch| {
        let mut proof = invented(chain, batch, &[]);
        proof.block.header.validator_set = former_set().hash();
        let hash = proof.block.header.hash(&chain.cluster);
        proof.block.certificate.votes.push(Vote::sign(0, &validator_key(CHAIN, 9), &hash));
        proved(proof)
    }),
];

fn error(error: NodeError) -> Option<NodeReply> {
    Some(NodeReply::Error(error))
}

fn proved(proof: ProvedReceipts) -> Option<NodeReply> {
    Some(NodeReply::Proved(Box::new(proof)))
}

fn former_set() -> ValidatorSet {
    ValidatorSet::new(0, vec![validator_key(CHAIN, 9).public()]).unwrap()
}

/// A block that no validator has executed, in which everything is paid.
fn invented(chain: &Chain, batch: Batch, signers: &[u8]) -> ProvedReceipts {
    let receipts = vec![PAID; batch.outcome_count()];
    let outcomes = BlockOutcomes { receipts: receipts.clone(), late: Vec::new() };
    let tree = outcomes.tree(&Body { batches: vec![batch], ..Body::default() });
    let (height, receipts_root) = (INVENTED_HEIGHT, receipts_root(&tree.commitment()));
    let block =
        chain.signed(Header { height, receipts_root, ..chain.ledger.header().clone() }, signers);
    let path = tree.range_path(0..receipts.len()).unwrap();
    ProvedReceipts { block, first_index: 0, receipts, path, reused: Vec::new() }
}

/// Issues money. The ledger refuses the amount 0.
fn issue(number: u16, amount: u128) -> PaymentRecord {
    let it = payment(number).parse().unwrap();
    let (debit, credit) = (AccountId::issuer(INSTITUTION, it.asset, CHAIN), it.debit);
    PaymentRecord::from(&Payment {
        kind: PaymentKind::Issue,
        debit,
        credit,
        amount: Amount::new(amount),
        ..it
    })
}

async fn bft() -> Cluster {
    Cluster::start(EngineStage::Bft, ProofSettings::default()).await
}

async fn codes(
    cluster: &Cluster,
    payments: &[PaymentRecord],
) -> Vec<Result<OutcomeCode, RouterError>> {
    cluster.shop.pay(payments).await.into_iter().map(|it| Ok(it?.receipt.code)).collect()
}

#[tokio::test]
async fn no_lie_of_the_proposer_changes_an_outcome() {
    let cluster = bft().await;
    cluster.chain().committee.former.push(former_set());
    for (number, (name, lie)) in (1..).zip(LIES) {
        cluster.chain().lie = Some(*lie);
        let told = cluster.shop.pay(&[issue(2 * number, 5), issue(2 * number + 1, 0)]).await;
        let told: Vec<_> = told.into_iter().map(|it| it.expect(name)).collect();
        let codes = [told[0].receipt.code, told[1].receipt.code];
        assert_eq!(codes, [OutcomeCode::Committed, OutcomeCode::AmountZero], "{name}");
        for outcome in told {
            let receipts = &cluster.chain().blocks[&outcome.position.height()].1.receipts;
            assert_eq!(receipts[outcome.position.index() as usize], outcome.receipt, "{name}");
        }
    }
    assert!(cluster.chain().lies >= LIES.len());
}

#[tokio::test]
async fn a_paid_batch_needs_only_its_proof_and_a_replay_is_confirmed() {
    let cluster = bft().await;
    let paid = [issue(1, 5)];
    assert_eq!(codes(&cluster, &paid).await, [Ok(OutcomeCode::Committed)]);
    assert!(cluster.chain().asked_to_confirm.is_empty());
    cluster.chain().lie =
        Some(|chain, batch| proved(ProvedReceipts { reused: vec![0], ..chain.execute(batch) }));
    assert_eq!(codes(&cluster, &paid).await, [Ok(OutcomeCode::Committed)]);
    cluster.chain().reused = vec![0];
    cluster.chain().lie =
        Some(|chain, batch| proved(ProvedReceipts { reused: vec![], ..chain.execute(batch) }));
    assert_eq!(codes(&cluster, &paid).await, [Ok(OutcomeCode::IdReused)]);
}

#[tokio::test]
async fn an_old_proof_does_not_answer_a_repetition() {
    let cluster = bft().await;
    let first = cluster.shop.pay_one(issue(1, 5)).await.unwrap();
    cluster.chain().lie = Some(|chain, _| proved(chain.blocks[&BlockHeight::new(2)].1.clone()));
    let again = cluster.shop.pay_one(issue(1, 5)).await.unwrap();
    assert_eq!(again.receipt.first(), Some(first.position));
}

#[tokio::test]
async fn a_refusal_whose_cause_can_pass_is_not_final_and_tells_the_cause() {
    let cluster = bft().await;
    let id = PaymentId::new(TimeMs::new(3_600_000), [1; 10]);
    let payments = vec![issue(1, 5), (&Payment { id, ..issue(2, 5).parse().unwrap() }).into()];
    let batch = Batch { payments: payments.clone(), ..Batch::empty(CHAIN, INSTITUTION) };
    let forward = |key: &SigningKey| {
        let signed = batch.clone().signed(&cluster.chain().cluster, key);
        RouterRequest::Forward(Canonical(SealedBatch::from(&signed)))
    };
    cluster.chain().lie = Some(|_, _| error(NodeError::Refused("invented".to_owned())));
    for (shop, is_released) in [(&cluster.shop, false), (&cluster.released_shop, true)] {
        let check = |error: &RouterError, cause| {
            assert!(error.to_string().contains(cause), "{error}");
            assert_eq!(matches!(error, RouterError::OutcomeUnknown(_)), is_released);
            assert_eq!(matches!(error, RouterError::NotFinal(_)), !is_released);
        };
        let RouterReply::Outcomes(forwarded) = shop.ask(&forward(&bank_key())).await else {
            panic!("no single results")
        };
        for results in [forwarded, shop.pay(&payments).await] {
            assert!(results[0].as_ref().unwrap().receipt.code.is_committed());
            check(results[1].as_ref().unwrap_err(), "from_future");
        }
        let RouterReply::Error(error) = shop.ask(&forward(&validator_key(CHAIN, 0))).await else {
            panic!("no error")
        };
        check(&error, "is not registered");
    }
}

#[tokio::test]
async fn a_required_signer_is_awaited_and_stops_a_false_certificate() {
    let required_signers = ["node-1", "node-3"].map(String::from).to_vec();
    let cluster =
        Cluster::start(EngineStage::Bft, ProofSettings { on_raft: false, required_signers }).await;
    cluster.chain().behind = Some(3);
    let shop = cluster.shop.clone();
    let paying = tokio::spawn(async move { shop.pay_one(issue(1, 5)).await });
    eventually(|| paying.is_finished() || cluster.chain().asked_to_confirm.len() >= 2).await;
    assert!(!paying.is_finished());
    cluster.chain().behind = None;
    assert!(paying.await.unwrap().unwrap().receipt.code.is_committed());
    assert!(cluster.chain().asked_to_confirm.iter().all(|it| *it == 3));

    cluster.chain().lie = Some(|chain, batch| proved(invented(chain, batch, &[0, 1, 2])));
    let (shop, before) = (cluster.shop.clone(), cluster.chain().asked_to_confirm.len());
    let paying = tokio::spawn(async move { shop.pay_one(issue(2, 0)).await });
    eventually(|| paying.is_finished() || cluster.chain().asked_to_confirm.len() >= before + 2)
        .await;
    assert!(!paying.is_finished());
}

#[tokio::test]
async fn a_raft_leader_must_prove_its_receipts_if_the_router_is_set_so() {
    let proofs = ProofSettings { on_raft: true, ..ProofSettings::default() };
    let cluster = Cluster::start(EngineStage::Raft, proofs).await;
    cluster.chain().lie = Some(|chain, batch| proved(invented(chain, batch, &[0])));
    assert_eq!(codes(&cluster, &[issue(1, 0)]).await, [Ok(OutcomeCode::AmountZero)]);
}

#[tokio::test]
async fn a_batch_that_is_under_way_during_the_switch_gets_proved_receipts() {
    let cluster = Cluster::start(EngineStage::Raft, ProofSettings::default()).await;
    cluster.chain().lie = Some(|chain, _| {
        chain.committee.engine = EngineStage::Bft;
        None
    });
    assert_eq!(codes(&cluster, &[issue(1, 5)]).await, [Ok(OutcomeCode::Committed)]);
}

#[tokio::test]
async fn a_leader_is_not_believed_if_the_engine_has_become_unknown_before_its_reply() {
    let cluster = Cluster::start(EngineStage::Raft, ProofSettings::default()).await;
    cluster.chain().lie = LIES.iter().find(|it| it.0 == "no proof").map(|it| it.1);
    let (gate, unpaid) = (Arc::clone(&cluster.chain().gate), [issue(1, 0)]);
    let closed = gate.lock().await;
    let switch = async {
        eventually(|| cluster.chain().lies > 0).await;
        let numbers = std::mem::take(&mut cluster.chain().committee.numbers);
        eventually(|| cluster.client.leader().is_none()).await;
        drop(closed);
        // The lock is fair, so the lie leaves first.
        drop(gate.lock().await);
        let mut chain = cluster.chain();
        chain.committee.numbers = numbers;
        chain.committee.engine = EngineStage::Bft;
    };
    let (told, ()) = tokio::join!(codes(&cluster, &unpaid), switch);
    assert_eq!(told, [Ok(OutcomeCode::AmountZero)]);
}
