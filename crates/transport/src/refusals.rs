//! Logs repeated refusals only once a minute for each peer and reason.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Time between two log lines for the same refusal.
const INTERVAL: Duration = Duration::from_secs(60);
/// Refusals in the table, and so the most log lines in one interval. Further ones are only counted,
/// and their number is logged later.
const ENTRIES_MAX: usize = 1_024;
/// Refusals with the same first bytes of peer and reason count as the same.
const KEY_BYTES_MAX: usize = 256;

/// Decides whether to log a refusal.
#[derive(Debug, Default)]
pub struct RefusalLog {
    table: Mutex<Table>,
}

#[derive(Debug, Default)]
struct Table {
    /// When each refusal was last logged.
    last: HashMap<Vec<u8>, Instant>,
    /// Refusals that did not fit into the table.
    unlogged: u64,
}

#[derive(Debug, PartialEq, Eq)]
enum Line {
    Nothing,
    /// The refusal, and the number of earlier ones that were not logged.
    Refusal {
        unlogged: u64,
    },
}

impl RefusalLog {
    /// Logs that `peer` was refused for `reason`, unless the same was logged within the last
    /// minute.
    pub fn warn(&self, peer: &str, reason: &str) {
        if self.is_due(peer, reason) {
            tracing::warn!("refused {peer}: {reason}");
        }
    }

    /// The same for a fault that is no refusal.
    pub fn problem(&self, subject: &str, reason: &str) {
        if self.is_due(subject, reason) {
            tracing::warn!("{subject}: {reason}");
        }
    }

    fn is_due(&self, peer: &str, reason: &str) -> bool {
        let Line::Refusal { unlogged } = self.note(peer, reason, Instant::now()) else {
            return false;
        };
        if unlogged > 0 {
            tracing::warn!(unlogged, "some refusals were not logged");
        }
        true
    }

    fn note(&self, peer: &str, reason: &str, now: Instant) -> Line {
        let mut table = self.lock();
        let key: Vec<u8> =
            peer.bytes().chain([b' ']).chain(reason.bytes()).take(KEY_BYTES_MAX).collect();
        let is_recent = |at: &Instant| now.duration_since(*at) < INTERVAL;
        if table.last.get(&key).is_some_and(is_recent) {
            return Line::Nothing;
        }
        if table.last.len() >= ENTRIES_MAX {
            table.last.retain(|_, at| is_recent(at));
        }
        if table.last.len() >= ENTRIES_MAX {
            table.unlogged += 1;
            return Line::Nothing;
        }
        table.last.insert(key, now);
        Line::Refusal { unlogged: std::mem::take(&mut table.unlogged) }
    }

    fn lock(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOGGED: Line = Line::Refusal { unlogged: 0 };

    #[test]
    fn each_refusal_is_logged_once_a_minute() {
        let log = RefusalLog::default();
        let now = Instant::now();
        assert_eq!(log.note("a", "x", now), LOGGED);
        assert_eq!(log.note("a", "x", now + INTERVAL / 2), Line::Nothing);
        assert_eq!(log.note("a", "y", now), LOGGED);
        assert_eq!(log.note("b", "x", now), LOGGED);
        assert_eq!(log.note("a", "x", now + INTERVAL), LOGGED);
    }

    #[test]
    fn many_names_need_no_more_memory_or_log_lines() {
        let log = RefusalLog::default();
        let now = Instant::now();
        let flood =
            (0..10 * ENTRIES_MAX).map(|number| log.note(&format!("peer {number}"), "x", now));
        assert_eq!(flood.filter(|line| *line == LOGGED).count(), ENTRIES_MAX);
        assert_eq!(log.lock().last.len(), ENTRIES_MAX);
        let later = log.note("late", "x", now + INTERVAL);
        let unlogged = u64::try_from(9 * ENTRIES_MAX).unwrap();
        assert_eq!(later, Line::Refusal { unlogged });
        assert_eq!(log.lock().last.len(), 1);
    }

    #[test]
    fn only_the_beginning_of_a_long_reason_is_stored() {
        let log = RefusalLog::default();
        log.note("a", &"x".repeat(1 << 20), Instant::now());
        assert!(log.lock().last.keys().all(|key| key.len() == KEY_BYTES_MAX));
    }
}
