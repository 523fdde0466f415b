//! Days in UTC, by block time.

use std::fmt;

use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use tributary_types::TimeMs;

const DAY_MS: u64 = 86_400_000;

/// Counted from 1970-01-01. Its text is the date.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Day(u32);

impl Day {
    #[must_use]
    pub fn of(time: TimeMs) -> Self {
        Self(u32::try_from(time.get() / DAY_MS).unwrap_or(u32::MAX))
    }

    #[must_use]
    pub fn start(self) -> TimeMs {
        TimeMs::new(u64::from(self.0) * DAY_MS)
    }

    pub(crate) fn previous(self) -> Option<Self> {
        self.0.checked_sub(1).map(Self)
    }

    pub(crate) fn number(self) -> i64 {
        self.0.into()
    }
}

impl fmt::Display for Day {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match OffsetDateTime::from_unix_timestamp(self.number() * 86_400) {
            Ok(start) => start.date().fmt(f),
            Err(_) => self.0.fmt(f),
        }
    }
}
