//! A load with keys, holds or refunds of payments, or through the gateway. A plain load passes none
//! of this code.
//!
//! `steps` turns drawn payments into holds, and into captures, voids and refunds of earlier ones.
//! The items of a request then go out in parts, all at once, by `sdk` or `gateway`. Each part has
//! its own latency, so a payment does not wait for the proof that a refund needs. After the load,
//! `keys` repeats some keys.

mod gateway;
mod http;
pub mod keys;
mod sdk;
mod steps;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures_util::future::join_all;
use tributary_client::{Batch, Client, ItemError, OutcomeCode, Payment, PaymentId, Request};

pub use self::gateway::Gateway;
pub use self::http::{Http, parse_url};
use self::keys::KeySampler;
use self::steps::Steps;
use crate::arguments::Load;
use crate::drive::lock;
use crate::limits::BATCH_PAYMENTS_MAX;
use crate::sender::Sender;
use crate::stats::AnsweredRequest;
use crate::workload::Parties;

/// A hold lasts this much longer than `--hold-time`, so that a late capture still finds it.
const HOLD_RESERVE: Duration = Duration::from_hours(1);

/// One thing that the load asks for. Each counts as a payment.
#[derive(Debug, Clone, Copy)]
pub struct Item {
    pub step: Step,
    /// A capture, void or refund has the accounts of the earlier payment, and an id of its own.
    pub payment: Payment,
    /// Index of the user.
    pub payer: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    Pay,
    Hold,
    /// Each with the id of the hold or payment.
    Capture(PaymentId),
    Void(PaymentId),
    Refund(PaymentId),
}

/// What became of an item.
#[derive(Debug, Clone)]
struct Answer {
    code: Result<OutcomeCode, ItemError>,
    /// The gateway chooses the id of a payment with a key.
    id: PaymentId,
}

/// Items that go out together.
pub struct Part {
    items: Vec<Item>,
    /// For the SDK, unless they are refunds. These need a proof first.
    requests: Vec<Request>,
    batches: Vec<Batch>,
}

/// What all requests of one load share.
pub struct MixedLoad {
    parties: Arc<Parties>,
    gateway: Option<Arc<Gateway>>,
    has_keys: bool,
    /// After this time the chain ends a hold by itself.
    hold_duration: Duration,
    steps: Mutex<Steps>,
    sampler: Mutex<KeySampler>,
}

impl MixedLoad {
    /// `None` for a plain load.
    pub fn new(parties: &Arc<Parties>, gateway: Option<Arc<Gateway>>, load: &Load) -> Option<Self> {
        load.is_mixed().then(|| Self {
            parties: Arc::clone(parties),
            gateway,
            has_keys: load.terms.keys,
            hold_duration: load.terms.hold_time() + HOLD_RESERVE,
            steps: Mutex::new(Steps::new(load)),
            sampler: Mutex::new(KeySampler::new(load.seed)),
        })
    }

    /// Chooses the steps of these payments, and makes and signs their parts.
    pub fn prepare(&self, sender: &Sender, mut items: Vec<Item>) -> Result<Vec<Part>> {
        lock(&self.steps).assign(&mut items, Instant::now());
        // The SDK would send plain payments first, and let those with terms wait for the answer.
        let is_with_all = self.has_keys && self.gateway.is_none();
        let refunds: Vec<_> =
            items.extract_if(.., |it| matches!(it.step, Step::Refund(_))).collect();
        let holds: Vec<_> =
            items.extract_if(.., |it| !is_with_all && it.step != Step::Pay).collect();
        let unsigned = |items| Part { items, requests: Vec::new(), batches: Vec::new() };
        let signed = |items: Vec<Item>| {
            let mut requests = Vec::with_capacity(items.len());
            requests.extend(items.iter().filter_map(|item| self.request(item)));
            sender.batches(&requests).map(|batches| Part { items, requests, batches })
        };
        let mut parts: Vec<_> = match self.gateway {
            None => vec![signed(items)?, signed(holds)?, unsigned(refunds)],
            // The gateway has batches only of payments.
            Some(_) => {
                let singles = holds.into_iter().chain(refunds).map(|item| vec![item]);
                [items].into_iter().chain(singles).map(unsigned).collect()
            }
        };
        parts.retain(|part| !part.items.is_empty());
        Ok(parts)
    }

    /// Sends the parts of a request that was `due` and `sent` at these times after `begin`.
    pub async fn send(
        &self,
        sender @ Sender { client, begin, pending, .. }: &Sender,
        parts: Vec<Part>,
        [due, sent]: [Duration; 2],
    ) -> Result<Vec<AnsweredRequest>> {
        let send = |Part { items, requests, batches }| async move {
            let answers = match &self.gateway {
                Some(gateway) => gateway.send(&items, self.has_keys, self.hold_duration).await?,
                None if requests.is_empty() => self.refund(client, &items).await,
                None => sdk::submit(sender, &requests, &batches).await,
            };
            let answered = begin.elapsed();
            lock(&self.steps).note(&items, &answers, Instant::now());
            if self.has_keys {
                lock(&self.sampler).note(&items, &answers);
            }
            let open = items
                .iter()
                .zip(&answers)
                .filter(|(_, it)| it.code.as_ref().is_ok_and(|code| code.is_pending()));
            lock(pending).note(open.map(|(item, it)| (it.id, client.chain_for(&item.payment))));
            let codes = answers.into_iter().map(|answer| answer.code).collect();
            Ok(AnsweredRequest { due, sent, answered, codes, types: count_types(&items) })
        };
        join_all(parts.into_iter().map(send)).await.into_iter().collect()
    }

    /// Voids the holds that the load has left open, so that they take no room of a later one.
    pub async fn void_open_holds(&self, client: &Client) -> Result<()> {
        let holds = lock(&self.steps).take_open_holds();
        for chunk in holds.chunks(BATCH_PAYMENTS_MAX) {
            let voids: Vec<_> = chunk.iter().map(|hold| Request::void(&hold.payment)).collect();
            for result in client.submit(&voids).await {
                let code = result?.receipt.code;
                ensure!(code == OutcomeCode::Voided, "a void was refused as {code}");
            }
        }
        Ok(())
    }
}

fn count_types(items: &[Item]) -> BTreeMap<&'static str, u64> {
    let mut counts = BTreeMap::new();
    for item in items {
        let name = match item.step {
            Step::Pay => continue,
            Step::Hold => "holds",
            Step::Capture(_) => "captures",
            Step::Void(_) => "voids",
            Step::Refund(_) => "refunds",
        };
        *counts.entry(name).or_default() += 1;
    }
    counts
}

/// Fails unless the rules of every chain have keys, holds and refunds of payments.
pub async fn check_rules(client: &Client) -> Result<()> {
    let needs = "keys, holds and refunds of payments need version 6 of the rules";
    let rules = client.admin().rules().await;
    for rules in rules.with_context(|| format!("{needs}, and the rules cannot be read"))? {
        let (chain, version) = (rules.chain, rules.value.version);
        ensure!(
            rules.value.limits.is_some(),
            "{needs}, but chain {chain} has version {version}: run `tributary rules upgrade`"
        );
    }
    Ok(())
}
