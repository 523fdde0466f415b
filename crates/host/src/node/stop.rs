//! How the process tells its threads to end.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::{Duration, Instant};

const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// What the threads are to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopState {
    /// Work.
    Running,
    /// Hand over leadership, finish what is under way, end.
    Stopping,
    /// End at once, as if the power had failed.
    Killed,
}

/// Shared by all threads; it only moves forward. Chains look at it at least once a tick.
#[derive(Debug, Default)]
pub struct Stop(AtomicU8, Option<Arc<Self>>);

impl Stop {
    /// For one replica: it can stop alone, and stops with its node.
    #[must_use]
    pub fn within(node: &Arc<Self>) -> Self {
        Self(AtomicU8::new(0), Some(Arc::clone(node)))
    }

    #[must_use]
    pub fn state(&self) -> StopState {
        let of_node = self.1.as_ref().map_or(0, |node| node.0.load(Ordering::Relaxed));
        match self.0.load(Ordering::Relaxed).max(of_node) {
            0 => StopState::Running,
            1 => StopState::Stopping,
            _ => StopState::Killed,
        }
    }

    /// Sleeps for this time, or until the node stops. Returns whether it still runs.
    #[must_use]
    pub fn pause(&self, time: Duration) -> bool {
        let end = Instant::now() + time;
        while self.state() == StopState::Running {
            let Some(left) = end.checked_duration_since(Instant::now()) else { return true };
            std::thread::sleep(left.min(CHECK_INTERVAL));
        }
        false
    }

    /// Begins an orderly stop.
    pub fn stop(&self) {
        self.0.fetch_max(1, Ordering::Relaxed);
    }

    /// Ends everything at once.
    pub fn kill(&self) {
        self.0.fetch_max(2, Ordering::Relaxed);
    }
}
