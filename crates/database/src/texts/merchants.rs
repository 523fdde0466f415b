//! Finds the submissions that are stored under another account than their merchant's.

use tributary_types::{AccountId, PaymentId};

use super::{LOCK, STATEMENT_ROWS_MAX, Subject};
use crate::sql::sql;
use crate::{Database, Result};

#[derive(Debug, Clone)]
pub struct MerchantSubmission {
    pub id: PaymentId,
    /// Its chain executes the submission.
    pub account: AccountId,
    /// If release 0.3 has stored it, only the ledger knows whether it is this merchant's.
    pub is_certain: bool,
}

impl Database {
    /// Scans a page of all submissions for those with texts that may be the merchant's. Also returns
    /// the `after` of the next page, or `None` at the end.
    pub async fn merchant_submissions(
        &self,
        merchant: AccountId,
        after: PaymentId,
    ) -> Result<(Vec<MerchantSubmission>, Option<PaymentId>)> {
        let query = sql!(
            "SELECT submission, id, account, merchant, is_erased FROM payment_texts \
             WHERE submission > ? ORDER BY submission LIMIT ?",
            after,
            STATEMENT_ROWS_MAX as i64
        );
        let (rows, mut found) = (self.rows(query).await?, Vec::new());
        for row in &rows {
            let stored = row.optional::<AccountId>(3)?;
            if stored.is_none_or(|it| it == merchant) && !row.get::<bool>(4)? {
                let (id, account) = (row.get(1)?, row.get(2)?);
                found.push(MerchantSubmission { id, account, is_certain: stored.is_some() });
            }
        }
        Ok((found, rows.last().map(|row| row.get(0)).transpose()?))
    }

    /// Stores the merchants of these payments, so that no later erasure asks the ledger again.
    pub async fn backfill_merchants(&self, recorded: &[Subject]) -> Result<()> {
        if recorded.is_empty() {
            return Ok(());
        }
        let mut transaction = self.begin().await?;
        transaction.lock(LOCK).await?;
        for it in recorded {
            let update = "UPDATE payment_texts SET merchant = ? WHERE id = ? AND content = ?";
            transaction.execute(sql!(update, it.merchant(), it.id, it.content())).await?;
        }
        transaction.commit().await
    }
}
