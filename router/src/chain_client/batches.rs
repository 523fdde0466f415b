//! Gets the outcomes of a batch from a trusted leader, or with proofs if the chain needs them.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, timeout_at};
use tributary_chain::{Batch, SealedBatch};
use tributary_decisions::reads::chain_trust::ChainTrust;
use tributary_service::wall_clock;
use tributary_transport::witnesses::UNKNOWN_COMMITTEE;
use tributary_types::Encode;
use tributary_types::codec::decode_exact;
use tributary_wire::node::{NodeReply, NodeRequestOf, Submitted};
use tributary_wire::router::RouterError;
use tributary_wire::{BatchOutcomes, Canonical, encode, released};

use super::{Aliases, BATCH_TIMEOUT_MS, ChainClient, Request};
use crate::earlier_batches::EarlierBatches;
use crate::metric;

enum Outgoing {
    Own(Batch, EarlierBatches),
    Forwarded(SealedBatch),
}

impl ChainClient {
    /// Sends a batch that this router signed, and returns its outcomes.
    ///
    /// # Errors
    /// Any [`RouterError`] except [`RouterError::Malformed`].
    pub async fn submit(&self, batch: Batch) -> Result<BatchOutcomes, RouterError> {
        self.submit_after(batch, EarlierBatches::default(), Aliases::Unchanged).await
    }

    pub(crate) async fn submit_after(
        &self,
        batch: Batch,
        earlier: EarlierBatches,
        aliases: Aliases,
    ) -> Result<BatchOutcomes, RouterError> {
        self.execute(batch.outcome_count(), Outgoing::Own(batch, earlier), aliases).await
    }

    /// Sends a batch that a front-end signed, and returns its outcomes.
    ///
    /// # Errors
    /// As [`ChainClient::submit`].
    pub async fn forward(&self, batch: SealedBatch) -> Result<BatchOutcomes, RouterError> {
        self.execute(batch.outcome_count(), Outgoing::Forwarded(batch), Aliases::Unchanged).await
    }

    /// `count` is the number of outcomes that the reply must have.
    async fn execute(
        &self,
        count: usize,
        batch: Outgoing,
        aliases: Aliases,
    ) -> Result<BatchOutcomes, RouterError> {
        let (begin, sent) = (Instant::now(), wall_clock());
        let waiting = self.waiting.add(begin.into_std());
        // A chain can change its engine while a batch is in flight.
        let (is_proved, result) = tokio::select! {
            biased;
            committee = self.proofs_needed() => {
                (true, self.submit_proved(batch.in_turn(begin).await?, aliases, committee, begin).await)
            }
            result = self.submit_to_leader(&batch, aliases) => (false, result),
        };
        let took = begin.elapsed();
        metric::batch(self.id, count, took);
        let submitted = result?;
        waiting.answered(begin.into_std() + took);
        self.sent_batches.note(&submitted, sent, took);
        if submitted.chain != self.id || submitted.receipts.len() != count {
            return Err(self.unexpected_reply("the receipts do not match the batch"));
        }
        let bad_position = || self.unexpected_reply("an outcome has an impossible position");
        let mut outcomes = BatchOutcomes::new(submitted).ok_or_else(bad_position)?;
        outcomes.may_run_again = is_proved;
        Ok(outcomes)
    }

    async fn submit_to_leader(
        &self,
        batch: &Outgoing,
        aliases: Aliases,
    ) -> Result<Submitted, RouterError> {
        let request = match batch {
            Outgoing::Own(batch, earlier) => Request::Batch(batch, earlier, aliases),
            // `NodeRequest` would need the decoded batch. The encoded bytes are the same.
            Outgoing::Forwarded(batch) => {
                Request::Encoded(encode(&NodeRequestOf::Submit(Canonical(BatchRef(batch)))).into())
            }
        };
        let deadline = Instant::now() + Duration::from_millis(BATCH_TIMEOUT_MS);
        let reply = self.ask_leader(&request, BATCH_TIMEOUT_MS).await;
        // The other validators may have fallen silent meanwhile, and switched the engine.
        let mut trust = self.watch_trust();
        if timeout_at(deadline, trust.wait_for(|it| *it == ChainTrust::Leader)).await.is_err() {
            let reason = format!("chain {}: no leader is known: {UNKNOWN_COMMITTEE}", self.id);
            return Err(RouterError::OutcomeUnknown(reason));
        }
        match reply {
            Ok(NodeReply::Submitted(submitted)) => Ok(submitted),
            Ok(_) => Err(self.unexpected_reply("it is of another type")),
            // The error is copied to each item, and only a whole request may have a typed cause.
            Err(error) => Err(released::as_text(error)),
        }
    }
}

impl Outgoing {
    /// The batch, once the earlier ones have their results. A dishonest proposer would not keep their order.
    async fn in_turn(self, begin: Instant) -> Result<Arc<Batch>, RouterError> {
        match self {
            Self::Own(batch, earlier) => {
                let deadline = begin + Duration::from_millis(BATCH_TIMEOUT_MS);
                while !earlier.is_empty() && Instant::now() < deadline {
                    earlier.wait_for_oldest(deadline).await;
                }
                Ok(Arc::new(batch))
            }
            // No block can have a batch that does not decode.
            Self::Forwarded(batch) => decode_exact(&batch.held_bytes())
                .map(Arc::new)
                .map_err(|error| RouterError::Refused(format!("malformed batch: {error}"))),
        }
    }
}

/// Encodes a borrowed batch, so that no attempt has to clone it.
pub(super) struct BatchRef<'a, B>(pub(super) &'a B);

impl<B: Encode> Encode for BatchRef<'_, B> {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
    }

    fn bytes_estimate(&self) -> usize {
        self.0.bytes_estimate()
    }

    fn held_bytes(&self) -> Cow<'_, [u8]> {
        self.0.held_bytes()
    }
}
