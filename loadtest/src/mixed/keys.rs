//! The idempotency keys of a load, and the check that the cluster still knows them.
//!
//! Books balance even if a payment is made twice. So after the load some of its payments are sent
//! again, with their keys and under new ids. Each must get its first answer.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;

use anyhow::{Context, Result, ensure};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use serde::{Deserialize, Serialize};
use tributary_client::{
    AccountId, Client, Key, OutcomeCode, PaymentDraft, PaymentId, PaymentKind, Reference, Request,
};

use super::{Answer, Item, MixedLoad, Step};
use crate::drive::lock;
use crate::workload::{AMOUNT, Parties};

pub(super) const KEY_PREFIX: &str = "loadtest-";
const UUID_CHARACTERS: usize = 36;
/// Most keys that one load keeps as samples.
const SAMPLES_MAX: usize = 1_000;
/// This many payments of each request can become samples.
const CANDIDATES_MAX: usize = 8;

/// A committed payment to a merchant, or an accepted transfer.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct KeySample {
    pub key: String,
    pub payer: AccountId,
    pub payee: AccountId,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reference: Option<[u8; 16]>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct KeyCheck {
    /// The samples of this load, and those of `--repeat-keys`.
    pub repeated: u64,
    /// Those of them that got their first answer.
    pub replayed: u64,
    /// Of this load.
    pub samples: Vec<KeySample>,
}

/// Chooses samples evenly from all requests of a load (reservoir sampling).
pub struct KeySampler {
    random: SmallRng,
    candidates: usize,
    /// Each item with the id under which it was executed.
    chosen: Vec<(Item, PaymentId)>,
}

impl KeySampler {
    pub fn new(seed: u64) -> Self {
        Self { random: SmallRng::seed_from_u64(seed), candidates: 0, chosen: Vec::new() }
    }

    pub(super) fn note(&mut self, items: &[Item], answers: &[Answer]) {
        let paid = items.iter().zip(answers).filter(|(item, answer)| {
            item.step == Step::Pay
                && matches!(item.payment.kind, PaymentKind::Payment | PaymentKind::Transfer)
                && matches!(answer.code, Ok(OutcomeCode::Committed | OutcomeCode::InTransit))
        });
        for (item, answer) in paid.take(CANDIDATES_MAX) {
            self.candidates += 1;
            let place = self.random.random_range(0..self.candidates);
            if self.chosen.len() < SAMPLES_MAX {
                self.chosen.push((*item, answer.id));
            } else if let Some(earlier) = self.chosen.get_mut(place) {
                *earlier = (*item, answer.id);
            }
        }
    }
}

impl MixedLoad {
    /// A retry must have the same reference. The gateway derives that of a long text, so it is read
    /// from the ledger.
    pub async fn key_samples(&self, client: &Client) -> Result<Vec<KeySample>> {
        let (chosen, mut samples) = (lock(&self.sampler).chosen.clone(), Vec::new());
        for (item, id) in chosen {
            let (payer, payee, mut reference) = (item.payment.debit, item.payment.credit, None);
            if self.gateway.as_ref().is_some_and(|gateway| gateway.has_texts) {
                let paid = client.payment_of(id, payer).await?.payment;
                reference =
                    Some(paid.with_context(|| format!("payment {id} is unknown"))?.reference.0);
            }
            samples.push(KeySample { key: key_text(&item), payer, payee, reference });
        }
        Ok(samples)
    }
}

impl KeyCheck {
    /// Repeats the `samples` of this load and the `earlier` ones. Also returns what went wrong.
    pub async fn run(
        client: &Client,
        parties: &Parties,
        samples: Vec<KeySample>,
        earlier: &[KeySample],
    ) -> (Self, Result<()>) {
        let payers: BTreeSet<_> = samples.iter().chain(earlier).map(|it| it.payer).collect();
        let owners = parties.payers.iter().filter_map(|it| Some((it.account, it.owner.as_ref()?)));
        let owners: BTreeMap<_, _> = owners.filter(|(payer, _)| payers.contains(payer)).collect();
        let repetition = |KeySample { key, payer, payee, reference }: &KeySample| {
            let draft = PaymentDraft::between(*payer, *payee, AMOUNT, parties.asset);
            let request =
                Request::from(draft.with_reference(Reference(reference.unwrap_or_default())))
                    .with_key(key_of(key));
            match owners.get(payer) {
                Some(owner) => request.signed(&parties.cluster, owner),
                None => request,
            }
        };
        let requests: Vec<_> = samples.iter().chain(earlier).map(repetition).collect();
        let results = client.submit(&requests).await;
        let faults =
            results.into_iter().zip(&requests).filter_map(|(result, request)| match result {
                Ok(it) => fault(request.payment().kind, it.receipt.code, it.receipt.replay),
                Err(error) => Some(error.to_string()),
            });
        let (faults, repeated) = (faults.collect::<Vec<_>>(), requests.len() as u64);
        let check = Self { repeated, replayed: repeated - faults.len() as u64, samples };
        (check, none_of(&faults, repeated))
    }
}

fn fault(kind: PaymentKind, code: OutcomeCode, is_replay: bool) -> Option<String> {
    match (code, is_replay) {
        (OutcomeCode::Committed, true) => None,
        // An accepted transfer may still be in transit, or the payee's chain may have returned it.
        (_, true) if kind == PaymentKind::Transfer => None,
        (OutcomeCode::Committed | OutcomeCode::InTransit, false) => {
            Some("it was paid again".to_owned())
        }
        _ => Some(format!("it was answered {code}")),
    }
}

fn none_of(faults: &[String], repeated: u64) -> Result<()> {
    ensure!(
        faults.is_empty(),
        "{} of {repeated} repeated keys did not get their first answer. One of them: {}",
        faults.len(),
        faults[0]
    );
    Ok(())
}

/// The id that was drawn for the item makes it unique among all loads.
pub(super) fn key_text(item: &Item) -> String {
    format!("{KEY_PREFIX}{}", item.payment.id)
}

/// The key of [`key_text`], made without an allocation.
pub(super) fn key_of_item(item: &Item) -> Key {
    let mut text = [0; KEY_PREFIX.len() + UUID_CHARACTERS];
    write!(&mut text[..], "{KEY_PREFIX}{}", item.payment.id).expect("an id is a UUID");
    key_of(str::from_utf8(&text).expect("a UUID is ASCII"))
}

fn key_of(text: &str) -> Key {
    Key::new(text).expect("`key_text` is not empty, and files are checked when they are read")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeated_transfer_must_be_a_replay() {
        for code in [OutcomeCode::Committed, OutcomeCode::InTransit] {
            assert_eq!(fault(PaymentKind::Transfer, code, true), None);
            assert_eq!(fault(PaymentKind::Transfer, code, false).unwrap(), "it was paid again");
        }
        assert!(fault(PaymentKind::Payment, OutcomeCode::InsufficientFunds, true).is_some());
    }
}
