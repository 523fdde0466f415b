//! Limits the messages of each sender: how many come in a second, and how many wait for their replies.

use std::sync::Arc;
use std::time::Instant;

use dashmap::DashMap;
use tributary_decisions::router::quota::Quota;
use tributary_service::limits::{Limit, LimitUse};
use tributary_transport::{FairLimit, FairPermit, Identity};
use tributary_types::millis;
use tributary_wire::messages::MessageError;

/// A message counts once more for each so many bytes.
const UNIT_BYTES: usize = 8 << 10;
/// One sender gets at most half. That is also half of the requests that its connection can have under way.
const WAITING_MAX: usize = 4_096;
/// Most senders with a remembered rate. One more resets all rates.
const SENDERS_MAX: usize = 4_096;
const FULL_RETRY_MS: u64 = 100;

#[derive(Debug)]
pub(super) struct SenderLimits {
    per_second_max: u32,
    rates: DashMap<Arc<Identity>, Quota>,
    waiting: Arc<FairLimit>,
    started: Instant,
}

impl SenderLimits {
    pub(super) fn new(per_second_max: u32) -> Self {
        let (rates, waiting) = (DashMap::new(), FairLimit::new(WAITING_MAX));
        Self { per_second_max, rates, waiting, started: Instant::now() }
    }

    /// The message counts as waiting until the permit is dropped.
    pub(super) fn admit(
        &self,
        sender: &Arc<Identity>,
        bytes: usize,
    ) -> Result<FairPermit, MessageError> {
        let (units, overloaded) =
            (1 + bytes / UNIT_BYTES, |retry_after_ms| MessageError::Overloaded { retry_after_ms });
        let permit = self.waiting.acquire(sender, units).ok_or(overloaded(FULL_RETRY_MS))?;
        if self.rates.len() >= SENDERS_MAX && !self.rates.contains_key(sender) {
            self.rates.clear();
        }
        let rate = self.rates.entry(Arc::clone(sender));
        let taken = rate
            .or_insert_with(|| Quota::new(self.per_second_max))
            .take(units, self.started.elapsed());
        taken.map(|()| permit).map_err(|wait| overloaded(millis(wait) + 1))
    }

    /// Otherwise small messages could fetch large replies without limit.
    pub(super) fn count_reply(&self, sender: &Arc<Identity>, bytes: usize) {
        if let Some(mut rate) = self.rates.get_mut(sender) {
            rate.overdraw(bytes / UNIT_BYTES, self.started.elapsed());
        }
    }

    pub(super) fn waiting(&self) -> LimitUse {
        Limit::ROUTER_MESSAGES.of(self.waiting.fullest())
    }
}

#[cfg(test)]
mod tests {
    use tributary_transport::Role;
    use tributary_types::InstitutionId;

    use super::*;

    fn sender(number: u32) -> Arc<Identity> {
        Arc::new(Identity { role: Role::Router(InstitutionId::new(number)), name: String::new() })
    }

    #[test]
    fn a_large_message_or_reply_overdraws_only_its_senders_rate() {
        let limits = SenderLimits::new(1);
        assert!(limits.admit(&sender(1), 1 << 20).is_ok());
        let refused = limits.admit(&sender(1), 1).unwrap_err();
        assert!(matches!(refused, MessageError::Overloaded { retry_after_ms: 60_000.. }));
        assert!(limits.admit(&sender(2), 1).is_ok());
        limits.count_reply(&sender(2), 1 << 20);
        assert!(limits.admit(&sender(2), 1).is_err());
    }

    #[test]
    fn waiting_messages_leave_room_for_other_senders() {
        let limits = SenderLimits::new(u32::MAX);
        let waiting: Vec<_> = std::iter::from_fn(|| limits.admit(&sender(1), 1).ok()).collect();
        assert_eq!(waiting.len(), WAITING_MAX / 2);
        assert!(limits.admit(&sender(2), 1 << 20).is_ok());
    }
}
