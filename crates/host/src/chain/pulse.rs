//! Notices a chain that stands still. Its thread takes the pulse a few times a second, and other
//! threads read it.

use std::time::{Duration, Instant};

use tributary_replica::Health;

/// How long a chain may stand still and count as ready. An election takes less.
const STANDSTILL_MAX: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Copy)]
pub struct Pulse {
    pub health: Health,
    taken_at: Instant,
    commit: u64,
    /// When the chain last committed, or had no reason not to.
    moved_at: Instant,
}

impl Pulse {
    #[must_use]
    pub fn after(last: Option<Self>, health: Health, commit: u64, now: Instant) -> Self {
        let is_held_up = health.has_uncommitted || health.lacks_quorum;
        let standing = last.filter(|last| is_held_up && last.commit == commit);
        Self { health, taken_at: now, commit, moved_at: standing.map_or(now, |it| it.moved_at) }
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
        let seconds = too_long(now.duration_since(self.moved_at))?;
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
    }
}
