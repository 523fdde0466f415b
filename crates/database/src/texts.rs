//! The texts of payments: long references, descriptions and metadata.
//!
//! A reference's text is found by its hash and its customer. So refunds, captures and legs share it,
//! and no repetition can change it. Descriptions and metadata belong to one submission.

mod attached;
mod erase;
mod merchants;
mod references;
mod remittances;
mod retention;
mod spool;
mod values;
mod writer;

use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, PaymentId, Reference};

pub use self::attached::{Attachment, Execution, OpenSubmission, TextChanges, pair_hash};
pub use self::merchants::MerchantSubmission;
pub use self::references::{ReferenceKey, ReferenceText, inline_text};
pub use self::remittances::Remittance;
pub use self::spool::{SPOOL_BYTES_MAX, Spool};
pub use self::values::{Description, Metadata, parse_pair};
pub use self::writer::{Commit, TextWriter};
use crate::sql::{Sql, ToValue, sql};
use crate::withdrawals::WithdrawalLink;
use crate::{Database, Result};

/// Every transaction that writes texts takes this lock, so that none passes an erasure.
const LOCK: &str = "texts";
const STATEMENT_ROWS_MAX: usize = 512;

/// What is known of one payment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Texts {
    pub reference_text: Option<String>,
    pub description: Option<Description>,
    pub metadata: Option<Metadata>,
    pub is_erased: bool,
    /// The database has not answered, so the payment may have further texts.
    pub is_missing: bool,
    /// The withdrawal that the payment has booked or returned. No erasure removes it.
    pub withdrawal: Option<WithdrawalLink>,
}

/// A payment, as far as its texts depend on it. The id is not enough, because different payments can
/// be submitted under one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Subject {
    pub id: PaymentId,
    pub payer: AccountId,
    pub payee: AccountId,
    pub amount: Amount,
    pub reference: Reference,
}

impl From<&Payment> for Subject {
    fn from(payment: &Payment) -> Self {
        let Payment { id, debit: payer, credit: payee, amount, reference, .. } = *payment;
        Self { id, payer, payee, amount, reference }
    }
}

impl Subject {
    /// Its customer, or its merchant if it has no customer. That account's chain executes it.
    pub fn account(&self) -> AccountId {
        self.reference_key().account
    }

    pub fn reference_key(&self) -> ReferenceKey {
        ReferenceKey::new((self.payer, self.payee), self.reference)
    }

    /// The column `merchant` of `payment_texts`.
    fn merchant(&self) -> AccountId {
        [self.payee, self.payer].into_iter().find(|it| it.is_merchant()).unwrap_or(self.account())
    }

    fn content(&self) -> Vec<u8> {
        let [payer, payee, amount] =
            [self.payer.get(), self.payee.get(), self.amount.get()].map(u128::to_be_bytes);
        digest(&[&payer, &payee, &amount, &self.reference.0])
    }
}

impl Texts {
    /// What the block alone tells.
    pub fn of_block(reference: &Reference) -> Self {
        Self { reference_text: inline_text(reference).map(str::to_owned), ..Self::default() }
    }

    /// For a database that does not answer.
    pub fn missing(reference: &Reference) -> Self {
        Self { is_missing: true, ..Self::of_block(reference) }
    }
}

impl Database {
    /// One entry for each of these payments, which the ledger must have.
    pub async fn texts(&self, subjects: &[Subject]) -> Result<Vec<Texts>> {
        let mut all: Vec<_> = subjects.iter().map(|it| Texts::of_block(&it.reference)).collect();
        if self.is_absent() {
            return Ok(all);
        }
        let parts = subjects.chunks(STATEMENT_ROWS_MAX).zip(all.chunks_mut(STATEMENT_ROWS_MAX));
        for (subjects, texts) in parts {
            self.read_references(subjects, texts).await?;
            self.read_attached(subjects, texts).await?;
            self.read_withdrawal_links(subjects, texts).await?;
        }
        Ok(all)
    }
}

fn digest(parts: &[&[u8]]) -> Vec<u8> {
    let mut hasher = blake3::Hasher::new();
    for part in parts {
        hasher.update(&(part.len() as u64).to_le_bytes()).update(part);
    }
    hasher.finalize().as_bytes()[..16].to_vec()
}

/// `start`, followed by `IN` and the values. There must be at least one.
fn among<T: ToValue>(start: &'static str, values: &[T]) -> Sql {
    let values = values.iter().map(|value| sql!("?", value));
    Sql::new(start).and(sql!("IN (")).and_padded_list(values.collect()).and(sql!(")"))
}
