//! The payments that the rows of a file stand for.

use anyhow::{Context, Result, bail};
use tributary_client::{AccountId, Client, Hash, PaymentDraft, PaymentKind, reference_of};
use tributary_types::{Domain, Encode as _};

use crate::journal::Journal;
use crate::rows::{Row, RowKind};
use crate::setup::asset;

/// A payment without an id, and the reference that stands for it.
#[derive(Debug, Clone)]
pub struct Item {
    pub reference: String,
    /// Digest of the payment without its id. It shows when a reference is used for another payment.
    pub content: Hash,
    /// Its id is replaced by that of the journal.
    pub draft: PaymentDraft,
}

impl Item {
    /// Whether the journal has its reference for another payment.
    pub fn is_taken(&self, journal: &Journal) -> bool {
        journal.entry(&self.reference).is_some_and(|entry| entry.content != self.content)
    }
}

/// Fails if a reference was imported before with other content.
pub fn check_known(
    journal: &Journal,
    rows: &[Row],
    items: &[Item],
    funding: &[Item],
) -> Result<()> {
    if let Some((Row { line, reference, .. }, _)) =
        rows.iter().zip(items).find(|(_, item)| item.is_taken(journal))
    {
        bail!(
            "line {line}, column reference: {reference:?} was imported before and stands for \
             another payment; nothing was submitted"
        );
    }
    if let Some(Item { reference, .. }) = funding.iter().find(|item| item.is_taken(journal)) {
        bail!("{reference}: an earlier import gave another amount; nothing was submitted");
    }
    Ok(())
}

pub fn of_rows(client: &Client, rows: &[Row]) -> Result<Vec<Item>> {
    rows.iter().map(|row| item(client, row)).collect()
}

fn item(client: &Client, row: &Row) -> Result<Item> {
    let asset = asset(client, row.currency)
        .with_context(|| format!("line {}, column currency", row.line))?;
    let customer: AccountId = client.place_user(row.customer(), asset);
    let merchant = client.place_merchant(row.merchant(), asset);
    let (kind, debit, credit) = match row.kind {
        RowKind::Payment => (PaymentKind::Payment, customer, merchant),
        RowKind::Refund => (PaymentKind::Refund, merchant, customer),
    };
    let draft = PaymentDraft::new(kind, debit, credit, row.amount, asset)
        .with_reference(reference_of(&row.reference));
    Ok(Item { reference: format!("row/{}", row.reference), content: content_of(&draft), draft })
}

/// A digest of a payment without its id.
pub fn content_of(draft: &PaymentDraft) -> Hash {
    let after_id = &draft.record().to_bytes()[16..];
    Domain::Content.hash(after_id)
}

/// A digest that recognises the same file.
pub fn digest(rows: &[Row]) -> String {
    let mut bytes = Vec::new();
    for row in rows {
        bytes.extend_from_slice(row.reference.as_bytes());
        bytes.push(0);
    }
    Domain::Content.hash(&bytes).to_string()[..16].to_owned()
}
