//! Calls to the store. None keeps the process from stopping, and few wait for a store that hangs.

use std::cell::Cell;
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use crossbeam_channel::{RecvTimeoutError, bounded};
use tributary_objects::{ObjectError, ObjectStore};

use super::format::Source;
use super::{PacksError, lock, measure};
use crate::node::stop::{Stop, StopState};

const STOP_CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// After a call that took at least this long to fail, all calls fail at once for as long as it took.
const SLOW_FAILURE: Duration = Duration::from_secs(2);
/// A bucket gives up earlier by itself. A directory on a network's file system may never answer.
const CALL_WAIT: Duration = Duration::from_secs(150);
/// Calls that run, including those that were given up.
const CALLS_MAX: usize = 256;

thread_local! {
    static DOWNLOADS: Cell<Downloads> = const { Cell::new(Downloads::Freely) };
}

/// How the reads of one thread may use the store. They pass through many readers that know nothing of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Downloads {
    Freely,
    /// A block that is neither on the disk nor in a cache gives `StorageFault::Unavailable`.
    Never,
    /// From this time on, a read that can end early should.
    HurryAfter(Instant),
}

impl Downloads {
    pub fn during<T>(self, read: impl FnOnce() -> T) -> T {
        struct Reset(Downloads);
        impl Drop for Reset {
            fn drop(&mut self) {
                DOWNLOADS.set(self.0);
            }
        }
        let _reset = Reset(DOWNLOADS.replace(self));
        read()
    }

    /// Whether this thread's read should end early.
    #[must_use]
    pub fn are_late() -> bool {
        matches!(DOWNLOADS.get(), Self::HurryAfter(time) if Instant::now() >= time)
    }
}

pub struct Remote {
    objects: ObjectStore,
    stop: Arc<Stop>,
    /// Each running call has a clone.
    calls: Arc<()>,
    /// With the time until which it is repeated.
    slow_failure: Mutex<Option<(Instant, ObjectError)>>,
}

impl Remote {
    pub fn new(objects: ObjectStore, stop: Arc<Stop>) -> Self {
        Self { objects, stop, calls: Arc::default(), slow_failure: Mutex::default() }
    }

    pub fn size(&self, name: &str) -> Result<Option<u64>, PacksError> {
        self.call(name, ObjectStore::size)
    }

    /// An object that exists stays as it is.
    pub fn put_new(&self, name: &str, content: Bytes) -> Result<(), PacksError> {
        let bytes = content.len();
        if self.call(name, move |objects, name| objects.put_new(name, content))? {
            measure::transferred("uploaded", bytes);
        }
        Ok(())
    }

    pub fn list(&self, folder: &str) -> Result<Vec<String>, PacksError> {
        Ok(self.call(folder, ObjectStore::list)?.into_iter().map(|it| it.name).collect())
    }

    /// Runs the call on a thread of its own, which is left behind if it hangs or the process stops.
    fn call<T: Send + 'static>(
        &self,
        name: &str,
        call: impl FnOnce(&ObjectStore, &str) -> Result<T, ObjectError> + Send + 'static,
    ) -> Result<T, PacksError> {
        if DOWNLOADS.get() == Downloads::Never {
            return Err(PacksError::NotDownloaded);
        }
        if let Some((until, error)) = &*lock(&self.slow_failure)
            && Instant::now() < *until
        {
            return Err(error.clone().into());
        }
        let failed = |reason: String| ObjectError { place: self.place_of(name), reason };
        let running = Arc::clone(&self.calls);
        if Arc::strong_count(&running) > CALLS_MAX {
            return Err(failed(format!("{CALLS_MAX} calls have not returned")).into());
        }
        let (objects, name, began) = (self.objects.clone(), name.to_owned(), Instant::now());
        let (sender, receiver) = bounded(1);
        let run = move || {
            let _running = running;
            sender.send(call(&objects, &name)).is_ok()
        };
        let spawned = thread::Builder::new().name("store-call".to_owned()).spawn(run);
        spawned.map_err(|error| failed(error.to_string()))?;
        let error = loop {
            match receiver.recv_timeout(STOP_CHECK_INTERVAL) {
                Ok(Ok(found)) => return Ok(found),
                Ok(Err(error)) => break error,
                Err(RecvTimeoutError::Timeout) if began.elapsed() >= CALL_WAIT => {
                    break failed(format!("no answer in {} s", CALL_WAIT.as_secs()));
                }
                Err(RecvTimeoutError::Timeout) if self.stop.state() == StopState::Running => {}
                Err(RecvTimeoutError::Timeout) => return Err(PacksError::Stopping),
                Err(RecvTimeoutError::Disconnected) => break failed("its thread has ended".into()),
            }
        };
        if began.elapsed() >= SLOW_FAILURE {
            *lock(&self.slow_failure) = Some((Instant::now() + began.elapsed(), error.clone()));
        }
        Err(error.into())
    }
}

impl Source for Remote {
    fn read(&self, name: &str, range: Range<u64>) -> Result<Bytes, PacksError> {
        let found = self.call(name, move |objects, name| objects.get_range(name, range))?;
        let bytes = found.ok_or_else(|| PacksError::Missing(self.place_of(name)))?;
        measure::transferred("downloaded", bytes.len());
        Ok(bytes)
    }

    fn place_of(&self, name: &str) -> String {
        self.objects.location().place_of(name)
    }
}
