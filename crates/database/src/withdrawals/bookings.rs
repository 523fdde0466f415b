//! Finds the withdrawal that a payment has booked or returned.

use tributary_types::{AccountClass, AccountId, PaymentId, TimeMs};

use super::{SELECT, WithdrawalRow, WithdrawalState, read};
use crate::sql::sql;
use crate::texts::{Subject, Texts};
use crate::{Database, Result};

/// The rows that may lack a payment which the ledger has. An index has exactly this condition.
const UNCONFIRMED: &str = "FROM withdrawals WHERE \
    (state IS NOT NULL AND payment IS NULL OR is_returning = 1 AND return_payment IS NULL)";

/// The withdrawal of a payment, as it was when the ledger was last asked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WithdrawalLink {
    pub id: String,
    pub state: WithdrawalState,
    pub is_owed: bool,
}

impl Database {
    /// The withdrawals that one of these payments may have booked, without their rows knowing it yet.
    pub async fn unconfirmed_withdrawals(&self, payments: &[Subject]) -> Result<Vec<String>> {
        let accounts: Vec<_> = payments.iter().filter_map(holder).map(|it| sql!("?", it)).collect();
        if accounts.is_empty() || self.is_absent() {
            return Ok(Vec::new());
        }
        let query = sql!(SELECT).and(sql!(UNCONFIRMED)).and(sql!("AND account IN ("));
        let mut ids = Vec::new();
        for row in self.rows(query.and_list(accounts).and(sql!(")"))).await? {
            let row = read(&row)?;
            if payments.iter().any(|it| row.fits(it) && row.booking_like(it).is_none()) {
                ids.push(row.id);
            }
        }
        Ok(ids)
    }

    /// Takes turns among the unconfirmed withdrawals that no call has returned since `since`.
    pub async fn withdrawals_to_check(
        &self,
        since: TimeMs,
        now: TimeMs,
        limit: u32,
    ) -> Result<Vec<String>> {
        let due = sql!("AND checked < ? ORDER BY checked LIMIT ?", since, limit);
        let rows = self.rows(sql!("SELECT id").and(sql!(UNCONFIRMED)).and(due)).await?;
        let ids = rows.iter().map(|it| it.get(0)).collect::<Result<Vec<String>>>()?;
        for id in &ids {
            self.execute(sql!("UPDATE withdrawals SET checked = ? WHERE id = ?", now, id)).await?;
        }
        Ok(ids)
    }

    /// Only deposits and withdrawals cause a query.
    pub(crate) async fn read_withdrawal_links(
        &self,
        payments: &[Subject],
        texts: &mut [Texts],
    ) -> Result<()> {
        let ids: Vec<_> =
            payments.iter().filter(|it| holder(it).is_some()).map(|it| it.id).collect();
        if ids.is_empty() {
            return Ok(());
        }
        let mut query = sql!(SELECT);
        for start in ["FROM withdrawals WHERE payment IN (", "OR return_payment IN ("] {
            query =
                query.and(sql!(start)).and_list(ids.iter().map(|it| sql!("?", it))).and(sql!(")"));
        }
        let rows = self.rows(query).await?.iter().map(read).collect::<Result<Vec<_>>>()?;
        for (payment, texts) in payments.iter().zip(texts) {
            let found = rows
                .iter()
                .find(|it| it.booking_like(payment) == Some(payment.id) && it.fits(payment));
            texts.withdrawal = found.and_then(|row| {
                let is_owed = row.is_returning && row.state != Some(WithdrawalState::Returned);
                Some(WithdrawalLink { id: row.id.clone(), state: row.state?, is_owed })
            });
        }
        Ok(())
    }
}

impl WithdrawalRow {
    /// An id is not enough, because different payments can be submitted under one.
    fn fits(&self, payment: &Subject) -> bool {
        (holder(payment), payment.amount, payment.reference)
            == (Some(self.account), self.content.amount, self.content.reference)
    }

    /// Its booking in the direction of this payment.
    fn booking_like(&self, payment: &Subject) -> Option<PaymentId> {
        if payment.payer == self.account { self.payment } else { self.return_payment }
    }
}

/// The account that pays an issuer, or is paid by one.
fn holder(payment: &Subject) -> Option<AccountId> {
    match (payment.payer.class(), payment.payee.class()) {
        (_, AccountClass::Issuer) => Some(payment.payer),
        (AccountClass::Issuer, _) => Some(payment.payee),
        _ => None,
    }
}
