//! Removes texts: on request, and those of submissions that never executed.

use futures_util::future::try_join_all;
use thiserror::Error;
use tributary_client::{
    AccountId, AskError, Client, HistoryEntry, Link, PaymentId, TimeMs, Verdict, wall_clock,
};
use tributary_database::Database;
use tributary_database::texts::{
    Execution, OpenSubmission, Spool, Subject, TextChanges, inline_text,
};

use super::sent::recorded;

const READS_MAX: usize = 32;
const HISTORY_PAGE_ENTRIES: usize = 500;
/// How long after the end of an id's window the sweep first asks for it.
const SWEEP_DELAY_MS: u64 = 60_000;

#[derive(Debug, Error)]
pub enum TextError {
    #[error(transparent)]
    Ask(#[from] AskError),
    #[error(transparent)]
    Database(#[from] tributary_database::Error),
}

/// Returns whether the ledger or the database knows the id.
pub async fn erase_payment(
    client: &Client,
    database: &Database,
    id: PaymentId,
) -> Result<bool, TextError> {
    let recorded = recorded(client, id, None).await;
    // Without the ledger it still erases what is stored under the id.
    let is_known =
        database.erase_payment_texts(id, recorded.as_deref().unwrap_or_default()).await?;
    clear_files(database).await?;
    Ok(recorded.map(|_| is_known)?)
}

/// Of all payments from and to the customer.
pub async fn erase_customer(
    database: &Database,
    customer: AccountId,
) -> tributary_database::Result<()> {
    database.erase_customer_texts(customer, wall_clock()).await?;
    clear_files(database).await
}

/// Of the merchant's own requests, such as withdrawals, and of all payments in its history with their holds.
/// After an error, call it again.
pub async fn erase_merchant(
    client: &Client,
    database: &Database,
    merchant: AccountId,
) -> Result<(), TextError> {
    // Texts of requests without a customer are stored under the merchant. Only the ledger knows the others.
    erase_customer(database, merchant).await?;
    let (always, mut cursor) = (TimeMs::new(0)..TimeMs::new(u64::MAX), None);
    loop {
        let all = |_: &HistoryEntry| true;
        let page =
            client.payment_page(merchant, cursor.as_ref(), &always, HISTORY_PAGE_ENTRIES, &all);
        let (page, mut subjects) = (Box::pin(page).await?, Vec::new());
        for (_, HistoryEntry { payment, receipt, .. }) in &page.entries {
            subjects.push(Subject::from(payment));
            if let Some(Link::CaptureOf(hold)) = receipt.link() {
                let hold = client.payment_at(payment.debit, hold).await?;
                subjects.extend(hold.map(|(hold, _)| Subject::from(&hold)));
            }
        }
        for (subject, texts) in subjects.iter().zip(database.texts(&subjects).await?) {
            let is_long = texts.reference_text.as_deref() != inline_text(&subject.reference);
            if is_long || texts.description.is_some() || texts.metadata.is_some() {
                database.erase_payment_texts(subject.id, &[*subject]).await?;
            }
        }
        cursor = page.next;
        if cursor.is_none() {
            return Ok(clear_files(database).await?);
        }
    }
}

async fn clear_files(database: &Database) -> tributary_database::Result<()> {
    let drained = Spool::new(database.clone()).drain().await;
    database.scrub().await.and(drained)
}

/// Asks the ledger about the submissions whose sender has reported no outcome, and whose id has
/// expired. It deletes the texts of those that have not executed.
pub async fn sweep(client: &Client, database: &Database) -> Result<(), TextError> {
    let window_ms = client.genesis().parameters.id_window_back_ms;
    let mut before = PaymentId::of_bits(wall_clock().minus_ms(window_ms + SWEEP_DELAY_MS), 0);
    loop {
        let open = database.open_submissions(before).await?;
        let Some(last) = open.last() else { return Ok(()) };
        before = last.id;
        let mut changes = TextChanges::default();
        for some in open.chunks(READS_MAX) {
            let reads: Vec<_> = some.iter().map(|it| ask(client, it)).collect();
            for (it, execution) in some.iter().zip(try_join_all(reads).await?) {
                changes.executions.extend(execution.map(|known| (it.id, it.submission, known)));
            }
        }
        database.write_texts(&changes).await?;
    }
}

async fn ask(client: &Client, open: &OpenSubmission) -> Result<Option<Execution>, AskError> {
    // The chains' time decides whether it can still execute, not this machine's.
    match Box::pin(client.payment_of(open.id, open.account)).await {
        Ok(report) if matches!(report.verdict, Verdict::NotSeen { .. }) => return Ok(None),
        Ok(_) | Err(AskError::Denied(_)) => {}
        Err(error) => return Err(error),
    }
    let recorded = recorded(client, open.id, None).await?;
    let counts = recorded.iter().any(|it| open.counts_for(it));
    Ok(Some(if counts { Execution::Executed } else { Execution::NotExecuted }))
}
