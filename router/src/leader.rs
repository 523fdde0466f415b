//! Finds the leader of a chain, and notices when it changes.
//!
//! The router asks every replica for its status, again and again. The replicas are asked
//! independently, so a dead one does not delay finding the new leader.
//!
//! - A replica that says it leads becomes the known leader, unless the known one leads in a later
//!   term.
//! - What a replica says about another one is ignored: it may not have noticed that the other is
//!   gone.
//! - While the leader answers, the replicas are asked every [`CHECK_INTERVAL_MS`], otherwise every
//!   [`SEARCH_INTERVAL_MS`].
//! - The followers of a trusted leader are asked only every [`FOLLOWER_INTERVAL_MS`], and whenever a
//!   request to it is slow. A leader that is cut off from them still says that it leads.
//! - A leader that stops answering stays known until another replica says that it leads, its
//!   connection is lost, or [`SILENCE_MS_MAX`] has passed.
//! - All that holds while the leader is trusted. Otherwise the leader is the one that enough validators
//!   name, whatever it says itself.

use std::convert::Infallible;
use std::future::pending;
use std::panic::resume_unwind;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};
use tributary_decisions::reads::chain_trust::ChainTrust;
use tributary_transport::PeerLink;
use tributary_types::millis;
use tributary_wire::query::{Answer, AnswerValue};

use crate::chain_client::ChainClient;
use crate::{metric, trust};

/// Pause between two status requests to a replica while no leader answers, in ms.
const SEARCH_INTERVAL_MS: u64 = 25;
/// Pause between two status requests to a replica while the leader answers, in ms.
const CHECK_INTERVAL_MS: u64 = 200;
/// The same for the followers of a trusted leader.
const FOLLOWER_INTERVAL_MS: u64 = 2_000;
/// Age of the leader's last answer, in ms, from which the search for a new leader begins: one
/// interval, and time for the answer.
const CONTACT_AGE_MS_MAX: u64 = CHECK_INTERVAL_MS + 200;
/// How long a leader may fail to answer before the router drops it, in ms.
const SILENCE_MS_MAX: u64 = 1_000;

/// Keeps [`ChainClient::leader`] up to date. Never returns.
pub async fn follow(chain: Arc<ChainClient>) -> Infallible {
    let last_contact = Arc::new(Mutex::new(LeaderContact { term: 0, at: Instant::now() }));
    let mut replicas = chain.replicas();
    loop {
        let mut pollers = JoinSet::new();
        for validator in replicas.borrow_and_update().keys().copied() {
            let (chain, last_contact) = (Arc::clone(&chain), Arc::clone(&last_contact));
            pollers.spawn(trust::follow(Arc::clone(&chain), validator));
            pollers.spawn(StatusPoller { chain, validator, last_contact }.run());
        }
        // The pollers run until the replicas change. If one panics, this task panics too.
        tokio::select! {
            Some(Err(error)) = pollers.join_next() => match error.try_into_panic() {
                Ok(panic) => resume_unwind(panic),
                Err(_) => return pending().await,
            },
            // The sender lives as long as `chain`.
            _ = replicas.changed() => {}
        }
    }
}

/// The last answer of the known leader.
#[derive(Debug)]
struct LeaderContact {
    /// The term in which it leads.
    term: u64,
    at: Instant,
}

/// Asks one replica for its status.
struct StatusPoller {
    chain: Arc<ChainClient>,
    validator: u16,
    last_contact: Arc<Mutex<LeaderContact>>,
}

impl StatusPoller {
    async fn run(self) -> Infallible {
        let mut silent_since = None;
        loop {
            let asked = Instant::now();
            let answer = tokio::select! {
                answer = self.chain.status(self.validator) => answer,
                never = doubt_while_waiting(&self.chain), if self.is_known_leader() => match never {},
            };
            if let Some(Answer { value: AnswerValue::Status(status), .. }) = &answer {
                self.chain
                    .report(|it| it.handle_status(self.validator, status.leader, status.term));
            }
            if self.chain.trust() != ChainTrust::Leader {
                if self.is_known_leader() && answer.as_ref().and_then(leader_term).is_some() {
                    self.last_contact.lock().unwrap_or_else(PoisonError::into_inner).at =
                        Instant::now();
                }
            } else if let Some(term) = answer.as_ref().and_then(leader_term) {
                silent_since = None;
                self.confirm_leader(term);
            } else if self.is_known_leader() {
                self.chain.leader_doubted.notify_waiters();
                let since = *silent_since.get_or_insert(asked);
                let is_over = since.elapsed() >= Duration::from_millis(SILENCE_MS_MAX);
                if is_over || !self.chain.is_connected(self.validator) {
                    set_leader(&self.chain, None);
                }
            } else {
                silent_since = None;
            }
            self.pause().await;
        }
    }

