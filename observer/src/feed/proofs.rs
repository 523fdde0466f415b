//! Asks the observer for the proofs that the warehouse keeps. The writer verifies each.

use anyhow::{Context as _, Result, bail};
use tributary_chain::epoch::Epochs;
use tributary_chain::succession::Succession;
use tributary_host::observer::Observed;
use tributary_ledger::ShapeProof;
use tributary_ledger::clearing::{ClearingAnswer, ClearingQuery};
use tributary_ledger::proof::{BlockProof, ClearingProof, EpochsProof};
use tributary_types::{BlockHeight, ChainId};
use tributary_warehouse::{Proofs, Writer};
use tributary_wire::query::{AnswerValue, Query};

pub(super) fn for_commit(observed: &Observed, writer: &Writer) -> Result<Proofs> {
    let blocks = writer.unproved();
    let needs_shape = blocks.iter().any(|(chain, _)| !writer.knows(*chain));
    proofs(observed, &blocks, needs_shape)
}

/// `None` until the observer has executed the HF chain up to the last epoch, and the others up to their cuts.
pub(super) fn for_restore(
    observed: &Observed,
    writer: &Writer,
    epochs: &Epochs,
) -> Result<Option<(EpochsProof, Proofs)>> {
    let (genesis, cuts) = (observed.genesis(), writer.cuts(&epochs.begun));
    let has = |(chain, height): &(ChainId, BlockHeight)| {
        observed.head(*chain).is_ok_and(|head| head.header.height >= *height)
    };
    if !cuts.iter().chain([&(genesis.hf_chain(), BlockHeight::new(1))]).all(has) {
        return Ok(None);
    }
    let AnswerValue::Epochs(view) = observed.query(genesis.hf_chain(), Query::Epochs)?.value else {
        bail!("the observer does not tell the epochs");
    };
    if view.epochs != *epochs {
        return Ok(None);
    }
    let block = of_block(observed, genesis.hf_chain(), view.since)?;
    let proofs = proofs(observed, &cuts, !observed.genesis().added.is_empty())?;
    Ok(Some((EpochsProof { epochs: view.epochs.begun, block }, proofs)))
}

/// Of at most `limit` windows that the warehouse lacks.
pub(super) fn of_windows(
    observed: &Observed,
    writer: &Writer,
    limit: usize,
) -> Result<Vec<ClearingProof>> {
    let chain = observed.genesis().hf_chain();
    let answer = observed.query(chain, Query::Clearing(ClearingQuery::Schemes))?.value;
    let answer = if let AnswerValue::Clearing(answer) = answer { Some(*answer) } else { None };
    let Some(ClearingAnswer::Schemes(schemes)) = answer else {
        bail!("the observer does not tell the schemes");
    };
    let all = schemes.iter().flat_map(|it| (1..=it.windows).map(|number| (it.asset.id, number)));
    let lacking = all.filter(|(asset, number)| !writer.has_window(*asset, *number)).take(limit);
    let prove = |(asset, number)| {
        let query = Query::ProveClearing { asset, window: Some(number) };
        let AnswerValue::ClearingProof(Some(mut proof)) = observed.query(chain, query)?.value
        else {
            bail!("the observer has no proof of window {number} of asset {asset}");
        };
        proof.block.certificate.successions = successions(observed, chain)?;
        Ok(*proof)
    };
    lacking.map(prove).collect()
}

fn proofs(
    observed: &Observed,
    blocks: &[(ChainId, BlockHeight)],
    needs_shape: bool,
) -> Result<Proofs> {
    let blocks = blocks.iter().map(|(chain, height)| of_block(observed, *chain, *height));
    let shape = needs_shape.then(|| of_shape(observed)).transpose()?;
    Ok(Proofs { blocks: blocks.collect::<Result<_>>()?, shape })
}

fn of_block(observed: &Observed, chain: ChainId, height: BlockHeight) -> Result<BlockProof> {
    let answer = observed.query(chain, Query::ProveBlock(height));
    let answer = answer.with_context(|| format!("the proof of block {height} of chain {chain}"))?;
    let AnswerValue::BlockProof(Some(mut proof)) = answer.value else {
        bail!("the observer has no proof of block {height} of chain {chain}");
    };
    proof.certificate.successions = successions(observed, chain)?;
    Ok(*proof)
}

fn of_shape(observed: &Observed) -> Result<ShapeProof> {
    let chain = observed.genesis().hf_chain();
    let answer =
        observed.query(chain, Query::ProveShape).context("the proof of the added chains")?;
    let AnswerValue::ShapeProof(Some(mut proof)) = answer.value else {
        bail!("the observer has no proof of the added chains");
    };
    proof.routes.certificate.successions = successions(observed, chain)?;
    Ok(*proof)
}

/// They are read after the proof, so they reach at least the set that has signed it.
fn successions(observed: &Observed, chain: ChainId) -> Result<Vec<Succession>> {
    match observed.query(chain, Query::Validators)?.value {
        AnswerValue::Validators(view) => Ok(view.validators.successions),
        _ => bail!("the observer does not tell the validators of chain {chain}"),
    }
}
