//! Step 2 in the router: admits a request or refuses it before it is decoded.
//!
//! A refused request costs the router only the received bytes and one short reply. So the router
//! stays fast for the admitted requests under any load. No front-end can use all the capacity: each
//! leaves some to the others ([`FairLimit`]).
//!
//! The limit on bytes includes requests that have to wait. They wait at their chains' queues and
//! not here, where a small request could overtake them and a stalled chain would delay all others.

use std::sync::Arc;
use std::time::Instant;

use dashmap::DashMap;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tributary_decisions::router::quota::Quota;
use tributary_service::limits::{Limit, LimitUse};
use tributary_transport::{FairLimit, FairPermit, Identity, RefusalLog, Role};
use tributary_types::{PaymentRecord, millis};
use tributary_wire::router::{REQUEST_PAYMENTS_MAX, RouterError};

use crate::capacity::{OVERLOADED, WAITING_ITEMS_MAX};
use crate::metric;
use crate::rate::Rate;
use crate::settings::RouterLimits;

/// Most front-ends with a remembered quota. One more resets all quotas.
const FRONT_ENDS_MAX: usize = 4_096;

/// Requests up to this size do not count towards the limit on bytes: reads and single payments.
const SMALL_REQUEST_BYTES: usize = 4_096;

/// The size of a full request without terms or owner signatures.
const FULL_REQUEST_BYTES: usize = REQUEST_PAYMENTS_MAX * size_of::<PaymentRecord>();

/// Limits the requests that the router works on at the same time, and each front-end's payments per
/// second.
#[derive(Debug)]
pub struct AdmissionControl {
    /// The router's role, which decides whose front-ends it serves.
    role: Role,
    /// Counts all admitted requests. [`AdmissionControl::close`] waits for them.
    in_flight: Arc<Semaphore>,
    in_flight_max: u32,
    /// Counts the same requests, shared fairly between front-ends.
    requests: Arc<FairLimit>,
    /// Counts the bytes of large requests, shared fairly between front-ends.
    large_bytes: Arc<FairLimit>,
    /// How many payments fit into all batch queues of one chain.
    chain_payments_max: usize,
    payments_per_second_max: Option<u32>,
    /// Rate limits by front-end name, in a concurrent map so that front-ends do not block each other.
    quotas: DashMap<String, (Quota, Rate)>,
    started: Instant,
    refusals: RefusalLog,
}

impl AdmissionControl {
    /// `chain_count` is the number of chains that the router reaches.
    #[must_use]
    pub fn new(role: Role, limits: &RouterLimits, chain_count: usize) -> Self {
        let chain_payments_max = (limits.queue_payments_max as usize)
            .saturating_mul(usize::from(limits.queues_per_chain.get()));
        // A single front-end gets half of a [`FairLimit`], so the total is twice the limit of one
        // front-end. One more, so that a second front-end has capacity even if the limit is 1.
        let in_flight_max = limits.requests_in_flight_max.saturating_mul(2).saturating_add(1);
        limits.payments_per_second_max.into_iter().for_each(metric::quota);
        Self {
            role,
            in_flight: Arc::new(Semaphore::new(in_flight_max as usize)),
            in_flight_max,
            requests: FairLimit::new(in_flight_max as usize),
            large_bytes: FairLimit::new(large_bytes_max(chain_payments_max, chain_count)),
            chain_payments_max,
            payments_per_second_max: limits.payments_per_second_max,
            quotas: DashMap::new(),
            started: Instant::now(),
            refusals: RefusalLog::default(),
        }
    }

    /// Resizes the capacity for large requests, which grows with the number of chains.
    pub fn set_chain_count(&self, chain_count: usize) {
        self.large_bytes.resize(large_bytes_max(self.chain_payments_max, chain_count));
    }

    /// Admits a request of `bytes` bytes until the returned permit is dropped.
    ///
    /// # Errors
    /// [`RouterError::Refused`] if `peer` is not a front-end of the router's institution.
    /// [`RouterError::Overloaded`] if the router is stopping, works on too many requests, or has no
    /// capacity for a large one.
    pub fn admit(
        &self,
        peer: &Arc<Identity>,
        bytes: usize,
    ) -> Result<AdmissionPermit, RouterError> {
        if peer.role.router() != Some(self.role) {
            metric::refusal("wrong_institution", 1);
            let served = match self.role {
                Role::Router(institution) => format!("institution {institution}"),
                _ => "an auditor".to_owned(),
            };
            let reason = format!("{peer} is not a front-end of {served}, which this router serves");
            self.refusals.warn(&peer.to_string(), &reason);
            return Err(RouterError::Refused(reason));
        }
        self.acquire(peer, bytes).ok_or(OVERLOADED)
    }

