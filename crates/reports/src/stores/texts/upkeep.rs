//! Removes texts: on request, and those of submissions that never executed.

use futures_util::future::try_join_all;
use thiserror::Error;
use tributary_client::{
    AccountId, AskError, Client, HistoryEntry, PaymentId, TimeMs, Verdict, wall_clock,
};
use tributary_database::Database;
use tributary_database::index::{Entry, Filter, Status};
use tributary_database::texts::{
    Execution, MerchantSubmission, OpenSubmission, Spool, Subject, TextChanges, inline_text,
};

use super::sent::recorded;
use crate::stores::index::entries_of;

const READS_MAX: usize = 32;
const PAGE_ENTRIES: usize = 500;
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

/// Of all requests from and to the merchant, executed or not. After an error, call it again.
pub async fn erase_merchant(
    client: &Client,
    database: &Database,
    merchant: AccountId,
) -> Result<(), TextError> {
    // Texts of requests without a customer are stored under the merchant.
    erase_customer(database, merchant).await?;
    // A request whose only text is a long reference has no stored submission.
    erase_history(client, database, merchant).await?;
    erase_indexed(database, merchant).await?;
    erase_submissions(client, database, merchant).await?;
    Ok(clear_files(database).await?)
}

async fn erase_history(
    client: &Client,
    database: &Database,
    merchant: AccountId,
) -> Result<(), TextError> {
    let (always, mut cursor) = (TimeMs::new(0)..TimeMs::new(u64::MAX), None);
    loop {
        let all = |_: &HistoryEntry| true;
        let page = client.payment_page(merchant, cursor.as_ref(), &always, PAGE_ENTRIES, &all);
        let (page, mut subjects) = (Box::pin(page).await?, Vec::new());
        for Entry { payment, hold, .. } in Box::pin(entries_of(client, &page.entries)).await? {
            subjects.push(Subject::from(&payment));
            if let Some(hold) = hold {
                let hold = client.payment_at(payment.debit, hold).await?;
                subjects.extend(hold.map(|(hold, _)| Subject::from(&hold)));
            }
        }
        erase_subjects(database, &subjects).await?;
        cursor = page.next;
        if cursor.is_none() {
            return Ok(());
        }
    }
}

/// The merchant's history lacks refused payments, and holds without a capture.
async fn erase_indexed(database: &Database, merchant: AccountId) -> Result<(), TextError> {
    let progress = database.index_progress().await?;
    for status in [Status::Refused, Status::Held, Status::Pending] {
        let filter = Filter { merchant: Some(merchant), status: Some(status), ..Filter::default() };
        let mut below = Some(i64::MAX);
        while below.is_some() {
            let page = database.list_index(&progress, &filter, below, PAGE_ENTRIES).await?;
            let subjects = Vec::from_iter(page.entries.iter().map(|it| Subject::from(&it.payment)));
            erase_subjects(database, &subjects).await?;
            below = page.next;
        }
    }
    Ok(())
}

async fn erase_submissions(
    client: &Client,
    database: &Database,
    merchant: AccountId,
) -> Result<(), TextError> {
    let mut next = Some(PaymentId::of_bits(TimeMs::default(), 0));
    while let Some(after) = next {
        let (page, last) = database.merchant_submissions(merchant, after).await?;
        let (certain, unknown): (Vec<_>, Vec<_>) = page.into_iter().partition(|it| it.is_certain);
        for it in certain {
            database.erase_payment_texts(it.id, &[]).await?;
        }
        for some in unknown.chunks(READS_MAX) {
            let reads: Vec<_> = some.iter().map(|it| look_up(client, it)).collect();
            let found = try_join_all(reads).await?.concat();
            database.backfill_merchants(&found).await?;
            for it in found {
                if it.payer == merchant || it.payee == merchant {
                    database.erase_payment_texts(it.id, &[it]).await?;
                }
            }
        }
        next = last;
    }
    Ok(())
}

/// Asks all chains only if those of its account do not have the id.
async fn look_up(client: &Client, it: &MerchantSubmission) -> Result<Vec<Subject>, AskError> {
    let found = recorded(client, it.id, Some(it.account)).await?;
    if found.is_empty() { recorded(client, it.id, None).await } else { Ok(found) }
}

async fn erase_subjects(database: &Database, subjects: &[Subject]) -> Result<(), TextError> {
    for (subject, texts) in subjects.iter().zip(database.texts(subjects).await?) {
        let is_long = texts.reference_text.as_deref() != inline_text(&subject.reference);
        if is_long || texts.description.is_some() || texts.metadata.is_some() {
            database.erase_payment_texts(subject.id, &[*subject]).await?;
        }
    }
    Ok(())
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
