//! Descriptions and metadata. Each submission stores its own before it is sent, as *open*.
//!
//! Several submissions can have one id and content. The one that is known to have executed counts,
//! and otherwise the last: a sender stores nothing for an id that the ledger already has. So the
//! right texts are read even if no sender lives to report its outcome.

use std::collections::BTreeMap;

use tributary_types::{AccountId, PaymentId};

use super::{
    Description, LOCK, Metadata, ReferenceText, STATEMENT_ROWS_MAX, Subject, Texts, among, digest,
};
use crate::connection::Transaction;
use crate::sql::{Json, Row, Sql, insert, sql};
use crate::{Database, Error, Result};

/// For at least so long, the same key is the same payment.
pub(super) const KEY_KEPT_MS: u64 = 24 * 3_600 * 1_000;
const SELECT_STORED: &str = "SELECT id, content, submission, turn, is_open, is_erased, account \
                             FROM payment_texts WHERE id";

/// The texts of one leg of a submission.
#[derive(Debug, Clone)]
pub struct Attachment {
    /// A new id, which only this row has.
    pub submission: PaymentId,
    pub subject: Subject,
    /// For a leg between merchants: the customer whose transaction it is, on whose chain it executes.
    pub customer: Option<AccountId>,
    pub first_leg: PaymentId,
    /// The hash of its idempotency key.
    pub key: Option<Vec<u8>>,
    pub description: Option<Description>,
    pub metadata: Option<Metadata>,
}

/// What became of a submission. A refusal that the chain records counts as executed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Execution {
    Executed,
    /// Its id had executed: by another submission, or by this one, whose first reply was lost.
    Repeated,
    NotExecuted,
}

/// What one transaction writes, in this order.
#[derive(Debug, Clone, Default)]
pub struct TextChanges {
    pub references: Vec<ReferenceText>,
    pub attachments: Vec<Attachment>,
    /// Each with the payment's id and the submission. An unknown submission is left out.
    pub executions: Vec<(PaymentId, PaymentId, Execution)>,
}

/// A submission whose sender has reported no outcome.
#[derive(Debug, Clone)]
pub struct OpenSubmission {
    pub id: PaymentId,
    pub submission: PaymentId,
    pub account: AccountId,
    /// `None` if another submission counts.
    content: Option<Vec<u8>>,
}

/// Of the submissions of one id and content, the greatest counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Stored {
    is_erased: bool,
    is_closed: bool,
    turn: i64,
    submission: PaymentId,
    account: AccountId,
}

/// By id and content.
type Submissions = BTreeMap<(PaymentId, Vec<u8>), Vec<Stored>>;

/// The column `pair` of `payment_metadata`.
pub fn pair_hash(key: &str, value: &str) -> Vec<u8> {
    digest(&[key.as_bytes(), value.as_bytes()])
}

impl TextChanges {
    /// About how many rows it writes.
    pub fn rows(&self) -> usize {
        let pairs = self.attachments.iter().filter_map(|it| Some(it.metadata.as_ref()?.len()));
        self.references.len()
            + self.attachments.len()
            + self.executions.len()
            + pairs.sum::<usize>()
    }

    pub fn append(&mut self, more: Self) {
        self.references.extend(more.references);
        self.attachments.extend(more.attachments);
        self.executions.extend(more.executions);
    }
}

impl OpenSubmission {
    /// Whether its texts are those of this payment, which the ledger has under its id.
    pub fn counts_for(&self, recorded: &Subject) -> bool {
        self.content == Some(recorded.content())
    }
}

impl Database {
    pub async fn write_texts(&self, changes: &TextChanges) -> Result<()> {
        let mut transaction = self.begin_queued().await?;
        transaction.lock(LOCK).await?;
        self.insert_references(&mut transaction, &changes.references).await?;
        for some in changes.attachments.chunks(STATEMENT_ROWS_MAX) {
            attach(&mut transaction, some).await?;
        }
        for some in changes.executions.chunks(STATEMENT_ROWS_MAX) {
            close(&mut transaction, some).await?;
        }
        transaction.commit().await
    }

    /// One page of those whose id is below `before`, greatest first.
    pub async fn open_submissions(&self, before: PaymentId) -> Result<Vec<OpenSubmission>> {
        let query = sql!(SELECT_STORED).and(sql!(
            "IN (SELECT id FROM payment_texts WHERE is_open = 1 AND id < ? ORDER BY id DESC LIMIT ?)",
            before,
            STATEMENT_ROWS_MAX as i64
        ));
        let mut open = Vec::new();
        for ((id, content), all) in submissions(&self.rows(query).await?)?.into_iter().rev() {
            for one in all.iter().filter(|it| !it.is_closed) {
                let content = (all.iter().max() == Some(one)).then(|| content.clone());
                open.push(OpenSubmission {
                    id,
                    submission: one.submission,
                    account: one.account,
                    content,
                });
            }
        }
        Ok(open)
    }

