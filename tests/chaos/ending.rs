//! Reads the final state of the cluster after the faults: the outcome of every id, the accounts,
//! and the books.
//!
//! Ids without a final reply are queried, and a sample of the others. For the rest, the outcome is
//! what the clients were told. The checker compares all outcomes with the accounts and histories.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tokio::task::JoinSet;
use tributary_client::{
    Client, LocatedOutcome, OutcomeCode, PaymentId, PaymentKind, TimeMs, Verdict,
};

use crate::history::{
    Answer, FinalOutcome, History, Kind, MerchantTotals, PayerTotals, Place, Submission,
};
use crate::workload::{Parties, place};

/// Deadline for a final outcome after the faults.
const DECIDED_WITHIN: Duration = Duration::from_secs(120);
/// Deadline for settlement after the faults.
const SETTLED_WITHIN: Duration = Duration::from_secs(120);
/// Most ids that are queried at the same time.
const ASKED_MAX: usize = 64;
/// One in this many ids with a final reply is queried nevertheless.
const ASKED_ONE_IN: usize = 20;
/// Pause between two queries of one id.
const POLL: Duration = Duration::from_millis(100);

/// Adds the final state to a history. Fails if the cluster does not answer.
pub async fn conclude(client: &Client, parties: &Parties, history: &mut History) -> Result<()> {
    let mut told = told(&history.submissions);
    history.final_outcomes = final_outcomes(client, parties, history, &mut told).await?;
    let settling = client.with_deadline(SETTLED_WITHIN);
    settling.wait_until_settled().await.context("statements do not reach the HF chain")?;
    history.books = client.admin().books().await.err().map(|error| error.to_string());
    for payer in &parties.payers {
        let view = client.account(*payer).await?.context("a payer's account is missing")?.value;
        let end = PayerTotals {
            opening: Parties::opening(),
            debits: view.debits.get(),
            credits: view.credits.get(),
            committed: committed(client, *payer).await?,
        };
        history.payers.push(end);
    }
    take_told(history, told);
    for merchant in &parties.merchants {
        let report = client.merchant(*merchant).await?.context("a merchant is missing")?;
        let view = report.merchant.value;
        history.merchants.push(MerchantTotals {
            received: view.received.get(),
            refunded: view.refunded.get(),
            payments: view.payments,
        });
    }
    Ok(())
}

/// Payments and refunds in a payer's history, without the opening money.
async fn committed(
    client: &Client,
    payer: tributary_client::AccountId,
) -> Result<Vec<(PaymentId, Place)>> {
    let always = TimeMs::new(0)..TimeMs::new(u64::MAX);
    let entries = client.account_history(payer, &always, usize::MAX).await?.into_iter();
    let wanted = entries.filter(|(_, entry)| {
        entry.receipt.code == OutcomeCode::Committed && entry.payment.kind != PaymentKind::Issue
    });
    Ok(wanted.map(|(chain, entry)| (entry.payment.id, place(chain, entry.position))).collect())
}

/// Queries every id that is not in `told`, and a sample of the others. The sample is removed from
/// `told`.
async fn final_outcomes(
    client: &Client,
    parties: &Parties,
    history: &History,
    told: &mut BTreeMap<PaymentId, FinalOutcome>,
) -> Result<BTreeMap<PaymentId, FinalOutcome>> {
    let by_id: BTreeMap<PaymentId, &Submission> =
        history.submissions.iter().map(|one| (one.id, one)).collect();
    let (mut asking, mut final_outcomes) = (JoinSet::new(), BTreeMap::new());
    for (number, submission) in by_id.into_values().enumerate() {
        if number % ASKED_ONE_IN == 0 {
            told.remove(&submission.id);
        } else if told.contains_key(&submission.id) {
            continue;
        }
        if asking.len() == ASKED_MAX
            && let Some(found) = asking.join_next().await
        {
            let (id, final_outcome): (PaymentId, FinalOutcome) = found?;
            final_outcomes.insert(id, final_outcome);
        }
        let (client, parties, one) = (client.clone(), parties.clone(), submission.clone());
        asking.spawn(async move { (one.id, final_outcome(&client, &parties, &one).await) });
    }
    while let Some(found) = asking.join_next().await {
        let (id, final_outcome) = found?;
        final_outcomes.insert(id, final_outcome);
    }
    Ok(final_outcomes)
}

/// The final replies that clients got.
fn told(submissions: &[Submission]) -> BTreeMap<PaymentId, FinalOutcome> {
    let mut final_outcomes = BTreeMap::new();
    for Submission { id, answer, .. } in submissions {
        match answer {
            Answer::Committed(place) => {
                final_outcomes.insert(*id, FinalOutcome::Committed(*place));
            }
            Answer::Refused(why) => {
                final_outcomes.entry(*id).or_insert_with(|| FinalOutcome::Refused(why.clone()));
            }
            Answer::Pending | Answer::FromFuture(_) | Answer::Unanswered(_) => {}
        }
    }
    final_outcomes
}

/// Adds the outcomes that clients were told. If a refund waited, a repeated submission returns the
/// position where it began to wait. Histories have the position where it was paid, on the same
/// chain.
fn take_told(history: &mut History, mut told: BTreeMap<PaymentId, FinalOutcome>) {
    let ends = history.payers.iter().flat_map(|payer| &payer.committed);
    let ends: BTreeMap<PaymentId, Place> = ends.copied().collect();
    for one in history.submissions.iter().filter(|one| one.kind == Kind::Refund) {
        if let Some(FinalOutcome::Committed(place)) = told.get_mut(&one.id)
            && let Some(end) = ends.get(&one.id)
            && end.0 == place.0
        {
            *place = *end;
        }
    }
    history.final_outcomes.append(&mut told);
}

/// Queries an id until its outcome is final. If no chain has seen the id, submits it again, as its
/// client would.
async fn final_outcome(client: &Client, parties: &Parties, one: &Submission) -> FinalOutcome {
    let committed = |at: LocatedOutcome| FinalOutcome::Committed(place(at.chain, at.position));
    let begin = Instant::now();
    let mut last = String::new();
    while begin.elapsed() < DECIDED_WITHIN {
        match client.payment(one.id).await.map(|report| report.verdict) {
            Ok(Verdict::Committed(at)) => return committed(at),
            Ok(Verdict::Refused(at)) => return FinalOutcome::Refused(at.receipt.code.to_string()),
            Ok(Verdict::NeverExecuted) => return FinalOutcome::NeverExecuted,
            Ok(Verdict::Pending(at)) => last = at.receipt.code.to_string(),
            Ok(Verdict::NotSeen { .. }) => {
                "not seen".clone_into(&mut last);
                // The next read tells the outcome.
                _ = client.submit(&[parties.draft(one)]).await;
                continue;
            }
            Err(error) => last = error.to_string(),
        }
        tokio::time::sleep(POLL).await;
    }
    FinalOutcome::Undecided(last)
}
