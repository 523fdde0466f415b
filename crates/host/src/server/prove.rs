//! Proofs of accounts, routes, records, blocks, outcomes, documents and exchanges.
//!
//! The certificate is that of the block's header or of a later one.
//! If none is signed yet, the validators are asked to sign, and the request waits at
//! most [`CERTIFICATE_WAIT_MS_MAX`].

use std::time::Duration;

use tokio::time::{Instant, timeout_at};
use tributary_chain::record::RecordSubject;
use tributary_chain::{Certificate, Header};
use tributary_decisions::rights::Reader;
use tributary_ledger::proof::{
    BlockProof, ClearingProofParts, DocumentProof, ExchangeProof, RecordProofParts,
    RoutesProofParts, ShapeProofParts, StateProofParts, TopologyProofParts,
};
use tributary_types::{AccountId, BlockHeight, ExchangeStep, Link, PaymentId};
use tributary_wire::node::NodeError;
use tributary_wire::query::{AnswerValue, Query};

use super::archive_reads::ArchiveReads;
use super::payment::{find, locate};
use super::query::{Queries, newest, wrong_reply_kind};
use crate::chain::{AsOf, ChainHandle, Found, ProofCapture, StateRead};
use crate::history::archive::descent::{self, Certified};
use crate::history::archive::history;
use crate::history::archive::search::Search;

/// How long a proof waits for a certificate.
pub const CERTIFICATE_WAIT_MS_MAX: u64 = 5_000;

/// Proves an account, proxy or merchant as of the state that was read.
pub async fn account(
    queries: &Queries,
    chain: &ChainHandle,
    account: AccountId,
) -> Result<(AsOf, AnswerValue), NodeError> {
    let (as_of, Found::Proof(capture)) = chain.read_state(StateRead::Proof(account)).await? else {
        return Err(wrong_reply_kind());
    };
    let proof = complete(queries, chain, capture, StateProofParts::certified).await?;
    Ok((as_of, AnswerValue::StateProof(proof)))
}

/// Proves the route table as of the state that was read. No quorum signs a chain's genesis state,
/// so before the first block there is no proof.
pub async fn routes(
    queries: &Queries,
    chain: &ChainHandle,
) -> Result<(AsOf, AnswerValue), NodeError> {
    let (as_of, Found::RoutesProof(capture)) = chain.read_state(StateRead::RoutesProof).await?
    else {
        return Err(wrong_reply_kind());
    };
    let capture = capture.filter(|_| as_of.height > BlockHeight::new(0));
    let proof = complete(queries, chain, capture, RoutesProofParts::certified).await?;
    Ok((as_of, AnswerValue::RoutesProof(proof)))
}

/// As [`routes`], with the added chains.
pub async fn shape(
    queries: &Queries,
    chain: &ChainHandle,
) -> Result<(AsOf, AnswerValue), NodeError> {
    let (as_of, Found::ShapeProof(capture)) = chain.read_state(StateRead::ShapeProof).await? else {
        return Err(wrong_reply_kind());
    };
    let capture = capture.filter(|_| as_of.height > BlockHeight::new(0));
    let proof = complete(queries, chain, capture, ShapeProofParts::certified).await?;
    Ok((as_of, AnswerValue::ShapeProof(proof)))
}

pub async fn topology(
    queries: &Queries,
    chain: &ChainHandle,
) -> Result<(AsOf, AnswerValue), NodeError> {
    let (as_of, Found::TopologyProof(capture)) = chain.read_state(StateRead::TopologyProof).await?
    else {
        return Err(wrong_reply_kind());
    };
    let proof = complete(queries, chain, capture, TopologyProofParts::certified).await?;
    Ok((as_of, AnswerValue::TopologyProof(proof)))
}

pub async fn record(
    queries: &Queries,
    chain: &ChainHandle,
    reader: Reader,
    subject: RecordSubject,
) -> Result<(AsOf, AnswerValue), NodeError> {
    let read = StateRead::RecordProof { reader, subject };
    let (as_of, Found::RecordProof(capture)) = chain.read_state(read).await? else {
        return Err(wrong_reply_kind());
    };
    let proof = complete(queries, chain, capture, RecordProofParts::certified).await?;
    Ok((as_of, AnswerValue::RecordProof(proof)))
}

pub async fn clearing(
    queries: &Queries,
    chain: &ChainHandle,
    read: StateRead,
) -> Result<(AsOf, AnswerValue), NodeError> {
    let (as_of, Found::ClearingProof(capture)) = chain.read_state(read).await? else {
        return Err(wrong_reply_kind());
    };
    let proof = complete(queries, chain, capture, ClearingProofParts::certified).await?;
    Ok((as_of, AnswerValue::ClearingProof(proof)))
}

/// Waits for the certificate of a captured proof, and joins the two.
async fn complete<Parts, Proof>(
    queries: &Queries,
    chain: &ChainHandle,
    capture: Option<Box<ProofCapture<Parts>>>,
    join: fn(Parts, Header, Vec<Header>, Certificate) -> Proof,
) -> Result<Option<Box<Proof>>, NodeError> {
    let Some(capture) = capture else { return Ok(None) };
    let Certified { header, descendants, certificate } =
        certified(&queries.archive, chain, capture.header.height).await?;
    Ok(Some(Box::new(join(capture.parts, header, descendants, certificate))))
}

