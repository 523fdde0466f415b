//! Waits for reads that may lag, such as a status, a metric or an index.
//!
//! A limit only ends a test that hangs, so it is generous. Wait for the step that moves money, and
//! then assert the amounts once: a retried assertion would accept a balance that was wrong at first.

use std::time::{Duration, Instant};

/// The shortest pause between two attempts.
pub const POLL: Duration = Duration::from_millis(50);
/// Many attempts start a program. A long wait backs off to leave the processor to the clusters.
const POLL_MAX: Duration = Duration::from_millis(500);

/// Retries `read` until it returns a value.
#[track_caller]
pub fn eventually<T>(what: &str, limit: Duration, mut read: impl FnMut() -> Option<T>) -> T {
    retry(what, limit, || read().ok_or_else(String::new))
}

/// Like [`eventually`], and a failure shows the last error.
#[track_caller]
pub fn retry<T>(what: &str, limit: Duration, mut read: impl FnMut() -> Result<T, String>) -> T {
    let start = Instant::now();
    loop {
        match read() {
            Ok(value) => return value,
            Err(last) => assert!(start.elapsed() < limit, "{what}: not within {limit:?}\n{last}"),
        }
        std::thread::sleep((start.elapsed() / 8).clamp(POLL, POLL_MAX));
    }
}

/// Like [`eventually`], for a condition without a value.
#[track_caller]
pub fn wait_until(what: &str, limit: Duration, mut condition: impl FnMut() -> bool) {
    eventually(what, limit, || condition().then_some(()));
}
