//! This machine's wall clock.

use std::time::{SystemTime, UNIX_EPOCH};

use tributary_types::{TimeMs, millis};

/// A clock set before 1970 reads zero. On a node, the other validators of the chain outvote it.
#[must_use]
#[inline]
pub fn wall_clock() -> TimeMs {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    TimeMs::new(millis(since_epoch))
}
