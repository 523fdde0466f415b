//! Nodes prove the receipts of a batch, and confirm which batch a block has.

use tributary_chain::epoch::CertifiedBlock;
use tributary_chain::{Batch, EngineKind};
use tributary_ledger::Parameters;
use tributary_ledger::outcome::{are_in_block, subjects_of};
use tributary_ledger::rules_version::RULES_WITH_BFT;
use tributary_transport::Role;
use tributary_types::{BlockHeight, InstitutionId, Position};
use tributary_wire::Canonical;
use tributary_wire::node::{NodeError, NodeReply, NodeRequest};
use tributary_wire::query::{AnswerValue, Query};
use tributary_wire::receipts::{BatchConfirmation, ProvedReceipts};

use crate::cluster::{BANK, CHAIN, Cluster, eventually};
use crate::payments::open_and_issue;

fn start(engine: EngineKind, validators: u16) -> Cluster {
    let mut cluster =
        Cluster::with(validators, Parameters { rules: RULES_WITH_BFT, ..Parameters::default() });
    cluster.genesis.chains[0].engine = engine;
    let json = serde_json::to_vec(&cluster.genesis).unwrap();
    std::fs::write(cluster.dir.path().join("genesis.json"), json).unwrap();
    (0..usize::from(validators)).for_each(|node| cluster.start(node));
    cluster
}

/// Sends a watched batch to one node. Its proof must hold, and all nodes must confirm it.
fn prove(
    cluster: &Cluster,
    node: usize,
    batch: &Batch,
    above: BlockHeight,
) -> (Position, ProvedReceipts) {
    let request =
        NodeRequest::SubmitProved { batch: Canonical(batch.clone()), watch_above: Some(above) };
    let router = cluster.router(node);
    let proof = eventually("the batch has a proof", || match router.ask(&request) {
        Ok(NodeReply::Proved(proof)) => Some(*proof),
        _ => None,
    });
    let (hash, set) = (cluster.genesis.hash(), cluster.genesis.validator_set(CHAIN).unwrap());
    let CertifiedBlock { header, descendants, certificate } = &proof.block;
    certificate.verify_descent(&hash, header, descendants, &set).unwrap();
    assert!(are_in_block(
        header,
        &proof.path,
        proof.first_index,
        subjects_of(batch).zip(&proof.receipts)
    ));
    let first = Position::new(header.height, proof.first_index).unwrap();
    for node in cluster.nodes_of(CHAIN) {
        let (router, confirm) =
            (cluster.router(node), NodeRequest::ConfirmBatch { chain: CHAIN, first });
        // The quorum has not waited for every validator. One may still start, or lack the block.
        let told = eventually("the validator has the block", || match router.ask(&confirm) {
            Ok(NodeReply::Error(NodeError::Unavailable(_) | NodeError::NotCompared)) => None,
            told => Some(told),
        });
        assert_eq!(
            told,
            Ok(NodeReply::BatchConfirmed(BatchConfirmation::of(&hash, header, batch)))
        );
    }
    (first, proof)
}

#[test]
fn any_validator_gets_a_watched_batch_executed_and_proves_it() {
    let cluster = start(EngineKind::Bft, 4);
    let (batch, mut above) = (open_and_issue(&cluster.genesis, 0..3), BlockHeight::new(0));
    for node in 0..4 {
        let (first, proof) = prove(&cluster, node, &batch, above);
        assert!(first.height() > above);
        assert!(proof.receipts.iter().all(|it| it.code.is_committed() && (node == 0 || it.replay)));
        above = first.height();
    }
}

#[test]
fn an_institution_learns_only_of_its_own_batches() {
    let cluster = start(EngineKind::Raft, 1);
    let (first, proof) =
        prove(&cluster, 0, &open_and_issue(&cluster.genesis, 0..3), BlockHeight::new(0));
    assert_eq!(
        cluster.query(&Query::ReceiptPath { first, count: 6 }).value,
        AnswerValue::ReceiptPath(proof.path)
    );
    let confirm = |first| NodeRequest::ConfirmBatch { chain: CHAIN, first };
    let path = |first, count| NodeRequest::Query {
        chain: CHAIN,
        query: Query::ReceiptPath { first, count },
    };
    let other = InstitutionId::new(8);
    for (institution, request) in [
        (other, confirm(first)),
        (other, path(first, 6)),
        (BANK, confirm(Position::new(first.height(), 1).unwrap())),
        (BANK, confirm(Position::NONE)),
        (BANK, path(first, 0)),
        (BANK, path(first, u32::MAX)),
        (BANK, path(Position::new(BlockHeight::new(1 << 30), 0).unwrap(), 1)),
    ] {
        let reply = cluster.peer(Role::Router(institution), 0).ask(&request);
        assert!(
            matches!(reply, Ok(NodeReply::Error(NodeError::Refused(_)))),
            "{request:?}: {reply:?}"
        );
    }
}
