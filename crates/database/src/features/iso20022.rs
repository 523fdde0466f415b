//! The ISO 20022 orders of the institution's own systems, and the messages that wait for those systems.
//!
//! The row of an order binds its id to its first content, and decides once whether it may go to the ledger. Only the
//! ledger knows whether it is paid.

use tributary_types::{AccountId, InstitutionId, PaymentId, TimeMs};

use crate::sql::{Row, Sql, sql};
use crate::{Database, Error, Result};

const ORDERS: &str =
    "SELECT id, received, content, account, document, payee, rejection, due FROM iso_orders";
const INBOX: &str =
    "SELECT id, received, kind, uetr, sender, account, payment, document, payer FROM iso_inbox";
/// Other writers wait for each statement.
const STATEMENT_ROWS_MAX: u32 = 1_000;
/// Stands for no sender in `iso_names`.
const OWN: i64 = -1;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OrderRow {
    pub id: String,
    pub received: TimeMs,
    /// What the gateway has made of the order, as JSON. Only the end of a stop changes it.
    pub content: String,
    /// The one that pays, if it exists.
    pub account: Option<AccountId>,
    /// `None` once it is erased.
    pub document: Option<String>,
    /// It is set once, and not after a `rejection`. An order goes to the ledger only while it has this alone.
    pub payee: Option<AccountId>,
    pub rejection: Option<String>,
    /// When a gateway should work on it next. `None` once it is finished.
    pub due: Option<TimeMs>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InboxRow {
    pub id: String,
    pub received: TimeMs,
    /// Such as `pacs.008.001.08`.
    pub kind: String,
    pub uetr: String,
    pub sender: InstitutionId,
    /// The own account that it is about.
    pub account: AccountId,
    pub payment: Option<PaymentId>,
    /// That of `payment`, if another institution has made it.
    pub payer: Option<AccountId>,
    /// `None` once it is taken or erased. The row stays, so that the message does not come again.
    pub document: Option<String>,
}

/// What a message can call a transfer instead of its UETR.
#[derive(Debug, Clone, Copy)]
pub enum Name<'a> {
    /// The `TxId` of an own order. A trigger also claims it, for release 0.3.
    Sent(&'a str),
    /// The UETR that a retry has added to an own order.
    Alias(&'a str),
    /// The `TxId` of a transfer that has arrived.
    Arrived(&'a str),
    /// An id of a recall that has arrived.
    Recall(&'a str),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NameRow {
    /// `None` for an own order.
    pub sender: Option<InstitutionId>,
    pub uetr: String,
    /// The transfer came without a UETR, so it shares its name with no other.
    pub is_derived: bool,
    /// Transfers with other UETRs have this name too.
    pub is_shared: bool,
    /// Of the latest claim, so that the name lasts as long as its transfers.
    pub received: TimeMs,
}

impl Name<'_> {
    fn text(self) -> String {
        match self {
            Self::Sent(id) => format!("sent {id}"),
            Self::Alias(uetr) => format!("alias {uetr}"),
            Self::Arrived(id) => format!("arrived {id}"),
            Self::Recall(id) => format!("recall {id}"),
        }
    }
}

impl Database {
    /// One row for each sender that has used the name.
    pub async fn iso_names(&self, name: Name<'_>) -> Result<Vec<NameRow>> {
        let query = "SELECT NULLIF(sender, ?), uetr, is_derived, is_shared, received FROM iso_names WHERE name = ?";
        self.rows(sql!(query, OWN, name.text())).await?.iter().map(read_name).collect()
    }

    /// Returns the first claim. One for another UETR makes the name shared, unless one of the two is derived.
    pub async fn claim_iso_name(&self, name: Name<'_>, new: &NameRow) -> Result<NameRow> {
        let NameRow { sender, uetr, is_derived, is_shared, received } = new;
        let claim = "INSERT INTO iso_names AS kept VALUES (?, ?, ?, ?, ?, ?) ON CONFLICT (name, sender) DO UPDATE SET \
            is_shared = CASE WHEN kept.uetr = excluded.uetr THEN kept.is_shared ELSE 1 END, \
            received = CASE WHEN kept.received < excluded.received THEN excluded.received ELSE kept.received END \
            WHERE kept.uetr = excluded.uetr OR kept.is_derived + excluded.is_derived = 0";
        let number = sender.map_or(OWN, |it| i64::from(it.get()));
        self.execute(sql!(claim, name.text(), number, uetr, is_derived, is_shared, received))
            .await?;
        let kept = self.iso_names(name).await?.into_iter().find(|it| it.sender == *sender);
        kept.ok_or_else(|| Error::Failed(format!("the name of {uetr} is gone")))
    }

    /// The next orders that may be older than the table of names. `None` once all have their names.
    pub async fn unnamed_iso_orders(&self, limit: u32) -> Result<Option<Vec<OrderRow>>> {
        let Some(row) = self.row(sql!("SELECT named_through FROM iso_naming")).await? else {
            return Ok(None);
        };
        let after: String = row.get(0)?;
        let query = Sql::new(ORDERS).and(sql!("WHERE id > ? ORDER BY id LIMIT ?", after, limit));
        self.rows(query).await?.iter().map(read_order).collect::<Result<_>>().map(Some)
    }

    /// Up to the order with this id, or else all.
    pub async fn mark_iso_orders_named(&self, last: Option<&str>) -> Result<()> {
        let statement = match last {
            Some(id) => {
                sql!("UPDATE iso_naming SET named_through = ? WHERE named_through < ?", id, id)
            }
            None => sql!("DELETE FROM iso_naming"),
        };
        self.execute(statement).await.map(drop)
    }

    /// Returns the row that has this id: an earlier one, or `new`.
    pub async fn bind_iso_order(&self, new: &OrderRow) -> Result<OrderRow> {
        let OrderRow { id, received, content, account, document, payee, rejection, due } = new;
        let insert =
            "INSERT INTO iso_orders VALUES (?, ?, ?, ?, ?, ?, ?, ?, NULL) ON CONFLICT DO NOTHING";
        let insert = sql!(insert, id, received, content, account, document, payee, rejection, due);
        if self.execute(insert).await? == 1 { Ok(new.clone()) } else { self.bound_order(id).await }
    }

    /// Sets the payee or the rejection, unless the order has one of them. Returns the row as it is then.
    pub async fn decide_iso_order(
        &self,
        id: &str,
        decision: Result<AccountId, &str>,
    ) -> Result<OrderRow> {
        let update = "UPDATE iso_orders SET payee = ?, rejection = ? \
                      WHERE id = ? AND payee IS NULL AND rejection IS NULL";
        self.execute(sql!(update, decision.ok(), decision.err(), id)).await?;
        self.bound_order(id).await
    }

    /// For an order that can no longer be paid, also if it has a payee.
    pub async fn reject_iso_order(&self, id: &str, rejection: &str) -> Result<()> {
        let update = "UPDATE iso_orders SET rejection = ? WHERE id = ? AND rejection IS NULL";
        self.execute(sql!(update, rejection, id)).await.map(drop)
    }

    pub async fn iso_order(&self, id: &str) -> Result<Option<OrderRow>> {
        let row = self.row(Sql::new(ORDERS).and(sql!("WHERE id = ?", id))).await?;
        row.as_ref().map(read_order).transpose()
    }

    /// The paid or pending returns with this UETR, to any bank, that have this hexadecimal hash in their `content`.
    pub async fn iso_returns(&self, uetr: &str, essence: &str) -> Result<Vec<OrderRow>> {
        // A return's id goes on with a slash and a hash, so it is in this range even if the collation skips slashes.
        let (end, pattern) = (format!("{uetr}z"), format!("%{essence}%"));
        let wanted = "WHERE id > ? AND id < ? AND rejection IS NULL AND content LIKE ?";
        let wanted = sql!(wanted, uetr, end.as_str(), pattern.as_str());
        self.rows(Sql::new(ORDERS).and(wanted)).await?.iter().map(read_order).collect()
    }

    /// The longest overdue first.
    pub async fn due_iso_orders(&self, now: TimeMs, limit: u32) -> Result<Vec<OrderRow>> {
        let query = Sql::new(ORDERS).and(sql!("WHERE due <= ? ORDER BY due LIMIT ?", now, limit));
        self.rows(query).await?.iter().map(read_order).collect()
    }

    /// In the order of their ids.
    pub async fn iso_orders_due_at(
        &self,
        due: TimeMs,
        after: &str,
        limit: u32,
    ) -> Result<Vec<OrderRow>> {
        let wanted = sql!("WHERE due = ? AND id > ? ORDER BY id LIMIT ?", due, after, limit);
        self.rows(Sql::new(ORDERS).and(wanted)).await?.iter().map(read_order).collect()
    }

    /// Of the gateways that have read the `stopped` row, only the first changes it. An earlier rejection stays.
    pub async fn end_iso_stop(
        &self,
        stopped: &OrderRow,
        content: &str,
        rejection: Option<&str>,
        due: TimeMs,
    ) -> Result<()> {
        let update = "UPDATE iso_orders SET content = ?, rejection = COALESCE(rejection, ?), due = ? \
                      WHERE id = ? AND due = ?";
        self.execute(sql!(update, content, rejection, due, stopped.id, stopped.due)).await.map(drop)
    }

    /// `true` for only one of the gateways that have read this row.
    pub async fn postpone_iso_order(&self, row: &OrderRow, due: TimeMs) -> Result<bool> {
        let update =
            sql!("UPDATE iso_orders SET due = ? WHERE id = ? AND due = ?", due, row.id, row.due);
        Ok(self.execute(update).await? == 1)
    }

    /// `payment` only lets an erasure find the row.
    pub async fn finish_iso_order(&self, id: &str, payment: Option<PaymentId>) -> Result<()> {
        let update =
            sql!("UPDATE iso_orders SET due = NULL, payment = ? WHERE id = ?", payment, id);
        self.execute(update).await.map(drop)
    }

    /// Unfinished orders, and messages in the inbox. Each is counted up to `most`.
    pub async fn open_iso_rows(&self, most: u32) -> Result<[u32; 2]> {
        let query = "SELECT (SELECT count(*) FROM (SELECT 1 FROM iso_orders WHERE due IS NOT NULL LIMIT ?) AS o), \
                     (SELECT count(*) FROM (SELECT 1 FROM iso_inbox WHERE document IS NOT NULL LIMIT ?) AS i)";
        let row = self.row(sql!(query, most, most)).await?;
        row.map_or(Ok([0; 2]), |row| Ok([row.get(0)?, row.get(1)?]))
    }

    /// Takes each id once.
    pub async fn add_to_iso_inbox(&self, new: &InboxRow) -> Result<()> {
        let InboxRow { id, received, kind, uetr, sender, account, payment, payer, document } = new;
        let insert =
            "INSERT INTO iso_inbox VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO NOTHING";
        let insert =
            sql!(insert, id, received, kind, uetr, sender.get(), account, payment, payer, document);
        self.execute(insert).await.map(drop)
    }

    /// The oldest that are not taken.
    pub async fn iso_inbox(&self, limit: u32) -> Result<Vec<InboxRow>> {
        let wanted = sql!("WHERE document IS NOT NULL ORDER BY received, id LIMIT ?", limit);
        self.rows(Sql::new(INBOX).and(wanted)).await?.iter().map(read_inbox).collect()
    }

    /// The messages of one kind about a transfer, the oldest first. They include those that are taken.
    pub async fn iso_messages(&self, uetr: &str, kind: &str) -> Result<Vec<InboxRow>> {
        let wanted = sql!("WHERE uetr = ? AND kind = ? ORDER BY received, id", uetr, kind);
        self.rows(Sql::new(INBOX).and(wanted)).await?.iter().map(read_inbox).collect()
    }

    /// How many of this sender are not taken, up to `most`.
    pub async fn unread_iso_messages(&self, sender: InstitutionId, most: u32) -> Result<u32> {
        let query = "SELECT count(*) FROM (SELECT 1 FROM iso_inbox WHERE document IS NOT NULL AND sender = ? LIMIT ?) AS i";
        self.row(sql!(query, sender.get(), most)).await?.map_or(Ok(0), |row| row.get(0))
    }

    /// `false` if no message has had this id.
    pub async fn take_from_iso_inbox(&self, id: &str) -> Result<bool> {
        Ok(self.execute(sql!("UPDATE iso_inbox SET document = NULL WHERE id = ?", id)).await? == 1)
    }

    /// Removes some of the rows from before this time. Returns whether there may be more.
    pub async fn remove_iso_rows(&self, before: TimeMs) -> Result<bool> {
        let mut has_more = false;
        for delete in [
            "DELETE FROM iso_orders WHERE id IN (SELECT id FROM iso_orders WHERE received < ? LIMIT ?)",
            "DELETE FROM iso_inbox WHERE id IN (SELECT id FROM iso_inbox WHERE received < ? LIMIT ?)",
        ] {
            has_more |= self.execute(sql!(delete, before, STATEMENT_ROWS_MAX)).await? > 0;
        }
        if has_more {
            return Ok(true);
        }
        // Names go after their orders. The outer condition spares one that is claimed again meanwhile.
        let delete = "DELETE FROM iso_names WHERE received < ? AND (name, sender) IN \
                      (SELECT name, sender FROM iso_names WHERE received < ? LIMIT ?)";
        Ok(self.execute(sql!(delete, before, before, STATEMENT_ROWS_MAX)).await? > 0)
    }

    /// `whose` is a condition on `account` or `payment`. Returns whether a document was erased.
    pub(crate) async fn erase_iso_documents(&self, whose: impl Fn() -> Sql) -> Result<bool> {
        let mut has_erased = false;
        for update in [
            "UPDATE iso_orders SET document = NULL WHERE id IN (SELECT id FROM iso_orders",
            "UPDATE iso_inbox SET document = NULL WHERE id IN (SELECT id FROM iso_inbox",
        ] {
            let some = || {
                let wanted = sql!("WHERE document IS NOT NULL AND").and(whose());
                sql!(update).and(wanted).and(sql!("LIMIT ?)", STATEMENT_ROWS_MAX))
            };
            while self.execute(some()).await? > 0 {
                has_erased = true;
            }
        }
        Ok(has_erased)
    }

    async fn bound_order(&self, id: &str) -> Result<OrderRow> {
        self.iso_order(id).await?.ok_or_else(|| Error::Failed(format!("the order {id} is gone")))
    }
}

fn read_order(row: &Row) -> Result<OrderRow> {
    Ok(OrderRow {
        id: row.get(0)?,
        received: row.get(1)?,
        content: row.get(2)?,
        account: row.optional(3)?,
        document: row.optional(4)?,
        payee: row.optional(5)?,
        rejection: row.optional(6)?,
        due: row.optional(7)?,
    })
}

fn read_name(row: &Row) -> Result<NameRow> {
    Ok(NameRow {
        sender: row.optional(0)?.map(InstitutionId::new),
        uetr: row.get(1)?,
        is_derived: row.get(2)?,
        is_shared: row.get(3)?,
        received: row.get(4)?,
    })
}

fn read_inbox(row: &Row) -> Result<InboxRow> {
    Ok(InboxRow {
        id: row.get(0)?,
        received: row.get(1)?,
        kind: row.get(2)?,
        uetr: row.get(3)?,
        sender: InstitutionId::new(row.get(4)?),
        account: row.get(5)?,
        payment: row.optional(6)?,
        document: row.optional(7)?,
        payer: row.optional(8)?,
    })
}
