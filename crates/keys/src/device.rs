//! A key in a device, as its callers see it: a limited wait for a signature, and the device's health.
//!
//! A call into a library cannot be cancelled. While one hangs, callers fail at once. If it goes on
//! hanging, its thread is left behind and a new one tries a new session.

use std::convert::Infallible;
use std::fmt;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tokio::sync::oneshot;
use tributary_types::{Hash, PublicKey, Signature};

use crate::lock;
use crate::uri::KeyUri;
use crate::worker::{Signed, ThreadEnd, Worker};

/// The longest wait for a signature, with the time in the queue.
const SIGN_WAIT: Duration = Duration::from_secs(5);
/// A thread that hangs for this long is replaced. The time doubles with each one that still hangs.
const REPLACE_AFTER: Duration = Duration::from_secs(8);
const HUNG_THREADS_MAX: usize = 16;
/// How long the last owner of a key waits until its session is closed.
const CLOSE_WAIT: Duration = Duration::from_secs(2);
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// The same limit is in the alert rules.
const SLOW_MS: u64 = 250;
/// What a device signs as a test. It is the hash of no known message, so it authorizes nothing.
pub(crate) const PROBE: Hash = Hash::from_bytes(*b"tributary tests this signing key");

#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("key device {device}: {reason}")]
pub struct DeviceError {
    /// The URI without its query.
    pub device: String,
    pub reason: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DeviceStatus {
    /// The URI without its query.
    pub device: String,
    /// Why the last request got no signature.
    pub problem: Option<String>,
    pub signatures: u64,
    pub failures: u64,
    /// The median wait for the last five signatures.
    pub wait_micros: u64,
}

pub struct DeviceKey {
    uri: KeyUri,
    public: PublicKey,
    /// Never locked during a call of the device.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Started by the first request.
    worker: Option<Worker>,
    hung: Vec<ThreadEnd>,
    status: DeviceStatus,
    waits: [Duration; 5],
}

impl DeviceError {
    pub(crate) fn new(uri: &KeyUri, reason: String) -> Self {
        Self { device: uri.to_string(), reason }
    }
}

impl DeviceStatus {
    #[must_use]
    pub fn error(&self) -> Option<DeviceError> {
        Some(DeviceError { reason: self.problem.clone()?, device: self.device.clone() })
    }

    #[must_use]
    pub const fn is_slow(&self) -> bool {
        self.wait_micros > SLOW_MS * 1_000
    }
}

impl DeviceKey {
    pub(crate) fn new(uri: KeyUri, public: PublicKey) -> Self {
        let problem = Some("it has not answered yet".to_owned());
        let status = DeviceStatus { device: uri.to_string(), problem, ..DeviceStatus::default() };
        Self { uri, public, state: Mutex::new(State { status, ..State::default() }) }
    }

    #[must_use]
    pub const fn public(&self) -> PublicKey {
        self.public
    }

    #[must_use]
    pub fn status(&self) -> DeviceStatus {
        lock(&self.state).status.clone()
    }

    /// Has the device sign a test message.
    pub async fn probe(&self) -> Result<(), DeviceError> {
        self.sign(&PROBE).await.map(drop)
    }

    /// Keeps the status up to date while nothing else is signed, and logs its changes.
    pub async fn watch(&self) -> Infallible {
        let (device, mut logged) = (&self.uri, None);
        loop {
            let now = Some(self.probe().await.map(|()| self.status().is_slow()));
            match now.as_ref().filter(|_| now != logged) {
                Some(Err(error)) => tracing::error!("{error}"),
                Some(Ok(true)) => tracing::warn!("key device {device} needs over {SLOW_MS} ms"),
                Some(Ok(false)) => tracing::info!("key device {device} signs"),
                None => {}
            }
            logged = now;
            tokio::time::sleep(PROBE_INTERVAL).await;
        }
    }

    pub(crate) async fn sign(&self, message: &Hash) -> Result<Signature, DeviceError> {
        let begin = Instant::now();
        let answer = async { self.enqueue(*message)?.await.map_err(|_| "its thread has ended")? };
        let signed = tokio::time::timeout(SIGN_WAIT, answer).await;
        let signed = signed.unwrap_or_else(|_| Err(no_answer(SIGN_WAIT)));
        lock(&self.state).record(&signed, begin.elapsed());
        signed.map_err(|reason| DeviceError::new(&self.uri, reason))
    }

    fn enqueue(&self, message: Hash) -> Result<oneshot::Receiver<Signed>, String> {
        let State { worker, hung, .. } = &mut *lock(&self.state);
        let busy_for = worker.as_ref().map_or(Duration::ZERO, Worker::busy_for);
        if busy_for >= SIGN_WAIT {
            hung.retain(|end| !end.comes_within(Duration::ZERO));
            if hung.len() == HUNG_THREADS_MAX || busy_for < REPLACE_AFTER * (1 << hung.len()) {
                return Err(no_answer(SIGN_WAIT));
            }
            hung.extend(worker.take().map(Worker::stop));
        }
        let start = || Worker::start(self.uri.clone(), self.public);
        let running = worker.take().map_or_else(start, Ok)?;
        worker.insert(running).enqueue(message)
    }
}

impl State {
    fn record(&mut self, signed: &Signed, wait: Duration) {
        self.status.problem = signed.clone().err();
        if signed.is_err() {
            self.status.failures += 1;
            return;
        }
        self.status.signatures += 1;
        self.waits.rotate_right(1);
        self.waits[0] = wait;
        let mut sorted = self.waits;
        sorted.sort_unstable();
        let median = sorted[sorted.len() / 2];
        self.status.wait_micros = u64::try_from(median.as_micros()).unwrap_or(u64::MAX);
    }
}

impl Drop for DeviceKey {
    fn drop(&mut self) {
        let worker = lock(&self.state).worker.take().filter(|it| it.busy_for() < CLOSE_WAIT);
        let Some(closing) = worker.map(|worker| Closing(worker.stop())) else { return };
        // A runtime runs or drops this task before it ends.
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn_blocking(move || drop(closing));
        }
    }
}

/// Waits for a thread when it is dropped. A library can crash if the process exits during a call.
struct Closing(ThreadEnd);

impl Drop for Closing {
    fn drop(&mut self) {
        if !self.0.comes_within(CLOSE_WAIT) {
            tracing::warn!("a key device has not closed its session");
        }
    }
}

impl fmt::Debug for DeviceKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DeviceKey({}, public {})", self.uri, self.public)
    }
}

pub(crate) fn no_answer(wait: Duration) -> String {
    format!("it has not answered within {} s", wait.as_secs())
}
