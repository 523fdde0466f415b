//! What the merchants of a bank statement were paid and have refunded, by the cluster's blocks.

use std::collections::HashMap;

use anyhow::{Context as _, Result, ensure};
use tributary_client::{
    AccountId, Amount, ChainId, Client, HistoryEntry, PaymentId, PaymentKind, Reference, TimeMs,
};

use crate::limits::ROWS_MAX;
use crate::rows::RowKind;

const PAGE_PAYMENTS: usize = 8_192;

/// A committed payment or refund.
#[derive(Debug, Clone, Copy)]
pub struct Made {
    pub id: PaymentId,
    pub time: TimeMs,
    pub reference: Reference,
    pub kind: RowKind,
    pub customer: AccountId,
    pub merchant: AccountId,
    pub amount: Amount,
}

/// Oldest first. It waits for refunds that are pending.
pub async fn since(client: &Client, merchants: &[AccountId], start: TimeMs) -> Result<Vec<Made>> {
    let (mut all, mut pending) = (HashMap::new(), HashMap::new());
    let period = start..TimeMs::new(u64::MAX);
    let is_wanted = |entry: &HistoryEntry| !entry.receipt.code.is_refused();
    for merchant in merchants {
        let mut cursor = None;
        loop {
            let page =
                client.payment_page(*merchant, cursor.as_ref(), &period, PAGE_PAYMENTS, &is_wanted);
            let page = page.await.context("reading what the merchant was paid before")?;
            for (chain, entry) in page.entries {
                let Some(made) = Made::of(&entry) else { continue };
                if entry.receipt.code.is_committed() {
                    all.insert(made.id, made);
                } else {
                    pending.insert(made.id, (made, chain));
                }
            }
            ensure!(
                all.len() + pending.len() <= ROWS_MAX,
                "the merchant has had more than {ROWS_MAX} payments since the statement's first day"
            );
            cursor = page.next;
            if cursor.is_none() {
                break;
            }
        }
    }
    let pending: Vec<(Made, ChainId)> =
        pending.into_values().filter(|(made, _)| !all.contains_key(&made.id)).collect();
    let ids: Vec<_> = pending.iter().map(|(made, chain)| (made.id, *chain)).collect();
    let outcomes = client.wait_until_final(&ids).await.context("repeat the import later")?;
    let paid = pending.iter().zip(outcomes).filter(|(_, at)| at.receipt.code.is_committed());
    let mut all: Vec<_> = all.into_values().chain(paid.map(|((made, _), _)| *made)).collect();
    all.sort_by_key(|made| (made.time, made.id));
    Ok(all)
}

impl Made {
    fn of(entry: &HistoryEntry) -> Option<Self> {
        let payment = &entry.payment;
        let (kind, customer, merchant) = match payment.kind {
            PaymentKind::Payment => (RowKind::Payment, payment.debit, payment.credit),
            PaymentKind::Refund => (RowKind::Refund, payment.credit, payment.debit),
            _ => return None,
        };
        let (id, reference, amount) = (payment.id, payment.reference, payment.amount);
        Some(Self { id, time: entry.time, reference, kind, customer, merchant, amount })
    }
}
