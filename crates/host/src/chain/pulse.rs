//! Notices a chain that stands still. Its thread takes the pulse a few times a second, and other
//! threads read it.

use std::time::{Duration, Instant};

use tributary_replica::Health;

/// How long a chain may stand still and count as ready. An election takes less.
const STANDSTILL_MAX: Duration = Duration::from_secs(3);
const HOUR_MS: u64 = 3_600_000;

#[derive(Debug, Clone, Copy)]
pub struct Pulse {
    pub health: Health,
    taken_at: Instant,
    commit: u64,
    /// When the chain last committed, or had no reason not to.
    moved_at: Instant,
    /// Since when it has been catching up with the clock. An idle chain may stay behind.
    behind_since: Option<Instant>,
}

impl Pulse {
    #[must_use]
    pub fn after(last: Option<Self>, health: Health, commit: u64, now: Instant) -> Self {
        let is_held_up = health.has_uncommitted || health.lacks_quorum;
        let standing = last.filter(|last| is_held_up && last.commit == commit);
        let moved_at = standing.map_or(now, |it| it.moved_at);
        let is_busy = health.has_uncommitted || last.is_some_and(|it| it.commit != commit);
        let behind_since = (is_busy && health.time_behind_ms.is_some())
            .then(|| last.and_then(|it| it.behind_since).unwrap_or(now));
        Self { health, taken_at: now, commit, moved_at, behind_since }
    }

    /// Continues a sentence that begins with the chain.
    #[must_use]
    pub fn standstill(&self, now: Instant) -> Option<String> {
        let too_long = |time: Duration| (time > STANDSTILL_MAX).then_some(time.as_secs());
        if let Some(seconds) = too_long(now.duration_since(self.taken_at)) {
            return Some(format!(
                "has taken no input for {seconds} s: its disk or CPU is too slow"
            ));
        }
        let Some(seconds) = too_long(now.duration_since(self.moved_at)) else {
            too_long(now.duration_since(self.behind_since?))?;
            let hours = self.health.time_behind_ms?.div_ceil(HOUR_MS);
            return Some(format!(
                "is catching up with the clock after a pause, {hours} hours remain: payments wait"
            ));
        };
        Some(match self.health.lacks_quorum {
            true => format!("cannot commit for {seconds} s now: too few replicas are up to date"),
            false => format!("has had work for {seconds} s and committed nothing"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes a pulse each second, and reads it `late` seconds after the last.
    fn standstill(health: Health, commits: &[u64], late: u64) -> String {
        let (mut now, mut pulse) = (Instant::now(), None);
        for commit in commits {
            now += Duration::from_secs(1);
            pulse = Some(Pulse::after(pulse, health, *commit, now));
        }
        pulse.unwrap().standstill(now + Duration::from_secs(late)).unwrap_or_default()
    }

    #[test]
    fn a_chain_stands_still_if_it_cannot_commit_or_its_thread_hangs() {
        let idle = Health::default();
        let busy = Health { has_uncommitted: true, ..idle };
        assert_eq!(standstill(idle, &[7; 9], 0), "");
        assert_eq!(standstill(busy, &[7, 7, 7, 7, 7, 8], 0), "");
        assert_eq!(standstill(busy, &[7; 5], 0), "has had work for 4 s and committed nothing");
        let alone = Health { lacks_quorum: true, ..idle };
        assert!(standstill(alone, &[7; 5], 0).starts_with("cannot commit for 4 s now"));
        assert!(standstill(idle, &[7], 5).starts_with("has taken no input for 5 s"));
        let behind = Health { time_behind_ms: Some(9 * HOUR_MS), ..idle };
        assert_eq!(standstill(behind, &[7; 9], 0), "");
        assert!(standstill(behind, &[1, 2, 3, 4, 5, 6], 0).contains("9 hours remain"));
    }
}
