//! The texts of references that a block has only as a hash.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::BoxFuture;
use tributary_types::{AccountClass, AccountId, Reference, TimeMs};

use super::{LOCK, STATEMENT_ROWS_MAX, Subject, Texts};
use crate::connection::Transaction;
use crate::sql::{Row, Sql, sql};
use crate::{Database, Result};

/// Other writers wait for one transaction.
const TRANSACTION_ROWS_MAX: usize = 10_000;
pub(super) const INSERT: &str =
    "INSERT INTO reference_texts (account, reference, other, original, is_erased, stored_at)";

/// All payments with the same key share one text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReferenceKey {
    pub(super) account: AccountId,
    pub(super) reference: [u8; 16],
    pub(super) other: AccountId,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReferenceText {
    pub key: ReferenceKey,
    pub text: String,
    /// It is not stored if its customer's texts were erased after this time.
    pub sent: TimeMs,
}

/// The text that the 16 bytes spell, if they spell one.
#[inline]
pub fn inline_text(reference: &Reference) -> Option<&str> {
    let zeros = u128::from_be_bytes(reference.0).trailing_zeros() as usize / 8;
    let text = str::from_utf8(&reference.0[..16 - zeros]).ok()?;
    (!text.is_empty() && !text.contains(char::is_control)).then_some(text)
}

impl ReferenceText {
    /// `None` if the block has the text itself. `sides` are the payer and the payee.
    pub fn of(
        sides: (AccountId, AccountId),
        reference: Reference,
        text: &str,
        sent: TimeMs,
    ) -> Option<Self> {
        let is_inline = inline_text(&reference).unwrap_or_default() == text;
        (!is_inline).then(|| Self {
            key: ReferenceKey::new(sides, reference),
            text: text.to_owned(),
            sent,
        })
    }
}

impl ReferenceKey {
    pub(super) fn new((payer, payee): (AccountId, AccountId), reference: Reference) -> Self {
        let (account, other) = match (payer.class(), payee.class()) {
            (AccountClass::User, AccountClass::User) => (payer, payee),
            (_, AccountClass::User) | (AccountClass::Issuer, _) => (payee, payee),
            _ => (payer, payer),
        };
        Self { account, reference: reference.0, other }
    }

    /// The key of a transfer in the other direction, whose reference a return inherits.
    const fn reversed(self) -> Self {
        Self { account: self.other, other: self.account, ..self }
    }

    /// A few hashes in a million spell a text by chance. So only a short text is beyond doubt.
    pub(super) fn may_have_text(&self) -> bool {
        let is_short = self.reference.ends_with(&[0; 3]);
        self.reference != [0; 16]
            && !(is_short && inline_text(&Reference(self.reference)).is_some())
    }

    /// Of a row that begins with `account`, `reference` and `other`.
    pub(super) fn read(row: &Row) -> Result<Self> {
        Ok(Self { account: row.get(0)?, reference: row.get::<Reference>(1)?.0, other: row.get(2)? })
    }

    /// The row of an erased text, for [`INSERT`].
    pub(super) fn erased_row(&self) -> Sql {
        sql!("VALUES (?, ?, ?, NULL, 1, NULL)", self.account, Reference(self.reference), self.other)
    }
}

impl Database {
    /// It changes no text that is stored or erased.
    pub async fn store_references(&self, all: Vec<ReferenceText>) -> Result<()> {
        self.sort_and_store(all).await
    }

    fn sort_and_store(&self, mut all: Vec<ReferenceText>) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            // In this order a transaction touches the fewest pages.
            all.sort_by_key(|it| it.key);
            for some in all.chunks(TRANSACTION_ROWS_MAX) {
                let mut transaction = self.begin().await?;
                transaction.lock(LOCK).await?;
                self.insert_references(&mut transaction, some).await?;
                transaction.commit().await?;
            }
            Ok(())
        })
    }

    pub(super) fn read_references<'a>(
        &'a self,
        of: &'a [Subject],
        texts: &'a mut [Texts],
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let keys: BTreeSet<_> = of
                .iter()
                .map(Subject::reference_key)
                .filter(ReferenceKey::may_have_text)
                .flat_map(|key| [key, key.reversed()])
                .collect();
            if keys.is_empty() {
                return Ok(());
            }
            let query = sql!("SELECT account, reference, other, original FROM (VALUES")
                .and_list(
                    keys.iter()
                        .map(|it| sql!("(?, ?, ?)", it.account, Reference(it.reference), it.other)),
                )
                .and(sql!(
                    ") AS wanted CROSS JOIN reference_texts \
                 WHERE account = column1 AND reference = column2 AND other = column3"
                ));
            let mut found = BTreeMap::new();
            for row in self.rows(query).await? {
                found.insert(ReferenceKey::read(&row)?, row.optional::<Vec<u8>>(3)?);
            }
            for (subject, texts) in of.iter().zip(texts) {
                let key = subject.reference_key();
                match found.get(&key).or_else(|| found.get(&key.reversed())) {
                    Some(Some(text)) => {
                        texts.reference_text = Some(String::from_utf8_lossy(text).into())
                    }
                    Some(None) => texts.is_erased = texts.reference_text.is_none(),
                    None => {}
                }
            }
            Ok(())
        })
    }

    pub(super) async fn insert_references(
        &self,
        transaction: &mut Transaction,
        all: &[ReferenceText],
    ) -> Result<()> {
        for some in all.chunks(STATEMENT_ROWS_MAX) {
            // PostgreSQL refuses a statement that updates a row twice. The first text of a key counts.
            let distinct: BTreeMap<_, _> = some.iter().rev().map(|it| (it.key, it)).collect();
            let rows = distinct.into_values().map(|ReferenceText { key, text, sent }| {
                let (reference, text) = (Reference(key.reference), text.as_bytes().to_vec());
                sql!("(?, ?, ?, ?, ?)", key.account, reference, key.other, text, sent)
            });
            let statement = sql!(INSERT)
                .and(sql!(
                    "SELECT column1, column2, column3, CASE WHEN NOT is_late THEN column4 END, \
                     CASE WHEN is_late THEN 1 ELSE 0 END,"
                ))
                .and(self.clock())
                .and(sql!(
                    "FROM (SELECT *, EXISTS (SELECT 1 FROM text_erasures WHERE erased_at >= column5 \
                     AND account = column1) OR EXISTS (SELECT 1 FROM text_erasures \
                     WHERE erased_at >= column5 AND account = column3) AS is_late FROM (VALUES"
                ))
                .and_padded_list(rows.collect())
                .and(sql!(
                    ") AS given) AS checked WHERE column1 IS NOT NULL \
                     ON CONFLICT (account, reference, other) DO UPDATE SET stored_at = excluded.stored_at"
                ));
            transaction.queue(statement).await?;
        }
        Ok(())
    }
}
