//! The tokio runtime for a process's network, and its threads for work that blocks.

use std::any::Any;
use std::env;
use std::num::NonZero;
use std::thread::available_parallelism;

use tokio::runtime::Builder;
use tokio::task::JoinError;

/// Cores for each network thread. Chains, the log and the archive have their own threads, and a
/// machine often runs several processes. More network threads would only wake each other.
const CORES_PER_THREAD: usize = 4;
/// Tokio's own variable for the number of threads.
const THREADS_VARIABLE: &str = "TOKIO_WORKER_THREADS";

/// One thread for every four cores, at least one. The environment variable `TOKIO_WORKER_THREADS`
/// overrides it.
#[must_use]
pub fn builder() -> Builder {
    let mut builder = Builder::new_multi_thread();
    builder.enable_all();
    if env::var_os(THREADS_VARIABLE).is_none() {
        let cores = available_parallelism().map_or(1, NonZero::get);
        builder.worker_threads((cores / CORES_PER_THREAD).max(1));
    }
    builder
}

/// As tokio's function, which compiles a whole task for each closure. Here all share one type.
pub fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> impl Future<Output = Result<T, JoinError>> {
    let work: Box<dyn FnOnce() -> Box<dyn Any + Send> + Send> = Box::new(|| Box::new(work()));
    let task = tokio::task::spawn_blocking(work);
    async { Ok(*task.await?.downcast().expect("the closure has boxed a `T`")) }
}
