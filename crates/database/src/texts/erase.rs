//! Erases texts. Their rows stay without them, so that nothing can store them again.

use std::collections::{BTreeMap, BTreeSet};

use tributary_types::{AccountId, PaymentId, Reference, TimeMs};

use super::attached::KEY_KEPT_MS;
use super::{LOCK, ReferenceKey, STATEMENT_ROWS_MAX, Subject, among, references};
use crate::connection::Transaction;
use crate::sql::{Sql, sql};
use crate::{Database, Result};

/// The ledger's limit for a split or transaction.
const LEGS_MAX: u16 = 64;
/// A customer can have millions of rows, and other writers wait for each transaction.
const TRANSACTION_ROWS_MAX: u32 = 2_000;

impl Database {
    /// Erases what was submitted under an id, with its other legs and its repetitions. `recorded` are
    /// the ledger's payments with that id. Returns whether the id is known.
    pub async fn erase_payment_texts(&self, id: PaymentId, recorded: &[Subject]) -> Result<bool> {
        let had_document = self.erase_iso_documents(|| sql!("payment = ?", id)).await?;
        let had_remittance = self.erase_remittances(|| sql!("payment = ?", id)).await?;
        let mut transaction = self.begin().await?;
        transaction.lock(LOCK).await?;
        let mut keys: BTreeSet<_> = recorded.iter().map(Subject::reference_key).collect();
        let query = sql!("SELECT DISTINCT first_leg FROM payment_texts WHERE id = ?", id);
        for row in transaction.rows(query).await? {
            let submissions = with_repetitions(&mut transaction, row.get(0)?).await?;
            keys.extend(erase_submissions(&mut transaction, &submissions).await?);
        }
        let is_known = had_document || had_remittance || !keys.is_empty();
        keys.retain(ReferenceKey::may_have_text);
        for key in keys {
            let statement = sql!(references::INSERT).and(key.erased_row()).and(sql!(
                "ON CONFLICT (account, reference, other) DO UPDATE SET original = NULL, is_erased = 1"
            ));
            transaction.execute(statement).await?;
        }
        transaction.commit().await.map(|()| is_known)
    }

    /// Erases the texts of all submissions from or to a customer. After an error, call it again.
    pub async fn erase_customer_texts(&self, customer: AccountId, now: TimeMs) -> Result<()> {
        let mut transaction = self.begin().await?;
        transaction.lock(LOCK).await?;
        let insert =
            "INSERT INTO text_erasures (account, erased_at) VALUES (?, ?) ON CONFLICT DO NOTHING";
        transaction.execute(sql!(insert, customer, now)).await?;
        transaction.commit().await?;
        for whose in ["account = ?", "other <> account AND other = ?"] {
            while self.erase_some_submissions(whose, customer).await? {}
            let mut after = Some(Reference::default());
            while let Some(last) = after {
                after = self.erase_some_references(whose, customer, last).await?;
            }
        }
        for whose in ["account = ?", "payer = ?"] {
            self.erase_remittances(|| sql!(whose, customer)).await?;
        }
        self.erase_iso_documents(|| sql!("account = ?", customer)).await.map(drop)
    }

    /// Returns whether there was one.
    async fn erase_remittances(&self, whose: impl Fn() -> Sql) -> Result<bool> {
        let update = "UPDATE remittances SET content = NULL WHERE (payment, payer, account) IN \
                      (SELECT payment, payer, account FROM remittances WHERE content IS NOT NULL AND";
        let some = || sql!(update).and(whose()).and(sql!("LIMIT ?)", TRANSACTION_ROWS_MAX));
        let mut has_erased = false;
        while self.execute(some()).await? > 0 {
            has_erased = true;
        }
        Ok(has_erased)
    }

    /// Returns whether there may be more.
    async fn erase_some_submissions(
        &self,
        whose: &'static str,
        customer: AccountId,
    ) -> Result<bool> {
        let mut transaction = self.begin().await?;
        transaction.lock(LOCK).await?;
        let query = sql!("SELECT submission FROM payment_texts WHERE is_erased = 0 AND")
            .and(sql!(whose, customer))
            .and(sql!("LIMIT ?", TRANSACTION_ROWS_MAX));
        let rows = transaction.rows(query).await?;
        let submissions: Vec<PaymentId> =
            rows.iter().map(|row| row.get(0)).collect::<Result<_>>()?;
        erase_submissions(&mut transaction, &submissions).await?;
        transaction.commit().await.map(|()| submissions.len() == TRANSACTION_ROWS_MAX as usize)
    }

