//! Finds the texts of the further legs of exchanges.
//!
//! They are stored once, with the submitted leg. That leg has the customer, so erasing a customer's texts reaches them.

use futures_util::{StreamExt as _, stream};
use tokio::time::{Instant, timeout_at};
use tributary_client::{AskError, Client, PaymentId};
use tributary_database::texts::Subject;
use tributary_reports::texts::READ_TIME_MAX;

use crate::limits::READS_AT_ONCE_MAX;

/// Replaces the subject at each of these places by that of the submitted leg of its exchange. Returns the places
/// for which the ledger has not answered in time.
pub async fn use_submitted(
    client: &Client,
    subjects: &mut [Subject],
    legs: Vec<(usize, PaymentId)>,
) -> Vec<usize> {
    let (deadline, mut reads) = (Instant::now() + READ_TIME_MAX, Vec::new());
    for (at, exchange) in legs {
        let read = submitted(client, subjects[at], exchange);
        reads.push(async move { (at, timeout_at(deadline, Box::pin(read)).await) });
    }
    let mut unread = Vec::new();
    for (at, read) in stream::iter(reads).buffered(READS_AT_ONCE_MAX).collect::<Vec<_>>().await {
        match read {
            Ok(Ok(Some(subject))) => subjects[at] = subject,
            // Another institution has sent it, and has its texts.
            Ok(Ok(None) | Err(AskError::Denied(_))) => {}
            Ok(Err(_)) | Err(_) => unread.push(at),
        }
    }
    unread
}

async fn submitted(
    client: &Client,
    leg: Subject,
    exchange: PaymentId,
) -> Result<Option<Subject>, AskError> {
    let report = client.payment(exchange).await?;
    let Some((payment, at)) = report.payment.zip(report.verdict.outcome()) else { return Ok(None) };
    // An id is unique on one chain only, so the leg must be on the same one.
    let found = client.outcome_on(at.chain, leg.id).await?;
    let is_its_leg = found.is_some_and(|it| {
        it.payment.as_ref().map(Subject::from) == Some(leg)
            && it.receipt.link() == at.receipt.link()
    });
    Ok(is_its_leg.then(|| Subject::from(&payment)))
}