    /// The ids and payers of submissions with this pair, greatest id first. Not all have executed.
    pub async fn payments_with_metadata(
        &self,
        key: &str,
        value: &str,
        before: Option<PaymentId>,
        limit: u32,
    ) -> Result<Vec<(PaymentId, AccountId)>> {
        let before = before.map_or([u8::MAX; 16], PaymentId::to_be_bytes).to_vec();
        let query = sql!(
            "SELECT DISTINCT id, payer FROM payment_metadata WHERE pair = ? AND id < ? \
             ORDER BY id DESC LIMIT ?",
            pair_hash(key, value),
            before,
            limit
        );
        self.rows(query).await?.iter().map(|row| Ok((row.get(0)?, row.get(1)?))).collect()
    }

    pub(super) async fn read_attached(&self, of: &[Subject], texts: &mut [Texts]) -> Result<()> {
        let ids: Vec<_> = of.iter().map(|it| it.id).collect();
        let select = "SELECT id, content, submission, turn, is_open, is_erased, account, \
                      description, metadata FROM payment_texts WHERE id";
        let mut found = BTreeMap::<PaymentId, Vec<(Vec<u8>, Stored, Row)>>::new();
        for row in self.rows(among(select, &ids)).await? {
            found.entry(row.get(0)?).or_default().push((row.get(1)?, Stored::read(&row)?, row));
        }
        for (subject, texts) in of.iter().zip(texts) {
            let own = found.get(&subject.id).into_iter().flatten();
            let own = own.filter(|it| it.0 == subject.content());
            let Some((_, stored, row)) = own.max_by_key(|it| it.1) else { continue };
            let description = row.optional::<String>(7)?.map(Description::try_from);
            texts.description = description.transpose().map_err(Error::Damaged)?;
            texts.metadata = row.optional::<Json<Metadata>>(8)?.map(|it| it.0);
            texts.is_erased |= stored.is_erased;
        }
        Ok(())
    }
}

impl Stored {
    fn read(row: &Row) -> Result<Self> {
        Ok(Self {
            submission: row.get(2)?,
            turn: row.get(3)?,
            is_closed: !row.get::<bool>(4)?,
            is_erased: row.get(5)?,
            account: row.get(6)?,
        })
    }
}

fn submissions(rows: &[Row]) -> Result<Submissions> {
    let mut all = Submissions::new();
    for row in rows {
        all.entry((row.get(0)?, row.get(1)?)).or_default().push(Stored::read(row)?);
    }
    Ok(all)
}

impl Attachment {
    /// Returns the columns `content` and `request`.
    fn hashes(&self) -> (Vec<u8>, Vec<u8>) {
        let (id, content) = (self.subject.id.to_be_bytes(), self.subject.content());
        let request = digest(&[&content, self.key.as_deref().unwrap_or(&id)]);
        (content, request)
    }

    fn values(&self, (content, request): &(Vec<u8>, Vec<u8>), turn: i64, is_erased: bool) -> Sql {
        let key = self.subject.reference_key();
        sql!(
            "(?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
            self.submission,
            self.subject.id,
            self.first_leg,
            content,
            request,
            turn,
            self.customer.unwrap_or(key.account),
            self.subject.reference,
            key.other,
            self.subject.merchant(),
            !is_erased,
            is_erased,
            self.description.as_ref().filter(|_| !is_erased).map(Description::as_str),
            self.metadata.as_ref().filter(|_| !is_erased).map(Json),
        )
    }
}

