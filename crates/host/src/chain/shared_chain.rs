//! A [`SharedChain`] owns a chain's replica. The thread that holds its lock drives the replica.
//!
//! Two kinds of thread hold the lock:
//! - The chain's own thread, in [`SharedChain::run`]. It takes inputs from the queues and does all
//!   work that takes long.
//! - A thread of the network or the server that brings a small input, in
//!   [`SharedChain::try_run_inline`]. If the lock is free and the chain is idle, this thread runs
//!   the input inline. Otherwise the input goes into the queue of the chain's thread.
//!
//! An inline run goes only as far as others wait for it: until a leader's entry is on its way to
//! the followers, or until the callers have their receipts. A [round](super::round) then writes the
//! log, and the chain's thread does the rest.
//!
//! The reason is latency. Waking a thread takes half as long as a sync of the log. Without inline
//! runs a single payment wakes six threads on its way through a leader and its followers.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crossbeam_channel::{Receiver, Select, Sender, TrySendError, bounded};

use super::driver::{ChainDriver, ChainFault, End, Queues};
use super::input::{PeerInput, Request};
use super::round::Round;
use super::ticker::Ticker;
use crate::node::stop::StopState;

/// An input that may run inline.
#[derive(Debug)]
pub enum Input {
    /// From another validator.
    Peer(PeerInput),
    /// From the server.
    Request(Request),
    /// From the node's [`Ticker`].
    Tick,
}

/// See the module head.
pub struct SharedChain {
    /// Has the replica. `None` until the chain's thread has begun, and once it has ended.
    driver: Mutex<Option<ChainDriver>>,
    wake: Sender<()>,
    woken: Receiver<()>,
}

impl Default for SharedChain {
    fn default() -> Self {
        let (wake, woken) = bounded(1);
        Self { driver: Mutex::default(), wake, woken }
    }
}

impl SharedChain {
    /// Drives the chain until the process stops. The chain's own thread runs this.
    ///
    /// # Errors
    /// [`ChainFault`]: the process must end.
    pub fn run(self: &Arc<Self>, driver: ChainDriver) -> Result<(), ChainFault> {
        let chain = driver.chain;
        let queues = driver.queues.clone();
        Ticker::join(self, &driver);
        *self.lock() = Some(driver);
        let clear_on_exit = ClearOnExit(self);
        let ended = self.work(&queues);
        drop(clear_on_exit);
        // Drops the last requests, so that their callers do not wait for a reply.
        while queues.requests.try_recv().is_ok() {}
        match ended {
            Ok(()) | Err(End::Gone) => Ok(()),
            Err(End::Fatal(fatality)) => Err(ChainFault::Stopped { chain, fatality }),
            Err(End::Storage(fault)) => Err(ChainFault::Storage(fault)),
        }
    }

    fn work(&self, queues: &Queues) -> Result<(), End> {
        loop {
            let max_wait = {
                let mut guard = self.lock();
                let Some(driver) = guard.as_mut() else { return Ok(()) };
                if let Some(end) = driver.ended.take() {
                    return Err(end);
                }
                match driver.stop.state() {
                    StopState::Running => driver.step()?,
                    StopState::Stopping => return driver.leave(),
                    StopState::Killed => return Ok(()),
                }
            };
            if let Some(max_wait) = max_wait {
                self.wait(queues, max_wait);
            }
        }
    }

    /// Runs an input inline, if the lock is free and the chain is idle; else gives the input
    /// back.
    pub fn try_run_inline(self: &Arc<Self>, input: Input) -> Option<Input> {
        let Some(mut guard) = self.try_lock() else { return Some(input) };
        let Some(driver) = guard.as_mut().filter(|driver| driver.is_free_for(&input)) else {
            return Some(input);
        };
        driver.run_inline(input);
        if driver.has_work_left() && !Round::join(self, driver) {
            drop(guard);
            self.wake();
        }
        None
    }

    pub(super) fn tick(self: &Arc<Self>) {
        if self.try_run_inline(Input::Tick).is_some() {
            self.wake();
        }
    }

    pub(super) fn wake_if_needed(&self) {
        if self.try_lock().is_none_or(|it| it.as_ref().is_some_and(ChainDriver::has_work_left)) {
            self.wake();
        }
    }

    /// If a thread panicked, the chain's own thread finds that too and ends the process.
    pub(super) fn try_lock(&self) -> Option<MutexGuard<'_, Option<ChainDriver>>> {
        self.driver.try_lock().ok()
    }

    fn wake(&self) {
        match self.wake.try_send(()) {
            // One pending signal is enough.
            Ok(()) | Err(TrySendError::Full(()) | TrySendError::Disconnected(())) => {}
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<ChainDriver>> {
        self.driver.lock().expect("no thread panicked while it drove the chain")
    }

    /// Waits for an input or a signal. Returns whether it took a signal.
    fn wait(&self, queues: &Queues, max_wait: Duration) -> bool {
        let mut select = Select::new();
        select.recv(&queues.completions);
        select.recv(&queues.peers);
        select.recv(&queues.requests);
        let woken = select.recv(&self.woken);
        // Inputs stay in their queues: `step` takes them.
        select.ready_timeout(max_wait) == Ok(woken) && self.woken.try_recv().is_ok()
    }
}

/// Empties a [`SharedChain`] when the chain's thread ends, also by a panic. The driver holds
/// senders to log and archive. Their threads, and with them the process, would run for as long as
/// it exists.
struct ClearOnExit<'a>(&'a SharedChain);

impl Drop for ClearOnExit<'_> {
    fn drop(&mut self) {
        self.0.driver.lock().unwrap_or_else(PoisonError::into_inner).take();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_input_comes_back_without_a_chain_and_while_another_thread_drives_it() {
        let shared_chain = Arc::default();
        let comes_back = |shared_chain: &Arc<SharedChain>| {
            let back = shared_chain.try_run_inline(Input::Request(Request::CertificateWanted));
            matches!(back, Some(Input::Request(Request::CertificateWanted)))
        };
        assert!(comes_back(&shared_chain));
        let driven = shared_chain.lock();
        assert!(comes_back(&shared_chain));
        drop(driven);
    }

    #[test]
    fn two_wake_up_signals_end_one_wait() {
        let shared_chain = SharedChain::default();
        let (_completed, completions) = bounded(1);
        let (_peer, peers) = bounded(1);
        let (_request, requests) = bounded(1);
        let (space, space_wanted) = bounded(1);
        let queues = Queues { completions, peers, requests, space_wanted };
        let long = Duration::from_secs(60);
        shared_chain.wake();
        shared_chain.wake();
        assert!(shared_chain.wait(&queues, long));
        assert!(shared_chain.woken.is_empty());
        assert!(!shared_chain.wait(&queues, Duration::ZERO));
        assert!(!queues.take_space_wanted());
        space.send(()).unwrap();
        assert!(queues.take_space_wanted());
        drop(space);
        assert!(!queues.take_space_wanted(), "maintenance has ended");
    }
}
