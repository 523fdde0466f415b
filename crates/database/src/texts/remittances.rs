//! What the payer's bank has told about a credit, for the payee's statement.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};
use tributary_types::{AccountId, PaymentId};

use super::{LOCK, STATEMENT_ROWS_MAX, Subject, among};
use crate::sql::{Json, sql};
use crate::{Database, Result};

/// No text is empty. Ids and references have at most 35 characters, and the others 140.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remittance {
    pub end_to_end_id: Option<String>,
    pub debtor_name: Option<String>,
    pub lines: Vec<String>,
    /// The creditor's references, and numbers of invoices.
    pub references: Vec<String>,
}

impl Database {
    /// The first one for a payment stays. None passes an erasure of a party's texts since the payment.
    pub async fn add_remittance(
        &self,
        id: PaymentId,
        payer: AccountId,
        payee: AccountId,
        remittance: &Remittance,
    ) -> Result<()> {
        let mut transaction = self.begin().await?;
        transaction.lock(LOCK).await?;
        let query =
            "SELECT erased_at FROM text_erasures WHERE account IN (?, ?) AND erased_at >= ?";
        let erasures = transaction.rows(sql!(query, payer, payee, id.time())).await?;
        let content = erasures.is_empty().then_some(Json(remittance));
        let insert = "INSERT INTO remittances (payment, payer, account, received, content) \
                      VALUES (?, ?, ?, ?, ?) ON CONFLICT DO NOTHING";
        transaction.execute(sql!(insert, id, payer, payee, id.time(), content)).await?;
        transaction.commit().await
    }

    /// One entry for each of these payments.
    pub async fn remittances(&self, subjects: &[Subject]) -> Result<Vec<Option<Remittance>>> {
        if self.is_absent() {
            return Ok(vec![None; subjects.len()]);
        }
        let ids: Vec<_> = subjects.iter().map(|it| it.id).collect();
        let mut found = HashMap::<(PaymentId, AccountId, AccountId), Remittance>::new();
        for some in ids.chunks(STATEMENT_ROWS_MAX) {
            let select = "SELECT payment, payer, account, content FROM remittances \
                          WHERE content IS NOT NULL AND payment";
            for row in self.rows(among(select, some)).await? {
                let key = (row.get(0)?, row.get(1)?, row.get(2)?);
                found.insert(key, row.get::<Json<Remittance>>(3)?.0);
            }
        }
        Ok(subjects.iter().map(|it| found.get(&(it.id, it.payer, it.payee)).cloned()).collect())
    }
}