/// The repetition of an erased request is stored as erased.
async fn attach(transaction: &mut Transaction, all: &[Attachment]) -> Result<()> {
    let (ids, hashes): (Vec<_>, Vec<_>) = all.iter().map(|it| (it.subject.id, it.hashes())).unzip();
    let requests: Vec<_> = hashes.iter().map(|it| &it.1).collect();
    let by_id = "SELECT id, content, request, turn, is_erased FROM payment_texts WHERE id";
    let by_request = "UNION ALL SELECT id, content, request, turn, is_erased FROM payment_texts \
                      WHERE is_erased = 1 AND turn > 0 AND request";
    // For each id and content: whether a submission is erased, and otherwise the last turn.
    let mut known = BTreeMap::<(PaymentId, Vec<u8>), (bool, i64)>::new();
    let mut erased = BTreeMap::<Vec<u8>, Vec<PaymentId>>::new();
    for row in transaction.rows(among(by_id, &ids).and(among(by_request, &requests))).await? {
        let (id, turn, is_erased) = (row.get(0)?, row.get::<i64>(3)?, row.get::<bool>(4)?);
        let earlier = known.entry((id, row.get(1)?)).or_default();
        *earlier = (is_erased, turn).max(*earlier);
        // A row that was erased from the start has turn 0. It does not prolong the key.
        if is_erased && turn > 0 {
            erased.entry(row.get(2)?).or_default().push(id);
        }
    }
    let (mut rows, mut pairs) = (Vec::new(), Vec::new());
    for (new, hashes @ (content, request)) in all.iter().zip(&hashes) {
        let Attachment { submission, subject, .. } = *new;
        let earlier = known.entry((subject.id, content.clone())).or_default();
        let is_repeated = |first: &PaymentId| subject.id.time() < first.time().plus_ms(KEY_KEPT_MS);
        let is_erased =
            earlier.0 || erased.get(request).is_some_and(|ids| ids.iter().any(is_repeated));
        let turn = if is_erased { 0 } else { earlier.1 + 1 };
        *earlier = (is_erased, turn);
        rows.push(new.values(hashes, turn, is_erased));
        for (key, value) in new.metadata.iter().filter(|_| !is_erased).flat_map(|it| it.iter()) {
            pairs.push(sql!(
                "(?, ?, ?, ?)",
                pair_hash(key, value),
                subject.id,
                submission,
                subject.payer
            ));
        }
    }
    let start = "INSERT INTO payment_texts (submission, id, first_leg, content, request, turn, \
                 account, reference, other, merchant, is_open, is_erased, description, metadata)";
    transaction.queue(insert(start, rows)).await?;
    while !pairs.is_empty() {
        let some = pairs.split_off(pairs.len().saturating_sub(STATEMENT_ROWS_MAX));
        let start = "INSERT INTO payment_metadata (pair, id, submission, payer)";
        transaction.queue(insert(start, some)).await?;
    }
    Ok(())
}

/// Closes the submissions that executed, and deletes those that did not.
async fn close(
    transaction: &mut Transaction,
    all: &[(PaymentId, PaymentId, Execution)],
) -> Result<()> {
    let ids: Vec<_> = all.iter().map(|it| it.0).collect();
    let reported: BTreeMap<_, _> = all.iter().map(|it| (it.1, it.2)).collect();
    // Most submissions have executed and have no rival. Their rows need not be read.
    let query = among("SELECT id FROM payment_texts WHERE id", &ids);
    let shared = transaction.rows(query.and(sql!("GROUP BY id HAVING count(*) > 1"))).await?;
    let mut doubtful: Vec<PaymentId> =
        shared.iter().map(|row| row.get(0)).collect::<Result<_>>()?;
    doubtful.extend(all.iter().filter(|it| it.2 != Execution::Executed).map(|it| it.0));
    let (mut known, mut deleted) = (Submissions::new(), Vec::new());
    if !doubtful.is_empty() {
        known = submissions(&transaction.rows(among(SELECT_STORED, &doubtful)).await?)?;
    }
    for rivals in known.values() {
        let is = |one: &Stored, wanted| reported.get(&one.submission) == Some(&wanted);
        let executed = rivals.iter().find(|it| is(it, Execution::Executed));
        for one in rivals.iter().filter(|it| !it.is_erased) {
            let precedes = |it: &Stored| {
                it != one && (it.is_closed || it.turn < one.turn) && !is(it, Execution::NotExecuted)
            };
            let has_lost = is(one, Execution::NotExecuted)
                || is(one, Execution::Repeated) && rivals.iter().any(precedes);
            if executed.map_or(has_lost && !one.is_closed, |winner| winner != one) {
                deleted.push(one.submission);
            }
        }
    }
    let closed: Vec<_> =
        reported.iter().filter(|it| *it.1 == Execution::Executed).map(|it| *it.0).collect();
    if !closed.is_empty() {
        let update = "UPDATE payment_texts SET is_open = 0 WHERE submission";
        transaction.queue(among(update, &closed)).await?;
    }
    for some in deleted.chunks(STATEMENT_ROWS_MAX) {
        transaction.execute(among("DELETE FROM payment_texts WHERE submission", some)).await?;
        transaction.execute(among("DELETE FROM payment_metadata WHERE submission", some)).await?;
    }
    Ok(())
}
