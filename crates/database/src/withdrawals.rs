//! Which withdrawals exist, and which were sent to a bank.
//!
//! A row also has the payments that the ledger had when it was last asked. They select rows for
//! lists, and show what a restore of the cluster has lost. They never count as paid.

mod bookings;
mod events;

use serde::{Deserialize, Serialize};
use tributary_types::{AccountId, Amount, AssetId, PaymentId, Reference, TimeMs};

pub use self::bookings::WithdrawalLink;
pub use self::events::{EventPlace, WithdrawalEvent, WithdrawalStep};
use crate::sql::{Row, Sql, sql};
use crate::{Database, Error, Result};

const SELECT: &str = "SELECT id, account, amount, asset, reference, requested, state, sent, \
                      bank_reference, first_payment, payment, return_payment, is_recovered, \
                      is_returning, refused";
/// How many columns [`SELECT`] has.
const COLUMNS: usize = 15;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum WithdrawalState {
    Requested,
    Sent,
    Returned,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WithdrawalContent {
    pub amount: Amount,
    pub asset: AssetId,
    pub reference: Reference,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WithdrawalRow {
    pub id: String,
    pub account: AccountId,
    pub content: WithdrawalContent,
    pub requested: TimeMs,
    /// It was first seen in the ledger, so another database may have had its mark `sent`.
    pub is_recovered: bool,
    /// `None` keeps a request that was never booked out of lists.
    pub state: Option<WithdrawalState>,
    pub sent: Option<TimeMs>,
    pub bank_reference: Option<String>,
    /// It differs from `payment` once the withdrawal is booked again.
    pub first_payment: Option<PaymentId>,
    pub payment: Option<PaymentId>,
    pub return_payment: Option<PaymentId>,
    /// A return has begun. The mark is never cleared, because that return may still execute.
    pub is_returning: bool,
    /// When the ledger first refused its return.
    pub refused: Option<TimeMs>,
}

#[derive(Debug, Clone, Default)]
pub struct WithdrawalSelection {
    pub account: Option<AccountId>,
    pub state: Option<WithdrawalState>,
    pub booked_since: Option<TimeMs>,
    pub only_owed: bool,
    pub from: Option<TimeMs>,
    pub before: Option<TimeMs>,
    /// The time of request and the id of the last row of the page before.
    pub after: Option<(TimeMs, String)>,
}

impl WithdrawalState {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Requested => "requested",
            Self::Sent => "sent",
            Self::Returned => "returned",
        }
    }

    pub fn named(name: &str) -> Result<Self, String> {
        let all = [Self::Requested, Self::Sent, Self::Returned];
        let found = all.into_iter().find(|it| it.as_str() == name);
        found.ok_or_else(|| "a withdrawal is requested, sent or returned".to_owned())
    }
}

impl Database {
    /// Replaces a request of which no payment was seen. Any other stays, and gives `false`.
    pub async fn add_withdrawal(
        &self,
        id: &str,
        account: AccountId,
        content: WithdrawalContent,
        requested: TimeMs,
        is_recovered: bool,
    ) -> Result<bool> {
        let added = sql!(
            "INSERT INTO withdrawals (id, account, amount, asset, reference, requested, state, \
             is_recovered) VALUES (?, ?, ?, ?, ?, ?, 'requested', ?) ON CONFLICT (id) DO UPDATE SET \
             amount = excluded.amount, asset = excluded.asset, reference = excluded.reference, \
             requested = excluded.requested, state = excluded.state \
             WHERE withdrawals.payment IS NULL",
            id,
            account,
            content.amount,
            content.asset.get(),
            content.reference,
            requested,
            is_recovered,
        );
        Ok(self.execute(added).await? == 1)
    }

    /// Stores what the ledger has. `false` if another writer has changed the row since `old` was read.
    pub async fn update_withdrawal(
        &self,
        old: &WithdrawalRow,
        new: &WithdrawalRow,
    ) -> Result<bool> {
        let changed = sql!(
            "UPDATE withdrawals SET amount = ?, asset = ?, reference = ?, state = ?, \
             first_payment = ?, payment = ?, return_payment = ?, booked = ?, \
             refused = COALESCE(refused, ?) \
             WHERE id = ? AND requested = ? AND state IS NOT DISTINCT FROM ? \
             AND payment IS NOT DISTINCT FROM ?",
            new.content.amount,
            new.content.asset.get(),
            new.content.reference,
            new.state.map(WithdrawalState::as_str),
            new.first_payment,
            new.payment,
            new.return_payment,
            new.payment.max(new.return_payment).map(|id| id.time()),
            new.refused,
            old.id,
            old.requested,
            old.state.map(WithdrawalState::as_str),
            old.payment,
        );
        Ok(self.execute(changed).await? == 1)
    }

