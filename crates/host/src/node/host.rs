//! A running node: how to start it, wait for it and stop it.

use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use crossbeam_channel::Sender;
use tokio::runtime::Runtime;
use tributary_service::observe::Readiness;
use tributary_service::shutdown::{TaskFailures, stop_signal};
use tributary_service::telemetry::MetricsHandle;
use tributary_transport::{Endpoint, Listener};

use crate::error::{HostError, StartError};
use crate::node::checked::Checked;
use crate::node::readiness::NodeReadiness;
use crate::node::replicas::join;
use crate::node::stop::Stop;

/// How long the runtime's tasks may take to end after all threads have ended.
const RUNTIME_WAIT_MS_MAX: u64 = 2_000;

/// A running node. Dropping it is like a power cut: nothing is handed over or flushed. Its
/// threads have ended when the drop returns.
pub struct Host {
    pub(crate) stop: Arc<Stop>,
    pub(crate) failures: TaskFailures,
    pub(crate) readiness: NodeReadiness,
    pub(crate) address: SocketAddr,
    pub(crate) http: SocketAddr,
    /// It owns the threads of the chains, and ends after them when `stop` says so.
    pub(crate) replicas: Option<JoinHandle<()>>,
    /// Log, archive and checkpoints; they end after the chains.
    pub(crate) stores: Vec<JoinHandle<()>>,
    /// The thread that purges the log. It ends when the sender is dropped.
    pub(crate) maintenance: Option<(Sender<()>, JoinHandle<()>)>,
    pub(crate) listener: Option<Listener>,
    /// Dials the links to other nodes.
    pub(crate) endpoint: Option<Endpoint>,
    pub(crate) runtime: Option<Runtime>,
}

impl std::fmt::Debug for Host {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Host({})", self.address)
    }
}

impl Host {
    /// Starts a node; `metrics` is what `/metrics` shows.
    ///
    /// # Errors
    /// [`StartError`]; data on disk are unchanged.
    pub fn start(checked: Checked, metrics: Option<MetricsHandle>) -> Result<Self, StartError> {
        crate::node::wiring::start(checked, metrics)
    }

    /// Where the node listens for QUIC.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Where the node answers HTTP probes.
    #[must_use]
    pub const fn http(&self) -> SocketAddr {
        self.http
    }

    /// What keeps the node from serving; empty means ready.
    #[must_use]
    pub fn missing(&self) -> Vec<String> {
        self.readiness.missing()
    }

    /// Runs until SIGTERM or SIGINT, then stops in order.
    ///
    /// # Errors
    /// [`HostError`] if a thread or task dies; then everything ends at once.
    pub fn run(mut self) -> Result<(), HostError> {
        let Some(runtime) = &self.runtime else { return Ok(()) };
        let failures = &mut self.failures;
        let signal = runtime.block_on(async {
            tokio::select! {
                signal = stop_signal() => Ok(signal?),
                failure = failures.first() => Err(HostError::Died(failure)),
            }
        })?;
        tracing::info!("{signal}: stopping");
        self.shutdown();
        tracing::info!("stopped");
        Ok(())
    }

    /// Stops in order: hands leadership over, answers what is under way, writes everything
    /// out, closes the connections to its peers.
    pub fn shutdown(mut self) {
        self.stop.stop();
        self.replicas.take().into_iter().for_each(join);
        self.stores.drain(..).for_each(join);
        let network = (self.listener.take(), self.endpoint.take());
        if let (Some(runtime), (Some(listener), Some(endpoint))) = (&self.runtime, network) {
            runtime.block_on(async { tokio::join!(listener.shutdown(), endpoint.finish()) });
        }
        self.end();
    }

    /// Ends all that still runs.
    fn end(&mut self) {
        self.stop.kill();
        self.replicas.take().into_iter().for_each(join);
        self.stores.drain(..).for_each(join);
        if let Some((sender, thread)) = self.maintenance.take() {
            drop(sender);
            join(thread);
        }
        drop((self.listener.take(), self.endpoint.take()));
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_timeout(Duration::from_millis(RUNTIME_WAIT_MS_MAX));
        }
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.end();
    }
}
