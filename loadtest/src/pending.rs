//! Finds out how and when the payments ended that were answered as pending.
//!
//! Reading each outcome would cost more than the load itself. Channels deliver in order, so the
//! newest payments of each chain tell when all are final. A sample tells how many were refused.

use std::collections::{BTreeMap, VecDeque};
use std::time::Instant;

use anyhow::Result;
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use tributary_client::{ChainId, Client, PaymentId};

const SAMPLES_MAX: usize = 1_000;
const NEWEST_PER_CHAIN_MAX: usize = 32;

#[derive(Default)]
pub struct PendingPayments {
    count: usize,
    samples: Vec<(PaymentId, ChainId)>,
    newest: BTreeMap<ChainId, VecDeque<(PaymentId, ChainId)>>,
}

/// How the pending payments of a load ended. Both figures are zero if there were none.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct PendingEnd {
    /// An estimate if more than 1,000 payments were pending.
    pub refused: u64,
    /// From the first request until they were final.
    pub seconds: f64,
}

impl PendingPayments {
    pub fn note(&mut self, payments: impl Iterator<Item = (PaymentId, ChainId)>) {
        for payment in payments {
            self.count += 1;
            if self.samples.len() < SAMPLES_MAX {
                self.samples.push(payment);
            } else if let Some(earlier) = self.samples.get_mut(rand::random_range(0..self.count)) {
                *earlier = payment;
            }
            let newest = self.newest.entry(payment.1).or_default();
            newest.truncate(NEWEST_PER_CHAIN_MAX - 1);
            newest.push_front(payment);
        }
    }

    pub fn wait(
        self,
        client: Client,
        load_begin: Instant,
    ) -> BoxFuture<'static, Result<PendingEnd>> {
        Box::pin(async move {
            if self.count == 0 {
                return Ok(PendingEnd::default());
            }
            let newest: Vec<_> = self.newest.into_values().flatten().collect();
            client.wait_until_final(&newest).await?;
            let seconds = load_begin.elapsed().as_secs_f64();
            let outcomes = client.wait_until_final(&self.samples).await?;
            let refused = outcomes.iter().filter(|it| !it.receipt.code.is_committed()).count();
            Ok(PendingEnd { refused: (self.count * refused / outcomes.len()) as u64, seconds })
        })
    }
}
