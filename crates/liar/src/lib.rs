//! Makes one node of a local cluster lie, although it runs the honest program. For tests and the bench.
//!
//! A proxy takes the node's address, and chooses what the node hears. It passes everything on with
//! the caller's own certificate, which it finds in the cluster's directory. What the node sends goes
//! straight to its peers.
//!
//! ```text
//! nodes, routers, relays ──▶ proxy ──▶ the node
//!                                 └──▶ its twin: the same keys, another disk
//! ```

mod files;
mod proxy;
mod twin;

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::runtime::{Builder, Runtime};
use tributary_testnet::reserve_address;
use tributary_transport::{Listener, UnixSockets};

use crate::files::NodeFiles;
use crate::proxy::Proxy;
use crate::twin::Twin;

/// How long a node may take to stop and free its address.
const STOP_WAIT: Duration = Duration::from_secs(60);
/// How often the address, the topology and the twin's process are looked at.
const POLL: Duration = Duration::from_millis(250);

/// Once it is dropped, the twin has ended, and no process reaches the node.
pub struct Liar {
    proxy: Arc<Proxy>,
    _listener: Listener,
    _runtime: Runtime,
}

impl Liar {
    /// Restarts a node of a running cluster behind a proxy. It is honest until [`Liar::censor`].
    pub fn new(cluster: &Path, node: &str) -> Result<Self> {
        Self::start(NodeFiles::new(cluster, node), None)
    }

    /// The same, and keeps a twin of the node running as `program`, a `tributary`. Both get every
    /// batch, so they propose different bodies. The twin misses what one peer sends, each in turn, so
    /// they also vote differently.
    pub fn with_twin(cluster: &Path, node: &str, program: &Path) -> Result<Self> {
        let files = NodeFiles::new(cluster, node);
        let twin = Twin::create(files.clone(), program)?;
        Self::start(files, Some(twin))
    }

    /// From now on the node gets no batch from a router, and nothing that other validators forward.
    pub fn censor(&self) {
        self.proxy.censors.store(true, Ordering::Relaxed);
    }

    fn start(files: NodeFiles, mut twin: Option<Twin>) -> Result<Self> {
        let (entry, hidden) = (files.entry()?, reserve_address()?);
        files.write_view(&files.folder(), hidden, entry.http)?;
        files.write_config(&files.folder())?;
        let pid = fs::read_to_string(files.cluster.join(format!("run/{}.pid", files.name)))?;
        kill(Pid::from_raw(pid.trim().parse()?), Signal::SIGTERM).context(files.name.clone())?;

        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let _inside = runtime.enter();
        let proxy = Arc::new(Proxy::new(files.clone(), hidden, twin.as_ref().map(|it| it.address)));
        let (credentials, deadline) = (files.credentials(&files.name)?, Instant::now() + STOP_WAIT);
        let listener = loop {
            match Listener::bind(entry.address, &credentials, UnixSockets::Off, Arc::clone(&proxy))
            {
                Err(_) if Instant::now() < deadline => std::thread::sleep(POLL),
                bound => break bound?,
            }
        };
        runtime.spawn(async move {
            loop {
                let followed = files.write_view(&files.folder(), hidden, entry.http);
                if let Err(error) = followed.and(twin.as_mut().map_or(Ok(()), Twin::keep_running)) {
                    eprintln!("the liar at {}: {error:#}", files.name);
                }
                tokio::time::sleep(POLL).await;
            }
        });
        Ok(Self { proxy, _listener: listener, _runtime: runtime })
    }
}