pub async fn block(
    queries: &Queries,
    chain: &ChainHandle,
    height: BlockHeight,
) -> Result<(AsOf, AnswerValue), NodeError> {
    let as_of = newest(chain, Query::ProveBlock(height)).await?;
    if height.get() == 0 || height > as_of.height {
        return Ok((as_of, AnswerValue::BlockProof(None)));
    }
    let Certified { header, descendants, certificate } =
        certified(&queries.archive, chain, height).await?;
    let proof = BlockProof { header, descendants, certificate, shape: None };
    Ok((as_of, AnswerValue::BlockProof(Some(Box::new(proof)))))
}

/// Proves the latest outcome of a payment or operation.
pub async fn payment(
    queries: &Queries,
    chain: &ChainHandle,
    id: PaymentId,
) -> Result<(AsOf, AnswerValue), NodeError> {
    let (as_of, position) = locate(queries, chain, id).await?;
    let Some(position) = position else { return Ok((as_of, AnswerValue::OutcomeProof(None))) };
    let block = queries.archive.block_with_tree(chain, position.height()).await?;
    let certified = match block.certified() {
        Some(kept) => kept,
        None => certified(&queries.archive, chain, position.height()).await?,
    };
    block.keep_certified(&certified);
    Ok((as_of, AnswerValue::OutcomeProof(block.prove(position.index(), certified).map(Box::new))))
}

/// Proves the document of a payment, by the block that accepted the payment.
pub async fn document(
    queries: &Queries,
    chain: &ChainHandle,
    id: PaymentId,
) -> Result<(AsOf, AnswerValue), NodeError> {
    let (as_of, latest) = locate(queries, chain, id).await?;
    let none = Ok((as_of, AnswerValue::DocumentProof(None)));
    let Some(latest) = latest else { return none };
    let (reader, window) = (chain.reader.clone(), queries.window);
    let found = queries.archive.run(chain, move |wanted| {
        let height =
            Search::new(&reader, id, &|| wanted.is_wanted()).submitted_in(window, latest)?;
        let block = history::block(&reader, height)?;
        let index = block.outcomes.documents(&block.body).iter().position(|(it, _)| it.id == id);
        Ok(index.map(|index| (block, index)))
    });
    let Some((block, index)) = found.await? else { return none };
    let Certified { header, descendants, certificate } =
        certified(&queries.archive, chain, block.header.height).await?;
    let signed = BlockProof { header, descendants, certificate, shape: None };
    let proof = queries.archive.run(chain, move |_| {
        Ok(DocumentProof::from_block(signed.clone(), &block.body, &block.outcomes, index))
    });
    Ok((as_of, AnswerValue::DocumentProof(proof.await?.map(Box::new))))
}

/// Proves all legs of the exchange that has a leg with this id.
pub async fn exchange(
    queries: &Queries,
    chain: &ChainHandle,
    leg: PaymentId,
) -> Result<(AsOf, AnswerValue), NodeError> {
    let (as_of, found) = find(queries, chain, leg).await?;
    let found = found.filter(|it| it.receipt.exchange_step() != Some(ExchangeStep::Arrived));
    let Some((Some(Link::ExchangeOf(id)), height)) =
        found.map(|it| (it.receipt.link(), it.position.height()))
    else {
        return Ok((as_of, AnswerValue::ExchangeProof(None)));
    };
    let Certified { header, descendants, certificate } =
        certified(&queries.archive, chain, height).await?;
    let (signed, reader) =
        (BlockProof { header, descendants, certificate, shape: None }, chain.reader.clone());
    let proof = queries.archive.run(chain, move |_| {
        let block = history::block(&reader, height)?;
        Ok(ExchangeProof::from_block(signed.clone(), &block.body, &block.outcomes, id))
    });
    Ok((as_of, AnswerValue::ExchangeProof(proof.await?.map(Box::new))))
}

/// The certificate for the block at a height. Asks for signatures if needed, and waits for them.
pub(super) async fn certified(
    reads: &ArchiveReads,
    chain: &ChainHandle,
    height: BlockHeight,
) -> Result<Certified, NodeError> {
    let deadline = Instant::now() + Duration::from_millis(CERTIFICATE_WAIT_MS_MAX);
    let mut changes = chain.certified.clone();
    loop {
        // Marked before the read, so that a certificate that comes during it is not missed.
        changes.mark_unchanged();
        let reader = chain.reader.clone();
        let known = reads.run(chain, move |_| descent::certified(&reader, height));
        if let Some(found) = known.await? {
            return Ok(found);
        }
        chain.want_certificate()?;
        match timeout_at(deadline, changes.changed()).await {
            Ok(Ok(())) => {}
            Ok(Err(_)) => return Err(NodeError::Unavailable("the node is stopping".to_owned())),
            Err(_) => {
                let sentence = format!(
                    "no quorum has signed block {height} of chain {} within {CERTIFICATE_WAIT_MS_MAX} ms",
                    chain.chain
                );
                return Err(NodeError::Unavailable(sentence));
            }
        }
    }
}