    /// Returns the last one that it has erased.
    async fn erase_some_references(
        &self,
        whose: &'static str,
        customer: AccountId,
        after: Reference,
    ) -> Result<Option<Reference>> {
        let wanted =
            || sql!(whose, customer).and(sql!("AND is_erased = 0 AND reference > ?", after));
        let query = sql!("SELECT reference FROM reference_texts WHERE")
            .and(wanted())
            .and(sql!("ORDER BY reference LIMIT ?", TRANSACTION_ROWS_MAX));
        let Some(last) = self.rows(query).await?.pop() else { return Ok(None) };
        let last: Reference = last.get(0)?;
        let update = sql!("UPDATE reference_texts SET original = NULL, is_erased = 1 WHERE");
        let mut transaction = self.begin().await?;
        transaction.lock(LOCK).await?;
        transaction.execute(update.and(wanted()).and(sql!("AND reference <= ?", last))).await?;
        transaction.commit().await.map(|()| Some(last))
    }
}

/// The submissions of all legs of a request, and the open ones under other ids with the same key.
async fn with_repetitions(
    transaction: &mut Transaction,
    first: PaymentId,
) -> Result<Vec<PaymentId>> {
    let legs: Vec<_> = (0..LEGS_MAX).map(|number| first.leg(number)).collect();
    let query = among("SELECT submission, request FROM payment_texts WHERE id", &legs);
    let mut found = BTreeMap::<PaymentId, Vec<u8>>::new();
    for row in transaction.rows(query.and(sql!("AND first_leg = ?", first))).await? {
        found.insert(row.get(0)?, row.get(1)?);
    }
    let (mut submissions, requests): (Vec<_>, Vec<_>) = found.into_iter().unzip();
    let [from, to] = [first.time().minus_ms(KEY_KEPT_MS), first.time().plus_ms(KEY_KEPT_MS)]
        .map(|time| PaymentId::of_bits(time, 0));
    for some in requests.chunks(STATEMENT_ROWS_MAX) {
        let query =
            among("SELECT submission FROM payment_texts WHERE is_open = 1 AND request", some);
        for row in transaction.rows(query.and(sql!("AND id > ? AND id < ?", from, to))).await? {
            submissions.push(row.get(0)?);
        }
    }
    Ok(submissions)
}

/// Also erases the references of legs between merchants, which no customer's key has. Returns the
/// keys of the references of all these submissions.
async fn erase_submissions(
    transaction: &mut Transaction,
    all: &[PaymentId],
) -> Result<Vec<ReferenceKey>> {
    let (mut keys, mut of_merchants) = (Vec::new(), BTreeSet::new());
    for some in all.chunks(STATEMENT_ROWS_MAX) {
        let select =
            "SELECT account, reference, other, merchant FROM payment_texts WHERE submission";
        for row in transaction.rows(among(select, some)).await? {
            let (mut key, merchant) = (ReferenceKey::read(&row)?, row.optional::<AccountId>(3)?);
            if let Some(payee) = merchant.filter(|it| key.other.is_merchant() && *it != key.other) {
                key.account = key.other;
                of_merchants.extend([key, ReferenceKey { account: payee, other: payee, ..key }]);
            }
            keys.push(key);
        }
        let update = "UPDATE payment_texts SET description = NULL, metadata = NULL, is_open = 0, \
                      is_erased = 1 WHERE submission";
        transaction.execute(among(update, some)).await?;
        transaction.execute(among("DELETE FROM payment_metadata WHERE submission", some)).await?;
    }
    of_merchants.retain(ReferenceKey::may_have_text);
    for ReferenceKey { account, reference, other } in of_merchants {
        let update = "UPDATE reference_texts SET original = NULL, is_erased = 1 \
                      WHERE account = ? AND reference = ? AND other = ?";
        transaction.execute(sql!(update, account, Reference(reference), other)).await?;
    }
    Ok(keys)
}
