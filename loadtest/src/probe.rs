//! Sends single payments on a schedule during the load. They show how long a chain does not answer,
//! for example during an election.
//!
//! Each payment is a request of its own and is sent when it is due. So a payment that waits for a
//! new leader does not delay the next one.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::MissedTickBehavior;
use tributary_client::Client;

use crate::units::now_unix_ms;
use crate::workload::Parties;

/// One committed payment.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Probe {
    /// Number of the chain.
    pub chain: u16,
    /// The payer's slot. If it moves, `chain` stays the one that had it at the start.
    #[serde(default)]
    pub slot: Option<u16>,
    /// Wall clock when it was sent, in ms.
    pub sent_unix_ms: f64,
    /// Wall clock when it was answered, in ms.
    pub answered_unix_ms: f64,
}

/// Running probes.
pub struct Probes {
    stop: watch::Sender<bool>,
    task: JoinHandle<Result<Vec<Probe>>>,
}

impl Probes {
    /// Starts to send a payment on every user chain at each `interval`.
    pub fn start(client: Client, interval: Duration, parties: Arc<Parties>) -> Self {
        let (stop, stopped) = watch::channel(false);
        Self { stop, task: tokio::spawn(probe(client, interval, parties, stopped)) }
    }

    /// Stops, and waits for the payments under way. Returns the committed payments.
    ///
    /// # Errors
    /// If a task of the generator fails.
    pub async fn stop(self) -> Result<Vec<Probe>> {
        self.stop.send_replace(true);
        self.task.await?
    }
}

async fn probe(
    client: Client,
    interval: Duration,
    parties: Arc<Parties>,
    stopped: watch::Receiver<bool>,
) -> Result<Vec<Probe>> {
    let chains = client.routes().user_chains();
    let mut ticks = tokio::time::interval(interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let (mut requests, mut probes) = (JoinSet::new(), Vec::new());
    while !*stopped.borrow() {
        ticks.tick().await;
        for (index, chain) in chains.iter().enumerate() {
            let Some(draft) = parties.draft_on(index) else { continue };
            let (client, chain) = (client.clone(), chain.get());
            let slot = draft.payment().debit.slot().map(|slot| slot.get());
            requests.spawn(async move {
                let sent_unix_ms = now_unix_ms();
                let results = client.submit(&[draft]).await;
                let is_committed = results.iter().all(|result| {
                    result.as_ref().is_ok_and(|outcome| outcome.receipt.code.is_committed())
                });
                let answered_unix_ms = now_unix_ms();
                is_committed.then_some(Probe { chain, slot, sent_unix_ms, answered_unix_ms })
            });
        }
        while let Some(answered) = requests.try_join_next() {
            probes.extend(answered?);
        }
    }
    while let Some(answered) = requests.join_next().await {
        probes.extend(answered?);
    }
    Ok(probes)
}
