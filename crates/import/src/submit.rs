//! Submits items in order, until all outcomes are final.
//!
//! One request is under way at a time, which keeps the order of each payer's payments. Meanwhile the
//! next one gets its ids, and these are synced to the journal.

use std::collections::HashMap;
use std::iter::Peekable;

use anyhow::{Context, Result, anyhow, bail};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::task::JoinHandle;
use tributary_client::{
    ChainId, Client, ItemError, ItemResult, LookupError, OnNoHeadroom, OutcomeCode, PaymentId,
    Refundable, Request, Verdict, is_remembered, new_payment_id, new_payment_ids,
};

use crate::import::READS_MAX;
use crate::items::{Item, Original};
use crate::journal::Journal;
use crate::keys::{CHUNK_ITEMS, Keys};

/// How often an item gets a new id because the last one expired unused.
const RENEWALS_MAX: usize = 3;

pub struct Submitter<'a> {
    client: &'a Client,
    keys: &'a Keys,
    journal: &'a mut Journal,
    /// Gets the index and the final outcome of each item.
    decided: &'a mut dyn FnMut(usize, OutcomeCode),
    /// The ids of the payments that later refunds name, by index.
    named: HashMap<usize, PaymentId>,
    pending: Vec<Pending>,
    /// Why no further request is sent.
    obstacle: Option<anyhow::Error>,
}

struct Pending {
    index: usize,
    /// The id in the journal.
    own: PaymentId,
    /// The id and chain under which it waits. Another import may have made it.
    first: (PaymentId, ChainId),
}

/// A request under way.
struct Flight {
    items: Vec<Item>,
    results: JoinHandle<Vec<ItemResult>>,
}

impl<'a> Submitter<'a> {
    pub fn new(
        (client, keys): (&'a Client, &'a Keys),
        journal: &'a mut Journal,
        decided: &'a mut dyn FnMut(usize, OutcomeCode),
    ) -> Self {
        let (named, pending) = Default::default();
        Self { client, keys, journal, decided, named, pending, obstacle: None }
    }

    /// After an error or a crash, the next import continues from the journal and the keys.
    pub async fn submit(mut self, items: &mut dyn Iterator<Item = Item>) -> Result<()> {
        let (mut items, mut flight) = (items.peekable(), None);
        loop {
            let chunk = self.assign(&mut items)?;
            if let Some(flight) = flight.take() {
                self.conclude(flight).await?;
            }
            if chunk.is_empty() || self.obstacle.is_some() {
                break;
            }
            flight = Some(self.send(chunk).await?);
        }
        let first: Vec<_> = self.pending.iter().map(|pending| pending.first).collect();
        let finals = self.client.wait_until_final(&first).await.with_context(|| {
            self.obstacle
                .as_ref()
                .map_or_else(|| "repeat the import later".to_owned(), ToString::to_string)
        })?;
        for (pending, located) in self.pending.iter().zip(finals) {
            self.journal.finish(pending.own, located.receipt.code)?;
            (self.decided)(pending.index, located.receipt.code);
        }
        self.journal.sync()?;
        self.obstacle.map_or(Ok(()), Err)
    }

    /// The items of the next request, with ids that are synced to the journal. A refund needs the
    /// proof of the payment that it names, so the two are never in one request.
    fn assign(&mut self, items: &mut Peekable<impl Iterator<Item = Item>>) -> Result<Vec<Item>> {
        let first = items.peek().map_or(0, |item| item.index);
        let fits = |item: &Item| !matches!(item.original, Some(Original::Index(at)) if at >= first);
        let mut chunk: Vec<_> =
            std::iter::from_fn(|| items.next_if(fits)).take(CHUNK_ITEMS).collect();
        let ids = new_payment_ids(chunk.len());
        for (item, id) in chunk.iter_mut().zip(ids) {
            item.payment.id = item.open_id.unwrap_or(id);
            self.journal.assign(&item.reference, item.payment.id, item.content)?;
        }
        self.journal.sync()?;
        Ok(chunk)
    }

    async fn send(&mut self, all: Vec<Item>) -> Result<Flight> {
        let refunds = all.iter().filter(|item| item.original.is_some());
        let reads = stream::iter(refunds).map(|item| self.original(item));
        let mut originals = reads.buffered(READS_MAX).try_collect::<Vec<_>>().await?.into_iter();
        let (mut items, mut requests) = (Vec::with_capacity(all.len()), Vec::new());
        // Only requests of one form keep their order.
        let has_terms = self.keys.kept_for.is_some() || originals.len() > 0;
        for item in all {
            let payment = &item.payment;
            let request = match item.original.and_then(|_| originals.next()) {
                None if has_terms => Request::from(*payment).in_form_with_terms(),
                None => Request::from(*payment),
                Some(Some(original)) => {
                    let refund = original.refund(payment.amount, None);
                    refund.with_id(payment.id).with_reference(payment.reference)
                }
                Some(None) => {
                    (self.decided)(item.index, OutcomeCode::NotRefundable);
                    continue;
                }
            };
            requests.push(match self.keys.of(&item) {
                Some(key) => request.with_key(key),
                None => request,
            });
            items.push(item);
        }
        let client = self.client.on_no_headroom(OnNoHeadroom::RepeatThenStop);
        let results = tokio::spawn(async move { client.submit(&requests).await });
        Ok(Flight { items, results })
    }

