//! Starts the threads and tasks of a process, notices when one fails, and stops the process.
//!
//! The [`Supervisor`] starts every thread and task. If one returns an error or panics, the process
//! ends: it never continues without a part. A thread or task that returns `Ok` has finished
//! normally.

use std::fmt;
use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::thread::JoinHandle;

use thiserror::Error;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;

/// Most failures in the queue. The first one ends the process.
const FAILURES_MAX: usize = 16;

/// A thread or task failed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{part} stopped: {reason}")]
pub struct TaskFailure {
    /// Name of the thread or task.
    pub part: String,
    /// Its error or panic message.
    pub reason: String,
}

/// Starts threads and tasks, and reports their failures.
#[derive(Debug, Clone)]
pub struct Supervisor {
    sender: mpsc::Sender<TaskFailure>,
}

/// Receives the failures that a [`Supervisor`] reports.
#[derive(Debug)]
pub struct TaskFailures {
    receiver: mpsc::Receiver<TaskFailure>,
}

impl Supervisor {
    #[must_use]
    pub fn new() -> (Self, TaskFailures) {
        let (sender, receiver) = mpsc::channel(FAILURES_MAX);
        (Self { sender }, TaskFailures { receiver })
    }

    /// Starts a named thread.
    ///
    /// # Errors
    /// If the operating system cannot start a thread.
    pub fn thread<E: fmt::Display>(
        &self,
        name: &str,
        body: impl FnOnce() -> Result<(), E> + Send + 'static,
    ) -> std::io::Result<JoinHandle<()>> {
        self.start_thread(name, Box::new(|| body().map_err(|error| error.to_string())))
    }

    fn start_thread(
        &self,
        name: &str,
        body: Box<dyn FnOnce() -> Result<(), String> + Send>,
    ) -> std::io::Result<JoinHandle<()>> {
        let (supervisor, part) = (self.clone(), name.to_owned());
        std::thread::Builder::new().name(name.to_owned()).spawn(move || {
            // Sound: after a panic only the panic message is used.
            match catch_unwind(AssertUnwindSafe(body)) {
                Ok(Ok(())) => {}
                Ok(Err(error)) => supervisor.report(part, error),
                Err(panic) => supervisor.report(part, panic_message(panic.as_ref())),
            }
        })
    }

    /// Starts a named task on the current runtime.
    pub fn task<E: fmt::Display>(
        &self,
        name: &str,
        body: impl Future<Output = Result<(), E>> + Send + 'static,
    ) -> tokio::task::JoinHandle<()> {
        self.start_task(name, Box::pin(async { body.await.map_err(|error| error.to_string()) }))
    }

    fn start_task(
        &self,
        name: &str,
        body: Pin<Box<dyn Future<Output = Result<(), String>> + Send>>,
    ) -> tokio::task::JoinHandle<()> {
        let (supervisor, part) = (self.clone(), name.to_owned());
        tokio::spawn(async move {
            let guard = PanicGuard { supervisor: &supervisor, part: &part };
            if let Err(error) = body.await {
                guard.supervisor.report(guard.part, error);
            }
        })
    }

    /// Reports a failure that was noticed elsewhere.
    pub fn report(&self, part: impl Into<String>, reason: impl Into<String>) {
        let failure = TaskFailure { part: part.into(), reason: reason.into() };
        tracing::error!("{failure}");
        // If the queue is full or closed, the process already ends because of an earlier failure.
        if self.sender.try_send(failure).is_err() {
            tracing::debug!("the process is already ending");
        }
    }
}

impl TaskFailures {
    /// Waits for the first failure.
    pub async fn first(&mut self) -> TaskFailure {
        match self.receiver.recv().await {
            Some(failure) => failure,
            // All supervisors and tasks have ended, so none can fail.
            None => std::future::pending().await,
        }
    }
}

/// Waits for SIGTERM or SIGINT, and returns its name.
///
/// A role awaits this once it has loaded its data, so the first call also starts systemd's watchdog.
///
/// # Errors
/// If the signals cannot be received.
pub async fn stop_signal() -> std::io::Result<&'static str> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    crate::watchdog::start();
    tokio::select! {
        _ = terminate.recv() => Ok("SIGTERM"),
        _ = interrupt.recv() => Ok("SIGINT"),
    }
}

/// Keeps SIGHUP from ending the process. A role calls it first, because an operator may ask it to
/// read its certificates again while it still starts.
///
/// # Errors
/// If the signal cannot be received.
pub fn survive_hangups() -> std::io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    // Tokio's handler stays for the life of the process, without its runtime too.
    let handled = {
        let _context = runtime.enter();
        signal(SignalKind::hangup()).map(drop)
    };
    runtime.shutdown_background();
    handled
}

/// Reports a task that panics.
struct PanicGuard<'a> {
    supervisor: &'a Supervisor,
    part: &'a str,
}

impl Drop for PanicGuard<'_> {
    fn drop(&mut self) {
        // Without a panic, the task has finished or was aborted on purpose.
        if std::thread::panicking() {
            self.supervisor.report(self.part, "panicked");
        }
    }
}

fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    let text = text.or_else(|| panic.downcast_ref::<String>().cloned());
    format!("panicked: {}", text.unwrap_or_else(|| "no message".to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_thread_that_fails_or_panics_is_reported() {
        let (supervisor, mut failures) = Supervisor::new();
        supervisor.thread("log", || Err("disk full")).unwrap();
        assert_eq!(failures.first().await.to_string(), "log stopped: disk full");
        supervisor.thread("chain 1", || -> Result<(), String> { panic!("broken") }).unwrap();
        assert_eq!(failures.first().await.to_string(), "chain 1 stopped: panicked: broken");
    }

    #[tokio::test]
    async fn a_task_that_fails_or_panics_is_reported() {
        let (supervisor, mut failures) = Supervisor::new();
        supervisor.task("http", async { Err("broken") });
        assert_eq!(failures.first().await.to_string(), "http stopped: broken");
        let task = supervisor.task("http", async {
            assert!(std::env::args().count() > 1_000_000, "on purpose");
            Ok::<(), String>(())
        });
        assert_eq!(failures.first().await.to_string(), "http stopped: panicked");
        assert!(task.await.unwrap_err().is_panic());
    }

    #[tokio::test]
    async fn a_thread_or_task_that_returns_ok_is_not_reported() {
        let (supervisor, mut failures) = Supervisor::new();
        supervisor.thread("log", || Ok::<(), String>(())).unwrap().join().unwrap();
        supervisor.task("http", async { Ok::<(), String>(()) }).await.unwrap();
        drop(supervisor);
        let silence = tokio::time::timeout(std::time::Duration::from_millis(1), failures.first());
        assert!(silence.await.is_err());
    }
}