    fn acquire(&self, peer: &Arc<Identity>, bytes: usize) -> Option<AdmissionPermit> {
        let in_flight = Arc::clone(&self.in_flight).try_acquire_owned().ok()?;
        let request = self.requests.acquire(peer, 1)?;
        // Keys make a full request larger, but it takes no more of a queue. Counting at least half
        // of the bytes still bounds memory.
        let bytes = bytes.min(FULL_REQUEST_BYTES).max(bytes / 2);
        let large_bytes = match bytes {
            ..=SMALL_REQUEST_BYTES => None,
            // A request larger than the whole limit of a front-end counts as the whole limit.
            _ => Some(self.large_bytes.acquire(peer, bytes.min(self.large_bytes.size() / 2))?),
        };
        Some(AdmissionPermit {
            _in_flight: in_flight,
            _request: request,
            _large_bytes: large_bytes,
        })
    }

    /// Takes payments from a front-end's quota.
    ///
    /// # Errors
    /// [`RouterError::Overloaded`] with the time until the quota has recovered.
    pub fn take_quota(&self, peer: &Identity, payments: usize) -> Result<(), RouterError> {
        let Some(payments_per_second) = self.payments_per_second_max else {
            return Ok(());
        };
        let now = self.started.elapsed();
        if !self.quotas.contains_key(&peer.name) && self.quotas.len() >= FRONT_ENDS_MAX {
            self.quotas.clear();
        }
        let entry = self.quotas.entry(peer.name.clone());
        let mut entry = entry.or_insert_with(|| (Quota::new(payments_per_second), Rate::default()));
        let (quota, rate) = &mut *entry;
        rate.add(payments, now);
        quota.take(payments, now).map_err(|wait| {
            let retry_after_ms = millis(wait).max(1);
            RouterError::Overloaded { retry_after_ms }
        })
    }

    /// How near the busiest front-end is to each limit.
    #[must_use]
    pub fn limits(&self) -> Vec<LimitUse> {
        let now = self.started.elapsed();
        let quota = self.payments_per_second_max.map(|max| {
            let highest = self.quotas.iter().map(|entry| entry.1.per_second(now)).max();
            Limit::ROUTER_QUOTA.at(highest.unwrap_or(0), max.into())
        });
        let requests = Limit::ROUTER_REQUESTS.of(self.requests.fullest());
        let bytes = Limit::ROUTER_REQUEST_BYTES.of(self.large_bytes.fullest());
        [requests, bytes].into_iter().chain(quota).collect()
    }

    /// Admitted requests that have no reply yet.
    #[must_use]
    pub fn in_flight(&self) -> usize {
        (self.in_flight_max as usize).saturating_sub(self.in_flight.available_permits())
    }

    /// Admits no further requests, and waits until the admitted ones have their reply.
    pub async fn close(&self) {
        let all = self.in_flight.acquire_many(self.in_flight_max).await;
        // Only this function closes the semaphore.
        if all.is_ok() {
            self.in_flight.close();
        }
    }
}

/// The permit of an admitted request. Dropping it frees the capacity.
#[derive(Debug)]
pub struct AdmissionPermit {
    _in_flight: OwnedSemaphorePermit,
    _request: FairPermit,
    _large_bytes: Option<FairPermit>,
}