    /// The payment that a refund names; `None` if it was not paid.
    async fn original(&self, refund: &Item) -> Result<Option<Refundable>> {
        let id = refund.original.and_then(|original| match original {
            Original::Paid(id) => Some(id),
            Original::Index(index) => self.named.get(&index).copied(),
        });
        let Some(id) = id else { return Ok(None) };
        match self.client.refundable(id, Some(refund.payment.credit)).await {
            Err(LookupError::NotPaid(..)) => Ok(None),
            found => Ok(Some(found.with_context(|| format!("{:?}", refund.reference))?)),
        }
    }

    /// Takes the outcomes of a request. Items whose id expired unused are submitted again.
    async fn conclude(&mut self, mut flight: Flight) -> Result<()> {
        for _ in 0..RENEWALS_MAX {
            let (results, mut again) = (flight.results.await?, Vec::new());
            for (mut item, result) in flight.items.into_iter().zip(results) {
                if !self.take(&item, result).await? {
                    self.journal.finish(item.payment.id, OutcomeCode::Expired)?;
                    item.payment.id = new_payment_id();
                    self.journal.assign(&item.reference, item.payment.id, item.content)?;
                    again.push(item);
                }
            }
            if again.is_empty() || self.obstacle.is_some() {
                return Ok(());
            }
            self.journal.sync()?;
            flight = self.send(again).await?;
        }
        flight.results.await?;
        bail!("new payment ids expire at once; check this machine's clock, and repeat the import")
    }

    /// Returns false if the item's id has expired, and was never executed.
    async fn take(&mut self, item: &Item, result: ItemResult) -> Result<bool> {
        let (id, reference) = (item.payment.id, &item.reference);
        let outcome = match result {
            Ok(outcome) => outcome,
            Err(ItemError::Unanswered { last, .. }) => {
                self.stop(|| {
                    anyhow!(
                        "{reference:?} has no final answer ({last}); repeat the import to complete it"
                    )
                });
                return Ok(true);
            }
            Err(error) => return Err(error).with_context(|| format!("{reference:?}")),
        };
        let (mut code, mut first) = (outcome.receipt.code, (id, outcome.chain));
        match code {
            // The id may have been executed before, and then without a key.
            OutcomeCode::Expired | OutcomeCode::IdReused => {
                match self.client.status(item.payment).await?.verdict {
                    Verdict::Committed(at) | Verdict::Refused(at) | Verdict::Pending(at) => {
                        (code, first.1) = (at.receipt.code, at.chain);
                    }
                    Verdict::NeverExecuted if code == OutcomeCode::Expired => return Ok(false),
                    _ => bail!("payment {id} may still execute; repeat the import later"),
                }
            }
            // It stays unpaid, as do the later items of its accounts.
            OutcomeCode::NoHeadroom => {
                self.stop(|| {
                    anyhow!(
                        "the import stops at {reference:?}: {} ({code}). Repeat the import when \
                         there is room again: it pays the rest in order",
                        code.reason()
                    )
                });
                return Ok(true);
            }
            OutcomeCode::TooManyKeys => self.stop(|| {
                anyhow!("a chain has no room for more references: see `rules set --keys-max`")
            }),
            OutcomeCode::FromFuture | OutcomeCode::PeriodTooLong => {
                self.stop(|| anyhow!("{reference:?} was not accepted: {}", code.reason()));
            }
            _ if outcome.receipt.replay && (code.is_pending() || item.is_named) => {
                if let Some(key) = self.keys.of(item) {
                    let kept = self.client.kept_key(key, item.payment.debit, item.payment.credit);
                    first.0 = kept.await?.map_or(id, |kept| kept.id);
                }
            }
            _ => {}
        }
        if code.is_pending() {
            self.pending.push(Pending { index: item.index, own: id, first });
            return Ok(true);
        }
        // After any other refusal, an earlier run may still have paid under this id.
        if is_remembered(code) {
            self.journal.finish(id, code)?;
        }
        if item.is_named && code.is_committed() {
            self.named.insert(item.index, first.0);
        }
        (self.decided)(item.index, code);
        Ok(true)
    }

    fn stop(&mut self, reason: impl FnOnce() -> anyhow::Error) {
        self.obstacle.get_or_insert_with(reason);
    }
}