    /// `true` for only one call, and for none once a return has begun.
    pub async fn mark_withdrawal_sent(
        &self,
        id: &str,
        bank_reference: Option<&str>,
        time: TimeMs,
    ) -> Result<bool> {
        let marked = sql!(
            "UPDATE withdrawals SET state = 'sent', sent = ?, bank_reference = ? \
             WHERE id = ? AND sent IS NULL AND return_payment IS NULL AND is_returning IS NULL",
            time,
            bank_reference,
            id,
        );
        Ok(self.execute(marked).await? == 1)
    }

    /// The first proof stays.
    pub async fn keep_withdrawal_proof(&self, id: &str, proof: Vec<u8>) -> Result<()> {
        let insert = "INSERT INTO withdrawal_proofs VALUES (?, ?) ON CONFLICT DO NOTHING";
        self.execute(sql!(insert, id, proof)).await.map(drop)
    }

    pub async fn withdrawal_proof(&self, id: &str) -> Result<Option<Vec<u8>>> {
        let row = self.row(sql!("SELECT proof FROM withdrawal_proofs WHERE id = ?", id)).await?;
        row.map(|it| it.get(0)).transpose()
    }

    /// `false` if it may have been sent, and `must_be_unsent`.
    pub async fn begin_return(&self, id: &str, must_be_unsent: bool) -> Result<bool> {
        let mut begun = sql!("UPDATE withdrawals SET is_returning = 1 WHERE id = ?", id);
        if must_be_unsent {
            begun = begun.and(sql!("AND sent IS NULL AND is_recovered = 0"));
        }
        Ok(self.execute(begun).await? == 1)
    }

    pub async fn withdrawal(&self, id: &str) -> Result<Option<WithdrawalRow>> {
        let row = self.row(Sql::new(SELECT).and(sql!("FROM withdrawals WHERE id = ?", id))).await?;
        row.as_ref().map(read).transpose()
    }

    /// Newest first.
    pub async fn withdrawals(
        &self,
        wanted: &WithdrawalSelection,
        limit: u32,
    ) -> Result<Vec<WithdrawalRow>> {
        let parts = [
            Some(sql!("FROM withdrawals WHERE state IS NOT NULL")),
            wanted
                .only_owed
                .then(|| sql!("AND is_returning = 1 AND state IN ('requested', 'sent')")),
            wanted.account.map(|it| sql!("AND account = ?", it)),
            wanted.state.map(|it| sql!("AND state = ?", it.as_str())),
            wanted.from.map(|it| sql!("AND requested >= ?", it)),
            wanted.before.map(|it| sql!("AND requested < ?", it)),
            wanted.booked_since.map(|it| sql!("AND booked >= ?", it)),
            wanted.after.as_ref().map(|(time, id)| sql!("AND (requested, id) < (?, ?)", time, id)),
            Some(sql!("ORDER BY requested DESC, id DESC LIMIT ?", limit)),
        ];
        let query = parts.into_iter().flatten().fold(Sql::new(SELECT), Sql::and);
        self.rows(query).await?.iter().map(read).collect()
    }
}

fn read(row: &Row) -> Result<WithdrawalRow> {
    let state = row.optional::<String>(6)?.map(|it| WithdrawalState::named(&it));
    Ok(WithdrawalRow {
        id: row.get(0)?,
        account: row.get(1)?,
        content: WithdrawalContent {
            amount: row.get(2)?,
            asset: AssetId::new(row.get(3)?),
            reference: row.get(4)?,
        },
        requested: row.get(5)?,
        is_recovered: row.get(12)?,
        state: state.transpose().map_err(Error::Damaged)?,
        sent: row.optional(7)?,
        bank_reference: row.optional(8)?,
        first_payment: row.optional(9)?,
        payment: row.optional(10)?,
        return_payment: row.optional(11)?,
        is_returning: row.optional(13)?.unwrap_or(false),
        refused: row.optional(14)?,
    })
}
