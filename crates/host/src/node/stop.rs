//! How the process tells its threads to end.

use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

/// Stops are rare, so each one wakes all paused threads of the process.
static CHANGED: Condvar = Condvar::new();
/// Keeps a stop from falling between a thread's check and its wait.
static CHANGING: Mutex<()> = Mutex::new(());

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
        let is_running = || self.state() == StopState::Running;
        let guard = CHANGING.lock().unwrap_or_else(PoisonError::into_inner);
        drop(CHANGED.wait_timeout_while(guard, time, |()| is_running()));
        is_running()
    }

    /// Begins an orderly stop.
    pub fn stop(&self) {
        self.advance(1);
    }

    /// Ends everything at once.
    pub fn kill(&self) {
        self.advance(2);
    }

    fn advance(&self, state: u8) {
        self.0.fetch_max(state, Ordering::Relaxed);
        let _guard = CHANGING.lock().unwrap_or_else(PoisonError::into_inner);
        CHANGED.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stop_of_a_node_ends_the_pause_of_its_replica() {
        let node = Arc::new(Stop::default());
        let replica = Stop::within(&node);
        let paused = std::thread::spawn(move || replica.pause(Duration::MAX));
        assert!(node.pause(Duration::from_millis(10)));
        node.stop();
        assert!(!paused.join().unwrap());
    }
}
