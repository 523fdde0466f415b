//! Signs one request of the load, sends it and notes its times.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use tributary_client::{Batch, Client, ItemResult, OutcomeCode, PaymentDraft, SigningKey};

use crate::stats::AnsweredRequest;

#[derive(Clone)]
pub struct Sender {
    pub client: Client,
    /// Send each request only once, instead of until it is answered.
    pub once: bool,
    /// Signs each request as a batch; all its payments must be for one chain. `None` if the router
    /// signs.
    pub signer: Option<Arc<SigningKey>>,
    pub begin: Instant,
}

impl Sender {
    /// Payers are grouped by chain at the start. Those that have moved since need the router.
    async fn send_signed(&self, batches: &[Batch], drafts: &[PaymentDraft]) -> Vec<ItemResult> {
        let client = &self.client;
        let mut results = match batches {
            [batch] if self.once => client.submit_batch_once(batch).await,
            [batch] => client.submit_batch(batch).await,
            _ => return self.send_unsigned(drafts).await,
        };
        let is_moved =
            |it: &ItemResult| it.as_ref().is_ok_and(|it| it.receipt.code == OutcomeCode::Moved);
        let moved = results.iter_mut().zip(drafts).filter(|(result, _)| is_moved(result));
        let (places, again): (Vec<_>, Vec<PaymentDraft>) = moved.unzip();
        if !again.is_empty() {
            for (place, result) in places.into_iter().zip(self.send_unsigned(&again).await) {
                *place = result;
            }
        }
        results
    }

    async fn send_unsigned(&self, drafts: &[PaymentDraft]) -> Vec<ItemResult> {
        if self.once { self.client.pay_once(drafts).await } else { self.client.pay(drafts).await }
    }

    /// Sends a request. `due` is its scheduled time; `None` without a rate.
    pub async fn send(
        &self,
        drafts: &[PaymentDraft],
        due: Option<Duration>,
    ) -> Result<AnsweredRequest> {
        let (client, sent) = (&self.client, self.begin.elapsed());
        let results = match &self.signer {
            None => self.send_unsigned(drafts).await,
            Some(signer) => self.send_signed(&client.sign_batches(signer, drafts)?, drafts).await,
        };
        let code = |result: ItemResult| result.map(|outcome| outcome.receipt.code);
        let codes = results.into_iter().map(code).collect();
        let answered = self.begin.elapsed();
        Ok(AnsweredRequest { due: due.unwrap_or(sent), sent, answered, codes })
    }
}
