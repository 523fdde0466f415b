//! Differences between clocks. Ids contain a time, so chains refuse the ids of a wrong clock.

use std::fmt;
use std::time::Duration;

use tokio::time::Instant;
use tributary_types::TimeMs;
use tributary_wire::router::{RouterReply, RouterRequest};

use crate::Admin;
use crate::errors::AskError;
use crate::pay::id::wall_clock;

/// How far one time is from another. It displays as `3m 5s ahead of` or `2h behind`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockOffset {
    /// The difference, without a sign.
    pub distance: Duration,
    /// Whether the time is later than the one that it is compared with.
    pub is_ahead: bool,
}

impl ClockOffset {
    /// Compares `time` with `reference`.
    #[must_use]
    pub fn between(time: TimeMs, reference: TimeMs) -> Self {
        let distance = Duration::from_millis(time.get().abs_diff(reference.get()));
        Self { distance, is_ahead: time > reference }
    }
}

impl fmt::Display for ClockOffset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.distance.saturating_add(Duration::from_millis(500)).as_secs();
        let distance = humantime::format_duration(Duration::from_secs(seconds));
        write!(f, "{distance} {}", if self.is_ahead { "ahead of" } else { "behind" })
    }
}

impl Admin<'_> {
    /// How far this machine's clock is from the router's, at least. The time that the request takes
    /// does not count.
    ///
    /// # Errors
    /// [`AskError`] if no router answers. Routers of release 0.1 refuse the request.
    pub async fn clock_offset(self) -> Result<ClockOffset, AskError> {
        let (before, deadline) = (wall_clock(), Instant::now() + self.client.deadline());
        match self.client.routers().ask_until_answered(&RouterRequest::Clock, deadline).await? {
            RouterReply::Clock(router) => {
                Ok(ClockOffset::between(router.max(before).min(wall_clock()), router))
            }
            _ => Err(AskError::OtherAnswer { asked: "the clock" }),
        }
    }
}
