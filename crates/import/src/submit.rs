//! Submits payments, each reference under one payment id, until all outcomes are final.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail};
use futures_util::future::LocalBoxFuture;
use indicatif::ProgressBar;
use tributary_client::{
    ChainId, Client, ItemError, OutcomeCode, PaymentDraft, PaymentId, Verdict, is_remembered,
    new_payment_id,
};

use crate::items::Item;
use crate::journal::Journal;

/// Payments of one request.
const CHUNK_PAYMENTS: usize = 8_192;

#[derive(Debug, Default)]
pub struct Tally {
    /// Number of items by final outcome, with those of earlier runs.
    pub outcomes: BTreeMap<&'static str, u64>,
    pub submitted: u64,
    pub done_before: u64,
}

/// Submits `items` in order. Stops between two requests once `is_stopped` returns true. After an
/// error or a crash, the next import continues from the journal.
///
/// The future is boxed so that it is compiled here, optimized, and not by the caller.
pub fn submit<'a>(
    client: &'a Client,
    journal: &'a mut Journal,
    items: &'a [Item],
    progress: &'a ProgressBar,
    is_stopped: &'a dyn Fn() -> bool,
) -> LocalBoxFuture<'a, Result<Tally>> {
    Box::pin(submit_all(client, journal, items, progress, is_stopped))
}

async fn submit_all(
    client: &Client,
    journal: &mut Journal,
    items: &[Item],
    progress: &ProgressBar,
    is_stopped: &dyn Fn() -> bool,
) -> Result<Tally> {
    let mut tally = Tally::default();
    let mut pending = Vec::new();
    for chunk in items.chunks(CHUNK_PAYMENTS) {
        if is_stopped() {
            bail!("interrupted; repeat the import to complete it");
        }
        let mut drafts = assign(journal, chunk, &mut tally)?;
        progress.inc(chunk.len() as u64 - drafts.len() as u64);
        while !drafts.is_empty() {
            tally.submitted += drafts.len() as u64;
            drafts = submit_once(client, journal, &drafts, &mut tally, &mut pending).await?;
        }
        journal.sync()?;
        progress.set_position(progress.position().max(tally.done_before + tally.submitted));
    }
    let finals = client.wait_until_final(&pending).await.context("repeat the import later")?;
    for ((id, _), located) in pending.iter().zip(finals) {
        let code = located.receipt.code;
        journal.finish(*id, code)?;
        *tally.outcomes.entry(code.as_str()).or_default() += 1;
    }
    journal.sync()?;
    Ok(tally)
}

/// Returns the unfinished items with their ids, which are synced to the journal. An item that the
/// journal does not have, or that was refused, gets a new id.
fn assign(
    journal: &mut Journal,
    items: &[Item],
    tally: &mut Tally,
) -> Result<Vec<(String, PaymentDraft)>> {
    let mut drafts = Vec::with_capacity(items.len());
    for item in items {
        if item.is_taken(journal) {
            bail!("reference {} stands for another payment in the journal", item.reference);
        }
        let id = match journal.entry(&item.reference).copied() {
            Some(entry) if entry.outcome.is_some_and(OutcomeCode::is_committed) => {
                tally.done_before += 1;
                *tally.outcomes.entry(OutcomeCode::Committed.as_str()).or_default() += 1;
                continue;
            }
            Some(entry) if entry.outcome.is_none() => entry.id,
            _ => {
                let id = new_payment_id();
                journal.assign(&item.reference, id, item.content)?;
                id
            }
        };
        drafts.push((item.reference.clone(), item.draft.with_id(id)));
    }
    journal.sync()?;
    Ok(drafts)
}

/// Submits drafts once. Returns those whose id expired before they were executed, each with a new
/// id.
async fn submit_once(
    client: &Client,
    journal: &mut Journal,
    drafts: &[(String, PaymentDraft)],
    tally: &mut Tally,
    pending: &mut Vec<(PaymentId, ChainId)>,
) -> Result<Vec<(String, PaymentDraft)>> {
    let payments: Vec<_> = drafts.iter().map(|(_, draft)| *draft).collect();
    let results = client.pay(&payments).await;
    let mut again = Vec::new();
    for ((reference, draft), result) in drafts.iter().zip(results) {
        let (mut code, mut chain) = match result {
            Ok(outcome) => (outcome.receipt.code, outcome.chain),
            Err(ItemError::Unanswered { last, .. }) => {
                bail!("{reference} has no answer ({last}); repeat the import to complete it")
            }
            Err(error) => return Err(error).with_context(|| reference.clone()),
        };
        if code == OutcomeCode::Expired {
            match earlier_outcome(client, draft).await? {
                Some(earlier) => (code, chain) = earlier,
                None => {
                    let content = journal.entry(reference).map(|entry| entry.content);
                    let id = new_payment_id();
                    journal.assign(reference, id, content.context("an assigned reference")?)?;
                    again.push((reference.clone(), draft.with_id(id)));
                    continue;
                }
            }
        }
        if code.is_pending() {
            pending.push((draft.id(), chain));
            continue;
        }
        // After any other refusal, an earlier run may still have paid under this id.
        if is_remembered(code) || code == OutcomeCode::IdReused {
            journal.finish(draft.id(), code)?;
        }
        *tally.outcomes.entry(code.as_str()).or_default() += 1;
    }
    journal.sync()?;
    Ok(again)
}

/// The outcome of an earlier submission under an id that has expired since. `None` if the payment
/// was never executed and never will be.
async fn earlier_outcome(
    client: &Client,
    draft: &PaymentDraft,
) -> Result<Option<(OutcomeCode, ChainId)>> {
    match client.payment_status(draft.payment()).await?.verdict {
        Verdict::Committed(at) | Verdict::Refused(at) | Verdict::Pending(at) => {
            Ok(Some((at.receipt.code, at.chain)))
        }
        Verdict::NeverExecuted => Ok(None),
        Verdict::NotSeen { .. } => {
            bail!("payment {} may still execute; repeat the import later", draft.id())
        }
    }
}
