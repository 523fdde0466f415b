//! The references that the cluster keeps, as keys of payments.
//!
//! A key keeps a refusal too, so each attempt at a reference has its own. An attempt is made only
//! after the one before it was refused for good. So imports on any number of machines go through
//! the same keys, and at most one attempt is paid.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use tributary_client::{
    AsOf, AskError, ChainId, Client, KeptKey, Key, OutcomeCode, Payment, PaymentId, PaymentKind,
    Request, RulesView, Verdict,
};

use crate::items::Item;

/// Items that are looked up or submitted at a time.
pub const CHUNK_ITEMS: usize = 8_192;
const ATTEMPTS_MAX: u16 = 1_000;

pub struct Keys {
    /// Empty if a chain has no keys.
    rules: Vec<AsOf<RulesView>>,
    /// `None` if payments get no keys.
    pub kept_for: Option<Duration>,
}

/// What the cluster knows of a reference.
#[derive(Debug, Clone, Copy)]
pub enum Kept {
    Paid(PaymentId),
    /// Another payment was made under it.
    Other(PaymentId),
    /// This attempt is the next one.
    Free(u16),
}

impl Keys {
    /// Without `wanted`, keys are kept as long as the operator allows. With zero, none are made.
    pub async fn of_cluster(client: &Client, wanted: Option<Duration>) -> Result<Self> {
        let mut rules = match client.admin().rules().await {
            // Programs of the first release know neither this read nor keys.
            Err(AskError::Refused(_)) => Vec::new(),
            rules => rules.context("reading the rules")?,
        };
        let limits = rules.iter().map(|chain| chain.value.limits.map(|it| it.key_ms_max));
        let Some(longest) = limits.min().flatten().map(Duration::from_millis) else {
            let old = "--keep-references needs newer rules: see `rules upgrade`";
            ensure!(wanted.is_none_or(|it| it.is_zero()), old);
            rules.clear();
            return Ok(Self { rules, kept_for: None });
        };
        let kept_for = wanted.unwrap_or(longest);
        ensure!(
            kept_for <= longest,
            "--keep-references is above the key_period_max of `rules show`"
        );
        Ok(Self { rules, kept_for: Some(kept_for).filter(|it| !it.is_zero()) })
    }

    /// Whether the cluster has keys at all.
    pub const fn exist(&self) -> bool {
        !self.rules.is_empty()
    }

    /// Whether any chain keeps a key at present.
    pub fn are_in_use(&self) -> bool {
        self.rules.iter().any(|chain| chain.value.keys > 0)
    }

    /// The keys that a chain has, of all institutions, and the most that one may have.
    pub fn room(&self, chain: ChainId) -> Option<(u64, u64)> {
        let rules = self.rules.iter().find(|it| it.chain == chain)?.value;
        Some((rules.keys, rules.limits?.keys_max))
    }

    /// The key with which an item is submitted.
    pub fn of(&self, item: &Item) -> Option<Key> {
        self.kept_for.map(|time| key(item, item.attempt).kept_for(time))
    }

    /// One result for each item. It waits for a payment that is pending.
    pub async fn look_up(&self, client: &Client, items: &[Item]) -> Result<Vec<Kept>> {
        let mut results = vec![Kept::Free(0); items.len()];
        let mut open: Vec<_> = (0..items.len()).filter(|_| self.exist()).collect();
        for attempt in 0.. {
            let Some(first) = open.first().map(|index| &items[*index].reference) else { break };
            ensure!(
                attempt < ATTEMPTS_MAX,
                "{first:?} was refused {attempt} times; give it a new one"
            );
            let scope = |it: &Item| (key(it, attempt), it.payment.debit, it.payment.credit);
            let keys: Vec<_> = open.iter().map(|index| scope(&items[*index])).collect();
            let kept = client.kept_keys(&keys).await.context("looking up references")?;
            for ((index, kept), (key, ..)) in
                std::mem::take(&mut open).into_iter().zip(kept).zip(keys)
            {
                let payment = &items[index].payment;
                results[index] = match kept {
                    None => Kept::Free(attempt),
                    Some(kept) if !final_code(client, payment, &kept).await?.is_committed() => {
                        open.push(index);
                        continue;
                    }
                    Some(kept) if is_same(client, payment, key, &kept).await? => {
                        Kept::Paid(kept.id)
                    }
                    Some(kept) => Kept::Other(kept.id),
                };
            }
        }
        Ok(results)
    }
}

/// Clusters keep these for a long time, so the text never changes.
fn key(item: &Item, attempt: u16) -> Key {
    Key::new(&format!("import/{attempt}/{}", item.reference)).expect("it is not empty")
}

async fn final_code(client: &Client, payment: &Payment, kept: &KeptKey) -> Result<OutcomeCode> {
    if !kept.code.is_pending() {
        return Ok(kept.code);
    }
    let outcomes = client.wait_until_final(&[(kept.id, client.chain_for(payment))]).await;
    Ok(outcomes.context("repeat the import later")?[0].receipt.code)
}

async fn is_same(client: &Client, payment: &Payment, key: Key, kept: &KeptKey) -> Result<bool> {
    if Request::from(*payment).with_key(key).repeats(kept) {
        return Ok(true);
    }
    if payment.kind != PaymentKind::Refund {
        return Ok(false);
    }
    // The content of a refund that names its payment includes that one, so the record is compared.
    let report = client.status(Payment { id: kept.id, ..*payment }).await?;
    Ok(matches!(report.verdict, Verdict::Committed(_)))
}
