//! Learns from a chain's validators whether its leader is believed, or proofs are needed. [`Reports`]
//! decides that.

use std::convert::Infallible;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};
use tributary_chain::engine::BFT_VALIDATORS_MIN;
use tributary_decisions::reads::chain_trust::{ChainTrust, Reports};
use tributary_transport::witnesses::committee_of;
use tributary_types::Hash;

use crate::chain_client::ChainClient;
use crate::leader;

/// Pause between two questions to a validator while too few agree.
const SEARCH_INTERVAL: Duration = Duration::from_millis(25);
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// For a Raft chain that is too small to switch, unless the topology is outdated.
const SMALL_CHAIN_INTERVAL: Duration = Duration::from_secs(2);

/// The reports of one chain's validators, and what follows from them.
#[derive(Debug)]
pub(crate) struct KnownTrust {
    cluster: Hash,
    reports: Mutex<Reports>,
    trust: watch::Sender<ChainTrust>,
}

impl KnownTrust {
    pub(crate) fn new(cluster: Hash, reports: Reports) -> Self {
        Self { cluster, trust: watch::Sender::new(reports.trust()), reports: Mutex::new(reports) }
    }
}

impl ChainClient {
    /// The hash of the genesis.
    #[must_use]
    pub const fn cluster(&self) -> &Hash {
        &self.known_trust.cluster
    }

    #[must_use]
    pub fn trust(&self) -> ChainTrust {
        self.known_trust.trust.borrow().clone()
    }

    /// Notifies of every change of [`ChainClient::trust`].
    #[must_use]
    pub fn watch_trust(&self) -> watch::Receiver<ChainTrust> {
        self.known_trust.trust.subscribe()
    }

    /// [`ChainTrust::Unknown`] only once the deadline has passed.
    pub async fn wait_for_trust(&self, deadline: Instant) -> ChainTrust {
        let mut trust = self.watch_trust();
        match timeout_at(deadline, trust.wait_for(|it| *it != ChainTrust::Unknown)).await {
            Ok(Ok(known)) => known.clone(),
            _ => ChainTrust::Unknown,
        }
    }

    /// Changes the reports. Unless the leader is believed, they also say who leads.
    pub(crate) fn report(&self, change: impl FnOnce(&mut Reports)) {
        let mut reports = self.known_trust.reports.lock().unwrap_or_else(PoisonError::into_inner);
        change(&mut reports);
        let now = reports.trust();
        self.known_trust.trust.send_if_modified(|it| std::mem::replace(it, now.clone()) != now);
        if now != ChainTrust::Leader {
            leader::set_leader(self, reports.proposer());
        }
    }
}

/// Asks one validator for its committee, again and again.
pub(crate) async fn follow(chain: Arc<ChainClient>, validator: u16) -> Infallible {
    let mut changes = chain.watch_trust();
    let is_small = chain.replicas().borrow().len() < BFT_VALIDATORS_MIN;
    loop {
        let report = match chain.connected_link(validator) {
            Some(link) if link.is_after_second_release() => {
                committee_of(&link, chain.id()).await.ok()
            }
            // An older node would log each question. The link may also have just ended.
            Some(link) if link.is_connected() => Some(None),
            _ => None,
        };
        chain.report(|reports| match report {
            Some(committee) => reports.handle_committee(validator, committee),
            None => reports.handle_silence(validator),
        });
        let interval = match chain.trust() {
            ChainTrust::Unknown => {
                sleep(SEARCH_INTERVAL).await;
                continue;
            }
            ChainTrust::Leader if is_small => SMALL_CHAIN_INTERVAL,
            ChainTrust::Leader | ChainTrust::Proofs(_) => CHECK_INTERVAL,
        };
        // In both cases it is time to ask again.
        let next = leader::next_poll(interval);
        drop(timeout_at(next, changes.wait_for(|it| *it == ChainTrust::Unknown)).await);
    }
}