/// Most bytes of large requests in flight. One front-end gets half: as many payments as fill five
/// eighths of all batch queues, plus those that may wait for one queue. If the load is spread over
/// the chains, whole requests are refused here, before a single queue has to refuse a part of one.
fn large_bytes_max(chain_payments_max: usize, chain_count: usize) -> usize {
    let payments = chain_payments_max.saturating_mul(chain_count) / 8 * 5 + WAITING_ITEMS_MAX;
    payments.saturating_mul(2 * size_of::<PaymentRecord>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::num::NonZero;
    use tributary_types::InstitutionId;

    const INSTITUTION: InstitutionId = InstitutionId::new(1);

    fn front_end(name: &str) -> Arc<Identity> {
        Arc::new(Identity { role: Role::Institution(INSTITUTION), name: name.to_owned() })
    }

    fn overloaded(result: Result<AdmissionPermit, RouterError>) -> bool {
        matches!(result, Err(RouterError::Overloaded { .. }))
    }

    #[test]
    fn large_requests_share_a_limit_that_small_ones_ignore() {
        let limits = RouterLimits { queue_payments_max: 8_192, ..RouterLimits::default() };
        assert_eq!(limits.queues_per_chain, NonZero::<u8>::MIN);
        let admission = AdmissionControl::new(Role::Router(INSTITUTION), &limits, 4);
        let peer = front_end("a");
        let admit = |bytes| admission.admit(&peer, bytes);
        // The limit is 45,056 payments: five full requests and a half.
        let full = 8_192 * size_of::<PaymentRecord>();
        let (first, others) = (admit(full).unwrap(), [full; 4].map(|it| admit(it).unwrap()));
        assert!(overloaded(admit(full)));
        let half = admit(full / 2).unwrap();
        assert!(overloaded(admit(SMALL_REQUEST_BYTES + 1)));
        assert_eq!(admission.in_flight(), 6);
        let small = admit(SMALL_REQUEST_BYTES).unwrap();
        drop(admission.admit(&front_end("b"), full).unwrap());
        drop((first, half));
        drop((admit(full).unwrap(), others, small));
        assert_eq!(admission.in_flight(), 0);
    }

    #[test]
    fn the_busiest_front_end_shows_how_near_the_limits_are() {
        let limits = RouterLimits {
            requests_in_flight_max: 2,
            payments_per_second_max: Some(100),
            ..RouterLimits::default()
        };
        let admission = AdmissionControl::new(Role::Router(INSTITUTION), &limits, 1);
        let peer = front_end("a");
        let _permits = [(); 2].map(|()| admission.admit(&peer, 1).unwrap());
        admission.take_quota(&peer, 400).unwrap();
        admission.take_quota(&front_end("b"), 5).unwrap();
        let found = admission.limits();
        assert_eq!(found[0], Limit::ROUTER_REQUESTS.at(2, 2));
        assert!(overloaded(admission.admit(&peer, 1)));
        assert_eq!(found[2], Limit::ROUTER_QUOTA.at(80, 100));
    }

    #[test]
    fn added_chains_make_room_for_more_large_requests() {
        let limits = RouterLimits { queue_payments_max: 8_192, ..RouterLimits::default() };
        let admission = AdmissionControl::new(Role::Router(INSTITUTION), &limits, 4);
        let (peer, full) = (front_end("a"), 8_192 * size_of::<PaymentRecord>());
        let fill = || std::iter::from_fn(|| admission.admit(&peer, full).ok()).collect::<Vec<_>>();
        let before = fill();
        admission.set_chain_count(8);
        assert_eq!((before.len(), fill().len()), (5, 3));
    }

    #[test]
    fn four_keyed_requests_fit_whole_or_as_a_batch_for_each_chain() {
        // With a key, and with its alias too.
        for (payment_bytes, chains) in [(118, 1), (118, 3), (160, 1), (160, 3)] {
            let limits = RouterLimits::default();
            let admission = AdmissionControl::new(Role::Router(INSTITUTION), &limits, chains + 1);
            for parts in [1, chains] {
                let bytes = REQUEST_PAYMENTS_MAX * payment_bytes / parts;
                let admit = || admission.admit(&front_end("a"), bytes).ok();
                let permits: Vec<_> = std::iter::from_fn(admit).collect();
                assert!((4..=8).contains(&(permits.len() / parts)), "{bytes} on {chains} chains");
            }
        }
    }

    #[test]
    fn a_request_larger_than_the_limit_is_admitted_alone() {
        let limits = RouterLimits { queue_payments_max: 8_192, ..RouterLimits::default() };
        let admission = AdmissionControl::new(Role::Router(INSTITUTION), &limits, 1);
        let peer = front_end("a");
        let large = admission.admit(&peer, 8 << 20).unwrap();
        assert!(overloaded(admission.admit(&peer, 8 << 20)));
        drop(large);
        assert!(admission.admit(&peer, 8 << 20).is_ok());
    }
}
