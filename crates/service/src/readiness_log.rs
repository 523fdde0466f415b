//! Logs when a process is not ready, since when and why, and when that is over.

use std::time::Duration;

use tokio::time::Instant;

/// Shorter times are not logged: a start or an election takes less.
const PATIENCE: Duration = Duration::from_secs(3);
const REPEAT_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(crate) struct ReadinessLog {
    unready_since: Option<Instant>,
    warned_at: Option<Instant>,
}

#[derive(Debug, PartialEq, Eq)]
enum Line {
    Unready { seconds: u64 },
    Ready { seconds: u64 },
}

impl ReadinessLog {
    pub(crate) fn note(&mut self, name: &str, reasons: &[String]) {
        match self.line(reasons.is_empty(), Instant::now()) {
            Some(Line::Unready { seconds }) => tracing::warn!(
                "{name} has not been ready for {seconds} s: {}. `tributary status` shows the \
                 whole cluster",
                reasons.join("; ")
            ),
            Some(Line::Ready { seconds }) => tracing::info!("{name} is ready after {seconds} s"),
            None => {}
        }
    }

    fn line(&mut self, is_ready: bool, now: Instant) -> Option<Line> {
        let lasted = now - *self.unready_since.get_or_insert(now);
        let seconds = lasted.as_secs();
        if is_ready {
            return std::mem::take(self).warned_at.map(|_| Line::Ready { seconds });
        }
        if lasted < PATIENCE || self.warned_at.is_some_and(|at| now - at < REPEAT_INTERVAL) {
            return None;
        }
        self.warned_at = Some(now);
        Some(Line::Unready { seconds })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_time_is_logged_once_a_minute_and_at_its_end() {
        let (mut log, start) = (ReadinessLog::default(), Instant::now());
        let is_ready = |second| !(1..3).contains(&second) && !(10..80).contains(&second);
        let line = |second| log.line(is_ready(second), start + Duration::from_secs(second));
        let lines: Vec<_> = (0..100).filter_map(line).collect();
        let unready = |seconds| Line::Unready { seconds };
        assert_eq!(lines, [unready(3), unready(63), Line::Ready { seconds: 70 }]);
    }
}