    /// Waits until it is time to ask again.
    async fn pause(&self) {
        let (mut leader, mut trust) = (self.chain.watch_leader(), self.chain.watch_trust());
        let doubted = self.chain.leader_doubted.notified();
        if !self.leader_answers() {
            return sleep(Duration::from_millis(SEARCH_INTERVAL_MS)).await;
        }
        let check = next_poll(Duration::from_millis(CHECK_INTERVAL_MS));
        if !self.is_known_leader() && self.chain.trust() == ChainTrust::Leader {
            tokio::select! {
                () = sleep_until(next_poll(Duration::from_millis(FOLLOWER_INTERVAL_MS))) => {}
                () = doubted => {}
                _ = leader.changed() => {}
                _ = trust.changed() => {}
            }
        }
        tokio::select! {
            () = sleep_until(check) => {}
            _ = leader.wait_for(Option::is_none) => {}
        }
    }

    /// This replica says that it leads in `term`.
    fn confirm_leader(&self, term: u64) {
        let mut last_contact = self.last_contact.lock().unwrap_or_else(PoisonError::into_inner);
        if self.chain.leader().is_none() || self.is_known_leader() || term >= last_contact.term {
            *last_contact = LeaderContact { term, at: Instant::now() };
            set_leader(&self.chain, Some(self.validator));
        }
    }

    fn is_known_leader(&self) -> bool {
        self.chain.leader() == Some(self.validator)
    }

    fn leader_answers(&self) -> bool {
        let age = self.last_contact.lock().unwrap_or_else(PoisonError::into_inner).at.elapsed();
        self.chain.leader().is_some() && age <= Duration::from_millis(CONTACT_AGE_MS_MAX)
    }
}

/// Runs beside a request to the leader. While that is slow, the followers are asked who leads.
pub(crate) async fn doubt_while_waiting(chain: &ChainClient) -> Infallible {
    loop {
        sleep(Duration::from_millis(CHECK_INTERVAL_MS)).await;
        chain.leader_doubted.notify_waiters();
    }
}

/// The next multiple of `interval`. The polls of all chains share these times, and so their wake-ups.
pub(crate) fn next_poll(interval: Duration) -> Instant {
    static FIRST: LazyLock<Instant> = LazyLock::new(Instant::now);
    let next_ms = (millis(FIRST.elapsed()) + 1).next_multiple_of(millis(interval));
    *FIRST + Duration::from_millis(next_ms)
}

pub(crate) fn set_leader(chain: &ChainClient, leader: Option<u16>) {
    if chain.leader() != leader {
        let (id, replicas) = (chain.id(), chain.replicas());
        match leader.and_then(|leader| replicas.borrow().get(&leader).map(PeerLink::name)) {
            Some(name) => tracing::info!("{name} leads chain {id}"),
            None => tracing::info!("chain {id} has no known leader"),
        }
        metric::leader_changed(chain.id());
        chain.set_leader(leader);
    }
}

/// The term of a replica that says it leads.
fn leader_term(answer: &Answer) -> Option<u64> {
    match &answer.value {
        AnswerValue::Status(status) if status.leader == Some(status.validator) => Some(status.term),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tributary_types::ChainId;

    #[tokio::test]
    async fn a_slow_request_ends_the_pause_of_a_followers_poller() {
        let chain = Arc::new(ChainClient::new(ChainId::new(1), Default::default()));
        chain.set_leader(Some(0));
        let interval = Duration::from_millis(FOLLOWER_INTERVAL_MS);
        sleep_until(next_poll(interval)).await;
        let regular = next_poll(interval);
        let last_contact = Arc::new(Mutex::new(LeaderContact { term: 0, at: Instant::now() }));
        let follower = StatusPoller { chain, validator: 1, last_contact };
        tokio::select! {
            () = follower.pause() => assert!(Instant::now() < regular),
            never = doubt_while_waiting(&follower.chain) => match never {},
        }
    }

    #[test]
    fn a_deposed_leader_does_not_replace_its_successor() {
        let chain = Arc::new(ChainClient::new(ChainId::new(1), Default::default()));
        let last_contact = Arc::new(Mutex::new(LeaderContact { term: 0, at: Instant::now() }));
        let [deposed, successor] = [0, 1].map(|validator| StatusPoller {
            chain: Arc::clone(&chain),
            validator,
            last_contact: Arc::clone(&last_contact),
        });
        deposed.confirm_leader(5);
        assert_eq!(chain.leader(), Some(0));
        successor.confirm_leader(6);
        deposed.confirm_leader(5);
        assert_eq!(chain.leader(), Some(1));
        chain.set_leader(None);
        deposed.confirm_leader(5);
        assert_eq!(chain.leader(), Some(0), "without a known leader, the first answer counts");
        successor.confirm_leader(6);
        assert_eq!(chain.leader(), Some(1));
    }
}
