//! One row for each payment, with its present outcome.
//!
//! A chain records a payment that waits twice: as pending, and later as decided. Its blocks have both
//! entries. The payer's history has only the first of a transfer that arrived.

use std::collections::{HashMap, HashSet};

use futures_util::future::try_join_all;
use tributary_client::{
    AccountId, AskError, ChainId, Client, ExchangeStep, HistoryEntry, OutcomeCode, Payment,
    PaymentId, PaymentKind, Receipt, TimeMs,
};

/// How many pending payments are asked for at a time.
const READS_MAX: usize = 16;
/// How far after an outcome the search for its debit begins.
const CLOCK_SKEW_MS_MAX: u64 = 1_000;

pub struct PresentPayment {
    pub chain: ChainId,
    /// Its first entry in the list.
    pub entry: HistoryEntry,
    /// What has become of it by now.
    pub outcome: OutcomeCode,
}

impl PresentPayment {
    /// In the order of `entries`. A chain is asked only if they lack the end of a pending payment.
    pub async fn list(
        client: &Client,
        entries: Vec<(ChainId, HistoryEntry)>,
    ) -> Result<Vec<Self>, AskError> {
        let mut rows = merged(entries);
        let mut pending: Vec<_> = rows.iter_mut().filter(|it| it.outcome.is_pending()).collect();
        for some in pending.chunks_mut(READS_MAX) {
            let mut reads = Vec::new();
            for row in some {
                reads.push(row.update(client));
            }
            try_join_all(reads).await?;
        }
        Ok(rows)
    }

    /// The time that lists and the payer's statement have for a payment whose latest outcome is in a
    /// block of `block_time`. Money for another chain leaves its payer before that block. Other
    /// payments cause no read.
    pub async fn time_of(
        client: &Client,
        payment: &Payment,
        receipt: &Receipt,
        block_time: TimeMs,
    ) -> Result<TimeMs, AskError> {
        let may_end_transit = match payment.kind {
            PaymentKind::Transfer => receipt.previous_debit.is_none() || receipt.code.is_refused(),
            _ => receipt.exchange_step() == Some(ExchangeStep::Credited),
        };
        if !may_end_transit || !payment.debit.is_user() || !client.access().covers(payment.debit) {
            return Ok(block_time);
        }
        let (made, windows) = (payment.id.time(), &client.genesis().parameters);
        // The outcome can be that of the payee's chain, whose clock may be behind.
        let last =
            made.plus_ms(windows.id_window_back_ms).min(block_time.plus_ms(CLOCK_SKEW_MS_MAX));
        let period = made.minus_ms(windows.id_window_ahead_ms)..last.plus_ms(1);
        let is_debit = |it: &HistoryEntry| it.payment == *payment && it.receipt.code.is_pending();
        let page =
            Box::pin(client.payment_page(payment.debit, None, &period, 1, &is_debit)).await?;
        Ok(page.entries.first().map_or(block_time, |it| it.1.time))
    }

    async fn update(&mut self, client: &Client) -> Result<(), AskError> {
        let payment = self.entry.payment;
        let latest = match client.outcome_on(self.chain, payment.id).await {
            // Programs of the first release do not know that query.
            Err(AskError::Refused(_)) => {
                client.status(payment).await?.verdict.outcome().map(|it| it.receipt)
            }
            found => found?.filter(|it| it.payment == Some(payment)).map(|it| it.receipt),
        };
        self.outcome = latest.map_or(self.outcome, |receipt| receipt.code);
        Ok(())
    }
}

/// Each pending entry takes the outcome of the entry that decides it, and that one is left out.
fn merged(entries: Vec<(ChainId, HistoryEntry)>) -> Vec<PresentPayment> {
    let (mut pending, mut decided) = (HashSet::new(), HashMap::new());
    for (_, HistoryEntry { payment, receipt, .. }) in &entries {
        if receipt.code.is_pending() {
            pending.insert(identity(payment));
        } else {
            decided.insert(identity(payment), receipt.code);
        }
    }
    let rows = entries.into_iter().filter_map(|(chain, entry)| {
        let (code, key) = (entry.receipt.code, identity(&entry.payment));
        let outcome = match code.is_pending() {
            true => decided.get(&key).copied().unwrap_or(code),
            false if pending.contains(&key) => return None,
            false => code,
        };
        Some(PresentPayment { chain, entry, outcome })
    });
    rows.collect()
}

/// An id is unique on one chain only.
const fn identity(payment: &Payment) -> (PaymentId, AccountId, AccountId) {
    (payment.id, payment.debit, payment.credit)
}

#[cfg(test)]
mod tests {
    use tributary_client::{
        AccountClass, Amount, AssetId, InstitutionId, PaymentDraft, Position, Receipt, Slot, TimeMs,
    };

    use super::*;

    #[test]
    fn a_decided_payment_has_one_row_and_a_namesake_has_its_own() {
        use OutcomeCode::{AwaitingFunds, Committed, CreditAccountFrozen, InTransit};
        let user = |name: &str| {
            let (name, slot) = (name.parse().unwrap(), Slot::new(1).unwrap());
            AccountId::named(AccountClass::User, InstitutionId::new(1), &name, slot)
        };
        let entry = |(number, payee, code)| {
            let draft =
                PaymentDraft::between(user("a"), user(payee), Amount::new(1), AssetId::new(1));
            let payment = *draft.with_id(PaymentId::new(TimeMs::new(1), [number; 10])).payment();
            let (position, receipt) = (Position::NONE, Receipt::refused(code, Amount::ZERO));
            (ChainId::new(1), HistoryEntry { position, time: TimeMs::new(1), payment, receipt })
        };
        let entries = [
            (1, "b", Committed),
            (2, "b", CreditAccountFrozen),
            (3, "c", Committed),
            (3, "b", InTransit),
            (2, "b", InTransit),
            (1, "b", AwaitingFunds),
        ];
        let outcomes: Vec<_> =
            merged(entries.map(entry).into()).iter().map(|it| it.outcome).collect();
        assert_eq!(outcomes, [Committed, InTransit, CreditAccountFrozen, Committed]);
    }
}
